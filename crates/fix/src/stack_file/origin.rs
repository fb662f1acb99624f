//! Guesses which stack was deployed from a file. Neither the file nor the swarm records that.

use super::document::{as_parsed, has_variable};
use super::{pair_value, short_name, syntax};
use crate::api::{items, text};
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::Path;
use swarm_facts::service::{Service, base_name};

/// The stack of a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Origin {
    /// Only this stack matches the file, or the file or its folder is named after it.
    Known(String),
    /// The user has to be asked.
    InDoubt,
}

/// The running services of a stack, by their names in the stack file.
type Stack<'a> = BTreeMap<&'a str, &'a Service>;

impl Origin {
    /// Compares a file with the running services.
    pub fn find(path: &Path, file: &str, services: &[Service]) -> Self {
        let Ok(root) = syntax::parse(file) else {
            return Self::InDoubt;
        };

        let stacks = group_by_stack(services);
        let matching: Vec<&str> = stacks
            .iter()
            .filter(|(_, stack)| matches_stack(&root.value, stack))
            .map(|(name, _)| *name)
            .collect();
        let file_and_folder = [path.file_stem(), path.parent().and_then(Path::file_name)];
        let named_by_path = file_and_folder
            .into_iter()
            .filter_map(|name| name?.to_str())
            .find(|name| stacks.contains_key(name));

        // The name of the file or its folder decides, unless the content matches only other stacks.
        match (named_by_path, &matching[..]) {
            (Some(stack), _) if matching.is_empty() || matching.contains(&stack) => {
                Self::Known(stack.to_owned())
            }
            (None, [stack]) => Self::Known((*stack).to_owned()),
            _ => Self::InDoubt,
        }
    }
}

fn group_by_stack(services: &[Service]) -> BTreeMap<&str, Stack<'_>> {
    let mut stacks: BTreeMap<&str, Stack<'_>> = BTreeMap::new();
    for service in services {
        if let Some(stack) = service.stack() {
            let name = short_name(&service.name, stack);
            stacks.entry(stack).or_default().insert(name, service);
        }
    }
    stacks
}

/// Whether each service of the file runs in the stack as it is written.
fn matches_stack(file: &Value, stack: &Stack<'_>) -> bool {
    let mut services = file["services"].as_object().into_iter().flatten();
    services.all(|(name, written)| {
        stack
            .get(name.as_str())
            .is_some_and(|running| matches_service(written, running))
    })
}

/// Whether a running service has the image, the variables and the published ports that the file spells out.
fn matches_service(written: &Value, running: &Service) -> bool {
    let image = &written["image"];
    // An image that is missing, or comes from a shell variable, cannot be compared.
    let has_image = image.is_null()
        || has_variable(image)
        || base_name(text(image)) == base_name(&running.image);

    has_image
        && has_environment(running, &written["environment"])
        && has_ports(running, &written["ports"])
}

/// `variables` is a mapping, or a list of `NAME=value`.
fn has_environment(running: &Service, variables: &Value) -> bool {
    let names: Vec<&str> = match variables.as_object() {
        Some(mapping) => mapping.keys().map(String::as_str).collect(),
        None => items(variables)
            .filter_map(|pair| text(pair).split('=').next())
            .collect(),
    };

    names
        .into_iter()
        .all(|name| match pair_value(variables, name) {
            Some(value) if value.is_string() && !has_variable(&value) => {
                has_value(running, name, &value)
            }
            // A value that comes from the shell cannot be compared.
            _ => true,
        })
}

fn has_value(running: &Service, name: &str, written: &Value) -> bool {
    let Some(actual) = running.env.get(name) else {
        return false;
    };
    let is_redacted = actual.contains("***");
    is_redacted || as_parsed(&actual.as_str().into()) == *written
}

fn has_ports(running: &Service, written: &Value) -> bool {
    let actual = &running.wanted_ports;
    items(written)
        .filter_map(published_port)
        .all(|number| actual.iter().any(|port| port.published == number))
}

/// Reads `8080` from `{published: 8080}`, `8080:80` or `127.0.0.1:8080:80`.
fn published_port(entry: &Value) -> Option<u16> {
    let number = match entry["published"].as_str() {
        Some(number) => number,
        None => text(entry).rsplit(':').nth(1)?,
    };
    number.parse().ok()
}
