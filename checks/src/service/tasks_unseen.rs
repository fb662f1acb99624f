use super::traefik_proxy::Traefik;
use std::collections::BTreeSet;
use swarm_facts::Sourced;
use swarm_facts::connection::Origin;
use swarm_facts::service::Service;
use swarm_model::apps::traefik::is_routed;
use swarm_model::apps::workload::base_name;
use swarm_model::networks::network_names::{names_are_known, network_name};
use swarm_model::paths::{ClientService, Server};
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
    /// none of their networks, gets no route: requests end with 503 or 404. Prometheus takes a static target for one server, so of
    /// a service with several tasks each scrape reaches another one. That is a warning.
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
    let reads_swarm = |service: &Service| {
        Traefik::find(service, ctx)?
            .provider()
            .map(|provider| provider.swarm)
    };
    let has_swarm_provider = services
        .iter()
        .any(|service| reads_swarm(service) == Some(true));
    for service in services
        .iter()
        .filter(|service| service.replicas != Some(0))
    {
        match base_name(&service.image) {
            "prometheus" => {
                static_targets(service, ctx, out);
                super::unread_files::of_service(&service.name, ctx, out);
                let gaps = ctx
                    .snapshot
                    .hosts
                    .iter()
                    .filter_map(|host| host.clients.get().err());
                gaps.for_each(|gap| out.inconclusive(Subject::Service(service.name.clone()), gap));
            }
            "nginx-proxy" => {
                let routed = services
                    .iter()
                    .filter(|service| service.env.contains_key("VIRTUAL_HOST"));
                routed.for_each(|it| out_of_reach(service, it, services, ctx, out));
                names_are_known(ctx)?;
            }
            "traefik" if !has_swarm_provider && reads_swarm(service) == Some(false) => {
                let asks = |service: &&Service| {
                    is_routed(
                        service
                            .container_labels
                            .iter()
                            .map(|(k, v)| (k.as_str(), v.as_str())),
                    )
                };
                services
                    .iter()
                    .filter(asks)
                    .for_each(|it| out_of_reach(service, it, services, ctx, out));
                names_are_known(ctx)?;
            }
            _ => {}
        }
    }
    ctx.snapshot.tasks.get()?;
    ctx.snapshot.nodes.get().map(drop)
}

/// Reports a service that a proxy of one node's containers cannot serve.
fn out_of_reach<'a>(
    proxy: &'a Service,
    service: &'a Service,
    services: &Sourced<Vec<Service>>,
    ctx: &CheckContext<'a>,
    out: &mut Findings<'_>,
) {
    let nodes = |of| {
        Server::of(of, &[], ctx)
            .instances
            .into_iter()
            .filter_map(|it| it.node)
            .collect::<BTreeSet<_>>()
    };
    let (own, of_proxy) = (nodes(service), nodes(proxy));
    let Some(node) = of_proxy.first() else { return };
    if own.is_empty() || service.id == proxy.id {
        return;
    }
    let (name, by) = (&service.name, &proxy.name);
    let (mut reasons, mut changes) = (Vec::new(), Vec::new());
    if own.is_disjoint(&of_proxy) {
        let holder = ctx
            .snapshot
            .nodes
            .get()
            .ok()
            .and_then(|all| all.iter().find(|it| it.name == *node));
        reasons.push(format!(
            "sees only the containers of {node}, and {name} runs on {}",
            join_names(&Vec::from_iter(&own))
        ));
        changes = constrain(service, format!("node.hostname=={node}"), holder.as_slice());
    }
    let is_shared = proxy
        .networks
        .iter()
        .any(|id| service.networks.contains(id));
    let network = if is_shared {
        None
    } else {
        proxy.networks.first().map(|id| network_name(id, ctx))
    };
    if let Some(network) = network.filter(|name| name != "host") {
        reasons.push(format!("shares no network with {name}"));
        changes.push(ServiceChange::Network(network));
    }
    if reasons.is_empty() {
        return;
    }
    let step = Step::update(
        name,
        format!("give it the node and a network of {by}"),
        changes,
    );
    let shown = Evidence::value(
        services,
        format!(
            "{by}: {}, on {node}; {name} asks it for a route",
            proxy.image
        ),
    );
    out.report(
        Subject::Service(name.clone()),
        format!("{by} has no route to {name}: it {}", reasons.join("; it ")),
        shown,
    )
    .remedy(remedy!("service/run-beside", Target::AnyManager, name, by).then([step]));
}

/// Reports the static targets of a Prometheus behind which several tasks run.
fn static_targets<'a>(prometheus: &'a Service, ctx: &CheckContext<'a>, out: &mut Findings<'_>) {
    let Some(client_service) = ClientService::called(&prometheus.name, ctx) else {
        return;
    };
    for target in client_service
        .dependencies
        .iter()
        .filter(|dependency| dependency.is_polled())
    {
        let server = Server::behind(&target.host, &client_service, ctx)
            .filter(|it| it.instances.len() > 1 && it.network.is_some());
        let (Some(server), Origin::File { at, .. }, Some(port)) =
            (server, &target.origin, target.port)
        else {
            continue;
        };
        let (name, host) = (
            client_service.name,
            target.host.trim_start_matches("tasks."),
        );
        let summary = format!(
            "{name} scrapes {target} as one target, and so sees one of the {} tasks of {} at a time",
            server.instances.len(),
            server.name
        );
        out.report(
            Subject::Service(server.name.to_owned()),
            summary,
            client_service.evidence(format!("{}:{}: {target}", at.path, at.line)),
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
