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

/// The store of a manager, and its node ID. With autolock, that needs the unlock key.
fn read_store(state: &Path, unlock_key: Option<&str>) -> io::Result<(Store, String)> {
    let file = node_key::read(state)?;
    let decrypted = unlock_key.and_then(|key| node_key::decrypt(&file, key));
    let keys = node_key::raft_keys(decrypted.as_ref().map_or(&file, |text| text.as_bytes()))?;
    let log = Log::read(state)?;
    Ok((Store::replay(&log, &keys)?, log.owner.node_id))
}

/// How often `docker swarm ca --rotate` has run, according to the state of a manager without autolock.
pub(super) fn forced_rotations(state: &Path) -> io::Result<u64> {
    let (store, _) = read_store(state, None)?;
    Ok(store.root_ca.last_forced_rotation)
}

/// The data that tasks keep on the other managers, according to the state of a manager without autolock.
pub(super) fn data_on_other_managers(
    state: &Path,
) -> io::Result<Vec<swarm_forecast::StrandedData>> {
    let (store, own_id) = read_store(state, None)?;
    Ok(store.data_on_managers_except(&own_id))
}

/// What is at stake when this manager gets its tasks again, according to its state.
pub(super) fn impacts_of_return(
    state: &Path,
    unlock_key: Option<&str>,
) -> io::Result<Vec<swarm_forecast::Impact>> {
    let (store, own_id) = read_store(state, unlock_key)?;
    Ok(store.impacts_of_return(&own_id))
}
