use super::traefik::proxy::{Traefik, nodes_running};
use swarm_facts::Sourced;
use swarm_facts::connection::Origin;
use swarm_facts::service::Service;
use swarm_model::apps::traefik::{Provider, is_routed};
use swarm_model::apps::workload::base_name;
use swarm_model::networks::network_names::{names_are_known, network_name};
use swarm_model::paths::{RunningWorkload, Server};
use swarm_model::phrase::join_names;
use swarm_model::placement::constrain;
use swarm_model::{
    CheckContext, CheckResult, Evidence, Findings, ServiceChange, Severity, Step, Subject, Target,
};

check! {
    /// A proxy or a collector of metrics does not see the tasks of a service.
    ///
    /// ## Why it matters
    /// nginx-proxy, and Traefik without its swarm provider, list the containers of their own node. A task on another node, or on
    /// none of their networks, gets no route, so requests end with 503 or 404. Prometheus treats a static target as one server. If
    /// the service has several tasks, each scrape reaches a different one. That is a warning.
    ///
    /// ## How to fix it
    /// Run the service on the node and the network of the proxy, or use a proxy that reads the services of the swarm. Give
    /// Prometheus `dns_sd_configs` with `tasks.NAME`.
    ///
    /// ## When it is wrong
    /// The proxy has a template for swarms, or all tasks give the same metrics.
    ///
    /// Source: nginx-proxy/nginx-proxy#97, #1374; Traefik docs, "Docker provider"; Prometheus docs, `dns_sd_config`.
    "service/tasks-unseen": Error, "a proxy or a collector of metrics does not see the tasks of a service";
    healthy "proxies and collectors of metrics see the tasks that they need";
    needs Services, Tasks, Nodes, Networks, Connections, Containers, TaskNetns;
    shows Proxy;
    it infers;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let services = ctx.snapshot.services.get()?;
    let has_swarm_provider = services
        .iter()
        .any(|service| traefik_provider(service, ctx).is_some_and(|provider| provider.swarm));

    for service in services
        .iter()
        .filter(|service| service.replicas != Some(0))
    {
        match base_name(&service.image) {
            "prometheus" => {
                check_static_targets(service, ctx, out);
                super::gaps::record_unread_files_of_service(&service.name, ctx, out);
                // The targets are in Prometheus's files, so the result is unknown if those could not be read.
                for host in &ctx.snapshot.hosts {
                    if let Err(gap) = host.clients.get() {
                        out.inconclusive(Subject::Service(service.name.clone()), gap);
                    }
                }
            }
            "nginx-proxy" => {
                for backend in services
                    .iter()
                    .filter(|backend| backend.env.contains_key("VIRTUAL_HOST"))
                {
                    check_backend(service, backend, services, ctx, out);
                }
                // Without the names of the networks, `check_backend` cannot recognize the host network.
                names_are_known(ctx)?;
            }
            // A Traefik with the swarm provider sees the tasks of all nodes, so one such instance is enough.
            "traefik" if !has_swarm_provider && reads_only_containers(service, ctx) => {
                for backend in services
                    .iter()
                    .filter(|backend| has_route_in_container_labels(backend))
                {
                    check_backend(service, backend, services, ctx, out);
                }
                names_are_known(ctx)?;
            }
            _ => {}
        }
    }

    // The check passes only if it is known where the tasks run.
    ctx.snapshot.tasks.get()?;
    ctx.snapshot.nodes.get()?;
    Ok(())
}

/// Returns `None` if the service is not Traefik, or if its provider is unknown.
fn traefik_provider<'a>(service: &'a Service, ctx: &CheckContext<'a>) -> Option<Provider> {
    Traefik::find(service, ctx)?.provider()
}

fn reads_only_containers<'a>(service: &'a Service, ctx: &CheckContext<'a>) -> bool {
    traefik_provider(service, ctx).is_some_and(|provider| !provider.swarm)
}

