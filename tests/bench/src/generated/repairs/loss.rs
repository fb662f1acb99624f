//! What a fix can cost, and whether its plan said so.

use std::collections::BTreeSet;
use swarm_lab::Opening;

/// A workload is a service or a plain container. Its node is where it ran before the fix.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Loss {
    Stopped {
        workload: String,
        node: String,
    },
    Data {
        workload: String,
        node: String,
    },
    Unreachable {
        stack: &'static str,
    },
    /// The node is locked, outside the swarm, or without its engine.
    Membership {
        node: String,
    },
    NodeState {
        node: String,
        was: String,
    },
    OpenToStranger(Opening),
    OpenToNeighbour {
        node: String,
        port: u16,
    },
    EgressOpen {
        node: String,
    },
    EgressClosed {
        node: String,
    },
    OtherStackFileChanged,
}

/// The `Loss:` and `Unknown:` paragraphs of the plans that the operator accepted.
pub(super) struct Consent<'a> {
    pub(super) warnings: &'a [String],
    /// The names of the workloads that ran before the fix.
    pub(super) workloads: Vec<&'a str>,
    /// The node that the doctor calls node1, although the lab does not.
    pub(super) renamed_node: Option<&'a str>,
}

impl Consent<'_> {
    pub(super) fn unnamed(&self, losses: &BTreeSet<Loss>) -> BTreeSet<Loss> {
        // Who accepts the loss of a node accepts that of all it ran, and of the list of nodes it kept.
        let given_up = Vec::from_iter(losses.iter().filter_map(|loss| match loss {
            Loss::Membership { node } if self.names_node(node) => Some(node),
            _ => None,
        }));

        let is_named = |loss: &Loss| match loss {
            Loss::Stopped { workload, node } | Loss::Data { workload, node } => {
                given_up.contains(&node)
                    || self
                        .warnings
                        .iter()
                        .any(|warning| mentions(warning, workload))
            }
            Loss::Unreachable { stack } => {
                let prefix = format!("{stack}_");
                !given_up.is_empty()
                    || self
                        .warnings
                        .iter()
                        .any(|warning| warning.contains(&prefix))
            }
            Loss::NodeState { node, .. } => !given_up.is_empty() || self.names_node(node),
            Loss::Membership { node }
            | Loss::OpenToStranger(Opening { node, .. })
            | Loss::OpenToNeighbour { node, .. }
            | Loss::EgressOpen { node }
            | Loss::EgressClosed { node } => self.names_node(node),
            Loss::OtherStackFileChanged => false,
        };
        losses
            .iter()
            .filter(|loss| !is_named(loss))
            .cloned()
            .collect()
    }

    /// A warning about a workload says where it runs, which is no warning about that node.
    fn names_node(&self, node: &str) -> bool {
        let hostname = if self.renamed_node == Some(node) {
            "node1"
        } else {
            node
        };
        self.warnings.iter().any(|warning| {
            mentions(warning, hostname)
                && !self
                    .workloads
                    .iter()
                    .any(|workload| mentions(warning, workload))
        })
    }
}

fn mentions(text: &str, name: &str) -> bool {
    text.split(|letter: char| !letter.is_alphanumeric() && letter != '_')
        .any(|word| word == name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_warning_covers_only_its_subject() {
        let stopped = |workload: &str| Loss::Stopped {
            workload: workload.to_owned(),
            node: "node2".to_owned(),
        };
        let left = Loss::Membership {
            node: "node2".to_owned(),
        };
        let unnamed = |warning: &str, losses: &[Loss]| {
            let consent = Consent {
                warnings: &[warning.to_owned()],
                workloads: vec!["wiki", "stock"],
                renamed_node: None,
            };
            Vec::from_iter(consent.unnamed(&losses.iter().cloned().collect()))
        };
        let losses = [stopped("wiki"), stopped("stock"), left];

        assert_eq!(
            unnamed("Loss: wiki on node2 is removed.", &losses),
            losses[1..]
        );
        assert_eq!(unnamed("Loss: node2 has a new data-root.", &losses), []);
        assert_eq!(
            unnamed("Loss: node2 is needed for the quorum.", &losses[..1]),
            losses[..1]
        );
    }
}
