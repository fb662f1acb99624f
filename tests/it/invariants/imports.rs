//! The parts of a crate import each other in one direction. Between crates, the manifests enforce that.

use regex::Regex;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

type Imports = BTreeMap<String, BTreeSet<String>>;

/// The parts of a crate that each of its parts imports, without tests.
fn imports(source: &str) -> Imports {
    let import = Regex::new(r"\bcrate::([a-z_0-9]+)").unwrap();
    let mut imports = Imports::new();
    let mut folders = vec![Path::new(env!("CARGO_MANIFEST_DIR")).join(source)];
    let root = folders[0].clone();
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|it| it == "rs")
                && !path
                    .iter()
                    .any(|part| part == "tests" || part == "tests.rs")
            {
                let part = path
                    .strip_prefix(&root)
                    .unwrap()
                    .iter()
                    .next()
                    .unwrap()
                    .to_string_lossy();
                let part = part.trim_end_matches(".rs").to_owned();
                let text = fs::read_to_string(&path).unwrap();
                let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap();
                let found = import.captures_iter(code).map(|found| found[1].to_owned());
                imports
                    .entry(part.clone())
                    .or_default()
                    .extend(found.filter(|other| *other != part));
            }
        }
    }
    imports
}

#[test]
fn no_parts_import_each_other_in_a_circle() {
    for source in [
        "src",
        "checks/src",
        "crates/facts/src",
        "crates/model/src",
        "crates/diagnosis/src",
        "crates/fix/src",
    ] {
        let left = in_circles(imports(source));
        assert!(left.is_empty(), "a circle in {source} is among {left:?}");
    }
}

/// The parts that are in a circle or import one that is.
fn in_circles(mut imports: Imports) -> Imports {
    // A part is in no circle if none of those that it imports is.
    loop {
        let left: BTreeSet<String> = imports.keys().cloned().collect();
        imports.retain(|_, others| !others.is_disjoint(&left));
        if imports.len() == left.len() {
            return imports;
        }
    }
}

/// What two checks need belongs into `crates/model`, or into the `mod.rs` of their folder.
#[test]
fn no_check_imports_another_check() {
    let import = Regex::new(r"\bsuper::([a-z_0-9]+)::").unwrap();
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut wrong = BTreeSet::new();
    for (check, file) in
        swarm_checks::built_in().map(|check| (check.meta.id.replace('-', "_"), check.file))
    {
        let text = fs::read_to_string(root.join(file)).unwrap();
        let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap();
        let folder = check.split('/').next().unwrap();
        for found in import.captures_iter(code) {
            let other = format!("{folder}/{}", &found[1]);
            if swarm_checks::built_in().any(|check| check.meta.id.replace('-', "_") == other) {
                wrong.insert(format!("{check} imports {other}"));
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}
