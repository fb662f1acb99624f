//! Remedies that several checks propose.

pub(crate) mod app_address;
pub(crate) mod ask_manager;
pub(crate) mod forget_flows;
pub(crate) mod host_entry;
pub(crate) mod host_mode;
pub(crate) mod init_flags;
pub(crate) mod join_token;
pub(crate) mod larger_subnet;
pub(crate) mod leave_swarm;
pub(crate) mod rejoin;
pub(crate) mod remove_network;
pub(crate) mod remove_node;
pub(crate) mod remove_service;
pub(crate) mod restore_address;
pub(crate) mod retry_join;
pub(crate) mod state_files;
pub(crate) mod unmanage;

/// The command that saves the state of a manager before a step that may lose it.
pub(crate) const BACKUP: &str = "swarm-doctor backup";
