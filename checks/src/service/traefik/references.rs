//! Checks that the entry points, middlewares and service that a Traefik router refers to exist.

use super::proxy::Traefik;
use super::remedy::set_labels;
use std::collections::BTreeSet;
use swarm_facts::Sourced;
use swarm_facts::only;
use swarm_facts::service::Service;
use swarm_model::apps::traefik::is_routed;
use swarm_model::phrase::join_names;
use swarm_model::{Evidence, Findings, ServiceChange, Subject, Target};

/// What the proxies of a swarm and the labels of its services define.
pub(in crate::service) struct Definitions {
    /// Empty if the options name none. A file may then define them, so entry points are not checked.
    entry_points: BTreeSet<String>,
    /// The names of the providers that are on, such as `swarm`.
    providers: BTreeSet<String>,
    /// Whether Traefik ignores services without `traefik.enable=true`.
    needs_enable: bool,
    /// `middlewares.NAME` and `services.NAME` in lower case.
    in_labels: BTreeSet<String>,
}

/// A label that keeps Traefik from serving a route.
struct WrongLabel {
    /// What is wrong, as the text that follows "because".
    text: String,
    label: String,
    /// The correct value, if it is known.
    value: Option<String>,
}

/// A name in a label that refers to nothing.
struct DanglingName {
    text: String,
    correction: Option<String>,
}

