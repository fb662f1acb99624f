//! The formats of `journalctl` that spread a record over several lines: export, verbose and json-pretty.

use serde_json::{Map, Value};

/// The fields that the reader of logs uses.
const FIELDS: [&str; 7] = [
    "MESSAGE",
    "__REALTIME_TIMESTAMP",
    "_HOSTNAME",
    "SYSLOG_IDENTIFIER",
    "_COMM",
    "_PID",
    "CONTAINER_ID",
];

/// Writes each record as `journalctl -o json` does, in the line of its message, and empties its other lines.
pub(super) fn join_records(lines: &mut [String]) {
    if !lines
        .iter()
        .any(|line| field(line).is_some_and(|(name, _)| name == "MESSAGE"))
    {
        return;
    }
    let (mut record, mut message) = (Map::new(), None);
    for at in 0..=lines.len() {
        if let Some((name, value)) = lines.get(at).and_then(|line| field(line)) {
            if name == "MESSAGE" {
                message = Some(at);
            }
            if FIELDS.contains(&name) {
                record.insert(name.to_owned(), value);
            }
            lines[at].clear();
        } else if let Some(at) = message.take() {
            lines[at] = Value::Object(std::mem::take(&mut record)).to_string();
        }
        // What stands between two records.
        if let Some(line) = lines
            .get_mut(at)
            .filter(|it| matches!(it.trim(), "{" | "}") || it.contains(" [s="))
        {
            line.clear();
        }
    }
}

/// `NAME=value`, or `"NAME" : "value",`.
fn field(line: &str) -> Option<(&str, Value)> {
    let line = line.trim_start();
    let (name, value) = match line.strip_prefix('"') {
        Some(line) => {
            let (name, value) = line.split_once("\" : ")?;
            (
                name,
                serde_json::from_str(value.trim_end_matches(',')).unwrap_or_default(),
            )
        }
        None => line
            .split_once('=')
            .map(|(name, value)| (name, value.into()))?,
    };
    let is_letter = |byte: u8| byte.is_ascii_uppercase() || byte.is_ascii_digit() || byte == b'_';
    (!name.is_empty() && name.bytes().all(is_letter)).then_some((name, value))
}
