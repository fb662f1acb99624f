//! Records what an optimised build was made from: its commit, and a digest of the sources where they differ from it.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::path::Path;
use std::process::Command;
use std::{env, fs, io};

const SOURCES: [&str; 5] = ["Cargo.lock", "Cargo.toml", "checks", "crates", "src"];

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-changed=build.rs");

    // A development build records nothing, because it would otherwise be compiled again after each commit.
    if env::var("PROFILE").as_deref() != Ok("release") {
        return Ok(());
    }

    env::set_current_dir("../..")?;
    // The reflog of HEAD changes with each commit and checkout.
    let reflog = git(&["rev-parse", "--git-path", "logs/HEAD"]);
    for path in SOURCES.into_iter().chain(reflog.as_deref()) {
        println!(
            "cargo::rerun-if-changed={}",
            std::path::absolute(path)?.display()
        );
    }

    println!(
        "cargo::rustc-env=SWARM_DOCTOR_COMMIT={}",
        describe_sources()?
    );

    println!("cargo::rerun-if-env-changed=SOURCE_DATE_EPOCH");
    let date = env::var("SOURCE_DATE_EPOCH")
        .ok()
        .map(|seconds| format!("@{seconds}"));
    if let Some(date) = date.or_else(|| git(&["log", "-1", "--format=%cI"])) {
        println!("cargo::rustc-env=SWARM_DOCTOR_DATE={date}");
    }
    Ok(())
}

fn describe_sources() -> io::Result<String> {
    let Some(commit) = git(&["rev-parse", "--short=12", "HEAD"]) else {
        return Ok(format!("none (sources {:016x})", hash_sources()?));
    };

    let mut status = vec!["--no-optional-locks", "status", "--porcelain", "--"];
    status.extend(SOURCES);
    let has_uncommitted_changes = git(&status).is_some();
    if !has_uncommitted_changes {
        return Ok(commit);
    }
    Ok(format!(
        "{commit} with changes (sources {:016x})",
        hash_sources()?
    ))
}

/// The output of git, or `None` if it fails or prints nothing. `--git-dir` keeps git from using an enclosing repository, in which an
/// unpacked source archive may lie.
#[expect(
    clippy::disallowed_methods,
    reason = "git runs at build time, not on a node"
)]
fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git")
        .arg("--git-dir=.git")
        .args(arguments)
        .output()
        .ok()?;
    let text = String::from_utf8(output.stdout).ok()?.trim().to_owned();
    (output.status.success() && !text.is_empty()).then_some(text)
}

fn hash_sources() -> io::Result<u64> {
    let mut hasher = DefaultHasher::new();
    for path in SOURCES {
        hash_tree(Path::new(path), &mut hasher)?;
    }
    Ok(hasher.finish())
}

fn hash_tree(path: &Path, hasher: &mut DefaultHasher) -> io::Result<()> {
    if !path.is_dir() {
        (path, fs::read(path).ok()).hash(hasher);
        return Ok(());
    }

    let mut entries = fs::read_dir(path)?
        .map(|entry| Ok(entry?.path()))
        .collect::<io::Result<Vec<_>>>()?;
    entries.sort();
    entries
        .iter()
        .try_for_each(|entry| hash_tree(entry, hasher))
}
