//! The snapshot of one run, and the facts that depend on how the run was started.

pub mod detail;
pub mod other_nodes;
pub mod own_service;
pub(crate) mod peers;
pub mod program;
pub(crate) mod schema;
pub(crate) mod snapshot;
pub(crate) mod vantage;
