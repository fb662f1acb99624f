//! Finds the value of a secret name in environments, command lines, JSON, YAML, XML and the output of Go programs.

use crate::names::is_secret;
use crate::scan::{
    Cursor, Quote, bare_end, bare_next_item, is_name_char, name_before, quoted_next_item,
    skip_while, value, word_value,
};
use std::ops::Range;

/// Finds the value of `NAME=value` in an environment, a configuration file, a query or a log.
pub(super) fn assigned_value(cursor: &Cursor<'_>) -> Option<Range<usize>> {
    let Cursor { text, pos, .. } = *cursor;
    let before = text[..pos].trim_end_matches(' ');
    let after = &text[pos + 1..];
    let name = name_before(text, before.len());
    if !is_secret_variable(text, name.clone(), after) {
        return None;
    }
    // A PEM block has a rule of its own.
    if after.starts_with("-----BEGIN ") {
        return None;
    }

    // A placement constraint such as `node.labels.key==value` holds no secret, even in quotes.
    let is_comparison = after.starts_with('=');
    if is_comparison && text[name.clone()].contains(".labels.") {
        return None;
    }

    // Spaces after `=` are skipped in `name = value`, but `name= word` has an empty value.
    let is_spaced = before.len() < pos;
    let start = if is_spaced {
        skip_while(text, pos + 1, |b| b == b' ')
    } else {
        pos + 1
    };
    // If the whole assignment is quoted, the value runs to the closing quote.
    if let Some(opened) = Quote::before(text, name.start) {
        return Some(start..opened.end(text, start));
    }
    if text[..name.start].ends_with('\'') {
        return Some(start..bare_end(text, start, |b| b == b'\''));
    }
    // Outside quotes, `token==x` is a comparison. Inside them, it was a value that starts with `=`.
    if is_comparison {
        return None;
    }
    Some(word_value(cursor, start))
}

fn is_secret_variable(text: &str, range: Range<usize>, value: &str) -> bool {
    let name = &text[range.clone()];
    // `PWD` is also the working directory, whose value starts with a slash.
    let is_password = name.eq_ignore_ascii_case("pwd") && !value.starts_with(['/', '"']);
    // XML may have the name in another attribute: `name="password" value="..."`.
    let is_xml_pair = name == "value" && ends_with_secret_attribute(text[..range.start].trim_end());
    is_password || is_xml_pair || is_secret(name) || is_jaas_user(text, range)
}

fn preceding_text(text: &str, pos: usize) -> &str {
    const REACH: usize = 400;
    &text[text.floor_char_boundary(pos.saturating_sub(REACH))..pos]
}

/// `user_NAME` in a login module of Kafka or ZooKeeper: its value is the password of that user.
fn is_jaas_user(text: &str, name: Range<usize>) -> bool {
    text[name.clone()].starts_with("user_")
        && preceding_text(text, name.start).contains("LoginModule")
}

/// A key of the object `tokens` in the configuration of Consul.
fn is_consul_token(text: &str, name: Range<usize>) -> bool {
    const KEYS: [&str; 7] = [
        "master",
        "initial_management",
        "agent",
        "agent_master",
        "agent_recovery",
        "default",
        "replication",
    ];

    if !KEYS.contains(&&text[name.clone()]) {
        return false;
    }
    preceding_text(text, name.start)
        .rsplit_once("\"tokens")
        .is_some_and(|(_, object)| !object.contains('}'))
}

/// Finds the value of `--password value` in a command, or in a JSON or YAML list.
pub(super) fn flag_value(cursor: &Cursor<'_>) -> Option<Range<usize>> {
    let Cursor { text, pos, .. } = *cursor;
    let is_inside_word = text[..pos].ends_with(is_name_char);
    if is_inside_word {
        return None;
    }

    let start = skip_while(text, pos, |b| b == b'-');
    let end = skip_while(text, start, |b| {
        b.is_ascii_alphanumeric() || b"-_.".contains(&b)
    });
    let name = &text[start..end];
    // `--password-stdin` takes no value.
    let takes_secret = is_secret(name) && !name.ends_with("stdin");
    if !takes_secret {
        return None;
    }

    let is_in_list = cursor.has_bracket || cursor.is_list_item();
    let value = match Quote::after(text, end) {
        Some(closed) => quoted_next_item(text, &closed)?,
        None if text[end..].starts_with(' ') => {
            word_value(cursor, skip_while(text, end, |b| b == b' '))
        }
        None if is_in_list => bare_next_item(cursor, end)?,
        None => return None,
    };

    // Another flag is not a value, and a swarm token has a rule of its own.
    let shown = &text[value.clone()];
    (!shown.starts_with('-') && !shown.starts_with("SWM")).then_some(value)
}

