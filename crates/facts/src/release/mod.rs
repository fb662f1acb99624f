//! Makes the [plan](crate::plan) of a release. Begin with [`Draft`].

mod comparison;
mod draft;
mod entrances;
mod spec;
mod stack_name;
mod stored;
#[cfg(test)]
mod tests;

pub use draft::{Deployed, Draft, Tags};
pub use stack_name::{DeployedService, fitting_stacks};
pub(crate) use stored::stack_with_plan;
