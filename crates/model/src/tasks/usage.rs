//! The resource usage of tasks, compared with their limits.

use crate::CheckContext;
use swarm_facts::NodeName;
use swarm_facts::usage::{Gauge, Resource, Usage};

/// The usage of each examined task of a service, with its node.
pub fn usage_of<'a>(
    service: &str,
    ctx: &CheckContext<'a>,
) -> impl Iterator<Item = (&'a NodeName, &'a Usage)> {
    let all_tasks = ctx
        .snapshot
        .hosts
        .iter()
        .flat_map(|host| host.usage.items().iter().map(|usage| (&host.name, usage)));
    all_tasks.filter(move |(_, usage)| usage.service == service)
}

/// A limit that has killed the program, or that leaves it too little CPU time to start.
pub fn blocking_gauge<'a>(service: &str, ctx: &CheckContext<'a>) -> Option<&'a Gauge> {
    usage_of(service, ctx)
        .flat_map(|(_, usage)| &usage.gauges)
        .find(|gauge| match gauge.resource {
            // A kill at any time since the start counts, whereas CPU throttling counts only if it goes on now.
            Resource::Memory => gauge.was_reached(),
            Resource::Cpu => gauge.is_reached(),
            Resource::Processes | Resource::Files | Resource::Space(_) => false,
        })
}
