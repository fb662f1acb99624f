//! Writes the networks of a service, and declares those that the file lacks.

use super::document::{Document, has_variable};
use super::{Edited, Obstacle, child_path, difference, set_members};
use crate::api::{items, text};
use crate::spec::diff::Setting;
use serde_json::{Value, json};

pub(super) fn set_networks(
    document: &mut Document,
    path: &[String],
    setting: &Setting,
    stack: &str,
) -> Edited {
    let old = network_keys(document, &setting.old, stack)?;
    let new = network_keys(document, &setting.new, stack)?;

    // The networks of a service are either a list or a mapping.
    let Some(Value::Object(written)) = document.get(path).cloned() else {
        return set_members(document, path, &old, &new);
    };
    for key in items(&new)
        .map(text)
        .filter(|key| !written.contains_key(*key))
    {
        document.set(&child_path(path, key), &json!({}))?;
    }
    for key in difference(&old, &new) {
        document.set(&child_path(path, text(key)), &Value::Null)?;
    }
    Ok(())
}

fn network_keys(document: &mut Document, names: &Value, stack: &str) -> Edited<Value> {
    items(names)
        .map(|name| find_or_declare_network(document, text(name), stack))
        .collect()
}

/// The key by which the file knows a network. If the file lacks the network, it is declared as external.
fn find_or_declare_network(document: &mut Document, name: &str, stack: &str) -> Edited<String> {
    let path = ["networks".to_owned()];
    let mut declared = document
        .get(&path)
        .and_then(Value::as_object)
        .cloned()
        .unwrap_or_default();
    // Every stack has the network `default`, even if the file does not declare it.
    declared.entry("default").or_insert(Value::Null);

    for (key, network) in &declared {
        if deployed_network_name(key, network, stack) == name {
            return Ok(key.clone());
        }
    }
    // A declaration such as `name: ${NETWORK}` may already stand for this network, so none is added.
    if declared.values().any(has_variable) {
        return Err(Obstacle::Variable);
    }

    // The key `proxy` may already stand for the stack's own network `STACK_proxy`. The external one then needs another key.
    let key = if declared.contains_key(name) {
        format!("external-{name}")
    } else {
        name.to_owned()
    };
    // The field `name` needs version 3.5 of the file format, so it is written only if the key differs.
    let network = if key == name {
        json!({"external": true})
    } else {
        json!({"external": true, "name": name})
    };
    document.set(&child_path(&path, &key), &network)?;
    Ok(key)
}

fn deployed_network_name(key: &str, declaration: &Value, stack: &str) -> String {
    // Older files write `external: {name: proxy}` instead of `name: proxy`.
    let explicit = declaration["name"]
        .as_str()
        .or(declaration["external"]["name"].as_str());
    match explicit {
        Some(name) => name.to_owned(),
        // Our parser reads each scalar as a string.
        None if declaration["external"] == "true" => key.to_owned(),
        None => format!("{stack}_{key}"),
    }
}
