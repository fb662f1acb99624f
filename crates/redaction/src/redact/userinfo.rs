//! Finds the login in a URL or in a connection string.

use crate::scan::{name_before, run};
use std::ops::Range;

/// `user:password` of a URL; a user alone too where it may be a token, as for HTTP.
pub(super) fn userinfo(text: &str, at: usize) -> Option<Range<usize>> {
    let rest = text[at..].strip_prefix("://")?;
    let start = at + 3;
    // Another URL ends this one, so that no text is read for more than one of them.
    let rest = rest.split("://").next().unwrap_or_default();
    let end = rest
        .char_indices()
        .find(|(index, char)| match char {
            '/' | '?' | '#' | '"' | '\'' | '<' | '>' | '`' => true,
            '\\' => !rest[*index..].starts_with("\\u"),
            char => char.is_whitespace(),
        })
        .map_or(rest.len(), |(index, _)| index);
    let Some(info) = rest[..end].rfind('@') else {
        // A password with a stroke in it, which leaves no number behind the colon.
        let port = rest[..end].split_once(':')?.1;
        let whole = start
            + run(rest, 0, |b| {
                b.is_ascii_graphic() && !b"\"'<>`\\".contains(&b)
            });
        let info = text[start..whole]
            .rfind('@')
            .or_else(|| with_spaces(rest, end))?;
        let is_port = !port.is_empty() && port.bytes().all(|b| b.is_ascii_digit());
        return (!is_port).then_some(start..start + info);
    };
    let is_http = text[..at].ends_with("http") || text[..at].ends_with("https");
    (is_http || rest[..info].contains(':')).then_some(start..start + info)
}

/// The `@` behind a password with spaces, of which the first is at `space`. What begins like a port or a variable is none.
fn with_spaces(rest: &str, space: usize) -> Option<usize> {
    let (user, begun) = rest[..space].split_once(':')?;
    let is_port = begun
        .trim_end_matches(|c: char| c.is_ascii_punctuation())
        .bytes()
        .all(|b| b.is_ascii_digit());
    if is_port || begun.starts_with(['$', '%', '{']) || user.starts_with('[') || user.contains("${")
    {
        return None;
    }
    let end = run(rest, space, |b| {
        !b.is_ascii_control() && !b"\"'<>`\\/".contains(&b)
    });
    rest[..end].rfind('@')
}

/// `user:password@host` without a scheme, as drivers of databases and proxies take it.
pub(super) fn bare_userinfo(text: &str, at: usize) -> Option<Range<usize>> {
    let is_plain = |b: u8| b.is_ascii_graphic() && !b"\"'<>`\\@:/,;=()[]{}".contains(&b);
    let user = name_before(text, at);
    // In `${NAME:-default@host}` the sign after the colon belongs to the variable.
    let start = at + 1 + usize::from(text[..user.start].ends_with("${"));
    let end = run(text, at + 1, is_plain);
    let host = text[end..].strip_prefix('@')?;
    // An image is named by a tag and a digest, too.
    let is_digest = host.starts_with("sha256:") || host.starts_with("sha512:");
    let is_host = host.starts_with(|c: char| c.is_ascii_alphanumeric());
    (!user.is_empty() && end > start && is_host && !is_digest).then_some(start..end)
}
