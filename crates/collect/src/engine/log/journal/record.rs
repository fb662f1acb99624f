//! An entry of the journal in the form of `journalctl -o json`.

use serde_json::{Map, Value};
use std::collections::HashMap;
use std::io;
use swarm_journald::JournalFile;

/// The fields that the log parser uses, apart from the time.
pub(super) const WANTED: [&str; 9] = [
    MESSAGE,
    "_HOSTNAME",
    "SYSLOG_IDENTIFIER",
    "_COMM",
    "_PID",
    "_SYSTEMD_UNIT",
    "UNIT",
    "_TRANSPORT",
    "_LINE_BREAK",
];
const MESSAGE: &str = "MESSAGE";

/// Docker's journald log driver sets this field on the output of containers.
const CONTAINER: &str = "CONTAINER_ID";

const MAX_CACHED_FIELDS: usize = 50_000;

const MAX_CACHED_FIELD_BYTES: usize = 256;

/// Reads the entries of one file. Entries share most of their fields, so fields are cached by their offset.
#[derive(Debug, Default)]
pub(super) struct Records(HashMap<u64, Field>);

#[derive(Clone, Debug)]
enum Field {
    Wanted(&'static str, Value),
    ContainerId,
    Unwanted,
}

impl Records {
    /// The entry as a line of JSON; `None` for one that a container wrote.
    pub(super) fn json(
        &mut self,
        file: &JournalFile,
        entry: u64,
        micros: u64,
    ) -> io::Result<Option<String>> {
        let mut record = Map::new();
        record.insert("__REALTIME_TIMESTAMP".into(), micros.to_string().into());
        for offset in file.fields(entry)? {
            match self.field(file, offset)? {
                Field::Wanted(name, value) => add_field(&mut record, name, value),
                Field::ContainerId => return Ok(None),
                Field::Unwanted => {}
            }
        }
        Ok(Some(Value::Object(record).to_string()))
    }

    fn field(&mut self, file: &JournalFile, offset: u64) -> io::Result<Field> {
        if let Some(field) = self.0.get(&offset) {
            return Ok(field.clone());
        }

        let bytes = file.field(offset)?;
        let field = Field::read(&bytes);
        let is_message = matches!(field, Field::Wanted(MESSAGE, _));
        // Messages and long values seldom repeat, so they would only fill the cache.
        let is_worth_caching = !is_message && bytes.len() <= MAX_CACHED_FIELD_BYTES;
        if is_worth_caching && self.0.len() < MAX_CACHED_FIELDS {
            self.0.insert(offset, field.clone());
        }
        Ok(field)
    }
}

impl Field {
    /// Parses `NAME=value`.
    fn read(bytes: &[u8]) -> Self {
        let Some(end) = bytes.iter().position(|b| *b == b'=') else {
            return Self::Unwanted;
        };
        let name = &bytes[..end];
        let value = &bytes[end + 1..];

        if name == CONTAINER.as_bytes() {
            return Self::ContainerId;
        }
        match WANTED.iter().find(|wanted| wanted.as_bytes() == name) {
            Some(wanted) => Self::Wanted(wanted, value_to_json(value)),
            None => Self::Unwanted,
        }
    }
}

/// Like `journalctl`, this turns an unprintable value into an array of bytes.
fn value_to_json(value: &[u8]) -> Value {
    let is_unprintable = |c: char| c.is_control() && c != '\n' && c != '\t';
    match std::str::from_utf8(value) {
        Ok(text) if !text.contains(is_unprintable) => text.into(),
        _ => value.into(),
    }
}

/// A repeated field becomes a list of values. An array of numbers is not such a list, but a single unprintable value.
fn add_field(record: &mut Map<String, Value>, name: &str, value: Value) {
    match record.get_mut(name) {
        None => {
            record.insert(name.into(), value);
        }
        Some(Value::Array(values)) if !values.iter().all(Value::is_number) => values.push(value),
        Some(first) => *first = vec![first.take(), value].into(),
    }
}
