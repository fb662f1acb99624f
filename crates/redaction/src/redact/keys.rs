//! Finds the tokens and keys of a swarm, and private keys.

use crate::scan::run;
use std::ops::Range;

/// `SWMTKN-1-…` lets anyone join, `SWMKEY-1-…` unlocks a manager. Their first number is a version.
pub(super) fn swarm_secret(text: &str, at: usize) -> Option<Range<usize>> {
    let rest = &text[at..];
    let number = rest
        .strip_prefix("SWMTKN-")
        .or_else(|| rest.strip_prefix("SWMKEY-"))?;
    let secret = number
        .trim_start_matches(|c: char| c.is_ascii_digit())
        .strip_prefix('-')?;
    let start = text.len() - secret.len();
    Some(
        start..run(text, start, |b| {
            b.is_ascii_alphanumeric() || b"-_+/=".contains(&b)
        }),
    )
}

/// `Keys:[[37 252 …] […]]`, which networkdb logs with its configuration (`NetworkDB.clusterInit`).
pub(super) fn gossip_keys(text: &str, at: usize) -> Option<Range<usize>> {
    let before = &text[..at];
    if !(before.ends_with("Keys") || before.ends_with("Key")) || !text[at..].starts_with(":[") {
        return None;
    }
    let start = at + 2;
    let mut depth = 1;
    let end = run(text, start, |byte| {
        match byte {
            b'[' => depth += 1,
            b']' => depth -= 1,
            _ => {}
        }
        depth > 0 && (byte.is_ascii_digit() || b"[] ,".contains(&byte))
    });
    text[start..end]
        .contains(|c: char| c.is_ascii_digit())
        .then(|| start..start + text[start..end].trim_end().len())
}

/// `Key: 0x49082b…`, which the overlay driver logs with an ESP state that the kernel did not take.
pub(super) fn esp_key(text: &str, at: usize) -> Option<Range<usize>> {
    let start = at + ": 0x".len();
    let found = text[..at].ends_with("Key") && text[at..].starts_with(": 0x");
    found.then(|| start..run(text, start, |byte| byte.is_ascii_hexdigit()))
}

/// What lies between the lines of a PEM block, or as much of it as there is.
pub(super) fn private_key(text: &str, at: usize) -> Option<Range<usize>> {
    let label = text[at..].strip_prefix("-----BEGIN ")?;
    let (label, body) = label.split_once("-----")?;
    if !label.trim_end_matches(" BLOCK").ends_with("PRIVATE KEY")
        || !label.bytes().all(|b| b == b' ' || b.is_ascii_uppercase())
    {
        return None;
    }
    let start = text.len() - body.len();
    let next = body.find("-----BEGIN ").unwrap_or(body.len());
    let block = body[..next].find("-----END ");
    let mut end = start + block.unwrap_or(0);
    while block.is_none() {
        // A line is of the block if nothing but base64 is on it; in a string its end is written `\n`.
        let line_end = run(text, end, |b| {
            b.is_ascii_alphanumeric() || b"+/=\\".contains(&b)
        });
        if end > start
            && !matches!(
                text.as_bytes().get(line_end),
                None | Some(b'\n' | b'\r' | b'"')
            )
        {
            break;
        }
        end = run(text, line_end, |b| matches!(b, b'\n' | b'\r'));
        if end == line_end {
            break;
        }
    }
    // A backslash at the end may belong to the quote that follows.
    Some(start..start + text[start..end].trim_end_matches('\\').len())
}
