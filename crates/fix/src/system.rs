//! The interface through which a fix reads and changes the host. Tests implement it with a fake host, on which any write
//! can fail or be the last one before a crash.

mod copy;
mod file;
mod foreign;
mod interfaces;
mod program;
pub mod real;
pub(crate) mod replay;

use crate::api::text;
use crate::error::Result;
use futures_util::future::LocalBoxFuture;
use hyper::Method;
use serde_json::Value;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;
use swarm_facts::join::TlsHandshake;
use swarm_facts::log::Log;
use swarm_facts::swarm::RaftLog;
use swarm_facts::{Snapshot, Timestamp};
use swarm_forecast::{Impact, StrandedData};

pub use nix::sys::signal::Signal as ProcessSignal;

/// A boxed future, so that [`System`] can be a trait object.
pub type Pending<'a, T> = LocalBoxFuture<'a, T>;

/// The host and its engine. A method that changes a file returns only once the change is on disk.
pub trait System {
    /// Reads a configuration file that is going to be replaced. `None` if it does not exist.
    ///
    /// # Errors
    /// If the file must not be replaced, such as a link, a directory or another user's file in /etc.
    fn config(&self, path: &Path) -> Result<Option<Vec<u8>>>;

    /// Replaces a configuration file atomically, and keeps its owner, mode and attributes. `None` stands for a missing file.
    ///
    /// # Errors
    /// If the content is no longer `before`, or the file cannot be written.
    fn replace(&self, path: &Path, before: Option<&[u8]>, after: Option<&[u8]>) -> Result<()>;

    /// Reads a file. `None` if it does not exist.
    fn read(&self, path: &Path) -> Result<Option<Vec<u8>>>;

    /// The size of a file in bytes. `None` if it does not exist.
    fn size(&self, path: &Path) -> Option<u64>;

    /// When a file was last written. `None` if that is not known.
    fn written(&self, _path: &Path) -> Option<Timestamp> {
        None
    }

    fn is_directory(&self, path: &Path) -> bool;

    fn remove_file(&self, path: &Path) -> Result<()>;

    /// Creates a directory that only root can read. Returns false if it already exists.
    fn create_directory(&self, path: &Path) -> Result<bool>;

    /// Creates a file that only root can read. Fails if it already exists.
    fn create(&self, path: &Path, content: &[u8]) -> Result<()>;

    /// Appends all of `content` to a file, or nothing.
    fn append(&self, path: &Path, content: &[u8]) -> Result<()>;

    fn truncate(&self, path: &Path, length: u64) -> Result<()>;

    /// The sorted names in a directory. A missing directory counts as empty.
    fn list(&self, directory: &Path) -> Result<Vec<String>>;

    /// Copies a directory without the file `except`, and verifies the copy. Only root can read it.
    fn copy_tree(&self, from: &Path, to: &Path, except: Option<&str>) -> Result<()>;

    /// Fails if [`Self::copy_tree`] would not find enough room in `folder`.
    fn ensure_room_for_copy(&self, from: &Path, folder: &Path) -> Result<()>;

    /// Replaces the contents of the directory `place` with those of `copy`.
    fn install_tree(&self, copy: &Path, place: &Path) -> Result<()>;

    /// The value of a kernel parameter.
    fn sysctl(&self, key: &str) -> Result<String>;

    /// Sets a kernel parameter until the next boot.
    fn set_sysctl(&self, key: &str, to: &str) -> Result<()>;

    /// The use count of a kernel module. `None` if it is not loaded.
    fn module_users(&self, name: &str) -> Option<u64>;

    /// Runs a program without a shell, and returns its standard output.
    ///
    /// # Errors
    /// If the program cannot be started, does not end in time, or fails.
    fn run(&self, argv: &[String], limit: Duration) -> Result<String>;

    /// Whether an address belongs to this host.
    fn holds(&self, addr: IpAddr) -> bool;

    fn interface_addresses(&self, name: &str) -> Vec<IpAddr>;

    /// Whether a packet to this address would leave this host.
    fn has_route(&self, to: SocketAddr) -> bool;

    /// The kernel's neighbour entry for an address.
    fn neighbour(&self, addr: IpAddr) -> io::Result<Option<NeighbourStatus>>;

    /// Fails if a TCP port of this host cannot be bound.
    fn can_bind(&self, port: u16) -> io::Result<()>;

    /// The pid of dockerd. `None` if it is not running.
    fn engine_pid(&self) -> Option<u32>;

    fn service_manager(&self) -> Option<ServiceManager>;

