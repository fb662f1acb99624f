//! The swarm: who belongs to it, who leads it, and what each node remembers of it.

use crate::cluster::service::{Platform, Resources};
use crate::{NodeId, NodeName};
use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::net::{IpAddr, SocketAddr};

/// `Swarm` of `GET /info`: what an engine reports about its own membership, also on a worker.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Membership {
    /// `LocalNodeState`.
    pub state: LocalState,
    /// `ControlAvailable`: a manager that can answer for the cluster.
    pub control_available: bool,
    /// `NodeID`, empty while the node is locked or its swarm component does not run.
    pub node_id: NodeId,
    /// `NodeAddr`: the address the node advertises.
    pub node_addr: Option<IpAddr>,
    /// `Error`: why the swarm component does not run, or that there is no leader.
    pub error: String,
    /// `RemoteManagers`: the managers this node knows.
    pub managers: Vec<RemoteManager>,
    /// `Cluster.ID`, on managers.
    pub cluster_id: Option<String>,
    /// `Managers`: how many managers the cluster has; 0 if the engine does not say.
    pub manager_count: u64,
    /// `Nodes`: how many nodes the cluster has; 0 if the engine does not say.
    pub node_count: u64,
}

/// `LocalNodeState`: how far the swarm component of this engine has come.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum LocalState {
    /// Not in a swarm.
    #[default]
    Inactive,
    /// Joining.
    Pending,
    /// A member.
    Active,
    /// The swarm component stopped; [`Membership::error`] says why.
    Error,
    /// Encrypted at rest, waiting for the unlock key.
    Locked,
    /// A state this version does not know.
    #[serde(untagged)]
    Other(String),
}

impl LocalState {
    /// The engine's word for it.
    pub fn as_str(&self) -> &str {
        match self {
            Self::Inactive => "inactive",
            Self::Pending => "pending",
            Self::Active => "active",
            Self::Error => "error",
            Self::Locked => "locked",
            Self::Other(word) => word,
        }
    }
}

impl From<&str> for LocalState {
    fn from(word: &str) -> Self {
        match word {
            "" | "inactive" => Self::Inactive,
            "pending" => Self::Pending,
            "active" => Self::Active,
            "error" => Self::Error,
            "locked" => Self::Locked,
            other => Self::Other(other.to_owned()),
        }
    }
}

/// A manager as another node knows it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
pub struct RemoteManager {
    /// Its node id.
    pub node_id: NodeId,
    /// Where its manager port is reached.
    pub addr: SocketAddr,
}

/// An entry of the node list, `GET /nodes`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Node {
    /// Its id.
    pub id: NodeId,
    /// Its hostname; its id, if it has never connected to the managers.
    pub name: NodeName,
    /// Whether it is meant to be a manager (`Spec.Role`).
    pub wants_manager: bool,
    /// `Spec.Availability`: `active`, `pause` or `drain`.
    #[schemars(with = "String")]
    pub availability: crate::Availability,
    /// `Status.State`.
    pub state: NodeState,
    /// `Status.Message`.
    pub message: String,
    /// `UpdatedAt`. Each new session with the managers changes it, and so does `docker node update`.
    pub updated: Option<Timestamp>,
    /// `Status.Addr`: where its connection to the manager came from.
    pub addr: Option<IpAddr>,
    /// `ManagerStatus`, if it is a manager.
    pub manager: Option<Manager>,
    /// The version of its engine.
    pub engine: String,
    /// `Spec.Labels`: the labels the managers gave it.
    pub labels: BTreeMap<String, String>,
    /// The labels its engine was started with.
    pub engine_labels: BTreeMap<String, String>,
    /// Its operating system and architecture.
    pub platform: Platform,
    /// Its total CPU and memory.
    pub resources: Resources,
    /// Its generic resources by kind, such as GPUs.
    pub kinds: BTreeMap<String, u64>,
    /// `Description.TLSInfo.CertIssuerPublicKey` of the authority that its certificate is from, base64.
    pub issuer: String,
    /// The plugins its engine has, by type and name, such as `Volume` and `local`.
    pub plugins: Vec<(String, String)>,
}

impl Node {
    /// Whether it is the manager that leads the swarm.
    pub fn is_leader(&self) -> bool {
        self.manager.as_ref().is_some_and(|status| status.leader)
    }

    /// The address that its agent connects from, then that of its manager.
    pub fn addresses(&self) -> impl Iterator<Item = IpAddr> + use<> {
        let manager = self.manager.as_ref().and_then(|manager| manager.addr);
        self.addr.into_iter().chain(manager.map(|addr| addr.ip()))
    }
}

/// `Status.State` of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum NodeState {
    /// Its heartbeats arrive.
    Ready,
    /// It missed its heartbeats.
    Down,
    /// It left the session and looks for a manager.
    Disconnected,
    /// The leader is new and has not heard from it yet; normal for some 30 s.
    Unknown,
    /// A state this version does not know.
    #[serde(untagged)]
    Other(String),
}

