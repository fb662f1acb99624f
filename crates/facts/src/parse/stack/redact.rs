//! Takes secrets out of a compose file and leaves its structure as docker reads it.
//!
//! [`swarm_redaction::redact`] works on lines and knows no YAML: `KEY: hunter2` becomes `KEY: ***`, which
//! is an alias that no anchor defines. Here the file is parsed first, and only values are replaced.

use super::cut;
use super::dollars::{IsSet, masked, restored};
use super::yaml::{Yaml, indented, parse as parse_yaml};
use crate::stack::{SINGLE_DOLLAR_HASH, SINGLE_DOLLAR_SECRET};
use saphyr_parser::{Event, Parser, ScalarStyle, Span};
use std::borrow::Cow;
use swarm_redaction::{is_secret, redact as redact_text};

/// What stands in a secret's place.
pub(super) const MARK: &str = "***";

/// The compose file without the secrets in it. Keys, lists and line numbers stay as they are.
///
/// Text that is no YAML is redacted line by line.
pub fn redact(text: &str) -> Cow<'_, str> {
    redact_in_shell(text, &|_| false)
}

/// The same where the shell is known: in a secret, a `$NAME` that `is_set` is meant as a variable.
pub fn redact_in_shell<'a>(text: &'a str, is_set: &dyn Fn(&str) -> bool) -> Cow<'a, str> {
    match indented(text) {
        Cow::Borrowed(text) => clean_yaml(text, is_set),
        Cow::Owned(text) => Cow::Owned(clean_yaml(&text, is_set).into_owned()),
    }
}

fn clean_yaml<'a>(text: &'a str, is_set: IsSet<'_>) -> Cow<'a, str> {
    let value = |levels: &[Level], value: &str| clean(levels.last(), value, is_set);
    let comment = |comment: &str| redact_text(comment).into_owned();
    let joined = cut::without_secrets(text);
    match edited(&joined, value, comment) {
        Some(clean) if clean == text => Cow::Borrowed(text),
        Some(clean) => Cow::Owned(clean.into_owned()),
        None => by_line(text),
    }
}

/// The text with other values and comments; `None` where it is no YAML, or would get another structure.
pub(super) fn edited(
    text: &str,
    value: impl FnMut(&[Level], &str) -> Option<String>,
    comment: fn(&str) -> String,
) -> Option<Cow<'_, str>> {
    let clean = replaced(text, &values(text, value, comment)?);
    if clean == text {
        return Some(Cow::Borrowed(text));
    }
    same_shape(&parse_yaml(text).ok()?, &parse_yaml(&clean).ok()?).then_some(Cow::Owned(clean))
}

/// A value that is replaced: its bytes in the file, and the text that takes its place.
struct Replacement {
    start: usize,
    end: usize,
    value: String,
}

/// An open list or mapping.
pub(super) struct Level {
    pub(super) mapping: bool,
    /// The key whose value comes next; in a list, the item before.
    pub(super) last: Option<String>,
    /// The last items of a list: a program and its flags tell which item is a password.
    pub(super) items: Vec<String>,
    /// Whether the next scalar is a key.
    expects_key: bool,
}

