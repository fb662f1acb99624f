use std::collections::BTreeSet;
use swarm_facts::network::Network;
use swarm_facts::service::{Service, Task};
use swarm_facts::{NodeId, TaskState};
use swarm_model::remedies::remove_network::save_and_remove;
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings};

check! {
    /// A macvlan or ipvlan network of the swarm assigns addresses on several nodes from the same range.
    ///
    /// ## Why it matters
    /// Every node assigns the addresses of such a network by itself and does not know the addresses of the other nodes.
    /// With the same range on each node, two tasks get the same address, and their connections break at random. A network
    /// created without `--config-from` does not use the LAN's subnet either. Its `--subnet` and `--gateway` never reach the
    /// nodes, so each node uses a default pool.
    ///
    /// ## How to fix it
    /// Give each node a separate range: create the `--config-only` network on each node with another `--ip-range`.
    ///
    /// ## When it is wrong
    /// This finding can be wrong if the ranges of the nodes do not overlap, and only this node could be examined. The check
    /// needs a manager for the list of tasks; the ranges of other nodes are only visible in a merged run.
    ///
    /// Source: Docker docs "Macvlan network driver"; moby#49921, moby#34203; moby `daemon/cluster/networks.go`.
    "network/macvlan-shared-range": Warning, "several nodes assign macvlan addresses from the same range";
    healthy "every node has a separate range for macvlan networks";
    needs Networks, Services, Tasks, Nodes;
    explains UniqueAddress;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let services = ctx.snapshot.services.get()?;
    let tasks = ctx.snapshot.tasks.get()?;
    let nodes = ctx.snapshot.nodes.get()?;

    let mut seen_names = BTreeSet::new();
    for host in &ctx.snapshot.hosts {
        let Some(networks) = out.known(host, host.networks.get()) else {
            continue;
        };

        for network in networks.iter().filter(|network| is_swarm_macvlan(network)) {
            // Several hosts list the same network, and it is judged only once.
            if !seen_names.insert(network.name.clone()) {
                continue;
            }

            let users: Vec<&Service> = services
                .iter()
                .filter(|service| is_attached(service, network))
                .collect();
            let task_nodes = nodes_running(&users, tasks);
            let ranges = ranges_by_node(ctx, network);
            if !has_address_risk(network, task_nodes.len(), &ranges) {
                continue;
            }

            let node_names: Vec<_> = nodes
                .iter()
                .filter(|node| task_nodes.contains(&node.id))
                .map(|node| node.name.to_string())
                .collect();
            let summary = summarize(network, &node_names, &ranges);
            let shown = format!(
                "{}: driver {}, scope {}",
                network.name, network.driver, network.scope
            );
            let finding = out.report(network, summary, Evidence::value(networks, shown));
            for (name, range) in &ranges {
                finding.with(Evidence::value(networks, format!("{name}: {range}")));
            }
            finding.also_affects_all(users);
            finding.confidence(Confidence::Medium).remedy(remedy!(
                "network/split-macvlan-range",
                host,
                network = network.name,
                shell_remove = save_and_remove(&network.name),
                driver = network.driver
            ));
        }
    }
    Ok(())
}

/// Whether tasks may get wrong or duplicate addresses. `ranges` holds pairs of a node name and that node's range.
fn has_address_risk(
    network: &Network,
    nodes_with_tasks: usize,
    ranges: &[(String, String)],
) -> bool {
    // Without a config-only network, even a single task gets an address outside the LAN.
    if network.config_from.is_none() {
        return nodes_with_tasks > 0;
    }
    nodes_with_tasks >= 2 && !are_distinct(ranges)
}

fn is_swarm_macvlan(network: &Network) -> bool {
    network.scope == "swarm" && matches!(network.driver.as_str(), "macvlan" | "ipvlan")
}

fn is_attached(service: &Service, network: &Network) -> bool {
    service
        .networks
        .iter()
        .any(|name| *name == network.name || *name == network.id.0)
}

fn nodes_running(services: &[&Service], tasks: &[Task]) -> BTreeSet<NodeId> {
    tasks
        .iter()
        .filter(|task| task.state == TaskState::Running)
        .filter(|task| services.iter().any(|service| service.id == task.service))
        .filter_map(|task| task.node.clone())
        .collect()
}

fn summarize(network: &Network, node_names: &[String], ranges: &[(String, String)]) -> String {
    let each = if node_names.len() > 1 {
        "every node"
    } else {
        "the node"
    };
    let assignment = match ranges.first() {
        Some((_, range)) => format!("{each} assigns addresses from {range} by itself"),
        None => format!("{each} assigns its addresses by itself"),
    };
    let lack = match network.config_from {
        Some(_) => "",
        None => "; it lacks --config-from",
    };
    format!(
        "the {} network {} has tasks on {}, and {assignment}{lack}",
        network.driver,
        network.name,
        node_names.join(", ")
    )
}

/// The name of each examined node with its range of the network: the IP range, otherwise the subnet.
fn ranges_by_node(ctx: &CheckContext<'_>, network: &Network) -> Vec<(String, String)> {
    let mut ranges = Vec::new();
    for host in &ctx.snapshot.hosts {
        let Ok(networks) = host.networks.get() else {
            continue;
        };
        let local = networks
            .iter()
            .find(|other| other.name == network.name)
            .unwrap_or(network);
        let config = local
            .config_from
            .as_ref()
            .and_then(|name| networks.iter().find(|other| other.name == *name));
        // Engine 29 shows no subnet of a config-only network.
        let source = config
            .filter(|config| !config.subnets.is_empty())
            .unwrap_or(local);
        if let Some(range) = source.ip_ranges.first().or(source.subnets.first()) {
            ranges.push((host.name.to_string(), range.clone()));
        }
    }
    ranges
}

/// Whether at least two nodes were examined, and each has a different range.
fn are_distinct(ranges: &[(String, String)]) -> bool {
    let different: BTreeSet<_> = ranges.iter().map(|(_, range)| range).collect();
    different.len() == ranges.len() && ranges.len() > 1
}
