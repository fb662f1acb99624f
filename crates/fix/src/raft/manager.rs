//! Reads and verifies everything that a restore needs from the state of a manager.

use super::{Log, RaftKeys, Store, damaged, node_key};
use std::path::Path;
use std::{fs, io};
use swarm_facts::swarm::Certificate;

/// A manager that can be restored.
pub(crate) struct SavedManager {
    pub(crate) cluster_id: String,
    /// The log, with all entries marked as committed.
    pub(crate) log: Log,
    pub(crate) keys: RaftKeys,
    /// The decrypted content of the log. `None` in FIPS mode, whose cipher is not supported.
    pub(crate) store: Option<Store>,
}

impl SavedManager {
    /// `key_file` is the content of swarm-node.key without autolock.
    pub(crate) fn read(state: &Path, key_file: &[u8]) -> io::Result<Self> {
        // The root certificate is read only to verify it.
        read_certificate(state, "swarm-root-ca.crt")?;
        // The organisation in a node's certificate is the ID of its swarm.
        let cluster_id = read_certificate(state, "swarm-node.crt")?.organisation;
        let keys = node_key::raft_keys(key_file)?;

        let mut log = Log::read(state)?;
        log.commit_all();
        let store = match Store::replay(&log, &keys) {
            Err(error) if error.kind() == io::ErrorKind::Unsupported => None,
            store => Some(store?),
        };
        if let Some(store) = &store
            && !store.managers.contains_key(&log.owner.raft_id)
        {
            return Err(damaged(
                "the raft log does not list its own node as a manager",
            ));
        }

        Ok(Self {
            cluster_id,
            log,
            keys,
            store,
        })
    }
}

fn read_certificate(state: &Path, name: &str) -> io::Result<Certificate> {
    let pem = fs::read(state.join("certificates").join(name))
        .map_err(|error| damaged(format!("{name}: {error}")))?;
    swarm_facts::parse::certificate_of_pem(&pem).map_err(|why| damaged(format!("{name}: {why}")))
}
