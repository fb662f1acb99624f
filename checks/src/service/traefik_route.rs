use super::traefik::proxy::Traefik;
use super::traefik::references::Definitions;
use super::traefik::remedy::remedy_for_flaw;
use super::traefik::tasks::{check_labelled_port, check_runs_on_manager};
use std::collections::BTreeMap;
use swarm_catalogue::quote::quote_word;
use swarm_facts::Sourced;
use swarm_facts::connection::with_joined_values;
use swarm_facts::host::{Listener, Owner, Protocol};
use swarm_facts::service::Service;
use swarm_model::ServiceChange;
use swarm_model::UpdateOption;
use swarm_model::apps::traefik::{
    Flaw, Proxy, WrongOption, flaw_without_swarm, label_flaw, network_flaw, proxy_flaw,
};
use swarm_model::networks::network_names::{names_are_known, network_name};
use swarm_model::service_value::ServiceValue;
use swarm_model::{
    CheckContext, CheckResult, Confidence, Effect, Evidence, Findings, Step, Subject, Target,
};

check! {
    /// A service asks Traefik for a route, and Traefik cannot serve it.
    ///
    /// ## Why it matters
    /// Traefik's swarm provider reads the labels of services, not of containers, and takes the port only from a label.
    /// Without them it answers 404. It connects to a task on one network. If the service is on several, and no label names the
    /// one that Traefik is on, requests end with 502 or 504, often only after the next restart.
    ///
    /// Traefik also answers 502 if no program listens on the port in the label. It answers 404 if it uses the socket of a worker or
    /// an endpoint other than the engine's, or if a route names an entry point, a middleware or a service that does not exist.
    ///
    /// ## How to fix it
    /// Set the labels under `deploy.labels`, with `…loadbalancer.server.port` and, on several networks,
    /// `traefik.docker.network`. Run Traefik on managers.
    ///
    /// ## When it is wrong
    /// A file provider or another proxy serves the route.
    ///
    /// Source: Traefik docs, "Docker Swarm provider"; traefik/traefik#1086, #1361, #1388, #3535, #4126, #5732, #10116; traefik
    /// `pkg/provider/docker/shared_labels.go`, `extractSwarmLabels`; moby#25526.
    "service/traefik-route": Error, "a service asks for a route that Traefik cannot serve";
    healthy "every route that services ask for can be served by Traefik";
    needs Services, Networks, Tasks, Nodes, Containers, TaskNetns, Connections, Sockets;
    shows Proxy;
    it infers;
    for each Cluster: run
}

const ENGINE_SOCKET: &str = "/var/run/docker.sock";

/// The providers that the Traefik instances of the swarm have turned on.
#[derive(Default)]
struct Providers {
    /// The instances that read the labels of services.
    swarm: Vec<Proxy>,
    /// Whether some instance reads the labels of the containers on its node.
    reads_containers: bool,
}

/// Checks each Traefik itself, and then reports the first problem of each service: in its labels, its networks, the names that
/// its routers refer to, or its port.
fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let services = ctx.snapshot.services.get()?;
    let traefiks = Traefik::all(ctx);
    if traefiks.is_empty() {
        check_traefik_on_host(services, ctx, out);
    }

    let mut providers = Providers::default();
    for traefik in &traefiks {
        check_proxy(traefik, services, ctx, out);
        providers.add(traefik, ctx);
    }
    let are_labels_read = !providers.swarm.is_empty() || providers.reads_containers;
    if !are_labels_read {
        return Ok(());
    }

    let network_names_known = names_are_known(ctx);
    let definitions = Definitions::find(&traefiks, services);
    for service in services
        .iter()
        .filter(|service| service.replicas != Some(0))
    {
        let mut flaw = find_label_flaw(service, &providers, &traefiks, ctx);
        if flaw.is_none() && network_names_known.is_ok() {
            flaw = find_network_flaw(service, &providers, ctx);
        }

        if let Some(flaw) = flaw {
            report_flaw(service, &flaw, &traefiks, services, ctx, out);
        } else if !providers.swarm.is_empty() {
            // The remaining checks are about the service's own labels, which only the swarm provider reads.
            let is_reported = definitions
                .as_ref()
                .is_some_and(|definitions| definitions.report(service, services, out));
            if !is_reported && let Err(gap) = check_labelled_port(service, ctx, out) {
                out.inconclusive(Subject::Service(service.name.clone()), gap);
            }
        }
    }
    // If the names of the networks are unknown, the networks were not checked, so the result is unknown too.
    network_names_known
}

impl Providers {
    fn add<'a>(&mut self, traefik: &Traefik<'a>, ctx: &CheckContext<'a>) {
        let Some(provider) = traefik.provider() else {
            return;
        };
        self.reads_containers |= !provider.swarm || provider.both;
        if provider.swarm {
            let ports_in_mesh = traefik
                .service
                .iter()
                .flat_map(|service| &service.ports)
                .map(|port| port.ingress);
            self.swarm
                .push(Proxy::new(provider, traefik.networks(ctx), ports_in_mesh));
        }
    }
}

