//! How much a fix may affect.

pub use crate::cli::Level;
use checks::{Risk, Step};

impl Level {
    /// The level of one step.
    pub fn of(step: &Step) -> Self {
        match step.effect().risk() {
            // What a person decides is never applied, so it needs no consent.
            Risk::Safe | Risk::Manual => Self::Safe,
            Risk::Disruptive => Self::Disruptive,
            Risk::Destructive => Self::Destructive,
        }
    }
}
