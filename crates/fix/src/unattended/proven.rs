//! Operations whose facts prove that nothing else changes. Only these are safe.

use super::{Doubt, Situation};
use serde::{Deserialize, Serialize};
use std::path::PathBuf;
use swarm_facts::Host;
use swarm_facts::host::Interface;
use swarm_model::networks::gateway_bridge::GATEWAY;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Proof {
    /// The operation has no other effect, such as turning live restore off. For a firewall rule, the forecast evaluates the packets.
    Given,
    /// Nobody has set this kernel parameter or module otherwise.
    KernelSetting {
        name: String,
        /// The file in which somebody has.
        set_otherwise_in: Option<PathBuf>,
    },
    /// The host has no bridge of another program, whose packets would then pass Docker's firewall rules.
    OnlyDockerBridges,
    /// The swarm is not known to do without the network.
    NetworkIsNeeded,
}

impl Proof {
    pub(super) fn doubt(&self, situation: &Situation<'_>) -> Option<Doubt> {
        let node = situation.node;
        let summary = match self {
            Self::Given => return None,
            Self::KernelSetting {
                name,
                set_otherwise_in,
            } => {
                let path = set_otherwise_in.as_ref()?.display();
                format!(
                    "somebody has set {name} otherwise in {path} on {node}, and the fix overrides that"
                )
            }
            Self::OnlyDockerBridges => match situation.host().and_then(foreign_bridges) {
                Some(bridges) => format!(
                    "the packets on the bridge {} of {node} would pass the firewall, which may drop them",
                    bridges.first()?
                ),
                None => format!(
                    "the bridges of {node} could not be listed, and the firewall would filter all of them"
                ),
            },
            Self::NetworkIsNeeded if situation.is_broken => return None,
            Self::NetworkIsNeeded => {
                "the swarm works without an ingress network, which may have been removed on purpose"
                    .to_owned()
            }
        };
        Some(Doubt::new(node, summary))
    }
}

/// Returns `None` if the interfaces are unknown.
fn foreign_bridges(host: &Host) -> Option<Vec<&str>> {
    let networks = host.networks.items();
    let is_of_docker = |bridge: &Interface| {
        let mut names = networks
            .iter()
            .filter_map(|network| network.bridge.as_ref());
        ["docker0", GATEWAY].contains(&bridge.name.as_str())
            || names.any(|name| *name == bridge.name)
    };
    let interfaces = host.interfaces.peek()?.iter();
    let foreign = interfaces.filter(|own| own.kind == "bridge" && !is_of_docker(own));
    Some(foreign.map(|bridge| bridge.name.as_str()).collect())
}

#[cfg(test)]
mod tests {
    use super::super::Condition;
    use super::super::sample::{Change, assert_doubts, seen};
    use super::*;

    #[test]
    fn a_proof_holds_only_if_nobody_else_is_concerned() {
        let setting = |path: Option<&str>| Proof::KernelSetting {
            name: "net.ipv4.ip_forward".into(),
            set_otherwise_in: path.map(Into::into),
        };
        let with_virtual_machines: Change = |sample| {
            let interfaces = seen(&mut sample.snapshot.hosts[0].interfaces);
            let (name, kind) = ("br0".into(), "bridge".into());
            interfaces.push(Interface {
                name,
                kind,
                ..interfaces[0].clone()
            });
        };
        let cases: [(Proof, Change, Option<&str>); 7] = [
            (Proof::Given, |_| (), None),
            (setting(None), |_| (), None),
            (
                setting(Some("/etc/sysctl.conf")),
                |_| (),
                Some("/etc/sysctl.conf"),
            ),
            (Proof::OnlyDockerBridges, |_| (), None),
            (Proof::OnlyDockerBridges, with_virtual_machines, Some("br0")),
            (Proof::NetworkIsNeeded, |_| (), None),
            (
                Proof::NetworkIsNeeded,
                |sample| sample.is_broken = false,
                Some("on purpose"),
            ),
        ];
        assert_doubts(cases, Condition::Proven);
    }
}
