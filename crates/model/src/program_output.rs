//! Which lines and words of an application's output the checks can use. Bundles store no others.

use crate::tasks::exit_output::{LAST, is_error, is_of_object, known_to_explain};
use std::ops::Range;
use swarm_catalogue::{ErrorSource, KnownErrors, Row};
use swarm_facts::connection::{Line, add_failures};
use swarm_facts::service::Service;

/// What stands for words that are left out.
const MARK: &str = "****";
/// Each word costs a search of its line, so those behind this many are left out unseen.
const MAX_WORDS: usize = 200;
/// The places of the catalogue that read the output of applications.
const PLACES: [ErrorSource; 8] = [
    ErrorSource::ProgramExit,
    ErrorSource::Program,
    ErrorSource::Health,
    ErrorSource::AppCluster,
    ErrorSource::Nifi,
    ErrorSource::Sign,
    ErrorSource::Output,
    ErrorSource::Symptom,
];

/// Of the output of a container that exited: its last lines, its last error, known errors, and lines that name a variable.
pub fn usable_last_lines(lines: &[String], service: Option<&Service>) -> Vec<String> {
    let last_error = lines.iter().rposition(|line| is_error(line));
    let names_variable = |line: &str| {
        let mut words = line.split(|char: char| !char.is_ascii_alphanumeric() && char != '_');
        service.is_some_and(|service| words.any(|word| service.env.contains_key(word)))
    };
    let (mut usable, mut sentences) = (Vec::new(), 0);
    for (at, line) in lines.iter().enumerate().rev() {
        // The cause is looked for in the last lines that are no part of a printed object.
        let is_last = usable.len() < LAST || sentences < LAST && !is_of_object(line.trim());
        sentences += usize::from(!is_of_object(line.trim()));
        if is_last || last_error == Some(at) || is_known(line) || names_variable(line) {
            usable.push(line.clone());
        }
    }
    usable.reverse();
    usable
}

/// Of the errors that a running program does not repeat: the known ones, and the last ones if it has come to a halt.
pub fn usable_errors(errors: &[String], has_halted: bool) -> Vec<String> {
    if has_halted {
        return usable_last_lines(errors, None);
    }
    errors
        .iter()
        .filter(|line| is_known(line))
        .cloned()
        .collect()
}

fn is_known(line: &str) -> bool {
    Line {
        at: None,
        text: line,
    }
    .is_failure()
        || KnownErrors::BUILT_IN
            .find(ErrorSource::Program, line.trim())
            .is_some()
        || known_to_explain(line.trim(), KnownErrors::BUILT_IN).is_some()
}

/// A line with a mark in place of each word without which the checks read the same in it. Words that are public stay.
pub fn matched_words(line: &str, is_public: &dyn Fn(&str) -> bool) -> String {
    let words = words(line);
    let line = words
        .get(MAX_WORDS)
        .map_or(line, |word| &line[..word.start]);
    let rows: Vec<&'static Row> = PLACES
        .into_iter()
        .flat_map(|place| place.rows_near(line))
        .collect();
    let whole = Reading::new(line, &rows);
    let (mut kept, mut copied) = (String::new(), 0);
    for word in words.into_iter().take(MAX_WORDS) {
        let (between, rest) = (&line[copied..word.start], &line[word.end..]);
        let is_enough = |start: &str| {
            !is_public(&line[word.clone()])
                && Reading::new(&format!("{start}{rest}"), &rows) == whole
        };
        // One mark for several words also hides the punctuation between them.
        if !(kept.ends_with(MARK) && is_enough(&kept)) {
            kept += between;
            kept += if is_enough(&format!("{kept}{MARK}")) {
                MARK
            } else {
                &line[word.clone()]
            };
        }
        copied = word.end;
    }
    kept + &line[copied..]
}

/// The places of the words. A name or an address is one word.
fn words(line: &str) -> Vec<Range<usize>> {
    let mut words: Vec<Range<usize>> = Vec::new();
    for (at, char) in line
        .char_indices()
        .filter(|(_, char)| char.is_alphanumeric())
    {
        let end = at + char.len_utf8();
        match words.last_mut() {
            Some(word) if ["", ".", "-", "_"].contains(&&line[word.end..at]) => word.end = end,
            _ => words.push(at..end),
        }
    }
    words
}

/// What the checks read in a line.
#[derive(PartialEq)]
struct Reading {
    /// For each row: the values that it finds if it matches, and whether the line ends its error.
    rows: Vec<(Option<Vec<String>>, bool)>,
    failure: Option<swarm_facts::connection::Error>,
    /// The host and port at which a connection failed.
    failed_at: Vec<String>,
    is_of_object: bool,
}

impl Reading {
    fn new(text: &str, rows: &[&'static Row]) -> Self {
        let line = Line { at: None, text };
        let mut failed_at = Vec::new();
        add_failures(&mut failed_at, [line].into_iter(), |_| Vec::new());
        Self {
            rows: rows
                .iter()
                .map(|row| (row.values_in(text), row.is_ended_by(text)))
                .collect(),
            failure: line.failure(),
            failed_at: failed_at.iter().map(ToString::to_string).collect(),
            is_of_object: is_of_object(text),
        }
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_the_words_that_matched_stay() {
        for (line, kept) in [
            ("ERROR the ledger of ann dislikes tulip#noon", "ERROR ****"),
            ("tulip", "****"),
        ] {
            assert_eq!(super::matched_words(line, &|_| false), kept);
        }
        let kept = super::matched_words(
            "tulip: dial tcp db:5432: connect: connection refused for crocus",
            &|_| false,
        );
        assert!(
            kept.contains("db:5432")
                && kept.ends_with("connection refused ****")
                && !kept.contains("tulip"),
            "{kept}"
        );
    }
}
