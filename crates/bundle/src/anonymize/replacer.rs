//! Replaces whole names in a text.

use crate::withhold::is_setting;
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// The parts of Traefik's labels that a name of the user's choice follows.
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
            let Some(first) = name.bytes().next() else {
                continue;
            };
            by_first_byte
                .entry(first)
                .or_default()
                .push((name, pseudonym));
        }
        for names in by_first_byte.values_mut() {
            names.sort_by_key(|(name, _)| Reverse(name.len()));
        }
        Self { by_first_byte }
    }

    pub(super) fn replaced(&self, text: &str) -> String {
        let mut replaced = String::new();
        let (mut copied, mut at) = (0, 0);
        while at < text.len() {
            let Some((name, pseudonym)) = self.name_at(text, at) else {
                at += 1;
                continue;
            };
            replaced.push_str(&text[copied..at]);
            replaced.push_str(pseudonym);
            at += name.len();
            copied = at;
        }
        replaced.push_str(&text[copied..]);
        replaced
    }

    /// The longest name that stands at this byte as a word of its own.
    fn name_at(&self, text: &str, start: usize) -> Option<&(String, String)> {
        let bytes = text.as_bytes();
        if start > 0 && bytes[start - 1].is_ascii_alphanumeric() && !escaped(bytes, start) {
            return None;
        }
        self.by_first_byte
            .get(&bytes[start])?
            .iter()
            .find(|(name, _)| {
                let end = start + name.len();
                bytes[start..].starts_with(name.as_bytes())
                    && !bytes.get(end).is_some_and(u8::is_ascii_alphanumeric)
                    && !is_in_property(text, start, end)
                    && !is_in_setting(text, start, end)
            })
    }
}

/// Whether a range stands between two dots of a property's name, such as `nifi.web.http.port`.
fn is_in_property(text: &str, start: usize, end: usize) -> bool {
    let before = &text[..start];
    before.ends_with('.')
        && text[end..].starts_with('.')
        && !BEFORE_OWN_NAME.iter().any(|part| before.ends_with(part))
}

/// Whether a range is a part of the name of a variable that checks read, such as `KAFKA_ZOOKEEPER_CONNECT`.
fn is_in_setting(text: &str, start: usize, end: usize) -> bool {
    let is_of_name = |char: char| char.is_ascii_uppercase() || char.is_ascii_digit() || char == '_';
    let first = text[..start].trim_end_matches(is_of_name).len();
    let last = text.len() - text[end..].trim_start_matches(is_of_name).len();
    last - first > end - start && is_setting(&text[first..last])
}

/// Whether what stands before is the letter of an escaped line end, as in `\nname`.
fn escaped(bytes: &[u8], at: usize) -> bool {
    at > 1 && bytes[at - 2] == b'\\' && matches!(bytes[at - 1], b'n' | b't' | b'r')
}
