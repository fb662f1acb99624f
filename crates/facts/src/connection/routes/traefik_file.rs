//! The settings in a route file of Traefik, each with its line.

use crate::parse::{YamlLeaf, yaml_leaves};
use toml::Spanned;
use toml::de::{DeTable, DeValue};

/// Parses a TOML or YAML file. The error is only a line number, because the text may hold passwords.
pub(super) fn parse_route_file(path: &str, text: &str) -> Result<Vec<YamlLeaf>, u32> {
    if path.ends_with(".toml") {
        return toml_leaves(text);
    }

    let is_blank = text
        .lines()
        .map(str::trim)
        .all(|line| line.is_empty() || line.starts_with('#'));
    // A file with only comments is valid, and has no settings.
    if is_blank {
        return Ok(Vec::new());
    }
    yaml_leaves(text).map_err(|error| error.line)
}

fn toml_leaves(text: &str) -> Result<Vec<YamlLeaf>, u32> {
    let line_ends: Vec<usize> = text.match_indices('\n').map(|(offset, _)| offset).collect();
    let line_at =
        |offset| u32::try_from(1 + line_ends.partition_point(|end| *end < offset)).unwrap_or(0);

    let document =
        DeTable::parse(text).map_err(|error| line_at(error.span().unwrap_or_default().start))?;
    let document = Spanned::new(document.span(), DeValue::Table(document.into_inner()));

    let mut leaves = Vec::new();
    add_toml(&mut Vec::new(), &document, &line_at, &mut leaves);
    Ok(leaves)
}

/// Adds the leaves of a value, which is found under `key`. The parser of TOML limits the depth of this recursion.
fn add_toml(
    key: &mut Vec<String>,
    value: &Spanned<DeValue<'_>>,
    line_at: &impl Fn(usize) -> u32,
    leaves: &mut Vec<YamlLeaf>,
) {
    let text = match value.get_ref() {
        DeValue::Array(items) => {
            for item in items {
                add_toml(key, item, line_at, leaves);
            }
            return;
        }
        DeValue::Table(entries) if !entries.is_empty() => {
            for (name, value) in entries {
                key.push(name.get_ref().to_string());
                add_toml(key, value, line_at, leaves);
                key.pop();
            }
            return;
        }
        DeValue::String(text) => text.to_string(),
        DeValue::Integer(number) => number.to_string(),
        DeValue::Boolean(is_on) => is_on.to_string(),
        DeValue::Table(_) | DeValue::Float(_) | DeValue::Datetime(_) => String::new(),
    };
    leaves.push(YamlLeaf {
        key: key.clone(),
        value: text,
        line: line_at(value.span().start),
    });
}

/// Removes the `{{ }}` actions from a template, and keeps its line numbers.
pub(super) fn without_actions(template: &str) -> String {
    template
        .lines()
        .map(|line| line_without_actions(line) + "\n")
        .collect()
}

fn line_without_actions(line: &str) -> String {
    let (Some((before, _)), Some((_, after))) = (line.split_once("{{"), line.rsplit_once("}}"))
    else {
        return line.to_owned();
    };
    let has_only_actions = before.trim().is_empty() && after.trim().is_empty();
    if has_only_actions {
        return String::new();
    }

    // The actions become a placeholder. No address contains `~`, so `http://app{{ env "N" }}:81` is not mistaken for `app:81`.
    format!("{before}_~{after}")
}
