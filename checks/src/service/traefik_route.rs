use super::traefik_proxy::Traefik;
use super::traefik_references::Defined;
use super::traefik_remedy::remedy;
use super::traefik_tasks::{closed_port, on_worker};
use swarm_catalogue::quote::quote_word;
use swarm_facts::Sourced;
use swarm_facts::connection::with_joined_values;
use swarm_facts::host::{Listener, Owner, Protocol};
use swarm_facts::service::Service;
use swarm_model::apps::traefik::{
    Flaw, Proxy, WrongOption, flaw, flaw_without_swarm, network_flaw, proxy_flaw,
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
    /// Without them it answers 404. It connects to a task on one network: where the service is on several and no label names the
    /// one that Traefik is on, requests end with 502 or 504, often only after the next restart.
    /// It also answers 502 where no program listens on the port in the label, and 404 where it uses the socket of a worker or another endpoint than
    /// that of the engine, or where a route names an entry point, a middleware or a service that does not exist.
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

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let services = ctx.snapshot.services.get()?;
    let networks_of = |service: &Service| -> Vec<String> {
        service
            .networks
            .iter()
            .map(|id| network_name(id, ctx))
            .collect()
    };
    let mut proxies = Vec::new();
    let mut by_containers = false;
    let all = Traefik::all(ctx);
    for proxy in &all {
        super::unread_files::of_service(proxy.name, ctx, out);
        if !proxy.is_scaled_down()
            && let Some(service) = proxy.service
            && let Some(wrong) = proxy.wrong_option()
        {
            report_option(service, proxy.file, &wrong, services, ctx, out);
        }
        match proxy.provider() {
            Some(provider) if provider.swarm => {
                if !provider.remote
                    && let Some(service) = proxy.service
                {
                    on_worker(service, ctx, out).unwrap_or_else(|gap| {
                        out.inconclusive(Subject::Service(service.name.clone()), gap);
                    });
                }
                by_containers |= provider.both;
                let ports = proxy
                    .service
                    .iter()
                    .flat_map(|service| &service.ports)
                    .map(|port| port.ingress);
                proxies.push(Proxy::new(provider, proxy.networks(ctx), ports));
            }
            Some(_) => by_containers = true,
            None => {}
        }
    }
    if all.is_empty() {
        on_host(services, ctx, out);
    }
    if proxies.is_empty() && !by_containers {
        return Ok(());
    }
    let (named, defined) = (names_are_known(ctx), Defined::find(&all, services));
    for service in services
        .iter()
        .filter(|service| service.replicas != Some(0))
    {
        let labels = service
            .labels
            .iter()
            .map(|(name, value)| (name.as_str(), value.as_str()));
        let on_containers = service
            .container_labels
            .iter()
            .map(|(name, value)| (name.as_str(), value.as_str()));
        let found = if proxies.is_empty() {
            flaw_without_swarm(labels, on_containers)
        } else {
            let is_seen =
                by_containers && !all.iter().all(|proxy| proxy.is_apart_from(service, ctx));
            let unseen = if is_seen {
                Vec::new()
            } else {
                on_containers.collect()
            };
            flaw(labels.clone(), unseen.into_iter())
                .or_else(|| proxy_flaw(labels.clone(), &proxies))
                .or_else(|| {
                    // Traefik may also pick the address on the ingress network, which takes only published ports.
                    let mut networks = networks_of(service);
                    networks.extend(
                        service
                            .ports
                            .iter()
                            .any(|port| port.ingress)
                            .then(|| "ingress".to_owned()),
                    );
                    named
                        .as_ref()
                        .ok()
                        .and_then(|()| network_flaw(labels, &networks, &proxies))
                })
        };
        let Some(found) = found else {
            if !proxies.is_empty()
                && !defined
                    .as_ref()
                    .is_some_and(|it| it.report(service, services, out))
            {
                closed_port(service, ctx, out).unwrap_or_else(|gap| {
                    out.inconclusive(Subject::Service(service.name.clone()), gap);
                });
            }
            continue;
        };
        let name = &service.name;
        let shown = format!(
            "{name}: networks {}; labels {}",
            networks_of(service).join(", "),
            shown_labels(service)
        );
        let finding = out.report(
            Subject::Service(name.clone()),
            format!("{name} {}", found.text()),
            Evidence::value(services, shown),
        );
        if matches!(found, Flaw::NoNetwork(..) | Flaw::OnService) {
            finding.confidence(Confidence::Medium);
        }
        finding.remedy(remedy(service, &found, &all, ctx));
    }
    named
}

