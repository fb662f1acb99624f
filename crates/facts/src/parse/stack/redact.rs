//! Takes secrets out of a compose file and leaves its structure as docker reads it.
//!
//! [`swarm_redaction::redact`] works on lines and knows no YAML: `KEY: hunter2` becomes `KEY: ***`, which
//! is an alias that no anchor defines. Here the file is parsed first, and only values are replaced.
//!
//! A value is masked as a whole if its key or the flag before it names a secret. Otherwise, secrets are looked for inside the value.
//! Checks see only the redacted file, so faults such as a stray `$` or a syntax error are then put back.

use super::MARK;
use super::cut;
use super::dollars::{IsSet, masked, restore_dollars};
use super::properties::{Anchors, mask_properties};
use super::repeated::without_repetitions;
use super::rewrite::{Level, rewrite_values};
use super::yaml::{normalise_whitespace, parse as parse_yaml};
use crate::compose::stack::{SINGLE_DOLLAR_HASH, SINGLE_DOLLAR_SECRET};
use std::borrow::Cow;
use swarm_redaction::{Secrets, is_secret, redact as redact_text};

/// The compose file without the secrets in it. Keys, lists and line numbers stay as they are.
///
/// Invalid YAML is redacted line by line.
pub fn redact(text: &str) -> Cow<'_, str> {
    redact_in_shell(text, &|_| false)
}

/// Like [`redact`], if the deploying shell is known. In a secret, a `$NAME` for which `is_set` holds counts as a real variable.
pub fn redact_in_shell<'a>(text: &'a str, is_set: &dyn Fn(&str) -> bool) -> Cow<'a, str> {
    match normalise_whitespace(text) {
        Cow::Borrowed(text) => clean_yaml(text, is_set),
        Cow::Owned(text) => Cow::Owned(clean_yaml(&text, is_set).into_owned()),
    }
}

fn clean_yaml<'a>(text: &'a str, is_set: IsSet<'_>) -> Cow<'a, str> {
    let mut secrets = Secrets::default();
    let value = |levels: &[Level], value: &str| {
        let clean = redact_value(levels.last(), value, is_set)?;
        secrets.add_removed(value, &clean);
        Some(clean)
    };
    let comment = |comment: &str| redact_text(comment).into_owned();
    let without_cut_secrets = cut::without_secrets(text);
    let without_properties = mask_properties(&without_cut_secrets, Anchors::Unused);
    match rewrite_values(&without_properties, value, comment) {
        Some(clean) if clean == text => Cow::Borrowed(text),
        Some(clean) => Cow::Owned(without_repetitions(&clean, secrets)),
        None => redact_by_line(text),
    }
}

/// Redacts a list item that only the earlier items show to be a secret, such as a password after `redis-cli` and `-a`.
fn redact_argument(items: &[String], value: &str) -> Option<String> {
    // `redact_text` recognises a command that is written as a JSON array, so build one and take its last item back.
    let list =
        serde_json::Value::from_iter(items.iter().map(String::as_str).chain([value])).to_string();
    let clean: Vec<String> = serde_json::from_str(&redact_text(&list)).ok()?;
    clean.into_iter().next_back().filter(|clean| clean != value)
}

/// Whether the value, alone or after `NAME=`, is only the path of a secret.
fn is_secret_file(value: &str) -> bool {
    // The longest name that swarm accepts for a secret.
    const MAX_NAME_LENGTH: usize = 64;

    let path = match value.split_once('=') {
        // A name with a space is a command line, in which an earlier argument may be a secret.
        Some((name, _)) if name.contains(char::is_whitespace) => return false,
        Some((_, path)) => path,
        None => value,
    };

    path.strip_prefix("/run/secrets/").is_some_and(|name| {
        (1..=MAX_NAME_LENGTH).contains(&name.len())
            && name
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte))
    })
}

/// The value without its secret, or `None` if it has none.
///
/// `level` is the mapping or list that directly contains the value.
fn redact_value(level: Option<&Level>, value: &str, is_set: IsSet<'_>) -> Option<String> {
    if is_secret_file(value) {
        return None;
    }

    let placeholders =
        [SINGLE_DOLLAR_HASH, SINGLE_DOLLAR_SECRET].map(|name| format!("${{{name}}}"));
    if let Some(placeholder) = placeholders
        .into_iter()
        .find(|placeholder| value.contains(placeholder))
    {
        // An earlier redaction added this placeholder. Redact the text around it, and then put it back.
        let bare = value.replace(&placeholder, "");
        let clean = redact_value(level, &bare, is_set)?;
        let (before, after) = clean.rsplit_once(MARK).unwrap_or(("", &clean));
        let clean = format!("{before}{MARK}{placeholder}{after}");
        return (clean != value).then_some(clean);
    }

    let clean = if level.is_some_and(|level| follows_secret_name(level, value)) {
        if is_switch(value) {
            return None;
        }
        redact_url(value).unwrap_or_else(|| masked(value))
    } else {
        level
            .and_then(Level::recent_items)
            .and_then(|items| redact_argument(items, value))
            .unwrap_or_else(|| redact_text(value).into_owned())
    };
    let clean = restore_dollars(value, clean, is_set);
    (clean != value).then_some(clean)
}

