//! Log lines of the engine, of systemd about its units, and of the kernel.

pub use swarm_rows::has_part;

use crate::{Gap, Sourced};
use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::net::SocketAddr;

/// The first words of `Bulk sync to node 65de0ea72bfb timed out`, with which gossip reports an unanswered table exchange.
pub const BULK_SYNC: &str = "Bulk sync to node";

/// Log lines in chronological order, and the places where lines are known to be missing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Log {
    /// The lines that concern the engine.
    pub lines: Vec<Line>,
    /// Where lines are known to be missing.
    pub lost: Vec<LostLines>,
    /// The time of its last line, if it is a copy: the state may have changed since. `None` for the log of a running host,
    /// which is complete up to the time of collection.
    #[serde(default)]
    pub ends: Option<Timestamp>,
    /// How much of the host's log it is.
    #[serde(skip)]
    pub extent: Extent,
}

/// How much of a log is known.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Extent {
    /// It was read from the host.
    #[default]
    Whole,
    /// The user pasted these lines. Their timestamps give their order, but may be incomplete or missing.
    Pasted,
    /// The user asks about a single message, so its frequency is unknown.
    OneMessage,
}

impl Log {
    /// Whether a count or duration is below its threshold. Thresholds do not apply if the user asks about a single message.
    pub fn shows_less<T: PartialOrd>(&self, seen: T, needed: T) -> bool {
        seen < needed && self.extent != Extent::OneMessage
    }

    /// The time of one of its lines, if that is certain enough to be printed.
    pub fn date_of(&self, line: &Line) -> Option<Timestamp> {
        if self.extent == Extent::Whole {
            line.at
        } else {
            None
        }
    }

    /// The time up to which the log is known: its end if it is a copy, else the time at which the facts were taken.
    pub fn now(&self, taken: Timestamp) -> Timestamp {
        self.ends.unwrap_or(taken)
    }

    /// The lines from the last `seconds` before `now`.
    pub fn within(&self, now: Timestamp, seconds: i64) -> impl Iterator<Item = &Line> {
        self.lines
            .iter()
            .filter(move |line| (0..=seconds).contains(&line.age(now)))
    }

    /// The first loss of engine lines at or after `since`, or at any time if `since` is `None`.
    pub fn lost_since(&self, since: Option<Timestamp>) -> Option<&LostLines> {
        // A loss without a program or without a time may be the one in question, so it counts.
        let concerns_engine =
            |lost: &&LostLines| matches!(lost.program, None | Some(Program::Engine));
        let recent = |lost: &&LostLines| since.zip(lost.at).is_none_or(|(since, at)| at >= since);
        self.lost.iter().filter(concerns_engine).find(recent)
    }

    /// Returns a gap if lines may be missing after `since`, because the absence of a line then proves nothing.
    pub fn gap_since(seen: &Sourced<Self>, since: Option<Timestamp>) -> Result<(), Gap> {
        match seen.lost_since(since) {
            Some(lost) => {
                let what = format!("the engine log is incomplete: {}", lost.text);
                Err(seen.undecidable(what))
            }
            None => Ok(()),
        }
    }

    /// Like [`Self::gap_since`], for the last hour.
    pub fn recent_gap(seen: &Sourced<Self>, taken: Timestamp) -> Result<(), Gap> {
        let an_hour_ago = seen
            .now(taken)
            .checked_sub(jiff::SignedDuration::from_hours(1));
        Self::gap_since(seen, an_hour_ago.ok())
    }
}

/// One log message, without the framing of syslog or journald.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Line {
    /// The file it was read from.
    pub file: String,
    /// Its line number in that file, from 1.
    pub number: u32,
    /// When it was written. The engine's own `time=` if there is one, because only that has nanoseconds, a year and a
    /// zone; otherwise the stamp of syslog or journald.
    pub at: Option<Timestamp>,
    /// The host in the stamp of syslog or journald.
    pub host: Option<String>,
    /// The program that wrote it.
    pub program: Program,
    /// The pid of that program, if the log has it.
    pub pid: Option<u32>,
    /// Its level. Not journald's `PRIORITY`, which is 6 for everything that a daemon writes to standard error.
    pub level: Level,
    /// The message, unquoted; `msg=` of an engine line.
    pub message: String,
    /// The other fields of an engine line, unquoted. With `log-format: json` a duration is a number of nanoseconds; as text
    /// it is `100ms`.
    pub fields: BTreeMap<String, String>,
    /// How many times it was written; above 1 if syslog folded repetitions into one line.
    pub repeated: u32,
    /// Whether its end is missing: rsyslog truncates at 8 KiB, journald at 48 KiB.
    pub truncated: bool,
}

