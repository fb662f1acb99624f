//! The swarm as a whole: its nodes, services and tasks, and how a node joins it.

pub mod hidden;
pub mod join;
pub mod join_progress;
pub mod panel;
pub mod raft_frame;
pub mod service;
pub(crate) mod states;
pub mod swarm;
pub mod versions;
