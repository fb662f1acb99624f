//! Runs the real fixer on a host in memory, where any durable act can fail or end the process.

mod service_diff;
mod system;
mod trial;

pub use service_diff::service_diff;
pub use system::{Failure, FakeSystem, State};
pub use trial::{Trial, trial};

/// Where the fixer keeps its receipts on the fake host.
pub const RECEIPTS: &str = "/var/lib/swarm-doctor/receipts";

/// Runs a step of a [`Trial`] to its end.
pub fn block_on<T>(work: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .build()
        .unwrap()
        .block_on(work)
}
