//! Writes the changes of a service into its stack file, in the forms that the file already uses.

mod document;
mod origin;
mod syntax;

pub use origin::Origin;

use crate::ops::{items, text};
use crate::spec::diff::{Form, ServiceDiff, Setting};
use document::{Document, as_parsed, block, has_variable, put};
use serde_json::{Value, json};
use swarm_checks::stack::refusals;
use swarm_facts::service::base_name;
use thiserror::Error;

/// Why a stack file is left alone.
#[derive(Debug, Error, PartialEq, Eq)]
pub enum Obstacle {
    #[error("its YAML cannot be read in line {0}")]
    Malformed(usize),
    #[error("it is nested too deeply, or its aliases repeat too much")]
    TooLarge,
    #[error("it has no service {0} with this image")]
    NoService(String),
    #[error("the setting is shared through an anchor")]
    Anchor,
    #[error("the setting comes from a variable or an env_file")]
    Variable,
    #[error("the setting has a secret")]
    Secret,
    #[error("it has another value than the running service")]
    Differs,
    #[error("swarm-doctor cannot write this setting in this form")]
    Layout,
    #[error("docker would refuse it: {0}")]
    Refused(String),
}

type Edited<T = ()> = Result<T, Obstacle>;

/// Fails unless the text is YAML.
pub(crate) fn validate(text: &str) -> Edited {
    syntax::parse(text).map(drop)
}

/// The text of the file of this stack with all the changes.
///
/// # Errors
/// If one of them cannot be made without changing anything else.
pub fn edited(file: &str, diff: &ServiceDiff, stack: &str) -> Edited<String> {
    let mut document = Document::parse(file.to_owned())?;
    let name = short_name(&diff.service, stack);
    let service = ["services", name].map(str::to_owned);
    let is_same_image = |image: &Value| {
        has_variable(image)
            || diff
                .images
                .iter()
                .any(|own| base_name(own) == base_name(text(image)))
    };
    if !document
        .get(&below(&service, "image"))
        .is_some_and(is_same_image)
    {
        return Err(Obstacle::NoService(name.to_owned()));
    }
    for setting in &diff.settings {
        let path = [&service[..], &setting.key].concat();
        let keys: Vec<&str> = setting.key.iter().map(String::as_str).collect();
        match (setting.form, &keys[..]) {
            (Form::Secret, _) => Err(Obstacle::Secret),
            (Form::Engine, _) => Err(Obstacle::Layout),
            (_, ["environment" | "labels", name] | ["deploy", "labels", name]) => {
                let has_env_file = keys[0] == "environment"
                    && document.get(&below(&service, "env_file")).is_some();
                set_pair(
                    &mut document,
                    &path[..path.len() - 1],
                    name,
                    setting,
                    has_env_file,
                )
            }
            (_, ["ports"]) => set_targets(&mut document, &path, setting),
            (_, ["networks"]) => set_networks(&mut document, &path, setting, stack),
            (_, ["extra_hosts"] | [.., "constraints"]) => {
                set_members(&mut document, &path, &setting.old, &setting.new)
            }
            // Sizes, times and images can be written in several ways, so they are not compared.
            (_, ["hostname" | "user"] | ["deploy", "replicas" | "endpoint_mode"]) => {
                ensure_same_value(document.get(&path), setting)?;
                set_value(&mut document, &path, setting)
            }
            _ => set_value(&mut document, &path, setting),
        }?;
    }
    ensure_still_valid(file, &document.text)?;
    Ok(document.text)
}

/// Fails if docker, or a reader of JSON, would refuse something that it did not refuse before.
fn ensure_still_valid(before: &str, after: &str) -> Edited {
    let is_json = |text| serde_json::from_str::<Value>(text).is_ok();
    if is_json(before) && !is_json(after) {
        return Err(Obstacle::Layout);
    }
    let known = refusals(before);
    refusals(after)
        .into_iter()
        .find(|why| !known.contains(why))
        .map_or(Ok(()), |why| Err(Obstacle::Refused(why)))
}

/// Fails if the file has a third value. Then the service was not deployed from this file, or not from it alone.
fn ensure_same_value(written: Option<&Value>, Setting { old, new, .. }: &Setting) -> Edited {
    let is_other = |written: &Value| {
        !has_variable(written) && [old, new].iter().all(|known| as_parsed(known) != *written)
    };
    if written.is_some_and(is_other) {
        Err(Obstacle::Differs)
    } else {
        Ok(())
    }
}

