//! One line in the answer of `swarm-doctor why`.

use super::evaluate::subjects_and_nodes;
use super::{Basis, Observation, State};
use crate::Finding;

/// One thing that has to hold. Other crates can make one only from an observation.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Hop {
    pub state: State,
    /// The statement to show unless the hop is broken.
    pub what: String,
    /// The statement to show if the hop is broken.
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

/// Uses one text for both states. This suits a name, or a hop that is never broken.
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
    /// The statement that matches the state.
    pub fn text(&self) -> &str {
        if self.state == State::Broken {
            &self.failure
        } else {
            &self.what
        }
    }

    /// Whether nothing but this finding shows that the hop is broken.
    #[doc(hidden)]
    pub fn is_broken_by(&self, finding: &Finding) -> bool {
        self.observations.first().is_some_and(|first| {
            first.basis == Basis::Finding
                && first.state == State::Broken
                && finding.broken().any(|broken| broken == first.condition)
                && subjects_and_nodes(finding).any(|place| place == first.subject)
        })
    }

    /// The hop that shows one observation.
    pub fn new(what: impl Into<Statement>, observation: Observation) -> Self {
        let statement = what.into();
        Self {
            state: observation.state,
            what: statement.holds,
            failure: statement.fails,
            detail: observation.evidence.clone(),
            observations: vec![observation],
        }
    }

    /// Summarizes observations that have the same state. Returns `None` if there are none.
    pub fn summing_up(what: impl Into<Statement>, observations: Vec<Observation>) -> Option<Self> {
        let first = observations.first()?;
        // One piece of evidence is enough to show that a hop is broken or unknown. If the hop holds, all of them are summed up.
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

        let statement = what.into();
        Some(Self {
            state: first.state,
            what: statement.holds,
            failure: statement.fails,
            detail,
            observations,
        })
    }
}
