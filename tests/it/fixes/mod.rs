//! Remedies, what they cost, and how they are applied and undone.

mod connections;
mod data_node;
mod forecast;
pub(crate) mod harm;
mod remedies;
mod rollback;
mod side_effects;
mod step_order;