/// The value of a name in a mapping, or in a list of `NAME=value`.
fn pair_value(pairs: &Value, name: &str) -> Option<Value> {
    let listed = items(pairs)
        .filter_map(|pair| text(pair).strip_prefix(name)?.strip_prefix('='))
        .last();
    listed.map(Value::from).or_else(|| pairs.get(name).cloned())
}

/// The YAML to merge into the file by hand.
pub(crate) fn snippet(diff: &ServiceDiff, stack: &str) -> Vec<String> {
    let (mut service, mut comments) = (json!({}), Vec::new());
    for setting @ Setting { key, new, form, .. } in &diff.settings {
        if *form == Form::Engine {
            comments.push(format!("  # {setting}"));
        } else if new.is_null() {
            comments.push(format!("  # remove {}", key.join(".")));
        } else if key == &["networks"] {
            let added = items(new)
                .filter(|name| items(&setting.old).all(|old| old != *name))
                .map(text);
            comments.extend(
                added
                    .filter(|name| short_name(name, stack) == *name)
                    .map(|name| format!("  # declare the network {name} with external: true")),
            );
            put(
                &mut service,
                key,
                &items(new)
                    .map(|name| short_name(text(name), stack))
                    .collect(),
            );
        } else {
            put(&mut service, key, new);
        }
    }
    let settings = block(&service).into_iter().map(|line| format!("  {line}"));
    std::iter::once(format!("{}:", short_name(&diff.service, stack)))
        .chain(settings)
        .chain(comments)
        .collect()
}

fn short_name<'a>(name: &'a str, stack: &str) -> &'a str {
    name.strip_prefix(stack)
        .and_then(|rest| rest.strip_prefix('_'))
        .unwrap_or(name)
}

fn below(path: &[String], key: impl ToString) -> Vec<String> {
    [path, &[key.to_string()]].concat()
}

/// In a list of words, only the words that differ are written.
fn set_value(
    document: &mut Document,
    path: &[String],
    Setting { old, new, .. }: &Setting,
) -> Edited {
    let (Some(old), Some(new), Some(written)) = (
        old.as_array(),
        new.as_array(),
        document.get(path).and_then(Value::as_array),
    ) else {
        return document.set(path, new);
    };
    if written.len() != old.len() {
        return Err(Obstacle::Differs);
    }
    for (index, word) in new
        .iter()
        .enumerate()
        .filter(|(index, word)| old.get(*index) != Some(word))
    {
        document.set(&below(path, index), word)?;
    }
    (new.len()..old.len())
        .rev()
        .try_for_each(|index| document.set(&below(path, index), &Value::Null))
}

/// Sets `NAME: value` in a mapping, or `NAME=value` in a list. A name without a value takes it from the shell.
fn set_pair(
    document: &mut Document,
    path: &[String],
    name: &str,
    setting: &Setting,
    has_env_file: bool,
) -> Edited {
    let pairs = document.get(path).cloned().unwrap_or_default();
    let own: Vec<_> = items(&pairs)
        .enumerate()
        .filter(|(_, pair)| text(pair).split('=').next() == Some(name))
        .collect();
    let is_from_shell =
        pairs.get(name).is_some_and(Value::is_null) || own.iter().any(|(_, pair)| **pair == name);
    let is_from_file =
        has_env_file && !setting.old.is_null() && own.is_empty() && pairs.get(name).is_none();
    if is_from_shell || is_from_file {
        return Err(Obstacle::Variable);
    }
    ensure_same_value(pair_value(&pairs, name).as_ref(), setting)?;
    let Some(list) = pairs.as_array() else {
        return document.set(&below(path, name), &setting.new);
    };
    let pair = Value::from(setting.new.as_str().map(|value| format!("{name}={value}")));
    if own.is_empty() {
        return document.set(&below(path, list.len()), &pair);
    }
    own.iter()
        .rev()
        .try_for_each(|(index, _)| document.set(&below(path, index), &pair))
}

