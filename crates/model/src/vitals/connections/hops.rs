//! What a trace shows at each hop, up to the first that fails.

use crate::conditions::{Basis, State};
use crate::networks::network_names::network_name;
use crate::paths::listening::deaf;
use crate::paths::{ClientService, PathFailure, Server, Trace, summary};
use crate::phrase::{counted, join_names};
use crate::vitals::Vital;
use crate::vitals::balancers::Balancer;
use crate::{CheckContext, Condition, Subject};
use swarm_facts::connection::Origin;
use swarm_facts::link::Outcome;

pub(super) fn note<'a>(
    vital: &mut Vital,
    trace: &Trace<'a, '_>,
    balancers: &[Balancer<'a>],
    ctx: &CheckContext<'a>,
) {
    if !note_name(vital, trace, ctx) {
        return;
    }
    let client = Subject::workload(trace.client_service.name);
    if let Some(server) = &trace.server {
        let (state, evidence) = match server.instances.len() {
            0 if server.are_tasks_known(ctx) => (State::Broken, "no task runs".to_owned()),
            0 => (State::Unknown, "its tasks were not seen".to_owned()),
            tasks => (State::Holds, counted(tasks, "task")),
        };
        vital.saw(
            Condition::Replicas,
            Subject::workload(server.name),
            state,
            evidence,
        );
        if state != State::Holds {
            return;
        }
    }
    let Some(port) = trace.dependency.port else {
        return;
    };
    let fastest = trace.connects().map(|connect| connect.took_us).min();
    let took = fastest.map(|micros| format!("{}.{} ms", micros / 1000, micros % 1000 / 100));
    let (state, evidence) = match (&trace.fault, &trace.server, trace.connects().next(), took) {
        (Some(_), None, Some(connect), _) => (State::Broken, connect.outcome.to_string()),
        (Some(PathFailure::Unanswered(_)), Some(_), ..) => (State::Broken, "no answer".to_owned()),
        (.., Some(took)) => (State::Holds, took),
        (.., None) => (State::Unknown, unprobed(trace.client_service, vital, ctx)),
    };
    let Some(server) = &trace.server else {
        vital.saw(Condition::Reach, client, state, evidence);
        return;
    };
    vital.saw(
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

/// Returns whether the path goes on behind the name.
fn note_name<'a>(vital: &mut Vital, trace: &Trace<'a, '_>, ctx: &CheckContext<'a>) -> bool {
    use PathFailure::{
        DesktopName, GaveUp, Itself, NoRecord, NoSharedNetwork, NoSuchName, NoTask, OnlyInHosts,
        Outside, Stray,
    };
    let on_network = trace.server.as_ref().and_then(|server| {
        Some(format!(
            "to {} on {}",
            server.name,
            network_name(server.network?, ctx)
        ))
    });
    let resolved = on_network.or_else(|| Some(format!("to {}", join_names(trace.resolved()?))));
    let client = Subject::workload(trace.client_service.name);
    let (condition, state, evidence) = match (&trace.fault, resolved) {
        (Some(NoSharedNetwork), _) => (
            Condition::Name,
            State::Broken,
            "no shared network".to_owned(),
        ),
        (Some(NoSuchName(_) | DesktopName | OnlyInHosts(_) | NoRecord | Outside(None)), _) => (
            Condition::Name,
            State::Broken,
            format!("not in {}", trace.client_service.name),
        ),
        (Some(GaveUp(_)), _) => (
            Condition::Working,
            State::Broken,
            "it has given up".to_owned(),
        ),
        (Some(fault @ Stray(_)), _) => {
            (Condition::Reach, State::Broken, summary(trace, fault, ctx))
        }
        (Some(Itself(_)), _) => (
            Condition::Reach,
            State::Broken,
            "it is the container itself".to_owned(),
        ),
        // A service without tasks has no record. The next hop says that none runs.
        (Some(NoTask), _) if trace.lookup_failed() => return true,
        (_, Some(_)) if trace.lookup_failed() => {
            let evidence = "the lookup failed, and the tasks that would explain it were not seen";
            (Condition::Name, State::Unknown, evidence.to_owned())
        }
        (_, Some(resolved)) => (Condition::Name, State::Holds, resolved),
        (_, None) => {
            let evidence = unprobed(trace.client_service, vital, ctx);
            vital.saw(Condition::Name, client, State::Unknown, evidence);
            return false;
        }
    };
    vital.saw(condition, client, state, evidence);
    state != State::Broken
}

fn note_listener(
    vital: &mut Vital,
    trace: &Trace<'_, '_>,
    server: &Server<'_>,
    port: u16,
    ctx: &CheckContext<'_>,
) {
    let mut examined = server
        .instances
        .iter()
        .filter_map(|task| Some((task, task.netns?)));
    let (state, evidence) = match &trace.fault {
        Some(PathFailure::Refused(_, Some(mismatch))) => {
            (State::Broken, format!("it listens {mismatch}"))
        }
        Some(PathFailure::Refused(task, None)) => {
            vital.elsewhere.extend(task.node.clone());
            (State::Broken, "connection refused".to_owned())
        }
        _ if examined.any(|(task, netns)| deaf(&netns.listeners, &task.addrs, port).is_none()) => {
            (State::Holds, "its socket was seen".to_owned())
        }
        _ if trace.has_connected() => (State::Holds, "a probe connects".to_owned()),
        _ => (State::Unknown, unexamined(server, vital, ctx)),
    };
    vital.saw(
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
    if let Some((network, (_, node))) = server.network.zip(trace.client_service.container) {
        let own = balancers.iter().find(|balancer| {
            balancer.network.id.as_str() == network && balancer.host.name == *node
        });
        own.and_then(|balancer| balancer.backends(server.name))
            .into_iter()
            .for_each(|hop| _ = vital.add(hop));
    }
    let mut vips = server.service.into_iter().flat_map(|service| &service.vips);
    let answering = vips.find(|(_, vip)| {
        trace
            .connects()
            .any(|connect| connect.addr == *vip && connect.outcome == Outcome::Open)
    });
    let (state, evidence) = match (&trace.fault, answering) {
        (Some(PathFailure::Vip), _) => (State::Broken, "only its tasks do".to_owned()),
        (None, Some((_, vip))) => (State::Holds, format!("a probe connects to {vip}")),
        _ => return,
    };
    vital
        .saw(
            Condition::Vip,
            Subject::workload(server.name),
            state,
            evidence,
        )
        .basis = Basis::Probe;
}

/// Says why no probe was sent from a container of the client.
pub(super) fn unprobed<'a>(
    client_service: &ClientService<'a>,
    vital: &mut Vital,
    ctx: &CheckContext<'a>,
) -> String {
    match client_service.service {
        Some(service) if client_service.container.is_none() => {
            unexamined(&Server::of(service, &[], ctx), vital, ctx)
        }
        _ => "it was not probed".to_owned(),
    }
}

/// Says that only the nodes of these tasks show more, and notes one of them.
pub(in crate::vitals) fn unexamined(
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
