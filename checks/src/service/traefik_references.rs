//! What a route of Traefik refers to has to exist: its entry points, its middlewares, its service.

use super::traefik_proxy::Traefik;
use super::traefik_remedy::set_labels;
use std::collections::BTreeSet;
use swarm_facts::Sourced;
use swarm_facts::only;
use swarm_facts::service::Service;
use swarm_model::apps::traefik::is_routed;
use swarm_model::phrase::join_names;
use swarm_model::{Evidence, Findings, ServiceChange, Subject, Target};

/// What the proxies of a swarm and the labels of its services define.
pub(super) struct Defined {
    /// Empty where a file may define them.
    entry_points: BTreeSet<String>,
    /// The names of the providers that are on, such as `swarm`.
    providers: BTreeSet<String>,
    needs_enable: bool,
    /// `middlewares.NAME` and `services.NAME` in lower case.
    in_labels: BTreeSet<String>,
}

/// A label that keeps Traefik from serving a route: the problem, and the label that corrects it.
struct Wrong {
    text: String,
    label: String,
    value: Option<String>,
}

impl Defined {
    /// `None` unless there is one Traefik: with several, a route may be for another.
    pub(super) fn find(proxies: &[Traefik<'_>], services: &[Service]) -> Option<Self> {
        let proxies = proxies
            .iter()
            .filter(|proxy| !proxy.is_scaled_down())
            .filter_map(Traefik::settings);
        let options = only(proxies)?;
        let below = |prefix: &str| {
            let names = options
                .iter()
                .filter_map(|(name, _)| name.strip_prefix(prefix)?.split('.').next());
            names.map(str::to_owned).collect::<BTreeSet<_>>()
        };
        let defined = |name: &String| {
            let [_, _, kind, name] = *name.split('.').take(4).collect::<Vec<_>>() else {
                return None;
            };
            Some(format!("{kind}.{name}").to_ascii_lowercase())
        };
        let labels = services
            .iter()
            .flat_map(|service| service.labels.keys().chain(service.container_labels.keys()));
        Some(Self {
            entry_points: below("entrypoints."),
            providers: below("providers."),
            needs_enable: options
                .iter()
                .any(|(name, value)| name.ends_with("exposedbydefault") && value == "false"),
            in_labels: labels
                .filter(|name| name.starts_with("traefik."))
                .filter_map(defined)
                .collect(),
        })
    }

    /// Reports the first wrong label of the service; returns whether there is one.
    pub(super) fn report(
        &self,
        service: &Service,
        services: &Sourced<Vec<Service>>,
        out: &mut Findings<'_>,
    ) -> bool {
        let Some(Wrong { text, label, value }) = self.wrong(service) else {
            return false;
        };
        let (name, shown) = (
            &service.name,
            service.labels.get(&label).map_or("not set", String::as_str),
        );
        let evidence = Evidence::value(services, format!("{name}: {label}: {shown}"));
        // Without this label a service may be hidden on purpose.
        let exposes = label == "traefik.enable";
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
            .remedy(remedy.not_automatic(exposes));
        true
    }

    fn wrong(&self, service: &Service) -> Option<Wrong> {
        let labels = service
            .labels
            .iter()
            .map(|(name, value)| (name.as_str(), value.as_str()));
        if !is_routed(labels.clone()) || self.providers.is_empty() {
            return None;
        }
        if self.needs_enable && !service.labels.contains_key("traefik.enable") {
            let text =
                "it lacks the label traefik.enable=true, and Traefik has exposedByDefault=false"
                    .to_owned();
            return Some(Wrong {
                text,
                label: "traefik.enable".into(),
                value: Some("true".into()),
            });
        }
        // A withheld value names nothing.
        let mut of_routers =
            labels.filter(|(label, value)| label.contains(".routers.") && !value.contains("***"));
        of_routers.find_map(|(label, value)| {
            let names: Vec<&str> = value
                .split(',')
                .map(str::trim)
                .filter(|name| !name.is_empty())
                .collect();
            let (text, value) = match label.rsplit('.').next()?.to_ascii_lowercase().as_str() {
                "entrypoints" => self.entry_point(&names)?,
                "middlewares" => self.reference("middleware", &names, service)?,
                "service" => self.reference("service", &names, service)?,
                _ => return None,
            };
            Some(Wrong {
                text,
                label: label.to_owned(),
                value,
            })
        })
    }

    /// A router needs one entry point that exists. `traefik` is that of the API.
    fn entry_point(&self, names: &[&str]) -> Option<(String, Option<String>)> {
        let exists = |name: &&str| {
            *name == "traefik" || self.entry_points.contains(&name.to_ascii_lowercase())
        };
        if self.entry_points.is_empty() || names.iter().any(exists) {
            return None;
        }
        let first = names.first()?;
        let is_secure = |name: &str| {
            ["sec", "https", "tls", "ssl"]
                .iter()
                .any(|part| name.contains(part))
        };
        let meant = self.entry_points.iter().rev().max_by_key(|it| {
            (
                is_secure(it) == is_secure(first),
                it.contains("web") || it.contains("http"),
            )
        });
        let all = join_names(&Vec::from_iter(&self.entry_points));
        Some((
            format!("there is no entry point {first}, only {all}"),
            meant.cloned(),
        ))
    }

    /// A middleware or service of a provider that is off, or one that no label defines.
    fn reference(
        &self,
        kind: &str,
        names: &[&str],
        service: &Service,
    ) -> Option<(String, Option<String>)> {
        let is_defined = |name: &str| {
            self.in_labels
                .contains(&format!("{kind}s.{name}").to_ascii_lowercase())
        };
        let replaced = |old: &str, new: &str| {
            names
                .iter()
                .map(|name| if *name == old { new } else { name })
                .collect::<Vec<_>>()
                .join(",")
        };
        names
            .iter()
            .find_map(|written| match written.split_once('@') {
                Some((name, provider @ ("docker" | "swarm")))
                    if !self.providers.contains(provider) =>
                {
                    Some((
                        format!(
                            "the {kind} {written} belongs to the provider {provider}, which is off"
                        ),
                        is_defined(name).then(|| replaced(written, name)),
                    ))
                }
                None if !is_defined(written) => {
                    let of_kind = format!(".{kind}s.");
                    let own = service
                        .labels
                        .keys()
                        .filter_map(|label| label.split_once(&of_kind)?.1.split('.').next());
                    let meant = match (kind, self.providers.contains("file")) {
                        ("service", _) => own.into_iter().next().map(str::to_owned),
                        (_, true) => Some(format!("{written}@file")),
                        (_, false) => None,
                    };
                    // Without a definition Traefik names the service after the one of the swarm.
                    let is_default = kind == "service"
                        && written.replace('_', "-") == service.name.replace('_', "-")
                        && meant.is_none();
                    (!is_default).then(|| {
                        (
                            format!("no label defines the {kind} {written}"),
                            meant.map(|meant| replaced(written, &meant)),
                        )
                    })
                }
                _ => None,
            })
    }
}
