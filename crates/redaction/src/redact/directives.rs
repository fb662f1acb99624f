//! Finds passwords in the languages of particular programs: SQL, `.pgpass`, netrc and Redis.

use crate::scan::{Cursor, bare_end, begins, word_value};
use std::ops::Range;

/// Finds the password in SQL's `PASSWORD 'value'`, `PASSWORD('value')` and `IDENTIFIED BY 'value'`.
pub(super) fn sql_value(text: &str, pos: usize) -> Option<Range<usize>> {
    let before = text[..pos].strip_suffix([' ', '('])?;
    let is_password =
        ends_with_ignore_case(before, "password") || ends_with_ignore_case(before, "identified by");
    is_password.then(|| pos + 1..bare_end(text, pos + 1, |b| b == b'\''))
}

fn ends_with_ignore_case(text: &str, suffix: &str) -> bool {
    text.len() >= suffix.len()
        && text.as_bytes()[text.len() - suffix.len()..].eq_ignore_ascii_case(suffix.as_bytes())
}

/// Finds the password in a line of `.pgpass`, `host:port:database:user:password`, from its last colon.
pub(super) fn pgpass(cursor: &Cursor<'_>) -> Option<Range<usize>> {
    const MAX_LINE: usize = 512;
    /// The cursor is at the fourth colon, and counts only those before it.
    const EARLIER_COLONS: usize = 3;
    let Cursor { text, pos, .. } = *cursor;
    if cursor.colons != EARLIER_COLONS || pos - cursor.line_start > MAX_LINE {
        return None;
    }

    let mut fields = text[cursor.line_start..pos].split(':');
    let host = fields.next()?;
    let port = fields.next()?;
    let database = fields.next()?;
    let user = fields.next()?;

    let is_port = port == "*" || (port.len() >= 4 && port.bytes().all(|b| b.is_ascii_digit()));
    // An IPv6 address also has many colons, but only hex digits between them.
    let is_user = user.contains(|c: char| !c.is_ascii_hexdigit());
    let is_pgpass_line =
        is_port && is_user && [host, database, user].into_iter().all(is_pgpass_field);
    is_pgpass_line.then(|| pos + 1..bare_end(text, pos + 1, |b| b.is_ascii_whitespace()))
}

fn is_pgpass_field(field: &str) -> bool {
    !field.is_empty() && !field.contains(|c: char| c.is_whitespace() || "\"'{}[]/".contains(c))
}

/// Finds `password value` in netrc, keepalived and HAProxy files: alone on its line, or after the name of a user.
pub(super) fn directive(cursor: &Cursor<'_>) -> Option<Range<usize>> {
    const NAMES: [&str; 4] = [
        "password ",
        "insecure-password ",
        "masterpass ",
        "auth_pass ",
    ];
    const REACH: usize = 200;

    let Cursor { text, pos, .. } = *cursor;
    let name = NAMES.iter().find(|name| begins(&text[pos..], name))?;
    let start = pos + name.len();
    let end = bare_end(text, start, |b| b.is_ascii_whitespace());

    let is_alone =
        cursor.is_first_word(pos) && matches!(text.as_bytes().get(end), None | Some(b'\n' | b'\r'));
    let before = text
        .get(cursor.line_start.max(pos.saturating_sub(REACH))..pos)
        .unwrap_or_default();
    // netrc writes `login bob password value`, and HAProxy `user bob password value`.
    let has_user = before.ends_with(' ')
        && (before.contains("login ") || before.trim_start().starts_with("user "));
    (is_alone || has_user).then_some(start..end)
}

/// Finds a password of Redis or Sentinel, in their configuration files or in scripts that write those. It may be quoted.
pub(super) fn redis_directive(cursor: &Cursor<'_>) -> Option<Range<usize>> {
    /// The directives, with the number of words before the password.
    const NAMES: [(&str, usize); 5] = [
        ("requirepass ", 0),
        ("masterauth ", 0),
        ("primaryauth ", 0),
        ("sentinel-pass ", 0),
        ("auth-pass ", 1),
    ];
    /// In the middle of a line, a name is a directive only after one of these. Elsewhere it may be a word in a sentence.
    const PREFIXES: [&str; 6] = [
        "\"",
        "'",
        "echo ",
        "sentinel ",
        "config set ",
        "CONFIG SET ",
    ];

    let Cursor { text, pos, .. } = *cursor;
    let (name, words) = NAMES.iter().find(|(name, _)| begins(&text[pos..], name))?;
    if !cursor.is_first_word(pos) && !PREFIXES.iter().any(|before| text[..pos].ends_with(before)) {
        return None;
    }

    let next_word = |from: usize| bare_end(text, from, |b| b != b' ');
    let mut start = next_word(pos + name.len());
    for _ in 0..*words {
        start = next_word(bare_end(text, start, |b| b == b' '));
    }
    Some(word_value(cursor, start))
}
