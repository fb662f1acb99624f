//! Extracts the settings from configuration files in JSON, YAML, XML and `name=value` form.
//!
//! YAML and XML are read line by line, because the text need not be well-formed: a swarm config may be an unrendered template,
//! and a file that a stack mounts has `***` in place of its secrets. A strict parser would stop at the first such line.

use serde_json::Value;

/// A scalar value in a configuration file.
pub(super) struct Leaf {
    /// The line number, from 1.
    pub(super) line: u32,
    /// The keys that lead to the value, outermost first.
    pub(super) path: Vec<String>,
    pub(super) value: String,
}

/// If a variable holds a JSON object, returns each scalar in it under its innermost key.
pub(super) fn inline_json_settings(text: &str) -> Vec<(String, String)> {
    let text = text.trim();
    if !text.starts_with('{') {
        return Vec::new();
    }
    flatten_json(text)
        .into_iter()
        .filter_map(|(mut path, value)| Some((path.pop()?, value)))
        .collect()
}

pub(super) fn json_leaves(text: &str) -> Vec<Leaf> {
    let mut leaves = Vec::new();
    for (path, value) in flatten_json(text) {
        // serde_json keeps no positions, so take the first line that has the key.
        let quoted_key = format!("\"{}\"", path.last().map_or("", String::as_str));
        let index = text.lines().position(|line| line.contains(&quoted_key));
        leaves.push(Leaf {
            line: line_number(index.unwrap_or_default()),
            path,
            value,
        });
    }
    leaves
}

/// Each scalar with its path. Empty if the text is not valid JSON.
fn flatten_json(text: &str) -> Vec<(Vec<String>, String)> {
    let mut scalars = Vec::new();
    if let Ok(value) = serde_json::from_str(text) {
        collect_scalars(&value, &mut Vec::new(), &mut scalars);
    }
    scalars
}

fn collect_scalars(value: &Value, path: &mut Vec<String>, leaves: &mut Vec<(Vec<String>, String)>) {
    match value {
        Value::Object(map) => {
            for (name, value) in map {
                path.push(name.clone());
                collect_scalars(value, path, leaves);
                path.pop();
            }
        }
        // The items of a list have the name of the list.
        Value::Array(items) => {
            for item in items {
                collect_scalars(item, path, leaves);
            }
        }
        Value::String(text) => leaves.push((path.clone(), text.clone())),
        Value::Null => {}
        other => leaves.push((path.clone(), other.to_string())),
    }
}

/// Reads block mappings and lists of scalars line by line, so that a line of invalid YAML does not hide the others.
pub(super) fn yaml_leaves(text: &str) -> Vec<Leaf> {
    // The keys of the blocks that enclose the current line, each with its indentation.
    let mut parents: Vec<(usize, String)> = Vec::new();
    let mut leaves = Vec::new();
    for (index, raw_line) in text.lines().enumerate() {
        let uncommented = raw_line.split(" #").next().unwrap_or_default().trim_end();
        let line = uncommented.trim_start();
        let indent = uncommented.len() - line.len();
        // Comments, directives such as `%YAML 1.2` and document markers hold no setting.
        if line.is_empty() || line.starts_with(['#', '%']) || line == "---" {
            continue;
        }

        let item = line.strip_prefix("- ").map(str::trim_start);
        // Leave the blocks that end before this line. The items of a list may have the same indentation as the list's key.
        parents.retain(|(column, _)| *column < indent || (item.is_some() && *column == indent));

        let (key, value) = match (split_yaml_pair(item.unwrap_or(line)), item) {
            (Some((key, value)), _) if value.trim().is_empty() => {
                // The key opens a nested block.
                parents.push((indent, unquote(key)));
                continue;
            }
            (Some((key, value)), _) => (Some(unquote(key)), value),
            (None, Some(item)) => (None, item),
            // Neither a pair nor a list item, so the line holds no setting.
            (None, None) => continue,
        };
        let parent_keys = parents.iter().map(|(_, key)| key.clone());
        leaves.push(Leaf {
            line: line_number(index),
            path: parent_keys.chain(key).collect(),
            value: unquote(value),
        });
    }
    leaves
}

fn split_yaml_pair(line: &str) -> Option<(&str, &str)> {
    line.split_once(": ")
        .or_else(|| Some((line.strip_suffix(':')?, "")))
}

/// Reads the lines of the form `<name>text</name>`.
pub(super) fn xml_leaves(text: &str) -> Vec<Leaf> {
    strip_xml_comments(text)
        .lines()
        .enumerate()
        .filter_map(|(index, line)| parse_xml_line(index, line))
        .collect()
}

/// Removes the comments but keeps their line breaks, so that line numbers stay the same.
fn strip_xml_comments(text: &str) -> String {
    let mut stripped = String::new();
    let mut rest = text;
    while let Some((before, opened)) = rest.split_once("<!--") {
        let (comment, after) = opened.split_once("-->").unwrap_or((opened, ""));
        stripped.push_str(before);
        stripped.extend(comment.matches('\n'));
        rest = after;
    }
    stripped + rest
}

