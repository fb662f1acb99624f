//! Replaces whole names in a text.

use crate::withhold::is_setting;
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// In a Traefik label, a name chosen by the user follows these parts.
const BEFORE_OWN_NAME: [&str; 3] = [".middlewares.", ".routers.", ".services."];

#[derive(Default)]
pub(super) struct Replacer {
    /// Names with their pseudonyms, the longest first.
    by_first_byte: BTreeMap<u8, Vec<(String, String)>>,
}

impl Replacer {
    pub(super) fn new(pseudonyms: BTreeMap<String, String>) -> Self {
        let mut by_first_byte: BTreeMap<u8, Vec<_>> = BTreeMap::new();
        for (name, pseudonym) in pseudonyms {
            if let Some(first) = name.bytes().next() {
                by_first_byte
                    .entry(first)
                    .or_default()
                    .push((name, pseudonym));
            }
        }
        for names in by_first_byte.values_mut() {
            names.sort_by_key(|(name, _)| Reverse(name.len()));
        }
        Self { by_first_byte }
    }

    pub(super) fn replace_in(&self, text: &str) -> String {
        let mut replaced = String::new();
        let mut copied = 0;
        let mut position = 0;
        while position < text.len() {
            let Some((name, pseudonym)) = self.name_at(text, position) else {
                position += 1;
                continue;
            };
            replaced.push_str(&text[copied..position]);
            replaced.push_str(pseudonym);
            position += name.len();
            copied = position;
        }
        replaced.push_str(&text[copied..]);
        replaced
    }

    /// Finds the longest name that starts at this byte and is a whole word.
    fn name_at(&self, text: &str, start: usize) -> Option<&(String, String)> {
        let bytes = text.as_bytes();
        let is_inside_word =
            start > 0 && bytes[start - 1].is_ascii_alphanumeric() && !follows_escape(bytes, start);
        if is_inside_word {
            return None;
        }

        let candidates = self.by_first_byte.get(&bytes[start])?;
        candidates.iter().find(|(name, _)| {
            let end = start + name.len();
            bytes[start..].starts_with(name.as_bytes())
                && !bytes.get(end).is_some_and(u8::is_ascii_alphanumeric)
                && !is_in_property(text, start, end)
                && !is_in_setting(text, start, end)
        })
    }
}

/// Whether a range stands between two dots of a property's name, as `web` does in `nifi.web.http.port`. It is then a fixed
/// word and not the name of a service. In `traefik.http.routers.web.rule`, however, the user chose it.
fn is_in_property(text: &str, start: usize, end: usize) -> bool {
    let before = &text[..start];
    before.ends_with('.')
        && text[end..].starts_with('.')
        && !BEFORE_OWN_NAME.iter().any(|part| before.ends_with(part))
}

/// Whether a range is a part of the name of a variable that checks read, such as `KAFKA_ZOOKEEPER_CONNECT`.
fn is_in_setting(text: &str, start: usize, end: usize) -> bool {
    let is_variable_char =
        |char: char| char.is_ascii_uppercase() || char.is_ascii_digit() || char == '_';
    let variable_start = text[..start].trim_end_matches(is_variable_char).len();
    let variable_end = text.len() - text[end..].trim_start_matches(is_variable_char).len();
    let is_only_a_part = variable_end - variable_start > end - start;
    is_only_a_part && is_setting(&text[variable_start..variable_end])
}

/// Whether an escape sequence ends right before this byte, as in `\nname`.
fn follows_escape(bytes: &[u8], position: usize) -> bool {
    position > 1
        && bytes[position - 2] == b'\\'
        && matches!(bytes[position - 1], b'n' | b't' | b'r')
}
