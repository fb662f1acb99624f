//! One line in the answer to a question.

use super::{Basis, Observation, State};

/// One thing that has to hold. Other crates can make one only from an observation.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Hop {
    /// Whether it does.
    pub state: State,
    /// What, as a statement.
    pub what: String,
    /// What was seen, or why nothing was.
    pub detail: String,
    /// The observations that decide it. There is at least one.
    pub observations: Vec<Observation>,
}

impl Hop {
    /// The hop that shows one observation.
    pub fn new(what: impl Into<String>, observation: Observation) -> Self {
        let (state, detail) = (observation.state, observation.evidence.clone());
        Self { state, what: what.into(), detail, observations: vec![observation] }
    }

    /// The hop that shows observations with the same state; `None` without any.
    pub fn summing_up(what: impl Into<String>, observations: Vec<Observation>) -> Option<Self> {
        let first = observations.first()?;
        let detail = if first.state != State::Holds || observations.len() == 1 {
            first.evidence.clone()
        } else if first.basis == Basis::Probe {
            format!("all {} probes succeed", observations.len())
        } else {
            observations.iter().map(|fact| fact.evidence.as_str()).collect::<Vec<_>>().join("; ")
        };
        Some(Self { state: first.state, what: what.into(), detail, observations })
    }
}
