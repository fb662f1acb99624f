//! Finds the login in a URL or in a connection string.

use crate::scan::{name_before, skip_while};
use std::ops::Range;

/// Finds the `user:password` of a URL. With HTTP a user alone counts too, because it may be a token.
pub(super) fn userinfo(text: &str, pos: usize) -> Option<Range<usize>> {
    let rest = text[pos..].strip_prefix("://")?;
    let start = pos + "://".len();
    // Stopping at the next URL keeps the time linear.
    let rest = rest.split("://").next().unwrap_or_default();
    let authority = &rest[..authority_length(rest)];

    if let Some((login, _server)) = authority.rsplit_once('@') {
        let is_http = text[..pos].ends_with("http") || text[..pos].ends_with("https");
        return (is_http || login.contains(':')).then_some(start..start + login.len());
    }

    // The password may contain a slash or a space, which ended the authority early. Digits alone after the colon are a port.
    let (_, after_colon) = authority.split_once(':')?;
    if !after_colon.is_empty() && after_colon.bytes().all(|b| b.is_ascii_digit()) {
        return None;
    }

    let url_length = skip_while(rest, 0, |b| {
        b.is_ascii_graphic() && !b"\"'<>`\\".contains(&b)
    });
    let login_length = rest[..url_length]
        .rfind('@')
        .or_else(|| end_of_spaced_password(rest, authority.len()))?;
    Some(start..start + login_length)
}

/// The length of the `user:password@host:port` at the start of a text.
fn authority_length(text: &str) -> usize {
    for (index, char) in text.char_indices() {
        let is_end = match char {
            '/' | '?' | '#' | '"' | '\'' | '<' | '>' | '`' => true,
            // An escape such as `\n` ends the URL, but `\u0026` is a character in it.
            '\\' => !text[index..].starts_with("\\u"),
            _ => char.is_whitespace(),
        };
        if is_end {
            return index;
        }
    }
    text.len()
}

/// Finds the `@` after a password that contains spaces, the first of which is at `space`.
fn end_of_spaced_password(rest: &str, space: usize) -> Option<usize> {
    let (user, after_colon) = rest[..space].split_once(':')?;
    let is_port = after_colon
        .trim_end_matches(|c: char| c.is_ascii_punctuation())
        .bytes()
        .all(|b| b.is_ascii_digit());
    let is_variable = after_colon.starts_with(['$', '%', '{']) || user.contains("${");
    let is_ipv6 = user.starts_with('[');
    // Such a colon starts no password, as in `tcp://host:2377: refused for me@home` or `http://host:$PORT && mail me@home`.
    if is_port || is_variable || is_ipv6 {
        return None;
    }

    let end = skip_while(rest, space, |b| {
        !b.is_ascii_control() && !b"\"'<>`\\/".contains(&b)
    });
    rest[..end].rfind('@')
}

/// Finds the password in `user:password@host` without a scheme, as database drivers and proxies accept it.
pub(super) fn bare_userinfo(text: &str, pos: usize) -> Option<Range<usize>> {
    let is_plain = |b: u8| b.is_ascii_graphic() && !b"\"'<>`\\@:/,;=()[]{}".contains(&b);
    let user = name_before(text, pos);
    // In `${NAME:-default@host}` the sign after the colon belongs to the variable.
    let start = pos + 1 + usize::from(text[..user.start].ends_with("${"));
    let end = skip_while(text, pos + 1, is_plain);
    let host = text[end..].strip_prefix('@')?;

    // `image:tag@sha256:...` has the same form.
    let is_digest = host.starts_with("sha256:") || host.starts_with("sha512:");
    let is_host = host.starts_with(|c: char| c.is_ascii_alphanumeric());
    (!user.is_empty() && end > start && is_host && !is_digest).then_some(start..end)
}
