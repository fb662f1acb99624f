//! Writes JSON that is safe to print on a terminal.

use serde::Serialize;
use std::io::{self, Write};
use swarm_terminal::text::is_misleading;

pub(crate) fn write_pretty(value: &impl Serialize, out: &mut dyn Write) -> io::Result<()> {
    write_escaped(&serde_json::to_string_pretty(value)?, out)
}

pub(crate) fn write_line(value: &impl Serialize, out: &mut dyn Write) -> io::Result<()> {
    write_escaped(&serde_json::to_string(value)?, out)
}

fn write_escaped(json: &str, out: &mut dyn Write) -> io::Result<()> {
    out.write_all(escape_misleading_chars(json).as_bytes())?;
    out.write_all(b"\n")
}

/// Escapes characters that would control a terminal, or reorder or hide text. They only occur inside strings, so the document
/// keeps its meaning.
fn escape_misleading_chars(json: &str) -> String {
    let mut escaped = String::with_capacity(json.len());
    let mut units = [0; 2];
    for char in json.chars() {
        // Line breaks inside strings are escaped already, so a raw one belongs to the layout of the document.
        if char != '\n' && is_misleading(char) {
            for unit in char.encode_utf16(&mut units) {
                escaped.push_str(&format!("\\u{unit:04x}"));
            }
        } else {
            escaped.push(char);
        }
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_steers_the_terminal_and_the_value_is_the_same() {
        let value = serde_json::json!({ "a\u{9b}": "\u{1b}[2J\u{7f}\u{202e}\u{e0041}\n節" });
        for write in [write_pretty, write_line] {
            let mut out = Vec::new();
            write(&value, &mut out).unwrap();
            let text = String::from_utf8(out).unwrap();
            assert!(
                !text.chars().any(|char| char != '\n' && is_misleading(char)),
                "{text:?}"
            );
            assert_eq!(
                serde_json::from_str::<serde_json::Value>(&text).unwrap(),
                value
            );
        }
    }
}