/// Whether the key or the flag before a value marks the whole value as a secret.
fn follows_secret_name(level: &Level, value: &str) -> bool {
    match level {
        Level::Mapping { key: Some(key), .. } => is_secret(key),
        // `--password` and its value are two items of a command.
        Level::List {
            previous: Some(item),
            ..
        } => {
            let is_bare_flag = item.starts_with('-') && !item.contains(['=', ' ']);
            let value_is_next_flag = value.starts_with('-');
            is_bare_flag && is_secret(item.trim_start_matches('-')) && !value_is_next_flag
        }
        _ => false,
    }
}

/// If a secret is a URL, keeps its server and removes its login and its path.
fn redact_url(value: &str) -> Option<String> {
    // A value with variables, quotes, backslashes or spaces is more than a URL, and is left to the caller to mask.
    let is_plain_url = value.contains("://")
        && !value.contains(['$', '"', '\'', '\\'])
        && !value.contains(char::is_whitespace);
    if !is_plain_url {
        return None;
    }

    // `redact_text` treats the URL as a secret only under a name such as `SECRET`, so wrap it in an assignment and unwrap the result.
    let entry = redact_text(&format!("'SECRET={value}'")).into_owned();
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

/// Redacts without parsing. A mark that would begin a value is quoted, because a bare `*` begins an alias.
fn redact_by_line(text: &str) -> Cow<'_, str> {
    let Cow::Owned(clean) = redact_text(text) else {
        return Cow::Borrowed(text);
    };

    let mut quoted = String::with_capacity(clean.len());
    let mut rest = clean.as_str();
    while let Some((before, after)) = rest.split_once(MARK) {
        quoted.push_str(before);
        // The mark is taken to be outside quotes if it follows a space or `[`, unless a `"` comes right before that space.
        let is_unquoted = quoted.ends_with([' ', '[', '\t']) && !quoted.ends_with("\" ");
        let begins_value = quoted
            .trim_end_matches([' ', '\t'])
            .ends_with([':', '-', '[', ',', '\n']);
        quoted.push_str(if is_unquoted && begins_value {
            "\"***\""
        } else {
            MARK
        });
        rest = after;
    }
    quoted.push_str(rest);
    Cow::Owned(restore_syntax_error(text, quoted))
}

/// If the original's syntax error was inside a secret, reproduces that error by leaving the mark without quotes.
fn restore_syntax_error(original: &str, clean: String) -> String {
    let error_line = |text: &str| parse_yaml(text).err().map(|fault| fault.line as usize);
    let Some(original_error_line) = error_line(original) else {
        return clean;
    };

    // Find the last secret up to the error's line.
    let mut lines: Vec<&str> = clean.split('\n').collect();
    let Some(index) = lines
        .iter()
        .take(original_error_line)
        .rposition(|line| line.contains(MARK))
    else {
        return clean;
    };

    // Nothing needs restoring if the redacted text still fails by the same line. The exception is text after the mark on the
    // error's own line: that may be the rest of the secret, so it is removed.
    let mark_ends_line = lines[index]
        .trim_end()
        .trim_end_matches('"')
        .ends_with(MARK);
    let is_error_kept = error_line(&clean).is_some_and(|line| line <= original_error_line);
    let is_mark_on_earlier_line = index + 1 < original_error_line;
    if is_error_kept && (mark_ends_line || is_mark_on_earlier_line) {
        return clean;
    }

    let invalid_line = end_with_unquoted_mark(lines[index]);
    lines[index] = &invalid_line;
    lines.join("\n")
}

/// Reduces a line to `KEY: ***`, or else to its indentation and `***`. YAML refuses both as an unknown alias.
fn end_with_unquoted_mark(line: &str) -> String {
    let before_mark = line
        .split(MARK)
        .next()
        .unwrap_or_default()
        .trim_end_matches('"');
    if before_mark.ends_with(": ") {
        return format!("{before_mark}{MARK}");
    }

    let indent = before_mark.len() - before_mark.trim_start_matches([' ', '\t', '-']).len();
    format!("{}{MARK}", &before_mark[..indent])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::parse::stack::yaml::Yaml;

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
    fn a_command_that_ends_with_a_secret_file_loses_its_password() {
        for command in [
            "app --password=hunter2 --key-file=/run/secrets/key",
            "app --password hunter2 --key-file=/run/secrets/key",
        ] {
            let clean = redact(&format!("command: {command}\n")).into_owned();
            assert!(!clean.contains("hunter2"), "{clean}");
            assert!(clean.contains("/run/secrets/key"), "{clean}");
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
