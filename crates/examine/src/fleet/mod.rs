//! All nodes of the swarm: each one collects its own facts, and they are judged together. This node collects directly; the
//! others are reached with ssh, or by a service of the swarm.
//! Nothing is started and nothing is created unless `--all-nodes` or an `ssh://` address is given.

mod account;
mod arguments;
mod connection;
mod first;
mod free_cpu;
mod gather;
mod label;
mod lines;
mod login;
mod missing;
mod plan;
mod pool;
mod progress;
mod registry_auth;
mod relay;
mod remote_stack;
mod ssh;
mod swarm;
mod transport;

pub use gather::{Additions, Gathered, Reach, Wanted, gather, gather_with};
pub use login::{Login, collect};
pub use missing::{Missing, report};
pub use pool::sharing_connections;
pub use relay::{collect_as_lines, relay};
pub use remote_stack::stored_objects_as_json;
