//! A doubt names a look, and never the option that takes it.

use regex::Regex;
use std::fs;
use std::path::{Path, PathBuf};

/// The code and the tables that judge facts.
const JUDGING: [&str; 6] = [
    "checks/src",
    "crates/catalogue/errors",
    "crates/diagnosis/src/judge",
    "crates/forecast/src",
    "crates/model/src",
    "crates/rules/src",
];
/// The one file that says how a user asks for a look.
const ADVICE: &str = "crates/model/src/look.rs";

fn files_in(folder: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(folder)
        .unwrap()
        .map(|entry| entry.unwrap().path());
    paths
        .flat_map(|path| {
            if path.is_dir() {
                files_in(&path)
            } else {
                vec![path]
            }
        })
        .collect()
}

#[test]
fn no_check_names_an_option_that_takes_a_look() {
    // Docker and other programs have options that begin like these, such as `--listen-addr`.
    let option =
        Regex::new(r"--(all-nodes|api-only|bundle|focus|listen|sites)(?:[^-a-z]|$)").unwrap();
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));

    let mut naming = Vec::new();
    let files = JUDGING
        .iter()
        .flat_map(|folder| files_in(&root.join(folder)));
    for path in files.filter(|path| !path.ends_with(ADVICE)) {
        let text = fs::read_to_string(&path).unwrap_or_default();
        // The page of a check is a part of the manual, and may name options.
        let code = text
            .lines()
            .filter(|line| !line.trim_start().starts_with("//"));
        // A step of an upgrade that the operator carries out later is no doubt of this run.
        let code = code.filter(|line| !line.contains("swarm-doctor preflight --reboot"));
        naming.extend(
            code.filter(|line| option.is_match(line))
                .map(|line| format!("{}: {line}", path.display())),
        );
    }
    assert!(naming.is_empty(), "{}", naming.join("\n"));
}
