//! Flattens any YAML document into a list of its values.

use super::yaml::{self, Yaml};
use crate::node::engine::ParseError;

/// Each leaf has a copy of its keys, so their length is limited.
const MAX_KEY_LENGTH: usize = 200;

/// A scalar, or an empty list or mapping.
pub(crate) struct YamlLeaf {
    /// The keys that lead to the value. The items of a list share the keys of the list.
    pub(crate) key: Vec<String>,
    pub(crate) value: String,
    pub(crate) line: u32,
}

pub(crate) fn yaml_leaves(text: &str) -> Result<Vec<YamlLeaf>, ParseError> {
    let mut leaves = Vec::new();
    collect_leaves(&mut Vec::new(), &yaml::parse(text)?, &mut leaves);
    Ok(leaves)
}

fn collect_leaves(key: &mut Vec<String>, yaml: &Yaml, leaves: &mut Vec<YamlLeaf>) {
    let is_leaf = yaml.entries().is_empty() && yaml.items().is_empty();
    if is_leaf {
        let value = yaml.text().unwrap_or_default().to_owned();
        leaves.push(YamlLeaf {
            key: key.clone(),
            value,
            line: yaml.line,
        });
    }
    for item in yaml.items() {
        collect_leaves(key, item, leaves);
    }
    for (name, _, value) in yaml.entries() {
        key.push(name.chars().take(MAX_KEY_LENGTH).collect());
        collect_leaves(key, value, leaves);
        key.pop();
    }
}

/// Each key as a dotted path, with its value if that is a scalar. Empty for a malformed file.
pub fn yaml_paths(text: &str) -> Vec<(String, String)> {
    let mut paths = Vec::new();
    if let Ok(root) = yaml::parse(text) {
        collect_paths("", &root, &mut paths);
    }
    paths
}

fn collect_paths(path: &str, yaml: &Yaml, paths: &mut Vec<(String, String)>) {
    for (key, _, value) in yaml.entries() {
        let path = if path.is_empty() {
            key.clone()
        } else {
            format!("{path}.{key}")
        };
        paths.push((path.clone(), value.text().unwrap_or_default().to_owned()));
        collect_paths(&path, value, paths);
    }
}
