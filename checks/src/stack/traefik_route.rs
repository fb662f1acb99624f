use super::{compose, files, line, subject};
use std::collections::BTreeMap;
use swarm_facts::stack::{Compose, Kind, Stack, StackService, WithLine};
use swarm_model::apps::traefik::{
    Flaw, Proxy, flaw, flaw_without_swarm, network_flaw, provider, proxy_flaw,
};
use swarm_model::networks::network_names::{names_are_known, network_name};
use swarm_model::{CheckContext, CheckResult, Confidence, Findings, Severity};

check! {
    /// A service of the stack asks Traefik for a route, and Traefik will not serve it.
    ///
    /// ## Why it matters
    /// Traefik's swarm provider reads the labels of services (`deploy.labels`), not those of containers (`labels`), and takes
    /// the port only from a label. A service on several networks has to name the one that Traefik is on.
    ///
    /// ## How to fix it
    /// Move the labels to `deploy.labels`, and add the one that is missing.
    ///
    /// ## When it is wrong
    /// Traefik runs on each node with the Docker provider, which reads labels of containers.
    ///
    /// Source: Traefik docs, "Docker Swarm provider"; traefik/traefik#1388, #3535, #4126, #5732, #10116; traefik
    /// `pkg/provider/docker/shared_labels.go`, `extractSwarmLabels`; moby#25526.
    "stack/traefik-route": Error, "a service asks for a route that Traefik will not serve";
    healthy "every route that the stack asks for can be served by Traefik";
    needs Stack, Services, Networks;
    it predicts;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    let compose = compose(stack)?;
    let mut by_containers = false;
    let mut proxies = Vec::new();
    for service in &compose.services {
        let image = service
            .image
            .as_ref()
            .map_or("", |image| image.value.as_str());
        let env = service
            .env
            .iter()
            .map(|(name, value)| (name.as_str(), value.value.as_str()));
        let Some(provider) = provider(image, service.command.iter(), env) else {
            continue;
        };
        by_containers |= !provider.swarm;
        let ports = service.ports.iter().map(|port| port.value.ingress);
        if provider.swarm {
            proxies.push(Proxy::new(
                provider,
                networks(service, compose, stack),
                ports,
            ));
        }
    }
    // The proxy is often in another stack.
    let services = ctx.snapshot.services.get();
    let mut named = Ok(());
    for service in services.iter().flat_map(|services| services.iter()) {
        let words = service.command.iter().chain(&service.args);
        let env = service
            .env
            .iter()
            .map(|(name, value)| (name.as_str(), value.as_str()));
        let Some(provider) = provider(&service.image, words, env) else {
            continue;
        };
        by_containers |= !provider.swarm;
        named = names_are_known(ctx);
        let networks = service
            .networks
            .iter()
            .map(|id| network_name(id, ctx))
            .collect();
        if provider.swarm {
            proxies.push(Proxy::new(
                provider,
                networks,
                service.ports.iter().map(|port| port.ingress),
            ));
        }
    }
    for service in compose
        .services
        .iter()
        .filter(|service| service.global || service.replicas.value > 0)
    {
        let without_swarm =
            || flaw_without_swarm(pairs(&service.labels), pairs(&service.container_labels));
        let found = (by_containers && proxies.is_empty())
            .then(without_swarm)
            .flatten()
            .or_else(|| flaw(pairs(&service.labels), pairs(&service.container_labels)))
            .filter(|found| !matches!(found, Flaw::OnContainers(_)) || !by_containers)
            .or_else(|| proxy_flaw(pairs(&service.labels), &proxies))
            .or_else(|| {
                let networks = networks(service, compose, stack);
                named
                    .as_ref()
                    .ok()
                    .and_then(|()| network_flaw(pairs(&service.labels), &networks, &proxies))
            });
        let Some(found) = found else { continue };
        let name = &service.name.value;
        let labels = service.labels.iter().chain(&service.container_labels);
        let first = labels
            .clone()
            .find(|(name, _)| name.starts_with("traefik."))
            .map(|(_, at)| at.line);
        let finding = out.report(
            subject(service),
            format!("{name} {}", found.text()),
            line(stack, first.unwrap_or(service.name.line)),
        );
        // Without a proxy with the swarm provider, another one may serve the route.
        if proxies.is_empty() || matches!(found, Flaw::NoNetwork(..)) {
            finding.confidence(Confidence::Medium);
        }
        if proxies.is_empty() && matches!(found, Flaw::OnContainers(_)) {
            finding.severity(Severity::Warning).summary +=
                "; this is fine if your Traefik uses the Docker provider";
        }
        let text = match (&found, found.advice(), found.label()) {
            (_, Some(advice), _) => advice.to_owned(),
            (Flaw::Apart(network), ..) => format!("add {network} under networks of {name}"),
            (Flaw::OldRule(..), _, Some((label, value))) => {
                format!("set under deploy.labels of {name}: - {label}={value}")
            }
            (_, _, Some((label, value))) => {
                format!("add `- {label}={value}` under deploy.labels of {name}")
            }
            (_, _, None) => format!("move the labels of {name} from labels to deploy.labels"),
        };
        finding.remedy(edit!(
            "stack/correct-route",
            &files(stack),
            name,
            edit = text
        ));
    }
    services.map(drop).and(named)
}

fn pairs(
    labels: &BTreeMap<String, WithLine<String>>,
) -> impl Iterator<Item = (&str, &str)> + Clone {
    labels
        .iter()
        .map(|(name, value)| (name.as_str(), value.value.as_str()))
}

/// The name of the stack: as given, or as a label for Traefik has it before the name of a network.
fn stack_name(compose: &Compose, stack: &Stack) -> String {
    let values = compose.services.iter().flat_map(|service| {
        let labels = service
            .labels
            .iter()
            .filter(|(name, _)| name.ends_with(".network"));
        labels.map(|(_, at)| at.value.as_str()).chain(
            service
                .command
                .iter()
                .filter_map(|word| Some(word.split_once('=')?.1)),
        )
    });
    let networks = || {
        compose
            .resources
            .iter()
            .filter(|resource| resource.kind == Kind::Network && resource.name.is_none())
    };
    let named = values.filter_map(|value| {
        networks().find_map(|network| {
            value
                .strip_suffix(network.key.value.as_str())?
                .strip_suffix('_')
        })
    });
    stack
        .name
        .clone()
        .or(named.map(str::to_owned).next())
        .unwrap_or_else(|| "STACK".to_owned())
}

/// The networks of a service by their names in the swarm.
fn networks(service: &StackService, compose: &Compose, stack: &Stack) -> Vec<String> {
    let named: Vec<&str> = service.networks().collect();
    let keys = if named.is_empty() {
        vec!["default"]
    } else {
        named
    };
    let name = |key: &str| {
        let resource = compose
            .resources
            .iter()
            .find(|resource| resource.kind == Kind::Network && resource.key.value == key);
        let external = resource
            .filter(|resource| resource.external)
            .map(|resource| resource.name.clone().unwrap_or_else(|| key.to_owned()));
        let given = resource.and_then(|resource| resource.name.clone());
        external
            .or(given)
            .unwrap_or_else(|| format!("{}_{key}", stack_name(compose, stack)))
    };
    keys.into_iter().map(name).collect()
}
