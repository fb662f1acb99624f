//! The recording of a real repair, which `demo NAME --fix` plays back.

use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use swarm_facts::bundle::Bundle;
use swarm_facts::join::TlsHandshake;
use swarm_forecast::{Impact, StrandedData};

/// A real repair of one node, as the tests in `tests/troubles` record it.
pub struct Recording {
    /// The facts while the fault was there.
    pub before: Bundle,
    /// The facts after the repair, once a client had seen the swarm work again.
    pub after: Bundle,
    /// Further state of the host from before the repair.
    pub host: HostRecord,
}

/// The state that planning reads and a bundle lacks.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub struct HostRecord {
    /// Answers of the engine, by the path of their request.
    pub answers: BTreeMap<String, Value>,
    /// Files with their content.
    pub files: BTreeMap<PathBuf, Vec<u8>>,
    /// The token with which the node has joined again.
    pub token: Option<String>,
    /// The answers of managers to a TLS handshake.
    pub greetings: BTreeMap<SocketAddr, TlsHandshake>,
    /// How often the root CA was rotated, according to the raft log.
    pub forced_rotations: Option<u64>,
    /// What is at stake when the node gets its tasks again, according to the raft log.
    #[serde(default)]
    pub impacts_of_return: Vec<Impact>,
    /// The data on other managers, according to the raft log.
    pub stranded_data: Option<Vec<StrandedData>>,
}

impl HostRecord {
    /// Reads what [`Self::to_bytes`] has written.
    ///
    /// # Errors
    /// If the bytes are not compressed JSON of this shape.
    pub fn from_bytes(bytes: &[u8]) -> io::Result<Self> {
        Ok(serde_json::from_slice(&zstd::decode_all(bytes)?)?)
    }

    /// The record as compressed JSON.
    ///
    /// # Errors
    /// If a path is not UTF-8.
    pub fn to_bytes(&self) -> io::Result<Vec<u8>> {
        zstd::encode_all(
            serde_json::to_vec(self)?.as_slice(),
            zstd::DEFAULT_COMPRESSION_LEVEL,
        )
    }
}
