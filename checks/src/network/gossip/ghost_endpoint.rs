use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use swarm_facts::network::{EndpointRecord, Network};
use swarm_facts::service::Task;
use swarm_facts::{Gap, Host, NodeName, Sourced, TaskState};
use swarm_model::links::gossip::service_discovery::{
    Expected, PROPAGATION_GRACE, is_live, seconds_lasted, settled_overlays,
};
use swarm_model::phrase::joined;
use swarm_model::{
    CheckContext, CheckResult, Confidence, Evidence, Findings, Remedy, Subject, Target,
};

check! {
    /// Service discovery of a node still has the endpoint of a task that does not exist any more.
    ///
    /// ## Why it matters
    /// Each node answers DNS queries and balances VIPs from its own copy of NetworkDB. A stale record is one more
    /// backend: DNS returns its address, and IPVS sends it a share of the connections. These connections hang or fail.
    /// If the address was given to a new task, they reach the wrong service. Records become stale when a node crashes,
    /// or when gossip loses the message that deletes them.
    ///
    /// ## How to fix it
    /// Replace the tasks of the service with `docker service update --force`. If the record is still there, restart the
    /// engine on the node that has it, so that it reloads all records from the other nodes.
    ///
    /// ## When it is wrong
    /// This finding can be wrong for some seconds after a task has ended. Tasks and services that changed within the last
    /// minute are not judged.
    ///
    /// Source: moby#35548, moby#28836, moby#47728; moby `daemon/libnetwork/agent.go`, `Services`.
    "network/ghost-endpoint": Error, "service discovery has an endpoint of a task that does not exist";
    healthy "service discovery has only endpoints of existing tasks";
    needs Networks, Tasks, Services, Nodes;
    shows Discovery;
    it infers;
    for each Cluster: run
}

/// How many records are in the evidence.
const MAX_SHOWN: usize = 5;

/// Compares each node's discovery records with the tasks that the managers list (`Expected`), and reports once per service.
fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let expected = Expected::of(ctx)?;
    let mut ghosts: BTreeMap<&str, Vec<Ghost<'_>>> = BTreeMap::new();
    for host in &ctx.snapshot.hosts {
        let Some(networks) = out.known(host, host.networks.get()) else {
            continue;
        };
        for (network, records) in settled_overlays(host, networks) {
            let data_path_addrs = expected.data_path_addresses(records);
            for record in records {
                match judge_record(record, host, network, &data_path_addrs, &expected) {
                    Verdict::Harmless => {}
                    Verdict::Ghost(proof, confidence) => {
                        let ghost = Ghost {
                            host,
                            networks,
                            network,
                            record,
                            proof,
                            confidence,
                        };
                        ghosts.entry(&record.service).or_default().push(ghost);
                    }
                    Verdict::TooEarly => out.inconclusive(
                        Subject::Service(record.service.clone()),
                        too_early_gap(&record.service, &expected),
                    ),
                }
            }
        }
    }

    for (service, ghosts) in ghosts {
        report(service, &ghosts, &expected, out);
    }
    Ok(())
}

/// A stale record, and what shows that it is stale.
struct Ghost<'a> {
    host: &'a Host,
    networks: &'a Sourced<Vec<Network>>,
    network: &'a Network,
    record: &'a EndpointRecord,
    proof: String,
    confidence: Confidence,
}

enum Verdict {
    /// The record is valid, may be valid, or does no harm.
    Harmless,
    /// The record is stale, and the text says what shows that.
    Ghost(String, Confidence),
    /// Gossip may not have delivered the latest change yet.
    TooEarly,
}

/// A record is stale if its task has ended or is no longer listed, and gossip has had time to delete it.
fn judge_record(
    record: &EndpointRecord,
    host: &Host,
    network: &Network,
    data_path_addrs: &BTreeSet<IpAddr>,
    expected: &Expected<'_>,
) -> Verdict {
    // The record of a container outside any service has no task to compare it with.
    let Some(id) = record.task() else {
        return Verdict::Harmless;
    };

    // A record names its node by address. The node is gone if neither the node list nor a live task's record has that address.
    let is_gone = |addr: &IpAddr| !expected.lists_address(*addr) && !data_path_addrs.contains(addr);
    let gone_node = record.host.filter(is_gone);

    let service = expected
        .services
        .iter()
        .find(|service| service.name == record.service);
    // If no task of the service runs, a stale record does no additional harm.
    if let Some(service) = service
        && !expected
            .settled(host)
            .any(|task| task.service == service.id)
    {
        return Verdict::Harmless;
    }

    if let Some(task) = expected.task(&id) {
        return judge_listed_task(task, gone_node, host, expected);
    }

    // The task is not listed, which proves nothing if the list is outdated.
    if !expected.covers(host) {
        return Verdict::TooEarly;
    }
    let node_note = describe_gone_node(gone_node);
    match service {
        Some(service) if !expected.is_settled(service, host) => Verdict::TooEarly,
        Some(_) => Verdict::Ghost(
            format!("no task {id} in the task list{node_note}"),
            confidence_for(gone_node),
        ),
        // The service was removed at an unknown time, so its containers may still be stopping. That is ruled out only if
        // their node is gone and gossip has dropped it too.
        None if gone_node.is_none() || is_peer(gone_node, network) => Verdict::TooEarly,
        None => {
            let proof = format!("no service {} and no task {id}{node_note}", record.service);
            Verdict::Ghost(proof, Confidence::Medium)
        }
    }
}

