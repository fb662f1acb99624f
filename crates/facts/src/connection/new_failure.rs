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
        None => (is_program_error(line) || line.is_failure()).then(|| error_shape(line.text)),
    }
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
    }
}
