//! Operations whose facts prove that nothing else changes. Only these are safe.

use super::{ConditionFacts, UnmetCondition};
use serde::{Deserialize, Serialize};
use std::path::PathBuf;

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
    /// The swarm is not known to do without the network.
    NetworkIsNeeded,
}

impl Proof {
    pub(super) fn doubt(&self, situation: &ConditionFacts<'_>) -> Option<UnmetCondition> {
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
            Self::NetworkIsNeeded if situation.is_broken => return None,
            Self::NetworkIsNeeded => {
                "the swarm works without an ingress network, which may have been removed on purpose"
                    .to_owned()
            }
        };
        Some(UnmetCondition::new(node, summary))
    }
}

#[cfg(test)]
mod tests {
    use super::super::UnattendedRule;
    use super::super::sample::{Change, assert_doubts};
    use super::*;

    #[test]
    fn a_proof_holds_only_if_nobody_else_is_concerned() {
        let setting = |path: Option<&str>| Proof::KernelSetting {
            name: "net.ipv4.ip_forward".into(),
            set_otherwise_in: path.map(Into::into),
        };
        let cases: [(Proof, Change, Option<&str>); 5] = [
            (Proof::Given, |_| (), None),
            (setting(None), |_| (), None),
            (
                setting(Some("/etc/sysctl.conf")),
                |_| (),
                Some("/etc/sysctl.conf"),
            ),
            (Proof::NetworkIsNeeded, |_| (), None),
            (
                Proof::NetworkIsNeeded,
                |sample| sample.is_broken = false,
                Some("on purpose"),
            ),
        ];
        assert_doubts(cases, UnattendedRule::Proven);
    }
}
