//! Facts about a swarm and its nodes: the collected value, or the reason why it could not be collected.
//!
//! This crate performs no I/O. [`Snapshot::from_bundle`] turns a [`bundle::Bundle`] of collected artifacts
//! into a [`Snapshot`]; checks read the snapshot.

pub mod app;
pub mod balancer;
pub mod bundle;
pub mod connection;
pub mod container;
pub mod detail;
pub mod dotenv;
pub mod encoding;
pub mod engine;
pub mod errno;
pub mod events;
mod fact;
pub mod gossip_capture;
pub mod hidden;
pub mod host;
mod ids;
pub mod inventory;
pub mod join;
pub mod join_progress;
mod json_repair;
pub mod json_strings;
pub mod link;
pub mod log;
pub mod loss;
pub mod messages;
pub mod network;
mod only;
pub mod overlay;
pub mod own_service;
pub mod panel;
pub mod parallel;
pub mod parse;
mod peers;
pub mod program;
pub mod raft_frame;
pub mod redact;
mod released;
mod schema;
pub mod service;
mod snapshot;
pub mod stack;
mod states;
pub mod swarm;
mod text;
pub mod upgrade;
pub mod usage;
mod vantage;
pub mod volume;

pub use fact::{FACT_KEYWORD, Fact, FactGroup, GAP_KEY, Gap, GapReason, Source, Sourced};
pub use ids::{ContainerId, NetworkId, NodeId, NodeName, ServiceId, TaskId};
pub use jiff::{SignedDuration, Timestamp};
pub use json_repair::{JsonRepair, JsonRepairKind, repair_json};
pub use only::only;
pub use peers::{are_paired, is_probed_whole, peers_of, sample_of};
pub use schema::schema;
pub use snapshot::declared as artifact;
pub use snapshot::{FactVisitor, Host, Snapshot};
pub use states::{Availability, TaskState, UpdateState};
pub use swarm_netfilter as firewall;
pub use text::Text;
pub use vantage::Vantage;

// For programs that were written against earlier releases.
#[doc(hidden)]
pub use self::{FactGroup as Need, GapReason as Why, Sourced as Seen};
