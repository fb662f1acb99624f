//! The model of causes: what has to hold, what that needs, and so which finding follows from which.
//!
//! A check names no other check. It says which conditions it shows to be broken, or explains; [`Condition::needs`] does the rest.

mod condition;
mod edges;
mod graph;

pub use condition::{Condition, Layer};
pub use edges::EDGES;
pub use graph::Graph;
pub use graph::possible_causes;

/// What the findings of a check say about conditions. Advice, and a fault that has no effect yet, say nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Role {
    /// The conditions that are seen to be broken. The reason may be another finding.
    pub shows: &'static [Condition],
    /// The conditions for whose failure the finding is itself the reason.
    pub explains: &'static [Condition],
    /// The further conditions that single findings name with [`crate::Finding::rests_on`], where their evidence points there.
    pub may_rest_on: &'static [Condition],
}

impl Role {
    /// The role of advice.
    pub const NONE: Self = Self { shows: &[], explains: &[], may_rest_on: &[] };

    /// The conditions that a finding says are broken.
    pub fn broken(self) -> impl Iterator<Item = Condition> {
        self.shows.iter().chain(self.explains).copied()
    }

    /// The layer of the lowest one.
    pub fn layer(self) -> Option<Layer> {
        self.broken().map(Condition::layer).min()
    }
}
