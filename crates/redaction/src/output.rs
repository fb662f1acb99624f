//! Output of programs. It has no form, so only single words can be taken out.

use crate::harmless::is_random;
use std::borrow::Cow;

/// [`crate::redact`], and `***` for each word that looks generated. Ids and digests stay: they have no capitals.
pub fn redact_output(text: &str) -> Cow<'_, str> {
    let is_generated = |run: &str| {
        let has = |class: fn(&u8) -> bool| run.as_bytes().iter().any(class);
        run.len() >= 10
            && has(u8::is_ascii_uppercase)
            && has(u8::is_ascii_lowercase)
            && has(u8::is_ascii_digit)
            && is_random(run)
    };
    match crate::redact(text) {
        Cow::Borrowed(text) => replaced(text, "***", is_generated),
        Cow::Owned(text) => Cow::Owned(replaced(&text, "***", is_generated).into_owned()),
    }
}

/// `***` for each long word that looks generated, also without capitals, unless it is as long as an id or a digest of Docker.
pub fn redact_tokens(text: &str) -> Cow<'_, str> {
    const SHORTEST_TOKEN: usize = 20;
    const ID_LENGTHS: [usize; 2] = [25, 64];
    /// `X509v3SubjectKeyIdentifier` has two numbers.
    const MIN_NUMBERS: usize = 3;
    replaced(text, "***", |run| {
        let numbers = run
            .split(char::is_alphabetic)
            .filter(|digits| !digits.is_empty());
        run.len() >= SHORTEST_TOKEN
            && !ID_LENGTHS.contains(&run.len())
            && numbers.count() >= MIN_NUMBERS
    })
}

/// The text with a mark for some of its runs of letters and digits. Escapes such as `\n` stay whole.
fn replaced<'t>(text: &'t str, mark: &str, is_secret: impl Fn(&str) -> bool) -> Cow<'t, str> {
    let bytes = text.as_bytes();
    let (mut clean, mut copied, mut at) = (String::new(), 0, 0);
    while at < bytes.len() {
        let start = at;
        while at < bytes.len() && bytes[at].is_ascii_alphanumeric() {
            at += 1;
        }
        if at == start {
            at += match bytes[at..] {
                [b'\\', b'u', a, b, c, d, ..] if [a, b, c, d].iter().all(u8::is_ascii_hexdigit) => {
                    6
                }
                [b'\\', b'\\' | b'b' | b'f' | b'n' | b'r' | b't', ..] => 2,
                _ => 1,
            };
        } else if is_secret(&text[start..at]) {
            clean.push_str(&text[copied..start]);
            clean.push_str(mark);
            copied = at;
        }
    }
    if copied == 0 {
        Cow::Borrowed(text)
    } else {
        Cow::Owned(clean + &text[copied..])
    }
}
