use super::{
    as_pairs, image_of, network_keys, parsed_compose, quote_stack_line, stack_file_names,
    subject_of,
};
use swarm_facts::Sourced;
use swarm_facts::service::Service;
use swarm_facts::stack::{Compose, Kind, Stack, StackService};
use swarm_model::apps::traefik::{
    Flaw, Proxy, docker_provider, flaw_without_swarm, label_flaw, network_flaw, proxy_flaw,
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

/// The Traefik instances in the file and in the swarm.
struct Providers {
    /// The instances that read the labels of services.
    swarm_proxies: Vec<Proxy>,
    /// Whether some instance uses the Docker provider, which reads the labels of containers.
    reads_containers: bool,
    /// An error if the networks of a deployed instance are not known by name.
    network_names_result: CheckResult,
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    let compose = parsed_compose(stack)?;

    let name = stack.deployed_name().or_else(|| guess_stack_name(compose));
    let name = name.unwrap_or("STACK");
    let mut providers = Providers {
        swarm_proxies: Vec::new(),
        reads_containers: false,
        network_names_result: Ok(()),
    };
    for service in &compose.services {
        providers.add_planned(service, compose, name);
    }
    // The proxy is often in another stack.
    for service in ctx.snapshot.services.items() {
        providers.add_deployed(service, ctx);
    }

    for service in &compose.services {
        let has_tasks = service.global || service.replicas.value > 0;
        if has_tasks && let Some(flaw) = providers.find_flaw(service, compose, name) {
            report(service, &flaw, &providers.swarm_proxies, stack, out);
        }
    }

    // The check is incomplete if a deployed Traefik, or the names of its networks, could not be seen.
    ctx.snapshot.services.get()?;
    providers.network_names_result
}

impl Providers {
    fn add_planned(&mut self, service: &StackService, compose: &Compose, stack: &str) {
        let env = as_pairs(&service.env);
        let Some(provider) = docker_provider(image_of(service), service.command.iter(), env) else {
            return;
        };

        if provider.swarm {
            let ports_use_mesh = service.ports.iter().map(|port| port.value.ingress);
            self.swarm_proxies.push(Proxy::new(
                provider,
                network_names_in_swarm(service, compose, stack),
                ports_use_mesh,
            ));
        } else {
            self.reads_containers = true;
        }
    }

    fn add_deployed(&mut self, service: &Service, ctx: &CheckContext<'_>) {
        let words = service.command.iter().chain(&service.args);
        let env = service
            .env
            .iter()
            .map(|(name, value)| (name.as_str(), value.as_str()));
        let Some(provider) = docker_provider(&service.image, words, env) else {
            return;
        };

        self.network_names_result = names_are_known(ctx);
        if provider.swarm {
            let networks = service.networks.iter().map(|id| network_name(id, ctx));
            let ports_use_mesh = service.ports.iter().map(|port| port.ingress);
            self.swarm_proxies
                .push(Proxy::new(provider, networks.collect(), ports_use_mesh));
        } else {
            self.reads_containers = true;
        }
    }

    /// Checks the labels alone, then against the proxies' settings, and last the networks, if their names are known.
    fn find_flaw(&self, service: &StackService, compose: &Compose, stack: &str) -> Option<Flaw> {
        let labels = as_pairs(&service.labels);
        let flaw = self
            .find_label_flaw(service)
            .or_else(|| proxy_flaw(labels.clone(), &self.swarm_proxies));
        if flaw.is_some() || self.network_names_result.is_err() {
            return flaw;
        }

        let networks = network_names_in_swarm(service, compose, stack);
        network_flaw(labels, &networks, &self.swarm_proxies)
    }

    fn find_label_flaw(&self, service: &StackService) -> Option<Flaw> {
        let labels = as_pairs(&service.labels);
        let container_labels = as_pairs(&service.container_labels);
        let reads_only_containers = self.reads_containers && self.swarm_proxies.is_empty();
        let unread_labels_flaw = if reads_only_containers {
            flaw_without_swarm(labels.clone(), container_labels.clone())
        } else {
            None
        };

        match unread_labels_flaw.or_else(|| label_flaw(labels, container_labels))? {
            // Labels on containers are right for the Docker provider.
            Flaw::OnContainers(_) if self.reads_containers => None,
            flaw => Some(flaw),
        }
    }
}

fn report(
    service: &StackService,
    flaw: &Flaw,
    proxies: &[Proxy],
    stack: &Sourced<Stack>,
    out: &mut Findings<'_>,
) {
    let name = &service.name.value;
    let mut labels = service.labels.iter().chain(&service.container_labels);
    let label_line = labels
        .find(|(name, _)| name.starts_with("traefik."))
        .map(|(_, value)| value.line);
    let finding = out.report(
        subject_of(service),
        format!("{name} {}", flaw.text()),
        quote_stack_line(stack, label_line.unwrap_or(service.name.line)),
    );

    // If no known proxy has the swarm provider, an unknown one may still serve the route. And without a label that
    // selects a network (`NoNetwork`), Traefik may happen to pick the right one.
    if proxies.is_empty() || matches!(flaw, Flaw::NoNetwork(..)) {
        finding.confidence(Confidence::Medium);
    }
    if proxies.is_empty() && matches!(flaw, Flaw::OnContainers(_)) {
        finding.severity(Severity::Warning);
        finding.also_say("this is fine if your Traefik uses the Docker provider");
    }

    // A flaw has either its own advice, or a label that corrects it. `Apart` (no shared network) and `OnContainers` have neither.
    let text = match (flaw, flaw.advice(), flaw.label()) {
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
        &stack_file_names(stack),
        name,
        edit = text
    ));
}

/// A label or an option that names the network `shop_front` shows that the stack with the network `front` is called `shop`.
fn guess_stack_name(compose: &Compose) -> Option<&str> {
    for service in &compose.services {
        let in_labels = as_pairs(&service.labels).filter(|(name, _)| name.ends_with(".network"));
        let in_command = service
            .command
            .iter()
            .filter_map(|word| word.split_once('='));
        let prefix = in_labels
            .chain(in_command)
            .find_map(|(_, value)| strip_network_key(value, compose));
        if prefix.is_some() {
            return prefix;
        }
    }
    None
}

/// Returns `shop` for `shop_front`, if the file has a network `front`. A network with an explicit `name` gets no such prefix.
fn strip_network_key<'a>(value: &'a str, compose: &Compose) -> Option<&'a str> {
    compose
        .resources
        .iter()
        .filter(|resource| resource.kind == Kind::Network && resource.name.is_none())
        .find_map(|network| value.strip_suffix(&network.key.value)?.strip_suffix('_'))
}

fn network_names_in_swarm(service: &StackService, compose: &Compose, stack: &str) -> Vec<String> {
    network_keys(service)
        .into_iter()
        .map(|key| name_in_swarm(key, compose, stack))
        .collect()
}

/// A network is called `STACK_KEY` in the swarm, unless it has an explicit `name` or is external.
fn name_in_swarm(key: &str, compose: &Compose, stack: &str) -> String {
    let network = compose
        .resources
        .iter()
        .find(|resource| resource.kind == Kind::Network && resource.key.value == key);
    if let Some(network) = network {
        if let Some(name) = &network.name {
            return name.clone();
        }
        if network.external {
            return key.to_owned();
        }
    }

    format!("{stack}_{key}")
}
