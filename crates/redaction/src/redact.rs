//! Takes secrets out of text before anyone gets to see it.

mod directives;
mod keys;
mod settings;
mod userinfo;

use crate::logins::{flag_password, positional_password};
use crate::scan::{Cursor, starts_word};
use crate::suspects::Suspects;
use crate::tokens::{bot_token, password_hash, token};
use directives::{directive, pgpass, redis_directive, sql_value};
use keys::{esp_key, gossip_keys, private_key, swarm_secret};
use settings::{assigned_value, flag_value, go_value, json_value, xml_value, yaml_value};
use std::borrow::Cow;
use std::ops::Range;
use userinfo::{bare_userinfo, userinfo};

/// The replacement for a secret.
const MARK: &str = "***";

/// Replaces the secrets in any text with `***`: swarm tokens and unlock keys, gossip and ESP keys, private keys, tokens of
/// known shapes, webhook URLs, passwords in URLs, on command lines and in `.pgpass` and netrc files, and the values of names
/// such as `DB_PASSWORD` or `"auth"` in JSON, YAML, XML, environments and Go's `%v`.
///
/// JSON stays JSON, because only the inside of its strings is changed. Redacting twice gives the same as once. The time is
/// linear in the length of the text.
pub fn redact(text: &str) -> Cow<'_, str> {
    const MAX_ROUNDS: usize = 16;
    // `redact_once` returns a borrowed text if it has replaced nothing.
    let Cow::Owned(mut clean) = redact_once(text) else {
        return Cow::Borrowed(text);
    };

    // A replacement can reveal another secret.
    for _ in 1..MAX_ROUNDS {
        let Cow::Owned(again) = redact_once(&clean) else {
            break;
        };
        clean = again;
    }
    Cow::Owned(clean)
}

fn redact_once(text: &str) -> Cow<'_, str> {
    redact_parts(text, Suspects::new(text))
}

/// Redacts the secrets that begin in `parts`. These must be in order, and start at a line or at the end of the previous part.
fn redact_parts(text: &str, parts: impl Iterator<Item = Range<usize>>) -> Cow<'_, str> {
    let places = find_secrets(text, parts);
    if places.is_empty() {
        return Cow::Borrowed(text);
    }

    let mut clean = String::new();
    let mut copied = 0;
    for place in places {
        clean.push_str(&text[copied..place.start]);
        clean.push_str(MARK);
        // Later lines keep their numbers.
        clean.extend(text[place.clone()].matches('\n'));
        copied = place.end;
    }
    clean.push_str(&text[copied..]);
    Cow::Owned(clean)
}

/// The places of the secrets in a text, in order.
pub(crate) fn secret_places(text: &str) -> Vec<Range<usize>> {
    find_secrets(text, Suspects::new(text))
}

fn find_secrets(text: &str, parts: impl Iterator<Item = Range<usize>>) -> Vec<Range<usize>> {
    let mut places = Vec::new();
    let mut cursor = Cursor::new(text, 0);
    for part in parts {
        if part.start > cursor.pos {
            cursor = Cursor::new(text, part.start);
        }
        while cursor.pos < part.end {
            let pos = cursor.pos;
            let Some(secret) = find_secret(&cursor) else {
                cursor.advance(next_candidate(text, pos));
                continue;
            };

            // The cursor moves on by at least one byte, so that the loop ends.
            cursor.advance(secret.end.max(pos + 1));
            if is_harmless_value(&text[secret.clone()]) {
                continue;
            }
            places.extend(parts_to_hide(text, secret));
        }
    }
    places
}

/// The parts of a secret to replace. A URL loses only its login and its path, because checks need the server.
fn parts_to_hide(text: &str, secret: Range<usize>) -> Vec<Range<usize>> {
    let Some(parts) = url_login_and_path(text, &secret) else {
        return vec![secret];
    };
    parts
        .into_iter()
        .filter(|part| !part.is_empty() && text[part.clone()] != *MARK)
        .collect()
}

