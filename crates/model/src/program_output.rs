//! Reduces an application's output to the lines and words that checks can use, so that bundles store nothing else.

use crate::tasks::exit_output::{LAST_LINES, is_error, is_part_of_object, known_to_explain};
use std::ops::Range;
use swarm_catalogue::{ErrorSource, KnownErrors, Row};
use swarm_facts::connection::{Line, add_failures};
use swarm_facts::service::Service;

/// Replaces words that are left out.
const MARK: &str = "****";
/// Testing a word costs a search of its whole line, so a line is cut off after this many words.
const MAX_WORDS: usize = 200;
/// The parts of the catalogue that match the output of applications.
const OUTPUT_SOURCES: [ErrorSource; 8] = [
    ErrorSource::ProgramExit,
    ErrorSource::Program,
    ErrorSource::Health,
    ErrorSource::AppCluster,
    ErrorSource::Nifi,
    ErrorSource::Sign,
    ErrorSource::Output,
    ErrorSource::Symptom,
];

/// Selects from the output of an exited container its last lines, its last error, known errors, and lines that name a variable.
pub fn usable_last_lines(lines: &[String], service: Option<&Service>) -> Vec<String> {
    let last_error = lines.iter().rposition(|line| is_error(line));

    let mut usable = Vec::new();
    let mut later_messages = 0;
    for (index, line) in lines.iter().enumerate().rev() {
        // Checks look for the cause in the last lines that are not part of a printed object, so keep enough of those too.
        let is_message = !is_part_of_object(line.trim());
        let is_near_end = usable.len() < LAST_LINES || (is_message && later_messages < LAST_LINES);
        if is_message {
            later_messages += 1;
        }

        if is_near_end
            || last_error == Some(index)
            || is_known_error(line)
            || service.is_some_and(|service| names_variable(line, service))
        {
            usable.push(line.clone());
        }
    }
    usable.reverse();
    usable
}

fn names_variable(line: &str, service: &Service) -> bool {
    line.split(|char: char| !char.is_ascii_alphanumeric() && char != '_')
        .any(|word| service.env.contains_key(word))
}

/// Selects from a running program's one-off errors the known ones, and also the last ones if the program has come to a halt.
pub fn usable_errors(errors: &[String], has_halted: bool) -> Vec<String> {
    if has_halted {
        return usable_last_lines(errors, None);
    }
    errors
        .iter()
        .filter(|line| is_known_error(line))
        .cloned()
        .collect()
}

fn is_known_error(line: &str) -> bool {
    let untimed = Line {
        at: None,
        text: line,
    };
    untimed.is_failure()
        || KnownErrors::BUILT_IN
            .find(ErrorSource::Program, line.trim())
            .is_some()
        || known_to_explain(line.trim(), KnownErrors::BUILT_IN).is_some()
}

/// Masks every word of a line that makes no difference to the checks, unless the word `is_public`.
///
/// It tries masking one word at a time, and keeps the mask if the checks still learn the same from the line.
pub fn matched_words(full_line: &str, is_public: &dyn Fn(&str) -> bool) -> String {
    let words = word_ranges(full_line);
    let line = words
        .get(MAX_WORDS)
        .map_or(full_line, |first_dropped| &full_line[..first_dropped.start]);
    let rows: Vec<&'static Row> = OUTPUT_SOURCES
        .into_iter()
        .flat_map(|source| source.rows_near(line))
        .collect();
    let original = Reading::new(line, &rows);
    let reads_the_same = |text: String| Reading::new(&text, &rows) == original;

    let mut masked = String::new();
    let mut position = 0;
    for range in words.into_iter().take(MAX_WORDS) {
        let separator = &line[position..range.start];
        let word = &line[range.clone()];
        let rest = &line[range.end..];
        let may_mask = !is_public(word);
        position = range.end;

        // If possible, let the previous mark cover this word too, which also hides the punctuation in between.
        if may_mask && masked.ends_with(MARK) && reads_the_same(format!("{masked}{rest}")) {
            continue;
        }

        masked += separator;
        if may_mask && reads_the_same(format!("{masked}{MARK}{rest}")) {
            masked += MARK;
        } else {
            masked += word;
        }
    }
    masked + &line[position..]
}

/// The byte ranges of the words. A name or an address, with its dots and dashes, is one word.
pub fn word_ranges(line: &str) -> Vec<Range<usize>> {
    let mut words: Vec<Range<usize>> = Vec::new();
    for (start, char) in line
        .char_indices()
        .filter(|(_, char)| char.is_alphanumeric())
    {
        let end = start + char.len_utf8();
        match words.last_mut() {
            Some(word) if matches!(&line[word.end..start], "" | "." | "-" | "_") => word.end = end,
            _ => words.push(start..end),
        }
    }
    words
}

/// Everything that the checks can learn from a line.
#[derive(PartialEq)]
struct Reading {
    /// For each known error of the catalogue: the values that it captures if it matches, and whether the line says that this
    /// error is over.
    rows: Vec<(Option<Vec<String>>, bool)>,
    failure: Option<swarm_facts::connection::Error>,
    /// The host and port at which a connection failed.
    failed_targets: Vec<String>,
    is_part_of_object: bool,
}

impl Reading {
    fn new(text: &str, rows: &[&'static Row]) -> Self {
        let line = Line { at: None, text };
        let mut failed_dependencies = Vec::new();
        add_failures(&mut failed_dependencies, [line].into_iter(), |_| Vec::new());
        Self {
            rows: rows
                .iter()
                .map(|row| (row.values_in(text), row.is_ended_by(text)))
                .collect(),
            failure: line.failure(),
            failed_targets: failed_dependencies
                .iter()
                .map(ToString::to_string)
                .collect(),
            is_part_of_object: is_part_of_object(text),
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