    /// Makes the service manager forget failed starts of dockerd. systemd refuses a start after three within a minute.
    fn reset_start_limit(&self);

    fn signal(&self, pid: u32, signal: ProcessSignal) -> Result<()>;

    fn identity(&self) -> Pending<'_, Identity>;

    /// Why changes by this process would not reach the host of the engine. `None` if they would.
    fn foreign(&self) -> Option<String>;

    /// Sends a request to the engine. An answer without a body gives null.
    fn api<'a>(
        &'a self,
        method: Method,
        path: &'a str,
        body: &'a Value,
    ) -> Pending<'a, Result<Value>>;

    /// Fails if the engine does not answer.
    fn ping(&self) -> Pending<'_, Result<()>>;

    /// Tries to connect to a TCP port.
    fn connect(&self, addr: SocketAddr, limit: Duration) -> Pending<'_, io::Result<()>>;

    /// Asks a manager for the root CA of its swarm.
    fn greet(&self, addr: SocketAddr, limit: Duration) -> Pending<'_, TlsHandshake>;

    /// The end of the raft log in a swarm state. `None` if there is no log.
    fn raft_log(&self, state: &Path) -> Result<Option<RaftLog>>;

    /// How often the root CA was rotated on demand, according to the raft log below a swarm state.
    fn forced_rotations(&self, state: &Path) -> Result<u64>;

    /// The flags that the service of dockerd passes to it, each as its long name and its value.
    fn engine_flags(&self) -> Vec<(String, String)>;

    /// What is at stake when this manager gets its tasks again, according to the raft log in a swarm state.
    fn impacts_of_return(&self, state: &Path, unlock_key: Option<&str>) -> Result<Vec<Impact>>;

    /// The data that running tasks keep on the other managers, according to the raft log in a swarm state.
    fn data_on_other_managers(&self, state: &Path) -> Result<Vec<StrandedData>>;

    /// The facts that a forecast needs, whichever checks the user has selected.
    fn survey(&self) -> Pending<'_, Snapshot>;

    /// The log of the engine, as far as it can be read.
    fn engine_log(&self) -> Pending<'_, Option<Log>>;

    fn now(&self) -> Timestamp;

    /// A clock that never goes back.
    fn uptime(&self) -> Duration;

    fn sleep(&self, time: Duration) -> Pending<'_, ()>;
}

/// An entry of the kernel's neighbour table.
#[derive(Clone, Copy, Debug)]
pub struct NeighbourStatus {
    /// The kernel asked and no host answered.
    pub failed: bool,
    /// How long ago a host answered.
    pub confirmed: Duration,
}

/// The program that starts and stops dockerd.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ServiceManager {
    /// systemd, with the unit of dockerd.
    Systemd {
        /// Such as `docker.service` or `snap.docker.dockerd.service`.
        unit: String,
        /// Whether `docker.socket` is installed, which starts the unit at each connection.
        has_socket: bool,
    },
    /// An init script.
    InitScript(PathBuf),
}

impl ServiceManager {
    /// The program and its arguments for a verb such as `restart`.
    pub(super) fn argv(&self, verb: &str) -> Vec<String> {
        match self {
            // The socket is stopped too, or the next connection would start dockerd again.
            Self::Systemd {
                unit,
                has_socket: true,
            } if verb == "stop" => {
                vec![
                    "systemctl".into(),
                    verb.into(),
                    "docker.socket".into(),
                    unit.clone(),
                ]
            }
            Self::Systemd { unit, .. } => vec!["systemctl".into(), verb.into(), unit.clone()],
            Self::InitScript(path) => vec![path.to_string_lossy().into_owned(), verb.into()],
        }
    }
}

/// Identifies an engine, its host and the current boot.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Identity {
    /// Empty outside a swarm, and `None` if the engine does not answer.
    pub node_id: Option<String>,
    /// Empty outside a swarm and on a worker.
    pub cluster_id: Option<String>,
    pub machine_id: String,
    pub boot_id: String,
}

impl Identity {
    /// The IDs that the engine reports in `/info`. Those of the host are left empty.
    fn from_info(info: &Value) -> Self {
        Self {
            node_id: Some(text(&info["Swarm"]["NodeID"]).to_owned()),
            cluster_id: Some(text(&info["Swarm"]["Cluster"]["ID"]).to_owned()),
            ..Self::default()
        }
    }

    pub(crate) fn known_cluster(&self) -> Option<&str> {
        self.cluster_id.as_deref().filter(|id| !id.is_empty())
    }
}
