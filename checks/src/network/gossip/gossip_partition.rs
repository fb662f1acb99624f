use std::collections::BTreeMap;
use swarm_facts::network::Network;
use swarm_facts::service::Task;
use swarm_facts::swarm::Node;
use swarm_facts::{Host, Sourced};
use swarm_model::links::gossip::service_discovery::{
    Expected, addresses, forgets_failed_nodes, has_record, settled_overlays,
};
use swarm_model::phrase::joined;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Subject};

check! {
    /// Gossip of a node does not know another node that is Ready and runs tasks on the same network.
    ///
    /// ## Why it matters
    /// Gossip (7946/tcp and 7946/udp) carries service discovery. If it splits into groups, names and VIPs of each group
    /// lack the tasks of the other nodes, while `docker node ls` shows all nodes as Ready: the managers are reached over
    /// 2377/tcp. Gossip can stay split after a network failure, or after all managers restarted at the same time.
    ///
    /// ## How to fix it
    /// Open 7946/tcp and 7946/udp between the nodes. If they are open, restart the engine of the node that is not known:
    /// it then joins gossip again.
    ///
    /// ## When it is wrong
    /// For about a minute after a node came back. If a node gossips under another address than the managers list, it is
    /// recognised by the records of its tasks.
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
        if let Err(gap) = judge(host, &expected, out) {
            out.inconclusive(host, gap);
        }
    }
    Ok(())
}

/// A node that gossip should know.
#[derive(Default)]
struct Seeing<'a> {
    /// Networks on which gossip knows the node, or a record of one of its tasks.
    known: usize,
    /// Networks on which it knows neither, with the tasks of the node there.
    unknown: Vec<(&'a Network, Vec<&'a Task>)>,
}

fn judge(host: &Host, expected: &Expected<'_>, out: &mut Findings<'_>) -> CheckResult {
    let networks = host.networks.get()?;
    let own = &host.info.get()?.swarm.node_id;
    let version = host.version.get()?;
    // Such an engine forgets the networks of a node, and not the node; that has a finding with a better remedy.
    if forgets_failed_nodes(&version.engine) || !expected.covers(host) {
        return Ok(());
    }
    let mut nodes: BTreeMap<&str, (&Node, Seeing<'_>)> = BTreeMap::new();
    for (network, records) in settled_overlays(host, networks) {
        let peers = network.peers.as_deref().unwrap_or_default();
        if peers.is_empty() {
            continue;
        }
        let mut tasks: BTreeMap<&str, (&Node, Vec<&Task>)> = BTreeMap::new();
        for task in expected.running_on(network, host) {
            if let Some(node) = expected
                .ready_node(task.node.as_ref())
                .filter(|node| node.id != *own)
            {
                tasks
                    .entry(node.id.as_str())
                    .or_insert((node, Vec::new()))
                    .1
                    .push(task);
            }
        }
        for (id, (node, tasks)) in tasks {
            let seeing = &mut nodes.entry(id).or_insert((node, Seeing::default())).1;
            let is_peer = addresses(node).any(|addr| peers.iter().any(|peer| peer.addr == addr));
            if is_peer || tasks.iter().any(|task| has_record(task, records)) {
                seeing.known += 1;
            } else {
                seeing.unknown.push((network, tasks));
            }
        }
    }
    for (_, (node, seeing)) in nodes {
        if seeing.known == 0 && !seeing.unknown.is_empty() {
            report(host, networks, node, &seeing.unknown, expected, out);
        }
    }
    Ok(())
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
    let addr = addresses(node)
        .next()
        .map(|addr| format!(" ({addr})"))
        .unwrap_or_default();
    let summary = format!(
        "gossip on {} does not know {}{addr} on {names}, although that node is Ready and runs tasks there",
        host.name, node.name
    );
    let evidence = |(network, tasks): &(&Network, Vec<&Task>)| {
        let peers = joined(network.peers.iter().flatten().map(|peer| peer.addr));
        let text = format!(
            "{}: Peers of {}: {peers}; no record of any running task of {} ({})",
            host.name,
            network.name,
            node.name,
            tasks.len()
        );
        Evidence::value(networks, text)
    };
    let shown = unknown.iter().map(evidence);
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
