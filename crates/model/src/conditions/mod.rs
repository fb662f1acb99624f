//! The model of causes: what has to hold, what that needs, and so which finding follows from which.
//!
//! A check names no other check. It says which conditions it shows to be broken, or explains; [`Condition::needs`] does the rest.

mod condition;
mod dependencies;
mod edges;
mod evaluate;
mod hop;
mod impact;
mod observation;
pub mod observe;
mod roots;
mod spread;

pub use condition::{Condition, Layer};
pub use edges::EDGES;
pub use evaluate::{ConditionModel, Evaluation};
pub use hop::{Hop, Statement};
pub use observation::{Basis, Observation, State};
pub use roots::Cause;
pub use spread::{condition_of_flow, possible_causes};

/// How the findings of a check relate to conditions. All lists are empty for advice, and for a fault without an effect yet.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CausalLinks {
    /// The conditions that are seen to be broken. The reason may be another finding.
    pub shows: &'static [Condition],
    /// The conditions for whose failure the finding is itself the reason.
    pub explains: &'static [Condition],
    /// Further conditions that an individual finding may name as its cause, with [`crate::Finding::rests_on`].
    pub may_rest_on: &'static [Condition],
}

impl CausalLinks {
    /// The role of advice.
    pub const NONE: Self = Self {
        shows: &[],
        explains: &[],
        may_rest_on: &[],
    };

    /// The role of a symptom.
    pub const fn showing(shows: &'static [Condition]) -> Self {
        Self {
            shows,
            ..Self::NONE
        }
    }

    /// The conditions that a finding says are broken.
    pub fn broken(self) -> impl Iterator<Item = Condition> {
        self.shows.iter().chain(self.explains).copied()
    }

    /// Whether findings with this role can follow from those of `cause`, if the conditions between them are unknown.
    pub fn can_follow_from(self, cause: Self) -> bool {
        let explains_what_is_shown = cause
            .explains
            .iter()
            .any(|explained| self.shows.contains(explained));
        if explains_what_is_shown {
            return true;
        }

        // Mark all that the shown conditions need, directly or indirectly.
        let mut is_needed = [false; Condition::ALL.len()];
        let mut unvisited = self.shows.to_vec();
        while let Some(condition) = unvisited.pop() {
            for &need in condition.needs() {
                if !is_needed[need as usize] {
                    is_needed[need as usize] = true;
                    unvisited.push(need);
                }
            }
        }

        cause
            .broken()
            .any(|condition| is_needed[condition as usize])
    }

    /// The lowest layer with a broken condition.
    pub fn layer(self) -> Option<Layer> {
        self.broken().map(Condition::layer).min()
    }
}
