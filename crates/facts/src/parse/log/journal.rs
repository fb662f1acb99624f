//! Parses the records of `journalctl -o json`. The message inside a record is parsed elsewhere.

use super::relevance::relevance;
use jiff::Timestamp;
use serde::Deserialize;
use serde_json::Value;

/// The fields of a journal record that are used.
#[derive(Debug, Default, Deserialize)]
pub(super) struct Record {
    #[serde(default, rename = "MESSAGE", deserialize_with = "present")]
    message: Option<Value>,
    #[serde(default, rename = "__REALTIME_TIMESTAMP")]
    micros: Value,
    #[serde(default, rename = "_HOSTNAME")]
    host: Value,
    #[serde(default, rename = "SYSLOG_IDENTIFIER")]
    identifier: Value,
    #[serde(default, rename = "_COMM")]
    command: Value,
    #[serde(default, rename = "_PID")]
    pid: Value,
    #[serde(default, rename = "_LINE_BREAK")]
    line_break: Value,
    #[serde(default, rename = "CONTAINER_ID")]
    container: Value,
}

/// Deserializes `null` as `Some(Null)`, so that it differs from a missing field.
fn present<'de, D: serde::Deserializer<'de>>(from: D) -> Result<Option<Value>, D::Error> {
    Value::deserialize(from).map(Some)
}

/// What a record holds for a message.
#[derive(Debug, PartialEq)]
pub(super) enum Message {
    Text(String),
    /// `journalctl` left it out: longer than 4096 bytes, and `--all` was not given.
    TooLong,
}

/// Whether a line is a journal record, as opposed to the engine's own JSON.
pub(super) fn is_record(line: &str) -> bool {
    line.starts_with('{')
        && (line.contains("\"__REALTIME_TIMESTAMP\"") || line.contains("\"MESSAGE\""))
}

/// Like [`super::is_relevant`], for a journal record. It only searches the line, and does not parse its JSON.
pub(super) fn is_relevant(line: &str) -> bool {
    // Containers that log to journald carry the engine's unit and command, and only this key sets them apart.
    // The same text inside a message does not match, because its quotes are escaped there.
    if line.contains("\"CONTAINER_ID\":") {
        return false;
    }

    let Some(tag) = find_simple_string(line, "\"SYSLOG_IDENTIFIER\":\"") else {
        // The tag is unknown until the record is parsed, so keep the record.
        return true;
    };
    // For these tags `relevance` needs the message, which is not parsed yet, so the record is kept. A tag in parentheses, such as
    // `(dockerd)`, is a process that systemd is starting.
    let depends_on_message = matches!(tag, "kernel" | "systemd" | "root" | "journal")
        || ["rsyslogd", "systemd-journal", "("]
            .iter()
            .any(|prefix| tag.starts_with(prefix));
    let is_always_relevant = || relevance(tag, "").is_some();
    depends_on_message || is_always_relevant()
}

/// The value of a key, if it is a string without escapes. `key` includes the opening quote of the value.
fn find_simple_string<'a>(line: &'a str, key: &str) -> Option<&'a str> {
    let (_, rest) = line.split_once(key)?;
    let (value, _) = rest.split_once('"')?;
    (!value.contains('\\')).then_some(value)
}

impl Record {
    /// Returns `None` for invalid JSON, and for the output of a container.
    pub(super) fn read(line: &str) -> Option<Self> {
        serde_json::from_str::<Self>(line)
            .ok()
            .filter(|record| record.container.is_null())
    }

    pub(super) fn message(&self) -> Option<Message> {
        match self.message.as_ref()? {
            Value::Null => Some(Message::TooLong),
            other => field_text(other).map(Message::Text),
        }
    }

    pub(super) fn at(&self) -> Option<Timestamp> {
        Timestamp::from_microsecond(field_text(&self.micros)?.parse().ok()?).ok()
    }

    pub(super) fn host(&self) -> Option<String> {
        field_text(&self.host)
    }

    pub(super) fn tag(&self) -> String {
        field_text(&self.identifier)
            .or_else(|| field_text(&self.command))
            .unwrap_or_default()
    }

    pub(super) fn pid(&self) -> Option<u32> {
        field_text(&self.pid)?.parse().ok()
    }

    /// Whether journald split the message because of its length. `_LINE_BREAK` is also set at the end of a stream.
    pub(super) fn is_cut(&self) -> bool {
        field_text(&self.line_break).is_some_and(|why| why == "line-max")
    }
}

/// A field is a string, an array of bytes if it is not UTF-8, or an array of strings, of which the first is used.
fn field_text(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Array(values) if values.first().is_some_and(Value::is_u64) => {
            let byte = |value: &Value| value.as_u64().and_then(|byte| u8::try_from(byte).ok());
            let bytes: Vec<u8> = values.iter().map_while(byte).collect();
            Some(String::from_utf8_lossy(&bytes).into_owned())
        }
        Value::Array(values) => values
            .iter()
            .find_map(|value| value.as_str().map(str::to_owned)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(message: &str) -> Record {
        let line = format!(
            r#"{{"__REALTIME_TIMESTAMP":"1785658272123456","_HOSTNAME":"h","SYSLOG_IDENTIFIER":"dockerd","_PID":"12","PRIORITY":"6","MESSAGE":{message}}}"#
        );
        assert!(is_record(&line) && is_relevant(&line));
        Record::read(&line).unwrap()
    }

    #[test]
    fn reads_a_record() {
        let record = record(r#""a \"b\"""#);
        assert_eq!(
            record.at().unwrap().to_string(),
            "2026-08-02T08:11:12.123456Z"
        );
        assert_eq!(
            (record.tag(), record.pid(), record.host()),
            ("dockerd".into(), Some(12), Some("h".into()))
        );
        assert_eq!(record.message(), Some(Message::Text("a \"b\"".into())));
        assert!(!record.is_cut());
    }

    #[test]
    fn reads_a_message_of_bytes_or_of_many_values() {
        assert_eq!(
            record("[104,105,255]").message(),
            Some(Message::Text("hi\u{fffd}".into()))
        );
        assert_eq!(
            record(r#"["a","b"]"#).message(),
            Some(Message::Text("a".into()))
        );
    }

    #[test]
    fn knows_a_message_that_was_left_out_from_none() {
        assert_eq!(record("null").message(), Some(Message::TooLong));
        assert_eq!(
            Record::read(r#"{"__REALTIME_TIMESTAMP":"1"}"#)
                .unwrap()
                .message(),
            None
        );
    }

    #[test]
    fn leaves_containers_out() {
        let line = r#"{"MESSAGE":"x","_COMM":"dockerd","_SYSTEMD_UNIT":"docker.service","CONTAINER_ID":"4f66ad9c0b1e"}"#;
        assert!(!is_relevant(line));
        assert!(Record::read(line).is_none());
        assert!(is_relevant(
            r#"{"MESSAGE":"say \"CONTAINER_ID\": 1","SYSLOG_IDENTIFIER":"dockerd"}"#
        ));
    }

    #[test]
    fn drops_other_programs_by_their_identifier() {
        assert!(!is_relevant(
            r#"{"MESSAGE":"dockerd","SYSLOG_IDENTIFIER":"sshd"}"#
        ));
        assert!(is_relevant(r#"{"MESSAGE":"x","_COMM":"dockerd"}"#));
    }
}