/// Adds and removes items of a list whose order means nothing.
fn set_members(document: &mut Document, path: &[String], old: &Value, new: &Value) -> Edited {
    let written = match document.get(path).cloned().unwrap_or_default() {
        Value::Null => return document.set(path, new),
        Value::Array(list) => list,
        _ => return Err(Obstacle::Layout),
    };
    let is_in = |list: &Value, item: &Value| items(list).any(|other| other == item);
    let removed: Vec<Value> = items(old)
        .filter(|item| !is_in(new, item))
        .map(as_parsed)
        .collect();
    if removed.iter().any(|item| !written.contains(item)) {
        return Err(if written.iter().any(has_variable) {
            Obstacle::Variable
        } else {
            Obstacle::Differs
        });
    }
    let added = items(new).filter(|item| !is_in(old, item) && !written.contains(&as_parsed(item)));
    // A new item takes the place of a removed one, and so keeps its comment.
    let mut places = (0..written.len()).filter(|index| removed.contains(&written[*index]));
    for (item, index) in added.zip(places.by_ref().chain(written.len()..)) {
        document.set(&below(path, index), item)?;
    }
    places
        .rev()
        .try_for_each(|index| document.set(&below(path, index), &Value::Null))
}

/// Leads published ports to other target ports.
fn set_targets(
    document: &mut Document,
    path: &[String],
    Setting { old, new, .. }: &Setting,
) -> Edited {
    let published = |ports: &Value| {
        Vec::from_iter(
            items(ports).map(|port| ["published", "protocol", "mode"].map(|key| port[key].clone())),
        )
    };
    if published(old) != published(new) {
        return document.set(path, new);
    }
    let written = document.get(path).cloned().unwrap_or_default();
    for (old, new) in items(old).zip(items(new)).filter(|(old, new)| old != new) {
        let short = |port: &Value| format!("{}:{}", port["published"], port["target"]);
        let is_meant = |entry: &Value| match entry.as_str() {
            Some(entry) => {
                entry.split_once('/').unwrap_or((entry, "tcp"))
                    == (short(old).as_str(), text(&old["protocol"]))
            }
            None => {
                entry["published"] == as_parsed(&old["published"])
                    && old["protocol"] == entry["protocol"].as_str().unwrap_or("tcp")
            }
        };
        let index = items(&written)
            .position(is_meant)
            .ok_or(if has_variable(&written) {
                Obstacle::Variable
            } else {
                Obstacle::Differs
            })?;
        match written[index].as_str() {
            Some(entry) => document.set(
                &below(path, index),
                &entry.replace(&short(old), &short(new)).into(),
            ),
            None => document.set(&below(&below(path, index), "target"), &new["target"]),
        }?;
    }
    Ok(())
}

fn set_networks(
    document: &mut Document,
    path: &[String],
    setting: &Setting,
    stack: &str,
) -> Edited {
    let mut keys = |names: &Value| {
        items(names)
            .map(|name| declared_network(document, text(name), stack))
            .collect::<Edited<Value>>()
    };
    let (old, new) = (keys(&setting.old)?, keys(&setting.new)?);
    let Some(written) = document
        .get(path)
        .filter(|written| written.is_object())
        .cloned()
    else {
        return set_members(document, path, &old, &new);
    };
    for key in items(&new)
        .map(text)
        .filter(|key| written.get(key).is_none())
    {
        document.set(&below(path, key), &json!({}))?;
    }
    items(&old)
        .filter(|key| items(&new).all(|kept| kept != *key))
        .try_for_each(|key| document.set(&below(path, text(key)), &Value::Null))
}

/// The key by which the file knows a network. One that it lacks is declared as external.
fn declared_network(document: &mut Document, name: &str, stack: &str) -> Edited<String> {
    let path = ["networks".to_owned()];
    let mut declared = document
        .get(&path)
        .and_then(Value::as_object)
        .cloned()
        .unwrap_or_default();
    declared.entry("default").or_insert(Value::Null);
    for (key, network) in &declared {
        let implied = if network["external"] == "true" {
            key.clone()
        } else {
            format!("{stack}_{key}")
        };
        if network["name"]
            .as_str()
            .or(network["external"]["name"].as_str())
            .unwrap_or(&implied)
            == name
        {
            return Ok(key.clone());
        }
    }
    if declared.values().any(has_variable) {
        return Err(Obstacle::Variable);
    }
    // The stack may have created a network of its own under that key.
    let key = if declared.contains_key(name) {
        format!("external-{name}")
    } else {
        name.to_owned()
    };
    // `name` needs version 3.5.
    let network = if key == name {
        json!({"external": true})
    } else {
        json!({"external": true, "name": name})
    };
    document.set(&below(&path, &key), &network)?;
    Ok(key)
}
