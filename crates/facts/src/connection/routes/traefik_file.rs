//! The settings in a route file of Traefik, each with its line.

use crate::parse::{YamlLeaf, yaml_leaves};
use toml::Spanned;
use toml::de::{DeTable, DeValue};

/// The error names the line. It has none of the text, which may hold passwords.
pub(super) fn settings(path: &str, text: &str) -> Result<Vec<YamlLeaf>, u32> {
    if path.ends_with(".toml") {
        let ends: Vec<usize> = text.match_indices('\n').map(|(offset, _)| offset).collect();
        let line_at =
            |offset| u32::try_from(1 + ends.partition_point(|end| *end < offset)).unwrap_or(0);
        let document = DeTable::parse(text)
            .map_err(|error| line_at(error.span().unwrap_or_default().start))?;
        let document = Spanned::new(document.span(), DeValue::Table(document.into_inner()));
        let mut leaves = Vec::new();
        add_toml(&mut Vec::new(), &document, &line_at, &mut leaves);
        return Ok(leaves);
    }
    if text
        .lines()
        .map(str::trim)
        .all(|line| line.is_empty() || line.starts_with('#'))
    {
        return Ok(Vec::new());
    }
    yaml_leaves(text).map_err(|error| error.line)
}

/// The parser of TOML limits the depth of this recursion.
fn add_toml(
    key: &mut Vec<String>,
    value: &Spanned<DeValue<'_>>,
    line_at: &impl Fn(usize) -> u32,
    leaves: &mut Vec<YamlLeaf>,
) {
    let text = match value.get_ref() {
        DeValue::Array(items) => {
            return items
                .iter()
                .for_each(|item| add_toml(key, item, line_at, leaves));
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

/// The fixed part of a template, with the same lines. What an action fills in becomes a character that no address has.
pub(super) fn without_actions(template: &str) -> String {
    let fixed = |line: &str| match line.split_once("{{").zip(line.rsplit_once("}}")) {
        Some(((before, _), _)) if before.trim().is_empty() && line.trim_end().ends_with("}}") => {
            String::new()
        }
        Some(((before, _), (_, after))) => format!("{before}_~{after}"),
        None => line.to_owned(),
    };
    template.lines().map(|line| fixed(line) + "\n").collect()
}
