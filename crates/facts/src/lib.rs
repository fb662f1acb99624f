//! Facts about a swarm and its nodes. This crate defines and parses them, and performs no I/O.
//!
//! The collectors fill a [`bundle::Bundle`] with raw artifacts. [`Snapshot::from_bundle`] parses those into a [`Snapshot`], which
//! has the facts about the swarm and a [`Host`] for each examined node. Checks read the snapshot.
//!
//! Begin with [`Fact`], which is either a value with its source or a [`Gap`] that says why the value is missing. Then read
//! `examination/snapshot.rs`, which lists every fact with its artifact and its parser.
//!
//! | Folder | Subject |
//! | --- | --- |
//! | `system` | a node's operating system and logs |
//! | `net` | networks, and probes between nodes |
//! | `cluster` | nodes, services and tasks |
//! | `node` | the engine and its containers |
//! | `compose` | a stack before it is deployed |
//! | [`workload`] | the settings of a service, and how two differ |
//! | [`release`] | comparing a stack with what is deployed |
//! | [`app`] | applications that form their own clusters |
//! | [`connection`] | what containers connect to, and the routes of proxies |
//! | [`parse`] | turning artifacts into facts |
//! | `secrets` | redacting artifacts |
//! | `examination` | the snapshot of one run |
//! | `util` | helpers for text and threads |

pub mod app;
pub mod bundle;
pub mod connection;
pub mod parse;
pub mod release;
pub mod workload;

mod cluster;
mod compose;
mod examination;
mod fact;
mod ids;
mod net;
mod node;
mod secrets;
mod system;
mod util;

// The private folders only group the sources. Other crates use their modules directly, as in `swarm_facts::service`.
pub use cluster::{hidden, join, join_progress, panel, raft_frame, service, swarm, versions};
pub use compose::{dotenv, plan, stack};
pub use examination::{detail, other_nodes, own_service, program};
pub use net::{gossip_capture, link, loss, network, overlay};
pub use node::{balancer, container, engine, events, inventory, usage, volume};
pub use secrets::{messages, redact};
pub use system::{errno, host, log, upgrade};
#[doc(hidden)]
pub use util::host_name;
pub use util::{encoding, json_strings, parallel};

pub use cluster::states::{Availability, TaskState, UpdateState};
pub use examination::peers::{are_paired, is_probed_whole, peers_of, sample_of};
pub use examination::schema::schema;
pub use examination::snapshot::declared as artifact;
pub use examination::snapshot::{FactVisitor, Host, Snapshot};
pub use examination::vantage::Vantage;
pub use fact::{FACT_KEYWORD, Fact, FactGroup, GAP_KEY, Gap, GapReason, Source, Sourced};
pub use ids::{ContainerId, NetworkId, NodeId, NodeName, ServiceId, TaskId};
pub use jiff::{SignedDuration, Timestamp};
pub use swarm_netfilter as firewall;
pub use util::json_repair::{JsonRepair, JsonRepairKind, repair_json};
pub use util::only::only;
pub use util::text::Text;
