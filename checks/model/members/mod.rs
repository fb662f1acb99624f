//! Managers, workers, their addresses and their joins.

pub(crate) mod join_evidence;
pub(crate) mod join_failure;
pub(crate) mod local_addresses;
pub(crate) mod managers;
pub(crate) mod moved_manager;
pub(crate) mod moved_worker;
pub(crate) mod node_entries;
pub(crate) mod refused_requests;
pub(crate) mod state_files;
