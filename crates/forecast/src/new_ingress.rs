//! Predicts whether a new ingress network hides a network of the nodes. People remove the old one for just that reason.

use super::{Forecast, Impact, Loss, LossKind, MissingFacts, SimulatedState, Site};
use std::net::{IpAddr, Ipv4Addr};
use swarm_facts::host::{Address, Route};
use swarm_facts::network::Network;
use swarm_model::CheckContext;
use swarm_model::links::local_addresses::is_docker_bridge;
use swarm_model::networks::free_subnet::free_subnet;

pub(crate) fn add_losses(simulated: &SimulatedState<'_>, forecast: &mut Forecast) {
    for site in simulated.sites_with(|impact| *impact == Impact::CreateIngress) {
        let summary_if_unknown = "the new ingress network may overlap a network of the nodes";
        let answer = find_overlap(site, simulated.ctx);
        forecast.add_or_doubt(answer, LossKind::Address, "ingress", summary_if_unknown);
    }
}

fn find_overlap(site: &Site<'_>, ctx: &CheckContext<'_>) -> Result<Option<Loss>, MissingFacts> {
    let networks = site.facts()?.networks.get()?;
    let used = Vec::from_iter(networks.iter().flat_map(Network::cidrs));
    let cluster = ctx.snapshot.cluster.get()?;
    let prefix = cluster.subnet_prefix;
    let pools = cluster
        .address_pools
        .iter()
        .filter_map(|pool| pool.parse().ok());
    let candidates = Vec::from_iter(pools.flat_map(|pool| next_subnets(pool, prefix, &used)));

    let taken = networks_of_nodes(ctx)?;
    let overlapping = taken.iter().find_map(|own| {
        let subnet = candidates.iter().find(|subnet| subnet.overlaps(own))?;
        Some((subnet, own))
    });
    Ok(overlapping.map(|(subnet, own)| {
        let summary = format!(
            "swarm may give the new ingress network {subnet}, and tasks on it then no longer reach {own}, which the nodes use"
        );
        let command = format!(
            "docker network create --driver overlay --ingress --subnet {} ingress",
            free_subnet(networks, &taken, prefix)
        );
        Loss::new(LossKind::Address, "ingress", summary).avoided_by([command])
    }))
}

/// Swarm takes the first free subnet of a pool, or one after the last that it gave out.
fn next_subnets(pool: Address, prefix: u8, used: &[Address]) -> Vec<Address> {
    let IpAddr::V4(first) = pool.network() else {
        return Vec::new();
    };
    let after_used = used.iter().filter_map(|subnet| match subnet.network() {
        IpAddr::V4(start) => {
            let larger = prefix.min(subnet.prefix);
            let host_bits = u32::MAX.unbounded_shr(larger.into());
            (start.to_bits() | host_bits).checked_add(1)
        }
        IpAddr::V6(_) => None,
    });

    let starts = after_used.chain([first.to_bits()]);
    let subnets = starts.map(|start| Address {
        addr: Ipv4Addr::from_bits(start).into(),
        prefix,
    });
    let is_free = |subnet: &Address| !used.iter().any(|other| other.overlaps(subnet));
    subnets
        .filter(|subnet| pool.covers(subnet.addr) && is_free(subnet))
        .collect()
}

/// The address of each node, and the networks to which the examined ones have an interface or a route.
fn networks_of_nodes(ctx: &CheckContext<'_>) -> Result<Vec<Address>, MissingFacts> {
    let mut networks = Vec::new();
    for host in &ctx.snapshot.hosts {
        let own = host
            .interfaces
            .get()?
            .iter()
            .filter(|interface| !is_docker_bridge(interface));
        networks.extend(own.flat_map(|interface| &interface.addresses));
        let leads_to_containers = |route: &Route| {
            let mut bridges = host
                .interfaces
                .items()
                .iter()
                .filter(|interface| is_docker_bridge(interface));
            bridges.any(|bridge| Some(&bridge.name) == route.interface.as_ref())
        };
        // A VPN replaces the default route by two halves.
        let routed = host
            .routes
            .get()?
            .iter()
            .filter(|route| route.prefix > 1 && !leads_to_containers(route));
        networks.extend(routed.map(|route| Address {
            addr: route.network,
            prefix: route.prefix,
        }));
    }
    let nodes = ctx
        .snapshot
        .nodes
        .items()
        .iter()
        .filter_map(|node| node.addr);
    networks.extend(
        nodes
            .filter(IpAddr::is_ipv4)
            .map(|addr| Address { addr, prefix: 32 }),
    );
    Ok(networks)
}
