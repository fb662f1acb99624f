//! The routing mesh and the VIPs.

pub(super) mod ingress_half_removed;
pub(super) mod ingress_ipv6;
pub(super) mod ingress_missing;
pub(super) mod ingress_sandbox_missing;
pub(super) mod ipvs_backend_stale;
pub(super) mod ipvs_idle_timeout;
pub(super) mod load_balancer_down;
pub(super) mod load_balancer_incomplete;
pub(super) mod mesh_connection_refused;
pub(super) mod vip_unreachable;

use swarm_facts::balancer::Sandbox;
use swarm_model::networks::balancers::{at_rest, is_unused};
use swarm_model::shell_quote;

/// The beginning of a command that runs in the namespace.
fn inside(sandbox: &Sandbox) -> String {
    format!("nsenter --net=/run/docker/netns/{}", shell_quote(&sandbox.name))
}
