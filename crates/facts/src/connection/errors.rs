//! The errors in the output of a running program, other than failed connections.

use super::LongMessage;
use super::output::{Line, WORDS};
use crate::Timestamp;
use jiff::SignedDuration;

/// An error counts as repeated if it comes this often within [`COUNTING_WINDOW`].
const MIN_REPETITIONS: usize = 3;
const COUNTING_WINDOW: SignedDuration = SignedDuration::from_secs(300);

/// The age up to which its last line shows the present.
const MAX_LAST_LINE_AGE: SignedDuration = SignedDuration::from_mins(1);

/// The most errors of each kind that are kept.
const MAX_ERRORS: usize = 8;

/// The last form of each error, the oldest first: those that are repeated up to now, and the others.
pub fn errors<'a>(
    lines: impl Iterator<Item = Line<'a>>,
    now: Timestamp,
) -> (Vec<String>, Vec<String>) {
    let mut shapes: Vec<(String, usize, Line<'_>)> = Vec::new();
    let mut previous = "";
    for line in lines {
        // Python prints the source of each frame below its place.
        let is_source = std::mem::replace(&mut previous, line.text).starts_with("  File \"")
            && line.text.starts_with("    ");
        if is_source
            || line.is_network_error()
            || !WORDS.error.matches(line.text)
            || line.is_quotation()
        {
            continue;
        }
        let shape = shape(line.text);
        let before = shapes
            .iter()
            .position(|(other, ..)| *other == shape)
            .map_or(0, |at| shapes.remove(at).1);
        shapes.push((
            shape,
            before + usize::from(line.is_within(COUNTING_WINDOW, now)),
            line,
        ));
    }
    let newest = |all: Vec<(String, usize, Line<'_>)>| {
        all.iter()
            .skip(all.len().saturating_sub(MAX_ERRORS))
            .map(|(.., line)| line.kept())
            .collect()
    };
    let (repeated, others) = shapes.into_iter().partition(|(_, count, last)| {
        *count >= MIN_REPETITIONS && last.is_within(MAX_LAST_LINE_AGE, now)
    });
    (newest(repeated), newest(others))
}

/// What the repetitions of an error have in common: its words without times, counters and request IDs.
fn shape(text: &str) -> String {
    let words = text.split(|char: char| !char.is_alphanumeric() && char != '-');
    words
        .filter(|word| !word.contains(|char: char| char.is_ascii_digit()))
        .collect()
}

/// The errors from a time on, each once.
pub fn errors_since<'a>(lines: impl Iterator<Item = Line<'a>>, since: Timestamp) -> Vec<String> {
    // From the end of time, none counts as repeated.
    errors(lines.filter(|line| line.at >= Some(since)), Timestamp::MAX).1
}

/// The lines after an error that belong to its message. A stack trace does not.
pub fn continuation<'a>(error: &str, following: impl Iterator<Item = &'a str>) -> Vec<&'a str> {
    const MAX_LINES: usize = 6;
    const LABELS: [&str; 7] = [
        "DETAIL:",
        "HINT:",
        "LINE ",
        "Caused by",
        "Reason:",
        "- ",
        "* ",
    ];
    const FRAMES: [&str; 5] = ["at ", "File \"", "from ", "Traceback", "... "];
    let (mut lines, mut previous) = (Vec::new(), error.trim_end());
    for line in following
        .filter(|line| line.contains(char::is_alphanumeric))
        .take(MAX_LINES)
    {
        let begins = |starts: &[&str]| {
            starts
                .iter()
                .any(|start| line.trim_start().starts_with(start))
        };
        let goes_on = previous.ends_with([':', ',', '{', '['])
            || line.starts_with([' ', '\t'])
            || begins(&LABELS);
        if !goes_on || begins(&FRAMES) {
            break;
        }
        previous = line.trim();
        lines.push(line.trim());
    }
    lines
}

/// Those of the errors that have more than one line in this output.
pub fn long_messages<'a>(
    errors: impl Iterator<Item = &'a String>,
    output: &str,
) -> Vec<LongMessage> {
    let whole = |error: &String| {
        let following = Line::all(output)
            .map(|line| line.text)
            .skip_while(|text| text.trim() != error)
            .skip(1);
        let mut lines = vec![error.clone()];
        lines.extend(
            continuation(error, following)
                .into_iter()
                .map(|text| Line { at: None, text }.kept()),
        );
        (lines.len() > 1).then_some(LongMessage { lines })
    };
    errors.filter_map(whole).collect()
}

/// Whether one of the repeated errors is among these early lines too, apart from its numbers.
pub fn has_any_error<'a>(mut early: impl Iterator<Item = Line<'a>>, repeated: &[String]) -> bool {
    let shapes: Vec<String> = repeated.iter().map(|error| shape(error)).collect();
    !shapes.is_empty() && early.any(|line| shapes.contains(&shape(&line.kept())))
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
            errors(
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
    fn a_message_has_its_details_and_no_stack_trace() {
        let rest =
            |text: &'static str| continuation(text.lines().next().unwrap(), text.lines().skip(1));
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
            errors(lines.into_iter(), Timestamp::UNIX_EPOCH),
            (vec![], vec![])
        );
    }

    #[test]
    fn each_sample_is_an_error() {
        for text in &WORDS.error.samples {
            assert_eq!(
                errors([Line { at: None, text }].into_iter(), Timestamp::UNIX_EPOCH).1,
                [text.as_str()]
            );
        }
    }
}
