//! What a slow service waits for, by its open connections.

use super::{chain, usage_of};
use swarm_facts::connection::Error;
use swarm_facts::usage::Connections;
use swarm_model::CheckContext;
use swarm_model::paths::{ClientService, Server};

/// The server to which a slow service has the most connections open.
fn busiest<'a>(
    client_service: &ClientService<'a>,
    ctx: &CheckContext<'a>,
) -> Option<(&'a str, &'a Connections)> {
    let open = usage_of(client_service.name, ctx)
        .flat_map(|(_, usage)| &usage.connections)
        .filter(|open| !open.is_inbound);
    let most = open.max_by_key(|open| open.count)?;
    Some((
        Server::behind(&most.peer.to_string(), client_service, ctx)?.name,
        most,
    ))
}

/// A server that accepts the connections of a service, but answers later than that service is willing to wait.
pub(super) fn timing_out<'a>(
    client_service: &ClientService<'a>,
    ctx: &CheckContext<'a>,
) -> Option<String> {
    let (server, open) = busiest(client_service, ctx)?;
    let failure = client_service
        .dependencies
        .iter()
        .filter(|known| known.port == Some(open.port))
        .find_map(|known| known.failure.as_ref())?;
    let is_present =
        failure.error == Error::Unanswered && ctx.age_of(failure.at) <= chain::MAX_FAILURE_AGE;
    is_present.then(|| {
        format!(
            "; its calls to {server}:{} keep timing out, although {server} accepts them",
            open.port
        )
    })
}

/// The connections that it has open, and the locks that they wait for.
pub(super) fn waiting<'a>(
    client_service: &ClientService<'a>,
    ctx: &CheckContext<'a>,
) -> Option<String> {
    let (server, most) = busiest(client_service, ctx)?;
    let sessions = usage_of(server, ctx).flat_map(|(_, usage)| &usage.processes);
    let locked = match sessions
        .filter(|session| session.line.ends_with(" waiting"))
        .map(|session| session.count)
        .sum()
    {
        0usize => String::new(),
        count => format!(", where sessions wait for a lock ({count})"),
    };
    Some(format!(
        "; it has connections open to {server}:{} ({}){locked}",
        most.port, most.count
    ))
}
