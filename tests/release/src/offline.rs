//! What a program does with the files of a set, without an engine.

use crate::{Doctor, Interface, keys};
use anyhow::{Context as _, Result};
use serde_json::Value;

/// The one call that is a usage error in every release.
const WRONG: &str = "run --no-such-option";

/// Calls of which the exit code is recorded. In the bundle of node1, `engine/live-restore` has a finding.
const CALLS: &[&str] = &[
    WRONG,
    "run --bundle node1.tar.zst engine/live-restore",
    "run --bundle node1.tar.zst engine/live-restore -o nagios",
    "run --bundle node1.tar.zst engine/live-restore --fail-on never",
    "run --bundle node1.tar.zst engine/live-restore --fail-on warning --severity engine/live-restore=warning",
    "run --bundle node1.tar.zst engine/live-restore --baseline baseline.json",
    "run --bundle node1.tar.zst --config config.toml",
    "run --bundle node1.tar.zst --checks rules site/node-zone --fail-on warning --severity site/node-zone=warning",
    "run --bundle node2.tar.zst engine/live-restore",
    "preflight --bundle node1.tar.zst --stats --dry-run",
    "matrix --bundle node1.tar.zst",
    "history --state-dir host/var/lib/swarm-doctor",
];

/// Calls that print JSON, by the name of the document.
const DOCUMENTS: &[(&str, &str)] = &[
    ("report", "run --bundle node1.tar.zst -o json-v1"),
    (
        "report",
        "run --bundle node1.tar.zst --config config.toml -o json",
    ),
    (
        "jsonl",
        "run --bundle node1.tar.zst engine/live-restore -o jsonl",
    ),
    (
        "sarif",
        "run --bundle node1.tar.zst engine/live-restore -o sarif",
    ),
    ("diff", "diff node1.tar.zst node1.tar.zst -o json"),
    ("list", "list --json"),
];

/// More such calls, by the file in which a set stores what they print.
pub const SAMPLES: [(&str, &str); 6] = [
    ("matrix.json", "matrix --bundle node1.tar.zst -o json"),
    (
        "matrices.json",
        "matrix --bundle node1.tar.zst --bundle node2.tar.zst -o json",
    ),
    ("diff.json", "diff node1.tar.zst fixed.tar.zst -o json"),
    ("why.json", "why ended --bundle service.tar.zst -o json"),
    ("show.json", "show ended --bundle service.tar.zst -o json"),
    ("timeline.json", "timeline --bundle service.tar.zst -o json"),
];

const SCHEMAS: [&str; 4] = ["report", "matrix", "facts", "answer"];

/// The exit codes, check ids, JSON keys and metrics. A call that the program does not know adds no line.
pub fn interface(doctor: Doctor<'_>) -> Result<Interface> {
    let run = |call: &str| doctor(&call.split(' ').collect::<Vec<_>>());
    let documents = |call: &str| -> Result<Vec<Value>> {
        let text = run(call)?.stdout;
        let parsed: Result<_, _> = serde_json::Deserializer::from_str(&text)
            .into_iter()
            .collect();
        parsed.with_context(|| format!("`{call}` does not print JSON"))
    };
    let mut lines = Interface::new();
    for call in CALLS {
        let output = run(call)?;
        let code = output
            .status
            .code()
            .with_context(|| format!("`{call}` was ended by a signal"))?;
        if code != 2 || !output.stdout.is_empty() || *call == WRONG {
            lines.insert(format!("exit {code} {call}"));
        }
    }
    for (name, call) in DOCUMENTS.iter().chain(&SAMPLES) {
        let name = name.trim_end_matches(".json");
        for document in documents(call)? {
            keys::of_document(&format!("key {name}"), &document, &mut lines);
            let checks = document
                .as_array()
                .into_iter()
                .flatten()
                .filter_map(|check| check["id"].as_str());
            lines.extend(checks.map(|id| format!("check {id}")));
        }
    }
    for name in SCHEMAS {
        for schema in documents(&format!("schema {name}"))? {
            keys::of_schema(&format!("schema {name}"), &schema, &mut lines);
        }
    }
    let metrics = run("run --bundle node1.tar.zst -o prometheus")?.stdout;
    lines.extend(
        metrics
            .lines()
            .filter(|line| !line.starts_with('#'))
            .flat_map(series),
    );
    Ok(lines)
}

/// The name of a metric, alone and with each of its labels.
fn series(line: &str) -> Vec<String> {
    let name = line.split(['{', ' ']).next().unwrap_or_default();
    let labels = line
        .split(['{', ','])
        .filter_map(|part| Some(part.split_once("=\"")?.0));
    labels
        .map(|label| format!("metric {name} {label}"))
        .chain([format!("metric {name}")])
        .collect()
}
