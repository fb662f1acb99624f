//! Finds a failure in the output of a task that its service did not have before a release.

use super::access;
use super::errors::{error_shape, is_program_error};
use super::output::Line;
use crate::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// So many lines show that a failure is repeated.
const KEPT_TIMES: usize = 3;

/// An error, a failed connection or an answer with 5xx that has come more than once.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct NewFailure {
    /// Its last line.
    pub line: String,
    /// The times of its last three lines, the newest first.
    pub times: Vec<Timestamp>,
}

impl NewFailure {
    /// Of several, this is the most frequent one among those that have come last. Each line of both outputs begins with its time.
    pub fn find(old_output: &str, new_output: &str) -> Option<Self> {
        let known = BTreeSet::from_iter(Line::all(old_output).filter_map(failure_shape));
        let mut found = BTreeMap::<String, Self>::new();
        for line in Line::all(new_output).rev() {
            if let Some((shape, at)) = failure_shape(line).zip(line.at)
                && !known.contains(&shape)
            {
                let failure = found.entry(shape).or_insert_with(|| Self {
                    line: line.kept(),
                    times: Vec::new(),
                });
                if failure.times.len() < KEPT_TIMES {
                    failure.times.push(at);
                }
            }
        }
        let repeated = found.into_values().filter(|it| it.times.len() > 1);
        repeated.max_by_key(|it| (it.times.len(), it.times.last().copied()))
    }

    /// Whether it has come three times since `start`, and also after `end`.
    pub fn lasts(&self, start: Timestamp, end: Timestamp) -> bool {
        matches!(self.times[..], [last, _, third] if third > start && last > end)
    }
}

fn failure_shape(line: Line<'_>) -> Option<String> {
    match access::failed_route(line.text) {
        Some(route) => Some(route),
        None => is_plain_error(line).then(|| error_shape(line.text)),
    }
}

/// A release fails for these lines, so they are chosen more strictly than those that only help to explain a failure.
fn is_plain_error(line: Line<'_>) -> bool {
    const LOW_LEVELS: [&str; 6] = ["trace", "debug", "info", "notice", "warn", "warning"];
    const NOTHING: [&str; 5] = ["0", "no", "null", "nil", "false"];
    /// The level stands at the start of a line, after its time.
    const WORDS_BEFORE_MESSAGE: usize = 12;

    let is_among = |list: &[&str], word: &str| list.iter().any(|it| it.eq_ignore_ascii_case(word));
    let without_paths = line
        .text
        .split_whitespace()
        .filter(|word| !word.starts_with('/'));
    let words = without_paths
        .flat_map(|word| word.split(|char: char| !char.is_alphanumeric() && char != '\''));
    let words = Vec::from_iter(words.filter(|word| !word.is_empty()));
    if words
        .iter()
        .take(WORDS_BEFORE_MESSAGE)
        .any(|word| is_among(&LOW_LEVELS, word))
    {
        return false;
    }

    // `0 failed` and `errors=0` count nothing. `ERROR no template` does.
    let counts_nothing = |index: usize| {
        let before = index.checked_sub(1).map(|before| words[before]);
        let after = words.get(index + 1).filter(|word| **word != "no");
        let is_level = words[index].chars().all(char::is_uppercase);
        !is_level
            && before
                .iter()
                .chain(after)
                .any(|word| is_among(&NOTHING, word))
    };
    let kept = (0..words.len()).filter(|index| !counts_nothing(*index));
    let rest = Vec::from_iter(kept.map(|index| words[index])).join(" ");
    line.is_failure()
        || (is_program_error(line)
            && is_program_error(Line {
                at: None,
                text: &rest,
            }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_the_old_task_did_not_log_is_new() {
        let thrice = |line: &str| {
            let lines = (1..=3).map(|second| format!("2026-01-01T00:00:0{second}Z {line}\n"));
            String::from_iter(lines)
        };
        let request = |path: &str, status: u16| {
            format!(r#"10.0.0.2 - - [01/Jan/2026:00:00:01 +0000] "GET {path} HTTP/1.1" {status} 5"#)
        };
        let is_new = |old: &str, new: &str| NewFailure::find(&thrice(old), &thrice(new)).is_some();

        assert!(is_new("job 1 done", "ERROR job 2 has no template"));
        assert!(!is_new(
            "ERROR job 1 has no template",
            "ERROR job 2 has no template"
        ));
        assert!(is_new(&request("/cart", 200), &request("/cart", 500)));
        assert!(!is_new(&request("/cart", 502), &request("/cart", 500)));
        assert!(!is_new("", &request("/cart", 404)));
        for harmless in [
            "INFO retrying after an error",
            "12 sent, 0 failed",
            "served /api/errors",
            "done errors=0",
        ] {
            assert!(!is_new("", harmless), "{harmless}");
        }
        assert!(is_new("", "ERROR no template") && is_new("", "NOAUTH Authentication required."));
    }
}
