//! Deleting conntrack entries that still hold an outdated NAT translation.

use crate::Step;
use swarm_facts::NodeName;

/// Deletes the conntrack entries of the UDP flows to these ports. The step reads "`reason`: delete their entries".
///
/// A flow keeps the translation of its first packet as long as packets come (`nf_nat_core.c`), even after the rule or the bridge
/// network behind it is gone.
pub fn forget_flows(node: NodeName, ports: impl IntoIterator<Item = u16>, reason: &str) -> Step {
    step!("shared/forget-flows", node, reason).with_commands(
        ports
            .into_iter()
            .map(|port| format!("conntrack -D -p udp --orig-port-dst {port}")),
    )
}
