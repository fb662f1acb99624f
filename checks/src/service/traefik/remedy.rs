//! Remedies for routes that Traefik does not serve. They change the labels of the service, or Traefik itself.

use super::proxy::Traefik;
use swarm_facts::service::{PublishedPort, Service};
use swarm_model::UpdateOption;
use swarm_model::apps::traefik::{Flaw, label_flaw, network_label};
use swarm_model::apps::traefik_provider::with_swarm_provider;
use swarm_model::paths::Server;
use swarm_model::service_change::update_command;
use swarm_model::{CheckContext, Effect, Remedy, ServiceChange, Step, Target, port_option};

/// A label to set. Its value is `None` for a port that the user has to fill in.
type NewLabel = (String, Option<String>);

/// Changes labels of a service, which restarts no task.
pub(in crate::service) fn set_labels(
    name: &str,
    text: &str,
    changes: Vec<ServiceChange>,
) -> Remedy {
    remedy!("service/correct-labels", Target::AnyManager, name)
        .then([Step::update(name, text, changes)])
}

pub(in crate::service) fn remedy_for_flaw<'a>(
    service: &'a Service,
    flaw: &Flaw,
    proxies: &[Traefik<'_>],
    ctx: &CheckContext<'a>,
) -> Remedy {
    let name = &service.name;
    let advice = flaw.advice().unwrap_or_default();
    // `label()` is the label and value that would correct the flaw, if a single one does.
    match (flaw, flaw.label()) {
        // The labels are on the service, but Traefik reads only those of containers.
        (Flaw::OnService, _) => enable_swarm_provider(name, advice, proxies),
        // The routing mesh hides the clients' addresses from an allow list.
        (Flaw::AllowList(_), _) => update_proxies(name, advice.to_owned(), proxies, |proxy| {
            Some(options_for_host_mode(proxy))
        }),
        // The labels have the syntax of Traefik 1.
        (Flaw::FirstVersion(label), _) => {
            add_labels(name, advice, labels_of_version_2(service, label, ctx))
        }
        // The service has both `traefik.docker.*` and `traefik.swarm.*` labels.
        (Flaw::BothProviders, _) => {
            let old = service
                .labels
                .keys()
                .filter(|name| name.starts_with("traefik.docker."));
            set_labels(
                name,
                advice,
                old.cloned().map(ServiceChange::LabelGone).collect(),
            )
        }
        // The service shares no network with Traefik. `network` is one of Traefik's.
        (Flaw::Apart(network), _) => {
            // With a second network, Traefik needs a label that says which one to use.
            let label = network_label(service.labels.keys().map(String::as_str)).to_owned();
            let changes = [
                ServiceChange::Network(network.clone()),
                ServiceChange::Label(label, network.clone()),
            ];
            let step = Step::update(name, "attach the service to a network of Traefik", changes);
            remedy!("service/attach-to-traefik", Target::AnyManager, name).then([step])
        }
        (Flaw::NoPort(_), Some((label, _))) => add_labels(
            name,
            "set the label under deploy.labels",
            vec![(label, likely_port(service, ctx))],
        ),
        (_, Some((label, value))) => add_labels(
            name,
            "set the label under deploy.labels",
            vec![(label, Some(value))],
        ),
        // The remaining flaw is `Flaw::OnContainers`.
        (_, None) => add_labels(
            name,
            "move the labels from the containers (labels) to the service (deploy.labels)",
            labels_from_containers(service, ctx),
        ),
    }
}

