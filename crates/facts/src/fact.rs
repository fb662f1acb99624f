//! A fact is a value with its source, or the reason why it is missing.

use schemars::JsonSchema;
use serde::ser::{Error as _, SerializeMap as _, Serializer};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::ops::Deref;

/// A value with its source, or the reason why the value is missing.
///
/// A check must not mistake "could not be read" for "does not exist", so the accessors differ in how they treat a gap.
/// A gap is *expected* if the run did not ask for the fact or the fact cannot exist here, such as the node list on a worker.
/// Any other gap, such as a timeout, is *inconclusive*: see [`GapReason::is_inconclusive`].
///
/// | Method | Expected gap | Inconclusive gap | Use it when |
/// | --- | --- | --- | --- |
/// | [`get`](Self::get) | `Err` | `Err` | the check cannot work without the fact |
/// | [`if_collected`](Self::if_collected) | `Ok(None)` | `Err` | the fact is optional, but could change the verdict |
/// | [`listed`](Self::listed) | `Ok(&[])` | `Err` | a verdict rests on an item being absent from a list |
/// | [`items`](Self::items) | `&[]` | `&[]` | only the items that are present matter |
/// | [`peek`](Self::peek) | `None` | `None` | the value only improves the wording |
///
/// All of them except `peek` count as reading the fact, so a check that calls them must list its [`FactGroup`] under `needs`.
/// Only `get` and `if_collected` also return the [`Source`], which evidence needs.
#[derive(Clone, Debug, PartialEq)]
pub enum Fact<T> {
    Seen(Sourced<T>),
    Unseen(Gap),
}

/// A value with the place it was read from.
#[derive(Clone, Debug, PartialEq)]
pub struct Sourced<T> {
    pub value: T,
    pub source: Source,
}

/// The key of a serialized gap, whose value is JSON text. No fact has a field with this name.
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
    /// A gap saying that this value does not decide the question.
    pub fn undecidable(&self, what: impl Into<String>) -> Gap {
        Gap {
            source: self.source.clone(),
            why: GapReason::Undecidable { what: what.into() },
        }
    }

    /// A gap saying that something is still starting.
    pub fn starting(&self, what: impl Into<String>) -> Gap {
        Gap {
            source: self.source.clone(),
            why: GapReason::Starting { what: what.into() },
        }
    }

    /// A gap saying that the question does not arise here.
    pub fn not_applicable(&self, reason: impl Into<String>) -> Gap {
        Gap {
            source: self.source.clone(),
            why: GapReason::NotApplicable {
                reason: reason.into(),
            },
        }
    }

    /// A gap saying that the question needs more than this run collected.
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
    /// Records the node on which the fact was read, as a prefix of the origin: `node1: GET /info`.
    pub fn set_node(&mut self, node: impl std::fmt::Display) {
        self.origin = format!("{node}: {}", self.origin);
    }

    /// The node from [`Self::set_node`], for an answer of the engine or the kernel.
    pub fn node(&self) -> Option<&str> {
        let (node, _) = self.origin.split_once(": ")?;
        // Other origins have a colon too, such as `netlink: ...`, and their first part is not a node.
        (node != "netlink" && !node.contains(' ')).then_some(node)
    }
}

/// A fact that is missing, and why; `?` carries it out of a check.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Gap {
    pub source: Source,
    pub why: GapReason,
}

impl Gap {
    /// Takes the withheld words out of a reason that may quote a value.
    pub fn withhold(&mut self, withheld: &crate::hidden::Withheld) {
        if let GapReason::Undecidable { what }
        | GapReason::Starting { what }
        | GapReason::Malformed { what, .. } = &mut self.why
        {
            *what = withheld.mask(what);
        }
    }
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
        /// The line, from 1, or 0 if lines mean nothing.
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

    /// Rewords this reason to say that the log of the service or container `name` could not be read.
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

            /// The name in a report.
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
    /// Connections of gossip that the kernel tracks. Collected if the log reports an exchange that timed out.
    Conntrack = "tracked connections",
    /// Attempts to reach the other nodes.
    Probes = "probes",
    /// The kernel's neighbour table, read after the probes.
    Neighbours = "neighbours",
    /// What a task sees from inside: addresses, sockets, names, hosts file.
    TaskNetns = "task namespaces",
    /// What the running containers connect to, and probes from inside them.
    Connections = "connections of containers",
    /// What the running containers hold and publish.
    Inventory = "inventory of containers",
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
    /// A stack file that is about to be deployed, and what it meets here. Collected if one is named.
    Stack = "stack file",
    /// The answers of programs that the user installed as checks.
    Programs = "programs",
}

impl FactGroup {
    /// The groups that come from the engine's API.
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
    /// The complete list. A list that was not asked for or cannot exist here, such as the nodes on a worker, is empty.
    ///
    /// # Errors
    /// If the list could not be read.
    pub fn listed(&self) -> Result<&[T], Gap> {
        Ok(self.if_collected()?.map_or(&[], |list| &list.value))
    }

    /// Whether [`Self::listed`] succeeds and has no such item.
    pub fn lacks(&self, is_wanted: impl FnMut(&T) -> bool) -> bool {
        self.listed().is_ok_and(|list| !list.iter().any(is_wanted))
    }

    /// The items, or none after any kind of gap. A decision that rests on an absence needs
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

    /// The fact, or `None` if this run was not meant to have it, as when it examines a pasted log.
    ///
    /// # Errors
    /// If the run tried to read the fact and failed.
    pub fn if_collected(&self) -> Result<Option<&Sourced<T>>, Gap> {
        match self.get() {
            Ok(seen) => Ok(Some(seen)),
            Err(gap) if gap.why.is_inconclusive() => Err(gap),
            Err(_) => Ok(None),
        }
    }

    /// The value, for a detail such as a name in a remedy. A check need not list the fact under `needs`.
    pub fn peek(&self) -> Option<&T> {
        match self {
            Self::Seen(seen) => Some(&seen.value),
            Self::Unseen(_) => None,
        }
    }

    /// The value, if the reason for a gap does not matter.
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

    pub(crate) fn new(source: Source, result: Result<T, GapReason>) -> Self {
        match result {
            Ok(value) => Self::Seen(Sourced { value, source }),
            Err(why) => Self::Unseen(Gap { source, why }),
        }
    }

    /// Like [`Self::map`], but an error turns the fact into a gap.
    pub(crate) fn try_map<U>(self, change: impl FnOnce(T) -> Result<U, GapReason>) -> Fact<U> {
        match self {
            Self::Seen(seen) => Fact::new(seen.source, change(seen.value)),
            Self::Unseen(gap) => Fact::Unseen(gap),
        }
    }

    /// Converts the value and keeps the source.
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
