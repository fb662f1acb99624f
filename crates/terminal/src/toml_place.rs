//! Locates and explains errors in a TOML file that the user wrote.

use crate::spelling::hint;

const NO_BREAK_SPACE: char = '\u{a0}';

/// The line and the column of a byte offset, each counted from 1.
pub fn line_and_column(text: &str, offset: usize) -> (u32, u32) {
    let before = text.get(..offset).unwrap_or(text);
    let line = before.rsplit('\n').next().unwrap_or_default();
    let to_u32 = |number: usize| u32::try_from(number).unwrap_or(u32::MAX);
    (
        to_u32(before.matches('\n').count()).saturating_add(1),
        to_u32(line.chars().count()).saturating_add(1),
    )
}

/// Returns the byte offset of an error, and a message that says how to correct it if the mistake is a common one.
pub fn describe_error(text: &str, error: &toml::de::Error) -> (usize, String) {
    let complaint = error.message().trim().replace('\n', "; ");
    let offset = error.span().map_or(0, |span| span.start);
    let (line_number, _) = line_and_column(text, offset);
    let line = text
        .lines()
        .nth(line_number as usize - 1)
        .unwrap_or_default();

    let message = if word_at(text, offset).contains(NO_BREAK_SPACE) {
        "the line has a no-break space; replace it with a plain one".to_owned()
    } else if let Some(advice) = advice_for_common_mistake(line.trim(), &complaint) {
        advice
    } else {
        format!("{complaint}{}", field_hint(&complaint))
    };
    (offset, message)
}

fn word_at(text: &str, offset: usize) -> &str {
    let rest = text.get(offset..).unwrap_or_default();
    rest.split([' ', '"', '\'', '\n'])
        .next()
        .unwrap_or_default()
}

/// Suggests a field for a complaint such as "unknown field `chekcs`, expected one of `checks`, ...".
fn field_hint(complaint: &str) -> String {
    let mut quoted_names = complaint.split('`').skip(1).step_by(2);
    match quoted_names.next() {
        Some(unknown) if complaint.starts_with("unknown field") => hint(unknown, quoted_names),
        _ => String::new(),
    }
}

fn advice_for_common_mistake(line: &str, complaint: &str) -> Option<String> {
    let value = line
        .split_once('=')
        .map_or("", |(_, value)| value.trim_start_matches([' ', '[']));
    let is_table_header = line.starts_with('[') && line.ends_with(']');
    if value.starts_with(['“', '”', '„', '‘', '’']) {
        Some("the value has typographic quotes; use straight ones (\")".to_owned())
    } else if complaint.ends_with("expected a TOML datetime") {
        Some("write the day without quotes, such as 2027-01-31".to_owned())
    } else if complaint.ends_with("expected a sequence") && is_table_header {
        Some(format!(
            "write [{line}] with double brackets, because there can be several"
        ))
    } else {
        None
    }
}
