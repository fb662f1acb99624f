use std::collections::{BTreeMap, BTreeSet};
use swarm_facts::network::Network;
use swarm_facts::service::Task;
use swarm_facts::{Host, NodeName, Sourced, TaskState};
use swarm_model::links::gossip::service_discovery::{
    Expected, addresses, by_service, forgets_failed_nodes, has_record, lasted, settled_overlays,
};
use swarm_model::phrase::joined;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Subject, Target};

check! {
    /// A running task is missing in the service discovery of a node.
    ///
    /// ## Why it matters
    /// Each node answers DNS questions and balances VIPs from its own copy of NetworkDB. A task that is missing there
    /// gets no connections from this node. If all tasks of a service are missing, its name ends with NXDOMAIN, although
    /// the tasks run, are healthy and answer at their addresses. Engines 29.0 to 29.7.2 forget the records of a node
    /// that gossip lost for some seconds, and do not accept them again after the node came back.
    ///
    /// ## How to fix it
    /// Replace the tasks of the service with `docker service update --force`: new tasks get new records. Upgrade the
    /// engine if its version has this fault.
    ///
    /// ## When it is wrong
    /// While a task starts. Only tasks that have been running for a minute, on nodes that are Ready, are expected.
    ///
    /// Source: moby#53141, moby#53142, moby#50129; moby `daemon/libnetwork/agent.go`, `Services`.
    "network/endpoint-missing": Error, "a running task is missing in the service discovery of a node";
    healthy "service discovery has every running task";
    needs Networks, Tasks, Services, Nodes, Version;
    shows Discovery;
    it infers;
    for each Cluster: run
}

/// How many tasks are in the evidence.
const MAX_SHOWN: usize = 5;

/// A task without a record on a node.
struct Missing<'a> {
    host: &'a Host,
    networks: &'a Sourced<Vec<Network>>,
    network: &'a Network,
    task: &'a Task,
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let expected = Expected::of(ctx)?;
    let mut missing: BTreeMap<&str, Vec<Missing<'_>>> = BTreeMap::new();
    for host in &ctx.snapshot.hosts {
        let Some(networks) = out.known(host, host.networks.get()) else {
            continue;
        };
        if !expected.covers(host) {
            continue;
        }
        for (network, records) in settled_overlays(host, networks) {
            // Without peers this node has left the network, or has not joined it yet.
            if network.peers.iter().flatten().next().is_none() {
                continue;
            }
            let absent = expected
                .running_on(network, host)
                .filter(|task| !has_record(task, records) && !has_just_exited(task, ctx));
            for (service, tasks) in by_service(absent, &expected) {
                let found = tasks.into_iter().map(|task| Missing {
                    host,
                    networks,
                    network,
                    task,
                });
                missing.entry(service).or_default().extend(found);
            }
        }
    }
    for (service, missing) in missing {
        report(service, &missing, &expected, ctx, out);
    }
    Ok(())
}

fn report(
    service: &str,
    missing: &[Missing<'_>],
    expected: &Expected<'_>,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) {
    let hosts: BTreeSet<&NodeName> = missing.iter().map(|it| &it.host.name).collect();
    let hosts = joined(hosts);
    let tasks: BTreeSet<_> = missing.iter().map(|it| &it.task.id).collect();
    let of_service = |task: &&Task| {
        task.state == TaskState::Running
            && expected
                .service_of(task)
                .is_some_and(|it| it.name == service)
    };
    let running = expected.tasks.iter().filter(of_service).count();
    let nodes: BTreeSet<NodeName> = missing
        .iter()
        .filter_map(|it| Some(node(it, expected)?.name.clone()))
        .collect();
    let on = joined(nodes.iter());
    let summary = format!(
        "service discovery on {hosts} is missing {} of {running} running tasks of {service} (on {on})",
        tasks.len()
    );
    let absent = |missing: &Missing<'_>| {
        let addrs = joined(missing.task.addresses_on(&missing.network.id));
        let node = node(missing, expected)
            .map(|node| format!(" on {}", node.name))
            .unwrap_or_default();
        let what = format!(
            "{}: record of task {}{node}, {addrs}, in Services.{service}.Tasks of {}",
            missing.host.name, missing.task.id, missing.network.name
        );
        Evidence::absent(missing.networks, what)
    };
    let shown = missing.iter().take(MAX_SHOWN).map(absent);
    let Some(finding) = out.report_all(Subject::Service(service.to_owned()), summary, shown) else {
        return;
    };
    if let Some(Missing { host, task, .. }) = missing.first() {
        let text = format!(
            "task {}: running for {} s",
            task.id,
            lasted(task.since, host)
        );
        finding.with(Evidence::value(expected.tasks, text));
    }
    for it in missing.iter().take(1) {
        let Some(node) = node(it, expected) else {
            continue;
        };
        let known = it
            .network
            .peers
            .iter()
            .flatten()
            .any(|peer| addresses(node).any(|addr| addr == peer.addr));
        if !known {
            let what = format!(
                "{}: {} in Peers of {}",
                it.host.name, node.name, it.network.name
            );
            finding.with(Evidence::absent(it.networks, what));
        }
    }
    let affected = ctx.snapshot.hosts.iter().find_map(|host| {
        let version = host.version.get().ok()?;
        forgets_failed_nodes(&version.engine).then_some(version)
    });
    if let Some(version) = affected {
        finding.with(Evidence::value(
            version,
            format!("engine {}: has the fault of moby#53141", version.engine),
        ));
    }
    finding.on_nodes(missing.iter().map(|it| it.host.name.clone()).chain(nodes));
    let upgrade = affected.map(|version| {
        step!(
            "network/upgrade-for-gossip",
            Target::EachNode,
            engine = version.engine
        )
    });
    let replace = step!("network/announce-tasks-again", Target::AnyManager, service);
    finding.remedy(
        remedy!("network/replace-tasks", Target::AnyManager, service)
            .then(std::iter::once(replace).chain(upgrade)),
    );
}

fn node<'a>(
    missing: &Missing<'_>,
    expected: &Expected<'a>,
) -> Option<&'a swarm_facts::swarm::Node> {
    expected.ready_node(missing.task.node.as_ref())
}

/// The engine removes the record as soon as the container exits, and the managers learn of that a moment later.
fn has_just_exited(task: &Task, ctx: &CheckContext<'_>) -> bool {
    let own_host = ctx
        .snapshot
        .hosts
        .iter()
        .find(|host| host.own_id() == task.node);
    let running = own_host.and_then(|host| host.containers.peek());
    running.is_some_and(|containers| {
        containers
            .iter()
            .all(|container| container.task != task.id || container.pid == 0)
    })
}
