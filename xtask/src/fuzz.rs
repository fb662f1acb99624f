//! `cargo xtask fuzz`: runs the fuzz targets, which are tests named `fuzz_...`, with libFuzzer for as long as wanted.

use anyhow::{Context, ensure};
use std::path::PathBuf;
use std::process::{Command, Stdio};

/// Runs the targets whose names begin so, each in a separate process.
pub(crate) fn fuzz(target: Option<&str>, seconds: u64) -> anyhow::Result<()> {
    let library = library().context(
        "libFuzzer is not installed; install libfuzzer-14-dev or a later one, or set LIBFUZZER",
    )?;
    let tests = |arguments: &[&str]| {
        let mut cargo = Command::new("cargo");
        cargo
            .current_dir(xtask::root())
            .args(["test", "--quiet", "--tests", "--"])
            .args(arguments)
            .env(
                "RUSTC_WORKSPACE_WRAPPER",
                xtask::root().join("tests/fuzz/instrument"),
            )
            .env("LIBFUZZER", &library)
            .env(swarm_fuzz::SECONDS, seconds.to_string())
            .stderr(Stdio::inherit());
        cargo.output().context("failed to start cargo")
    };
    let prefix = format!("fuzz_{}", target.unwrap_or_default());
    let listed = tests(&["--list", &prefix])?;
    ensure!(listed.status.success(), "the build failed");
    let listed = String::from_utf8_lossy(&listed.stdout);
    let names: Vec<&str> = listed
        .lines()
        .filter_map(|line| line.strip_suffix(": test"))
        .collect();
    ensure!(!names.is_empty(), "no test is named {prefix}");
    let mut failed = Vec::new();
    for name in names {
        println!("== {name}");
        if !tests(&["--nocapture", "--exact", name])?.status.success() {
            failed.push(name);
        }
    }
    ensure!(failed.is_empty(), "failed: {}", failed.join(", "));
    Ok(())
}

/// The static library: the one that `LIBFUZZER` names, or Debian's.
fn library() -> Option<PathBuf> {
    let installed = || {
        let folders = std::fs::read_dir("/usr/lib").ok()?.flatten();
        folders
            .map(|folder| folder.path().join("lib/libFuzzer.a"))
            .filter(|path| path.exists())
            .max()
    };
    std::env::var_os("LIBFUZZER")
        .map(PathBuf::from)
        .or_else(installed)
}
