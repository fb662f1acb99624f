//! Nodes that were to be examined and were not, as an incomplete check with the reason for each.

use std::fmt;
use std::time::Duration;
use swarm_diagnosis::judge::{Diagnosis, NOT_EXAMINED, Status, Verdict};
use swarm_diagnosis::matrix::Matrix;
use swarm_facts::{FactGroup, Gap, GapReason, NodeName, Source, Timestamp};
use swarm_model::Subject;

/// A node that was not examined, or the question whether all nodes are known.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Missing {
    /// The node, or `None` if the node list is missing.
    pub node: Option<NodeName>,
    /// How the node was asked, such as `ssh admin@192.0.2.2`.
    pub origin: String,
    /// Why the node was not examined.
    pub why: GapReason,
}

impl Missing {
    pub(super) fn node_list() -> Self {
        let what = "no manager sent a node list, so there may be more nodes than those that others remember";
        Self {
            node: None,
            origin: "GET /nodes".to_owned(),
            why: GapReason::Undecidable { what: what.into() },
        }
    }

    fn gap(&self) -> Gap {
        let source = Source {
            need: FactGroup::Info,
            artifact: String::new(),
            origin: self.origin.clone(),
        };
        Gap {
            source,
            why: self.why.clone(),
        }
    }

    fn subject(&self) -> Subject {
        self.node.clone().map_or(Subject::Cluster, Subject::Node)
    }

    /// An empty matrix for the node, which gives the reason.
    pub fn matrix(&self) -> Matrix {
        Matrix {
            host: self.subject().to_string().as_str().into(),
            taken: Timestamp::now(),
            took_ms: 0,
            listened_ms: None,
            peers: Vec::new(),
            why: Some(format!("not examined: {}", self.why)),
        }
    }
}

impl fmt::Display for Missing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {} ({})", self.subject(), self.why, self.origin)
    }
}

/// Adds the verdict on whether all nodes were examined. It comes first, and an unknown fails the run unless the policy
/// allows it.
pub fn report(diagnosis: &mut Diagnosis, missing: &[Missing]) {
    let verdict = Verdict {
        check: NOT_EXAMINED.into(),
        title: "a node of the swarm was not examined".into(),
        healthy: "every node of the swarm was examined".into(),
        status: if missing.is_empty() {
            Status::Healthy
        } else {
            Status::Unknown
        },
        unknown: missing
            .iter()
            .map(|node| (node.subject(), node.gap()))
            .collect(),
        took: Duration::ZERO,
    };
    diagnosis.verdicts.insert(0, verdict);

    // Some remedies advise `--all-nodes`, which the user has just tried.
    let unreached: Vec<NodeName> = missing
        .iter()
        .filter_map(|missing| missing.node.clone())
        .collect();
    for cause in &mut diagnosis.findings {
        swarm_model::remedies::after_all_nodes::replace_hint(&mut cause.finding, &unreached);
    }
}
