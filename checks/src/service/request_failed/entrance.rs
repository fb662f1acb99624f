//! Reports what stops a request between the client and the workload behind a published port, such as NAT or the route of the reply.
//!
//! `front` is the doctor's request to the published port, with its reply. A loss records where a traced packet ended.
//! A lead is a possible cause, with its remedy.

use super::{UrlCheck, complete_with_lead};
use crate::service::cause::{self, Cause, Symptom};
use crate::service::lost_packet::{self, find_diverting_rule};
use swarm_facts::Host;
use swarm_facts::connection::request::Reply;
use swarm_facts::host::Protocol;
use swarm_facts::loss::{Namespace, Obstacle};
use swarm_model::Clause;
use swarm_model::Condition::{Entrance, Mesh, Request};
use swarm_model::paths::RunningWorkload;
use swarm_model::requests::describe_exchange;
use swarm_model::{Condition, Findings, Flow, Severity, Target, port_option};

/// How many paths of lost packets a finding shows as evidence.
const MAX_PATHS_SHOWN: usize = 2;

/// A rule or route of a node that is in the way of clients.
struct Blocker {
    lead: Cause,
    is_certain: bool,
}

/// Reports a request that did not get as far as an HTTP server.
pub(super) fn report_failure(case: &UrlCheck<'_, '_>, out: &mut Findings<'_>) {
    let visit = case.visit;
    let front = &visit.sent.request.front;
    let shows: &[Condition] = match front.reply {
        Reply::Refused | Reply::Unreachable if is_in_mesh(case) => &[Request, Entrance, Mesh],
        Reply::Refused | Reply::Unreachable => &[Request, Entrance],
        _ => &[Request],
    };

    let summary = format!(
        "{} {}",
        case.request_to(&visit.server()),
        describe_exchange(front)
    );
    let finding = case.report(visit.subject(), summary, shows, out);
    finding
        .on_nodes([visit.node.clone()])
        .about(Flow::tcp(visit.port()));
    if let Some(name) = visit.workload {
        finding.needs_service(name);
    }
    finding.with_all(
        lost_packet::all_losses(case.ctx)
            .filter_map(|(host, loss)| lost_packet::path_evidence(host, loss))
            .take(MAX_PATHS_SHOWN),
    );

    let symptom = if front.is_slow() {
        Symptom::Delay
    } else {
        Symptom::Error
    };
    let lead = lead_on_node(case).unwrap_or_else(|| match case.proxy() {
        Some(proxy) => cause::explain_requests(proxy, symptom, case.ctx),
        None => without_workload(case),
    });
    complete_with_lead(finding, lead);
}

/// Looks on the node that got the request: first for a rule or route that blocks clients, then for the place where the
/// node's own probe to the port was lost.
fn lead_on_node(case: &UrlCheck<'_, '_>) -> Option<Cause> {
    let hosts = &case.ctx.snapshot.hosts;
    let host = hosts.iter().find(|host| host.name == case.visit.node)?;
    let losses = host.losses.items();
    if let Some(blocker) = find_blocker(case, host) {
        return Some(blocker.lead);
    }

    let target = case.visit.sent.request.front.addr;
    let loss = losses
        .iter()
        .find(|loss| loss.origin == Namespace::Node && loss.target == target)?;
    Some(lost_packet::explain_loss(host, loss, case.ctx))
}

/// Reports rules and routes that block outside clients. The doctor's request does not come from outside, so it may get through.
pub(super) fn report_obstacles(case: &UrlCheck<'_, '_>, out: &mut Findings<'_>) {
    let visit = case.visit;
    for host in &case.ctx.snapshot.hosts {
        // Each node of the routing mesh is an entrance with rules of its own. A node is cleared only if it has answered a
        // request from another node, because a request to itself bypasses its firewall.
        let answered_another_node = visit.all.iter().any(|sent| {
            sent.request.other_node.is_some()
                && sent.node(case.ctx) == host.name
                && matches!(sent.request.front.reply, Reply::Status(_))
        });
        if !answered_another_node
            && let Some(Blocker { lead, is_certain }) = find_blocker(case, host)
        {
            let server = visit.server();
            let summary = if is_certain {
                format!("clients do not reach {server}")
            } else {
                format!("clients may not reach {server}")
            };
            let finding = case.report(visit.subject(), summary, &[Request, Entrance], out);
            finding
                .on_nodes([host.name.clone()])
                .about(Flow::tcp(visit.port()));
            finding.severity(if is_certain {
                Severity::Error
            } else {
                Severity::Warning
            });
            complete_with_lead(finding, lead);
        }
    }
}

