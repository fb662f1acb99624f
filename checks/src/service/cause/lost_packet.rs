//! Explains where a traced probe was lost, and which rule, route or ARP entry stopped it.
//!
//! A [`Loss`] lists the interfaces at which the probe was seen (its sightings), and the network namespace in which it ended.

use super::{Cause, blocking_limit, find_overload};
use std::net::SocketAddr;
use swarm_facts::Host;
use swarm_facts::container::Container;
use swarm_facts::firewall::{
    Direction, Flow, Link, Outcome, Packet, Ruleset, evaluate, evaluate_before_routing,
};
use swarm_facts::host::Protocol;
use swarm_facts::loss::{Loss, Namespace, Obstacle};
use swarm_model::Clause;
use swarm_model::firewall::rule_owner::{removal_command, render_rule};
use swarm_model::links::detour::Detour;
use swarm_model::links::local_addresses::OUTSIDE;
use swarm_model::paths::listening::ListenerMismatch;
use swarm_model::paths::{Instance, PathFailure, Trace};
use swarm_model::{CheckContext, Evidence, Target, shell_quote};

/// An obstacle that one command removes.
struct Removable {
    obstacle: String,
    command: String,
}

/// The losses on all examined nodes.
pub fn all_losses<'a>(
    ctx: &CheckContext<'a>,
) -> impl Iterator<Item = (&'a Host, &'a Loss)> + use<'a> {
    ctx.snapshot
        .hosts
        .iter()
        .flat_map(|host| host.losses.items().iter().map(move |loss| (host, loss)))
}

/// Why a connection fails, beyond the hop at which it breaks.
pub(in crate::service) enum Reason {
    /// The server does not take it. The broken hop is only an effect, so `symptom` says no more than what the client sees.
    AtServer { symptom: String, cause: Cause },
    /// Its packets are lost. `path` shows how far a probe got.
    OnTheWay {
        cause: Cause,
        path: Option<Evidence>,
    },
}

/// Finds where the packets of a failed connection end, or what keeps the server from accepting it.
pub(in crate::service) fn find_reason(
    trace: &Trace<'_, '_>,
    ctx: &CheckContext<'_>,
) -> Option<Reason> {
    let (client, target) = (trace.workload.name, trace.dependency);
    match trace.fault.as_ref()? {
        // A server that listens on no port may be held up by one of its limits.
        PathFailure::Refused(_, Some(ListenerMismatch::Silent)) => Some(Reason::AtServer {
            cause: blocking_limit(trace.server.as_ref()?.name, ctx)?,
            symptom: format!("{client} cannot connect to {target}"),
        }),
        PathFailure::Unanswered(task) => match find_cause_at_server(trace, task, ctx) {
            Some(cause) => Some(Reason::AtServer {
                symptom: format!("{client} gets no answer from {target}"),
                cause,
            }),
            None => find_place_of_loss(trace, ctx),
        },
        PathFailure::Vip => find_place_of_loss(trace, ctx),
        PathFailure::Outside(Some(_)) => {
            find_detour(trace, ctx).or_else(|| find_place_of_loss(trace, ctx))
        }
        _ => None,
    }
}

/// A route of the client's node may lead away from a host outside the swarm.
fn find_detour(trace: &Trace<'_, '_>, ctx: &CheckContext<'_>) -> Option<Reason> {
    let mut hosts = ctx.snapshot.hosts.iter();
    let host = hosts.find(|host| trace.workload.node().is(&host.name))?;
    let detour = trace
        .connects()
        .find_map(|probe| Detour::to(probe.addr, host))?;
    Some(Reason::OnTheWay {
        cause: Cause::reason([Clause::Also(detour.cause)], detour.remedy),
        path: None,
    })
}

/// Prefers a loss whose obstacle is known.
fn find_place_of_loss(trace: &Trace<'_, '_>, ctx: &CheckContext<'_>) -> Option<Reason> {
    let (cause, host, loss) = all_losses(ctx)
        .filter(|(_, loss)| is_on_connection(loss, trace))
        .map(|(host, loss)| (explain_loss(host, loss, ctx), host, loss))
        .max_by_key(|(cause, ..)| cause.is_reason)?;
    Some(Reason::OnTheWay {
        cause,
        path: path_evidence(host, loss),
    })
}

