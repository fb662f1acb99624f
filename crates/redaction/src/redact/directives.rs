//! Finds passwords in the languages of particular programs: SQL, `.pgpass`, netrc and Redis.

use crate::scan::{Cursor, bare_end, begins, value};
use std::ops::Range;

/// What SQL takes for a password: `PASSWORD 'value'`, `PASSWORD('value')`, `IDENTIFIED BY 'value'`.
pub(super) fn sql_value(text: &str, at: usize) -> Option<Range<usize>> {
    let before = text[..at].strip_suffix([' ', '('])?;
    let word = |word: &str| {
        before.len() >= word.len()
            && before.as_bytes()[before.len() - word.len()..].eq_ignore_ascii_case(word.as_bytes())
    };
    (word("password") || word("identified by"))
        .then(|| at + 1..bare_end(text, at + 1, |b| b == b'\''))
}

/// `host:port:database:user:password`, a line of `.pgpass`.
pub(super) fn pgpass(here: &Cursor<'_>) -> Option<Range<usize>> {
    const MAX_LINE: usize = 512;
    let (text, at) = (here.text, here.at);
    if here.colons != 3 || at - here.line > MAX_LINE {
        return None;
    }
    let mut fields = text[here.line..at].split(':');
    let (host, port) = (fields.next()?, fields.next()?);
    let (database, user) = (fields.next()?, fields.next()?);
    let is_port = port == "*" || port.len() >= 4 && port.bytes().all(|b| b.is_ascii_digit());
    let plain = |field: &str| {
        !field.is_empty() && !field.contains(|c: char| c.is_whitespace() || "\"'{}[]/".contains(c))
    };
    // An IPv6 address has as many colons.
    let is_user = user.contains(|c: char| !c.is_ascii_hexdigit());
    let fits = is_port && is_user && [host, database, user].into_iter().all(plain);
    fits.then(|| at + 1..bare_end(text, at + 1, |b| b.is_ascii_whitespace()))
}

/// `password value` as configuration files have it: alone on its line, or behind a user who is named on it.
///
/// That is netrc, keepalived and HAProxy.
pub(super) fn directive(here: &Cursor<'_>) -> Option<Range<usize>> {
    const NAMES: [&str; 4] = [
        "password ",
        "insecure-password ",
        "masterpass ",
        "auth_pass ",
    ];
    const REACH: usize = 200;
    let (text, at) = (here.text, here.at);
    let name = NAMES.iter().find(|name| begins(&text[at..], name))?;
    let start = at + name.len();
    let end = bare_end(text, start, |b| b.is_ascii_whitespace());
    let is_alone =
        here.is_first_word(at) && matches!(text.as_bytes().get(end), None | Some(b'\n' | b'\r'));
    let before = text
        .get(here.line.max(at.saturating_sub(REACH))..at)
        .unwrap_or_default();
    let has_user = before.ends_with(' ')
        && (before.contains("login ") || before.trim_start().starts_with("user "));
    (is_alone || has_user).then_some(start..end)
}

/// A password of Redis or Sentinel: in their files, where they put it in quotes themselves, and in scripts that write them.
pub(super) fn redis_directive(here: &Cursor<'_>) -> Option<Range<usize>> {
    /// The directives, with the number of words before the password.
    const NAMES: [(&str, usize); 5] = [
        ("requirepass ", 0),
        ("masterauth ", 0),
        ("primaryauth ", 0),
        ("sentinel-pass ", 0),
        ("auth-pass ", 1),
    ];
    /// What stands before a directive, and not before its name in a sentence.
    const BEFORE: [&str; 6] = [
        "\"",
        "'",
        "echo ",
        "sentinel ",
        "config set ",
        "CONFIG SET ",
    ];
    let (text, at) = (here.text, here.at);
    let (name, words) = NAMES.iter().find(|(name, _)| begins(&text[at..], name))?;
    if !here.is_first_word(at) && !BEFORE.iter().any(|before| text[..at].ends_with(before)) {
        return None;
    }
    let next_word = |from: usize| bare_end(text, from, |b| b != b' ');
    let mut start = next_word(at + name.len());
    for _ in 0..*words {
        start = next_word(bare_end(text, start, |b| b == b' '));
    }
    Some(value(here, start, |b| b.is_ascii_whitespace()))
}
