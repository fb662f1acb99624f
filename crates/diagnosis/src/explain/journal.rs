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

/// A longer run of fields is no record.
const MAX_FIELDS: usize = 256;

/// Passes lines on, but each record as `journalctl -o json` writes it, in the line of its message.
#[derive(Default)]
pub(super) struct Records {
    /// The lines that may be the fields of a record, with their numbers.
    fields: Vec<(u32, String)>,
}

impl Records {
    pub(super) fn add(&mut self, number: u32, line: &str, mut pass: impl FnMut(u32, &str)) {
        let is_separator = is_record_separator(line);
        let is_field = !is_separator && parse_field(line).is_some();
        if !is_field || self.fields.len() == MAX_FIELDS {
            let was_record = self.finish(&mut pass);
            if was_record && line.trim() == "}" {
                return;
            }
        }
        if is_field || is_separator {
            self.fields.push((number, line.to_owned()));
        } else {
            pass(number, line);
        }
    }

    /// Passes on the lines that are held. Returns whether they were a record.
    pub(super) fn finish(&mut self, mut pass: impl FnMut(u32, &str)) -> bool {
        let mut record = Map::new();
        let mut message_line = None;
        for (number, line) in &self.fields {
            if let Some((name, value)) = parse_field(line).filter(|(name, _)| FIELDS.contains(name))
            {
                message_line = (name == "MESSAGE").then_some(*number).or(message_line);
                record.insert(name.to_owned(), value);
            }
        }
        // A list of variables may have one that is called MESSAGE.
        let is_of_journal = |(_, line): &(u32, String)| {
            line.contains("SYSLOG_IDENTIFIER")
                || line.trim_start_matches([' ', '\t', '"']).starts_with('_')
        };
        let message_line = message_line.filter(|_| self.fields.iter().any(is_of_journal));
        match message_line {
            Some(number) => pass(number, &Value::Object(record).to_string()),
            None => self
                .fields
                .iter()
                .for_each(|(number, line)| pass(*number, line)),
        }
        self.fields.clear();
        message_line.is_some()
    }
}

/// Matches the braces of json-pretty, and the first line of a verbose record: `Mon 2024-05-06 10:00:00 UTC [s=…;i=…]`.
fn is_record_separator(line: &str) -> bool {
    matches!(line.trim(), "{" | "}") || (line.ends_with(']') && line.contains(" [s="))
}

/// Parses `NAME=value`, or `"NAME" : "value",`.
fn parse_field(line: &str) -> Option<(&str, Value)> {
    let line = line.trim_start();
    let is_name = |char: char| char.is_ascii_uppercase() || char.is_ascii_digit() || char == '_';
    let quoted = line.strip_prefix('"');
    let start = quoted.unwrap_or(line);
    let (name, rest) = start.split_at(start.find(|char| !is_name(char)).filter(|at| *at > 0)?);
    let value = match quoted {
        Some(_) => serde_json::from_str(rest.strip_prefix("\" : ")?.trim_end_matches(','))
            .unwrap_or_default(),
        None => rest.strip_prefix('=')?.into(),
    };
    Some((name, value))
}
