//! Finds settings in a paste: after a prompt or a sentence, in a Markdown fence, or above the error that they caused.

use super::kind::{
    FileKind, begins_stack, is_hosts_entry, is_nifi_property, is_significant, yaml_key,
};
use std::ops::Range;

/// How many lines that could begin settings are tried.
const MAX_BEGINNINGS: usize = 16;

/// The kind of the first settings among these lines, and the lines that hold them.
pub(super) fn find_settings(lines: &[&str]) -> Option<(FileKind, Range<usize>)> {
    let beginnings = (0..lines.len()).filter_map(|start| Some((start, find_end(lines, start)?)));
    beginnings.take(MAX_BEGINNINGS).find_map(|(start, end)| {
        let body = &lines[start..end];
        let kind = FileKind::of_text(&body.join("\n"))?;

        let is_text = |line: &&&str| is_significant(line.trim()) && !is_frame(line);
        let around = lines[..start]
            .iter()
            .chain(&lines[end..])
            .filter(is_text)
            .count();
        let is_plausible = match kind {
            // Many outputs have an empty object.
            FileKind::DaemonJson => around == 0 || body.iter().any(|line| line.contains(':')),
            FileKind::Stack => true,
            // One line of a log may look like an entry by chance.
            FileKind::NifiProperties | FileKind::Hosts => around <= body.len() + 1,
        };
        // Comments belong to the file, and dockerd refuses them.
        let has_only_comments_before = lines[..start]
            .iter()
            .all(|line| !is_significant(line.trim()) && !is_frame(line));
        let start = if has_only_comments_before { 0 } else { start };
        is_plausible.then_some((kind, start..end))
    })
}

/// Where the settings end that begin in the line `start`, or `None` if none can begin there.
fn find_end(lines: &[&str], start: usize) -> Option<usize> {
    let rest = &lines[start..];
    let rest = &rest[..rest
        .iter()
        .position(|line| is_frame(line))
        .unwrap_or(rest.len())];
    let first = rest.first()?.trim();

    let length = if first.starts_with('{') {
        length_of_json(rest)
    } else if begins_stack(first) {
        length_of_yaml(rest)
    } else {
        let mut kinds = [is_nifi_property, is_hosts_entry].into_iter();
        let is_entry = kinds.find(|is_entry| is_entry(first))?;
        rest.iter().rposition(|line| is_entry(line.trim()))? + 1
    };
    // Empty lines and comments at the end are no other text.
    let is_rest_empty = rest[length..]
        .iter()
        .all(|line| !is_significant(line.trim()));
    Some(start + if is_rest_empty { rest.len() } else { length })
}

/// JSON ends before the first line of words after a closing brace. Braces are not counted, because a damaged file may lack one.
fn length_of_json(lines: &[&str]) -> usize {
    let mut is_closed = false;
    for (index, line) in lines.iter().map(|line| line.trim()).enumerate() {
        let is_unquoted_key = yaml_key(line).is_some_and(swarm_checks::engine::is_daemon_option);
        if is_closed && line.starts_with(char::is_alphanumeric) && !is_unquoted_key {
            return index;
        }
        if !line.is_empty() {
            is_closed = line.ends_with('}');
        }
    }
    lines.len()
}

/// YAML ends before a line of words that is not indented. If indented keys follow, that line is a flaw of the file instead.
fn length_of_yaml(lines: &[&str]) -> usize {
    let indent_of = |line: &str| line.len() - line.trim_start().len();
    let base = lines.first().map_or(0, |first| indent_of(first));
    let is_yaml = |line: &&str| {
        let is_key = yaml_key(line).is_some_and(|key| {
            !key.contains(' ')
                && (line.trim_end().ends_with(':') || !key.starts_with(char::is_uppercase))
        });
        let is_item = line.trim_start().starts_with(['-', '}', ']']);
        is_significant(line.trim()) && (indent_of(line) > base || is_key || is_item)
    };
    lines.iter().rposition(is_yaml).map_or(0, |last| last + 1)
}

/// Whether the line is the fence of a Markdown block, or a prompt of a shell.
fn is_frame(line: &str) -> bool {
    let line = line.trim();
    let is_fence = line.starts_with("```") || line.starts_with("~~~");
    // `root@node1:~# cat daemon.json`, or `[admin@node1 docker]$`.
    let has_user_and_host = line.split_once(['$', '#']).is_some_and(|(before, after)| {
        let words = before.split(' ').count();
        before.contains('@')
            && !before.contains(['=', '"', '\''])
            && (words == 1 || (words == 2 && before.ends_with(']')))
            && (after.is_empty() || after.starts_with(' '))
    });
    let is_bare_prompt = ["$ ", "# cat /", "# sudo cat ", "PS C:"]
        .iter()
        .any(|start| line.starts_with(start));
    is_fence || has_user_and_host || is_bare_prompt || line == "$"
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(text: &str) -> Option<(FileKind, Range<usize>)> {
        find_settings(&Vec::from_iter(text.lines()))
    }

    #[test]
    fn text_around_settings_is_left_out() {
        let error_below = "$ cat x\n{\n\"debug\": true\n}\nJob for docker.service failed.";
        assert_eq!(found(error_below), Some((FileKind::DaemonJson, 1..4)));
        let fenced = "My stack:\n```yaml\nservices:\n  a:\n    image: a\n```\nWhy?";
        assert_eq!(found(fenced), Some((FileKind::Stack, 2..5)));
    }

    #[test]
    fn a_flaw_inside_the_settings_stays() {
        let two_objects = "{\"debug\": true}\n{\"mtu\": 1400}";
        assert_eq!(found(two_objects), Some((FileKind::DaemonJson, 0..2)));
        let stray_words = "services:\n  a:\nstray words\n    image: a";
        assert_eq!(found(stray_words), Some((FileKind::Stack, 0..4)));
    }

    #[test]
    fn a_line_of_a_log_is_no_file() {
        assert_eq!(found("one\ntwo\nthree\n{}\nfour"), None);
        assert_eq!(found("one: 1\ntwo: 2\n10.0.0.1 is down\nthree: 3"), None);
    }
}
