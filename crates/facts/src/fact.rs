//! A fact is a value with its source, or the reason why it is missing.

use schemars::JsonSchema;
use serde::ser::{Error as _, SerializeMap as _, Serializer};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::ops::Deref;

/// A fact is a value with its source, or the reason why it is missing. There is no third state.
#[derive(Clone, Debug, PartialEq)]
pub enum Fact<T> {
    /// It was seen.
    Seen(Sourced<T>),
    /// It could not be seen, for the reason given.
    Unseen(Gap),
}

/// A value with the place it was read from.
#[derive(Clone, Debug, PartialEq)]
pub struct Sourced<T> {
    /// What was seen.
    pub value: T,
    /// Where it was seen.
    pub source: Source,
}

/// The key under which a gap stands in the place of a value, as JSON text. No fact has such a field.
pub const GAP_KEY: &str = "$gap";

/// The keyword that marks a fact in the JSON Schema: it may be a gap.
pub const FACT_KEYWORD: &str = "x-fact";

/// The value, or a gap under [`GAP_KEY`].
impl<T: Serialize> Serialize for Fact<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Seen(seen) => seen.value.serialize(serializer),
            Self::Unseen(gap) => {
                let mut map = serializer.serialize_map(Some(1))?;
                map.serialize_entry(
                    GAP_KEY,
                    &serde_json::to_string(gap).map_err(S::Error::custom)?,
                )?;
                map.end()
            }
        }
    }
}

impl<T> Sourced<T> {
    /// The gap where it does not decide a question.
    pub fn undecidable(&self, what: impl Into<String>) -> Gap {
        Gap {
            source: self.source.clone(),
            why: GapReason::Undecidable { what: what.into() },
        }
    }

    /// The gap where it shows that something is still starting.
    pub fn starting(&self, what: impl Into<String>) -> Gap {
        Gap {
            source: self.source.clone(),
            why: GapReason::Starting { what: what.into() },
        }
    }

    /// The gap where it shows that a question does not arise.
    pub fn not_applicable(&self, reason: impl Into<String>) -> Gap {
        Gap {
            source: self.source.clone(),
            why: GapReason::NotApplicable {
                reason: reason.into(),
            },
        }
    }

    /// The gap where a question needs more than this run collected.
    pub fn not_asked(&self, reason: impl Into<String>) -> Gap {
        Gap {
            source: self.source.clone(),
            why: GapReason::NotAsked {
                reason: reason.into(),
            },
        }
    }
}

impl<T> Deref for Sourced<T> {
    type Target = T;
    fn deref(&self) -> &T {
        &self.value
    }
}

/// Where a fact comes from: the artifact in the bundle, and its origin in words.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
pub struct Source {
    /// The kind of artifact.
    pub need: FactGroup,
    /// The path of the artifact in the bundle, such as `engine/info.json`.
    pub artifact: String,
    /// Where the artifact was taken from, such as `GET /info` or `/etc/docker/daemon.json`.
    pub origin: String,
}

impl Source {
    /// Says on which of several examined nodes it was read. Reports store that as the start of the origin.
    pub fn set_node(&mut self, node: impl std::fmt::Display) {
        self.origin = format!("{node}: {}", self.origin);
    }

    /// The node from [`Self::set_node`], for an answer of the engine or the kernel.
    pub fn node(&self) -> Option<&str> {
        let (node, _) = self.origin.split_once(": ")?;
        (node != "netlink" && !node.contains(' ')).then_some(node)
    }
}

/// A fact that is missing, and why; `?` carries it out of a check.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Gap {
    /// Where it was looked for.
    pub source: Source,
    /// Why it was not seen.
    pub why: GapReason,
}

/// Why a fact is missing.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "kind", rename_all = "kebab-case")]
#[schemars(rename = "Why")]
pub enum GapReason {
    /// This run did not collect it.
    NotAsked {
        /// Why it was not collected.
        reason: String,
    },
    /// It does not exist here: a worker has no node list.
    NotApplicable {
        /// Why it does not exist.
        reason: String,
    },
    /// The operating system or the engine denied access.
    Denied {
        /// What was denied, with the original error.
        what: String,
    },
    /// No answer within the timeout.
    TimedOut {
        /// Timeout in milliseconds.
        after_ms: u64,
    },
    /// Nothing answered: no such host, port or socket.
    Unreachable {
        /// What the attempt ended in.
        what: String,
    },
    /// The engine answered, and its answer was an error.
    Refused {
        /// The HTTP status.
        status: u16,
        /// The engine's message.
        what: String,
    },
    /// It was collected, and does not decide the question.
    Undecidable {
        /// What it depends on.
        what: String,
    },
    /// It is too early to tell: a host, an engine or a task is still starting.
    Starting {
        /// What is starting, as a sentence.
        what: String,
    },
    /// There was an answer, and it could not be parsed.
    Malformed {
        /// The line, from 1, or 0 where lines mean nothing.
        line: u32,
        /// What is wrong with it.
        what: String,
    },
}

