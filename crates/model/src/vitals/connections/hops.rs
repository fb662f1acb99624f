//! Records the state of each hop of a connection in its vital, up to the first hop that fails.
//!
//! A [`Vital`] holds the measured health of the connection. The hops are, in order: the name resolves, the server has tasks, packets
//! arrive, the program listens, and the VIP forwards.

use crate::conditions::{Basis, State};
use crate::networks::network_names::network_name;
use crate::paths::listening::find_listener_mismatch;
use crate::paths::{PathFailure, RunningWorkload, Server, Trace, summarize_path_failure};
use crate::phrase::{counted, format_millis, join_names};
use crate::vitals::Vital;
use crate::vitals::balancers::Balancer;
use crate::{CheckContext, Condition, Subject};
use swarm_facts::connection::Origin;
use swarm_facts::link::Outcome;

pub(super) fn note_hops<'a>(
    vital: &mut Vital,
    trace: &Trace<'a, '_>,
    balancers: &[Balancer<'a>],
    ctx: &CheckContext<'a>,
) {
    let can_continue = note_name(vital, trace, ctx);
    if !can_continue {
        return;
    }
    if let Some(server) = &trace.server
        && note_tasks(vital, server, ctx) != State::Holds
    {
        return;
    }
    let Some(port) = trace.dependency.port else {
        return;
    };

    let (state, evidence) = assess_delivery(trace)
        .unwrap_or_else(|| (State::Unknown, explain_unprobed(trace.workload, vital, ctx)));

    // Without a known workload behind the address, there is no listener or VIP to look at.
    let Some(server) = &trace.server else {
        let client = Subject::workload(trace.workload.name);
        vital.record_hop(Condition::Reach, client, state, evidence);
        return;
    };
    vital.record_hop(
        Condition::Delivery,
        Subject::workload(server.name),
        state,
        evidence,
    );

    if state != State::Broken {
        note_listener(vital, trace, server, port, ctx);
        note_vip(vital, trace, server, balancers);
    }
}

/// Returns whether the path can be followed past the name.
fn note_name<'a>(vital: &mut Vital, trace: &Trace<'a, '_>, ctx: &CheckContext<'a>) -> bool {
    let client = Subject::workload(trace.workload.name);
    let resolution = describe_resolution(trace, ctx);
    if let Some((condition, evidence)) = describe_early_fault(trace, ctx) {
        vital.record_hop(condition, client, State::Broken, evidence);
        return false;
    }

    // A service without tasks has no DNS record, so leave it to the next hop to say that none runs.
    if matches!(trace.fault, Some(PathFailure::NoTask)) && trace.lookup_failed() {
        return true;
    }

    let Some(resolution) = resolution else {
        let evidence = explain_unprobed(trace.workload, vital, ctx);
        vital.record_hop(Condition::Name, client, State::Unknown, evidence);
        return false;
    };
    if trace.lookup_failed() {
        let evidence = "the lookup failed, and the tasks that would explain it were not seen";
        vital.record_hop(Condition::Name, client, State::Unknown, evidence.to_owned());
    } else {
        vital.record_hop(Condition::Name, client, State::Holds, resolution);
    }
    true
}

fn describe_resolution(trace: &Trace<'_, '_>, ctx: &CheckContext<'_>) -> Option<String> {
    if let Some(server) = &trace.server
        && let Some(network) = server.network
    {
        return Some(format!(
            "to {} on {}",
            server.name,
            network_name(network, ctx)
        ));
    }
    Some(format!("to {}", join_names(trace.resolved()?)))
}

/// Describes a fault that stops the connection before it leaves for the right server.
fn describe_early_fault(
    trace: &Trace<'_, '_>,
    ctx: &CheckContext<'_>,
) -> Option<(Condition, String)> {
    use PathFailure::{
        DesktopName, GaveUp, Itself, NoRecord, NoSharedNetwork, NoSuchName, OnlyInHosts, Outside,
        Stray,
    };

    let fault = trace.fault.as_ref()?;
    Some(match fault {
        NoSharedNetwork => (Condition::Name, "no shared network".to_owned()),
        NoSuchName(_) | DesktopName | OnlyInHosts(_) | NoRecord | Outside(None) => {
            (Condition::Name, format!("not in {}", trace.workload.name))
        }
        GaveUp(_) => (Condition::Working, "it has given up".to_owned()),
        Stray(_) => (Condition::Reach, summarize_path_failure(trace, fault, ctx)),
        Itself(_) => (Condition::Reach, "it is the container itself".to_owned()),
        _ => return None,
    })
}

