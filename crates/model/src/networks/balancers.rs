//! The load balancers of a node.

use swarm_facts::balancer::Sandbox;
use swarm_facts::container::Connect;
use swarm_facts::link::Outcome;
use swarm_facts::network::Network;

/// The load balancers whose IPVS table was not changing when it was read, each with its network.
pub fn steady_balancers<'a>(
    sandboxes: &'a [Sandbox],
    networks: &'a [Network],
) -> impl Iterator<Item = (&'a Sandbox, &'a Network)> {
    let steady = sandboxes.iter().filter(|sandbox| !sandbox.changing);
    steady.filter_map(|sandbox| {
        let network = networks.iter().find(|network| sandbox.serves(network))?;
        Some((sandbox, network))
    })
}

/// Whether the port of a refused connection is simply unused: no task accepts it, and the task that refused it accepts another port.
pub fn is_unused(sandbox: &Sandbox, refused: &Connect) -> bool {
    let accepted: Vec<&Connect> = sandbox
        .connects
        .iter()
        .filter(|connect| connect.outcome == Outcome::Open)
        .collect();

    let is_port_served = accepted.iter().any(|connect| connect.port == refused.port);
    let is_task_up = accepted.iter().any(|connect| connect.addr == refused.addr);
    is_task_up && !is_port_served
}
