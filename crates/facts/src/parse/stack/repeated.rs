//! Masks the secrets of a stack where another value or a comment repeats them. The checks read the result, so a word that
//! also has a meaning in the stack stays.

use super::rewrite::{Level, rewrite_values};
use std::borrow::Cow;
use swarm_redaction::Secrets;

/// A shorter value is in other values by chance.
const MIN_LENGTH: usize = 8;
/// The keys whose values name a file or an object.
const NAMING_KEYS: [&str; 7] = [
    "image", "file", "env_file", "volumes", "secrets", "configs", "networks",
];

pub(super) fn without_repetitions(text: &str, mut secrets: Secrets) -> String {
    // `TOKEN_LIFETIME` has the name of a secret, and a duration as its value.
    let is_duration = |value: &str| {
        value
            .trim_matches(|it: char| it.is_ascii_digit() || "hms.".contains(it))
            .is_empty()
    };
    secrets.retain(|value| {
        value.len() >= MIN_LENGTH && !value.contains(['$', '}']) && !is_duration(value)
    });
    if !secrets.are_in(text) {
        return text.to_owned();
    }

    secrets.forget_those_in(&names_in(text));
    let mask = |_: &[Level], value: &str| secrets.are_in(value).then(|| secrets.mask(value));
    rewrite_values(text, mask, |comment| secrets.mask(comment))
        .map_or_else(|| secrets.mask(text), Cow::into_owned)
}

/// The keys, images, paths and variables.
fn names_in(text: &str) -> String {
    let mut names = String::new();
    let note_names = |levels: &[Level], value: &str| {
        let keys = Vec::from_iter(levels.iter().filter_map(Level::current_key));
        let whole = keys
            .iter()
            .any(|key| NAMING_KEYS.contains(key))
            .then_some(value);
        let variables = value
            .split('$')
            .skip(1)
            .filter_map(|rest| rest.split([':', '}', ' ']).next());
        names.extend(
            keys.into_iter()
                .chain(whole)
                .chain(variables)
                .flat_map(|name| [name, " "]),
        );
        None
    };
    rewrite_values(text, note_names, str::to_owned);
    names
}
