//! The place of a new firewall rule.

use crate::FirewallChange;
use serde::{Deserialize, Serialize};

/// Where a firewall rule is inserted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RuleChain {
    /// At the start of a chain for IPv4. `needs_legacy` is for a host that has rules in both backends.
    Iptables {
        needs_legacy: bool,
        table: String,
        chain: String,
    },
    /// In front of the rule with this handle, or else at the start.
    Nft {
        /// The family, the table and the name of the chain.
        chain: [String; 3],
        before: Option<u64>,
    },
}

impl RuleChain {
    pub fn insert(&self, rule: Vec<String>) -> FirewallChange {
        match self.clone() {
            Self::Iptables {
                needs_legacy,
                table,
                chain,
            } => {
                let program = if needs_legacy {
                    "iptables-legacy"
                } else {
                    "iptables"
                };
                FirewallChange::IptablesInsert {
                    program: program.into(),
                    table,
                    chain,
                    rule,
                }
            }
            Self::Nft { chain, before } => FirewallChange::NftInsert {
                chain,
                before,
                rule,
            },
        }
    }
}
