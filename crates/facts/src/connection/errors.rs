//! The errors in the output of a running program, other than failed connections.

use super::LongMessage;
use super::output::{Line, WORDS};
use crate::Timestamp;
use jiff::SignedDuration;

/// An error counts as repeated if it comes this often within [`COUNTING_WINDOW`].
const MIN_REPETITIONS: usize = 3;
const COUNTING_WINDOW: SignedDuration = SignedDuration::from_secs(300);

/// An error counts as ongoing if its last line is at most this old.
const MAX_LAST_LINE_AGE: SignedDuration = SignedDuration::from_mins(1);

/// The most errors of each kind that are kept.
const MAX_ERRORS: usize = 8;

/// The lines of one error, which differ only in their numbers.
struct ErrorGroup<'a> {
    shape: String,
    recent_count: usize,
    last_line: Line<'a>,
}

/// Returns the errors that are still being repeated, and the other errors. Both lists have each error's last line, oldest first.
pub fn group_errors<'a>(
    lines: impl Iterator<Item = Line<'a>>,
    now: Timestamp,
) -> (Vec<String>, Vec<String>) {
    group_errors_since(None, lines, now)
}

/// Like [`group_errors`]. An error is no longer being repeated if it has not come since a server of the program has `changed`.
#[doc(hidden)]
pub fn group_errors_since<'a>(
    changed: Option<Timestamp>,
    lines: impl Iterator<Item = Line<'a>>,
    now: Timestamp,
) -> (Vec<String>, Vec<String>) {
    let mut groups: Vec<ErrorGroup<'_>> = Vec::new();
    let mut previous = "";
    for line in lines {
        // A Python traceback prints a line of source code below each `File` line.
        let is_source_code = previous.starts_with("  File \"") && line.text.starts_with("    ");
        previous = line.text;
        if is_source_code || !is_program_error(line) {
            continue;
        }

        let shape = error_shape(line.text);
        let mut recent_count = usize::from(line.is_within(COUNTING_WINDOW, now));
        // A known group is removed and added again, so that the groups stay ordered by their last lines.
        if let Some(index) = groups.iter().position(|group| group.shape == shape) {
            recent_count += groups.remove(index).recent_count;
        }
        groups.push(ErrorGroup {
            shape,
            recent_count,
            last_line: line,
        });
    }

    let (repeated, others): (Vec<_>, Vec<_>) = groups.into_iter().partition(|group| {
        let last_line = group.last_line;
        group.recent_count >= MIN_REPETITIONS
            && last_line.is_within(MAX_LAST_LINE_AGE, now)
            && last_line.at.is_none_or(|at| Some(at) >= changed)
    });
    (newest_lines(&repeated), newest_lines(&others))
}

pub(super) fn is_program_error(line: Line<'_>) -> bool {
    !line.is_network_error() && WORDS.error.matches(line.text) && !line.is_quotation()
}

fn newest_lines(groups: &[ErrorGroup<'_>]) -> Vec<String> {
    let newest = &groups[groups.len().saturating_sub(MAX_ERRORS)..];
    newest.iter().map(|group| group.last_line.kept()).collect()
}

/// What the repetitions of an error have in common: its words without times, counters and request IDs.
pub(super) fn error_shape(text: &str) -> String {
    let words = text.split(|char: char| !char.is_alphanumeric() && char != '-');
    words
        .filter(|word| !word.contains(|char: char| char.is_ascii_digit()))
        .collect()
}

/// Whether two lines differ only in times, counters and IDs.
pub fn is_same_error(line: &str, other: &str) -> bool {
    error_shape(line) == error_shape(other)
}

/// The distinct errors that were written at or after `since`.
pub fn errors_since<'a>(lines: impl Iterator<Item = Line<'a>>, since: Timestamp) -> Vec<String> {
    // At `Timestamp::MAX` no error is recent, so all of them end up in the second list.
    let (_, all_errors) = group_errors(lines.filter(|line| line.at >= Some(since)), Timestamp::MAX);
    all_errors
}

/// The lines after an error that belong to its message. A stack trace does not.
pub fn continuation_lines<'a>(
    error: &str,
    following: impl Iterator<Item = &'a str>,
) -> Vec<&'a str> {
    const MAX_LINES: usize = 6;
    const DETAIL_PREFIXES: [&str; 7] = [
        "DETAIL:",
        "HINT:",
        "LINE ",
        "Caused by",
        "Reason:",
        "- ",
        "* ",
    ];
    const STACK_TRACE_PREFIXES: [&str; 5] = ["at ", "File \"", "from ", "Traceback", "... "];

    let mut lines = Vec::new();
    let mut previous = error.trim_end();
    // Lines of punctuation alone, such as a `^` that points at a column, are skipped.
    for line in following
        .filter(|line| line.contains(char::is_alphanumeric))
        .take(MAX_LINES)
    {
        let is_continuation = previous.ends_with([':', ',', '{', '['])
            || line.starts_with([' ', '\t'])
            || starts_with_any(line, &DETAIL_PREFIXES);
        if !is_continuation || starts_with_any(line, &STACK_TRACE_PREFIXES) {
            break;
        }
        previous = line.trim();
        lines.push(line.trim());
    }
    lines
}

