//! What the tasks of a node use, beside their limits.

use crate::{ContainerId, GapReason};
use serde::{Deserialize, Serialize};
use std::net::IpAddr;

/// The use of one task.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Usage {
    /// Its container.
    pub container: ContainerId,
    /// The name of its service.
    pub service: String,
    /// One for each resource that has a limit.
    pub gauges: Vec<Gauge>,
    /// Its processes that a signal has stopped.
    pub stopped: Vec<u32>,
    /// Whether the kernel is dropping new connections because the program does not accept them fast enough.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_overloaded: bool,
    /// Its processes; only where the user asks about it, or a request fails.
    pub processes: Vec<Processes>,
    /// Its open TCP connections, on the same terms.
    pub connections: Vec<Connections>,
    /// Why some of its limits could not be read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unread: Option<GapReason>,
}

/// A limit, and how close a task is to it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gauge {
    /// What is limited.
    pub resource: Resource,
    /// The amount in use.
    pub used: u64,
    /// The limit.
    pub limit: u64,
    /// How often the kernel has enforced it: since the task started, or for the CPU while it was watched.
    pub hits: u64,
}

/// What a task can run out of.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Resource {
    /// The limit is in thousandths of a CPU. The use is the percentage of its busy periods in which it was throttled.
    Cpu,
    /// Bytes, without the page cache. A hit is a process that was killed.
    Memory,
    /// Processes and threads.
    Processes,
    /// The descriptors of the process that is closest to its limit.
    Files,
    /// Bytes in the tmpfs at this path.
    Space(String),
}

impl Gauge {
    /// Whether the limit holds the task back now.
    pub fn is_reached(&self) -> bool {
        match self.resource {
            Resource::Cpu => self.hits >= 3 && self.used >= 75,
            Resource::Memory => false,
            Resource::Processes => self.used >= self.limit && self.hits > 0,
            Resource::Files => self.used >= self.limit,
            Resource::Space(_) => self.used >= self.limit - self.limit / 50,
        }
    }

    /// Whether it has done so since the task started.
    pub fn was_reached(&self) -> bool {
        self.is_reached()
            || if self.resource == Resource::Cpu {
                self.used >= 75
            } else {
                self.hits > 0
            }
    }
}

/// Processes with the same name and state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Processes {
    /// The name of the program, or the title that it has given itself. Never its arguments.
    pub line: String,
    /// The state as `ps` prints it.
    pub state: char,
    /// How many there are.
    pub count: usize,
}

/// The connections between a task and one address.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Connections {
    /// The other end.
    pub peer: IpAddr,
    /// The port of the server.
    pub port: u16,
    /// Whether the task is the server.
    pub is_inbound: bool,
    /// How many there are.
    pub count: usize,
}
