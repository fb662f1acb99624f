//! Redacts secrets that YAML cuts in two, so that neither half looks like a secret.
//!
//! Without quotes, `: ` turns a list entry into a mapping, and ` #` begins a comment.
//! For example, `- PASSWORD=ab: cd` has the key `PASSWORD=ab` and the value `cd`.

use super::MARK;
use saphyr_parser::{Event, Parser, ScalarStyle};
use std::borrow::Cow;
use std::ops::Range;
use swarm_redaction::redact;

/// Redacts such secrets. An entry that YAML reads as a mapping stays one, so that docker's refusal can still be reported.
pub(super) fn without_secrets(text: &str) -> Cow<'_, str> {
    let byte_offset = super::yaml::byte_offsets(text);
    let mut clean = String::new();
    let mut copied_until = 0;

    let mut events = Parser::new_from_str(text).map_while(Result::ok).peekable();
    while let Some((event, span)) = events.next() {
        let Event::Scalar(value, ScalarStyle::Plain, ..) = event else {
            // YAML cuts only scalars without quotes.
            continue;
        };
        let start = byte_offset(span.start.index());
        let end = byte_offset(span.end.index());
        // Skip a scalar that was already replaced, or that differs from its source text.
        if start < copied_until || text.get(start..end) != Some(&value) {
            continue;
        }

        let next_end = events.peek().map(|(_, next)| byte_offset(next.end.index()));
        if let Some((original, replacement)) = find_cut_secret(text, start..end, next_end) {
            clean.extend([&text[copied_until..start], &replacement]);
            copied_until = start + original.len();
        }
    }

    let is_unchanged = copied_until == 0;
    if is_unchanged {
        Cow::Borrowed(text)
    } else {
        Cow::Owned(clean + &text[copied_until..])
    }
}

/// If a cut secret begins in this scalar, returns the text to replace and its replacement. `next_end` is the end of the next YAML event.
fn find_cut_secret(
    text: &str,
    scalar: Range<usize>,
    next_end: Option<usize>,
) -> Option<(&str, String)> {
    let Range { start, end } = scalar;
    let before = text[..start].trim_end();
    let value = &text[start..end];
    let after = &text[end..];
    let rest_of_line = || text[start..].lines().next().unwrap_or_default();
    // An ordinary key has none of these characters, whereas the first half of `PASSWORD=ab: cd` has one.
    let is_accidental_key = after.starts_with(": ") && value.contains(['=', ' ', ':']);

    if is_accidental_key && before.ends_with('-') {
        // In a list with dashes, the entry ends with the line.
        let entry = rest_of_line();
        Some((entry, redact_mapping_entry(entry)?))
    } else if is_accidental_key && before.ends_with(['[', ',']) {
        // In brackets, the entry ends with the value of this key.
        let entry = text
            .get(start..next_end?)
            .filter(|entry| !entry.contains('\n'))?;
        Some((entry, redact_mapping_entry(entry)?))
    } else if after.trim_start_matches(' ').starts_with('#') {
        // In `PASSWORD=ab #cd`, the comment may be the second half of the secret.
        let line = rest_of_line();
        Some((line, redact_with_comment(value, line)?))
    } else {
        None
    }
}

/// Rewrites an entry that has a secret as `"TEXT BEFORE THE SECRET***": "***"`.
fn redact_mapping_entry(entry: &str) -> Option<String> {
    // Redaction recognises no password with a space or a colon in a login, so also try the entry without them.
    let readings = [
        entry.to_owned(),
        entry.replace(": ", ":"),
        entry.replace(": ", ""),
    ];
    let secret_start = readings
        .iter()
        .filter_map(|reading| first_secret_offset(reading))
        .min()?;

    let key = entry.split(": ").next()?;
    let key = if secret_start < key.len() {
        format!("{}{MARK}", key.get(..secret_start).unwrap_or_default())
    } else {
        key.to_owned()
    };
    Some(format!("{}: \"{MARK}\"", serde_json::Value::from(key)))
}

fn first_secret_offset(text: &str) -> Option<usize> {
    let clean = redact(text);
    if clean == text {
        None
    } else {
        clean.find(MARK)
    }
}

/// Redacts and quotes a value together with its comment, if only the whole line shows that a secret begins in the value.
fn redact_with_comment(value: &str, line: &str) -> Option<String> {
    let clean = redact(line);
    // The value is changed when the whole line is redacted, but not when it is redacted alone.
    let is_cut = !clean.starts_with(value) && redact(value) == value;
    is_cut.then(|| serde_json::Value::from(clean.as_ref()).to_string())
}

#[cfg(test)]
mod tests {
    use super::super::redact::redact;
    use super::super::yaml::parse as parse_yaml;

    #[test]
    fn a_secret_that_yaml_cuts_in_two_loses_both_halves() {
        for (line, is_mapping) in [
            ("- URL=postgres://app:Xy7: Qk2m@db/x", true),
            ("- URL=postgres://app:Xy7:  Qk2m@db/x # primary", true),
            ("- URL=postgres://app:77: Qk2m@db", true),
            ("- postgres://app:Xy7@db: x", true),
            ("- DSN=app:Xy7: Qk2m@tcp(db)/x", true),
            ("- redis-cli -a 'Xy7: Qk2m'", true),
            ("- curl -H 'Authorization: Bearer Xy7Qk2m' db", true),
            ("- URL=postgres://app:Xy7 #Qk2m@db", false),
            ("- 'URL=postgres://app:Xy7: Qk2m@db'", false),
        ] {
            let text = format!("a:\n  {line}\n  - b\n");
            let clean = redact(&text);
            assert!(
                !["Xy7", "77", "Qk2m"]
                    .iter()
                    .any(|half| clean.contains(half)),
                "{clean}"
            );
            assert_eq!(redact(&clean), clean);
            let yaml = parse_yaml(&clean).unwrap();
            let items = yaml.get("a").unwrap().items();
            assert_eq!(
                (!items[0].entries().is_empty(), items[1].line),
                (is_mapping, 3),
                "{clean}"
            );
        }
        assert_eq!(
            redact("[URL=pg://app:Xy7: Qk2m@db, A=b]\n"),
            "[\"URL=pg://***\": \"***\", A=b]\n"
        );
        assert!(!redact("URL: postgres://app:Xy7: Qk2m@db\n").contains("Qk2m"));
    }
}