fn starts_with_any(line: &str, prefixes: &[&str]) -> bool {
    prefixes
        .iter()
        .any(|prefix| line.trim_start().starts_with(prefix))
}

/// The full messages of those `errors` that span several lines of `output`.
pub fn long_messages<'a>(
    errors: impl Iterator<Item = &'a String>,
    output: &str,
) -> Vec<LongMessage> {
    errors
        .filter_map(|error| find_long_message(error, output))
        .collect()
}

fn find_long_message(error: &str, output: &str) -> Option<LongMessage> {
    let following = Line::all(output)
        .map(|line| line.text)
        .skip_while(|text| text.trim() != error)
        .skip(1);

    let mut lines = vec![error.to_owned()];
    lines.extend(
        continuation_lines(error, following)
            .into_iter()
            .map(|text| Line { at: None, text }.kept()),
    );
    (lines.len() > 1).then_some(LongMessage { lines })
}

/// Whether one of the repeated errors is among these early lines too, apart from its numbers.
pub fn has_any_error<'a>(mut early: impl Iterator<Item = Line<'a>>, repeated: &[String]) -> bool {
    let shapes: Vec<String> = repeated.iter().map(|error| error_shape(error)).collect();
    !shapes.is_empty() && early.any(|line| shapes.contains(&error_shape(&line.kept())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_is_repeated_from_its_third_line_until_it_stops() {
        let output = "2026-01-01T00:00:00Z 1 FATAL: no password\n2026-01-01T00:00:10Z ok\n\
            2026-01-01T00:00:20Z 3 FATAL: no password\n2026-01-01T00:00:25Z error once\n\
            2026-01-01T00:00:26Z error: Connection refused\n2026-01-01T00:00:30Z 5 FATAL: no password";
        let at = |time: &str| {
            group_errors(
                Line::all(output),
                format!("2026-01-01T00:{time}Z").parse().unwrap(),
            )
        };
        assert_eq!(
            at("00:40"),
            (
                vec!["5 FATAL: no password".into()],
                vec!["error once".into()]
            )
        );
        assert_eq!(
            at("01:40"),
            (
                vec![],
                vec!["error once".into(), "5 FATAL: no password".into()]
            )
        );
    }

    #[test]
    fn an_error_from_before_the_change_of_a_server_counts_only_if_it_comes_again() {
        let time = |second: u8| format!("2026-01-01T00:00:{second:02}Z");
        let output = [0, 10, 20].map(|second| time(second) + " FATAL: no password\n");
        let output = output.concat();
        for (changed, is_repeated) in [(15, true), (25, false)] {
            let (changed, now) = (time(changed).parse().ok(), time(30).parse().unwrap());
            let (repeated, others) = group_errors_since(changed, Line::all(&output), now);
            assert_eq!(
                (repeated.len() == 1, others.is_empty()),
                (is_repeated, is_repeated)
            );
        }
    }

    #[test]
    fn a_message_has_its_details_and_no_stack_trace() {
        let rest = |text: &'static str| {
            continuation_lines(text.lines().next().unwrap(), text.lines().skip(1))
        };
        assert_eq!(
            rest("Error: invalid settings:\n- PORT is required\n- KEY is short\nbye"),
            ["- PORT is required", "- KEY is short"]
        );
        assert_eq!(
            rest("ERROR: no column\n   ^\nHINT: try title\n    at main.js:1"),
            ["HINT: try title"]
        );
    }

    #[test]
    fn a_line_of_source_in_a_traceback_is_no_error() {
        let lines = [
            "  File \"app.py\", line 7, in run",
            "    rv = self.handle_user_exception(e)",
        ]
        .map(|text| Line { at: None, text });
        assert_eq!(
            group_errors(lines.into_iter(), Timestamp::UNIX_EPOCH),
            (vec![], vec![])
        );
    }

    #[test]
    fn each_sample_is_an_error() {
        for text in &WORDS.error.samples {
            assert_eq!(
                group_errors([Line { at: None, text }].into_iter(), Timestamp::UNIX_EPOCH).1,
                [text.as_str()]
            );
        }
    }
}
