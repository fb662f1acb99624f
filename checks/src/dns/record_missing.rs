use std::collections::BTreeSet;
use std::net::IpAddr;
use swarm_facts::container::{Container, DnsAnswer, Netns};
use swarm_facts::service::Service;
use swarm_facts::{Host, NetworkId, Sourced};
use swarm_model::links::gossip::service_discovery::{Expected, examined_containers};
use swarm_model::phrase::joined;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Target};

check! {
    /// The embedded DNS server does not return running tasks of a service.
    ///
    /// ## Why it matters
    /// If a name returns NXDOMAIN, or `tasks.NAME` lacks tasks, programs cannot find their peers, although
    /// the tasks run and answer at their addresses.
    ///
    /// ## How to fix it
    /// Replace the tasks of the service with `docker service update --force`: new tasks get new records.
    ///
    /// ## When it is wrong
    /// This finding can be wrong while a task starts. Services that changed within the last minute are not judged.
    ///
    /// Source: moby#53141, moby#50129; moby `daemon/libnetwork/service_common.go`, `addServiceBinding`.
    "dns/record-missing": Error, "the embedded DNS server does not return running tasks of a service";
    healthy "DNS returns every running task";
    needs Containers, TaskNetns, Tasks, Services, Nodes;
    shows Records;
    it measures;
    for each Cluster: run
}

/// An answer for `tasks.NAME`, compared with the running tasks.
struct Comparison<'a> {
    answer: &'a DnsAnswer,
    task_count: usize,
    /// The addresses of each task that the answer lacks.
    missing: Vec<Vec<IpAddr>>,
}

/// Compares each container's answer for `tasks.NAME` with the tasks that the managers list (`Expected`).
fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let expected = Expected::of(ctx)?;
    let mut reported = BTreeSet::new();
    for (host, container, netns) in examined_containers(ctx, out) {
        let Some(service) = expected
            .services
            .value
            .iter()
            .find(|service| service.id == container.service)
        else {
            continue;
        };
        let name = format!("tasks.{}", service.name);
        let answer = netns.answers.iter().find(|answer| answer.name == name);
        // A server that does not answer at all says nothing about its records.
        let Some(answer) = answer.filter(|answer| answer.is_answered()) else {
            continue;
        };
        // The task list must be recent enough for this host, and DNS needs time to follow a change of the service.
        if !expected.covers(host) || !expected.is_settled(service, host) {
            continue;
        }

        let comparison = compare(
            answer,
            addresses_per_task(service, container, host, &expected),
        );
        if !comparison.missing.is_empty() && reported.insert((&host.name, &service.name)) {
            report(host, container, netns, service, &comparison, out);
        }
    }
    Ok(())
}

fn compare(answer: &DnsAnswer, tasks: Vec<Vec<IpAddr>>) -> Comparison<'_> {
    let returned = answer.result.as_deref().unwrap_or_default();
    Comparison {
        answer,
        task_count: tasks.len(),
        missing: tasks
            .into_iter()
            .filter(|addrs| !addrs.iter().any(|addr| returned.contains(addr)))
            .collect(),
    }
}

/// For each running task that shares a network with the container, lists its IPv4 addresses on those networks.
fn addresses_per_task(
    service: &Service,
    container: &Container,
    host: &Host,
    expected: &Expected<'_>,
) -> Vec<Vec<IpAddr>> {
    let networks: BTreeSet<&NetworkId> = container
        .attachments
        .iter()
        .map(|attachment| &attachment.network)
        .collect();

    let mut tasks = Vec::new();
    for task in expected
        .settled(host)
        .filter(|task| task.service == service.id)
    {
        // Names do not resolve to addresses on the ingress network.
        let addrs: Vec<IpAddr> = task
            .attachments
            .iter()
            .filter(|attachment| networks.contains(&attachment.network) && !attachment.ingress)
            .flat_map(|attachment| attachment.addresses.iter().copied())
            .filter(IpAddr::is_ipv4)
            .collect();
        if !addrs.is_empty() {
            tasks.push(addrs);
        }
    }
    tasks
}

fn report(
    host: &Host,
    container: &Container,
    netns: &Sourced<Netns>,
    service: &Service,
    comparison: &Comparison<'_>,
    out: &mut Findings<'_>,
) {
    let Comparison {
        answer,
        task_count,
        missing,
    } = comparison;
    let got = match &answer.result {
        Ok(addrs) => joined(addrs),
        Err(error) => error.clone(),
    };
    let summary = format!(
        "DNS on {} is missing {} of {task_count} running tasks for {} (it returns {got})",
        host.name,
        missing.len(),
        answer.name
    );
    let text = format!(
        "DNS {} in container {}: {got}; missing: {}",
        answer.name,
        container.name,
        joined(missing.iter().flatten())
    );

    let finding = out.report(service, summary, Evidence::value(netns, text));
    finding.on_nodes([host.name.clone()]);
    finding.remedy(remedy!(
        "dns/announce-tasks-again",
        Target::AnyManager,
        service = service.name
    ));
}
