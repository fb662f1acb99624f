//! Tests that give our output to other programs. A test whose program is missing says so.

mod formats;
mod mcp;
mod schemas;
mod scripts;

fn doctor() -> std::process::Command {
    swarm_harness::isolated(swarm_harness::built_doctor())
}
