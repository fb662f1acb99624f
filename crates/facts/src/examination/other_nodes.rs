//! Which other nodes a run has tried to examine. Its bundle keeps that, so that it gives the same answer later.

use crate::{GapReason, NodeName};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OtherNodes {
    /// Whether the user has asked for all nodes. Otherwise the run has gone only to those at which a finding pointed.
    pub are_all_asked: bool,
    /// How many hosts it has examined.
    pub examined: usize,
    pub missing: Vec<Missing>,
}

/// A node that was not examined, or the question whether all nodes are known.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Missing {
    /// The node, or `None` if the node list is missing.
    pub node: Option<NodeName>,
    /// How the node was asked, such as `ssh admin@192.0.2.2`.
    pub origin: String,
    pub why: GapReason,
}

impl Missing {
    pub fn node_list() -> Self {
        let what = "no manager sent a node list, so there may be more nodes than those that others remember";
        Self {
            node: None,
            origin: "GET /nodes".to_owned(),
            why: GapReason::Undecidable { what: what.into() },
        }
    }

    /// The name of the node, as a report shows it.
    pub fn name(&self) -> &str {
        self.node.as_ref().map_or("the swarm", NodeName::as_str)
    }
}

impl std::fmt::Display for Missing {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}: {} ({})", self.name(), self.why, self.origin)
    }
}
