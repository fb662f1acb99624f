use std::collections::BTreeSet;
use std::net::IpAddr;
use swarm_facts::container::{Container, Netns};
use swarm_facts::service::{Service, Task};
use swarm_facts::{Host, Sourced, TaskState};
use swarm_model::links::gossip::service_discovery::{Expected, examined_containers, is_live};
use swarm_model::phrase::joined;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings};

check! {
    /// The embedded DNS server returns the address of a task that does not exist any more.
    ///
    /// ## Why it matters
    /// A program that connects to the address waits for a timeout, or reaches the task that got the address later.
    /// With `tasks.NAME` or `endpoint_mode: dnsrr` this affects a share of all connections from this node.
    ///
    /// ## How to fix it
    /// Replace the tasks of the service with `docker service update --force`. If DNS still returns the address,
    /// restart the engine of the node.
    ///
    /// ## When it is wrong
    /// This finding can be wrong for some seconds after a task has ended. Services that changed within the last minute are
    /// not judged.
    ///
    /// Source: moby#30134, moby#28836; moby `daemon/libnetwork/service_common.go`, `rmServiceBinding`.
    "dns/stale-record": Error, "the embedded DNS server returns the address of a task that does not exist";
    healthy "DNS returns only addresses of existing tasks";
    needs Containers, TaskNetns, Tasks, Services, Nodes;
    shows Records;
    it measures;
    for each Cluster: run
}

/// Compares each container's answer for `tasks.NAME` with the tasks that the managers list (`Expected`).
fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let expected = Expected::of(ctx)?;
    let mut reported = BTreeSet::new();
    for (host, container, netns) in examined_containers(ctx, out) {
        let Some((service, stale)) = stale_addresses(host, container, netns, &expected) else {
            continue;
        };
        if !stale.is_empty() && reported.insert((&host.name, &service.name)) {
            report(host, container, netns, service, &stale, out);
        }
    }
    Ok(())
}

/// Finds the addresses of `tasks.NAME` that belong to no live task. Returns `None` if that cannot be judged.
fn stale_addresses<'a>(
    host: &Host,
    container: &Container,
    netns: &Netns,
    expected: &Expected<'a>,
) -> Option<(&'a Service, Vec<IpAddr>)> {
    let service = expected
        .services
        .value
        .iter()
        .find(|service| service.id == container.service)?;
    // The task list must be recent enough for this host, and DNS needs time to follow a change of the service.
    if !expected.covers(host) || !expected.is_settled(service, host) {
        return None;
    }

    let live_tasks: Vec<&Task> = expected
        .tasks
        .iter()
        .filter(|task| task.service == service.id && is_live(task))
        .collect();
    if live_tasks.iter().any(|task| has_unknown_address(task)) {
        return None;
    }

    let live: BTreeSet<IpAddr> = live_tasks
        .iter()
        .flat_map(|task| task.addresses.iter().copied())
        .collect();
    let mut stale = netns
        .addresses_of(&format!("tasks.{}", service.name))
        .to_vec();
    stale.retain(|addr| !live.contains(addr));
    Some((service, stale))
}

/// The managers do not know addresses that the nodes assign, as on a macvlan network.
fn has_unknown_address(task: &Task) -> bool {
    task.state == TaskState::Running
        && task
            .attachments
            .iter()
            .any(|attachment| attachment.addresses.is_empty())
}

fn report(
    host: &Host,
    container: &Container,
    netns: &Sourced<Netns>,
    service: &Service,
    stale: &[IpAddr],
    out: &mut Findings<'_>,
) {
    let name = format!("tasks.{}", service.name);

    let summary = format!(
        "DNS on {} returns {} for {name}, but no task of {} has this address",
        host.name,
        joined(stale),
        service.name
    );
    let answer = format!(
        "DNS {name} in container {}: {}",
        container.name,
        joined(netns.addresses_of(&name))
    );
    let finding = out.report(service, summary, Evidence::value(netns, answer));
    finding.on_nodes([host.name.clone()]);
    finding.remedy(remedy!(
        "dns/clear-stale-record",
        host,
        service = service.name
    ));
}
