//! What is known about one condition for one subject.

use super::Condition;
use crate::Subject;
use swarm_facts::{NodeName, Timestamp};

/// Whether a condition holds, from the best to the worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum State {
    /// It was seen to hold.
    Holds,
    /// It was not seen.
    Unknown,
    /// It was seen to be broken.
    Broken,
}

/// The state of a condition for a subject, and how we know it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Observation {
    pub condition: Condition,
    pub subject: Subject,
    pub state: State,
    pub basis: Basis,
    /// What was seen, or why nothing was.
    pub evidence: String,
    /// The node from which it was seen.
    pub vantage: NodeName,
    /// When it was seen, or logged.
    pub at: Timestamp,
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
