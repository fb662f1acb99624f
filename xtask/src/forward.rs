//! Hands a command to another program, which is built only when one of its commands is used.

use anyhow::{Context, Result};
use clap::Args;
use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;

/// Accepts any arguments, `--help` included, because the other program parses them.
#[derive(Args)]
#[command(disable_help_flag = true)]
pub(crate) struct Forwarded {
    /// Run the command with --help to see its arguments
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    arguments: Vec<OsString>,
}

/// Continues in a program that shares the build of the product.
pub(crate) fn to_program(name: &str) -> Result<()> {
    replace_process(&xtask::build_program(name)?)
}

/// Continues in the packager. It is optimised, because it compresses each binary several times.
pub(crate) fn to_packager() -> Result<()> {
    xtask::run(xtask::cargo().args(["build", "--release", "--package", "xtask-release"]))?;
    replace_process(&xtask::target_directory().join("release/xtask-release"))
}

/// Starts the program with the arguments of this process. Returns only if that fails.
fn replace_process(program: &Path) -> Result<()> {
    let error = Command::new(program)
        .args(std::env::args_os().skip(1))
        .exec();
    Err(error).with_context(|| format!("failed to start {}", program.display()))
}
