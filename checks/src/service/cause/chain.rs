//! Follows a failure to the last service that fails.

use super::Symptom;
use swarm_facts::SignedDuration;
use swarm_facts::usage::{Gauge, Resource};
use swarm_model::CheckContext;
use swarm_model::apps::workload::is_stateful;
use swarm_model::paths::{RunningWorkload, Server};
use swarm_model::tasks::usage::usage_of;

const MAX_CHAIN_LENGTH: usize = 5;
/// A route is failing if this many of its latest requests in a row failed or were slow.
const MIN_BAD_STREAK: u32 = 2;
/// The age up to which a failure in a log may belong to the request.
pub(super) const MAX_FAILURE_AGE: SignedDuration = SignedDuration::from_secs(15);

/// The other services that a workload connects to, each once.
pub fn servers_of<'a>(workload: &RunningWorkload<'a>, ctx: &CheckContext<'a>) -> Vec<Server<'a>> {
    let mut servers: Vec<Server<'a>> = Vec::new();
    for server in workload
        .dependencies
        .iter()
        .filter_map(|dependency| Server::behind(&dependency.host, workload, ctx))
    {
        if server.name != workload.name && servers.iter().all(|known| known.name != server.name) {
            servers.push(server);
        }
    }
    servers
}

/// Starts at `first`, and follows its connections for as long as the next server fails too.
pub fn follow_failure<'a, 'c>(
    first: &'c RunningWorkload<'a>,
    symptom: Symptom,
    workloads: &'c [RunningWorkload<'a>],
    ctx: &CheckContext<'a>,
) -> Vec<&'c RunningWorkload<'a>> {
    let mut chain = vec![first];
    let mut last = first;
    while chain.len() < MAX_CHAIN_LENGTH {
        let candidates = servers_of(last, ctx).into_iter().filter_map(|server| {
            workloads
                .iter()
                .find(|workload| workload.name == server.name)
        });
        let next = candidates
            .filter(|server| chain.iter().all(|visited| visited.name != server.name))
            // A server that calls back is a proxy in front of this service, and only repeats its failures.
            .filter(|server| !connects_to(server, last.name, ctx))
            .find(|server| is_failing(server, symptom, ctx));
        let Some(next) = next else {
            break;
        };
        chain.push(next);
        last = next;
    }
    chain
}

fn connects_to<'a>(client: &RunningWorkload<'a>, name: &str, ctx: &CheckContext<'a>) -> bool {
    servers_of(client, ctx)
        .iter()
        .any(|server| server.name == name)
}

fn is_failing(server: &RunningWorkload<'_>, symptom: Symptom, ctx: &CheckContext<'_>) -> bool {
    // A CPU limit slows requests down, but does not make them fail.
    let explains_symptom = |gauge: &Gauge| {
        gauge.is_reached() && (gauge.resource != Resource::Cpu || symptom == Symptom::Delay)
    };
    if usage_of(server.name, ctx)
        .any(|(_, usage)| usage.is_overloaded || usage.gauges.iter().any(explains_symptom))
    {
        return true;
    }

    // A database also logs the errors of its clients, so its log does not show that it fails.
    let is_database = server
        .service
        .is_some_and(|service| is_stateful(&service.image));
    !is_database && logs_recent_failure(server, ctx)
}

fn logs_recent_failure(server: &RunningWorkload<'_>, ctx: &CheckContext<'_>) -> bool {
    let Some((client, _)) = server.log_source else {
        return false;
    };

    let failed_requests = client
        .requests
        .iter()
        .filter(|requests| requests.streak >= MIN_BAD_STREAK)
        .map(|requests| requests.at);
    let failed_connections = server
        .dependencies
        .iter()
        .filter_map(|dependency| Some(dependency.failure.as_ref()?.at));

    client.present_errors().next().is_some()
        || failed_requests
            .chain(failed_connections)
            .any(|at| at.is_some() && ctx.age_of(at) <= MAX_FAILURE_AGE)
}
