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
    /// What is said instead where it is broken.
    pub failure: String,
    /// What was seen, or why nothing was.
    pub detail: String,
    /// The observations that decide it. There is at least one.
    pub observations: Vec<Observation>,
}

/// The words for a hop that holds, and for one that is broken.
#[derive(Clone, Debug)]
pub struct Statement {
    pub holds: String,
    pub fails: String,
}

/// For a name, and for a hop that is never broken.
impl<T: Into<String>> From<T> for Statement {
    fn from(text: T) -> Self {
        let holds = text.into();
        Self {
            fails: holds.clone(),
            holds,
        }
    }
}

impl Hop {
    /// The words that fit its state.
    pub fn text(&self) -> &str {
        if self.state == State::Broken {
            &self.failure
        } else {
            &self.what
        }
    }

    /// The hop that shows one observation.
    pub fn new(what: impl Into<Statement>, observation: Observation) -> Self {
        let (state, detail) = (observation.state, observation.evidence.clone());
        let Statement {
            holds: what,
            fails: failure,
        } = what.into();
        Self {
            state,
            what,
            failure,
            detail,
            observations: vec![observation],
        }
    }

    /// The hop that shows observations with the same state; `None` without any.
    pub fn summing_up(what: impl Into<Statement>, observations: Vec<Observation>) -> Option<Self> {
        let first = observations.first()?;
        let detail = if first.state != State::Holds || observations.len() == 1 {
            first.evidence.clone()
        } else if first.basis == Basis::Probe {
            format!("all {} probes succeed", observations.len())
        } else {
            observations
                .iter()
                .map(|fact| fact.evidence.as_str())
                .collect::<Vec<_>>()
                .join("; ")
        };
        let Statement {
            holds: what,
            fails: failure,
        } = what.into();
        Some(Self {
            state: first.state,
            what,
            failure,
            detail,
            observations,
        })
    }
}