impl fmt::Display for GapReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotAsked { reason } => write!(f, "not collected: {reason}"),
            Self::NotApplicable { reason } => write!(f, "not applicable: {reason}"),
            Self::Denied { what } => write!(f, "permission denied: {what}"),
            Self::TimedOut { after_ms } => write!(f, "no answer within {after_ms} ms"),
            Self::Unreachable { what } => write!(f, "unreachable: {what}"),
            Self::Refused { status, what } => write!(f, "HTTP {status}: {what}"),
            Self::Undecidable { what } => write!(f, "cannot determine: {what}"),
            Self::Starting { what } => write!(f, "too early to tell: {what}"),
            Self::Malformed { line: 0, what } => write!(f, "malformed: {what}"),
            Self::Malformed { line, what } => write!(f, "malformed at line {line}: {what}"),
        }
    }
}

impl GapReason {
    /// Whether the gap leaves a question open that this run was meant to answer. The other gaps are
    /// shown, and never change the exit code.
    pub fn is_inconclusive(&self) -> bool {
        !matches!(self, Self::NotAsked { .. } | Self::NotApplicable { .. })
    }

    /// The same reason where it keeps the log of this service or container from being read.
    pub fn for_log_of(&self, name: &str) -> Self {
        let reason = match self {
            Self::Undecidable { what } => what.clone(),
            other => other.to_string(),
        };
        Self::Undecidable {
            what: format!("what {name} logs ({reason})"),
        }
    }
}

