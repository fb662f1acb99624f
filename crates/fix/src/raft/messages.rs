//! The protocol buffers of etcd (`walpb`, `snappb`, `raftpb`) and swarmkit (`api`). Messages that a restore writes again have all
//! their fields; those from [`Request`] on have only the fields that are read.

use super::tasks::Task;
use prost::Message;

/// The kind of an [`Entry`] that holds a [`MemberChange`].
pub(super) const MEMBER_CHANGE: u64 = 1;
/// The kind of a [`MemberChange`] that removes a manager.
pub(super) const REMOVE_MEMBER: u64 = 1;
/// The kind of an [`Action`] that removes its object.
pub(super) const REMOVE_OBJECT: u64 = 3;

/// A record of a segment.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Record {
    #[prost(uint64, required, tag = 1)]
    pub(super) kind: u64,
    #[prost(uint32, required, tag = 2)]
    pub(super) crc: u32,
    #[prost(bytes, tag = 3)]
    pub(super) data: Vec<u8>,
}

/// An entry of the log. Its data is an [`Encrypted`] [`Request`] or [`MemberChange`].
#[derive(Clone, PartialEq, Message)]
pub(super) struct Entry {
    #[prost(uint64, required, tag = 1)]
    pub(super) kind: u64,
    #[prost(uint64, required, tag = 2)]
    pub(super) term: u64,
    #[prost(uint64, required, tag = 3)]
    pub(super) index: u64,
    #[prost(bytes, tag = 4)]
    pub(super) data: Vec<u8>,
}

/// The term of a member, and the last entry that it knows to be committed.
#[derive(Clone, PartialEq, Message)]
pub(super) struct HardState {
    #[prost(uint64, required, tag = 1)]
    pub(super) term: u64,
    #[prost(uint64, required, tag = 2)]
    pub(super) vote: u64,
    #[prost(uint64, required, tag = 3)]
    pub(super) commit: u64,
}

/// The record that says where a snapshot was taken.
#[derive(Clone, PartialEq, Message)]
pub(super) struct SnapshotMark {
    #[prost(uint64, required, tag = 1)]
    pub(super) index: u64,
    #[prost(uint64, required, tag = 2)]
    pub(super) term: u64,
}

/// A file that holds a [`Snapshot`].
#[derive(Clone, PartialEq, Message)]
pub(super) struct SnapshotFile {
    #[prost(uint32, required, tag = 1)]
    pub(super) crc: u32,
    #[prost(bytes, tag = 2)]
    pub(super) data: Vec<u8>,
}

/// A snapshot. Its data is an [`Encrypted`] [`SnapshotContent`].
#[derive(Clone, PartialEq, Message)]
pub(super) struct Snapshot {
    #[prost(bytes, tag = 1)]
    pub(super) data: Vec<u8>,
    #[prost(message, required, tag = 2)]
    pub(super) position: SnapshotPosition,
}

/// The last entry that a snapshot includes.
#[derive(Clone, PartialEq, Message)]
pub(super) struct SnapshotPosition {
    #[prost(bytes, tag = 1)]
    pub(super) voters: Vec<u8>,
    #[prost(uint64, required, tag = 2)]
    pub(super) index: u64,
    #[prost(uint64, required, tag = 3)]
    pub(super) term: u64,
}

/// The managers, and the encoded [`Objects`].
#[derive(Clone, PartialEq, Message)]
pub(super) struct SnapshotContent {
    #[prost(uint64, tag = 1)]
    pub(super) version: u64,
    #[prost(message, required, tag = 2)]
    pub(super) membership: Membership,
    #[prost(bytes, tag = 3)]
    pub(super) objects: Vec<u8>,
}

/// The present managers, and the raft IDs of former ones.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Membership {
    #[prost(message, repeated, tag = 1)]
    pub(super) members: Vec<Member>,
    #[prost(uint64, repeated, packed = "false", tag = 2)]
    pub(super) removed: Vec<u64>,
}

/// A manager.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Member {
    #[prost(uint64, tag = 1)]
    pub(crate) raft_id: u64,
    #[prost(string, tag = 2)]
    pub(crate) node_id: String,
    #[prost(string, tag = 3)]
    pub(crate) addr: String,
    #[prost(bytes, tag = 4)]
    pub(crate) status: Vec<u8>,
}

/// A manager is added, updated or removed. A removal has no member.
#[derive(Clone, PartialEq, Message)]
pub(super) struct MemberChange {
    #[prost(uint64, required, tag = 1)]
    pub(super) id: u64,
    #[prost(uint64, required, tag = 2)]
    pub(super) kind: u64,
    #[prost(uint64, required, tag = 3)]
    pub(super) raft_id: u64,
    #[prost(message, optional, tag = 4)]
    pub(super) member: Option<Member>,
}