/// Whether the lost probe went to an address of this connection, and did not start in a task of another service.
fn is_on_connection(loss: &Loss, trace: &Trace<'_, '_>) -> bool {
    if let Namespace::Task { service, .. } = &loss.origin
        && service != trace.workload.name
    {
        return false;
    }
    trace
        .connects()
        .any(|connect| connect.addr == loss.target.ip())
}

/// Why a task of the server does not answer, if that is not the network's fault.
fn find_cause_at_server(
    trace: &Trace<'_, '_>,
    task: &Instance<'_>,
    ctx: &CheckContext<'_>,
) -> Option<Cause> {
    let server = trace.server.as_ref()?.name;
    let client = trace.workload.service.map(|client| client.name.as_str());
    if let Some(lead) = find_overload(server, client, ctx) {
        return Some(lead);
    }

    // The managers list a task as running until its node has finished stopping it.
    let host = ctx
        .snapshot
        .hosts
        .iter()
        .find(|host| Some(&host.name) == task.node.as_ref())?;
    let is_unhealthy = |container: &Container| {
        container.service_name == server
            && container
                .health
                .as_ref()
                .is_some_and(|health| health.streak > 0)
    };
    // The node was examined, so a task without a network namespace no longer has a running container.
    let has_stopped = task.netns.is_none();
    let is_stopped_as_unhealthy = has_stopped && host.containers.items().iter().any(is_unhealthy);
    is_stopped_as_unhealthy.then(|| {
        Cause::reason(
            [Clause::Because(format!(
                "the task of {server} on {} has failed its health check",
                host.name
            ))],
            remedy!("paths/ask-about-server", Target::AnyManager, server),
        )
    })
}

/// The probe's path, as evidence.
pub fn path_evidence(host: &Host, loss: &Loss) -> Option<Evidence> {
    Some(Evidence::value(
        host.losses.get().ok()?,
        describe_probe_path(host, loss)?,
    ))
}

/// Describes the namespaces and interfaces that the probe passed.
pub fn describe_probe_path(host: &Host, loss: &Loss) -> Option<String> {
    if loss.obstacle == Some(Obstacle::IgnoresArp) {
        let addr = loss.target.ip();
        let origin = describe_namespace(&loss.origin, host);
        let end = describe_namespace(&loss.end, host);
        return Some(format!(
            "an ARP request for {addr} from {origin} arrived in {end}, and no reply left"
        ));
    }
    if loss.sightings.is_empty() {
        return None;
    }

    let mut hops = Vec::new();
    for sightings in loss
        .sightings
        .chunk_by(|left, right| left.namespace == right.namespace)
    {
        let namespace = describe_namespace(&sightings[0].namespace, host);
        let interfaces: Vec<&str> = sightings
            .iter()
            .map(|sighting| sighting.interface.as_str())
            .collect();
        hops.push(format!("{} ({})", namespace, interfaces.join(", ")));
    }
    let way = hops.join(" > ");
    Some(format!("a SYN to {} passed {way}", loss.target))
}

