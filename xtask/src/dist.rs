//! `cargo xtask dist`: one stripped static binary that runs in an empty root file system.

use anyhow::{Context, bail, ensure};
use std::path::{Path, PathBuf};
use std::process::Command;
use swarm_package::Architecture;

/// Builds the binary into `target/dist`, and verifies that it needs only a kernel.
pub fn dist(architecture: Architecture) -> anyhow::Result<PathBuf> {
    ensure_tools(architecture)?;
    let built = build(architecture)?;
    let folder = crate::root()
        .join("target/dist")
        .join(if architecture.is_native() {
            ""
        } else {
            architecture.name
        });
    std::fs::create_dir_all(&folder)?;
    let binary = folder.join("swarm-doctor");
    std::fs::copy(&built, &binary)
        .with_context(|| format!("failed to copy {}", built.display()))?;
    if architecture.is_native() {
        on_an_empty_root(&binary)?;
    } else {
        ensure!(
            architecture
                .command(&binary)
                .arg("version")
                .status()?
                .success(),
            "it does not run under qemu-user"
        );
    }
    let size = std::fs::metadata(&binary)?.len();
    println!(
        "{}: {:.1} MiB, static",
        binary.display(),
        size as f64 / f64::from(1 << 20)
    );
    Ok(binary)
}

fn target(architecture: Architecture) -> String {
    format!("{}-unknown-linux-gnu", architecture.name)
}

fn cross_compiler(architecture: Architecture) -> String {
    format!("{}-linux-gnu-gcc", architecture.name)
}

/// Names what a build for another processor lacks, before any time is spent on it.
pub fn ensure_tools(architecture: Architecture) -> anyhow::Result<()> {
    if architecture.is_native() {
        return Ok(());
    }
    let (Architecture { name, debian, .. }, target) = (architecture, target(architecture));
    for program in [cross_compiler(architecture), format!("qemu-{name}")] {
        ensure!(
            Command::new(&program).arg("--version").output().is_ok(),
            "{program} is missing: run `apt install crossbuild-essential-{debian} qemu-user`, or choose another --arch"
        );
    }
    let library = Command::new("rustc")
        .args(["--print", "target-libdir", "--target", &target])
        .output()?;
    ensure!(
        Path::new(String::from_utf8(library.stdout)?.trim()).exists(),
        "Rust has no standard library for {name}: run `rustup target add {target}`, or choose another --arch"
    );
    Ok(())
}

/// Builds a static binary. `--target` keeps the flags from build scripts and macros,
/// which are loaded by a compiler that is not static.
fn build(architecture: Architecture) -> anyhow::Result<PathBuf> {
    let target = target(architecture);
    let mut cargo = crate::cargo();
    cargo.args([
        "build",
        "--locked",
        "--package",
        "swarm-doctor",
        "--release",
        "--target",
        &target,
    ]);
    cargo.env("RUSTFLAGS", "-Ctarget-feature=+crt-static");
    if !architecture.is_native() {
        cargo.arg(format!(
            "--config=target.{target}.linker='{}'",
            cross_compiler(architecture)
        ));
    }
    ensure!(
        cargo.status().context("failed to start cargo")?.success(),
        "the build failed"
    );
    Ok(crate::target_directory()
        .join(target)
        .join("release/swarm-doctor"))
}

/// Runs it in a root file system without libraries, /proc and /etc. Without root, prints that this is skipped.
fn on_an_empty_root(binary: &Path) -> anyhow::Result<()> {
    let empty = tempfile::tempdir()?;
    std::fs::copy(binary, empty.path().join("swarm-doctor"))?;
    let output = Command::new("chroot")
        .arg(empty.path())
        .args(["/swarm-doctor", "--version"])
        .output();
    match output {
        Ok(output) if output.status.success() => Ok(()),
        Ok(output) if String::from_utf8_lossy(&output.stderr).contains("not permitted") => {
            println!("skipped: only root may run it on an empty root");
            Ok(())
        }
        Ok(output) => bail!(
            "it does not run on an empty root: {}",
            String::from_utf8_lossy(&output.stderr)
        ),
        Err(error) => Err(error).context("failed to start chroot"),
    }
}
