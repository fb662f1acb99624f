//! An overlay that has too few addresses gets a larger subnet.

use super::remove_network::{about_services, create_again_in_use};
use crate::model::networks::free_subnet::free_subnet;
use crate::{Remedy, Risk, Step, Target, View};
use facts::network::Network;

/// Re-creates the network with more addresses.
pub(crate) fn larger_subnet(network: &Network, all: &[Network], view: &View<'_>) -> Remedy {
    let subnet = free_subnet(all, &[], 22);
    Remedy {
        title: format!("Re-create {} with a larger subnet", network.name).into(),
        risk: Risk::Disruptive,
        impact: "services on the network stop until it is re-created".into(),
        steps: vec![Step::manual(
            Target::manager(view.manager()),
            format!(
                "re-create it with an address for each task, service and node, in the stack file too; {}",
                about_services(view)
            ),
            create_again_in_use(&[Network { subnets: vec![subnet], ..network.clone() }], view),
        )],
    }
}
