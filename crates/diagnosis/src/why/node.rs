//! Answers `why NODE` with one line (a *hop*) for each layer, from the host to the overlays.

use super::AnswerBuilder;
use swarm_facts::NodeName;
use swarm_model::conditions::Layer;
use swarm_model::conditions::observe::Observer;
use swarm_model::vitals::{Component, Health};
use swarm_model::{Condition, Severity, Subject};

/// Each layer, with the wording of its hop if it holds and if it fails.
const LAYERS: [(Layer, &str, &str); 5] = [
    (Layer::Host, "the host is healthy", "the host has a fault"),
    (Layer::Engine, "its engine runs", "its engine has a fault"),
    (
        Layer::Underlay,
        "the swarm ports are reachable",
        "a path to another node is broken",
    ),
    (
        Layer::Control,
        "it takes part in the swarm",
        "its link to the swarm is broken",
    ),
    (
        Layer::Data,
        "its overlay networks work",
        "its overlay networks are broken",
    ),
];

impl AnswerBuilder<'_, '_> {
    pub(super) fn show_node(&mut self, node: &NodeName) {
        let is_examined = self
            .ctx
            .snapshot
            .hosts
            .iter()
            .any(|host| host.name == *node);

        let errors = self
            .model
            .found
            .iter()
            .filter(|finding| finding.severity == Severity::Error);
        let failing: Vec<&Subject> = errors.map(|finding| &finding.subject).collect();
        let subject = Subject::Node(node.clone());
        let concerns_node = |place: &Subject| match place {
            // A broken link to a failing node is that node's problem, not this one's.
            Subject::Link { from, to } if from == node => {
                !failing.contains(&&Subject::Node(to.clone()))
            }
            _ => place.overlaps(&subject),
        };

        let observer = Observer::of_swarm(self.ctx.snapshot);
        for (layer, holds, fails) in LAYERS {
            let what = statement!("{holds}", "{fails}");
            let mut conditions = Condition::ALL.to_vec();
            // A firewall rule already shows as the port that it closes, so leave it out.
            conditions.retain(|condition| {
                condition.layer() == layer && *condition != Condition::Firewall
            });
            let evaluation = self.model.evaluate(&conditions, &concerns_node);
            // A layer without observations is left out, unless that is because the node was not examined.
            if evaluation.deciding.is_empty() && !is_examined {
                self.show(what.clone(), observer.not_examined(conditions[0], node));
            }
            self.show_evaluation(what, evaluation);
        }

        self.show_other_node_errors(node);
        if !is_examined {
            self.answer.elsewhere.insert(node.clone());
        }
    }

    /// Shows a failure that none of the layers shows, such as tasks that do not start on the node.
    fn show_other_node_errors(&mut self, node: &NodeName) {
        let subject = Subject::Node(node.clone());
        let error = self
            .attach_findings(|found| found.severity == Severity::Error && found.subject == subject);
        if let Some(error) = error
            && !self.has_broken_hop()
        {
            let seen = self
                .model
                .reported_by(error, Condition::Containers, subject.clone());
            self.show(statement!("{node} works", "{node} has an error"), seen);
        }

        // Without any error, the node may still have been measured as starting or broken.
        let vital = self
            .vitals
            .get(&Component::Node(node.clone()))
            .filter(|vital| matches!(vital.health, Health::Starting | Health::Broken));
        if let Some(vital) = vital
            && !self.has_broken_hop()
        {
            self.attach_findings(|finding| vital.is_explained_by(finding));
            self.show_vital(vital);
        }
    }
}
