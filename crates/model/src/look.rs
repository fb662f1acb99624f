//! What a run can look at beyond its first facts. A doubt names such a look, and never an option of the command line.

use crate::Str;
use serde::Serialize;
use swarm_facts::NodeName;

/// Facts that a run collects only if something calls for them.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(tag = "look", content = "node", rename_all = "kebab-case")]
pub enum Look {
    /// A capture of the engine's own gossip.
    Gossip,
    /// Requests that wait for a site which has not answered at once.
    SlowSites,
    /// The facts of this other node.
    Node(NodeName),
    /// The facts of a manager.
    Manager,
    /// The facts of all other nodes.
    AllNodes,
}

/// A look that a run has not taken.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Wanted {
    #[serde(flatten)]
    pub look: Look,
    /// The check whose finding or doubt it may settle. `None` if nothing points there, and it would only show more of the swarm.
    pub check: Option<Str>,
}

impl Look {
    /// Whether it needs a login on another node.
    pub fn is_on_other_node(&self) -> bool {
        matches!(self, Self::Node(_) | Self::Manager | Self::AllNodes)
    }

    /// How a user asks for it.
    pub fn advice(&self) -> &'static str {
        match self {
            Self::Gossip => "add --listen 1m",
            Self::SlowSites => "add --sites",
            Self::Node(_) | Self::Manager | Self::AllNodes => "add --all-nodes",
        }
    }
}

/// What is looked at, as the subject of a sentence.
impl std::fmt::Display for Look {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Gossip => "a capture of gossip",
            Self::SlowSites => "a longer wait for the sites",
            Self::Node(name) => name.as_str(),
            Self::Manager => "a manager",
            Self::AllNodes => "the other nodes",
        })
    }
}
