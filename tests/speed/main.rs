//! Benchmarks that need no engine: `cargo speed NAME` runs one in an optimised build.
//! They run in this folder, so give absolute paths in their variables.
#![expect(clippy::print_stdout, reason = "a benchmark prints what it measured")]

mod busy_log;
mod drain;
mod files;
mod formats;
mod plan;
mod scale;
