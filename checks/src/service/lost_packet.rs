//! Where a probe that was followed ends, and what stands in its way there.

use super::serving::{Hypothesis, blocking_limit, overload};
use crate::host::firewall::rule_owner::{removal, render};
use std::net::SocketAddr;
use swarm_facts::Host;
use swarm_facts::container::Container;
use swarm_facts::firewall::{
    Direction, Flow, Link, Outcome, Packet, Ruleset, evaluate, evaluate_before_routing,
};
use swarm_facts::host::Protocol;
use swarm_facts::loss::{Loss, Namespace, Obstacle};
use swarm_model::links::detour::Detour;
use swarm_model::links::local_addresses::OUTSIDE;
use swarm_model::paths::listening::ListenerMismatch;
use swarm_model::paths::{PathFailure, Trace};
use swarm_model::{CheckContext, Evidence, Finding, Target, shell_quote};

/// The losses on all examined nodes.
pub fn losses<'a>(ctx: &CheckContext<'a>) -> impl Iterator<Item = (&'a Host, &'a Loss)> + use<'a> {
    ctx.snapshot
        .hosts
        .iter()
        .flat_map(|host| host.losses.items().iter().map(move |loss| (host, loss)))
}

/// Adds to the finding for a failed connection where its packets end, or what keeps the server from accepting it.
pub(super) fn add_reason(finding: &mut Finding, trace: &Trace<'_, '_>, ctx: &CheckContext<'_>) {
    if let (Some(PathFailure::Refused(_, Some(ListenerMismatch::Silent))), Some(server)) =
        (&trace.fault, &trace.server)
        && let Some(lead) = blocking_limit(server.name, ctx)
    {
        finding.summary = format!(
            "{} cannot connect to {}",
            trace.client_service.name, trace.dependency
        );
        return lead.complete(finding);
    }
    if !matches!(
        trace.fault,
        Some(PathFailure::Unanswered(_) | PathFailure::Vip | PathFailure::Outside(Some(_)))
    ) {
        return;
    }
    if let Some(lead) = at_server(trace, ctx) {
        finding.summary = format!(
            "{} gets no answer from {}",
            trace.client_service.name, trace.dependency
        );
        return lead.complete(finding);
    }
    if let Some(PathFailure::Outside(_)) = trace.fault
        && let Some(host) = ctx
            .snapshot
            .hosts
            .iter()
            .find(|host| trace.client_service.node().is(&host.name))
        && let Some(detour) = trace
            .connects()
            .find_map(|probe| Detour::to(probe.addr, host))
    {
        finding.remedy(detour.remedy).summary += &format!("; {}", detour.cause);
        return;
    }
    let is_of_other = |loss: &Loss| matches!(&loss.origin, Namespace::Task { service, .. } if service != trace.client_service.name);
    let own = losses(ctx).filter(|(_, loss)| {
        !is_of_other(loss)
            && trace
                .connects()
                .any(|connect| connect.addr == loss.target.ip())
    });
    let Some((lead, host, loss)) = own
        .map(|(host, loss)| (lead(host, loss, ctx), host, loss))
        .max_by_key(|(lead, ..)| lead.is_reason)
    else {
        return;
    };
    finding.with_all(evidence(host, loss)).summary += &lead.clause;
    if lead.is_reason {
        finding.remedy(lead.remedy);
    }
}

/// A reason that lies with the server, and not with the network on the way.
fn at_server(trace: &Trace<'_, '_>, ctx: &CheckContext<'_>) -> Option<Hypothesis> {
    let (Some(server), Some(PathFailure::Unanswered(task))) = (
        trace.server.as_ref().map(|server| server.name),
        &trace.fault,
    ) else {
        return None;
    };
    if let Some(lead) = overload(
        server,
        trace
            .client_service
            .service
            .map(|client| client.name.as_str()),
        ctx,
    ) {
        return Some(lead);
    }
    // The managers list a task as running until its node has finished stopping it.
    let host = ctx
        .snapshot
        .hosts
        .iter()
        .find(|host| Some(&host.name) == task.node.as_ref())?;
    let is_unhealthy = |own: &Container| {
        own.service_name == server && own.health.as_ref().is_some_and(|health| health.streak > 0)
    };
    (task.netns.is_none() && host.containers.items().iter().any(is_unhealthy)).then(|| Hypothesis {
        clause: format!(
            " because the task of {server} on {} has failed its health check",
            host.name
        ),
        remedy: remedy!("paths/ask-about-server", Target::AnyManager, server),
        is_reason: true,
    })
}

