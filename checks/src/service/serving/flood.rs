//! A route that became slow when a new client in the swarm began to use it.

use super::Hypothesis;
use swarm_facts::connection::access::Requests;
use swarm_facts::{SignedDuration, TaskState};
use swarm_model::paths::{Server, client_services};
use swarm_model::{CheckContext, Target};

/// Fewer requests in a second overload no server.
const MIN_RATE: f64 = 2.0;
const MIN_REQUESTS: u32 = 20;
/// A client that has run for longer is part of the usual load.
const MAX_CLIENT_AGE: SignedDuration = SignedDuration::from_mins(30);

/// Looks for such a client in the access logs of the proxies in front of a server.
pub(super) fn flood(server: &str, ctx: &CheckContext<'_>) -> Option<Hypothesis> {
    client_services(ctx, |_, _| ()).iter().find_map(|proxy| {
        let backend = |requests: &Requests| {
            Some(Server::behind(proxy.only_backend(&requests.route)?, proxy, ctx)?.name)
        };
        let mut routes = proxy
            .log_source?
            .0
            .requests
            .iter()
            .filter(|requests| backend(requests) == Some(server));
        routes.find_map(|requests| new_client(requests, server, ctx))
    })
}

fn new_client(requests: &Requests, server: &str, ctx: &CheckContext<'_>) -> Option<Hypothesis> {
    let (addr, count) = requests.senders.first_key_value()?;
    let rate = f64::from(*count)
        / requests
            .at?
            .duration_since(requests.since?)
            .as_secs_f64()
            .max(1.0);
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
    if *count < MIN_REQUESTS
        || rate < MIN_RATE
        || age > MAX_CLIENT_AGE
        || client.updated <= ctx.service_meant(server)?.updated
    {
        return None;
    }
    let clause = format!(
        "; {}, deployed {} s ago, sent {count} of the last {} requests ({rate:.0} a second)",
        client.name,
        age.as_secs(),
        requests.total
    );
    Some(Hypothesis::reason(
        clause,
        remedy!(
            "paths/slow-down-client",
            Target::AnyManager,
            client = client.name,
            server
        ),
    ))
}
