//! The resource usage of a node's tasks, compared with their limits.

use crate::{ContainerId, GapReason};
use serde::{Deserialize, Serialize};
use std::net::IpAddr;

/// A task counts as throttled if that happens in at least this percentage of its busy periods.
const THROTTLED_PERCENT: u64 = 75;
/// The fewest throttled periods during the measurement that count as reaching the CPU limit.
const MIN_THROTTLED_PERIODS: u64 = 3;

/// The resource usage of one task.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Usage {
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
    /// Its processes; collected only if the user asks about this task, or a request fails.
    pub processes: Vec<Processes>,
    /// Its open TCP connections. Collected only together with `processes`.
    pub connections: Vec<Connections>,
    /// Why some of its limits could not be read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unread: Option<GapReason>,
}

/// A limit, and how close a task is to it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gauge {
    pub resource: Resource,
    pub used: u64,
    pub limit: u64,
    /// How often the kernel has enforced the limit since the task started. For the CPU, only during the measurement.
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
            Resource::Cpu => self.hits >= MIN_THROTTLED_PERIODS && self.used >= THROTTLED_PERCENT,
            // Memory counts only once a process was killed, which `was_reached` reports.
            Resource::Memory => false,
            // Being at the limit does no harm until the kernel has refused a new process.
            Resource::Processes => self.used >= self.limit && self.hits > 0,
            Resource::Files => self.used >= self.limit,
            Resource::Space(_) => {
                // A tmpfs counts as full at 98 %.
                let two_percent = self.limit / 50;
                self.used >= self.limit - two_percent
            }
        }
    }

    /// Whether the limit has held the task back at any time since it started.
    pub fn was_reached(&self) -> bool {
        match self.resource {
            Resource::Cpu => self.used >= THROTTLED_PERCENT,
            _ => self.hits > 0 || self.is_reached(),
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
    pub count: usize,
}