/// The values and comments that are replaced, in their order; `None` where the text is no YAML.
fn values(
    text: &str,
    mut clean: impl FnMut(&[Level], &str) -> Option<String>,
    comment: fn(&str) -> String,
) -> Option<Vec<Replacement>> {
    let byte = super::yaml::byte_offsets(text);
    let mut levels: Vec<Level> = Vec::new();
    let mut values = Vec::new();
    let mut end_of_last = 0;
    for event in Parser::new_from_str(text) {
        let (event, span) = event.ok()?;
        match event {
            Event::Scalar(value, style, ..) => {
                let (start, end) = (byte(span.start.index()), byte(span.end.index()));
                let start = value_start(text, end_of_last, start, style);
                comments(text, end_of_last, start, comment, &mut values);
                end_of_last = end;
                let is_key = levels
                    .last()
                    .is_some_and(|level| level.mapping && level.expects_key);
                // `- PASSWORD=a: b` is a mapping, and its key has half of the secret.
                let of_key = || {
                    Some(redact_text(&value).into_owned())
                        .filter(|it| value.contains('=') && *it != value)
                };
                if let Some(clean) = if is_key {
                    of_key()
                } else {
                    clean(&levels, &value)
                } {
                    let end = start + text.get(start..end).unwrap_or_default().trim_end().len();
                    let value = quoted(&clean, lines(text, start, end), span);
                    values.push(Replacement { start, end, value });
                }
                next(&mut levels, Some(value.into_owned()));
            }
            Event::Alias(_) => next(&mut levels, None),
            Event::MappingStart(..) => levels.push(Level {
                mapping: true,
                last: None,
                items: Vec::new(),
                expects_key: true,
            }),
            Event::SequenceStart(..) => levels.push(Level {
                mapping: false,
                last: None,
                items: Vec::new(),
                expects_key: false,
            }),
            Event::MappingEnd | Event::SequenceEnd => {
                levels.pop();
                next(&mut levels, None);
            }
            _ => {}
        }
    }
    comments(text, end_of_last, text.len(), comment, &mut values);
    Some(values)
}

/// Where the value itself begins: behind an anchor and a tag, and at the `|` or `>` of a block.
fn value_start(text: &str, from: usize, start: usize, style: ScalarStyle) -> usize {
    if matches!(style, ScalarStyle::Literal | ScalarStyle::Folded) {
        let header = text
            .get(from..start)
            .and_then(|before| before.rfind(['|', '>']));
        return header.map_or(start, |at| from + at);
    }
    let mut start = start;
    while let Some(rest) = text
        .get(start..)
        .filter(|rest| rest.starts_with(['&', '!']))
    {
        let property = rest.find(char::is_whitespace).unwrap_or(rest.len());
        let value = rest[property..].trim_start();
        start = text.len() - value.len();
    }
    start
}

/// Moves on behind a value or a key.
fn next(levels: &mut [Level], text: Option<String>) {
    let Some(level) = levels.last_mut() else {
        return;
    };
    if level.mapping {
        level.expects_key = !level.expects_key;
        if level.expects_key {
            return;
        }
    }
    if let Some(text) = text.as_deref()
        && !level.mapping
    {
        if level.items.len() == MAX_ITEMS {
            level.items.remove(0);
        }
        level.items.push(text.to_owned());
    }
    level.last = text;
}

/// How many items before a value are read with it.
const MAX_ITEMS: usize = 16;

/// The value as the items before it make it: `redis-cli`, `-a` and a password, or `curl`, `-u` and `user:***`.
fn argument(items: &[String], value: &str) -> Option<String> {
    let list =
        serde_json::Value::from_iter(items.iter().map(String::as_str).chain([value])).to_string();
    let clean: Vec<String> = serde_json::from_str(&redact_text(&list)).ok()?;
    clean.into_iter().next_back().filter(|clean| clean != value)
}

/// Whether the value, or that of a variable in a list, is the path of a secret and no secret.
fn is_secret_file(value: &str) -> bool {
    let name = value
        .rsplit('=')
        .next()
        .and_then(|path| path.strip_prefix("/run/secrets/"));
    name.is_some_and(|name| {
        (1..=64).contains(&name.len())
            && name
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte))
    })
}

/// The value without its secret; `None` where it holds none.
fn clean(level: Option<&Level>, value: &str, is_set: IsSet<'_>) -> Option<String> {
    if is_secret_file(value) {
        return None;
    }
    let references = [SINGLE_DOLLAR_HASH, SINGLE_DOLLAR_SECRET].map(|name| format!("${{{name}}}"));
    if let Some(reference) = references
        .into_iter()
        .find(|reference| value.contains(reference))
    {
        // It is no part of a secret: the text around it is redacted as it was before.
        let bare = value.replace(&reference, "");
        let clean = clean(level, &bare, is_set).unwrap_or_else(|| bare.clone());
        if clean == bare {
            return None;
        }
        let (before, after) = clean.rsplit_once(MARK).unwrap_or(("", &clean));
        let clean = format!("{before}{MARK}{reference}{after}");
        return (clean != value).then_some(clean);
    }
    let before = level.and_then(|level| Some((level.mapping, level.last.as_deref()?)));
    let whole = match before {
        Some((true, key)) => is_secret(key),
        // `--password` and its value are two items of a command.
        Some((false, item)) => {
            item.starts_with('-')
                && !item.contains(['=', ' '])
                && is_secret(item.trim_start_matches('-'))
                && !value.starts_with('-')
        }
        None => false,
    };
    let of_list = || {
        level
            .filter(|level| !level.mapping)
            .and_then(|level| argument(&level.items, value))
    };
    let clean = if !whole {
        of_list().unwrap_or_else(|| redact_text(value).into_owned())
    } else if is_switch(value) {
        return None;
    } else {
        server(value).unwrap_or_else(|| masked(value))
    };
    let clean = restored(value, clean, is_set);
    (clean != value).then_some(clean)
}

