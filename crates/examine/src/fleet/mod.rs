//! All nodes of the swarm: each one collects its own facts, and they are judged together. This node collects directly; the
//! others are reached with ssh, or by a service of the swarm.
//! Nothing is started on another node unless the user has asked for it or allowed it.

mod account;
mod arguments;
mod connection;
mod first;
mod free_cpu;
mod gather;
mod host_key;
mod label;
mod lines;
mod login;
mod plan;
mod pool;
mod progress;
mod registry_auth;
mod relay;
mod remote_stack;
mod ssh;
mod swarm;
mod transport;

pub use gather::Reach;
pub(crate) use gather::gather;
pub use login::Login;
pub(crate) use login::collect;
pub use pool::sharing_connections;
pub use relay::{collect_as_lines, relay};
pub use remote_stack::stored_objects_as_json;
