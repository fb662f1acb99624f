//! The hops of a node: its layers, from the host to the overlays.

use super::{Asking, State};
use crate::conditions::Layer;
use crate::{Condition, Finding, Severity, Subject};
use facts::NodeName;

impl Asking<'_, '_> {
    pub(super) fn node(&mut self, node: &NodeName) {
        let is_examined = self.view.snapshot.hosts.iter().any(|host| host.name == *node);
        let found = self.found;
        // What this node sees of another one is about that one.
        let is_about = |finding: &Finding| match &finding.subject {
            Subject::Link { from, to } => {
                to == node
                    || (from == node
                        && !found.iter().any(|it| {
                            it.subject == Subject::Node(to.clone()) && it.severity == Severity::Error
                        }))
            }
            _ => finding.affected_by(&Subject::Node(node.clone())),
        };
        for (layer, what) in [
            (Layer::Host, "the host is healthy"),
            (Layer::Engine, "its engine runs"),
            (Layer::Underlay, "the swarm ports are reachable"),
            (Layer::Control, "it takes part in the swarm"),
            (Layer::Data, "its overlay networks work"),
        ] {
            self.of_conditions(what, |it| it.layer() == layer && it != Condition::Firewall, is_about);
            // Probes and the node list show the upper layers from here.
            let unseen = self
                .answer
                .hops
                .last_mut()
                .filter(|hop| hop.state == State::Holds && !is_examined && layer <= Layer::Engine);
            if let Some(hop) = unseen {
                (hop.state, hop.detail) = (State::Unknown, format!("{node} was not examined"));
                self.answer.elsewhere.insert(node.clone());
            }
        }
    }
}
