//! What the programs behind `cargo xtask` share: the checkout, its builds and the guest.
//!
//! `xtask` itself does not link the product, so a lab starts after a short build. It hands the
//! commands that need more to the programs in `xtask/bench`, `xtask/maintain` and `xtask/release`.
#![expect(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a command prints"
)]
#![expect(
    clippy::disallowed_methods,
    reason = "the developer commands start cargo and chroot"
)]

pub mod dist;
pub mod guest;

use anyhow::{Context, Result, ensure};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

/// The packages that share one build of the product with `cargo run` and `cargo test`.
///
/// Cargo chooses features by the selected packages, so `--package` would compile most crates again.
/// `xtask-release` is left out because `rpm` adds features to crates that the product uses.
pub const SHARED_BUILD: [&str; 3] = ["--workspace", "--exclude", "xtask-release"];

/// Builds the doctor, and returns its path.
pub fn build_doctor() -> Result<PathBuf> {
    build_program("swarm-doctor")
}

/// Builds one program of [`SHARED_BUILD`], and returns its path.
pub fn build_program(name: &str) -> Result<PathBuf> {
    run(cargo().args(["build", "--bin", name]).args(SHARED_BUILD))?;
    Ok(target_directory().join("debug").join(name))
}

/// Runs a command that has to succeed.
pub fn run(command: &mut Command) -> Result<()> {
    let program = command.get_program().display().to_string();
    let status = command
        .status()
        .with_context(|| format!("failed to start {program}"))?;
    ensure!(status.success(), "{program} ended with {status}");
    Ok(())
}

/// Prints the error of a command, if it has one, and returns its exit code.
pub fn finish(result: Result<ExitCode>) -> ExitCode {
    result.unwrap_or_else(|error| {
        eprintln!("error: {error:#}");
        ExitCode::FAILURE
    })
}

/// Cargo in the root of the checkout.
pub fn cargo() -> Command {
    command("cargo")
}

/// A program in the root of the checkout. It does not inherit what `cargo run` sets: build scripts would see a change and run again.
pub fn command(program: &str) -> Command {
    let mut command = Command::new(program);
    for (name, _) in std::env::vars_os() {
        if name.to_str().is_some_and(|name| {
            name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_")
        }) {
            command.env_remove(name);
        }
    }
    command.current_dir(root());
    command
}

/// The root of the checkout.
pub fn root() -> PathBuf {
    let manifest = Path::new(env!("CARGO_MANIFEST_DIR"));
    manifest.parent().unwrap_or(manifest).to_owned()
}

/// The target directory of cargo.
pub fn target_directory() -> PathBuf {
    std::env::var_os("CARGO_TARGET_DIR").map_or_else(|| root().join("target"), PathBuf::from)
}
