//! Re-creates an overlay with another subnet.

use super::remove_network::{about_services, create_again_in_use};
use crate::networks::free_subnet::free_subnet;
use crate::{CheckContext, Remedy, Target};
use swarm_facts::network::Network;

const LARGER_PREFIX_LENGTH: u8 = 22;

/// Re-creates the network with more addresses.
pub fn larger_subnet(
    network: &Network,
    all_networks: &[Network],
    ctx: &CheckContext<'_>,
) -> Remedy {
    let title = format!("Re-create {} with a larger subnet", network.name);
    let text = "re-create it with an address for each task, service and node, and update the stack file too";
    with_subnet(
        title,
        network,
        free_subnet(all_networks, &[], LARGER_PREFIX_LENGTH),
        text,
        ctx,
    )
}

/// Re-creates the network with this subnet.
pub fn with_subnet(
    title: String,
    network: &Network,
    subnet: String,
    text: &str,
    ctx: &CheckContext<'_>,
) -> Remedy {
    let wanted = Network {
        subnets: vec![subnet],
        ..network.clone()
    };
    remedy!(
        "shared/enlarge-subnet",
        Target::manager(ctx.manager()),
        title,
        text,
        services = about_services(ctx)
    )
    .with_commands(create_again_in_use(&[wanted], ctx))
}
