//! Redacts the output of programs. It has no structure, so secrets can only be recognized word by word.

use crate::harmless::is_random;
use crate::marks::replace_ranges;
use crate::repetitions::{find_repetitions, find_spoken_passwords};
use std::borrow::Cow;

/// Applies [`crate::redact`], and also replaces the repetitions of those secrets and each word that looks generated. IDs and
/// digests have no capitals, so they stay.
pub fn redact_output(text: &str) -> Cow<'_, str> {
    let mut unnamed = find_repetitions(text);
    unnamed.extend(find_spoken_passwords(text));
    if unnamed.is_empty() {
        return redact_named_and_generated(text);
    }
    let text = replace_ranges(text, unnamed, "***");
    Cow::Owned(redact_named_and_generated(&text).into_owned())
}

fn redact_named_and_generated(text: &str) -> Cow<'_, str> {
    match crate::redact(text) {
        Cow::Borrowed(text) => mask_runs(text, looks_generated),
        Cow::Owned(text) => Cow::Owned(mask_runs(&text, looks_generated).into_owned()),
    }
}

fn looks_generated(run: &str) -> bool {
    const MIN_LENGTH: usize = 10;
    let has = |class: fn(&u8) -> bool| run.as_bytes().iter().any(class);
    run.len() >= MIN_LENGTH
        && has(u8::is_ascii_uppercase)
        && has(u8::is_ascii_lowercase)
        && has(u8::is_ascii_digit)
        && is_random(run)
}

/// Replaces each long word that looks generated, even without capitals, unless it has the length of a Docker ID or digest.
pub fn redact_tokens(text: &str) -> Cow<'_, str> {
    mask_runs(text, looks_like_token)
}

fn looks_like_token(run: &str) -> bool {
    const SHORTEST_TOKEN: usize = 20;
    /// The lengths of a swarm ID and of a SHA-256 digest.
    const ID_LENGTHS: [usize; 2] = [25, 64];
    /// A long name such as `X509v3SubjectKeyIdentifier` has two numbers, and has to stay.
    const MIN_NUMBERS: usize = 3;

    let numbers = run
        .split(char::is_alphabetic)
        .filter(|digits| !digits.is_empty());
    run.len() >= SHORTEST_TOKEN
        && !ID_LENGTHS.contains(&run.len())
        && numbers.count() >= MIN_NUMBERS
}

/// Replaces the secret runs of letters and digits with `***`.
fn mask_runs(text: &str, is_secret: impl Fn(&str) -> bool) -> Cow<'_, str> {
    let bytes = text.as_bytes();
    let mut clean = String::new();
    let mut copied = 0;
    let mut pos = 0;
    while pos < bytes.len() {
        let start = pos;
        while pos < bytes.len() && bytes[pos].is_ascii_alphanumeric() {
            pos += 1;
        }
        if pos == start {
            pos += separator_length(&bytes[pos..]);
        } else if is_secret(&text[start..pos]) {
            clean.push_str(&text[copied..start]);
            clean.push_str("***");
            copied = pos;
        }
    }

    if copied == 0 {
        Cow::Borrowed(text)
    } else {
        Cow::Owned(clean + &text[copied..])
    }
}

/// An escape such as `\n` is skipped as a whole, so that its letters do not join the next word.
fn separator_length(bytes: &[u8]) -> usize {
    match *bytes {
        [b'\\', b'u', a, b, c, d, ..] if [a, b, c, d].iter().all(u8::is_ascii_hexdigit) => 6,
        [b'\\', b'\\' | b'b' | b'f' | b'n' | b'r' | b't', ..] => 2,
        _ => 1,
    }
}