/// Finds the value of `"password": "..."` or of `"name": "DB_PASSWORD", "value": "..."`. The JSON may itself be inside a string.
pub(super) fn json_value(text: &str, pos: usize) -> Option<Range<usize>> {
    let closed = Quote::before(text, text[..pos].trim_end_matches(' ').len())?;
    let name = name_before(text, closed.start);
    let opening = Quote::before(text, name.start)?;
    // Quotes that are escaped differently belong to different strings, so they do not enclose a key.
    if opening.depth != closed.depth {
        return None;
    }

    let key = &text[name.clone()];
    let is_pair = key.eq_ignore_ascii_case("value")
        && json_pair_name(text, opening.start).is_some_and(is_secret);
    let is_password = key.eq_ignore_ascii_case("pwd");
    let holds_secret = is_password || is_pair || is_secret(key) || is_consul_token(text, name);
    if !holds_secret {
        return None;
    }

    let start = skip_while(text, pos + 1, |b| b.is_ascii_whitespace());
    let opened = Quote::after(text, start)?;
    // `PWD` is also the working directory.
    if is_password && text[opened.start..].starts_with('/') {
        return None;
    }
    Some(opened.content(text))
}

/// Returns `DB_PASSWORD` if `"name": "DB_PASSWORD",` or `"key": "DB_PASSWORD",` precedes this position.
fn json_pair_name(text: &str, pos: usize) -> Option<&str> {
    let before = text[..pos].trim_end().strip_suffix(',')?.trim_end();
    let closed = Quote::before(text, before.len())?;
    let name = name_before(text, closed.start);
    let opening = Quote::before(text, name.start)?;

    let key = text[..opening.start]
        .trim_end()
        .strip_suffix(':')?
        .trim_end();
    let key = name_before(text, Quote::before(text, key.len())?.start);
    let is_name = ["name", "key"]
        .iter()
        .any(|word| text[key.clone()].eq_ignore_ascii_case(word));
    is_name.then(|| &text[name])
}

/// Finds the value of `name: value` in YAML, which may be inside a string with `\n` for its line breaks, or in an HTTP header.
pub(super) fn yaml_value(cursor: &Cursor<'_>) -> Option<Range<usize>> {
    let Cursor { text, pos, .. } = *cursor;
    let name = name_before(text, pos);
    if !text[pos + 1..].starts_with(' ') {
        return None;
    }
    // Python's `KeyError: x` names a missing key, not a secret.
    if &text[name.clone()] == "KeyError" {
        return None;
    }

    let lowercase_name = text[name.clone()].to_ascii_lowercase();
    // `- name: DB_PASSWORD` and `value: ...` on the next line.
    let is_pair =
        lowercase_name == "value" && yaml_pair_name(text, name.start).is_some_and(is_secret);
    if !is_secret(&text[name.clone()]) && !is_pair {
        return None;
    }

    let follows_escaped_newline = text[..name.start]
        .trim_end_matches([' ', '-'])
        .ends_with("\\n");
    // A string may start with YAML, as in `"password: value"`. Only passwords count there.
    let begins_string = text[..name.start].ends_with('"') && lowercase_name.contains("passw");
    let starts_line = cursor.is_first_word(name.start) || follows_escaped_newline || begins_string;
    // YAML's flow style: `{name: value, ...}`.
    let is_flow = text[cursor.line_start..name.start]
        .trim_end()
        .ends_with(['{', ',']);

    let start = skip_while(text, pos + 1, |b| b == b' ');
    if starts_line && let Some(block) = yaml_block(text, name.start - cursor.line_start, start) {
        return Some(block);
    }
    if starts_line || is_flow || is_http_header(&lowercase_name) {
        return Some(value(cursor, start, |byte| {
            is_flow && b",}".contains(&byte)
        }));
    }
    None
}

