//! A route that became slow when a new client in the swarm began to use it.

use super::Cause;
use swarm_facts::connection::access::Requests;
use swarm_facts::{SignedDuration, TaskState};
use swarm_model::Clause;
use swarm_model::paths::{RunningWorkload, Server, running_workloads};
use swarm_model::{CheckContext, Target};

/// A lower rate overloads no server.
const MIN_REQUESTS_PER_SECOND: f64 = 2.0;
const MIN_REQUESTS: u32 = 20;
/// A client that has run for longer is part of the usual load.
const MAX_CLIENT_AGE: SignedDuration = SignedDuration::from_mins(30);

/// Looks for a new client that sends many requests, in the access logs of the proxies in front of a server.
pub(super) fn find_flooding_client(server: &str, ctx: &CheckContext<'_>) -> Option<Cause> {
    let ignore_unread_facts = |_, _| ();
    for proxy in &running_workloads(ctx, ignore_unread_facts) {
        let Some((log, _)) = proxy.log_source else {
            continue;
        };
        for requests in &log.requests {
            if backend_of(requests, proxy, ctx) == Some(server)
                && let Some(lead) = blame_sender(requests, server, ctx)
            {
                return Some(lead);
            }
        }
    }
    None
}

fn backend_of<'a>(
    requests: &Requests,
    proxy: &RunningWorkload<'a>,
    ctx: &CheckContext<'a>,
) -> Option<&'a str> {
    let host = proxy.only_backend(&requests.route)?;
    Some(Server::behind(host, proxy, ctx)?.name)
}

fn blame_sender(requests: &Requests, server: &str, ctx: &CheckContext<'_>) -> Option<Cause> {
    // `senders` has only one entry: the address from which most of the requests came.
    let (addr, count) = requests.senders.first_key_value()?;
    let period = requests.at?.duration_since(requests.since?);
    let rate = f64::from(*count) / period.as_secs_f64().max(1.0);

    let task = ctx
        .snapshot
        .tasks
        .items()
        .iter()
        .find(|task| task.state == TaskState::Running && task.addresses.contains(addr))?;
    // A service with a port may only pass on the requests of its own clients.
    let client = ctx
        .known_services()
        .iter()
        .find(|service| service.id == task.service && service.ports.is_empty())?;

    let age = ctx.age_of(client.updated);
    let is_flood = *count >= MIN_REQUESTS && rate >= MIN_REQUESTS_PER_SECOND;
    // If the server was updated after the client came, that update may have made it slow instead.
    let is_new = age <= MAX_CLIENT_AGE && client.updated > ctx.resolve_service(server)?.updated;
    if !is_flood || !is_new {
        return None;
    }

    let clauses = [Clause::Also(format!(
        "{}, deployed {} s ago, sent {count} of the last {} requests ({rate:.0} a second)",
        client.name,
        age.as_secs(),
        requests.total
    ))];
    Some(Cause::reason(
        clauses,
        remedy!(
            "paths/slow-down-client",
            Target::AnyManager,
            client = client.name,
            server
        ),
    ))
}