fn enable_swarm_provider(name: &str, advice: &str, proxies: &[Traefik<'_>]) -> Remedy {
    if let Some(file) = proxies.iter().find_map(|proxy| proxy.file) {
        let text = format!(
            "in {file}, set providers.swarm (version 3) or providers.docker.swarmMode: true (version 2); with that file Traefik ignores its command line"
        );
        let no_update_command = |_: &Service| None;
        return update_proxies(name, text, proxies, no_update_command);
    }

    let text = format!("{advice}, and update the stack file too");
    update_proxies(name, text, proxies, with_swarm_provider)
}

/// `options_for` returns the options of `docker service update` for one proxy.
fn update_proxies(
    name: &str,
    text: String,
    proxies: &[Traefik<'_>],
    options_for: fn(&Service) -> Option<Vec<ServiceChange>>,
) -> Remedy {
    let commands = proxies
        .iter()
        .filter_map(|proxy| Some(update_command(options_for(proxy.service?)?, proxy.name)));
    let step =
        Step::manual(Target::AnyManager, Effect::RestartsTasks, text, None).with_commands(commands);
    remedy!("service/correct-proxy", Target::AnyManager, name).then([step])
}

fn add_labels(name: &str, text: &str, labels: Vec<NewLabel>) -> Remedy {
    let has_placeholder = labels.iter().any(|(_, value)| value.is_none());
    let changes = labels
        .into_iter()
        .map(|(label, value)| ServiceChange::Label(label, value.unwrap_or("PORT".into())));
    set_labels(name, text, changes.collect()).not_automatic(has_placeholder)
}

fn likely_port<'a>(service: &'a Service, ctx: &CheckContext<'a>) -> Option<String> {
    let port = Server::of(service, &[], ctx).likely_port()?;
    Some(port.to_string())
}

/// Translates the rule in a label of Traefik 1 into a rule label and a port label. Empty if the rule cannot be translated.
fn labels_of_version_2<'a>(
    service: &'a Service,
    old_label: &str,
    ctx: &CheckContext<'a>,
) -> Vec<NewLabel> {
    let Some(rule) = service
        .labels
        .get(old_label)
        .and_then(|rule| rule_of_version_2(rule))
    else {
        return Vec::new();
    };
    let port = match service.traefik_port() {
        Some((_, port)) => Some(port.to_string()),
        None => likely_port(service, ctx),
    };

    let router = service.name.replace('.', "-");
    vec![
        (format!("traefik.http.routers.{router}.rule"), Some(rule)),
        (
            format!("traefik.http.services.{router}.loadbalancer.server.port"),
            port,
        ),
    ]
}

/// The Traefik labels of the containers, and a port label if they lack one.
fn labels_from_containers<'a>(service: &'a Service, ctx: &CheckContext<'a>) -> Vec<NewLabel> {
    let moved = service
        .container_labels
        .iter()
        .filter(|(name, _)| name.starts_with("traefik."))
        .map(|(name, value)| (name.as_str(), value.as_str()));
    let mut labels: Vec<_> = moved
        .clone()
        .map(|(name, value)| (name.to_owned(), Some(value.to_owned())))
        .collect();

    // Check the labels as they will be after the move: all on the service, and none on the containers.
    if let Some(Flaw::NoPort(label)) = label_flaw(moved, std::iter::empty()) {
        labels.push((label, likely_port(service, ctx)));
    }
    labels
}

fn options_for_host_mode(proxy: &Service) -> Vec<ServiceChange> {
    let mut options = Vec::new();
    for port in proxy.ports.iter().filter(|port| port.ingress) {
        let new = PublishedPort {
            ingress: false,
            ..port.clone()
        };
        options.push(UpdateOption::PublishRm.with(port_option::publish_rm_value(port)));
        options.push(UpdateOption::PublishAdd.with(port_option::publish_add_value(&new)));
    }
    options
}

/// Translates `Host:a,b;PathPrefix:/c` to ``(Host(`a`) || Host(`b`)) && PathPrefix(`/c`)``.
fn rule_of_version_2(rule: &str) -> Option<String> {
    let matchers: Option<Vec<_>> = rule.split(';').map(translate_matcher).collect();
    Some(matchers?.join(" && "))
}

/// Translates `Host`, `Path` and `PathPrefix`. Returns `None` for any other matcher, such as `PathPrefixStrip`.
fn translate_matcher(matcher: &str) -> Option<String> {
    let (name, values) = matcher.trim().split_once(':')?;
    if !["Host", "Path", "PathPrefix"].contains(&name) {
        return None;
    }

    let alternatives: Vec<String> = values
        .split(',')
        .map(|value| format!("{name}(`{}`)", value.trim()))
        .collect();
    Some(if alternatives.len() > 1 {
        format!("({})", alternatives.join(" || "))
    } else {
        alternatives.concat()
    })
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_rule_of_version_1_is_translated() {
        let rule = super::rule_of_version_2("Host:a,b;PathPrefix:/c");
        assert_eq!(
            rule.unwrap(),
            "(Host(`a`) || Host(`b`)) && PathPrefix(`/c`)"
        );
        assert_eq!(super::rule_of_version_2("PathPrefixStrip:/c"), None);
    }
}
