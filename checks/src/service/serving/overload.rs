//! A task that gets more connections than its program accepts.

use super::{Hypothesis, describe_reached_limit, raise_limit, usage_of};
use swarm_facts::usage::Resource;
use swarm_model::{CheckContext, Target};

/// `client` is the service whose connections go unanswered, if it is known.
pub fn find_overload(
    name: &str,
    client: Option<&str>,
    ctx: &CheckContext<'_>,
) -> Option<Hypothesis> {
    // A task whose processes were stopped by a signal drops connections too, but not because of its load.
    let (node, usage) =
        usage_of(name, ctx).find(|(_, usage)| usage.is_overloaded && usage.stopped.is_empty())?;
    // Look for a limit behind the overload. For the CPU, earlier throttling counts too.
    let limit = usage.gauges.iter().find(|gauge| {
        gauge.is_reached() || (gauge.resource == Resource::Cpu && gauge.was_reached())
    });

    let mut clause =
        format!(" because the task of {name} on {node} is overloaded and drops new connections");
    if let Some(gauge) = limit {
        clause += &format!("; it {}", describe_reached_limit(gauge));
    }

    // A VIP spreads connections. Without one, a client that has resolved the name once stays with the tasks that it got then.
    let has_no_vip = ctx.service_meant(name).is_some_and(|service| service.dnsrr);
    let is_uneven = has_no_vip && usage_of(name, ctx).any(|(_, other)| !other.is_overloaded);
    let remedy = match (client, limit) {
        (Some(client), _) if is_uneven => {
            clause += ", while other tasks keep up";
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
    Some(Hypothesis::reason(clause, remedy))
}
