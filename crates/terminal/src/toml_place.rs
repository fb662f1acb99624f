//! Places in a TOML file that a person wrote.

use crate::spelling::hint;

/// The line and the column of a byte, each from 1.
pub fn place(text: &str, at: usize) -> (u32, u32) {
    let before = text.get(..at).unwrap_or(text);
    let line = before.rsplit('\n').next().unwrap_or_default();
    let count = |number: usize| u32::try_from(number).unwrap_or(u32::MAX);
    (
        count(before.matches('\n').count()).saturating_add(1),
        count(line.chars().count()).saturating_add(1),
    )
}

/// The byte at which a file is wrong, and how; with the key that was probably meant.
pub fn wrong(text: &str, error: &toml::de::Error) -> (usize, String) {
    let what = error.message().trim().replace('\n', "; ");
    let at = error.span().map_or(0, |span| span.start);
    let line = text
        .lines()
        .nth(place(text, at).0 as usize - 1)
        .unwrap_or_default()
        .trim();
    if text.get(at..).is_some_and(|rest| {
        rest.split([' ', '"', '\'', '\n'])
            .next()
            .is_some_and(|word| word.contains('\u{a0}'))
    }) {
        return (
            at,
            "the line has a no-break space; replace it with a plain one".to_owned(),
        );
    }
    if let Some(advice) = common_mistake(line, &what) {
        return (at, advice);
    }
    // "unknown field `chekcs`, expected one of `checks`, ..."
    let mut names = what.split('`').skip(1).step_by(2);
    let unknown = if what.starts_with("unknown field") {
        names.next()
    } else {
        None
    };
    let hint = match unknown {
        Some(unknown) => hint(unknown, names),
        None => String::new(),
    };
    (at, format!("{what}{hint}"))
}

fn common_mistake(line: &str, complaint: &str) -> Option<String> {
    let value = line
        .split_once('=')
        .map_or("", |(_, value)| value.trim_start_matches([' ', '[']));
    if value.starts_with(['“', '”', '„', '‘', '’']) {
        Some("the value has typographic quotes; use straight ones (\")".to_owned())
    } else if complaint.ends_with("expected a TOML datetime") {
        Some("write the day without quotes, such as 2027-01-31".to_owned())
    } else if complaint.ends_with("expected a sequence")
        && line.starts_with('[')
        && line.ends_with(']')
    {
        Some(format!(
            "write [{line}] with double brackets, because there can be several"
        ))
    } else {
        None
    }
}
