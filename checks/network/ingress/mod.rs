//! The routing mesh and the VIPs.

pub(super) mod ingress_half_removed;
pub(super) mod ingress_ipv6;
pub(super) mod ingress_missing;
pub(super) mod ingress_sandbox_missing;
pub(super) mod ipvs_backend_stale;
pub(super) mod ipvs_idle_timeout;
pub(super) mod load_balancer_down;
pub(super) mod vip_unreachable;