/// The interfaces that it passed.
pub fn evidence(host: &Host, loss: &Loss) -> Option<Evidence> {
    Some(Evidence::value(host.losses.get().ok()?, way(host, loss)?))
}

/// The same as text.
pub fn way(host: &Host, loss: &Loss) -> Option<String> {
    if loss.obstacle == Some(Obstacle::IgnoresArp) {
        let (addr, origin, end) = (
            loss.target.ip(),
            name(&loss.origin, host),
            name(&loss.end, host),
        );
        return Some(format!(
            "an ARP request for {addr} from {origin} arrived in {end}, and no reply left"
        ));
    }
    let stations = loss
        .sightings
        .chunk_by(|one, next| one.namespace == next.namespace)
        .map(|same| {
            let interfaces: Vec<&str> = same.iter().map(|seen| seen.interface.as_str()).collect();
            format!(
                "{} ({})",
                name(&same[0].namespace, host),
                interfaces.join(", ")
            )
        });
    let way = stations.reduce(|way, next| format!("{way} > {next}"))?;
    Some(format!("a SYN to {} passed {way}", loss.target))
}

fn name(namespace: &Namespace, host: &Host) -> String {
    match namespace {
        Namespace::Node => host.name.to_string(),
        Namespace::Task { service, .. } => format!("the task of {service}"),
        Namespace::Network {
            name,
            is_balancer: true,
            ..
        } => format!("the load balancer of {name}"),
        Namespace::Network { name, .. } => format!("the bridge of {name}"),
    }
}

/// The place where it ends, with the obstacle if one was found.
pub fn lead(host: &Host, loss: &Loss, ctx: &CheckContext<'_>) -> Hypothesis {
    let place = name(&loss.end, host);
    let enter = match &loss.end {
        Namespace::Node => String::new(),
        Namespace::Task { pid, .. } => format!("nsenter -t {pid} -n "),
        Namespace::Network { path, .. } => format!("nsenter --net={} ", shell_quote(path)),
    };
    if let Some((obstacle, command)) = removable(loss) {
        let remedy =
            remedy!("paths/remove-obstacle", host, place).running([format!("{enter}{command}")]);
        return Hypothesis {
            clause: format!("; packets end in {place}, at {obstacle}"),
            remedy,
            is_reason: true,
        };
    }
    if let (Some(Obstacle::IgnoresArp), Namespace::Task { service, .. }) =
        (&loss.obstacle, &loss.end)
    {
        return Hypothesis {
            clause: format!("; {place} receives ARP requests and does not answer them"),
            remedy: remedy!("paths/answer-arp", Target::AnyManager, service),
            is_reason: true,
        };
    }
    let clause = match (&loss.obstacle, loss.sightings.last()) {
        (Some(Obstacle::NoRoute(to)), _) => format!("{place} has no route to {to}"),
        (Some(Obstacle::Detour(interface)), _) => {
            format!(
                "{place} routes the replies through {interface}, where the requests do not arrive"
            )
        }
        (_, None) => format!("no packet leaves {place}"),
        (_, Some(last)) if last.leaves => {
            format!(
                "packets leave {place} through {} for {}, and none comes back",
                last.interface,
                ctx.name_of(last.tunnel.unwrap_or(last.to))
            )
        }
        (_, Some(last)) => format!(
            "{} arrive in {place} at {}, and end there",
            if last.is_reply { "replies" } else { "packets" },
            last.interface
        ),
    };
    Hypothesis {
        clause: format!("; {clause}"),
        remedy: remedy!("paths/examine-namespace", host, place, shell_enter = enter),
        is_reason: false,
    }
}

