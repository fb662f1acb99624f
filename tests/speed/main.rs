//! Benchmarks: `cargo speed NAME` runs one in an optimised build. Only `commands` needs engines, and root.
//! They run in this folder, so give absolute paths in their variables.
#![expect(clippy::print_stdout, reason = "a benchmark prints what it measured")]

mod busy_log;
mod commands;
mod drain;
mod files;
mod formats;
mod plan;
mod scale;
