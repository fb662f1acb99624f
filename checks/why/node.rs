//! The hops of a node: its layers, from the host to the overlays.

use super::{Asking, State};
use crate::Subject;
use crate::conditions::Layer;
use facts::NodeName;

impl Asking<'_, '_> {
    pub(super) fn node(&mut self, node: &NodeName) {
        let is_examined = self.view.snapshot.hosts.iter().any(|host| host.name == *node);
        let subject = Subject::Node(node.clone());
        for (layer, what) in [
            (Layer::Host, "the host is healthy"),
            (Layer::Engine, "its engine runs"),
            (Layer::Underlay, "the swarm ports are reachable"),
            (Layer::Control, "it takes part in the swarm"),
            (Layer::Data, "its overlay networks work"),
        ] {
            self.of_conditions(what, |it| it.layer() == layer, |finding| finding.affected_by(&subject));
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