/// Returns `None` unless the range is a URL whose server is safe to show.
fn url_login_and_path(text: &str, url: &Range<usize>) -> Option<[Range<usize>; 2]> {
    let (scheme, rest) = text[url.clone()].split_once("://")?;
    let is_scheme =
        (2..12).contains(&scheme.len()) && scheme.bytes().all(|b| b.is_ascii_lowercase());
    if !is_scheme {
        return None;
    }

    let login_start = url.end - rest.len();
    let server_start = rest
        .rfind('@')
        .map_or(login_start, |sign| login_start + sign + 1);
    let server_end = text[server_start..url.end]
        .find('/')
        .map_or(url.end, |slash| server_start + slash);

    let server = &text[server_start..server_end];
    // A missing port is replaced with one that passes the test below.
    let (host, port) = server.split_once(':').unwrap_or((server, "0"));
    if !crate::is_plain(host) || port.parse::<u16>().is_err() {
        return None;
    }
    Some([
        login_start..server_start.saturating_sub(1),
        server_end + 1..url.end,
    ])
}

/// Tries the rules that the byte at the cursor triggers. The secret itself may begin further on.
fn find_secret(cursor: &Cursor<'_>) -> Option<Range<usize>> {
    let Cursor { text, pos, .. } = *cursor;
    match text.as_bytes().get(pos)? {
        b'S' => swarm_secret(text, pos).or_else(|| token(text, pos)),
        b'-' => private_key(text, pos)
            .or_else(|| flag_value(cursor))
            .or_else(|| flag_password(cursor)),
        b'=' => assigned_value(cursor),
        b':' => userinfo(text, pos)
            .or_else(|| gossip_keys(text, pos))
            .or_else(|| esp_key(text, pos))
            .or_else(|| json_value(text, pos))
            .or_else(|| yaml_value(cursor))
            .or_else(|| go_value(cursor))
            .or_else(|| pgpass(cursor))
            .or_else(|| bot_token(text, pos))
            .or_else(|| bare_userinfo(text, pos)),
        b'\'' => sql_value(text, pos),
        b'>' => xml_value(text, pos),
        b'$' | b'.' => password_hash(text, pos),
        letter if letter.is_ascii_alphabetic() && starts_word(text, pos) => token(text, pos)
            .or_else(|| redis_directive(cursor))
            .or_else(|| directive(cursor))
            .or_else(|| positional_password(cursor)),
        _ => None,
    }
}

/// The next position at which [`find_secret`] may find something. Inside a word, that is only the `S` of a swarm token.
fn next_candidate(text: &str, after: usize) -> usize {
    let is_candidate = |pos: &usize| match text.as_bytes()[*pos] {
        b'S' => true,
        b'a'..=b'z' | b'A'..=b'Z' => starts_word(text, *pos),
        // These frequent bytes trigger no rule.
        b'0'..=b'9' | b' ' | b'"' | b',' | b'{' | b'}' | b'/' => false,
        _ => true,
    };
    (after + 1..text.len())
        .find(is_candidate)
        .unwrap_or(text.len())
}

/// A value that holds no secret: a switch, a reference to a variable or to a secret, or a value that is redacted already.
fn is_harmless_value(value: &str) -> bool {
    let is_constant = matches!(
        value,
        "" | MARK | "true" | "false" | "null" | "none" | "yes" | "no" | "0" | "1" | "<nil>"
    );
    let is_secret_file = value
        .strip_prefix("/run/secrets/")
        .is_some_and(crate::is_plain);
    is_constant || is_secret_file || is_variable_reference(value)
}

fn is_variable_reference(value: &str) -> bool {
    let Some(name) = value.strip_prefix("${") else {
        return false;
    };
    name.trim_end_matches('}')
        .bytes()
        .all(|b| b.is_ascii_alphanumeric() || b == b'_')
}

#[cfg(test)]
mod tests;
