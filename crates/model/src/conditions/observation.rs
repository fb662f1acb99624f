//! What is known about one condition for one subject.

use super::Condition;
use crate::Subject;
use swarm_facts::{NodeName, Timestamp};

/// Whether a condition holds, from the best to the worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum State {
    Holds,
    /// Nothing shows whether the condition holds.
    Unknown,
    Broken,
}

/// The state of a condition for a subject, and how we know it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Observation {
    pub condition: Condition,
    pub subject: Subject,
    /// The address, port or network that was observed, if the subject has several.
    pub object: Option<String>,
    pub state: State,
    pub basis: Basis,
    /// What was seen, or why nothing was.
    pub evidence: String,
    /// The node from which it was seen.
    pub vantage: NodeName,
    /// When it was seen, or logged.
    pub at: Timestamp,
}

impl Observation {
    /// Narrows the observation to one address, port or network of its subject.
    pub fn about(self, object: impl ToString) -> Self {
        Self {
            object: Some(object.to_string()),
            ..self
        }
    }

    /// Downgrades `Broken` to `Unknown`, for a failure that may not matter.
    pub fn in_doubt(self) -> Self {
        Self {
            state: self.state.min(State::Unknown),
            ..self
        }
    }
}

/// Where an observation comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Basis {
    /// The engine or the kernel reports it.
    Fact,
    /// We sent packets.
    Probe,
    /// A check reports it.
    Finding,
    /// A check of the condition could not complete.
    Gap { needs_root: bool },
}
