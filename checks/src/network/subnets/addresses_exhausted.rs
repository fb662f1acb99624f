use swarm_catalogue::{ErrorClass, has_error};
use swarm_facts::service::{Service, Task};
use swarm_facts::{Host, SignedDuration, TaskState};
use swarm_model::networks::address_demand::{Demand, uses_network};
use swarm_model::phrase::joined;
use swarm_model::remedies::larger_subnet::larger_subnet;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, freshness};

check! {
    /// An overlay has fewer addresses than its tasks, services and nodes need.
    ///
    /// ## Why it matters
    /// On an overlay each task needs an address, each service a VIP, and each node with such a task one for its load
    /// balancer. If none is free, tasks are rejected or stay New, and the messages hardly mention addresses.
    ///
    /// ## How to fix it
    /// Re-create the network with a larger subnet, or use `endpoint_mode: dnsrr`, which needs no VIPs. Scaling down helps
    /// only after some time.
    ///
    /// ## When it is wrong
    /// This finding can be wrong directly after tasks were scaled down, until their addresses are released.
    ///
    /// Source: swarmkit `manager/allocator`; moby `daemon/cluster/executor/container/executor.go`.
    "network/addresses-exhausted": Error, "an overlay has no free address";
    healthy "every overlay has a free address for each task";
    needs Networks, Services, Tasks, Nodes, Info;
    explains FreeAddress;
    it measures;
    for each Host: run
}

/// A rejected task is replaced every few seconds, until so many addresses are reserved for rejected tasks that the next
/// ones stay New without a message.
const MAX_FAILURE_AGE: SignedDuration = freshness::RETRIED;

/// How long a task may be New.
const ALLOCATION_GRACE: SignedDuration = SignedDuration::from_secs(10);

/// Reports an overlay if its `Demand` (the addresses that its services need) fills the subnet, and a task shows the shortage.
fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let networks = host.networks.get()?;
    let services = ctx.snapshot.services.get()?;
    let tasks = ctx.snapshot.tasks.get()?;
    let node_count = ctx.snapshot.nodes.get()?.len() as u64;

    let overlays = networks
        .iter()
        .filter(|network| network.driver == "overlay");
    let demands: Vec<_> = overlays
        .filter_map(|network| Demand::of(network, services, node_count))
        .collect();
    for demand in demands.iter().filter(|demand| demand.is_full()) {
        let network = demand.network;
        // These services run fewer tasks than they should. A global service has no `replicas`, and needs a task on each node.
        let incomplete: Vec<&Service> = demand
            .services
            .iter()
            .copied()
            .filter(|service| count_running(service, ctx) < service.replicas.unwrap_or(node_count))
            .collect();

        let Some(task) = find_task_without_address(demand, &demands, &incomplete, tasks, ctx)
        else {
            continue;
        };

        let names = joined(incomplete.iter().map(|service| &service.name));
        let summary = format!(
            "network {} ({}) has no free address for tasks of {names} because {}",
            network.name,
            network.subnets.join(", "),
            demand.describe()
        );
        let error = if task.error.is_empty() {
            "no error"
        } else {
            task.error.as_str()
        };
        let shown = format!("task {} is {}: {error}", task.id, task.state);

        let finding = out.report(network, summary, Evidence::value(tasks, shown));
        let config = format!(
            "{}: IPAM.Config has Subnet {}",
            network.name,
            network.subnets.join(", ")
        );
        finding.with(Evidence::value(networks, config));
        finding.also_affects_all(incomplete);
        finding.remedy(larger_subnet(network, networks, ctx));
    }
    Ok(())
}

/// Finds a task of the `incomplete` services that was rejected for lack of an address, or else one that stays New.
fn find_task_without_address<'a>(
    demand: &Demand<'_>,
    all_demands: &[Demand<'_>],
    incomplete: &[&Service],
    tasks: &'a [Task],
    ctx: &CheckContext<'_>,
) -> Option<&'a Task> {
    let mut candidates = tasks
        .iter()
        .filter(|task| incomplete.iter().any(|service| service.id == task.service));

    // A rejection does not name its network, so it counts against the service's network with the fewest free addresses.
    let has_tighter_network = all_demands.iter().any(|other| {
        other.free() < demand.free()
            && incomplete
                .iter()
                .any(|service| uses_network(service, other.network))
    });
    if !has_tighter_network
        && let Some(rejected) = candidates.clone().find(|task| was_just_rejected(task, ctx))
    {
        return Some(rejected);
    }
    candidates.find(|task| is_stuck_as_new(task, ctx))
}

fn count_running(service: &Service, ctx: &CheckContext<'_>) -> u64 {
    ctx.tasks_of(service)
        .filter(|task| task.state == TaskState::Running)
        .count() as u64
}

fn seconds_in_state(task: &Task, ctx: &CheckContext<'_>) -> i64 {
    let now = ctx.snapshot.taken.as_second();
    task.since.map_or(i64::MAX, |since| now - since.as_second())
}

fn was_just_rejected(task: &Task, ctx: &CheckContext<'_>) -> bool {
    seconds_in_state(task, ctx) <= MAX_FAILURE_AGE.as_secs()
        && has_error(ErrorClass::NoAddress, &task.error)
}

fn is_stuck_as_new(task: &Task, ctx: &CheckContext<'_>) -> bool {
    task.state == TaskState::New
        && task.desired == TaskState::Running
        && seconds_in_state(task, ctx) >= ALLOCATION_GRACE.as_secs()
}