/// Reports a Traefik that runs on a node itself, from where no route leads into an overlay.
fn on_host(services: &Sourced<Vec<Service>>, ctx: &CheckContext<'_>, out: &mut Findings<'_>) {
    let Some((host, pid)) = ctx
        .snapshot
        .hosts
        .iter()
        .find_map(|host| Some((host, host.listeners.items().iter().find_map(traefik_pid)?)))
    else {
        return;
    };
    // A port that is bound to one address must not become public.
    let public = host.listeners.items().iter().filter(|socket| {
        traefik_pid(socket) == Some(pid)
            && socket.addr.is_unspecified()
            && socket.protocol == Protocol::Tcp
    });
    let mut ports: Vec<String> = public
        .map(|socket| format!("-p mode=host,published={0},target={0}", socket.port))
        .collect();
    ports.dedup();
    // A file of Traefik may lead to a published port.
    for service in services.iter().filter(|service| {
        service.traefik_port().is_some() && service.ports.is_empty() && service.replicas != Some(0)
    }) {
        let Some(network) = service
            .networks
            .first()
            .map(|id| network_name(id, ctx))
            .filter(|name| name != "host")
        else {
            continue;
        };
        let (name, node) = (&service.name, &host.name);
        let summary = format!(
            "Traefik cannot reach {name} because it runs on {node} itself, outside the network {network}"
        );
        out.report(
            service,
            summary,
            Evidence::value(
                services,
                format!("{name}: labels {}", shown_labels(service)),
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

/// Reports an option with which a Traefik exits or finds no service.
fn report_option(
    proxy: &Service,
    file: Option<&str>,
    wrong: &WrongOption,
    services: &Sourced<Vec<Service>>,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) {
    const SOCKET: &str = "/var/run/docker.sock";
    let name = &proxy.name;
    let option = wrong.name.split('=').next().unwrap_or_default();
    // Its tasks show whether it exits, and `service/crash-loop` why. On the network of its node it reaches the loopback address.
    let is_on_host = proxy
        .networks
        .iter()
        .any(|id| network_name(id, ctx) == "host");
    if !option.ends_with("endpoint") || (is_on_host && !wrong.name.ends_with(":2377")) {
        return;
    }
    let is_option = |word: &str| {
        word.trim_start_matches('-')
            .to_ascii_lowercase()
            .starts_with(&format!("{option}="))
    };
    let corrected = |word: &String| {
        if is_option(word) {
            format!("--{option}=unix://{SOCKET}")
        } else {
            quote_word(word)
        }
    };
    let args = with_joined_values(&proxy.args);
    let line = args.iter().map(corrected).collect::<Vec<_>>().join(" ");
    let change = if args.iter().any(|word| is_option(word)) {
        ServiceValue::Arguments.option(proxy, &line)
    } else {
        Some(format!(
            "--env-add TRAEFIK_{}=unix://{SOCKET}",
            option.replace('.', "_").to_ascii_uppercase()
        ))
    };
    let mount = format!(
        " --mount-add type=bind,src={SOCKET},dst={SOCKET},ro --constraint-add node.role==manager"
    );
    let mount = if proxy.mounts_engine_socket() {
        ""
    } else {
        &mount
    };
    let options = if file.is_none() {
        change.map(|change| change + mount)
    } else {
        None
    };
    let summary = format!("{name} is configured with {}, {}", wrong.name, wrong.effect);
    let step = Step::update_by_hand(
        name,
        format!("{}, in {}", wrong.fix, file.unwrap_or("the stack file too")),
        options,
    )
    .with_effect(if mount.is_empty() {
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

/// Its labels for Traefik.
fn shown_labels(service: &Service) -> String {
    let labels = service.labels.iter().chain(&service.container_labels);
    let own = labels.filter(|(name, _)| name.starts_with("traefik."));
    own.map(|(name, value)| format!("{name}={value}"))
        .collect::<Vec<_>>()
        .join(", ")
}
