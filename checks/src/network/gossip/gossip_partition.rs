use std::collections::BTreeMap;
use swarm_facts::network::Network;
use swarm_facts::service::Task;
use swarm_facts::swarm::Node;
use swarm_facts::{Host, Sourced};
use swarm_model::links::gossip::service_discovery::{
    Expected, forgets_failed_nodes, has_record, listed_addresses, settled_overlays,
};
use swarm_model::phrase::joined;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Subject};

check! {
    /// A node's gossip does not see another node that is Ready and runs tasks on the same network.
    ///
    /// ## Why it matters
    /// Gossip (7946/tcp and 7946/udp) carries service discovery. If gossip splits into groups, names and VIPs in each group
    /// miss the tasks of the other nodes. `docker node ls` still shows all nodes as Ready, because they reach the managers
    /// over 2377/tcp. Gossip can stay split after a network failure, or after all managers restarted at the same time.
    ///
    /// ## How to fix it
    /// Open 7946/tcp and 7946/udp between the nodes. If the ports are already open, restart the engine on the missing node
    /// to make it rejoin gossip.
    ///
    /// ## When it is wrong
    /// This finding can be wrong for about a minute after a node came back. If a node gossips under another address than
    /// the managers list, it is recognised by the records of its tasks.
    ///
    /// Source: moby#33589, moby#47728; moby `daemon/libnetwork/networkdb/cluster.go`, `rejoinClusterBootstrap`.
    "network/gossip-partition": Error, "gossip of a node does not know another node that is Ready";
    healthy "gossip knows every Ready node with tasks on a common network";
    needs Networks, Tasks, Services, Nodes, Info, Version;
    shows Gossip;
    it measures;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let expected = Expected::of(ctx)?;
    for host in &ctx.snapshot.hosts {
        if let Err(gap) = check_host(host, &expected, out) {
            out.inconclusive(host, gap);
        }
    }
    Ok(())
}

/// How much this host's gossip knows about another node.
#[derive(Default)]
struct Visibility<'a> {
    /// On how many networks gossip knows the node, or a record of one of its tasks.
    known_count: usize,
    /// Networks on which it knows neither, with the tasks of the node there.
    unknown: Vec<(&'a Network, Vec<&'a Task>)>,
}

/// Reports the nodes that this host's gossip knows on none of their common networks. `expected` holds the managers' lists.
fn check_host(host: &Host, expected: &Expected<'_>, out: &mut Findings<'_>) -> CheckResult {
    let networks = host.networks.get()?;
    let own_id = &host.info.get()?.swarm.node_id;
    let version = host.version.get()?;
    // These engines forget a node's networks but not the node itself. Another check reports that, with a better remedy.
    if forgets_failed_nodes(&version.engine) {
        return Ok(());
    }
    // The task list must be recent enough to be compared with this host's records.
    if !expected.covers(host) {
        return Ok(());
    }

    let mut nodes: BTreeMap<&str, (&Node, Visibility<'_>)> = BTreeMap::new();
    for (network, records) in settled_overlays(host, networks) {
        let peers = network.peers.as_deref().unwrap_or_default();
        // Without peers this node has left the network, or has not joined it yet.
        if peers.is_empty() {
            continue;
        }

        let mut other_nodes = group_by_ready_node(expected.running_on(network, host), expected);
        other_nodes.remove(own_id.as_str());
        for (id, (node, tasks)) in other_nodes {
            let (_, visibility) = nodes.entry(id).or_insert((node, Visibility::default()));
            let is_peer =
                listed_addresses(node).any(|addr| peers.iter().any(|peer| peer.addr == addr));
            if is_peer || tasks.iter().any(|task| has_record(task, records)) {
                visibility.known_count += 1;
            } else {
                visibility.unknown.push((network, tasks));
            }
        }
    }

    for (_, (node, visibility)) in nodes {
        if visibility.known_count == 0 && !visibility.unknown.is_empty() {
            report(host, networks, node, &visibility.unknown, expected, out);
        }
    }
    Ok(())
}

/// Groups tasks by the ID of their node, leaving out nodes that are not Ready.
fn group_by_ready_node<'a>(
    tasks: impl Iterator<Item = &'a Task>,
    expected: &Expected<'a>,
) -> BTreeMap<&'a str, (&'a Node, Vec<&'a Task>)> {
    let mut by_node = BTreeMap::new();
    for task in tasks {
        if let Some(node) = expected.ready_node(task.node.as_ref()) {
            let (_, node_tasks) = by_node
                .entry(node.id.as_str())
                .or_insert((node, Vec::new()));
            node_tasks.push(task);
        }
    }
    by_node
}

fn report(
    host: &Host,
    networks: &Sourced<Vec<Network>>,
    node: &Node,
    unknown: &[(&Network, Vec<&Task>)],
    expected: &Expected<'_>,
    out: &mut Findings<'_>,
) {
    let names = joined(unknown.iter().map(|(network, _)| network.name.as_str()));
    let addr = listed_addresses(node)
        .next()
        .map(|addr| format!(" ({addr})"))
        .unwrap_or_default();
    let summary = headline!(
        "gossip on {} does not know {}{addr} on {names}, although that node is Ready and runs tasks there",
        host.name,
        node.name
    );

    let mut shown = Vec::new();
    for (network, tasks) in unknown {
        let peers = joined(network.peers.iter().flatten().map(|peer| peer.addr));
        let text = format!(
            "{}: Peers of {}: {peers}; no record of any running task of {} ({})",
            host.name,
            network.name,
            node.name,
            tasks.len()
        );
        shown.push(Evidence::value(networks, text));
    }

    let subject = Subject::link(host, node.name.clone());
    let Some(finding) = out.report_all(subject, summary, shown) else {
        return;
    };
    finding.also_affects_all(
        unknown
            .iter()
            .flat_map(|(_, tasks)| tasks)
            .filter_map(|task| expected.service_of(task)),
    );
    finding.remedy(remedy!(
        "network/rejoin-gossip",
        &node.name,
        host = host.name,
        other_site = &host.name
    ));
}
