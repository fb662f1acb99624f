//! Repairs missing and trailing commas in JSON, if the repair is unambiguous.

use serde_json::Value;
use std::fmt;

/// The most repairs in one text; a text with more faults was not meant to be JSON.
const MAX_REPAIRS: usize = 4;

/// One repair of a text that is nearly JSON.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct JsonRepair {
    /// The line, from 1.
    pub line: u32,
    /// What is changed.
    pub kind: JsonRepairKind,
}

/// What a repair changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum JsonRepairKind {
    /// Removes a comma that nothing follows.
    RemoveComma,
    /// Inserts the comma between two members.
    InsertComma,
}

impl fmt::Display for JsonRepair {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.kind {
            JsonRepairKind::RemoveComma => {
                write!(f, "remove the trailing comma in line {}", self.line)
            }
            JsonRepairKind::InsertComma => {
                write!(f, "insert the missing comma after line {}", self.line)
            }
        }
    }
}

/// The repaired text and its repairs. Returns `None` if the text is already valid, or has no unambiguous repair.
/// All other bytes stay as they are.
pub fn repair_json(text: &str) -> Option<(String, Vec<JsonRepair>)> {
    let mut repaired = text.to_owned();
    let mut repairs = Vec::new();
    for _ in 0..MAX_REPAIRS {
        let body = strip_bom(&repaired);
        let (offset_in_body, kind) = first_fault(body)?;
        let offset = repaired.len() - body.len() + offset_in_body;
        let line = repaired.get(..offset)?.matches('\n').count() + 1;
        repairs.push(JsonRepair {
            line: u32::try_from(line).ok()?,
            kind,
        });

        match kind {
            JsonRepairKind::RemoveComma => {
                repaired.remove(offset);
            }
            JsonRepairKind::InsertComma => repaired.insert(offset, ','),
        }
        let body = strip_bom(&repaired);
        if matches!(serde_json::from_str(body), Ok(Value::Object(_))) {
            return Some((repaired, repairs));
        }
    }
    None
}

fn strip_bom(text: &str) -> &str {
    text.strip_prefix('\u{feff}').unwrap_or(text)
}

/// The position of the first fault that can be repaired.
fn first_fault(text: &str) -> Option<(usize, JsonRepairKind)> {
    let error = serde_json::from_str::<Value>(text).err()?;
    // serde_json counts bytes within the line, from 1, and points at the byte that it did not expect.
    let line_start: usize = text
        .split_inclusive('\n')
        .take(error.line().checked_sub(1)?)
        .map(str::len)
        .sum();
    let offset = line_start + error.column().checked_sub(1)?;
    let before = text.get(..offset)?.trim_end();
    let rest = text.get(offset..)?;

    if rest.starts_with(['}', ']', ',']) && before.ends_with(',') {
        return Some((before.len() - 1, JsonRepairKind::RemoveComma));
    }

    // A comma is missing if a key follows a complete value. `e` and `l` are the ends of `true`, `false` and `null`.
    let follows_value = before.ends_with(['"', '}', ']', 'e', 'l'])
        || before.ends_with(|c: char| c.is_ascii_digit());
    (rest.starts_with('"') && follows_value && starts_with_key(rest))
        .then_some((before.len(), JsonRepairKind::InsertComma))
}

/// Whether a text begins with a string and a colon.
fn starts_with_key(text: &str) -> bool {
    let mut escaped = false;
    for (offset, char) in text.char_indices().skip(1) {
        match char {
            '\n' => return false,
            _ if escaped => escaped = false,
            '\\' => escaped = true,
            '"' => {
                return text
                    .get(offset + 1..)
                    .is_some_and(|rest| rest.trim_start().starts_with(':'));
            }
            _ => {}
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::{JsonRepairKind, repair_json};

    fn kinds(text: &str) -> Option<(String, Vec<(u32, JsonRepairKind)>)> {
        let (text, repairs) = repair_json(text)?;
        Some((
            text,
            repairs
                .into_iter()
                .map(|repair| (repair.line, repair.kind))
                .collect(),
        ))
    }

    #[test]
    fn removes_a_trailing_comma() {
        let wrong = "{\n  \"debug\": true ,\n}\n";
        assert_eq!(
            kinds(wrong),
            Some((
                "{\n  \"debug\": true \n}\n".into(),
                vec![(2, JsonRepairKind::RemoveComma)]
            ))
        );
        assert_eq!(
            repair_json("{\"a\": [1, 2,], \"b\": {\"c\": 1,}}")
                .unwrap()
                .0,
            "{\"a\": [1, 2], \"b\": {\"c\": 1}}"
        );
        assert_eq!(
            repair_json("{\"a\": 1,, \"b\": 2}").unwrap().0,
            "{\"a\": 1, \"b\": 2}"
        );
    }

    #[test]
    fn inserts_a_missing_comma() {
        let wrong = "{\n  \"a\": \"x\"\n  \"b\": [1]\n  \"c\": 1\n}";
        let (text, repairs) = kinds(wrong).unwrap();
        assert_eq!(text, "{\n  \"a\": \"x\",\n  \"b\": [1],\n  \"c\": 1\n}");
        assert_eq!(
            repairs,
            [
                (2, JsonRepairKind::InsertComma),
                (3, JsonRepairKind::InsertComma)
            ]
        );
    }

    #[test]
    fn keeps_a_byte_order_mark() {
        assert_eq!(
            repair_json("\u{feff}{\"a\": 1,}").unwrap().0,
            "\u{feff}{\"a\": 1}"
        );
    }

    #[test]
    fn repairs_nothing_that_is_ambiguous() {
        for text in [
            "{\"a\": 1",
            "{\"a\": 1}}",
            "{\"a\": 1} // why",
            "{'a': 1}",
            "{\"a\": tru}",
            "{\"a\": \"x\"y\": 1}",
            "{\"a\" 1}",
            "{\"a\": [\"x\" \"y\"]}",
            "{\"a\": 1 \"b\"}",
            "{,}",
            "[1,]",
            "",
            "{\"a\": 1}",
        ] {
            assert_eq!(repair_json(text), None, "{text}");
        }
    }

    #[test]
    fn fuzz_daemon_json() {
        let seeds = [
            "{\n  \"log-driver\": \"json-file\",\n  \"log-opts\": {\"max-size\": \"10m\"},\n  \"hosts\": [\"fd://\", \"tcp://0.0.0.0:2375\"]\n}\n",
            "{\"live-restore\": true,, \"mtu\": 1450 \"debug\": false,}",
            "{\"default-address-pools\": [{\"base\": \"10.0.0.0/8\", \"size\": 24}]",
        ];
        swarm_fuzz::fuzz("daemon_json", 5_000, &seeds, |bytes| {
            let text = String::from_utf8_lossy(bytes);
            if let Some((repaired, _)) = repair_json(&text) {
                // dockerd skips a byte order mark, and serde_json does not.
                let body = repaired.strip_prefix('\u{feff}').unwrap_or(&repaired);
                assert!(
                    serde_json::from_str::<serde_json::Value>(body).is_ok(),
                    "{text}\n---\n{repaired}"
                );
            }
            crate::Text(text.into_owned()).line_of_key("hosts");
        });
    }
}
