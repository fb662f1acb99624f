//! The way between clients and the workload behind a published port: address translation, and the route of the reply.

use super::{Case, complete};
use crate::service::lost_packet::{self, diverted};
use crate::service::serving::{self, Hypothesis, Symptom};
use swarm_facts::Host;
use swarm_facts::connection::request::Reply;
use swarm_facts::host::Protocol;
use swarm_facts::loss::{Namespace, Obstacle};
use swarm_model::Condition::{Entrance, Mesh, Request};
use swarm_model::requests::describe;
use swarm_model::{Condition, Findings, Flow, Severity, Target, port_option};

/// Reports a request that did not get as far as an HTTP server.
pub(super) fn report_failure(case: &Case<'_, '_>, out: &mut Findings<'_>) {
    let (visit, front) = (case.visit, &case.visit.sent.request.front);
    let shows: &[Condition] = match front.reply {
        Reply::Refused | Reply::Unreachable if is_in_mesh(case) => &[Request, Entrance, Mesh],
        Reply::Refused | Reply::Unreachable => &[Request, Entrance],
        _ => &[Request],
    };
    let summary = format!("{} {}", case.request_to(&visit.server()), describe(front));
    let finding = case.report(visit.subject(), summary, shows, out);
    finding
        .on_nodes([visit.node.clone()])
        .about(Flow::tcp(visit.port()));
    if let Some(name) = visit.workload {
        finding.needs_service(name);
    }
    finding.with_all(
        lost_packet::losses(case.ctx)
            .filter_map(|(host, loss)| lost_packet::evidence(host, loss))
            .take(2),
    );

    let host = case
        .ctx
        .snapshot
        .hosts
        .iter()
        .find(|host| host.name == visit.node);
    let on_way = host.and_then(|host| {
        let followed = host
            .losses
            .items()
            .iter()
            .find(|loss| loss.origin == Namespace::Node && loss.target == front.addr);
        obstacle(case, host)
            .map(|(lead, _)| lead)
            .or_else(|| Some(lost_packet::lead(host, followed?, case.ctx)))
    });
    let symptom = if front.is_slow() {
        Symptom::Delay
    } else {
        Symptom::Error
    };
    let lead = on_way.or_else(|| Some(serving::lead(case.proxy()?, symptom, case.ctx)));
    complete(finding, lead.unwrap_or_else(|| without_workload(case)));
}

/// Reports what stops clients although the request got through, because it did not come from outside.
pub(super) fn report_obstacles(case: &Case<'_, '_>, out: &mut Findings<'_>) {
    let visit = case.visit;
    for host in &case.ctx.snapshot.hosts {
        // Each node of the routing mesh is an entrance, and a request to one says nothing about the rules of another.
        let is_proven = visit.all.iter().any(|sent| {
            sent.request.other_node.is_some()
                && sent.node(case.ctx) == host.name
                && matches!(sent.request.front.reply, Reply::Status(_))
        });
        if !is_proven && let Some((lead, is_certain)) = obstacle(case, host) {
            let summary = format!(
                "clients {} not reach {}",
                if is_certain { "do" } else { "may" },
                visit.server()
            );
            let finding = case.report(visit.subject(), summary, &[Request, Entrance], out);
            finding
                .on_nodes([host.name.clone()])
                .about(Flow::tcp(visit.port()));
            complete(
                finding.severity(if is_certain {
                    Severity::Error
                } else {
                    Severity::Warning
                }),
                lead,
            );
        }
    }
}

/// What is in the way on a node, and whether it is certain to stop clients.
fn obstacle(case: &Case<'_, '_>, host: &Host) -> Option<(Hypothesis, bool)> {
    if let Some(loss) = host
        .losses
        .items()
        .iter()
        .find(|loss| loss.is_route_to_clients())
    {
        return Some((
            lost_packet::lead(host, loss, case.ctx),
            !matches!(loss.obstacle, Some(Obstacle::Detour(_))),
        ));
    }
    let front = case.visit.sent.request.front.addr;
    let addr = if host.name == case.visit.node {
        front.ip()
    } else {
        host.info.peek()?.swarm.node_addr?
    };
    Some((diverted(host, (addr, front.port()).into())?, false))
}

pub(super) fn is_in_mesh(case: &Case<'_, '_>) -> bool {
    let networks = case
        .ctx
        .snapshot
        .hosts
        .iter()
        .flat_map(|host| host.networks.items());
    let mut published = case
        .ctx
        .snapshot
        .services
        .items()
        .iter()
        .flat_map(|service| &service.ports);
    networks
        .flat_map(|network| &network.ports)
        .any(|port| port.published == case.visit.port())
        || published.any(|port| port.ingress && port.published == case.visit.port())
}

/// The lead for a port behind which no workload runs.
pub(super) fn without_workload(case: &Case<'_, '_>) -> Hypothesis {
    let (visit, port) = (case.visit, case.visit.port());
    let services = case.ctx.snapshot.services.items();
    if let Some(service) = services.iter().find(|service| {
        Some(service.name.as_str()) == visit.workload && service.replicas == Some(0)
    }) {
        return serving::scaled_down(service);
    }
    if visit.workload.is_some()
        || visit.sent.request.front.reply != Reply::Refused
        || case.ctx.snapshot.services.peek().is_none()
    {
        return Hypothesis {
            clause: String::new(),
            remedy: remedy!("paths/examine-port", &visit.node, port),
            is_reason: false,
        };
    }
    let mut lead = Hypothesis {
        clause: format!(" because nothing publishes port {port}"),
        remedy: remedy!("paths/publish-port", Target::AnyManager, port),
        is_reason: true,
    };
    // A proxy that has lost its port still has the route.
    let has_site = |client_service: &&swarm_model::paths::ClientService<'_>| {
        let mut routes = client_service
            .routing()
            .into_iter()
            .flat_map(|table| &table.routes);
        routes.any(|route| visit.url.as_ref().is_some_and(|url| route.names_host(url)))
    };
    let moved = |client_service: &swarm_model::paths::ClientService<'_>| {
        client_service
            .published()
            .into_iter()
            .find(|(_, inside)| *inside == port)
    };
    let Some(proxy) = case.client_services.iter().find(has_site).or_else(|| {
        case.client_services
            .iter()
            .find(|client_service| moved(client_service).is_some())
    }) else {
        return lead;
    };
    lead.clause += &match moved(proxy) {
        Some((published, _)) => {
            format!("; {} publishes its port {port} as {published}", proxy.name)
        }
        None => format!("; {} has the route", proxy.name),
    };
    if let Some(service) = proxy.service
        && let Some(old) = service
            .ports
            .iter()
            .find(|own| own.target == port && own.protocol == Some(Protocol::Tcp))
    {
        // In host mode the engine binds only one published port for each target, so the other one has to go.
        let commands = port_option::replace(
            proxy.name,
            old,
            Some(port_option::added_at(old, port)),
            &service.ports,
        );
        lead.remedy = remedy!(
            "paths/publish-port-again",
            Target::AnyManager,
            port,
            name = proxy.name
        )
        .running(commands);
    }
    lead.with_update(proxy.service, false, case.ctx)
}
