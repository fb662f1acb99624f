//! `demo NAME --fix`: the real plan, forecast and dialogue, on a recording.

use crate::consent::Permission;
use crate::session::{Session, Stage};
use crate::system::replay::Replay;
use crate::{Ended, Interrupts, Level};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use swarm_checks::forecast::StrandedData;
use swarm_diagnosis::policy::Policy;
use swarm_facts::bundle::Bundle;
use swarm_facts::join::TlsHandshake;
use swarm_options::Run;
use swarm_terminal::Console;
use swarm_terminal::error::ExpectedError;

/// A real repair of one node, as the tests in `tests/troubles` record it.
pub struct Recording {
    /// The facts while the fault was there.
    pub before: Bundle,
    /// The facts once a client had seen it work again.
    pub after: Bundle,
    /// What a plan reads beyond the facts, from before the repair.
    pub host: HostRecord,
}

/// What a plan reads, and a bundle lacks.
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
    /// How often the root CA was rotated, by the raft log.
    pub forced_rotations: Option<u64>,
    /// The data on other managers, by the raft log.
    pub stranded_data: Option<Vec<StrandedData>>,
}

impl HostRecord {
    /// Reads what [`Self::to_bytes`] has written.
    ///
    /// # Errors
    /// If it is no compressed JSON of this shape.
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

/// Talks about the recorded fault, and judges the facts from after its repair. If it `agrees`, nobody is asked.
///
/// # Errors
/// If it is interrupted.
pub async fn replay(
    recording: Recording,
    agrees: bool,
    console: &Console,
) -> Result<Ended, ExpectedError> {
    let replay = Replay::new(recording, agrees);
    let (run, policy, interrupts) = (Run::default(), Policy::default(), Interrupts::default());

    let session = Session {
        run: run.clone(),
        fixing: &run.fixing,
        permission: Permission {
            yes: false,
            level: Some(Level::Destructive),
            confirm: &[],
        },
        only: None,
        forces_cluster: false,
        stage: Stage::Recorded(&replay),
        policy: &policy,
        console,
        interrupts: interrupts.clone(),
        may_offer_ssh: false,
        stack_file: None,
        state: OnceCell::new(),
        unlock_key: OnceCell::new(),
    };
    let ended = interrupts.during(Box::pin(session.replay(&replay))).await;
    ended.map_err(|error| ExpectedError::usage(error.to_string()))?
}