fn check_proxy(
    traefik: &Traefik<'_>,
    services: &Sourced<Vec<Service>>,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) {
    super::gaps::record_unread_files_of_service(traefik.name, ctx, out);
    // The remedies below update a service, so a Traefik in a plain container is not checked further.
    let Some(service) = traefik.service else {
        return;
    };

    if !traefik.is_scaled_down()
        && let Some(wrong) = traefik.wrong_option()
    {
        report_option(service, traefik.file, &wrong, services, ctx, out);
    }

    // Only a manager lists services. A remote endpoint may be a manager, wherever Traefik itself runs.
    let needs_manager = traefik
        .provider()
        .is_some_and(|provider| provider.swarm && !provider.remote);
    if needs_manager && let Err(gap) = check_runs_on_manager(service, ctx, out) {
        out.inconclusive(Subject::Service(service.name.clone()), gap);
    }
}

fn find_label_flaw<'a>(
    service: &'a Service,
    providers: &Providers,
    traefiks: &[Traefik<'a>],
    ctx: &CheckContext<'a>,
) -> Option<Flaw> {
    let labels = as_pairs(&service.labels);
    let container_labels = as_pairs(&service.container_labels);
    if providers.swarm.is_empty() {
        return flaw_without_swarm(labels, container_labels);
    }

    // Container labels are a mistake only if no Traefik sees the containers.
    let are_containers_seen = providers.reads_containers
        && !traefiks
            .iter()
            .all(|traefik| traefik.is_apart_from(service, ctx));
    let unseen_labels = if are_containers_seen {
        Vec::new()
    } else {
        container_labels.collect()
    };
    label_flaw(labels.clone(), unseen_labels.into_iter())
        .or_else(|| proxy_flaw(labels, &providers.swarm))
}

fn find_network_flaw(
    service: &Service,
    providers: &Providers,
    ctx: &CheckContext<'_>,
) -> Option<Flaw> {
    if providers.swarm.is_empty() {
        return None;
    }

    let mut networks = networks_of(service, ctx);
    // Traefik may also pick the address on the ingress network, which takes only published ports.
    if service.ports.iter().any(|port| port.ingress) {
        networks.push("ingress".to_owned());
    }
    network_flaw(as_pairs(&service.labels), &networks, &providers.swarm)
}

fn as_pairs(labels: &BTreeMap<String, String>) -> impl Iterator<Item = (&str, &str)> + Clone {
    labels
        .iter()
        .map(|(name, value)| (name.as_str(), value.as_str()))
}

fn networks_of(service: &Service, ctx: &CheckContext<'_>) -> Vec<String> {
    service
        .networks
        .iter()
        .map(|id| network_name(id, ctx))
        .collect()
}

fn report_flaw<'a>(
    service: &'a Service,
    flaw: &Flaw,
    traefiks: &[Traefik<'_>],
    services: &Sourced<Vec<Service>>,
    ctx: &CheckContext<'a>,
    out: &mut Findings<'_>,
) {
    let name = &service.name;
    let shown = format!(
        "{name}: networks {}; labels {}",
        networks_of(service, ctx).join(", "),
        list_traefik_labels(service)
    );
    let finding = out.report(
        Subject::Service(name.clone()),
        format!("{name} {}", flaw.text()),
        Evidence::value(services, shown),
    );

    // With these flaws the route may still work: Traefik may pick the right network, or a file may define the route.
    if matches!(flaw, Flaw::NoNetwork(..) | Flaw::OnService) {
        finding.confidence(Confidence::Medium);
    }
    finding.remedy(remedy_for_flaw(service, flaw, traefiks, ctx));
}

