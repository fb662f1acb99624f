//! `docs/coverage.md` names checks, fixtures and faults. Each of them exists, and each check is named.

use checks::built_in;
use regex::Regex;
use std::collections::BTreeSet;
use std::path::Path;

/// The columns with names in backticks: checks, a fixture, a fault.
const COLUMNS: usize = 5;

#[test]
fn the_coverage_page_names_each_check_and_only_what_exists() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let page = std::fs::read_to_string(root.join("docs/coverage.md")).unwrap();
    let name = Regex::new(r"`([a-z]+/[a-z0-9.-]+(?:/[a-z0-9.-]+)?)`").unwrap();
    let known: BTreeSet<String> = built_in().map(|check| check.meta.id.to_string()).collect();
    let mut named = BTreeSet::new();
    let mut wrong = Vec::new();
    for row in page.lines().filter(|line| line.starts_with("| ") && !line.starts_with("| ---")) {
        let cells: Vec<&str> = row.trim_matches('|').split(" | ").collect();
        assert_eq!(cells.len(), COLUMNS, "{row}");
        let names =
            |cell: &str| name.captures_iter(cell).map(|found| found[1].to_owned()).collect::<Vec<_>>();
        for check in names(cells[1]) {
            if !known.contains(&check) {
                wrong.push(format!("no check {check}: {row}"));
            }
            named.insert(check);
        }
        for fixture in names(cells[2]) {
            if !root.join("fixtures").join(&fixture).join("scenario.toml").is_file() {
                wrong.push(format!("no fixture {fixture}: {row}"));
            }
        }
        for fault in names(cells[3]).into_iter().filter(|name| name.matches('/').count() == 1) {
            if !root.join("tests/live/faults").join(&fault).with_extension("toml").is_file() {
                wrong.push(format!("no fault {fault}: {row}"));
            }
        }
    }
    wrong.extend(known.difference(&named).map(|check| format!("no row names {check}")));
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}
