//! Finds the value of a secret name in environments, command lines, JSON, YAML, XML and the output of Go programs.

use crate::names::is_secret;
use crate::scan::{Cursor, Quote, bare_end, floor, name_before, next_item, run, value};
use std::ops::Range;

/// `NAME=value`, be it in an environment, a configuration file, a query or a log.
pub(super) fn assigned(here: &Cursor<'_>) -> Option<Range<usize>> {
    let (text, at) = (here.text, here.at);
    let (name, is_spaced) = match text[..at].strip_suffix(' ') {
        Some(before) => (name_before(text, before.trim_end_matches(' ').len()), true),
        None => (name_before(text, at), false),
    };
    // The working directory has the name of a password, and begins with a stroke.
    let is_password =
        text[name.clone()].eq_ignore_ascii_case("pwd") && !text[at + 1..].starts_with(['/', '"']);
    let is_pair =
        || &text[name.clone()] == "value" && attribute(text[..name.start].trim_end()).is_some();
    if !is_password
        && !is_secret(&text[name.clone()])
        && !is_pair()
        && !is_jaas_user(text, name.clone())
        || text[at + 1..].starts_with("-----BEGIN ")
    {
        return None;
    }
    // A placement constraint compares.
    if text[at + 1..].starts_with('=') && text[name.clone()].contains(".labels.") {
        return None;
    }
    let start = if is_spaced {
        run(text, at + 1, |b| b == b' ')
    } else {
        at + 1
    };
    if let Some(opened) = Quote::before(text, name.start) {
        return Some(start..opened.end(text, start));
    }
    if text[..name.start].ends_with('\'') {
        return Some(start..bare_end(text, start, |b| b == b'\''));
    }
    // Two of them compare.
    let compares = text[at + 1..].starts_with('=');
    (!compares).then(|| value(here, start, |b| b.is_ascii_whitespace()))
}

/// The text shortly before a place, which tells what a name there means.
fn context(text: &str, at: usize) -> &str {
    const REACH: usize = 400;
    &text[floor(text, at.saturating_sub(REACH))..at]
}

/// `user_NAME` in a login module of Kafka or ZooKeeper: its value is the password of that user.
fn is_jaas_user(text: &str, name: Range<usize>) -> bool {
    text[name.clone()].starts_with("user_") && context(text, name.start).contains("LoginModule")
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
    let is_open = |(_, object): (&str, &str)| !object.contains('}');
    KEYS.contains(&&text[name.clone()])
        && context(text, name.start)
            .rsplit_once("\"tokens")
            .is_some_and(is_open)
}

/// `--password value`, be it in a command, in a list of JSON or YAML.
pub(super) fn flag_value(here: &Cursor<'_>) -> Option<Range<usize>> {
    let (text, at) = (here.text, here.at);
    if text[..at].ends_with(|c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.')) {
        return None;
    }
    let start = run(text, at, |b| b == b'-');
    let end = run(text, start, |b| {
        b.is_ascii_alphanumeric() || b"-_.".contains(&b)
    });
    let name = &text[start..end];
    if !is_secret(name) || name.ends_with("stdin") {
        return None;
    }
    let is_in_list = here.has_bracket || here.is_list_item();
    let value = match Quote::after(text, end) {
        Some(closed) => {
            let opened = Quote::after(text, next_item(text, closed.start)?)?;
            opened.start..opened.end(text, opened.start)
        }
        None if text[end..].starts_with(' ') => value(here, run(text, end, |b| b == b' '), |b| {
            b.is_ascii_whitespace()
        }),
        None if is_in_list => {
            let closed = end + usize::from(text[end..].starts_with('\''));
            value(here, next_item(text, closed)?, |b| {
                b.is_ascii_whitespace() || b",]".contains(&b)
            })
        }
        None => return None,
    };
    // Another flag is no value, and a token of the swarm is known by itself.
    let shown = &text[value.clone()];
    (!shown.starts_with('-') && !shown.starts_with("SWM")).then_some(value)
}

/// `"name": "value"`, also where this JSON stands inside a string itself; and `"name": "DB_PASSWORD", "value": "..."`.
pub(super) fn json_value(text: &str, at: usize) -> Option<Range<usize>> {
    let closed = Quote::before(text, text[..at].trim_end_matches(' ').len())?;
    let name = name_before(text, closed.start);
    let opening = Quote::before(text, name.start)?;
    if opening.depth != closed.depth {
        return None;
    }
    let is_pair = || {
        let is_value = text[name.clone()].eq_ignore_ascii_case("value");
        is_value && pair_name(text, opening.start).is_some_and(is_secret)
    };
    let is_password = text[name.clone()].eq_ignore_ascii_case("pwd");
    if !is_password
        && !is_secret(&text[name.clone()])
        && !is_pair()
        && !is_consul_token(text, name.clone())
    {
        return None;
    }
    let start = run(text, at + 1, |b| b.is_ascii_whitespace());
    let opened = Quote::after(text, start)?;
    // The working directory has this name, too.
    if is_password && text[opened.start..].starts_with('/') {
        return None;
    }
    Some(opened.start..opened.end(text, opened.start))
}