/// Like [`str::split_once`], but faster if `part` is usually absent. `split_once` prepares search tables on each call, so it is
/// called only once the cheaper [`has_part`] has found `part`.
pub fn split_at_part<'a>(text: &'a str, part: &str) -> Option<(&'a str, &'a str)> {
    if has_part(text, part) {
        text.split_once(part)
    } else {
        None
    }
}

impl Line {
    /// Its `error` field; empty if it has none.
    pub fn error(&self) -> &str {
        self.fields
            .get("error")
            .map(String::as_str)
            .unwrap_or_default()
    }

    /// The age in seconds, or `i64::MAX` if the line has no timestamp.
    pub fn age(&self, now: Timestamp) -> i64 {
        self.at
            .map_or(i64::MAX, |at| now.as_second() - at.as_second())
    }

    /// Its message with its error, as `message: error`.
    pub fn text(&self) -> String {
        match self.error() {
            "" => self.message.clone(),
            error => format!("{}: {error}", self.message),
        }
    }

    /// The address to which a connection failed, and the reason: `dial tcp 192.0.2.3:2377: connect: connection refused`.
    pub fn dialled(&self) -> Option<(SocketAddr, &str)> {
        let text = if self.error().is_empty() {
            self.message.as_str()
        } else {
            self.error()
        };
        let (addr, reason) = text.rsplit_once("dial tcp ")?.1.split_once(": ")?;
        Some((addr.parse().ok()?, reason))
    }

    /// Whether it is the engine's message about a task that failed on its node.
    pub fn is_task_failure(&self) -> bool {
        self.message == "fatal task error"
    }

    /// Whether it is the first message of dockerd after its start (`cmd/dockerd/daemon.go`).
    pub fn is_engine_start(&self) -> bool {
        self.program == Program::Engine && self.message.starts_with("Starting up")
    }

    /// Whether it shows that dockerd serves its API.
    pub fn is_engine_ready(&self) -> bool {
        self.program == Program::Engine && self.message.starts_with("API listen on")
    }

    /// Whether the engine starts its gossip agent, which it does when it joins a swarm or starts as a member.
    #[doc(hidden)]
    pub fn is_gossip_start(&self) -> bool {
        self.message.starts_with("Initializing Libnetwork Agent")
    }

    /// Whether it shows that dockerd received a signal to stop.
    pub fn is_stop_signal(&self) -> bool {
        self.program == Program::Engine && self.message.contains("Processing signal '")
    }
}

/// The program that wrote a line.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "lowercase")]
pub enum Program {
    /// The Docker daemon, `dockerd`, `dockerd-current` or `docker`.
    Engine,
    /// containerd, if it has its own log.
    Containerd,
    /// systemd, about the units of the engine and of containerd.
    Systemd,
    /// The kernel.
    Kernel,
}

/// The level of a line, in ascending order.
#[derive(
    Clone,
    Copy,
    Debug,
    Default,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    Serialize,
    Deserialize,
    JsonSchema,
)]
#[serde(rename_all = "lowercase")]
pub enum Level {
    /// No level: lines of systemd and the kernel, and a crash of the engine.
    #[default]
    Unknown,
    /// `trace`, which the engine never uses.
    Trace,
    /// `debug`.
    Debug,
    /// `info`.
    Info,
    /// `warning`.
    Warning,
    /// `error`.
    Error,
    /// `fatal`: the engine exits after it.
    Fatal,
    /// `panic`.
    Panic,
}

/// Lines that are missing from the log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LostLines {
    /// The file that they are missing from.
    pub file: String,
    /// The line number of the message about it, from 1; 0 if the file itself could not be read.
    pub number: u32,
    /// When the loss was noticed. `None` if it may have happened at any time.
    pub at: Option<Timestamp>,
    /// The program that wrote them, if known.
    pub program: Option<Program>,
    /// How many are missing, if known.
    pub count: Option<u64>,
    /// The message about it.
    pub text: String,
}