/// A URL under the name of a secret, without its login and its path.
fn server(value: &str) -> Option<String> {
    let is_url = value.contains("://")
        && !value.contains(['$', '"', '\'', '\\'])
        && !value.contains(char::is_whitespace);
    let entry = redact_text(&format!("'SECRET={value}'")).into_owned();
    if !is_url {
        return None;
    }
    Some(
        entry
            .strip_prefix("'SECRET=")?
            .strip_suffix('\'')?
            .to_owned(),
    )
}

/// Whether the value of a setting such as `RANDOM_PASSWORD` only turns it on or off.
fn is_switch(value: &str) -> bool {
    matches!(
        value.to_ascii_lowercase().as_str(),
        "" | "~" | "true" | "false" | "null" | "none" | "yes" | "no" | "on" | "off" | "0" | "1"
    )
}

/// The comments between two scalars. They bear no structure, and people comment passwords out.
fn comments(
    text: &str,
    start: usize,
    end: usize,
    clean: fn(&str) -> String,
    values: &mut Vec<Replacement>,
) {
    let Some(between) = text.get(start..end) else {
        return;
    };
    let mut at = start;
    for line in between.split_inclusive('\n') {
        let comment = line.find('#').filter(|hash| {
            line[..*hash].ends_with([' ', '\t'])
                || (*hash == 0 && (at == 0 || text[..at].ends_with('\n')))
        });
        if let Some(hash) = comment {
            let comment = line[hash..].trim_end();
            values.push(Replacement {
                start: at + hash,
                end: at + hash + comment.len(),
                value: clean(comment),
            });
        }
        at += line.len();
    }
}

/// How many line ends a value holds in the file.
fn lines(text: &str, start: usize, end: usize) -> usize {
    text.get(start..end)
        .unwrap_or_default()
        .matches('\n')
        .count()
}

/// The text in double quotes, on as many lines as the value has in the file.
fn quoted(value: &str, lines: usize, span: Span) -> String {
    let mut quoted = serde_json::Value::from(value).to_string();
    quoted.pop();
    // A line that ends in a backslash goes on behind the blanks of the next.
    let more = format!("\\\n{}", " ".repeat(span.start.col() + 1));
    quoted.push_str(&more.repeat(lines));
    quoted.push('"');
    quoted
}

fn replaced(text: &str, values: &[Replacement]) -> String {
    let mut clean = String::with_capacity(text.len());
    let mut copied = 0;
    for Replacement { start, end, value } in values {
        clean.push_str(text.get(copied..*start).unwrap_or_default());
        clean.push_str(value);
        copied = *end;
    }
    clean.push_str(text.get(copied..).unwrap_or_default());
    clean
}

/// Whether two documents have the same keys, lists and lines.
fn same_shape(one: &Yaml, other: &Yaml) -> bool {
    let (entries, others) = (one.entries(), other.entries());
    let (items, other_items) = (one.items(), other.items());
    // The text of a block begins below its `|`; in quotes it begins beside its key.
    let is_scalar = one.entries().is_empty() && one.items().is_empty();
    (is_scalar || one.line == other.line)
        && entries.len() == others.len()
        && items.len() == other_items.len()
        && entries
            .iter()
            .zip(others)
            .all(|(a, b)| (a.0 == b.0 || a.0.contains('=')) && a.1 == b.1 && same_shape(&a.2, &b.2))
        && items.iter().zip(other_items).all(|(a, b)| same_shape(a, b))
}

