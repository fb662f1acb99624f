//! Takes secrets out of text before anyone gets to see it.

mod directives;
mod keys;
mod settings;
mod userinfo;

use crate::logins::{argument, login};
use crate::scan::{Cursor, starts_word};
use crate::suspects::Suspects;
use crate::tokens::{bot_token, password_hash, token};
use directives::{directive, pgpass, redis_directive, sql_value};
use keys::{esp_key, gossip_keys, private_key, swarm_secret};
use settings::{assigned, flag_value, go_value, json_value, xml_value, yaml_value};
use std::borrow::Cow;
use std::ops::Range;
use userinfo::{bare_userinfo, userinfo};

/// What stands in a secret's place.
const MARK: &str = "***";

/// Replaces the secrets in any text with `***`: swarm tokens and unlock keys, gossip and ESP keys, private keys, tokens of
/// known shapes, webhook URLs, passwords in URLs, on command lines and in `.pgpass` and netrc files, and the values of names
/// such as `DB_PASSWORD` or `"auth"` in JSON, YAML, XML, environments and Go's `%v`.
///
/// JSON stays JSON, because only the inside of its strings is changed. Redacting twice gives the same as once. The time is
/// linear in the length of the text.
pub fn redact(text: &str) -> Cow<'_, str> {
    const MAX_ROUNDS: usize = 16;
    let Cow::Owned(mut clean) = redact_once(text) else {
        return Cow::Borrowed(text);
    };
    // What is shorter may read differently: two lines are one without the private key between them.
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

/// Redacts what begins in these parts of the text, which are in order and begin where a line or the part before does.
fn redact_parts(text: &str, parts: impl Iterator<Item = Range<usize>>) -> Cow<'_, str> {
    let mut clean = String::new();
    let mut copied = 0;
    let mut here = Cursor::new(text, 0);
    for part in parts {
        if part.start > here.at {
            here = Cursor::new(text, part.start);
        }
        while here.at < part.end {
            let at = here.at;
            let Some(secret) = secret(&here) else {
                here.advance(next_candidate(text, at));
                continue;
            };
            here.advance(secret.end.max(at + 1));
            if is_no_secret(&text[secret.clone()]) {
                continue;
            }
            for hidden in around_server(text, secret) {
                clean.push_str(&text[copied..hidden.start]);
                clean.push_str(MARK);
                copied = hidden.end;
            }
        }
    }
    if copied == 0 {
        return Cow::Borrowed(text);
    }
    clean.push_str(&text[copied..]);
    Cow::Owned(clean)
}

/// The parts of a secret that are replaced. Of a URL these are its login and its path: checks need the server.
fn around_server(text: &str, secret: Range<usize>) -> Vec<Range<usize>> {
    let value = &text[secret.clone()];
    let is_scheme = |scheme: &str| {
        (2..12).contains(&scheme.len()) && scheme.bytes().all(|b| b.is_ascii_lowercase())
    };
    let Some((_, rest)) = value
        .split_once("://")
        .filter(|(scheme, _)| is_scheme(scheme))
    else {
        return vec![secret];
    };
    let start = secret.end - rest.len();
    let server = rest.rfind('@').map_or(start, |at| start + at + 1);
    let end = text[server..secret.end]
        .find('/')
        .map_or(secret.end, |at| server + at);
    let (host, port) = text[server..end]
        .split_once(':')
        .unwrap_or((&text[server..end], "0"));
    if !crate::is_plain(host) || port.parse::<u16>().is_err() {
        return vec![secret];
    }
    let parts = [start..server.saturating_sub(1), end + 1..secret.end];
    parts
        .into_iter()
        .filter(|part| !part.is_empty() && text[part.clone()] != *MARK)
        .collect()
}

/// The secret that is recognised here: it may begin further on.
fn secret(here: &Cursor<'_>) -> Option<Range<usize>> {
    let (text, at) = (here.text, here.at);
    match text.as_bytes().get(at)? {
        b'S' => swarm_secret(text, at).or_else(|| token(text, at)),
        b'-' => private_key(text, at)
            .or_else(|| flag_value(here))
            .or_else(|| login(here)),
        b'=' => assigned(here),
        b':' => userinfo(text, at)
            .or_else(|| gossip_keys(text, at))
            .or_else(|| esp_key(text, at))
            .or_else(|| json_value(text, at))
            .or_else(|| yaml_value(here))
            .or_else(|| go_value(here))
            .or_else(|| pgpass(here))
            .or_else(|| bot_token(text, at))
            .or_else(|| bare_userinfo(text, at)),
        b'\'' => sql_value(text, at),
        b'>' => xml_value(text, at),
        b'$' | b'.' => password_hash(text, at),
        letter if letter.is_ascii_alphabetic() && starts_word(text, at) => token(text, at)
            .or_else(|| redis_directive(here))
            .or_else(|| directive(here))
            .or_else(|| argument(here)),
        _ => None,
    }
}

/// The next place where [`secret`] may find something: inside a word only at the `S` of a swarm token.
fn next_candidate(text: &str, after: usize) -> usize {
    let is_candidate = |at: &usize| match text.as_bytes()[*at] {
        b'S' => true,
        b'a'..=b'z' | b'A'..=b'Z' => starts_word(text, *at),
        b'0'..=b'9' | b' ' | b'"' | b',' | b'{' | b'}' | b'/' => false,
        _ => true,
    };
    (after + 1..text.len())
        .find(is_candidate)
        .unwrap_or(text.len())
}

/// A value that holds no secret: a switch, a reference to a variable or to a secret, or a value that is redacted already.
fn is_no_secret(value: &str) -> bool {
    matches!(
        value,
        "" | MARK | "true" | "false" | "null" | "none" | "yes" | "no" | "0" | "1" | "<nil>"
    ) || value
        .strip_prefix("/run/secrets/")
        .is_some_and(crate::is_plain)
        || value.strip_prefix("${").is_some_and(|name| {
            name.trim_end_matches('}')
                .bytes()
                .all(|b| b.is_ascii_alphanumeric() || b == b'_')
        })
}

#[cfg(test)]
mod tests;
