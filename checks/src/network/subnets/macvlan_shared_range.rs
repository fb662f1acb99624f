use std::collections::BTreeSet;
use swarm_facts::TaskState;
use swarm_facts::network::Network;
use swarm_facts::service::{Service, Task};
use swarm_model::remedies::remove_network::save_and_remove;
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings};

check! {
    /// A macvlan or ipvlan network of the swarm assigns addresses on several nodes from the same range.
    ///
    /// ## Why it matters
    /// Every node assigns the addresses of such a network by itself and does not know the addresses of the other nodes. With
    /// the same range on each node, two tasks get the same address, and their connections break at random. A network that was
    /// created without `--config-from` has no subnet of the LAN either: its `--subnet` and `--gateway` do not reach the nodes, and
    /// each of them takes a default pool.
    ///
    /// ## How to fix it
    /// Give each node a separate range: create the `--config-only` network on each node with another `--ip-range`.
    ///
    /// ## When it is wrong
    /// If the ranges of the nodes do not overlap, and only this node could be examined. The check needs a manager for the
    /// list of tasks; the ranges of other nodes are only visible in a merged run.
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
    let mut judged = BTreeSet::new();
    for host in &ctx.snapshot.hosts {
        let Some(networks) = out.known(host, host.networks.get()) else {
            continue;
        };
        let swarm_wide = |network: &&Network| {
            network.scope == "swarm" && matches!(network.driver.as_str(), "macvlan" | "ipvlan")
        };
        for network in networks
            .iter()
            .filter(swarm_wide)
            .filter(|network| judged.insert(network.name.clone()))
        {
            let uses = |service: &&Service| {
                service
                    .networks
                    .iter()
                    .any(|name| *name == network.name || *name == network.id.0)
            };
            let users: Vec<&Service> = services.iter().filter(uses).collect();
            let runs = |task: &&Task| {
                task.state == TaskState::Running
                    && users.iter().any(|service| service.id == task.service)
            };
            let on: BTreeSet<_> = tasks
                .iter()
                .filter(runs)
                .filter_map(|task| task.node.clone())
                .collect();
            let ranges = ranges(ctx, network);
            // Without a config-only network not even a single task is on the LAN.
            let has_settings = network.config_from.is_some();
            if on.is_empty() || has_settings && (on.len() < 2 || is_separate(&ranges)) {
                continue;
            }
            let names: Vec<_> = nodes
                .iter()
                .filter(|node| on.contains(&node.id))
                .map(|node| node.name.to_string())
                .collect();
            let each = if names.len() > 1 {
                "every node"
            } else {
                "the node"
            };
            let what = match ranges.first() {
                Some((_, range)) => format!("{each} assigns addresses from {range} by itself"),
                None => format!("{each} assigns its addresses by itself"),
            };
            let summary = format!(
                "the {} network {} has tasks on {}, and {what}",
                network.driver,
                network.name,
                names.join(", ")
            );
            let summary = if has_settings {
                summary
            } else {
                format!("{summary}; it lacks --config-from")
            };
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

/// The range of the network on each examined node: the IP range, otherwise the subnet.
fn ranges(ctx: &CheckContext<'_>, network: &Network) -> Vec<(String, String)> {
    let mut ranges = Vec::new();
    for host in &ctx.snapshot.hosts {
        let Ok(networks) = host.networks.get() else {
            continue;
        };
        let own = networks
            .iter()
            .find(|other| other.name == network.name)
            .unwrap_or(network);
        let config = own
            .config_from
            .as_ref()
            .and_then(|name| networks.iter().find(|other| other.name == *name));
        // Engine 29 shows no subnet of a config-only network.
        let source = config
            .filter(|config| !config.subnets.is_empty())
            .unwrap_or(own);
        if let Some(range) = source.ip_ranges.first().or(source.subnets.first()) {
            ranges.push((host.name.to_string(), range.clone()));
        }
    }
    ranges
}

/// Whether the examined nodes have different ranges. A single node with a separate range is taken as one of several.
fn is_separate(ranges: &[(String, String)]) -> bool {
    let different: BTreeSet<_> = ranges.iter().map(|(_, range)| range).collect();
    different.len() == ranges.len() && ranges.len() > 1
}
