//! The change of a service, or of Traefik, after which a route is served.

use super::traefik_proxy::Traefik;
use swarm_facts::service::{PublishedPort, Service};
use swarm_model::apps::traefik::{Flaw, flaw, network_label};
use swarm_model::apps::traefik_provider::with_swarm_provider;
use swarm_model::paths::Server;
use swarm_model::service_change::update_command;
use swarm_model::{CheckContext, Effect, Remedy, ServiceChange, Step, Target, port_option};

/// Changes labels of a service, which restarts no task.
pub(super) fn set_labels(name: &str, text: &str, changes: Vec<ServiceChange>) -> Remedy {
    remedy!("service/correct-labels", Target::AnyManager, name)
        .then([Step::update(name, text, changes)])
}

pub(super) fn remedy<'a>(
    service: &'a Service,
    found: &Flaw,
    proxies: &[Traefik<'_>],
    ctx: &CheckContext<'a>,
) -> Remedy {
    let (name, advice) = (&service.name, found.advice().unwrap_or_default());
    let of_proxies = |text: String, options: fn(&Service) -> Option<String>| {
        let commands = proxies
            .iter()
            .filter_map(|proxy| Some(update_command(options(proxy.service?)?, proxy.name)));
        remedy!("service/correct-proxy", Target::AnyManager, name).then([Step::manual(
            Target::AnyManager,
            Effect::RestartsTasks,
            text,
            commands,
        )])
    };
    // Where the port is not known, a person has to fill it in.
    let port = || {
        Server::of(service, &[], ctx)
            .likely_port()
            .map(|port| port.to_string())
    };
    let add = |text: &str, labels: Vec<(String, Option<String>)>| {
        let is_known = labels.iter().all(|(_, value)| value.is_some());
        let change = |(label, value): (_, Option<_>)| {
            ServiceChange::Label(label, value.unwrap_or("PORT".into()))
        };
        set_labels(name, text, labels.into_iter().map(change).collect()).not_automatic(!is_known)
    };
    match (found, found.label()) {
        (Flaw::OnService, _) => match proxies.iter().find_map(|proxy| proxy.file) {
            Some(file) => of_proxies(
                format!(
                    "in {file}, set providers.swarm (version 3) or providers.docker.swarmMode: true (version 2); with that file Traefik ignores its command line"
                ),
                |_| None,
            ),
            None => of_proxies(
                format!("{advice}, and update the stack file too"),
                with_swarm_provider,
            ),
        },
        (Flaw::AllowList(_), _) => of_proxies(advice.to_owned(), |proxy| Some(in_host_mode(proxy))),
        (Flaw::FirstVersion(label), _) => {
            let router = name.replace('.', "-");
            let labels = service
                .labels
                .get(label)
                .and_then(|rule| rule_of_version_2(rule))
                .map(|rule| {
                    let port = service
                        .traefik_port()
                        .map_or_else(port, |(_, port)| Some(port.to_string()));
                    vec![
                        (format!("traefik.http.routers.{router}.rule"), Some(rule)),
                        (
                            format!("traefik.http.services.{router}.loadbalancer.server.port"),
                            port,
                        ),
                    ]
                });
            add(advice, labels.unwrap_or_default())
        }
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
        (Flaw::Apart(network), _) => {
            // With a second network Traefik has to be told which one to use.
            let label = network_label(service.labels.keys().map(String::as_str)).to_owned();
            let changes = [
                ServiceChange::Network(network.clone()),
                ServiceChange::Label(label, network.clone()),
            ];
            let step = Step::update(name, "attach the service to a network of Traefik", changes);
            remedy!("service/attach-to-traefik", Target::AnyManager, name).then([step])
        }
        (Flaw::NoPort(_), Some((label, _))) => {
            add("set the label under deploy.labels", vec![(label, port())])
        }
        (_, Some((label, value))) => add(
            "set the label under deploy.labels",
            vec![(label, Some(value))],
        ),
        (_, None) => {
            let own = service
                .container_labels
                .iter()
                .filter(|(name, _)| name.starts_with("traefik."));
            let mut labels: Vec<_> = own
                .clone()
                .map(|(name, value)| (name.clone(), Some(value.clone())))
                .collect();
            let moved = own.map(|(name, value)| (name.as_str(), value.as_str()));
            if let Some(Flaw::NoPort(label)) = flaw(moved, std::iter::empty()) {
                labels.push((label, port()));
            }
            add(
                "move the labels from the containers (labels) to the service (deploy.labels)",
                labels,
            )
        }
    }
}

fn in_host_mode(proxy: &Service) -> String {
    let moved = |port: &PublishedPort| {
        let new = PublishedPort {
            ingress: false,
            ..port.clone()
        };
        format!(
            "--publish-rm {} --publish-add {}",
            port_option::removed(port),
            port_option::added(&new)
        )
    };
    proxy
        .ports
        .iter()
        .filter(|port| port.ingress)
        .map(moved)
        .collect::<Vec<_>>()
        .join(" ")
}

/// ``(Host(`a`) || Host(`b`)) && PathPrefix(`/c`)`` for `Host:a,b;PathPrefix:/c`; `None` with a matcher that changes the request.
fn rule_of_version_2(rule: &str) -> Option<String> {
    let matcher = |part: &str| {
        let (name, values) = part
            .trim()
            .split_once(':')
            .filter(|(name, _)| ["Host", "Path", "PathPrefix"].contains(name))?;
        let each: Vec<String> = values
            .split(',')
            .map(|value| format!("{name}(`{}`)", value.trim()))
            .collect();
        Some(if each.len() > 1 {
            format!("({})", each.join(" || "))
        } else {
            each.concat()
        })
    };
    rule.split(';')
        .map(matcher)
        .collect::<Option<Vec<_>>>()
        .map(|all| all.join(" && "))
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