impl NodeState {
    /// The engine's word for it.
    pub fn as_str(&self) -> &str {
        match self {
            Self::Ready => "ready",
            Self::Down => "down",
            Self::Disconnected => "disconnected",
            Self::Unknown => "unknown",
            Self::Other(word) => word,
        }
    }
}

impl From<&str> for NodeState {
    fn from(word: &str) -> Self {
        match word {
            "ready" => Self::Ready,
            "down" => Self::Down,
            "disconnected" => Self::Disconnected,
            "unknown" => Self::Unknown,
            other => Self::Other(other.to_owned()),
        }
    }
}

/// `ManagerStatus` of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Manager {
    /// Whether it is the leader.
    pub leader: bool,
    /// `Reachability`: whether the leader's raft reaches it.
    pub reachable: bool,
    /// Where raft reaches it.
    pub addr: Option<SocketAddr>,
}

/// `GET /swarm`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Cluster {
    /// The cluster's id.
    pub id: String,
    /// `DataPathPort`; 0 means 4789.
    pub data_path_port: u16,
    /// `DefaultAddrPool`, or the default pool 10.0.0.0/8.
    pub address_pools: Vec<String>,
    /// `SubnetSize`: the prefix length of the subnets that swarm takes from these pools.
    pub subnet_prefix: u8,
    /// `Spec.EncryptionConfig.AutoLockManagers`.
    pub autolock: bool,
    /// `CAConfig.NodeCertExpiry`: how long node certificates are valid, in seconds.
    pub certificate_seconds: Option<u64>,
    /// `CAConfig.ExternalCAs`.
    pub external_cas: Vec<ExternalCa>,
    /// `Raft.ElectionTick` and `Raft.HeartbeatTick`.
    pub raft_ticks: Option<(u64, u64)>,
    /// `Orchestration.TaskHistoryRetentionLimit`: how many old tasks of each slot are listed.
    pub task_history: Option<i64>,
    /// `CreatedAt`.
    pub created: Option<Timestamp>,
    /// `UpdatedAt`.
    pub updated: Option<Timestamp>,
    /// `TLSInfo.CertIssuerPublicKey` of the CA that should issue all node certificates, in base64.
    pub issuer: String,
    /// `RootRotationInProgress`: not every node has its certificate from that authority yet.
    pub rotating: bool,
}

/// A CA outside of the swarm that signs node certificates.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct ExternalCa {
    /// Where it is reached.
    pub url: String,
    /// Whether the swarm has the root certificate for its TLS certificate.
    pub pinned: bool,
}

/// The port of a manager, unless another is named.
pub const MANAGER_PORT: u16 = 2377;
/// The port of gossip between nodes.
pub const GOSSIP_PORT: u16 = 7946;

/// The UDP port of VXLAN, unless the swarm was created with another.
pub const DATA_PATH_PORT: u16 = 4789;

/// `docker-state.json`: the settings with which a node created or joined the swarm.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct SwarmState {
    /// The address it advertises.
    pub advertise_addr: String,
    /// The address it took for its own.
    pub local_addr: String,
    /// The address it listens on.
    pub listen_addr: String,
    /// The address its VXLAN traffic leaves from, empty for the advertised one.
    pub data_path_addr: String,
    /// The manager it joined through, empty for the first.
    pub remote_addr: String,
    /// The UDP port of the data plane; 0 means 4789.
    pub data_path_port: u16,
    /// Whether a join was started and has not finished.
    pub join_in_progress: bool,
}

/// The address of `10.0.0.1`, `10.0.0.1:2377` or `[::1]:2377`, as the engine saves them; an interface name has none.
pub fn saved_ip(text: &str) -> Option<IpAddr> {
    text.parse::<SocketAddr>()
        .map(|addr| addr.ip())
        .or_else(|_| text.parse())
        .ok()
}

impl SwarmState {
    /// The port on which it would be a manager. The listen address is stored as given: an address or the name of an interface,
    /// with or without a port.
    pub fn manager_port(&self) -> u16 {
        let port = self
            .listen_addr
            .rsplit_once(':')
            .and_then(|(_, port)| port.parse().ok());
        port.filter(|port| *port != 0).unwrap_or(MANAGER_PORT)
    }
}

/// The end of a manager's raft log. A greater value means a newer log.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
pub struct RaftLog {
    /// The term of its last entry.
    pub term: u64,
    /// The number of its last entry.
    pub index: u64,
}

impl fmt::Display for RaftLog {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "entry {} of term {}", self.index, self.term)
    }
}

/// A certificate of the swarm, without its key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Certificate {
    /// CN: the node id.
    pub common_name: String,
    /// OU: `swarm-manager` or `swarm-worker`.
    pub unit: String,
    /// O: the cluster id.
    pub organisation: String,
    /// The start of its validity.
    pub not_before: Timestamp,
    /// When it expires.
    pub not_after: Timestamp,
    /// When its file was last written, if it comes from a file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub written: Option<Timestamp>,
}
