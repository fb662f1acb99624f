//! `daemon.json`.

use super::RawArtifact;
use crate::node::engine::{DaemonJson, ParseError};
use crate::util::encoding::{decode, undecoded_line};
use crate::{Fact, GapReason, Text};
use serde_json::Value;

/// A file with more keys than this is not examined. Keys in a group such as `log-opts` count too. dockerd has about a hundred options.
const MAX_KEYS: usize = 500;

/// The fact is `None` if the file does not exist.
pub(crate) fn parse_daemon_json(file: RawArtifact<'_>) -> Fact<Option<DaemonJson>> {
    let entry = file.bundle.entries(file.need).next();
    let path = entry.map(|entry| entry.origin.clone()).unwrap_or_default();
    let written = entry.and_then(|entry| entry.written);

    file.content().try_map(|bytes| {
        let Some(bytes) = bytes else { return Ok(None) };

        // Since 23.0 dockerd accepts UTF-16 with a byte order mark.
        let (text, has_errors) = decode(bytes);
        let parsed = if has_errors {
            Err(ParseError {
                line: undecoded_line(&text),
                column: 1,
                what: "the text is not UTF-8".to_owned(),
                is_limit: false,
            })
        } else {
            parse_options(&text)
        };
        if let Ok(options) = &parsed
            && count_keys(options) > MAX_KEYS
        {
            return Err(GapReason::Undecidable {
                what: format!("it has more than {MAX_KEYS} keys"),
            });
        }

        Ok(Some(DaemonJson {
            path,
            written,
            parsed,
            text: Text(text),
        }))
    })
}

impl DaemonJson {
    /// The file as it would be after this text was written to it.
    pub fn with_text(path: String, text: String, written: crate::Timestamp) -> Self {
        Self {
            path,
            written: Some(written),
            parsed: parse_options(&text),
            text: Text(text),
        }
    }
}

fn count_keys(options: &serde_json::Map<String, Value>) -> usize {
    let groups = options.values().filter_map(Value::as_object);
    let nested_keys: usize = groups.map(serde_json::Map::len).sum();
    options.len() + nested_keys
}

/// Parses as dockerd does: one JSON object and nothing after it. An empty file and `null` set no option; engines before
/// 23.0 exit on an empty file and log "EOF".
fn parse_options(text: &str) -> Result<serde_json::Map<String, Value>, ParseError> {
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    if text.trim().is_empty() {
        return Ok(serde_json::Map::new());
    }

    match serde_json::from_str(text) {
        Ok(Value::Object(map)) => Ok(map),
        Ok(Value::Null) => Ok(serde_json::Map::new()),
        Ok(other) => Err(ParseError {
            line: 1,
            column: 0,
            what: format!("expected a JSON object, found {}", describe_type(&other)),
            is_limit: false,
        }),
        Err(error) => Err(convert_error(&error)),
    }
}

fn convert_error(error: &serde_json::Error) -> ParseError {
    let number = |n: usize| u32::try_from(n).unwrap_or(0);
    let message = error.to_string();
    // serde_json appends the position to its message; it is shown separately.
    let what = message
        .rsplit_once(" at line ")
        .map_or(message.as_str(), |(what, _)| what)
        .to_owned();
    ParseError {
        line: number(error.line()),
        column: number(error.column()),
        what,
        is_limit: false,
    }
}

fn describe_type(value: &Value) -> &'static str {
    match value {
        Value::Null => "null",
        Value::Bool(_) => "a boolean",
        Value::Number(_) => "a number",
        Value::String(_) => "a string",
        Value::Array(_) => "an array",
        Value::Object(_) => "an object",
    }
}

#[cfg(test)]
mod tests {
    use super::{decode, parse_options};

    #[test]
    fn gives_line_and_column_of_a_trailing_comma() {
        let fault = parse_options("{\n  \"debug\": true,\n}\n").unwrap_err();
        assert_eq!((fault.line, fault.column), (3, 1));
        assert_eq!(fault.what, "trailing comma");
    }

    #[test]
    fn rejects_non_objects_and_trailing_text() {
        assert!(parse_options("[]").unwrap_err().what.contains("an array"));
        for text in [
            "{} {}",
            "{\"debug\": true} // why",
            "{\"debug\": true} trailing",
        ] {
            assert_eq!(
                parse_options(text).unwrap_err().what,
                "trailing characters",
                "{text}"
            );
        }
    }

    #[test]
    fn reads_an_empty_file_and_null_as_no_options() {
        for text in ["", " \n", "null"] {
            assert_eq!(parse_options(text).unwrap().len(), 0, "{text:?}");
        }
    }

    #[test]
    fn reads_utf_16_in_both_orders() {
        let text = "\u{feff}{\"debug\": true}";
        let little: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        let big: Vec<u8> = text.encode_utf16().flat_map(u16::to_be_bytes).collect();
        assert_eq!(parse_options(&decode(&little).0).unwrap().len(), 1);
        assert_eq!(parse_options(&decode(&big).0).unwrap().len(), 1);
    }

    #[test]
    fn reads_an_object_with_a_byte_order_mark() {
        assert_eq!(parse_options("\u{feff}{\"debug\":true}").unwrap().len(), 1);
    }
}