/// Reports a Traefik that runs on a node itself, from where no route leads into an overlay.
fn check_traefik_on_host(
    services: &Sourced<Vec<Service>>,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) {
    // Find a process called `traefik` that listens on a node.
    let Some((host, pid)) = ctx
        .snapshot
        .hosts
        .iter()
        .find_map(|host| Some((host, host.listeners.items().iter().find_map(traefik_pid)?)))
    else {
        return;
    };

    // The remedy publishes the ports of that process on all addresses, so it leaves out those that are bound to one address.
    let public = host.listeners.items().iter().filter(|socket| {
        traefik_pid(socket) == Some(pid)
            && socket.addr.is_unspecified()
            && socket.protocol == Protocol::Tcp
    });
    let mut ports: Vec<String> = public
        .map(|socket| format!("-p mode=host,published={0},target={0}", socket.port))
        .collect();
    ports.dedup();

    // Skip services with a published port, because a route in one of Traefik's files may lead there.
    for service in services.iter().filter(|service| {
        service.traefik_port().is_some() && service.ports.is_empty() && service.replicas != Some(0)
    }) {
        // A service on the host network is reachable from the node.
        let Some(network) = service
            .networks
            .first()
            .map(|id| network_name(id, ctx))
            .filter(|name| name != "host")
        else {
            continue;
        };
        let name = &service.name;
        let node = &host.name;
        let summary = format!(
            "Traefik cannot reach {name} because it runs on {node} itself, outside the network {network}"
        );
        out.report(
            service,
            summary,
            Evidence::value(
                services,
                format!("{name}: labels {}", list_traefik_labels(service)),
            ),
        )
        .also_affects(host)
        .confidence(Confidence::Medium)
        .remedy(remedy!(
            "service/run-traefik-as-service",
            host,
            network,
            pid,
            shell_ports = ports.join(" ")
        ));
    }
}

fn traefik_pid(socket: &Listener) -> Option<u32> {
    match &socket.owner {
        Owner::Process { name, pid } if name == "traefik" => Some(*pid),
        _ => None,
    }
}

/// Reports an endpoint option with which Traefik finds no service. `wrong.name` is then `OPTION=VALUE`, such as
/// `providers.swarm.endpoint=tcp://127.0.0.1:2377`.
fn report_option(
    proxy: &Service,
    file: Option<&str>,
    wrong: &WrongOption,
    services: &Sourced<Vec<Service>>,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) {
    let name = &proxy.name;
    let option = wrong.name.split('=').next().unwrap_or_default();
    // On the host network a loopback endpoint can work, unless it is the managers' port 2377.
    let is_on_host_network = proxy
        .networks
        .iter()
        .any(|id| network_name(id, ctx) == "host");
    let may_reach_endpoint = is_on_host_network && !wrong.name.ends_with(":2377");
    // Other wrong options make Traefik exit, which `service/crash-loop` explains.
    if !option.ends_with("endpoint") || may_reach_endpoint {
        return;
    }

    // With a configuration file Traefik ignores its command line, so no update of the service would help.
    let options = match file {
        Some(_) => None,
        None => options_to_use_socket(proxy, option),
    };
    let summary = format!("{name} is configured with {}, {}", wrong.name, wrong.effect);
    // If the proxy lacks the engine's socket, the update mounts it, which grants access to the engine.
    let step = Step::update_by_hand(
        name,
        format!("{}, in {}", wrong.fix, file.unwrap_or("the stack file too")),
        options.unwrap_or_default(),
    )
    .with_effect(if proxy.mounts_engine_socket() {
        Effect::RestartsTasks
    } else {
        Effect::GrantsAccess
    });

    out.report(
        Subject::Service(name.clone()),
        summary,
        Evidence::value(services, format!("{name}: {}", wrong.name)),
    )
    .remedy(
        remedy!(
            "service/correct-traefik-option",
            Target::AnyManager,
            option,
            name
        )
        .then([step]),
    );
}

/// The options of `docker service update` that point Traefik's endpoint `option` at the engine's socket.
fn options_to_use_socket(proxy: &Service, option: &str) -> Option<Vec<ServiceChange>> {
    let args = with_joined_values(&proxy.args);
    // If no argument sets the option, it comes from the environment.
    let endpoint = if args.iter().any(|word| sets_option(word, option)) {
        let corrected: Vec<_> = args
            .iter()
            .map(|word| {
                if sets_option(word, option) {
                    format!("--{option}=unix://{ENGINE_SOCKET}")
                } else {
                    quote_word(word)
                }
            })
            .collect();
        ServiceValue::Arguments.change(proxy, &corrected.join(" "))?
    } else {
        let name = format!("TRAEFIK_{}", option.replace('.', "_").to_ascii_uppercase());
        ServiceChange::variable(name, format!("unix://{ENGINE_SOCKET}"))
    };

    let mut options = vec![endpoint];

    if !proxy.mounts_engine_socket() {
        let socket = format!("type=bind,src={ENGINE_SOCKET},dst={ENGINE_SOCKET},ro");
        options.push(UpdateOption::MountAdd.with(socket));
        options.push(ServiceChange::Constraint("node.role==manager".into()));
    }
    Some(options)
}

fn sets_option(argument: &str, option: &str) -> bool {
    argument
        .trim_start_matches('-')
        .to_ascii_lowercase()
        .starts_with(&format!("{option}="))
}

fn list_traefik_labels(service: &Service) -> String {
    let labels = service.labels.iter().chain(&service.container_labels);
    let for_traefik = labels.filter(|(name, _)| name.starts_with("traefik."));
    for_traefik
        .map(|(name, value)| format!("{name}={value}"))
        .collect::<Vec<_>>()
        .join(", ")
}
