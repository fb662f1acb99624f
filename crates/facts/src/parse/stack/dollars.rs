//! Preserves the effect of each `$` in a redacted secret.
//!
//! Docker takes a `$` in a password for a variable, or refuses it. Checks see only the redacted file, so that file needs the same faults.
//!
//! For example, docker reads `$Def` in the password `abc$Def` as an unset variable. The password becomes the mark `***`, and
//! [`restore_dollars`] appends a placeholder variable, which tells the checks about the fault without revealing `Def`.

use super::MARK;
use super::interpolate::{Piece, Reference, is_refused, name_length, split_pieces};
use crate::compose::stack::{SINGLE_DOLLAR_HASH, SINGLE_DOLLAR_SECRET};

/// The prefixes of password hashes, after their first `$`.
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

/// Replaces a value with the mark. References to variables stay, because checks ask whether they are set.
pub(super) fn masked(value: &str) -> String {
    let pieces = split_pieces(value);
    let mut clean = String::new();
    for piece in &pieces {
        match piece {
            Piece::Variable(reference) if reference.braced => {
                clean.push_str(&format_masked(reference))
            }
            // A value that is only `$NAME` is a variable and has no secret.
            Piece::Variable(reference)
                if pieces.len() == 1
                    && reference.operator.is_empty()
                    && looks_like_variable_name(reference.name) =>
            {
                return value.to_owned();
            }
            // Adjacent parts of the secret share one mark.
            _ if clean.ends_with(MARK) => {}
            _ => clean.push_str(MARK),
        }
    }
    clean
}

/// Variable names use one letter case, whereas a password that begins with `$` tends to mix them.
fn looks_like_variable_name(name: &str) -> bool {
    name == name.to_uppercase() || name == name.to_lowercase()
}

/// Formats a reference in braces, with its default or error message masked.
fn format_masked(reference: &Reference<'_>) -> String {
    let operand = if reference.operand.is_empty() {
        ""
    } else {
        MARK
    };
    format!(
        "${{{}{}{operand}}}",
        variable_name(reference),
        reference.operator
    )
}

/// Docker splits `${A:?no-value}` at the hyphen, so the parsed name may have more text after it.
fn variable_name<'a>(reference: &Reference<'a>) -> &'a str {
    &reference.name[..name_length(reference.name)]
}

fn references<'a>(pieces: &[Piece<'a>]) -> Vec<Reference<'a>> {
    pieces
        .iter()
        .filter_map(|piece| {
            if let Piece::Variable(reference) = piece {
                Some(*reference)
            } else {
                None
            }
        })
        .collect()
}

fn has_variable(references: &[Reference<'_>], wanted: &Reference<'_>) -> bool {
    references
        .iter()
        .any(|other| variable_name(other) == variable_name(wanted))
}

/// Adds back to the redacted text `clean` what docker would have found in `value`: references to unset variables, a `$` that it
/// refuses, or a placeholder variable for the parts of the secret that it takes for variables.
pub(super) fn restore_dollars(value: &str, clean: String, is_set: IsSet<'_>) -> String {
    if clean == value || !value.contains('$') {
        return clean;
    }

    let original = split_pieces(value);
    let original_references = references(&original);
    let has_hash = find_unescaped_hash(value).is_some();
    let clean = remove_leftover_dollars(clean, &original_references);
    let kept_references = references(&split_pieces(&clean));

    // Restore each reference that was meant as a variable. Any other one is a part of the secret that docker would drop.
    let mut added = String::new();
    let mut is_secret_mangled = original.contains(&Piece::InvalidDollar);
    for (index, piece) in original.iter().enumerate() {
        let Piece::Variable(reference) = piece else {
            continue;
        };
        if has_variable(&kept_references, reference) {
            continue;
        }
        // A variable that is set or has a default needs no check. Restoring it would put its value into the text.
        let has_default = reference.braced && reference.operator.ends_with('-');
        if is_set(variable_name(reference)) || has_default {
            continue;
        }

        // In `bob:$apr1$…`, the start of the hash would look like an intended variable.
        let is_meant_as_variable =
            reference.braced || (!has_hash && looks_intended(reference, &original[..index]));
        if is_meant_as_variable {
            added.push_str(&format_masked(reference));
        } else {
            is_secret_mangled = true;
        }
    }

    // Docker leaves a hash alone if it is the default inside `${...}`.
    let has_unbraced_variable = original_references
        .iter()
        .any(|reference| !reference.braced);
    let is_hash_mangled = has_hash && (is_secret_mangled || has_unbraced_variable);
    let mut refused_dollar = "";
    if is_hash_mangled {
        added.push_str(&format!("${{{SINGLE_DOLLAR_HASH}}}"));
    } else if is_refused(&original) {
        // Docker refuses the original value. A `$` at the end makes it refuse the redacted one too.
        refused_dollar = "$";
    } else if is_secret_mangled {
        added.push_str(&format!("${{{SINGLE_DOLLAR_SECRET}}}"));
    }

    insert_after_last_mark(&clean, &added) + refused_dollar
}

/// Inserts `added` after the last mark. It goes at the end of the text if there is no mark, or if the last mark is the default of a
/// variable, as in `${NAME:-***}`.
fn insert_after_last_mark(clean: &str, added: &str) -> String {
    match clean
        .rsplit_once(MARK)
        .filter(|(_, after)| !after.starts_with('}'))
    {
        Some((before, after)) => format!("{before}{MARK}{added}{after}"),
        None => format!("{clean}{added}"),
    }
}

/// Removes what docker would read as a new variable or an invalid `$` after redaction: the start of a hash, as in `$apr1$***`, or half
/// of a `$$`.
fn remove_leftover_dollars(clean: String, original: &[Reference<'_>]) -> String {
    if let Some(hash_start) = find_unescaped_hash(&clean)
        && let Some(last_mark) = clean.rfind(MARK)
        && last_mark >= hash_start
    {
        return format!("{}{}", &clean[..hash_start], &clean[last_mark..]);
    }

    let remaining = split_pieces(&clean);
    let has_new_variable = references(&remaining)
        .iter()
        .any(|reference| !has_variable(original, reference));
    if has_new_variable || remaining.contains(&Piece::InvalidDollar) {
        clean.replace('$', "")
    } else {
        clean
    }
}

/// Whether a `$NAME` without braces seems to be meant as a variable, as in `PASSWORD=$PW`.
fn looks_intended(reference: &Reference<'_>, preceding: &[Piece<'_>]) -> bool {
    let begins_value =
        matches!(preceding, [.., Piece::Text(text)] if text.ends_with(['=', ':', ' ']));
    begins_value && reference.operator.is_empty() && looks_like_variable_name(reference.name)
}

/// The offset of a password hash whose `$` is not doubled.
fn find_unescaped_hash(text: &str) -> Option<usize> {
    let begins_hash = |offset: &usize| {
        !text[..*offset].ends_with('$')
            && HASHES
                .iter()
                .any(|kind| text[offset + 1..].starts_with(kind))
    };
    text.match_indices('$')
        .map(|(offset, _)| offset)
        .find(begins_hash)
}