/// Declares the kinds of artifacts, in the order they are collected and shown, each with its name in a report.
macro_rules! needs {
    ($($(#[$doc:meta])* $need:ident = $name:literal,)*) => {
        /// One kind of artifact, as checks declare what they need.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema)]
        #[serde(rename_all = "kebab-case")]
        pub enum FactGroup {
            $($(#[$doc])* $need,)*
        }

        impl FactGroup {
            /// All of them, in the order they are collected and shown.
            pub const ALL: [Self; [$($name),*].len()] = [$(Self::$need),*];

            /// What it is called in a report.
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$need => $name,)*
                }
            }
        }
    };
}

needs! {
    /// `GET /_ping` and its headers.
    Ping = "engine ping",
    /// `GET /info`.
    Info = "engine info",
    /// `GET /version`.
    Version = "engine version",
    /// `GET /swarm`.
    Swarm = "swarm",
    /// `GET /nodes`.
    Nodes = "node list",
    /// `GET /services`.
    Services = "services",
    /// `GET /tasks`.
    Tasks = "tasks",
    /// `GET /networks`, and `GET /networks/ID?verbose=true` of ingress and of the overlays this node is on.
    Networks = "networks",
    /// `GET /containers/json` and the inspection of each container that runs a task.
    Containers = "containers",
    /// `daemon.json`.
    DaemonJson = "daemon.json",
    /// The dockerd process, its arguments and its socket.
    EngineProcess = "engine process",
    /// `<data-root>/swarm/docker-state.json` and `state.json`, and how far the raft log goes.
    SwarmState = "swarm state files",
    /// `<data-root>/swarm/certificates/*.crt`.
    Certificates = "node certificate",
    /// `/etc/hosts` of the node.
    Hosts = "/etc/hosts",
    /// `/etc/resolv.conf` of the node.
    ResolvConf = "/etc/resolv.conf",
    /// `/etc/os-release`, the kernel's release and the node's hostname.
    OsRelease = "operating system",
    /// Interfaces and their addresses.
    Interfaces = "interfaces",
    /// Routes.
    Routes = "routes",
    /// Listening sockets and who owns them.
    Sockets = "listening sockets",
    /// Firewall rules (nftables and iptables).
    Firewall = "firewall rules",
    /// Kernel settings.
    Sysctls = "kernel settings",
    /// Kernel modules: loaded, built in or installed.
    Modules = "kernel modules",
    /// Whether the clock is synchronised, and by which service.
    Clock = "clock",
    /// Room on the file system of the data root.
    Disk = "disk room",
    /// Memory.
    Memory = "memory",
    /// The log of the engine.
    EngineLog = "engine log",
    /// Connections of gossip that the kernel tracks. Collected where the log reports an exchange that timed out.
    Conntrack = "tracked connections",
    /// Attempts to reach the other nodes.
    Probes = "probes",
    /// The other machines on this one's networks, as the kernel knows them once it was tried to reach them.
    Neighbours = "neighbours",
    /// What a task sees from inside: addresses, sockets, names, hosts file.
    TaskNetns = "task namespaces",
    /// What the running containers connect to, and probes from inside them.
    Connections = "connections of containers",
    /// A manager of the swarm that this host would join.
    Join = "manager to join",
    /// Applications that form clusters: their settings, and what they report.
    Apps = "applications",
    /// FDB and neighbour entries of the overlays, and overlay echoes.
    Overlays = "overlays",
    /// Captured packets of gossip and of encrypted overlays. Collected with `--listen`.
    GossipCapture = "gossip capture",
    /// The clocks of the other nodes. Collected for the matrix.
    Clocks = "clocks of the others",
    /// A stack file that is about to be deployed, and what it meets here. Collected where one is named.
    Stack = "stack file",
    /// The answers of programs that the user installed as checks.
    Programs = "programs",
}

impl FactGroup {
    /// What the engine's API is asked for.
    pub const OF_API: [Self; 9] = [
        Self::Ping,
        Self::Info,
        Self::Version,
        Self::Swarm,
        Self::Nodes,
        Self::Services,
        Self::Tasks,
        Self::Networks,
        Self::Containers,
    ];
}

impl<T> Fact<Vec<T>> {
    /// Its items, for a decision. A list that cannot exist here, such as the nodes on a worker, is empty.
    ///
    /// # Errors
    /// If the list could not be read.
    pub fn listed(&self) -> Result<&[T], Gap> {
        Ok(self.if_collected()?.map_or(&[], |list| &list.value))
    }

    /// Whether the list was read and has no such item.
    pub fn lacks(&self, is_wanted: impl FnMut(&T) -> bool) -> bool {
        self.listed().is_ok_and(|list| !list.iter().any(is_wanted))
    }

    /// The items that are known, for a name, a detail or a match. A decision that rests on an absence needs
    /// [`Self::listed`] or [`Self::lacks`].
    pub fn items(&self) -> &[T] {
        self.get().map_or(&[], |list| &list.value)
    }
}

impl<T> Fact<T> {
    /// The fact, or the gap in its place.
    pub fn get(&self) -> Result<&Sourced<T>, Gap> {
        match self {
            Self::Seen(seen) => {
                trace_read(seen.source.need);
                Ok(seen)
            }
            Self::Unseen(gap) => {
                trace_read(gap.source.need);
                Err(gap.clone())
            }
        }
    }

    /// The fact that could clear a suspicion, or `None` where this run has no such fact, as for a pasted log.
    ///
    /// # Errors
    /// If it could not be read, which leaves the suspicion open.
    pub fn if_collected(&self) -> Result<Option<&Sourced<T>>, Gap> {
        match self.get() {
            Ok(seen) => Ok(Some(seen)),
            Err(gap) if gap.why.is_inconclusive() => Err(gap),
            Err(_) => Ok(None),
        }
    }

    /// The value for what only refines an answer, such as a name in a remedy. A check does not list it among its needs.
    pub fn peek(&self) -> Option<&T> {
        match self {
            Self::Seen(seen) => Some(&seen.value),
            Self::Unseen(_) => None,
        }
    }

    /// The value, where the reason for a gap does not matter.
    pub fn into_value(self) -> Option<T> {
        match self {
            Self::Seen(seen) => Some(seen.value),
            Self::Unseen(_) => None,
        }
    }

    /// Drops the value, to free its memory; the source stays.
    pub(crate) fn forget(&mut self) {
        if let Self::Seen(seen) = self {
            let why = GapReason::NotAsked {
                reason: "only the checks of the node itself read it".into(),
            };
            *self = Self::Unseen(Gap {
                source: seen.source.clone(),
                why,
            });
        }
    }

    /// The fact in another shape; the source stays.
    pub fn map<U>(self, change: impl FnOnce(T) -> U) -> Fact<U> {
        match self {
            Self::Seen(seen) => Fact::Seen(Sourced {
                value: change(seen.value),
                source: seen.source,
            }),
            Self::Unseen(gap) => Fact::Unseen(gap),
        }
    }
}

/// A test subscribes to this event, to hold each check to the needs that it declares.
fn trace_read(need: FactGroup) {
    tracing::trace!(fact = need.name());
}
