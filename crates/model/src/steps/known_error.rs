//! The remedy of a known error as a step.

use crate::{Step, Target};
use swarm_catalogue::{ErrorMatch, Node};

/// Turns the remedy of a catalogue row into a step for a node.
pub trait KnownRemedy {
    /// Where the remedy is applied, for an error that occurred on `node`.
    fn target(&self, node: impl Into<Target>) -> Target;

    /// The remedy as a step on this node, whatever node the row names.
    fn step_on(&self, node: impl Into<Target>) -> Step;

    /// The remedy as a step, for an error on this node.
    fn step(&self, node: impl Into<Target>) -> Step {
        self.step_on(self.target(node))
    }
}

impl KnownRemedy for ErrorMatch {
    fn target(&self, node: impl Into<Target>) -> Target {
        if self.row.on == Node::Manager {
            Target::AnyManager
        } else {
            node.into()
        }
    }

    fn step_on(&self, node: impl Into<Target>) -> Step {
        let commands = self
            .row
            .commands
            .iter()
            .map(|command| self.command(command));
        Step::manual(node, self.row.effect, self.remedy(), None)
            .with_commands(commands)
            .using(self.logged())
    }
}
