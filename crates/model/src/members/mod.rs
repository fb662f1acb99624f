//! Managers, workers, their addresses and their joins.

pub mod departure;
pub mod identity;
pub mod join_evidence;
pub mod join_failure;
pub mod managers;
pub mod moved_host;
pub mod moved_manager;
pub mod moved_worker;
pub mod node_entries;
pub mod refused_requests;
pub mod state_files;
pub mod stranded;