fn is_http_header(lowercase_name: &str) -> bool {
    let endings = ["authorization", "-auth", "-token", "api-key", "cookie"];
    lowercase_name.starts_with("x-")
        || endings
            .iter()
            .any(|ending| lowercase_name.ends_with(ending))
}

/// The lines after `name: |` that are indented deeper than the name.
fn yaml_block(text: &str, indent: usize, pos: usize) -> Option<Range<usize>> {
    let block = text[pos..]
        .strip_prefix(['|', '>'])?
        .trim_start_matches(['+', '-'])
        .strip_prefix('\n')?;
    let first = text.len() - block.len();
    let spaces = |from: usize| skip_while(text, from, |b| b == b' ') - from;

    let mut end = first;
    while end < text.len() && spaces(end) > indent {
        end = skip_while(text, end, |b| b != b'\n');
        end += usize::from(end < text.len());
    }

    let start = first + spaces(first);
    (end > start).then(|| start..start + text[start..end].trim_end().len())
}

/// Returns `DB_PASSWORD` if the previous line ends with `name: DB_PASSWORD` or `key: DB_PASSWORD`.
fn yaml_pair_name(text: &str, pos: usize) -> Option<&str> {
    let before = text[..pos].trim_end_matches([' ', '\t']);
    let before = before
        .strip_suffix('\n')
        .or_else(|| before.strip_suffix("\\n"))?;
    let name = name_before(text, before.trim_end_matches(['"', '\'']).len());
    let key = text[..name.start]
        .trim_end_matches([' ', '"', '\''])
        .strip_suffix(':')?;
    let key = &text[name_before(text, key.len())];
    matches!(key, "name" | "key").then(|| &text[name])
}

/// `map[password:value user:x]` and `{Password:value User:x}`, as Go's `%v` and `%+v` print them.
pub(super) fn go_value(cursor: &Cursor<'_>) -> Option<Range<usize>> {
    let Cursor { text, pos, .. } = *cursor;
    let name = name_before(text, pos);
    let before = text[..name.start].bytes().next_back()?;
    // `${NAME:-default}` is a variable of a shell or a compose file.
    let is_variable = text[..name.start].ends_with("${");
    let starts_field = match before {
        b'[' | b'{' => !is_variable,
        b' ' => cursor.has_bracket,
        _ => false,
    };
    // A colon followed by one of these belongs to prose, to a `::` or to a URL.
    let has_attached_value = !text[pos + 1..].starts_with([' ', ':', '/']);
    if !starts_field || !has_attached_value || !is_secret(&text[name]) {
        return None;
    }

    if let Some(opened) = Quote::after(text, pos + 1) {
        return Some(opened.content(text));
    }
    let end = bare_end(text, pos + 1, |b| {
        b.is_ascii_whitespace() || b"]},".contains(&b)
    });
    (end > pos + 1).then_some(pos + 1..end)
}

/// `<password>value</password>`, `<property name="password">value</property>`.
pub(super) fn xml_value(text: &str, pos: usize) -> Option<Range<usize>> {
    let name = name_before(text, pos);
    let is_element = text[..name.start].ends_with('<') && is_secret(&text[name]);
    if !is_element && !ends_with_secret_attribute(&text[..pos]) {
        return None;
    }
    let end = bare_end(text, pos + 1, |b| b == b'<');
    (end > pos + 1).then_some(pos + 1..end)
}

/// Whether the text ends with an XML attribute such as `name="password"` or `key="password"`.
fn ends_with_secret_attribute(text: &str) -> bool {
    const MAX_ATTRIBUTE_BYTES: usize = 100;
    let Some(text) = text.strip_suffix('"') else {
        return false;
    };

    let near = &text[text.floor_char_boundary(text.len().saturating_sub(MAX_ATTRIBUTE_BYTES))..];
    let Some((rest, name)) = near.rsplit_once('"') else {
        return false;
    };
    (rest.ends_with("name=") || rest.ends_with("key=")) && is_secret(name)
}
