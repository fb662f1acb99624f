use swarm_facts::Host;
use swarm_model::networks::address_demand::Demand;
use swarm_model::phrase::joined;
use swarm_model::remedies::larger_subnet::larger_subnet;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings};

check! {
    /// An overlay has only a few free addresses.
    ///
    /// ## Why it matters
    /// Each task, each VIP and each load balancer on the overlay needs an address. A rolling update with `start-first` needs
    /// more addresses for a time, and addresses of removed tasks are released later. When none is free, tasks are rejected.
    ///
    /// ## How to fix it
    /// Plan a larger subnet: create a second network with a larger subnet and move the services to it, or use
    /// `endpoint_mode: dnsrr`, which needs no VIPs.
    ///
    /// ## When it is wrong
    /// You can ignore this finding if the services on the network never grow. The threshold is configurable
    /// (`network/addresses-low = "80%"`).
    ///
    /// Source: swarmkit `manager/allocator/cnmallocator`; Docker docs "Manage swarm service networks".
    "network/addresses-low": Warning, "an overlay has few free addresses";
    healthy "every overlay has enough free addresses";
    needs Networks, Services, Nodes, Info;
    for each Host: run
}

/// By default, a network is reported once this share of its addresses is used.
const DEFAULT_PERCENT: u8 = 80;

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let networks = host.networks.get()?;
    let services = ctx.snapshot.services.get()?;
    let node_count = ctx.snapshot.nodes.get()?.len() as u64;
    let threshold = u64::from(
        ctx.thresholds
            .addresses_used_percent
            .unwrap_or(DEFAULT_PERCENT),
    );

    let overlays = networks
        .iter()
        .filter(|network| network.driver == "overlay");
    for demand in overlays.filter_map(|network| Demand::of(network, services, node_count)) {
        let is_below_threshold =
            demand.needed().saturating_mul(100) < demand.capacity.saturating_mul(threshold);
        let is_unused = demand.tasks == 0;
        if is_unused || is_below_threshold {
            continue;
        }

        // A full network is reported here too. It gets a separate finding once a task is rejected.
        let network = demand.network;
        let summary = format!(
            "network {} ({}) has {} free addresses because {}",
            network.name,
            network.subnets.join(", "),
            demand.free().max(0),
            demand.describe()
        );
        let config = format!(
            "{}: IPAM.Config has Subnet {}",
            network.name,
            network.subnets.join(", ")
        );
        let names = joined(demand.services.iter().map(|service| &service.name));

        out.report(network, summary, Evidence::value(networks, config))
            .with(Evidence::value(
                services,
                format!("services on {}: {names}", network.name),
            ))
            .remedy(larger_subnet(network, networks, ctx));
    }
    Ok(())
}