impl Definitions {
    /// Returns `None` unless there is exactly one Traefik, because a route may be meant for another.
    pub(in crate::service) fn find(proxies: &[Traefik<'_>], services: &[Service]) -> Option<Self> {
        let options_per_proxy = proxies
            .iter()
            .filter(|proxy| !proxy.is_scaled_down())
            .filter_map(Traefik::static_options);
        let options = only(options_per_proxy)?;

        let labels = services
            .iter()
            .flat_map(|service| service.labels.keys().chain(service.container_labels.keys()));
        Some(Self {
            entry_points: names_under("entrypoints.", &options),
            providers: names_under("providers.", &options),
            needs_enable: options
                .iter()
                .any(|(name, value)| name.ends_with("exposedbydefault") && value == "false"),
            in_labels: labels
                .filter(|name| name.starts_with("traefik."))
                .filter_map(|label| defined_by_label(label))
                .collect(),
        })
    }

    /// Reports the first wrong label of the service; returns whether there is one.
    pub(in crate::service) fn report(
        &self,
        service: &Service,
        services: &Sourced<Vec<Service>>,
        out: &mut Findings<'_>,
    ) -> bool {
        let Some(WrongLabel { text, label, value }) = self.find_wrong_label(service) else {
            return false;
        };

        let name = &service.name;
        let shown = service.labels.get(&label).map_or("not set", String::as_str);
        let evidence = Evidence::value(services, format!("{name}: {label}: {shown}"));

        // A service without this label may be hidden on purpose, so the label is never added automatically.
        let exposes_service = label == "traefik.enable";
        let remedy = match value {
            Some(value) => set_labels(
                name,
                "correct the label",
                vec![ServiceChange::Label(label, value)],
            ),
            None => remedy!(
                "service/define-or-remove-label",
                Target::AnyManager,
                name,
                label
            ),
        };

        let summary = format!("Traefik does not serve the route of {name} because {text}");
        out.report(Subject::Service(name.clone()), summary, evidence)
            .remedy(remedy.not_automatic(exposes_service));
        true
    }

    fn find_wrong_label(&self, service: &Service) -> Option<WrongLabel> {
        let labels = service
            .labels
            .iter()
            .map(|(name, value)| (name.as_str(), value.as_str()));
        if !is_routed(labels.clone()) {
            return None;
        }
        // If the known options turn on no provider, they do not show how Traefik reads labels.
        if self.providers.is_empty() {
            return None;
        }

        if self.needs_enable && !service.labels.contains_key("traefik.enable") {
            let text =
                "it lacks the label traefik.enable=true, and Traefik has exposedByDefault=false"
                    .to_owned();
            return Some(WrongLabel {
                text,
                label: "traefik.enable".into(),
                value: Some("true".into()),
            });
        }

        // A redacted value cannot be checked.
        labels
            .filter(|(label, value)| label.contains(".routers.") && !value.contains("***"))
            .find_map(|(label, value)| self.check_router_label(label, value, service))
    }

    /// Checks a label such as `traefik.http.routers.web.middlewares=auth,gzip`. Its last part says what the names refer to.
    fn check_router_label(
        &self,
        label: &str,
        value: &str,
        service: &Service,
    ) -> Option<WrongLabel> {
        let names: Vec<&str> = value
            .split(',')
            .map(str::trim)
            .filter(|name| !name.is_empty())
            .collect();
        let dangling = match label.rsplit('.').next()?.to_ascii_lowercase().as_str() {
            "entrypoints" => self.check_entry_points(&names)?,
            "middlewares" => self.check_references("middleware", &names, service)?,
            "service" => self.check_references("service", &names, service)?,
            _ => return None,
        };
        Some(WrongLabel {
            text: dangling.text,
            label: label.to_owned(),
            value: dangling.correction,
        })
    }

    /// A router needs at least one entry point that exists. `traefik` is the entry point of the API.
    fn check_entry_points(&self, names: &[&str]) -> Option<DanglingName> {
        let any_exists = names.iter().any(|name| {
            *name == "traefik" || self.entry_points.contains(&name.to_ascii_lowercase())
        });
        if self.entry_points.is_empty() || any_exists {
            return None;
        }

        let first = names.first()?;
        // `max_by_key` returns the last of equal matches, so `rev` makes the first in alphabetical order win.
        let best_match = self.entry_points.iter().rev().max_by_key(|name| {
            let has_same_scheme = sounds_secure(name) == sounds_secure(first);
            let is_for_web = name.contains("web") || name.contains("http");
            (has_same_scheme, is_for_web)
        });
        let all = join_names(&Vec::from_iter(&self.entry_points));
        Some(DanglingName {
            text: format!("there is no entry point {first}, only {all}"),
            correction: best_match.cloned(),
        })
    }

    /// Finds the first dangling name. The correction is the whole list, with that name replaced.
    fn check_references(
        &self,
        kind: &str,
        names: &[&str],
        service: &Service,
    ) -> Option<DanglingName> {
        for written in names {
            if let Some(mut dangling) = self.check_reference(kind, written, service) {
                dangling.correction = dangling
                    .correction
                    .map(|new| replace_in_list(names, written, &new));
                return Some(dangling);
            }
        }
        None
    }

    /// `written` is `NAME@PROVIDER`, which needs that provider to be on, or a bare name, which some label has to define.
    fn check_reference(
        &self,
        kind: &str,
        written: &str,
        service: &Service,
    ) -> Option<DanglingName> {
        if let Some((name, provider)) = written.split_once('@') {
            // Only the two providers that read labels are checked. If a label defines the name, dropping `@PROVIDER` corrects it.
            let is_off =
                matches!(provider, "docker" | "swarm") && !self.providers.contains(provider);
            return is_off.then(|| DanglingName {
                text: format!(
                    "the {kind} {written} belongs to the provider {provider}, which is off"
                ),
                correction: self.is_in_labels(kind, name).then(|| name.to_owned()),
            });
        }
        if self.is_in_labels(kind, written) {
            return None;
        }

        let correction = if kind == "service" {
            let defined = first_defined_service(service);
            // Without a definition, Traefik names its service after the swarm service.
            if defined.is_none() && written.replace('_', "-") == service.name.replace('_', "-") {
                return None;
            }
            defined.map(str::to_owned)
        } else {
            // A middleware that no label defines may be in a file, and the reference then needs `@file`.
            self.providers
                .contains("file")
                .then(|| format!("{written}@file"))
        };
        Some(DanglingName {
            text: format!("no label defines the {kind} {written}"),
            correction,
        })
    }

    fn is_in_labels(&self, kind: &str, name: &str) -> bool {
        self.in_labels
            .contains(&format!("{kind}s.{name}").to_ascii_lowercase())
    }
}

/// For the prefix `entrypoints.`, the option `entrypoints.web.address` gives `web`.
fn names_under(prefix: &str, options: &[(String, String)]) -> BTreeSet<String> {
    options
        .iter()
        .filter_map(|(name, _)| name.strip_prefix(prefix)?.split('.').next())
        .map(str::to_owned)
        .collect()
}

/// `traefik.http.middlewares.auth.basicauth` defines `middlewares.auth`.
fn defined_by_label(label: &str) -> Option<String> {
    let mut parts = label.split('.').skip(2);
    let kind = parts.next()?;
    let name = parts.next()?;
    Some(format!("{kind}.{name}").to_ascii_lowercase())
}

/// Returns `web` for the label `traefik.http.services.web.loadbalancer.server.port`.
fn first_defined_service(service: &Service) -> Option<&str> {
    let (_, rest) = service
        .labels
        .keys()
        .find_map(|label| label.split_once(".services."))?;
    rest.split('.').next()
}

fn sounds_secure(entry_point: &str) -> bool {
    ["sec", "https", "tls", "ssl"]
        .iter()
        .any(|part| entry_point.contains(part))
}

fn replace_in_list(names: &[&str], old: &str, new: &str) -> String {
    let replaced: Vec<&str> = names
        .iter()
        .map(|&name| if name == old { new } else { name })
        .collect();
    replaced.join(",")
}
