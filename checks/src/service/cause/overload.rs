//! A task that gets more connections than its program accepts.

use super::failure::Manner;
use super::flood::find_flooding_client;
use super::{Cause, Failure, Symptom, describe_reached_limit, raise_limit};
use swarm_facts::usage::Resource;
use swarm_model::Clause;
use swarm_model::tasks::usage::usage_of;
use swarm_model::{CheckContext, Target};

/// Explains slow requests by a client that sends too many, or else by a task that drops connections.
pub(super) fn explain<'a>(failure: &Failure<'a>, ctx: &CheckContext<'a>) -> Option<Cause> {
    let Manner::Requests(Symptom::Delay) = failure.manner else {
        return None;
    };
    let name = failure.workload.name;
    find_flooding_client(name, ctx).or_else(|| find_overload(name, None, ctx))
}

/// `client` is the service whose connections go unanswered, if it is known.
pub fn find_overload(name: &str, client: Option<&str>, ctx: &CheckContext<'_>) -> Option<Cause> {
    // A task whose processes were stopped by a signal drops connections too, but not because of its load.
    let (node, usage) =
        usage_of(name, ctx).find(|(_, usage)| usage.is_overloaded && usage.stopped.is_empty())?;
    // Look for a limit behind the overload. For the CPU, earlier throttling counts too.
    let limit = usage.gauges.iter().find(|gauge| {
        gauge.is_reached() || (gauge.resource == Resource::Cpu && gauge.was_reached())
    });

    let mut clauses = vec![Clause::Because(format!(
        "the task of {name} on {node} is overloaded and drops new connections"
    ))];
    if let Some(gauge) = limit {
        clauses.extend([Clause::Also(format!(
            "it {}",
            describe_reached_limit(gauge)
        ))]);
    }

    // A VIP spreads connections. Without one, a client that has resolved the name once stays with the tasks that it got then.
    let has_no_vip = ctx
        .resolve_service(name)
        .is_some_and(|service| service.dnsrr);
    let is_uneven = has_no_vip && usage_of(name, ctx).any(|(_, other)| !other.is_overloaded);
    let remedy = match (client, limit) {
        (Some(client), _) if is_uneven => {
            clauses.push(Clause::Also("other tasks keep up".to_owned()));
            remedy!(
                "paths/spread-requests",
                Target::AnyManager,
                service = client,
                server = name
            )
        }
        (_, Some(gauge)) => raise_limit(name, gauge),
        (_, None) => remedy!("paths/relieve-server", Target::AnyManager, name),
    };
    Some(Cause::reason(clauses, remedy))
}
