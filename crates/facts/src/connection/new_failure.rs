//! Finds a failure in the output of a task that its service did not have before a release.

use super::access;
use super::errors::{error_shape, is_program_error};
use super::output::Line;
use crate::Timestamp;
use regex::Regex;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

/// So many lines show that a failure is repeated.
const KEPT_TIMES: usize = 3;

/// An error, a failed connection or an answer with 5xx that has come more than once.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct NewFailure {
    /// Its last line.
    pub line: String,
    /// The times of its last three lines, the newest first.
    pub times: Vec<Timestamp>,
    /// Whether no log of a version that worked was left, so that the failure may be an old one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub may_be_old: bool,
}

impl NewFailure {
    /// Of several, this is the most frequent one among those that have come last. Each line of both outputs begins with its time.
    pub fn find(old_output: Option<&str>, new_output: &str) -> Option<Self> {
        let known = BTreeSet::from_iter(
            Line::all(old_output.unwrap_or_default()).filter_map(failure_shape),
        );
        let mut found = BTreeMap::<String, Self>::new();
        for line in Line::all(new_output).rev() {
            if let Some((shape, at)) = failure_shape(line).zip(line.at)
                && !known.contains(&shape)
            {
                let failure = found.entry(shape).or_insert_with(|| Self {
                    line: line.kept(),
                    times: Vec::new(),
                    may_be_old: old_output.is_none(),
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

/// Whether a line reports a failure, and does not merely have a word of one.
pub fn is_sure_error(text: &str) -> bool {
    is_plain_error(Line { at: None, text })
}

/// A release fails for these lines, so they are chosen more strictly than those that only help to explain a failure.
fn is_plain_error(line: Line<'_>) -> bool {
    const LOW_LEVELS: [&str; 6] = ["trace", "debug", "info", "notice", "warn", "warning"];
    const HIGH_LEVELS: [&str; 5] = ["error", "fatal", "critical", "severe", "panic"];
    /// The level stands at the start of a line, after its time.
    const WORDS_BEFORE_MESSAGE: usize = 12;
    /// A path, and a count or a field that says that nothing has failed.
    #[expect(
        clippy::expect_used,
        reason = "the pattern is fixed, and a test uses it"
    )]
    static NO_ERROR: LazyLock<Regex> = LazyLock::new(|| {
        let path = r"(^|\s)/\S*";
        let count = r"\b(0|[Nn]o) (error|fail)[a-z]*";
        let field = r#"([Ee]rror|[Ff]ail)[A-Za-z_]*"? ?[=:] ?(\[\]|\{\}|""|null|<?nil>?|[Nn]one|[Ff]alse|0(\.0+)?%?)([ ,;}]|$)"#;
        Regex::new(&[path, count, field].join("|")).expect("the pattern is valid")
    });

    let rest = NO_ERROR.replace_all(line.text, " ");
    let is_among = |list: &[&str], word: &str| list.iter().any(|it| it.eq_ignore_ascii_case(word));
    let words = rest.split(|char: char| !char.is_alphanumeric());
    let mut start = words
        .filter(|word| !word.is_empty())
        .take(WORDS_BEFORE_MESSAGE);
    let level = start.find(|word| is_among(&LOW_LEVELS, word) || is_among(&HIGH_LEVELS, word));
    let is_error = |text| is_program_error(Line { at: None, text });
    !level.is_some_and(|word| is_among(&LOW_LEVELS, word))
        && (line.is_failure() || (is_error(line.text) && is_error(&rest)))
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
        let is_new =
            |old: &str, new: &str| NewFailure::find(Some(&thrice(old)), &thrice(new)).is_some();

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
            "stats jobs=17 error_rate=0.00",
            r#"{"event": "sync_finished", "errors": []}"#,
        ] {
            assert!(!is_new("", harmless), "{harmless}");
        }
        assert!(is_new("", "ERROR: could not load user info for job 17"));
        assert!(is_new("", "ERROR no template") && is_new("", "NOAUTH Authentication required."));
    }
}
