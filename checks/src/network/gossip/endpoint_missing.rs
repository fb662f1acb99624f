use std::collections::{BTreeMap, BTreeSet};
use swarm_facts::network::Network;
use swarm_facts::service::Task;
use swarm_facts::swarm::Node;
use swarm_facts::{Host, NodeName, Sourced, TaskState};
use swarm_model::links::gossip::service_discovery::{
    Expected, by_service, forgets_failed_nodes, has_record, listed_addresses, seconds_lasted,
    settled_overlays,
};
use swarm_model::phrase::joined;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Subject, Target};

check! {
    /// A running task is missing in the service discovery of a node.
    ///
    /// ## Why it matters
    /// Each node answers DNS queries and balances VIPs from its own copy of NetworkDB. A task that is missing there
    /// gets no connections from this node. If all tasks of a service are missing, lookups of its name return NXDOMAIN, although
    /// the tasks run, are healthy and answer at their addresses. Engines 29.0 to 29.7.2 forget the records of a node
    /// that gossip lost for some seconds, and do not accept them again after the node came back.
    ///
    /// ## How to fix it
    /// Replace the tasks of the service with `docker service update --force`: new tasks get new records. Upgrade the
    /// engine if its version has this fault.
    ///
    /// ## When it is wrong
    /// This finding can be wrong while a task starts. Only tasks that have been running for a minute, on nodes that are
    /// Ready, are expected.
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

/// Compares each node's discovery records with the tasks that the managers list (`Expected`), and reports once per service.
fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let expected = Expected::of(ctx)?;
    let mut missing: BTreeMap<&str, Vec<Missing<'_>>> = BTreeMap::new();
    for host in &ctx.snapshot.hosts {
        let Some(networks) = out.known(host, host.networks.get()) else {
            continue;
        };
        // The task list must be recent enough to be compared with this host's records.
        if !expected.covers(host) {
            continue;
        }

        for (network, records) in settled_overlays(host, networks) {
            // Without peers this node has left the network, or has not joined it yet.
            let peers = network.peers.as_deref().unwrap_or_default();
            if peers.is_empty() {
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
    let summary = summarize(service, missing, expected);
    let shown = missing
        .iter()
        .take(MAX_SHOWN)
        .map(|entry| describe_missing_record(service, entry, expected));
    let Some(finding) = out.report_all(Subject::Service(service.to_owned()), summary, shown) else {
        return;
    };

    if let Some(first) = missing.first() {
        let text = format!(
            "task {}: running for {} s",
            first.task.id,
            seconds_lasted(first.task.since, first.host)
        );
        finding.with(Evidence::value(expected.tasks, text));
        finding.with_all(describe_missing_peer(first, expected));
    }

    let buggy_version = ctx.snapshot.hosts.iter().find_map(|host| {
        let version = host.version.get().ok()?;
        forgets_failed_nodes(&version.engine).then_some(version)
    });
    if let Some(version) = buggy_version {
        finding.with(Evidence::value(
            version,
            format!("engine {}: has the fault of moby#53141", version.engine),
        ));
    }
    finding.on_nodes(
        missing
            .iter()
            .map(|entry| entry.host.name.clone())
            .chain(task_node_names(missing, expected)),
    );

    let upgrade = buggy_version.map(|version| {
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

fn summarize(service: &str, missing: &[Missing<'_>], expected: &Expected<'_>) -> String {
    let hosts: BTreeSet<&NodeName> = missing.iter().map(|entry| &entry.host.name).collect();
    let hosts = joined(hosts);
    let tasks: BTreeSet<_> = missing.iter().map(|entry| &entry.task.id).collect();
    let running = expected
        .tasks
        .iter()
        .filter(|task| task.state == TaskState::Running)
        .filter_map(|task| expected.service_of(task))
        .filter(|owner| owner.name == service)
        .count();
    let task_nodes = joined(task_node_names(missing, expected));

    format!(
        "service discovery on {hosts} is missing {} of {running} running tasks of {service} (on {task_nodes})",
        tasks.len()
    )
}

fn describe_missing_record(
    service: &str,
    missing: &Missing<'_>,
    expected: &Expected<'_>,
) -> Evidence {
    let addrs = joined(missing.task.addresses_on(&missing.network.id));
    let node = task_node(missing, expected)
        .map(|node| format!(" on {}", node.name))
        .unwrap_or_default();
    let text = format!(
        "{}: record of task {}{node}, {addrs}, in Services.{service}.Tasks of {}",
        missing.host.name, missing.task.id, missing.network.name
    );
    Evidence::absent(missing.networks, text)
}

/// Returns evidence if the task's node is also missing from the gossip peers of the network.
fn describe_missing_peer(entry: &Missing<'_>, expected: &Expected<'_>) -> Option<Evidence> {
    let node = task_node(entry, expected)?;
    let is_peer = entry
        .network
        .peers
        .iter()
        .flatten()
        .any(|peer| listed_addresses(node).any(|addr| addr == peer.addr));
    if is_peer {
        return None;
    }

    let text = format!(
        "{}: {} in Peers of {}",
        entry.host.name, node.name, entry.network.name
    );
    Some(Evidence::absent(entry.networks, text))
}

fn task_node_names(missing: &[Missing<'_>], expected: &Expected<'_>) -> BTreeSet<NodeName> {
    missing
        .iter()
        .filter_map(|entry| task_node(entry, expected))
        .map(|node| node.name.clone())
        .collect()
}

fn task_node<'a>(missing: &Missing<'_>, expected: &Expected<'a>) -> Option<&'a Node> {
    expected.ready_node(missing.task.node.as_ref())
}

/// The engine removes the record as soon as the container exits, and the managers learn of that a moment later.
fn has_just_exited(task: &Task, ctx: &CheckContext<'_>) -> bool {
    let task_host = ctx
        .snapshot
        .hosts
        .iter()
        .find(|host| host.own_id() == task.node);
    // An exit can be seen only if the task's node was examined.
    let Some(containers) = task_host.and_then(|host| host.containers.peek()) else {
        return false;
    };
    let has_running_container = containers
        .iter()
        .any(|container| container.task == task.id && container.pid != 0);
    !has_running_container
}