/// Data with the cipher that protects it.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Encrypted {
    #[prost(uint64, tag = 1)]
    pub(super) algorithm: u64,
    #[prost(bytes, tag = 2)]
    pub(super) data: Vec<u8>,
    #[prost(bytes, tag = 3)]
    pub(super) nonce: Vec<u8>,
}

/// One transaction.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Request {
    #[prost(message, repeated, tag = 2)]
    pub(super) actions: Vec<Action>,
}

/// One object is created, updated or removed.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Action {
    #[prost(uint64, tag = 1)]
    pub(super) kind: u64,
    #[prost(message, optional, tag = 2)]
    pub(super) node: Option<Node>,
    #[prost(message, optional, tag = 3)]
    pub(super) service: Option<Service>,
    #[prost(message, optional, tag = 4)]
    pub(super) task: Option<Task>,
    #[prost(message, optional, tag = 5)]
    pub(super) network: Option<Object>,
    #[prost(message, optional, tag = 6)]
    pub(super) cluster: Option<Cluster>,
    #[prost(message, optional, tag = 7)]
    pub(super) secret: Option<Object>,
    #[prost(message, optional, tag = 10)]
    pub(super) config: Option<Object>,
}

/// The objects in a snapshot.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Objects {
    #[prost(message, repeated, tag = 1)]
    pub(super) nodes: Vec<Node>,
    #[prost(message, repeated, tag = 2)]
    pub(super) services: Vec<Service>,
    #[prost(message, repeated, tag = 3)]
    pub(super) networks: Vec<Object>,
    #[prost(message, repeated, tag = 4)]
    pub(super) tasks: Vec<Task>,
    #[prost(message, repeated, tag = 5)]
    pub(super) clusters: Vec<Cluster>,
    #[prost(message, repeated, tag = 6)]
    pub(super) secrets: Vec<Object>,
    #[prost(message, repeated, tag = 9)]
    pub(super) configs: Vec<Object>,
}

/// An [`Object`] with the state of its last update.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Service {
    #[prost(string, tag = 1)]
    pub(super) id: String,
    #[prost(message, required, tag = 2)]
    pub(super) meta: Meta,
    #[prost(message, required, tag = 3)]
    pub(super) spec: Spec,
    #[prost(message, required, tag = 5)]
    update: UpdateStatus,
}

#[derive(Clone, PartialEq, Message)]
struct UpdateStatus {
    #[prost(uint64, tag = 1)]
    state: u64,
}

impl Service {
    pub(super) fn is_changing(&self) -> bool {
        const UPDATING: u64 = 1;
        const ROLLBACK_STARTED: u64 = 4;
        matches!(self.update.state, UPDATING | ROLLBACK_STARTED)
    }
}

/// The fields that networks, secrets and configs have in common.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Object {
    #[prost(string, tag = 1)]
    pub(super) id: String,
    #[prost(message, required, tag = 2)]
    pub(super) meta: Meta,
    #[prost(message, required, tag = 3)]
    pub(super) spec: Spec,
}

/// When an object last changed.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Meta {
    #[prost(message, required, tag = 1)]
    pub(super) version: Version,
}

/// The commit index at the time of a change.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Version {
    #[prost(uint64, tag = 1)]
    pub(super) index: u64,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct Spec {
    #[prost(message, required, tag = 1)]
    pub(super) annotations: Annotations,
}

/// The name of an object.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Annotations {
    #[prost(string, tag = 1)]
    pub(super) name: String,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct Node {
    #[prost(string, tag = 1)]
    pub(super) id: String,
    #[prost(message, required, tag = 2)]
    pub(super) meta: Meta,
    #[prost(message, required, tag = 5)]
    pub(super) status: NodeStatus,
}

/// The address from which a node last connected.
#[derive(Clone, PartialEq, Message)]
pub(super) struct NodeStatus {
    #[prost(string, tag = 3)]
    pub(super) addr: String,
}

/// The swarm itself.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Cluster {
    #[prost(message, required, tag = 4)]
    pub(super) root_ca: RootCa,
}

/// The root CA, without its key.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct RootCa {
    #[prost(bytes, tag = 2)]
    pub(crate) certificate: Vec<u8>,
    #[prost(message, optional, tag = 5)]
    pub(crate) rotation: Option<Rotation>,
    #[prost(uint64, tag = 6)]
    pub(crate) last_forced_rotation: u64,
}

/// The root CA that an unfinished rotation leads to.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Rotation {
    #[prost(bytes, tag = 1)]
    pub(crate) certificate: Vec<u8>,
}
