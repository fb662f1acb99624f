//! Verifies and reads the raft state of a manager on disk, and prepares a copy of it for a restore.

mod cipher;
mod log;
mod manager;
mod messages;
pub(super) mod node_key;
mod segment;
mod store;
mod tasks;
#[cfg(test)]
pub(super) mod tests;

pub(super) use cipher::RaftKeys;
pub(super) use log::Log;
pub(super) use manager::SavedManager;
pub(super) use store::{ObjectKind, Store};
pub(super) use tasks::{is_always_restarted, stop_grace_seconds};

use std::io;
use std::path::Path;

/// The error for malformed data.
pub(super) fn damaged(what: impl Into<String>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, what.into())
}

/// How often `docker swarm ca --rotate` has run, according to the state of a manager without autolock.
pub(super) fn forced_rotations(state: &Path) -> io::Result<u64> {
    let keys = node_key::raft_keys(&node_key::read(state)?)?;
    let store = Store::replay(&Log::read(state)?, &keys)?;
    Ok(store.root_ca.last_forced_rotation)
}

/// The data that tasks keep on the other managers, according to the state of a manager without autolock.
pub(super) fn data_on_other_managers(
    state: &Path,
) -> io::Result<Vec<swarm_forecast::StrandedData>> {
    let keys = node_key::raft_keys(&node_key::read(state)?)?;
    let log = Log::read(state)?;
    Ok(Store::replay(&log, &keys)?.data_on_managers_except(&log.owner.node_id))
}

/// The jobs that this manager has not completed, according to its state without autolock.
pub(super) fn unfinished_jobs(state: &Path) -> io::Result<Vec<String>> {
    let keys = node_key::raft_keys(&node_key::read(state)?)?;
    let log = Log::read(state)?;
    Ok(Store::replay(&log, &keys)?.unfinished_jobs(&log.owner.node_id))
}