/// Finds a route that keeps replies from reaching clients, or else a NAT rule that takes the published port away from Docker.
fn find_blocker(case: &UrlCheck<'_, '_>, host: &Host) -> Option<Blocker> {
    if let Some(loss) = host
        .losses
        .items()
        .iter()
        .find(|loss| loss.is_route_to_clients())
    {
        return Some(Blocker {
            lead: lost_packet::explain_loss(host, loss, case.ctx),
            // Replies that leave through another interface may still reach the client.
            is_certain: !matches!(loss.obstacle, Some(Obstacle::Detour(_))),
        });
    }

    let front_addr = case.visit.sent.request.front.addr;
    let addr = if host.name == case.visit.node {
        front_addr.ip()
    } else {
        host.info.peek()?.swarm.node_addr?
    };
    Some(Blocker {
        lead: find_diverting_rule(host, (addr, front_addr.port()).into())?,
        is_certain: false,
    })
}

/// Whether the routing mesh publishes the port, according to a node's networks or the managers' list of services.
pub(super) fn is_in_mesh(case: &UrlCheck<'_, '_>) -> bool {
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
pub(super) fn without_workload(case: &UrlCheck<'_, '_>) -> Cause {
    let visit = case.visit;
    let port = visit.port();
    let services = case.ctx.snapshot.services.items();
    if let Some(service) = services.iter().find(|service| {
        Some(service.name.as_str()) == visit.workload && service.replicas == Some(0)
    }) {
        return cause::scaled_down(service);
    }

    // Only the list of services can show that none of them publishes the port.
    let is_unpublished = visit.workload.is_none()
        && visit.sent.request.front.reply == Reply::Refused
        && case.ctx.snapshot.services.peek().is_some();
    if is_unpublished {
        return explain_unpublished_port(case, port);
    }
    Cause::hint([], remedy!("paths/examine-port", &visit.node, port))
}

fn explain_unpublished_port(case: &UrlCheck<'_, '_>, port: u16) -> Cause {
    let mut lead = Cause::reason(
        [Clause::Because(format!("nothing publishes port {port}"))],
        remedy!("paths/publish-port", Target::AnyManager, port),
    );
    let Some(proxy) = find_intended_proxy(case, port) else {
        return lead;
    };

    lead.clauses
        .push(Clause::Also(match published_port_for(proxy, port) {
            Some(published) => format!("{} publishes its port {port} as {published}", proxy.name),
            None => format!("{} has the route", proxy.name),
        }));

    if let Some(service) = proxy.service
        && let Some(old) = service
            .ports
            .iter()
            .find(|published| published.target == port && published.protocol == Some(Protocol::Tcp))
    {
        // In host mode the engine binds only one published port for each target, so the old published port has to go.
        let commands = port_option::replace_port_commands(
            proxy.name,
            old,
            Some(port_option::publish_add_value_at(old, port)),
            &service.ports,
        );
        lead.remedy = remedy!(
            "paths/publish-port-again",
            Target::AnyManager,
            port,
            name = proxy.name
        )
        .with_commands(commands);
    }
    lead.placed_in(proxy.service, [])
        .beside_predecessor(case.ctx)
}

/// A proxy that has lost its port still has the route, or publishes that port under another number.
fn find_intended_proxy<'a, 'c>(
    case: &UrlCheck<'a, 'c>,
    port: u16,
) -> Option<&'c RunningWorkload<'a>> {
    let workloads = case.workloads;
    let with_route = workloads
        .iter()
        .find(|workload| has_route_for_site(case, workload));
    with_route.or_else(|| {
        workloads
            .iter()
            .find(|workload| published_port_for(workload, port).is_some())
    })
}

fn has_route_for_site(case: &UrlCheck<'_, '_>, workload: &RunningWorkload<'_>) -> bool {
    let (Some(table), Some(url)) = (workload.routing(), &case.visit.url) else {
        return false;
    };
    table.routes.iter().any(|route| route.names_host(url))
}

fn published_port_for(workload: &RunningWorkload<'_>, target: u16) -> Option<u16> {
    let (published, _) = workload
        .published()
        .into_iter()
        .find(|(_, inside)| *inside == target)?;
    Some(published)
}