/// Line by line. A mark that would begin a value is put into quotes, for a bare `*` begins an alias.
fn by_line(text: &str) -> Cow<'_, str> {
    let Cow::Owned(clean) = redact_text(text) else {
        return Cow::Borrowed(text);
    };
    let mut quoted = String::with_capacity(clean.len());
    let mut rest = clean.as_str();
    while let Some((before, after)) = rest.split_once(MARK) {
        quoted.push_str(before);
        let bare = quoted.ends_with([' ', '[', '\t']) && !quoted.ends_with("\" ");
        let begins = quoted
            .trim_end_matches([' ', '\t'])
            .ends_with([':', '-', '[', ',', '\n']);
        quoted.push_str(if bare && begins { "\"***\"" } else { MARK });
        rest = after;
    }
    quoted.push_str(rest);
    Cow::Owned(with_error(text, quoted))
}

/// The clean text with the syntax error of the original, where that was in a secret: the mark stands there without quotes.
fn with_error(original: &str, clean: String) -> String {
    let error = |text: &str| parse_yaml(text).err().map(|fault| fault.line as usize);
    let Some(line) = error(original) else {
        return clean;
    };
    let mut lines: Vec<&str> = clean.split('\n').collect();
    let Some(at) = lines
        .iter()
        .take(line)
        .rposition(|line| line.contains(MARK))
    else {
        return clean;
    };
    let before = lines[at]
        .split(MARK)
        .next()
        .unwrap_or_default()
        .trim_end_matches('"');
    // The secret may go on behind the place at which YAML gave up.
    let is_whole = lines[at].trim_end().trim_end_matches('"').ends_with(MARK);
    if error(&clean).is_some_and(|other| other <= line) && (is_whole || at + 1 < line) {
        return clean;
    }
    let indent = before.len() - before.trim_start_matches([' ', '\t', '-']).len();
    let bare = format!(
        "{}{MARK}",
        if before.ends_with(": ") {
            before
        } else {
            &before[..indent]
        }
    );
    lines[at] = &bare;
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn redacts(text: &str, wanted: &str) {
        assert_eq!(redact(text), wanted);
        assert_eq!(redact(wanted), wanted, "redacting twice changes nothing");
    }

    #[test]
    fn a_secret_leaves_a_text_that_yaml_reads() {
        redacts(
            "services:\n  db:\n    environment:\n      POSTGRES_PASSWORD: hunter2\n      USER: app\n",
            "services:\n  db:\n    environment:\n      POSTGRES_PASSWORD: \"***\"\n      USER: app\n",
        );
        redacts(
            "a:\n  - DB_PASSWORD=hunter2\n",
            "a:\n  - \"DB_PASSWORD=***\"\n",
        );
        redacts(
            "a: {API_TOKEN: x1, b: c}\n",
            "a: {API_TOKEN: \"***\", b: c}\n",
        );
        redacts(
            "command: [--password, hunter2, -v]\n",
            "command: [--password, \"***\", -v]\n",
        );
        redacts("a: 'x'\nTOKEN: 'hunter ''2'\n", "a: 'x'\nTOKEN: \"***\"\n");
        redacts(
            "- auth.users=bob:$apr1$H6uskkkW$IgXLP6ewTrSuBkTrqE8wj/\n",
            "- \"auth.users=***${SINGLE_DOLLAR_HASH}\"\n",
        );
    }

    #[test]
    fn a_hash_with_doubled_dollars_stays_one_for_docker() {
        for hash in [
            "$$apr1$$H6uskkkW$$IgXLP6ewTrSuBkTrqE8wj/",
            "$$2y$$05$$C1h0oKzC6kYvJ5xN6l0b5eTqD8t7nTqY1vQ0wE9",
        ] {
            for name in ["auth.users", "web.users"] {
                let text = format!("- {name}=bob:{hash}\n");
                let clean = redact(&text);
                assert!(
                    clean.contains("***") && !clean.contains(SINGLE_DOLLAR_HASH),
                    "{clean}"
                );
            }
        }
    }

    #[test]
    fn a_secret_keeps_what_docker_makes_of_its_dollars() {
        for (value, wanted) in [
            ("Xy7$Qk2m", "***${SINGLE_DOLLAR_SECRET}"),
            ("$Qk2m", "***${SINGLE_DOLLAR_SECRET}"),
            ("pa$!x", "***$"),
            ("$${PW}", "***"),
            ("pa$$word", "***"),
        ] {
            redacts(
                &format!("DB_PASSWORD: {value}\n"),
                &format!("DB_PASSWORD: \"{wanted}\"\n"),
            );
        }
        redacts(
            "- DB_PASSWORD=Xy7$Qk2m\n",
            "- \"DB_PASSWORD=***${SINGLE_DOLLAR_SECRET}\"\n",
        );
        redacts("- DB_PASSWORD=pa$!x\n", "- \"DB_PASSWORD=***$\"\n");
        redacts("- DB_PASSWORD=$PW\n", "- \"DB_PASSWORD=***${PW}\"\n");
        redacts("- DB_PASSWORD=a: b\n", "- \"DB_PASSWORD=***\": \"***\"\n");
        let default =
            redact("auth.users: ${USER:-bob}:${HASH:-$2y$05$oZcj4FgdSFEYNCH0EH/3Vu7Hp72gkvEad}\n");
        assert!(
            !default.contains("oZcj") && !default.contains("SINGLE_DOLLAR"),
            "{default}"
        );
        assert_eq!(
            redact_in_shell("TOKEN: v2.$ID\n", &|name| name == "ID"),
            "TOKEN: \"***\"\n"
        );
    }

    #[test]
    fn a_secret_that_is_no_yaml_leaves_the_file_broken() {
        for value in ["@abc", "*abc", "ab: cde"] {
            redacts(
                &format!("a:\n  DB_PASSWORD: {value}\n  b: c\n"),
                "a:\n  DB_PASSWORD: ***\n  b: c\n",
            );
        }
    }

    #[test]
    fn structure_anchors_and_names_stay() {
        for text in [
            "services:\n  web:\n    secrets: [db_password]\nsecrets:\n  db_password:\n    external: true\n",
            "secrets:\n  - source: db_password\n    target: password\n",
            "POSTGRES_PASSWORD: ${DB_PASSWORD}\nA_TOKEN: ${T:?}\nB_SECRET: $B\n",
            "DB_PASSWORD: /run/secrets/db\nenvironment: [DB_PASSWORD=/run/secrets/db]\n",
            "DB_PASSWORD_FILE: /run/secrets/db\nRANDOM_PASSWORD: true\nMYSQL_RANDOM_ROOT_PASSWORD: 1\n",
        ] {
            assert!(matches!(redact(text), Cow::Borrowed(_)), "{}", redact(text));
        }
        redacts(
            "a_password: &p hunter2\nb: *p\n",
            "a_password: &p \"***\"\nb: *p\n",
        );
        redacts("A_PASSWORD: ${P:-hunter2}\n", "A_PASSWORD: \"${P:-***}\"\n");
    }

    #[test]
    fn lines_keep_their_numbers() {
        let text = "a:\n  PRIVATE_KEY: |\n    line one\n    line two\n  b: c\n";
        let clean = redact(text);
        assert!(!clean.contains("line"), "{clean}");
        let yaml = parse_yaml(&clean).unwrap();
        assert_eq!(
            yaml.get("a").and_then(|a| a.get("b")).map(|b| b.line),
            Some(5)
        );
        assert_eq!(
            yaml.get("a")
                .and_then(|a| a.get("PRIVATE_KEY"))
                .and_then(Yaml::text),
            Some("***")
        );
        let folded = "a:\n  TOKEN:\n    hunter2\n    hunter3\n  b: c\n";
        assert!(!redact(folded).contains("hunter"), "{}", redact(folded));
    }

    #[test]
    fn comments_and_broken_files_are_redacted_too() {
        redacts(
            "a: b # PASSWORD=hunter2\n# API_TOKEN: hunter2\n",
            "a: b # PASSWORD=***\n# API_TOKEN: ***\n",
        );
        let broken = "a: [\nDB_PASSWORD: hunter2\n";
        assert!(!redact(broken).contains("hunter2"), "{}", redact(broken));
    }
}
