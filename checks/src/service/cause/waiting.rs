//! Uses the open connections of a slow service to show what it waits for.

use super::failure::Manner;
use super::{Cause, Failure, Symptom, chain};
use swarm_facts::connection::Error;
use swarm_facts::usage::Connections;
use swarm_model::CheckContext;
use swarm_model::Clause;
use swarm_model::paths::{RunningWorkload, Server};
use swarm_model::tasks::usage::usage_of;

/// The server to which a slow service has the most connections open.
fn busiest_server<'a>(
    workload: &RunningWorkload<'a>,
    ctx: &CheckContext<'a>,
) -> Option<(&'a str, &'a Connections)> {
    let open = usage_of(workload.name, ctx)
        .flat_map(|(_, usage)| &usage.connections)
        .filter(|open| !open.is_inbound);
    let connections = open.max_by_key(|open| open.count)?;
    Some((
        Server::behind(&connections.peer.to_string(), workload, ctx)?.name,
        connections,
    ))
}

/// If requests fail without a logged error, names the server that the workload waits for.
pub(super) fn explain<'a>(failure: &Failure<'a>, ctx: &CheckContext<'a>) -> Option<Cause> {
    let (Manner::Requests(symptom), []) = (failure.manner, failure.errors.as_slice()) else {
        return None;
    };
    let workload = &failure.workload;
    let open_connections =
        || describe_open_connections(workload, ctx).filter(|_| symptom == Symptom::Delay);
    let text = describe_timeouts(workload, ctx).or_else(open_connections)?;
    Some(Cause::hint([Clause::Also(text)], failure.advice.clone()))
}

/// A server that accepts the connections of a service, but answers later than that service is willing to wait.
fn describe_timeouts<'a>(workload: &RunningWorkload<'a>, ctx: &CheckContext<'a>) -> Option<String> {
    let (server, open) = busiest_server(workload, ctx)?;
    let failure = workload
        .dependencies
        .iter()
        .filter(|dependency| dependency.port == Some(open.port))
        .find_map(|dependency| dependency.failure.as_ref())?;

    let is_timing_out =
        failure.error == Error::Unanswered && ctx.age_of(failure.at) <= chain::MAX_FAILURE_AGE;
    is_timing_out.then(|| {
        format!(
            "its calls to {server}:{} keep timing out, although {server} accepts them",
            open.port
        )
    })
}

/// Also counts the server's sessions that wait for a lock.
fn describe_open_connections<'a>(
    workload: &RunningWorkload<'a>,
    ctx: &CheckContext<'a>,
) -> Option<String> {
    let (server, connections) = busiest_server(workload, ctx)?;
    let sessions = usage_of(server, ctx).flat_map(|(_, usage)| &usage.processes);
    // PostgreSQL appends ` waiting` to the process title of a session that waits for a lock.
    let waiting_sessions: usize = sessions
        .filter(|session| session.line.ends_with(" waiting"))
        .map(|session| session.count)
        .sum();

    let locked = match waiting_sessions {
        0 => String::new(),
        count => format!(", where sessions wait for a lock ({count})"),
    };
    Some(format!(
        "it has connections open to {server}:{} ({}){locked}",
        connections.port, connections.count
    ))
}
