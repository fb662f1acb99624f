//! The recorded sets in `fixtures/releases`.

use crate::Interface;
use std::fs;
use std::path::{Path, PathBuf};

/// Lines of a9f26d8 to which 78b1bd62 gave another value, by their end. `docs/upgrade.md` has a row for each. The list
/// is closed: nothing that a later release has may change.
const SUPERSEDED: &[&str] = &[
    ".summary.checks number",
    ".risk = harmless",
    ".risk = restarts-tasks",
    ".risk = endangers-quorum",
    ".risk = by-hand",
    ".kind = mend-json",
    ".kind = open-filter",
    ".kind = by-hand",
    ".need = overheard",
];

/// The entries of a folder, in order.
pub fn entries(folder: &Path) -> Vec<PathBuf> {
    let mut entries: Vec<_> = fs::read_dir(folder)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .collect();
    entries.sort();
    entries
}

/// The folder of each release.
pub fn sets() -> Vec<PathBuf> {
    let sets = entries(&swarm_harness::checkout().join("fixtures/releases"));
    assert!(sets.len() >= 2, "{sets:?}");
    sets
}

/// The lines that a release promises.
pub fn promised(set: &Path) -> Interface {
    let superseded =
        |line: &str| set.ends_with("a9f26d8") && SUPERSEDED.iter().any(|end| line.ends_with(end));
    let text = fs::read_to_string(set.join("interface.txt")).unwrap();
    text.lines()
        .filter(|line| !superseded(line))
        .map(str::to_owned)
        .collect()
}