/// An obstacle that one command removes.
fn removable(loss: &Loss) -> Option<(String, String)> {
    match &loss.obstacle {
        Some(Obstacle::Rule(rule)) => {
            let (priority, kind) = (rule.priority, rule.kind.as_str());
            Some((
                format!("the policy rule {priority} ({kind})"),
                format!("ip rule del pref {priority} {kind}"),
            ))
        }
        Some(Obstacle::Route(route)) if route.kind.leads() => {
            let (network, interface) = (
                format!("{}/{}", route.network, route.prefix),
                route.interface.as_ref()?,
            );
            Some((
                format!("a route that sends {network} out of the wrong interface, {interface}"),
                format!("ip route del {network} dev {}", shell_quote(interface)),
            ))
        }
        Some(Obstacle::Route(route)) => {
            let route = format!("{} {}/{}", route.kind.as_str(), route.network, route.prefix);
            Some((
                format!("the route {route}"),
                format!("ip route del {route}"),
            ))
        }
        Some(Obstacle::Neighbour(entry)) => Some((
            format!(
                "a static ARP entry with a wrong MAC address for {}",
                entry.addr
            ),
            format!(
                "ip neigh del {} dev {}",
                entry.addr,
                shell_quote(&entry.interface)
            ),
        )),
        // The rules of bridges and load balancers are the engine's own.
        _ if matches!(loss.end, Namespace::Task { .. }) => in_task(loss.firewall.as_ref()?, loss),
        _ => None,
    }
}

fn in_task(rules: &Ruleset, loss: &Loss) -> Option<(String, String)> {
    let last = loss
        .sightings
        .last()
        .filter(|last| !last.leaves && !last.is_reply)?;
    let (link, port) = (
        Some(Link {
            name: last.interface.clone(),
            index: 0,
        }),
        Some(loss.target.port()),
    );
    let arriving = Packet {
        link: link.clone(),
        ..Packet::first(Direction::In, Protocol::Tcp, last.from, last.to, port)
    };
    let reply = Packet {
        link,
        flow: Flow::Answer,
        source_port: port,
        ..Packet::first(Direction::Out, Protocol::Tcp, last.to, last.from, None)
    };
    [arriving, reply]
        .iter()
        .find_map(|packet| match evaluate(rules, packet) {
            // The engine redirects the ports of the routing mesh to those of the task.
            Outcome::Redirected {
                how: "redirect", ..
            } => None,
            Outcome::Blocked { location, .. } | Outcome::Redirected { location, .. } => {
                Some((render(&location), removal(&location, rules)))
            }
            _ => None,
        })
}

/// A NAT rule of the node that takes connections to a published port before the engine's own rule does.
pub fn diverted(host: &Host, published: SocketAddr) -> Option<Hypothesis> {
    let rules = &host.firewall.get().ok()?.value;
    let uplink = host
        .interfaces
        .items()
        .iter()
        .find(|interface| interface.holds(published.ip()))?;
    let link = Some(Link {
        name: uplink.name.clone(),
        index: uplink.index,
    });
    let packet = Packet {
        link,
        ..Packet::first(
            Direction::In,
            Protocol::Tcp,
            OUTSIDE,
            published.ip(),
            Some(published.port()),
        )
    };
    let Outcome::Redirected {
        location: first, ..
    } = evaluate_before_routing(rules, &packet)
    else {
        return None;
    };
    let mut without = rules.clone();
    let table = without
        .tables
        .iter_mut()
        .find(|table| *table == first.table)?;
    table
        .chains
        .iter_mut()
        .find(|chain| chain.name == first.chain.name)?
        .rules
        .remove(first.rule?.0 - 1);
    let Outcome::Redirected {
        location: second, ..
    } = evaluate_before_routing(&without, &packet)
    else {
        return None;
    };
    let is_of_engine =
        second.chain.name.starts_with("DOCKER") || second.table.name.starts_with("docker");
    is_of_engine.then(|| Hypothesis {
        clause: format!(
            "; on {} a NAT rule takes port {} before Docker's own: {}",
            host.name,
            published.port(),
            render(&first)
        ),
        remedy: remedy!("paths/remove-obstacle", host, place = host.name)
            .running([removal(&first, rules)]),
        is_reason: true,
    })
}