fn note_tasks(vital: &mut Vital, server: &Server<'_>, ctx: &CheckContext<'_>) -> State {
    let (state, evidence) = match server.instances.len() {
        0 if server.are_tasks_known(ctx) => (State::Broken, "no task runs".to_owned()),
        0 => (State::Unknown, "its tasks were not seen".to_owned()),
        tasks => (State::Holds, counted(tasks, "task")),
    };
    vital.record_hop(
        Condition::Replicas,
        Subject::workload(server.name),
        state,
        evidence,
    );
    state
}

/// Whether packets reach the server. Returns `None` if nothing was probed.
fn assess_delivery(trace: &Trace<'_, '_>) -> Option<(State, String)> {
    match (&trace.fault, &trace.server) {
        // No workload is known behind the address, so any fault counts as a failed delivery.
        (Some(_), None) => Some((State::Broken, trace.connects().next()?.outcome.to_string())),
        (Some(PathFailure::Unanswered(_)), Some(_)) => {
            Some((State::Broken, "no answer".to_owned()))
        }
        // Either nothing fails, or a later hop does. Even a refusal shows that packets arrive.
        _ => {
            let fastest = trace.connects().map(|connect| connect.took_us).min()?;
            Some((State::Holds, format_millis(fastest)))
        }
    }
}

fn note_listener(
    vital: &mut Vital,
    trace: &Trace<'_, '_>,
    server: &Server<'_>,
    port: u16,
    ctx: &CheckContext<'_>,
) {
    let has_matching_socket = server.instances.iter().any(|task| {
        task.netns.is_some_and(|netns| {
            find_listener_mismatch(&netns.listeners, &task.addrs, port).is_none()
        })
    });
    let (state, evidence) = match &trace.fault {
        Some(PathFailure::Refused(_, Some(mismatch))) => {
            (State::Broken, format!("it listens {mismatch}"))
        }
        Some(PathFailure::Refused(task, None)) => {
            vital.elsewhere.extend(task.node.clone());
            (State::Broken, "connection refused".to_owned())
        }
        _ if has_matching_socket => (State::Holds, "its socket was seen".to_owned()),
        _ if trace.has_connected() => (State::Holds, "a probe connects".to_owned()),
        _ => (State::Unknown, note_unexamined_node(server, vital, ctx)),
    };
    vital.record_hop(
        Condition::Listening,
        Subject::workload(server.name),
        state,
        evidence,
    );
}

fn note_vip(
    vital: &mut Vital,
    trace: &Trace<'_, '_>,
    server: &Server<'_>,
    balancers: &[Balancer<'_>],
) {
    // Traefik connects to the tasks, and not to their VIP.
    if trace.dependency.origin == Origin::Label {
        return;
    }

    if let Some((network, (_, node))) = server.network.zip(trace.workload.container) {
        let local_balancer = balancers.iter().find(|balancer| {
            balancer.inner.network.id.as_str() == network && balancer.inner.host.name == *node
        });
        if let Some(hop) = local_balancer.and_then(|balancer| balancer.backends(server.name)) {
            vital.add(hop);
        }
    }

    let mut vips = server.service.into_iter().flat_map(|service| &service.vips);
    let answering_vip = vips.find(|(_, vip)| {
        trace
            .connects()
            .any(|connect| connect.addr == *vip && connect.outcome == Outcome::Open)
    });
    let (state, evidence) = match (&trace.fault, answering_vip) {
        // The tasks answer, and the VIP does not.
        (Some(PathFailure::Vip), _) => (State::Broken, "only its tasks do".to_owned()),
        (None, Some((_, vip))) => (State::Holds, format!("a probe connects to {vip}")),
        _ => return,
    };
    let hop = vital.record_hop(
        Condition::Vip,
        Subject::workload(server.name),
        state,
        evidence,
    );
    hop.basis = Basis::Probe;
}

/// Says why no probe was sent from a container of the client.
pub(super) fn explain_unprobed<'a>(
    workload: &RunningWorkload<'a>,
    vital: &mut Vital,
    ctx: &CheckContext<'a>,
) -> String {
    match workload.service {
        Some(service) if workload.container.is_none() => {
            note_unexamined_node(&Server::of(service, &[], ctx), vital, ctx)
        }
        _ => "it was not probed".to_owned(),
    }
}

/// Names a node that would have to be examined to learn more about these tasks, and adds that node to the vital.
pub(in crate::vitals) fn note_unexamined_node(
    server: &Server<'_>,
    vital: &mut Vital,
    ctx: &CheckContext<'_>,
) -> String {
    let mut nodes = server
        .instances
        .iter()
        .filter_map(|task| task.node.as_ref());
    let Some(node) = nodes.find(|node| !ctx.is_examined(node)) else {
        return "it was not probed".to_owned();
    };
    vital.elsewhere.push(node.clone());
    format!("its task on {node} was not examined")
}
