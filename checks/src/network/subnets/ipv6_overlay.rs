use std::collections::BTreeSet;
use swarm_facts::host::Address;
use swarm_facts::network::Network;
use swarm_model::remedies::remove_network::{about_services, create_again_in_use};
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings, Remedy, Target};

check! {
    /// An overlay network of the swarm has an IPv6 subnet.
    ///
    /// ## Why it matters
    /// The managers assign only the IPv4 addresses of an overlay. Each node assigns the IPv6 addresses by itself, so that tasks on
    /// different nodes get the same one. Their IPv6 connections go to the wrong task or to none, while IPv4 works.
    ///
    /// ## How to fix it
    /// Create the network without `--ipv6`, and connect to services by IPv4 addresses or by name.
    ///
    /// ## When it is wrong
    /// You can ignore this finding if no program uses IPv6 on the network, or all its tasks are on one node.
    ///
    /// Source: docker/for-linux#973, moby#48116, moby#52469; moby `daemon/libnetwork/cnmallocator/networkallocator.go`.
    "network/ipv6-overlay": Warning, "an overlay network has IPv6 addresses that the swarm does not assign";
    healthy "no overlay network has an IPv6 subnet";
    needs Networks, Info, Services;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let mut reported = BTreeSet::new();
    for host in &ctx.snapshot.hosts {
        let info = host.info.get()?;
        let networks = host.networks.get()?;
        // Addresses cannot clash in a swarm of one node. That node is a manager, because a worker is never alone.
        let is_manager = info.swarm.control_available;
        let is_only_node = is_manager && info.swarm.node_count <= 1;
        if is_only_node {
            continue;
        }

        for network in networks
            .iter()
            .filter(|network| network.driver == "overlay" && network.scope == "swarm")
        {
            let Some(subnet) = ipv6_subnet(network) else {
                continue;
            };
            // Several hosts list the same network, and it is reported only once.
            if !reported.insert(&network.id) {
                continue;
            }

            let summary = format!(
                "the overlay network {} has the IPv6 subnet {subnet}, and each node assigns its addresses by itself",
                network.name
            );
            let shown = format!("{}: IPAM.Config has Subnet {subnet}", network.name);
            out.report(network, summary, Evidence::value(networks, shown))
                .confidence(Confidence::Medium)
                .remedy(recreate_without_ipv6(network, ctx));
        }
    }
    Ok(())
}

fn ipv6_subnet(network: &Network) -> Option<&str> {
    let is_ipv6 = |subnet: &&String| {
        subnet
            .parse::<Address>()
            .is_ok_and(|subnet| subnet.addr.is_ipv6())
    };
    network.subnets.iter().find(is_ipv6).map(String::as_str)
}

fn recreate_without_ipv6(network: &Network, ctx: &CheckContext<'_>) -> Remedy {
    remedy!(
        "network/remove-ipv6",
        Target::AnyManager,
        network = network.name,
        services = about_services(ctx)
    )
    .with_commands(create_again_in_use(std::slice::from_ref(network), ctx))
}
