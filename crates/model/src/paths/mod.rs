//! The path from a container to what it connects to, hop by hop: the name, the tasks behind it, the overlay, the listener.
//!
//! One [`Trace`] serves the checks and `why`. It uses a probe from the client where there is one, and otherwise what the managers
//! and the examined tasks show.

mod client;
mod edit;
mod finding;
pub mod listening;
mod node;
mod remedy;
mod target;
mod trace;

pub use client::{ClientService, callers};
pub use finding::report;
pub use remedy::{is_internal, readdress};
pub use target::{Instance, Server};
pub use trace::{PathFailure, Trace};
