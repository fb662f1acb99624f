//! Finds the tokens and keys of a swarm, and private keys.

use crate::scan::skip_while;
use std::ops::Range;

/// `SWMTKN-1-…` lets anyone join, `SWMKEY-1-…` unlocks a manager. Their first number is a version.
pub(super) fn swarm_secret(text: &str, pos: usize) -> Option<Range<usize>> {
    let rest = &text[pos..];
    let number = rest
        .strip_prefix("SWMTKN-")
        .or_else(|| rest.strip_prefix("SWMKEY-"))?;
    let secret = number
        .trim_start_matches(|c: char| c.is_ascii_digit())
        .strip_prefix('-')?;

    let start = text.len() - secret.len();
    let end = skip_while(text, start, |b| {
        b.is_ascii_alphanumeric() || b"-_+/=".contains(&b)
    });
    Some(start..end)
}

/// `Keys:[[37 252 …] […]]`, which networkdb logs with its configuration (`NetworkDB.clusterInit`).
pub(super) fn gossip_keys(text: &str, pos: usize) -> Option<Range<usize>> {
    let before = &text[..pos];
    let follows_key = before.ends_with("Keys") || before.ends_with("Key");
    if !follows_key || !text[pos..].starts_with(":[") {
        return None;
    }

    let start = pos + ":[".len();
    let mut depth = 1;
    let end = skip_while(text, start, |byte| {
        match byte {
            b'[' => depth += 1,
            b']' => depth -= 1,
            _ => {}
        }
        depth > 0 && (byte.is_ascii_digit() || b"[] ,".contains(&byte))
    });

    let keys = text[start..end].trim_end();
    let has_digit = keys.contains(|c: char| c.is_ascii_digit());
    has_digit.then_some(start..start + keys.len())
}

/// `Key: 0x49082b…`, which the overlay driver logs when the kernel rejects an ESP state.
pub(super) fn esp_key(text: &str, pos: usize) -> Option<Range<usize>> {
    let start = pos + ": 0x".len();
    let found = text[..pos].ends_with("Key") && text[pos..].starts_with(": 0x");
    found.then(|| start..skip_while(text, start, |byte| byte.is_ascii_hexdigit()))
}

/// Finds the body of a private key in PEM format, even if its end was cut off.
pub(super) fn private_key(text: &str, pos: usize) -> Option<Range<usize>> {
    let label = text[pos..].strip_prefix("-----BEGIN ")?;
    let (label, body) = label.split_once("-----")?;
    // The label is like `EC PRIVATE KEY` or `PGP PRIVATE KEY BLOCK`.
    let is_private_key = label.trim_end_matches(" BLOCK").ends_with("PRIVATE KEY")
        && label.bytes().all(|b| b == b' ' || b.is_ascii_uppercase());
    if !is_private_key {
        return None;
    }

    let start = text.len() - body.len();
    let next_block = body.find("-----BEGIN ").unwrap_or(body.len());
    let end = match body[..next_block].find("-----END ") {
        Some(length) => start + length,
        None => end_of_base64_lines(text, start),
    };
    // A backslash at the end may belong to the quote that follows.
    Some(start..start + text[start..end].trim_end_matches('\\').len())
}

/// Finds where a key without an `-----END` line stops: at the first later line that is not only base64.
fn end_of_base64_lines(text: &str, start: usize) -> usize {
    let mut end = start;
    loop {
        // Backslashes are allowed because a quoted string writes its line breaks as `\n`.
        let line_end = skip_while(text, end, |b| {
            b.is_ascii_alphanumeric() || b"+/=\\".contains(&b)
        });
        let is_only_base64 = matches!(
            text.as_bytes().get(line_end),
            None | Some(b'\n' | b'\r' | b'"')
        );
        let is_first_line = end == start;
        if !is_first_line && !is_only_base64 {
            return end;
        }

        end = skip_while(text, line_end, |b| matches!(b, b'\n' | b'\r'));
        let has_line_break = end > line_end;
        if !has_line_break {
            return end;
        }
    }
}
