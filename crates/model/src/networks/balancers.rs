//! The load balancers of a node.

use swarm_facts::balancer::Sandbox;
use swarm_facts::container::Connect;
use swarm_facts::link::Outcome;
use swarm_facts::network::Network;

/// The load balancers whose IPVS table was at rest, each with its network.
pub fn at_rest<'a>(
    sandboxes: &'a [Sandbox],
    networks: &'a [Network],
) -> impl Iterator<Item = (&'a Sandbox, &'a Network)> {
    let steady = sandboxes.iter().filter(|sandbox| !sandbox.changing);
    steady.filter_map(|sandbox| {
        Some((
            sandbox,
            networks.iter().find(|network| sandbox.serves(network))?,
        ))
    })
}

/// Whether no task accepts a published port, while the task that refused it serves another one.
pub fn is_unused(sandbox: &Sandbox, refused: &Connect) -> bool {
    let open = || {
        sandbox
            .connects
            .iter()
            .filter(|connect| connect.outcome == Outcome::Open)
    };
    open().all(|it| it.port != refused.port) && open().any(|it| it.addr == refused.addr)
}
