//! `cargo xtask faults --qemu`: runs the same command in one boot of QEMU, and brings its files back.

use std::path::Path;
use std::process::{Command, ExitCode};
use std::time::Duration;
use std::{env, fs};

use anyhow::{Result, ensure};
use swarm_lab::{Engine, Qemu};

/// The time limit of a boot.
const LIMIT: Duration = Duration::from_secs(12 * 3600);

/// Runs the bench with the arguments of this process. `results` are the options that name a path to write.
pub(crate) fn run(
    doctor: &Path,
    faults: &Path,
    engines: &[String],
    results: [(&str, Option<&Path>); 2],
) -> Result<ExitCode> {
    let mut guest = Qemu::find()?;
    for engine in engines {
        ensure!(
            !engine.contains('/'),
            "the guest takes an engine by its version, and not from {engine}"
        );
        guest = guest.with_engine(&Engine::find(engine)?)?;
    }
    let folder = tempfile::tempdir()?;
    let payload = folder.path().join("payload");
    fs::create_dir(&payload)?;
    // Each node gets a copy of the doctor, and symbols make it several times larger.
    succeed(
        Command::new("strip")
            .arg("-o")
            .arg(payload.join("swarm-doctor"))
            .arg(doctor),
    )?;
    succeed(
        Command::new("strip")
            .arg("-o")
            .arg(payload.join("xtask"))
            .arg(env::current_exe()?),
    )?;
    copy(faults, &payload.join("faults"))?;

    // A later option overrides an earlier one.
    let given = env::args()
        .skip(2)
        .filter(|word| word != "--qemu")
        .map(|word| swarm_model::shell_quote(&word));
    let mut words: Vec<String> = given.collect();
    words.push("--doctor /payload/swarm-doctor --folder /payload/faults".to_owned());
    let results: Vec<_> = results
        .into_iter()
        .filter_map(|(option, path)| Some((option, path?)))
        .collect();
    words.extend(
        results
            .iter()
            .map(|(option, _)| format!("{option} /payload/out/{option}")),
    );
    let script = format!(
        "CARGO_TARGET_DIR=/payload/out /payload/xtask faults --jobs 1 {} 2>&1",
        words.join(" ")
    );
    fs::write(payload.join("run"), script)?;

    let ended = guest.run(&payload, &[], LIMIT, |line| {
        println!("{line}");
        Ok(())
    });
    let failures = xtask::target_directory().join("faults");
    for (name, path) in results.into_iter().chain([("faults", failures.as_path())]) {
        if payload.join(name).exists() {
            copy(&payload.join(name), path)?;
        }
    }
    ended.map(|()| ExitCode::SUCCESS)
}

fn copy(from: &Path, to: &Path) -> Result<()> {
    succeed(
        Command::new("cp")
            .args(["--recursive", "--no-target-directory"])
            .arg(from)
            .arg(to),
    )
}

fn succeed(command: &mut Command) -> Result<()> {
    let status = command.status()?;
    ensure!(status.success(), "{command:?} ended with {status}");
    Ok(())
}
