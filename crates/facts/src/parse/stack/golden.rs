//! Tests with whole files that `docker stack config` 28.2 accepts or refuses.

use super::{compose, redact, yaml};
use std::collections::BTreeMap;
use std::path::Path;

/// The newest minor version of the file that docker 28 knows.
const NEWEST_MINOR: u32 = 13;

fn files(kind: &str) -> Vec<(String, String)> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("src/parse/stack/golden")
        .join(kind);
    let entries = std::fs::read_dir(folder)
        .unwrap()
        .map(|entry| entry.unwrap().path());
    entries
        .map(|path| {
            (
                path.file_name().unwrap().to_string_lossy().into_owned(),
                std::fs::read_to_string(path).unwrap(),
            )
        })
        .collect()
}

/// Why the file is refused; empty if it is accepted.
fn refusals(text: &str) -> Vec<String> {
    let variables = BTreeMap::from([("EMAIL".to_owned(), Some("a@example.com".to_owned()))]);
    let compose = match compose(text, &variables) {
        Ok(compose) => compose,
        Err(fault) => return vec![format!("line {}: {}", fault.line, fault.what)],
    };

    let version = compose
        .version
        .as_ref()
        .map_or("3", |version| version.value.as_str());
    let minor = match version.split_once('.') {
        // Docker refuses `version: 3.8` without quotes.
        _ if compose.version_is_number => None,
        None if version == "3" => Some(NEWEST_MINOR),
        Some(("3", minor)) => minor.parse().ok(),
        _ => None,
    };
    let Some(minor) = minor else {
        return vec![format!("version {version}")];
    };

    let keys_of_newer_versions = compose
        .since
        .iter()
        .map(|feature| &feature.value)
        .filter(|(needed_minor, _)| *needed_minor > minor)
        .map(|(_, key)| key.clone());
    let faults = compose.faults.iter().map(|fault| fault.what.clone());
    keys_of_newer_versions
        .chain(faults)
        .chain(compose.repeated.iter().map(|key| key.value.clone()))
        .collect()
}

#[test]
fn what_docker_accepts_is_accepted() {
    let files = files("accepted");
    assert!(files.len() >= 100);
    for (name, text) in files {
        assert_eq!(refusals(&text), [""; 0], "{name}");
        let clean = redact(&text);
        assert_eq!(refusals(&clean), [""; 0], "{name}, redacted:\n{clean}");
        assert_eq!(
            redact(&clean),
            clean,
            "{name}: redacting twice changes nothing"
        );
        assert!(!clean.contains("hunter2"), "{name}:\n{clean}");
    }
}

#[test]
fn what_docker_refuses_is_refused() {
    for (name, text) in files("refused") {
        assert_ne!(refusals(&text), [""; 0], "{name}");
        let clean = redact(&text);
        assert_ne!(refusals(&clean), [""; 0], "{name}, redacted:\n{clean}");
    }
}

/// Removes lines and truncates files. Redaction must not panic, and valid YAML must stay valid.
#[test]
fn a_damaged_file_is_redacted_without_a_panic() {
    for (_, text) in files("accepted") {
        let lines: Vec<&str> = text.lines().collect();
        for cut in swarm_harness::sweep::select(0..lines.len()) {
            let damaged: Vec<&str> = lines
                .iter()
                .enumerate()
                .filter(|(index, _)| *index != cut)
                .map(|(_, line)| *line)
                .collect();
            let damaged = damaged.join("\n");
            // Cut the text at about the same place, on a character boundary.
            let truncated = (0..=text.len() * cut / lines.len())
                .rev()
                .find_map(|end| text.get(..end))
                .unwrap();
            for damaged in [damaged.as_str(), truncated] {
                let clean = redact(damaged);
                if yaml::parse(damaged).is_ok() {
                    assert!(yaml::parse(&clean).is_ok(), "{damaged}\n---\n{clean}");
                }
            }
        }
    }
}

#[test]
fn fuzz_compose() {
    let seeds: Vec<_> = files("accepted")
        .into_iter()
        .chain(files("refused"))
        .map(|(_, text)| text)
        .collect();
    swarm_fuzz::fuzz("compose", 1_000, &seeds, |bytes| {
        let text = String::from_utf8_lossy(bytes);
        refusals(&text);
        let clean = redact(&text);
        if yaml::parse(&text).is_ok() {
            assert!(yaml::parse(&clean).is_ok(), "{text}\n---\n{clean}");
        }
    });
}