/// `gone_node` is the record's host address, if no node has that address any more.
fn judge_listed_task(
    task: &Task,
    gone_node: Option<IpAddr>,
    host: &Host,
    expected: &Expected<'_>,
) -> Verdict {
    // A node that is not Ready may still run a task that the managers gave up on. A rejected task never had an endpoint.
    if is_live(task)
        || task.state == TaskState::Rejected
        || expected.ready_node(task.node.as_ref()).is_none()
    {
        return Verdict::Harmless;
    }

    let seconds = seconds_lasted(task.since, host);
    if seconds < PROPAGATION_GRACE.as_secs() {
        return Verdict::TooEarly;
    }

    let node_note = describe_gone_node(gone_node);
    let proof = format!(
        "task {} has been {} for {seconds} s{node_note}",
        task.id, task.state
    );
    Verdict::Ghost(proof, confidence_for(gone_node))
}

fn describe_gone_node(gone_node: Option<IpAddr>) -> String {
    gone_node
        .map(|addr| format!("; no node has the address {addr}"))
        .unwrap_or_default()
}

/// A node that is gone is a second sign that the record is stale.
fn confidence_for(gone_node: Option<IpAddr>) -> Confidence {
    if gone_node.is_some() {
        Confidence::High
    } else {
        Confidence::Medium
    }
}

fn is_peer(addr: Option<IpAddr>, network: &Network) -> bool {
    network
        .peers
        .iter()
        .flatten()
        .any(|peer| Some(peer.addr) == addr)
}

fn too_early_gap(service: &str, expected: &Expected<'_>) -> Gap {
    let reason = format!(
        "{service} changed less than {} s ago, or the time of its change is not known",
        PROPAGATION_GRACE.as_secs()
    );
    expected.tasks.not_asked(reason)
}

fn report(service: &str, ghosts: &[Ghost<'_>], expected: &Expected<'_>, out: &mut Findings<'_>) {
    let hosts: BTreeSet<&NodeName> = ghosts.iter().map(|ghost| &ghost.host.name).collect();
    let hosts: Vec<&str> = hosts.into_iter().map(NodeName::as_str).collect();
    let addrs: BTreeSet<String> = ghosts
        .iter()
        .map(|ghost| format!("{} on {}", ghost.record.addr, ghost.network.name))
        .collect();
    let endpoints = match addrs.len() {
        1 => format!("an endpoint of {service} that no longer exists"),
        many => format!("{many} endpoints of {service} that no longer exist"),
    };
    let addrs = joined(addrs);
    let summary = format!(
        "service discovery on {} still lists {endpoints} ({addrs})",
        hosts.join(", ")
    );

    let shown = ghosts.iter().take(MAX_SHOWN).map(quote_record);
    let Some(finding) = out.report_all(Subject::Service(service.to_owned()), summary, shown) else {
        return;
    };
    let confidence = ghosts
        .iter()
        .map(|ghost| ghost.confidence)
        .max()
        .unwrap_or(Confidence::Medium);
    finding
        .confidence(confidence)
        .on_nodes(ghosts.iter().map(|ghost| ghost.host.name.clone()));
    finding.remedy(remove_records(service, ghosts, &hosts, expected));
}

fn quote_record(ghost: &Ghost<'_>) -> Evidence {
    let Ghost {
        host,
        network,
        record,
        proof,
        ..
    } = ghost;
    let host_ip = record
        .host
        .map(|addr| format!(", Host IP {addr}"))
        .unwrap_or_default();
    let text = format!(
        "{}: {} on {}: {}{host_ip}: {proof}",
        host.name, record.name, network.name, record.addr
    );
    Evidence::value(ghost.networks, text)
}

fn remove_records(
    service: &str,
    ghosts: &[Ghost<'_>],
    hosts: &[&str],
    expected: &Expected<'_>,
) -> Remedy {
    let network = ghosts
        .first()
        .map_or("", |ghost| ghost.network.name.as_str());

    // Restarting the node that owns a record deletes it. If the owner is gone, each node with a copy must reload its records.
    let owner = ghosts
        .iter()
        .find_map(|ghost| expected.ready_node_at(ghost.record.host?))
        .map(|node| &node.name);
    let nodes_to_restart: Vec<NodeName> = match owner {
        Some(owner) => vec![owner.clone()],
        None => hosts
            .iter()
            .map(|host| NodeName((*host).to_owned()))
            .collect(),
    };
    let restarted = joined(nodes_to_restart.iter());
    let restart_steps = nodes_to_restart
        .iter()
        .map(|node| step!("network/restart-if-record-stays", node.clone(), network));

    if expected
        .services
        .iter()
        .any(|listed| listed.name == service)
    {
        remedy!("network/replace-ghost-tasks", Target::AnyManager, service)
            .then([step!(
                "network/exchange-records-again",
                Target::AnyManager,
                service
            )])
            .then(restart_steps)
    } else {
        remedy!(
            "network/restart-record-holders",
            Target::AnyManager,
            restarted
        )
        .then(restart_steps)
    }
}
