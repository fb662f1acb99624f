use std::collections::BTreeSet;
use std::net::IpAddr;
use swarm_facts::container::{Container, DnsAnswer, Netns};
use swarm_facts::service::{Service, Task};
use swarm_facts::{Host, NetworkId, Sourced};
use swarm_model::links::gossip::service_discovery::{Expected, examined_containers};
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Target};

check! {
    /// The embedded DNS server does not return running tasks of a service.
    ///
    /// ## Why it matters
    /// A name that ends with NXDOMAIN, or a `tasks.NAME` that lacks tasks, keeps programs from their peers, although
    /// the tasks run and answer at their addresses.
    ///
    /// ## How to fix it
    /// Replace the tasks of the service with `docker service update --force`: new tasks get new records.
    ///
    /// ## When it is wrong
    /// While a task starts. Services that changed within the last minute are not judged.
    ///
    /// Source: moby#53141, moby#50129; moby `daemon/libnetwork/service_common.go`, `addServiceBinding`.
    "dns/record-missing": Error, "the embedded DNS server does not return running tasks of a service";
    healthy "DNS returns every running task";
    needs Containers, TaskNetns, Tasks, Services, Nodes;
    shows Records;
    it measures;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let expected = Expected::of(ctx)?;
    let mut reported = BTreeSet::new();
    for (host, container, netns) in examined_containers(ctx, out) {
        let Some(service) = expected
            .services
            .value
            .iter()
            .find(|it| it.id == container.service)
        else {
            continue;
        };
        let name = format!("tasks.{}", service.name);
        let answer = netns.answers.iter().find(|answer| answer.name == name);
        let Some(answer) = answer.filter(|answer| answer.is_answered()) else {
            continue;
        };
        if !expected.covers(host) || !expected.is_settled(service, host) {
            continue;
        }
        let tasks = resolvable(service, container, host, &expected);
        let absent: Vec<&(&Task, Vec<IpAddr>)> = tasks
            .iter()
            .filter(|(_, addrs)| !addrs.iter().any(|addr| returns(answer, addr)))
            .collect();
        if !absent.is_empty() && reported.insert((&host.name, &service.name)) {
            report(
                host,
                (container, netns),
                service,
                answer,
                &absent,
                tasks.len(),
                out,
            );
        }
    }
    Ok(())
}

fn returns(answer: &DnsAnswer, addr: &IpAddr) -> bool {
    answer
        .result
        .as_ref()
        .is_ok_and(|addrs| addrs.contains(addr))
}

/// The running tasks of a service that share a network with the container, with their addresses there.
fn resolvable<'a>(
    service: &Service,
    container: &Container,
    host: &Host,
    expected: &Expected<'a>,
) -> Vec<(&'a Task, Vec<IpAddr>)> {
    let own: BTreeSet<&NetworkId> = container
        .attachments
        .iter()
        .map(|attachment| &attachment.network)
        .collect();
    let of_service = expected
        .settled(host)
        .filter(|task| task.service == service.id);
    let on_own = |task: &'a Task| {
        // Names do not resolve to addresses on the ingress network.
        let named = task
            .attachments
            .iter()
            .filter(|attachment| own.contains(&attachment.network) && !attachment.ingress);
        let addrs: Vec<IpAddr> = named
            .flat_map(|it| it.addresses.iter().copied())
            .filter(IpAddr::is_ipv4)
            .collect();
        (!addrs.is_empty()).then_some((task, addrs))
    };
    of_service.filter_map(on_own).collect()
}

fn report(
    host: &Host,
    (container, netns): (&Container, &Sourced<Netns>),
    service: &Service,
    answer: &DnsAnswer,
    absent: &[&(&Task, Vec<IpAddr>)],
    all: usize,
    out: &mut Findings<'_>,
) {
    let addrs: Vec<String> = absent
        .iter()
        .flat_map(|(_, addrs)| addrs)
        .map(ToString::to_string)
        .collect();
    let got = match &answer.result {
        Ok(addrs) => addrs
            .iter()
            .map(ToString::to_string)
            .collect::<Vec<_>>()
            .join(", "),
        Err(error) => error.clone(),
    };
    let summary = format!(
        "DNS on {} is missing {} of {all} running tasks for {} (it returns {got})",
        host.name,
        absent.len(),
        answer.name
    );
    let text = format!(
        "DNS {} in container {}: {got}; missing: {}",
        answer.name,
        container.name,
        addrs.join(", ")
    );
    let finding = out.report(service, summary, Evidence::value(netns, text));
    finding.on_nodes([host.name.clone()]);
    finding.remedy(remedy!(
        "dns/announce-tasks-again",
        Target::AnyManager,
        service = service.name
    ));
}
