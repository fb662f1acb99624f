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
    let has_records = lines
        .iter()
        .any(|line| parse_field(line).is_some_and(|(name, _)| name == "MESSAGE"));
    if !has_records {
        return;
    }

    let mut record = Map::new();
    let mut message_index = None;
    // Go one past the end, so that the last record is finished too.
    for index in 0..=lines.len() {
        if let Some((name, value)) = lines.get(index).and_then(|line| parse_field(line)) {
            if name == "MESSAGE" {
                message_index = Some(index);
            }
            if FIELDS.contains(&name) {
                record.insert(name.to_owned(), value);
            }
            lines[index].clear();
        } else if let Some(message_line) = message_index.take() {
            // The first line that is not a field ends the record.
            lines[message_line] = Value::Object(std::mem::take(&mut record)).to_string();
        }

        if let Some(line) = lines.get_mut(index)
            && is_record_separator(line)
        {
            line.clear();
        }
    }
}

/// Matches the braces of json-pretty, and the first line of a verbose record: `Mon 2024-05-06 10:00:00 UTC [s=…;i=…]`.
fn is_record_separator(line: &str) -> bool {
    matches!(line.trim(), "{" | "}") || line.contains(" [s=")
}

/// Parses `NAME=value`, or `"NAME" : "value",`.
fn parse_field(line: &str) -> Option<(&str, Value)> {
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
    let is_name_byte =
        |byte: u8| byte.is_ascii_uppercase() || byte.is_ascii_digit() || byte == b'_';
    (!name.is_empty() && name.bytes().all(is_name_byte)).then_some((name, value))
}
