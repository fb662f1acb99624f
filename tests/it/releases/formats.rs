//! Each stored format has a row in `docs/compatibility.md`, and a sample that opens.

use super::{doctor, sets};
use regex::Regex;
use serde_json::Value;
use std::fs;
use std::path::Path;

/// Whether a set has a sample of each format. The first two were recorded with fewer.
pub(super) fn has_all(set: &Path) -> bool {
    !set.ends_with("a9f26d8") && !set.ends_with("78b1bd62")
}

#[test]
fn the_page_lists_each_format_that_the_code_names() {
    let page = include_str!("../../../docs/compatibility.md");
    let table = page
        .split("\n## ")
        .find(|section| section.starts_with("Stored formats"))
        .unwrap();
    let named = Regex::new(r"swarm-doctor\.[a-z-]+/v\d+").unwrap();
    let numbered = Regex::new(r"const FORMAT: u\d+ = (\d+);").unwrap();
    let root = glob::Pattern::escape(env!("CARGO_MANIFEST_DIR"));
    let sources =
        ["src", "crates"].map(|folder| glob::glob(&format!("{root}/{folder}/**/*.rs")).unwrap());
    let mut rows = Vec::new();
    for path in sources
        .into_iter()
        .flatten()
        .flatten()
        .filter(|path| !path.ends_with("tests.rs"))
    {
        let code = fs::read_to_string(&path).unwrap();
        rows.extend(named.find_iter(&code).map(|name| name.as_str().to_owned()));
        // A format with a plain number goes by the folder of its code.
        for number in numbered.captures_iter(&code) {
            let folder = path
                .parent()
                .unwrap()
                .iter()
                .rfind(|name| *name != "src")
                .unwrap()
                .to_string_lossy();
            rows.push(format!(
                "| {} | {} |",
                folder.replace("journal", "receipt"),
                &number[1]
            ));
        }
    }
    for kind in ["swarm-doctor.bundle", "| backup", "| receipt"] {
        assert!(
            rows.iter().any(|row| row.starts_with(kind)),
            "the version of {kind} has moved"
        );
    }
    rows.retain(|row| !table.contains(row));
    assert_eq!(rows, [""; 0], "docs/compatibility.md lacks these");
}

/// `interface.txt` has their keys.
#[test]
fn the_documents_of_each_release_keep_their_version() {
    let version = |document: &str| {
        serde_json::from_str::<Value>(document).unwrap()["schema"]
            .as_str()
            .unwrap()
            .to_owned()
    };
    assert!(sets().iter().any(|set| has_all(set)));
    for set in sets().iter().filter(|set| has_all(set)) {
        for (file, call) in swarm_release::SAMPLES {
            // That release has no `show`.
            if set.ends_with("f96f04d3") && file == "show.json" {
                continue;
            }
            let now = doctor(set, &call.split(' ').collect::<Vec<_>>()).stdout;
            assert_eq!(
                version(&now),
                version(&fs::read_to_string(set.join(file)).unwrap()),
                "{call}"
            );
        }
    }
}

#[test]
fn the_backup_of_each_release_opens_whole() {
    for set in sets().iter().filter(|set| has_all(set)) {
        let folder = tempfile::tempdir().unwrap();
        let (state, no_engine) = (
            format!("{}/state", folder.path().display()),
            format!("unix://{}/none", folder.path().display()),
        );
        let plan = doctor(
            set,
            &[
                "restore",
                "backup.tar.zst",
                "--dry-run",
                "--state-dir",
                &state,
                "-H",
                &no_engine,
            ],
        );
        let said = plan.stdout + &plan.stderr;
        assert!(
            said.contains("backup.tar.zst is complete"),
            "{}: {said}",
            set.display()
        );
    }
}
