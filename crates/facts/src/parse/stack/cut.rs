//! Secrets that YAML cuts in two: without quotes, `: ` makes a mapping of a list entry and ` #` begins a comment. Neither half
//! looks like a secret by itself.

use super::redact::MARK;
use saphyr_parser::{Event, Parser, ScalarStyle};
use std::borrow::Cow;
use swarm_redaction::redact;

/// The text without such secrets. An entry that YAML reads as a mapping stays one, because docker refuses it.
pub(super) fn without_secrets(text: &str) -> Cow<'_, str> {
    let byte = super::yaml::byte_offsets(text);
    let (mut clean, mut copied) = (String::new(), 0);
    let mut events = Parser::new_from_str(text).map_while(Result::ok).peekable();
    while let Some((event, span)) = events.next() {
        let Event::Scalar(value, ScalarStyle::Plain, ..) = event else {
            continue;
        };
        let (start, end) = (byte(span.start.index()), byte(span.end.index()));
        if start < copied || text.get(start..end) != Some(&value) {
            continue;
        }
        let (before, after) = (text[..start].trim_end(), &text[end..]);
        let is_key = after.starts_with(": ") && value.contains(['=', ' ', ':']);
        let line = || text[start..].lines().next().unwrap_or_default();
        let replaced = if is_key && before.ends_with('-') {
            mapping(line()).zip(Some(line()))
        } else if is_key && before.ends_with(['[', ',']) {
            // In brackets, the entry ends with the value of this key.
            let entry = events
                .peek()
                .and_then(|(_, next)| text.get(start..byte(next.end.index())));
            entry
                .filter(|entry| !entry.contains('\n'))
                .and_then(|entry| mapping(entry).zip(Some(entry)))
        } else if after.trim_start_matches(' ').starts_with('#') {
            commented(&value, line()).zip(Some(line()))
        } else {
            None
        };
        if let Some((replacement, original)) = replaced {
            clean.extend([&text[copied..start], &replacement]);
            copied = start + original.len();
        }
    }
    if copied == 0 {
        Cow::Borrowed(text)
    } else {
        Cow::Owned(clean + &text[copied..])
    }
}

/// What comes before the first secret of the entry as a key, and the mark as its value.
fn mapping(entry: &str) -> Option<String> {
    // A password in a login has neither a space nor a colon.
    let readings = [
        entry.to_owned(),
        entry.replace(": ", ":"),
        entry.replace(": ", ""),
    ];
    let secret_at = |entry: &String| {
        let clean = redact(entry);
        if clean != *entry {
            clean.find(MARK)
        } else {
            None
        }
    };
    let at = readings.iter().filter_map(secret_at).min()?;
    let key = entry.split(": ").next()?;
    let key = if at < key.len() {
        format!("{}{MARK}", key.get(..at).unwrap_or_default())
    } else {
        key.to_owned()
    };
    Some(format!("{}: \"{MARK}\"", serde_json::Value::from(key)))
}

/// The value with its comment in quotes, where only both together show that a secret begins in the value.
fn commented(value: &str, line: &str) -> Option<String> {
    let clean = redact(line);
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
