//! Writes the published ports of a service, in the syntax that the file already uses.

use super::document::{Document, as_parsed, has_variable};
use super::{Edited, Obstacle, child_path};
use crate::api::{items, text};
use crate::spec::diff::Setting;
use serde_json::Value;

/// If only target ports change, edits their entries in place. Otherwise replaces the whole list.
pub(super) fn set_ports(
    document: &mut Document,
    path: &[String],
    Setting { old, new, .. }: &Setting,
) -> Edited {
    let changes_only_targets = items(old)
        .map(published_side)
        .eq(items(new).map(published_side));
    if !changes_only_targets {
        return document.set(path, new);
    }

    let written = document.get(path).cloned().unwrap_or_default();
    for (old_port, new_port) in items(old).zip(items(new)) {
        if old_port == new_port {
            continue;
        }
        // If the file lacks the port, it either comes from a variable or was deployed from elsewhere.
        let Some(index) = items(&written).position(|entry| is_entry_for_port(entry, old_port))
        else {
            return Err(if has_variable(&written) {
                Obstacle::Variable
            } else {
                Obstacle::Differs
            });
        };

        let entry_path = child_path(path, index);
        match written[index].as_str() {
            Some(entry) => {
                let edited = entry.replace(&short_syntax(old_port), &short_syntax(new_port));
                document.set(&entry_path, &edited.into())?;
            }
            // The entry is a mapping.
            None => document.set(&child_path(&entry_path, "target"), &new_port["target"])?,
        }
    }
    Ok(())
}

fn published_side(port: &Value) -> [&Value; 3] {
    [&port["published"], &port["protocol"], &port["mode"]]
}

fn short_syntax(port: &Value) -> String {
    format!("{}:{}", port["published"], port["target"])
}

/// An entry is either a string such as `80:8080/tcp`, or a mapping.
fn is_entry_for_port(entry: &Value, port: &Value) -> bool {
    if let Some(entry) = entry.as_str() {
        let (numbers, protocol) = entry.split_once('/').unwrap_or((entry, "tcp"));
        return numbers == short_syntax(port) && protocol == text(&port["protocol"]);
    }
    entry["published"] == as_parsed(&port["published"])
        && port["protocol"] == entry["protocol"].as_str().unwrap_or("tcp")
}
