//! The source files of the library, from the working tree or from a commit.

use anyhow::{Context, Result, ensure};
use std::collections::BTreeMap;
use std::io::Read as _;
use std::process::Command;

const FOLDERS: [&str; 3] = ["src", "checks/src", "crates"];

/// The text of each file, by its path in the repository.
pub(crate) type Sources = BTreeMap<String, String>;

pub(crate) fn of_working_tree() -> Result<Sources> {
    let root = xtask::root();
    let mut sources = Sources::new();
    for entry in FOLDERS
        .iter()
        .flat_map(|folder| walkdir::WalkDir::new(root.join(folder)))
    {
        let file = entry?.into_path();
        let path = file.strip_prefix(&root)?.to_string_lossy().into_owned();
        if is_of_library(&path) {
            sources.insert(path, std::fs::read_to_string(&file)?);
        }
    }
    Ok(sources)
}

pub(crate) fn of_commit(commit: &str) -> Result<Sources> {
    let mut git = Command::new("git");
    git.current_dir(xtask::root())
        .args(["archive", "--end-of-options", commit])
        .args(FOLDERS);
    let archive = git.output().context("failed to start git")?;
    ensure!(
        archive.status.success(),
        "cannot read {commit}: {}",
        String::from_utf8_lossy(&archive.stderr).trim()
    );

    let mut sources = Sources::new();
    for entry in tar::Archive::new(archive.stdout.as_slice()).entries()? {
        let mut entry = entry?;
        let path = entry.path()?.to_string_lossy().into_owned();
        if is_of_library(&path) {
            entry.read_to_string(sources.entry(path).or_default())?;
        }
    }
    Ok(sources)
}

fn is_of_library(path: &str) -> bool {
    path.ends_with(".rs") && path.contains("src/") && !path.ends_with("tests.rs")
}

/// The commits in the last two rows of the table of releases.
pub(crate) fn last_two_releases() -> Result<Vec<String>> {
    let page = std::fs::read_to_string(xtask::root().join("docs/compatibility.md"))?;
    let cells = page
        .lines()
        .filter_map(|line| line.split('|').nth(2))
        .map(str::trim);
    let is_commit =
        |cell: &&str| cell.len() == 8 && cell.bytes().all(|digit| digit.is_ascii_hexdigit());
    let mut commits = Vec::from_iter(cells.filter(is_commit).map(str::to_owned));
    ensure!(
        commits.len() >= 2,
        "docs/compatibility.md lists fewer than two releases"
    );
    Ok(commits.split_off(commits.len() - 2))
}
