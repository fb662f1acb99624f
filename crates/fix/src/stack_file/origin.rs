//! Which stack was deployed from a file. Neither the file nor the swarm records that.

use super::document::{as_parsed, has_variable};
use super::{pair_value, short_name, syntax};
use crate::ops::{items, text};
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::Path;
use swarm_facts::service::{Service, base_name};

/// The stack of a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Origin {
    /// No other stack is as much like the file, or the file is named after this one.
    Known(String),
    /// A person has to say.
    InDoubt,
}

impl Origin {
    /// Compares a file with the running services.
    pub fn find(path: &Path, file: &str, services: &[Service]) -> Self {
        let Ok(root) = syntax::parse(file) else {
            return Self::InDoubt;
        };
        let mut stacks: BTreeMap<&str, BTreeMap<&str, &Service>> = BTreeMap::new();
        for (stack, service) in services
            .iter()
            .filter_map(|service| Some((service.stack()?, service)))
        {
            stacks
                .entry(stack)
                .or_default()
                .insert(short_name(&service.name, stack), service);
        }
        let written = || root.value["services"].as_object().into_iter().flatten();
        let is_alike = |stack: &&str| {
            written().all(|(name, own)| {
                stacks[stack]
                    .get(name.as_str())
                    .is_some_and(|running| agrees(own, running))
            })
        };
        let alike: Vec<&str> = stacks.keys().copied().filter(is_alike).collect();
        let names = [path.file_stem(), path.parent().and_then(Path::file_name)];
        let named = names
            .into_iter()
            .filter_map(|name| name?.to_str())
            .find(|name| stacks.contains_key(name));
        match (named, &alike[..]) {
            (Some(stack), _) if alike.is_empty() || alike.contains(&stack) => {
                Self::Known(stack.to_owned())
            }
            (None, [stack]) => Self::Known((*stack).to_owned()),
            _ => Self::InDoubt,
        }
    }
}

/// Whether a running service has the image, the variables and the published ports that the file spells out.
fn agrees(written: &Value, running: &Service) -> bool {
    let image = &written["image"];
    let has_image = image.is_null()
        || has_variable(image)
        || base_name(text(image)) == base_name(&running.image);

    let variables = &written["environment"];
    let listed = items(variables).filter_map(|pair| text(pair).split('=').next());
    let mut names = listed.chain(
        variables
            .as_object()
            .into_iter()
            .flatten()
            .map(|(name, _)| name.as_str()),
    );
    let has_value = |name: &str| match pair_value(variables, name) {
        Some(value) if value.is_string() && !has_variable(&value) => running
            .env
            .get(name)
            .is_some_and(|own| own.contains("***") || as_parsed(&own.as_str().into()) == value),
        _ => true,
    };

    let published = |port: &Value| {
        port["published"]
            .as_str()
            .or_else(|| text(port).rsplit(':').nth(1))?
            .parse::<u16>()
            .ok()
    };
    let has_port = |number| {
        running
            .wanted_ports
            .iter()
            .any(|port| port.published == number)
    };
    has_image
        && names.all(has_value)
        && items(&written["ports"]).filter_map(published).all(has_port)
}
