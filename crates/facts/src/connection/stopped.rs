//! Plain containers that served the swarm and no longer run.

use crate::Timestamp;
use serde::{Deserialize, Serialize};

/// The exit codes of a program that a signal has ended: 128 plus the number of the signal.
const ENDED_BY_SIGINT: i64 = 130;
const ENDED_BY_SIGKILL: i64 = 137;
const ENDED_BY_SIGTERM: i64 = 143;

/// A container outside any service that has exited, keeps restarting, or could not be started.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct StoppedContainer {
    pub name: String,
    pub image: String,
    /// The names of its networks.
    pub networks: Vec<String>,
    /// The TCP ports of the node that it publishes when it runs.
    pub ports: Vec<u16>,
    /// The host names that its labels ask Traefik to route to it.
    pub hosts: Vec<String>,
    /// When it exited.
    pub ended: Option<Timestamp>,
    pub exit_code: i64,
    /// Whether the kernel killed it for lack of memory.
    pub is_out_of_memory: bool,
    /// Whether the engine is about to start it again.
    pub is_restarting: bool,
    /// Whether it has a restart policy.
    pub restarts: bool,
    /// Why the engine could not start it.
    #[serde(rename = "Error")]
    pub start_error: String,
    /// Its last errors.
    pub errors: Vec<String>,
}

impl StoppedContainer {
    /// Whether the container failed, as opposed to being stopped with `docker stop`.
    pub fn has_failed(&self) -> bool {
        // `docker stop` sends SIGKILL after its timeout, but so does the kernel when memory runs out.
        let is_orderly = matches!(
            self.exit_code,
            0 | ENDED_BY_SIGINT | ENDED_BY_SIGKILL | ENDED_BY_SIGTERM
        );
        !is_orderly || self.is_out_of_memory || !self.start_error.is_empty()
    }
}
