//! The hops of a node: the conditions of each layer, from the host to the overlays.

use super::{AnswerBuilder, State};
use swarm_facts::NodeName;
use swarm_model::conditions::Layer;
use swarm_model::{Condition, Severity, Subject};

const LAYERS: [(Layer, &str, &str); 5] = [
    (Layer::Host, "the host is healthy", "the host has a fault"),
    (Layer::Engine, "its engine runs", "its engine has a fault"),
    (Layer::Underlay, "the swarm ports are reachable", "a path to another node is broken"),
    (Layer::Control, "it takes part in the swarm", "its link to the swarm is broken"),
    (Layer::Data, "its overlay networks work", "its overlay networks are broken"),
];

impl AnswerBuilder<'_, '_> {
    pub(super) fn node(&mut self, node: &NodeName) {
        let is_examined = self.ctx.snapshot.hosts.iter().any(|host| host.name == *node);
        let errors = self.model.found.iter().filter(|finding| finding.severity == Severity::Error);
        let failing: Vec<&Subject> = errors.map(|finding| &finding.subject).collect();
        let subject = Subject::Node(node.clone());
        let is_asked = |place: &Subject| match place {
            // What this node sees of a failing one is about that one.
            Subject::Link { from, to } if from == node => !failing.contains(&&Subject::Node(to.clone())),
            _ => place.overlaps(&subject),
        };
        for (layer, holds, fails) in LAYERS {
            let what = statement!("{holds}", "{fails}");
            let mut conditions = Condition::ALL.to_vec();
            // A firewall rule shows at the port that it closes.
            conditions.retain(|condition| condition.layer() == layer && *condition != Condition::Firewall);
            let evaluation = self.model.evaluate(&conditions, &is_asked);
            if evaluation.deciding.is_empty() && !is_examined {
                self.hop_at(
                    conditions[0],
                    subject.clone(),
                    State::Unknown,
                    what.clone(),
                    format!("{node} was not examined"),
                );
            }
            self.present(what, evaluation);
        }
        // An error that none of these layers shows, such as tasks that do not start here.
        if let Some((_, summary)) =
            self.relate(|found| found.severity == Severity::Error && found.subject == subject)
            && self.answer.hops.iter().all(|hop| hop.state != State::Broken)
        {
            self.hop_at(
                Condition::Containers,
                subject.clone(),
                State::Broken,
                statement!("{node} works", "{node} has an error"),
                summary,
            );
        }
        if !is_examined {
            self.answer.elsewhere.insert(node.clone());
        }
    }
}
