//! Follows a failure to the last service that fails.

use super::{Symptom, usage_of};
use swarm_facts::SignedDuration;
use swarm_facts::usage::{Gauge, Resource};
use swarm_model::CheckContext;
use swarm_model::apps::workload::is_stateful;
use swarm_model::paths::{ClientService, Server};

/// Through how many services a failure is followed.
const LONGEST: usize = 5;
/// The age up to which a failure in a log may belong to the request.
pub(super) const MAX_FAILURE_AGE: SignedDuration = SignedDuration::from_secs(15);

/// The other services that one connects to.
pub fn servers<'a>(client_service: &ClientService<'a>, ctx: &CheckContext<'a>) -> Vec<Server<'a>> {
    let mut servers: Vec<Server<'a>> = Vec::new();
    for server in client_service
        .dependencies
        .iter()
        .filter_map(|dependency| Server::behind(&dependency.host, client_service, ctx))
    {
        if server.name != client_service.name
            && servers.iter().all(|known| known.name != server.name)
        {
            servers.push(server);
        }
    }
    servers
}

/// A service, and behind it each next one that is seen to fail too.
pub fn chain<'a, 'c>(
    first: &'c ClientService<'a>,
    symptom: Symptom,
    client_services: &'c [ClientService<'a>],
    ctx: &CheckContext<'a>,
) -> Vec<&'c ClientService<'a>> {
    let (mut chain, mut last) = (vec![first], first);
    while chain.len() < LONGEST {
        let behind = servers(last, ctx).into_iter().filter_map(|server| {
            client_services
                .iter()
                .find(|client_service| client_service.name == server.name)
        });
        let mut new = behind.filter(|server| chain.iter().all(|passed| passed.name != server.name));
        // A proxy in front of this service only repeats its failures.
        let calls_back = |server: &ClientService<'a>| {
            servers(server, ctx)
                .iter()
                .any(|called| called.name == last.name)
        };
        let Some(next) = new.find(|server| !calls_back(server) && is_failing(server, symptom, ctx))
        else {
            break;
        };
        chain.push(next);
        last = next;
    }
    chain
}

fn is_failing(server: &ClientService<'_>, symptom: Symptom, ctx: &CheckContext<'_>) -> bool {
    let holds_back = |gauge: &Gauge| {
        gauge.is_reached() && (gauge.resource != Resource::Cpu || symptom == Symptom::Delay)
    };
    if usage_of(server.name, ctx)
        .any(|(_, usage)| usage.is_overloaded || usage.gauges.iter().any(holds_back))
    {
        return true;
    }
    // A database also logs the errors of its clients.
    let is_database = server
        .service
        .is_some_and(|service| is_stateful(&service.image));
    if is_database {
        return false;
    }
    let Some((client, _)) = server.log_source else {
        return false;
    };
    let failed_requests = client
        .requests
        .iter()
        .filter(|requests| requests.streak >= 2)
        .map(|requests| requests.at);
    let failed_connections = server
        .dependencies
        .iter()
        .filter_map(|known| Some(known.failure.as_ref()?.at));
    client.present_errors().next().is_some()
        || failed_requests
            .chain(failed_connections)
            .any(|at| at.is_some() && ctx.age_of(at) <= MAX_FAILURE_AGE)
}