fn describe_namespace(namespace: &Namespace, host: &Host) -> String {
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

/// Names the place where the probe was lost, and the obstacle if one was found.
pub fn explain_loss(host: &Host, loss: &Loss, ctx: &CheckContext<'_>) -> Cause {
    let place = describe_namespace(&loss.end, host);
    let nsenter_prefix = match &loss.end {
        Namespace::Node => String::new(),
        Namespace::Task { pid, .. } => format!("nsenter -t {pid} -n "),
        Namespace::Network { path, .. } => format!("nsenter --net={} ", shell_quote(path)),
    };

    if let Some(Removable { obstacle, command }) = find_removable_obstacle(loss) {
        let remedy = remedy!("paths/remove-obstacle", host, place)
            .with_commands([format!("{nsenter_prefix}{command}")]);
        return Cause::reason(
            [Clause::Also(format!(
                "packets end in {place}, at {obstacle}"
            ))],
            remedy,
        );
    }

    if let (Some(Obstacle::IgnoresArp), Namespace::Task { service, .. }) =
        (&loss.obstacle, &loss.end)
    {
        return Cause::reason(
            [Clause::Also(format!(
                "{place} receives ARP requests and does not answer them"
            ))],
            remedy!("paths/answer-arp", Target::AnyManager, service),
        );
    }

    Cause::hint(
        [Clause::Also(describe_last_sighting(loss, &place, ctx))],
        remedy!(
            "paths/examine-namespace",
            host,
            place,
            shell_enter = nsenter_prefix
        ),
    )
}

fn describe_last_sighting(loss: &Loss, place: &str, ctx: &CheckContext<'_>) -> String {
    match (&loss.obstacle, loss.sightings.last()) {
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
    }
}

fn find_removable_obstacle(loss: &Loss) -> Option<Removable> {
    match &loss.obstacle {
        Some(Obstacle::Rule(rule)) => {
            let priority = rule.priority;
            let kind = rule.kind.as_str();
            Some(Removable {
                obstacle: format!("the policy rule {priority} ({kind})"),
                command: format!("ip rule del pref {priority} {kind}"),
            })
        }
        // An ordinary route. The next arm has those that discard packets, such as a blackhole.
        Some(Obstacle::Route(route)) if route.kind.leads() => {
            let network = format!("{}/{}", route.network, route.prefix);
            let interface = route.interface.as_ref()?;
            Some(Removable {
                obstacle: format!(
                    "a route that sends {network} out of the wrong interface, {interface}"
                ),
                command: format!("ip route del {network} dev {}", shell_quote(interface)),
            })
        }
        Some(Obstacle::Route(route)) => {
            let route = format!("{} {}/{}", route.kind.as_str(), route.network, route.prefix);
            Some(Removable {
                obstacle: format!("the route {route}"),
                command: format!("ip route del {route}"),
            })
        }
        Some(Obstacle::Neighbour(entry)) => Some(Removable {
            obstacle: format!(
                "a static ARP entry with a wrong MAC address for {}",
                entry.addr
            ),
            command: format!(
                "ip neigh del {} dev {}",
                entry.addr,
                shell_quote(&entry.interface)
            ),
        }),
        // The firewall rules of bridges and load balancers belong to the engine, so only a task's rules may be removed.
        _ if matches!(loss.end, Namespace::Task { .. }) => {
            find_blocking_rule_in_task(loss.firewall.as_ref()?, loss)
        }
        _ => None,
    }
}

/// Simulates the probe's SYN and the reply to it against the task's firewall, if the SYN was last seen arriving there.
fn find_blocking_rule_in_task(rules: &Ruleset, loss: &Loss) -> Option<Removable> {
    let last = loss
        .sightings
        .last()
        .filter(|last| !last.leaves && !last.is_reply)?;

    let link = Some(Link {
        name: last.interface.clone(),
        index: 0,
    });
    let port = Some(loss.target.port());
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
                Some(Removable {
                    obstacle: render_rule(&location),
                    command: removal_command(&location, rules),
                })
            }
            _ => None,
        })
}

/// A NAT rule of the node that takes connections to a published port before the engine's own rule does.
pub fn find_diverting_rule(host: &Host, published: SocketAddr) -> Option<Cause> {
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
        location: first_match,
        ..
    } = evaluate_before_routing(rules, &packet)
    else {
        return None;
    };

    // Remove that rule from a copy, to see which rule would match next.
    let mut other_rules = rules.clone();
    let (rule_number, _) = first_match.rule?;
    let table = other_rules
        .tables
        .iter_mut()
        .find(|table| *table == first_match.table)?;
    table
        .chains
        .iter_mut()
        .find(|chain| chain.name == first_match.chain.name)?
        .rules
        .remove(rule_number - 1);
    let Outcome::Redirected {
        location: next_match,
        ..
    } = evaluate_before_routing(&other_rules, &packet)
    else {
        return None;
    };

    // Docker's rules are in chains such as `DOCKER-INGRESS` with iptables, and in tables such as `docker-bridges` with nftables.
    let hides_docker_rule =
        next_match.chain.name.starts_with("DOCKER") || next_match.table.name.starts_with("docker");
    hides_docker_rule.then(|| {
        Cause::reason(
            [Clause::Quote {
                source: format!(
                    "on {} a NAT rule takes port {} before Docker's own",
                    host.name,
                    published.port()
                ),
                line: render_rule(&first_match),
            }],
            remedy!("paths/remove-obstacle", host, place = host.name)
                .with_commands([removal_command(&first_match, rules)]),
        )
    })
}
