//! Keeps what docker makes of each `$` in a secret, so that the redacted file has the faults of the original.

use super::interpolate::{Piece, Reference, is_refused, name_length, pieces};
use super::redact::MARK;
use crate::stack::{SINGLE_DOLLAR_HASH, SINGLE_DOLLAR_SECRET};

/// How password hashes begin behind their first `$`.
const HASHES: [&str; 9] = [
    "apr1$",
    "2a$",
    "2b$",
    "2y$",
    "1$",
    "5$",
    "6$",
    "argon2id$",
    "argon2i$",
];

/// Whether a variable has a value in the shell that deploys.
pub(super) type IsSet<'a> = &'a dyn Fn(&str) -> bool;

/// A mark in place of the value. References to variables stay, because the checks ask whether they are set.
pub(super) fn masked(value: &str) -> String {
    let pieces = pieces(value);
    let mut clean = String::new();
    for piece in &pieces {
        match piece {
            Piece::Variable(it) if it.braced => clean.push_str(&braced(it)),
            Piece::Variable(it)
                if pieces.len() == 1 && it.operator.is_empty() && is_name(it.name) =>
            {
                return value.to_owned();
            }
            _ if clean.ends_with(MARK) => {}
            _ => clean.push_str(MARK),
        }
    }
    clean
}

/// Whether it is spelled as variables are; a password that begins with `$` mixes the cases.
fn is_name(name: &str) -> bool {
    name == name.to_uppercase() || name == name.to_lowercase()
}

/// The reference without its default or message.
fn braced(it: &Reference<'_>) -> String {
    let operand = if it.operand.is_empty() { "" } else { MARK };
    format!("${{{}{}{operand}}}", name(it), it.operator)
}

/// Docker splits `${A:?no-value}` at the hyphen, which leaves more than a name.
fn name<'a>(it: &Reference<'a>) -> &'a str {
    &it.name[..name_length(it.name)]
}

fn references<'a>(pieces: &[Piece<'a>]) -> Vec<Reference<'a>> {
    pieces
        .iter()
        .filter_map(|piece| {
            if let Piece::Variable(it) = piece {
                Some(*it)
            } else {
                None
            }
        })
        .collect()
}

/// The clean text, with what redaction took away: a reference in braces, a `$` that docker refuses, and a variable that stands
/// for the parts of the secret that docker takes for variables.
pub(super) fn restored(value: &str, clean: String, is_set: IsSet<'_>) -> String {
    if clean == value || !value.contains('$') {
        return clean;
    }
    let original = pieces(value);
    let wanted = references(&original);
    let has =
        |all: &[Reference<'_>], it: &Reference<'_>| all.iter().any(|other| name(other) == name(it));
    // Half of a `$$`, or the first part of a hash, may be left.
    let left = pieces(&clean);
    let is_damaged =
        left.contains(&Piece::Wrong) || references(&left).iter().any(|it| !has(&wanted, it));
    let clean = match hash(&clean).filter(|at| clean[*at..].contains(MARK)) {
        Some(at) => format!(
            "{}{}",
            &clean[..at],
            &clean[clean.rfind(MARK).unwrap_or(at)..]
        ),
        None if is_damaged => clean.replace('$', ""),
        None => clean,
    };
    let kept = references(&pieces(&clean));
    let (mut added, mut is_cut) = (String::new(), original.contains(&Piece::Wrong));
    for (at, piece) in original.iter().enumerate() {
        // One that has a value needs no check, and its value must not get into the text.
        let Piece::Variable(it) = piece else { continue };
        if has(&kept, it) || is_set(name(it)) || it.braced && it.operator.ends_with('-') {
            continue;
        }
        let begins_value = matches!(original[..at].last(), Some(Piece::Text(text)) if text.ends_with(['=', ':', ' ']));
        if it.braced
            || begins_value && it.operator.is_empty() && is_name(it.name) && hash(value).is_none()
        {
            added.push_str(&braced(it))
        } else {
            is_cut = true
        }
    }
    let mut end = "";
    // Docker leaves a hash alone that is the default of a variable.
    if hash(value).is_some() && (is_cut || wanted.iter().any(|it| !it.braced)) {
        added.push_str(&format!("${{{SINGLE_DOLLAR_HASH}}}"));
    } else if is_refused(&original) {
        end = "$";
    } else if is_cut {
        added.push_str(&format!("${{{SINGLE_DOLLAR_SECRET}}}"));
    }
    // Behind the last mark, unless that is the default of a variable.
    match clean
        .rsplit_once(MARK)
        .filter(|(_, after)| !after.starts_with('}'))
    {
        Some((before, after)) => format!("{before}{MARK}{added}{after}{end}"),
        None => format!("{clean}{added}{end}"),
    }
}

/// Where a password hash begins whose `$` is not doubled.
fn hash(text: &str) -> Option<usize> {
    let begins = |at: &usize| {
        !text[..*at].ends_with('$') && HASHES.iter().any(|kind| text[at + 1..].starts_with(kind))
    };
    text.match_indices('$').map(|(at, _)| at).find(begins)
}
