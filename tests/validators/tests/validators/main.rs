//! Tests that give our output to other programs. A test whose program is missing says so.
#![expect(
    clippy::unwrap_used,
    clippy::panic,
    reason = "an unreadable report has to stop the test"
)]

mod formats;
mod mcp;
mod schemas;
mod scripts;

fn doctor() -> std::process::Command {
    swarm_harness::isolated(swarm_harness::built_doctor())
}
