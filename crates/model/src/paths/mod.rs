//! The path from a container to what it connects to, hop by hop: the name, the tasks behind it, the overlay, the listener.
//!
//! One [`Trace`] serves the checks and `why`. It uses a probe from the client where there is one, and otherwise what the managers
//! and the examined tasks show.

mod bridge;
mod client;
mod edit;
mod finding;
pub mod listening;
mod node;
mod readdress;
mod remedy;
mod route;
pub mod startup;
mod stray;
mod target;
mod trace;

pub use client::{RunningWorkload, running_workloads, stopped_container, workload_meant};
pub use edit::edit_address_steps;
pub use finding::{report_path_failure, summarize_path_failure};
pub use readdress::readdress;
pub use remedy::is_internal;
pub use route::{Platform, place_of, workload_of};
pub use stray::StrayAddress;
pub use target::{Instance, Server, has_address, usual_port};
pub use trace::{PathFailure, Trace, guess_listener_mismatch};