/// The string before the key that begins here, if its own key is `name` or `key`: `"name": "DB_PASSWORD", ` before `"value"`.
fn pair_name(text: &str, at: usize) -> Option<&str> {
    let before = text[..at].trim_end().strip_suffix(',')?.trim_end();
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

/// `name: value` on a line of its own, as in YAML, also in a string where `\n` ends lines; a header of HTTP anywhere.
pub(super) fn yaml_value(here: &Cursor<'_>) -> Option<Range<usize>> {
    let (text, at) = (here.text, here.at);
    let name = name_before(text, at);
    if !text[at + 1..].starts_with(' ') {
        return None;
    }
    // Python names the key that is missing, not a value.
    if &text[name.clone()] == "KeyError" {
        return None;
    }
    let named = text[name.clone()].to_ascii_lowercase();
    // `- name: DB_PASSWORD` and `value: ...` on the next line.
    let is_pair = named == "value" && pair_line(text, name.start).is_some_and(is_secret);
    if !is_secret(&text[name.clone()]) && !is_pair {
        return None;
    }
    let escaped = text[..name.start]
        .trim_end_matches([' ', '-'])
        .ends_with("\\n");
    let begins_string = text[..name.start].ends_with('"') && named.contains("passw");
    let is_alone = here.is_first_word(name.start) || escaped || begins_string;
    // `{name: value, ...}` stands on one line.
    let is_flow = text[here.line..name.start].trim_end().ends_with(['{', ',']);
    let is_header = named.starts_with("x-")
        || ["authorization", "-auth", "-token", "api-key", "cookie"]
            .iter()
            .any(|end| named.ends_with(end));
    let start = run(text, at + 1, |b| b == b' ');
    if is_alone && let Some(block) = yaml_block(text, name.start - here.line, start) {
        return Some(block);
    }
    (is_alone || is_header || is_flow)
        .then(|| value(here, start, |byte| is_flow && b",}".contains(&byte)))
}

/// The lines behind `name: |` that are indented deeper than the name.
fn yaml_block(text: &str, indent: usize, at: usize) -> Option<Range<usize>> {
    let mark = text[at..]
        .strip_prefix(['|', '>'])?
        .trim_start_matches(['+', '-'])
        .strip_prefix('\n')?;
    let first = text.len() - mark.len();
    let spaces = |from: usize| run(text, from, |b| b == b' ') - from;
    let mut end = first;
    while end < text.len() && spaces(end) > indent {
        end = run(text, end, |b| b != b'\n');
        end += usize::from(end < text.len());
    }
    let start = first + spaces(first);
    (end > start).then(|| start..start + text[start..end].trim_end().len())
}

/// The value of `name:` on the line before the key that begins here.
fn pair_line(text: &str, at: usize) -> Option<&str> {
    let before = text[..at].trim_end_matches([' ', '\t']);
    let before = before
        .strip_suffix('\n')
        .or_else(|| before.strip_suffix("\\n"))?;
    let name = name_before(text, before.trim_end_matches(['"', '\'']).len());
    let key = text[..name.start]
        .trim_end_matches([' ', '"', '\''])
        .strip_suffix(':')?;
    ["name", "key"]
        .contains(&&text[name_before(text, key.len())])
        .then(|| &text[name])
}

/// `map[password:value user:x]` and `{Password:value User:x}`, as Go's `%v` and `%+v` print them.
pub(super) fn go_value(here: &Cursor<'_>) -> Option<Range<usize>> {
    let (text, at) = (here.text, here.at);
    let name = name_before(text, at);
    let before = text[..name.start].bytes().next_back()?;
    // `${NAME:-default}` is a variable of a shell or a compose file.
    let is_variable = text[..name.start].ends_with("${");
    let starts =
        matches!(before, b'[' | b'{') && !is_variable || before == b' ' && here.has_bracket;
    if !starts || text[at + 1..].starts_with([' ', ':', '/']) || !is_secret(&text[name]) {
        return None;
    }
    if let Some(opened) = Quote::after(text, at + 1) {
        return Some(opened.start..opened.end(text, opened.start));
    }
    let end = bare_end(text, at + 1, |b| {
        b.is_ascii_whitespace() || b"]},".contains(&b)
    });
    (end > at + 1).then_some(at + 1..end)
}

/// `<password>value</password>`, `<property name="password">value</property>`.
pub(super) fn xml_value(text: &str, at: usize) -> Option<Range<usize>> {
    let name = name_before(text, at);
    let is_element = text[..name.start].ends_with('<') && is_secret(&text[name]);
    if !is_element && attribute(&text[..at]).is_none() {
        return None;
    }
    let end = bare_end(text, at + 1, |b| b == b'<');
    (end > at + 1).then_some(at + 1..end)
}

/// The secret name in the attribute that ends here: `name="password"` or `key="password"`.
fn attribute(before: &str) -> Option<&str> {
    const LONGEST: usize = 100;
    let value = before.strip_suffix('"')?;
    let near = &value[floor(value, value.len().saturating_sub(LONGEST))..];
    let (rest, name) = near.rsplit_once('"')?;
    (rest.ends_with("name=") || rest.ends_with("key="))
        .then_some(name)
        .filter(|name| is_secret(name))
}
