//! Other people's programs that read our output: validators, a browser and the official MCP client.
//!
//! `cargo xtask test` installs them, and runs the tests of this package.
#![expect(
    clippy::disallowed_methods,
    reason = "the readers of reports are programs"
)]

mod consumer;
pub mod mcp;
pub mod schema;

pub use consumer::Consumer;

use std::path::PathBuf;

/// The path of a file that `cargo xtask test` has downloaded.
fn fetched(file: &str) -> PathBuf {
    swarm_harness::build_folder().join("consumers").join(file)
}