fn parse_xml_line(index: usize, line: &str) -> Option<Leaf> {
    let (tag, rest) = line.trim().strip_prefix('<')?.split_once('>')?;
    let (value, _) = rest.split_once("</")?;
    let name = tag.split_whitespace().next()?;
    Some(Leaf {
        line: line_number(index),
        path: vec![name.to_owned()],
        value: value.trim().to_owned(),
    })
}

/// Reads lines of `name=value` and `name: value`, and of `name value` if that name is wanted.
pub(super) fn property_leaves(
    text: &str,
    file_name: &str,
    wanted: &dyn Fn(&str) -> bool,
) -> Vec<Leaf> {
    let mut leaves = Vec::new();
    for (index, line) in logical_lines(text) {
        let line = &*line;
        let separator = line.find('=').into_iter().chain(line.find(": ")).min();
        let (name, value) = match (separator, line.split_once(char::is_whitespace)) {
            (Some(separator), _) => (&line[..separator], &line[separator + 1..]),
            (None, Some((name, value))) if wanted(name) => (name, value),
            // A line `name:` keeps that name. Any other bare value, such as in ZooKeeper's `myid`, is named after its file.
            (None, _) => (line.strip_suffix(':').unwrap_or(file_name), line),
        };

        // Only a value that begins with a quote is unquoted. In `announce-ip "10.0.0.1"`, the quotes belong to the last word and stay.
        let mut value = value.trim();
        if value.starts_with('"') {
            value = value.trim_matches('"');
        }
        leaves.push(Leaf {
            line: line_number(index),
            path: vec![name.trim().to_owned()],
            value: value.to_owned(),
        });
    }
    leaves
}

/// The entries of a properties file, each with the index of its first line. A backslash at the end of a line continues it.
pub fn logical_lines(text: &str) -> impl Iterator<Item = (usize, String)> {
    let mut lines = text.lines().map(str::trim).enumerate();
    std::iter::from_fn(move || {
        // In Java's properties files, `!` starts a comment too.
        let (index, first) = lines.find(|(_, it)| !it.is_empty() && !it.starts_with(['#', '!']))?;
        let mut entry = first.to_owned();
        while entry
            .bytes()
            .rev()
            .take_while(|byte| *byte == b'\\')
            .count()
            % 2
            == 1
        {
            entry.pop();
            entry.extend(lines.next().map(|(_, line)| line));
        }
        Some((index, entry))
    })
}

fn unquote(text: &str) -> String {
    text.trim().trim_matches(['"', '\'']).to_owned()
}

fn line_number(index: usize) -> u32 {
    u32::try_from(index + 1).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(lines: &[Leaf]) -> Vec<String> {
        lines
            .iter()
            .map(|line| format!("{} {}={}", line.line, line.path.join("."), line.value))
            .collect()
    }

    #[test]
    fn leaves_of_yaml_have_the_names_above_them() {
        let text = "# own\nnetwork:\n  host: \"localhost\" # here\n  port: 1\ndiscovery:\n  seed_hosts:\n  - es1\n  - es2\nnode.name: n1\nhosts: [a, b]\n";
        let wanted = [
            "3 network.host=localhost",
            "4 network.port=1",
            "7 discovery.seed_hosts=es1",
            "8 discovery.seed_hosts=es2",
            "9 node.name=n1",
            "10 hosts=[a, b]",
        ];
        assert_eq!(shown(&yaml_leaves(text)), wanted);
    }

    #[test]
    fn leaves_of_json_and_xml_have_their_lines() {
        let text = "{\n\"bind_addr\": \"127.0.0.1\",\n\"ports\": {\"http\": 1},\n\"retry_join\": [\"a\", \"b\"]}";
        let wanted = [
            "2 bind_addr=127.0.0.1",
            "3 ports.http=1",
            "4 retry_join=a",
            "4 retry_join=b",
        ];
        assert_eq!(shown(&json_leaves(text)), wanted);
        assert!(inline_json_settings("no JSON").is_empty() && inline_json_settings("{").is_empty());
        assert_eq!(
            inline_json_settings(r#"{"a":{"b":1}}"#),
            [("b".to_owned(), "1".to_owned())]
        );
        let text = "<network>\n <public-address>localhost:5701</public-address>\n</network>";
        assert_eq!(
            shown(&xml_leaves(text)),
            ["2 public-address=localhost:5701"]
        );
    }

    #[test]
    fn elements_in_xml_comments_are_ignored() {
        let text = "<!--\n<a>1</a>\n--> <b>2</b>\n<c>3</c> <!-- unclosed\n<d>4</d>";
        assert_eq!(shown(&xml_leaves(text)), ["3 b=2", "4 c=3"]);
    }
}