fn has_route_in_container_labels(service: &Service) -> bool {
    let labels = service.container_labels.iter();
    is_routed(labels.map(|(key, value)| (key.as_str(), value.as_str())))
}

/// The proxy sees only the containers of its own node, and needs a shared network to reach them.
fn check_backend<'a>(
    proxy: &'a Service,
    service: &'a Service,
    services: &Sourced<Vec<Service>>,
    ctx: &CheckContext<'a>,
    out: &mut Findings<'_>,
) {
    let service_nodes = nodes_running(service, ctx);
    let proxy_nodes = nodes_running(proxy, ctx);
    // The nodes can be compared only if the proxy and the service both have a running task.
    let Some(node) = proxy_nodes.first() else {
        return;
    };
    if service_nodes.is_empty() || service.id == proxy.id {
        return;
    }

    let name = &service.name;
    let proxy_name = &proxy.name;
    let mut reasons = Vec::new();
    let mut changes = Vec::new();
    if service_nodes.is_disjoint(&proxy_nodes) {
        let proxy_node = ctx
            .snapshot
            .nodes
            .items()
            .iter()
            .find(|listed| listed.name == *node);
        reasons.push(format!(
            "sees only the containers of {node}, and {name} runs on {}",
            join_names(&Vec::from_iter(&service_nodes))
        ));
        changes = constrain(
            service,
            format!("node.hostname=={node}"),
            proxy_node.as_slice(),
        );
    }

    let shares_network = proxy
        .networks
        .iter()
        .any(|id| service.networks.contains(id));
    // A proxy on the host network has no network that the service could share with it.
    if !shares_network
        && let Some(network) = proxy.networks.first().map(|id| network_name(id, ctx))
        && network != "host"
    {
        reasons.push(format!("shares no network with {name}"));
        changes.push(ServiceChange::Network(network));
    }
    if reasons.is_empty() {
        return;
    }

    let step = Step::update(
        name,
        format!("give it the node and a network of {proxy_name}"),
        changes,
    );
    let shown = Evidence::value(
        services,
        format!(
            "{proxy_name}: {}, on {node}; {name} asks it for a route",
            proxy.image
        ),
    );
    out.report(
        Subject::Service(name.clone()),
        format!(
            "{proxy_name} has no route to {name}: it {}",
            reasons.join("; it ")
        ),
        shown,
    )
    .remedy(
        remedy!(
            "service/run-beside",
            Target::AnyManager,
            name,
            by = proxy_name
        )
        .then([step]),
    );
}

/// Reports the static targets of a Prometheus behind which several tasks run.
fn check_static_targets<'a>(
    prometheus: &'a Service,
    ctx: &CheckContext<'a>,
    out: &mut Findings<'_>,
) {
    let Some(workload) = RunningWorkload::called(&prometheus.name, ctx) else {
        return;
    };
    for target in workload
        .dependencies
        .iter()
        .filter(|dependency| dependency.is_polled())
    {
        // `network` is one that the server shares with Prometheus. Without it, no task is scraped at all.
        let server = Server::behind(&target.host, &workload, ctx)
            .filter(|server| server.instances.len() > 1 && server.network.is_some());
        // The finding quotes the line of the target, and the remedy needs its port.
        let (Some(server), Origin::File { at, .. }, Some(port)) =
            (server, &target.origin, target.port)
        else {
            continue;
        };

        let name = workload.name;
        let host = target.host.trim_start_matches("tasks.");
        let summary = format!(
            "{name} scrapes {target} as one target, and so sees one of the {} tasks of {} at a time",
            server.instances.len(),
            server.name
        );
        out.report(
            Subject::Service(server.name.to_owned()),
            summary,
            workload.evidence(format!("{}:{}: {target}", at.path, at.line)),
        )
        .severity(Severity::Warning)
        .remedy(remedy!(
            "service/discover-each-task",
            Target::AnyManager,
            name,
            line = at.line,
            path = at.path,
            host,
            port
        ));
    }
}
