//! Writes the changes of a service into its stack file, in the forms that the file already uses.

mod document;
mod networks;
mod origin;
mod ports;
mod syntax;

pub use origin::Origin;

use crate::api::{items, text};
use crate::spec::diff::{Form, ServiceDiff, Setting};
use document::{Document, as_parsed, format_block, has_variable, put};
use networks::set_networks;
use ports::set_ports;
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

/// Applies all changes in `diff` to the text of a stack file.
///
/// # Errors
/// If one of them cannot be made without changing anything else.
pub fn apply_diff(file: &str, diff: &ServiceDiff, stack: &str) -> Edited<String> {
    let mut document = Document::parse(file.to_owned())?;
    let name = short_name(&diff.service, stack);
    let service = ["services", name].map(str::to_owned);
    let image = document.get(&child_path(&service, "image"));
    if !image.is_some_and(|image| may_be_image_of(image, diff)) {
        return Err(Obstacle::NoService(name.to_owned()));
    }

    for setting in &diff.settings {
        write_setting(&mut document, &service, setting, stack)?;
    }
    ensure_still_valid(file, &document.text)?;
    Ok(document.text)
}

/// Whether the file names the service's old or new image. An image such as `${IMAGE}` could be either.
fn may_be_image_of(written: &Value, diff: &ServiceDiff) -> bool {
    let name = base_name(text(written));
    has_variable(written) || diff.images.iter().any(|image| base_name(image) == name)
}

fn write_setting(
    document: &mut Document,
    service: &[String],
    setting: &Setting,
    stack: &str,
) -> Edited {
    match setting.form {
        Form::Secret => return Err(Obstacle::Secret),
        Form::Engine => return Err(Obstacle::Layout),
        Form::StackFile => {}
    }

    let path = [service, &setting.key].concat();
    let keys: Vec<&str> = setting.key.iter().map(String::as_str).collect();
    match &keys[..] {
        ["environment" | "labels", name] | ["deploy", "labels", name] => {
            let has_env_file = keys[0] == "environment"
                && document.get(&child_path(service, "env_file")).is_some();
            let parent = &path[..path.len() - 1];
            set_pair(document, parent, name, setting, has_env_file)
        }
        ["ports"] => set_ports(document, &path, setting),
        ["networks"] => set_networks(document, &path, setting, stack),
        ["extra_hosts"] | [.., "constraints"] => {
            set_members(document, &path, &setting.old, &setting.new)
        }
        ["hostname" | "user"] | ["deploy", "replicas" | "endpoint_mode"] => {
            ensure_same_value(document.get(&path), setting)?;
            set_value(document, &path, setting)
        }
        // Sizes, times and images can be written in several ways, so their old values are not compared.
        _ => set_value(document, &path, setting),
    }
}

/// Fails if docker, or a reader of JSON, would refuse something that it did not refuse before.
fn ensure_still_valid(before: &str, after: &str) -> Edited {
    let is_json = |text| serde_json::from_str::<Value>(text).is_ok();
    if is_json(before) && !is_json(after) {
        return Err(Obstacle::Layout);
    }

    let earlier_refusals = refusals(before);
    match refusals(after)
        .into_iter()
        .find(|why| !earlier_refusals.contains(why))
    {
        Some(why) => Err(Obstacle::Refused(why)),
        None => Ok(()),
    }
}

/// Fails if the file has neither the old nor the new value. The service was then not deployed from this file alone.
/// A missing value, or one with a shell variable, cannot be compared and passes.
fn ensure_same_value(written: Option<&Value>, Setting { old, new, .. }: &Setting) -> Edited {
    if let Some(written) = written
        && !has_variable(written)
        && *written != as_parsed(old)
        && *written != as_parsed(new)
    {
        Err(Obstacle::Differs)
    } else {
        Ok(())
    }
}

/// The value of a name in a mapping, or in a list of `NAME=value`. In a list, the last entry wins.
fn pair_value(pairs: &Value, name: &str) -> Option<Value> {
    let listed = items(pairs)
        .filter_map(|pair| text(pair).strip_prefix(name)?.strip_prefix('='))
        .last();
    listed.map(Value::from).or_else(|| pairs.get(name).cloned())
}

/// The YAML to merge into the file by hand.
pub(crate) fn snippet(diff: &ServiceDiff, stack: &str) -> Vec<String> {
    let mut service = json!({});
    let mut comments = Vec::new();
    for setting in &diff.settings {
        let Setting { key, new, form, .. } = setting;
        if *form == Form::Engine {
            comments.push(format!("  # {setting}"));
        } else if new.is_null() {
            comments.push(format!("  # remove {}", key.join(".")));
        } else if key == &["networks"] {
            comments.extend(external_network_comments(setting, stack));
            let names = items(new).map(|name| short_name(text(name), stack));
            put(&mut service, key, &names.collect());
        } else {
            put(&mut service, key, new);
        }
    }

    let mut lines = vec![format!("{}:", short_name(&diff.service, stack))];
    lines.extend(
        format_block(&service)
            .iter()
            .map(|line| format!("  {line}")),
    );
    lines.extend(comments);
    lines
}

/// A reminder for each added network that does not belong to the stack.
fn external_network_comments(setting: &Setting, stack: &str) -> Vec<String> {
    difference(&setting.new, &setting.old)
        .map(text)
        .filter(|name| lacks_stack_prefix(name, stack))
        .map(|name| format!("  # declare the network {name} with external: true"))
        .collect()
}

fn lacks_stack_prefix(name: &str, stack: &str) -> bool {
    short_name(name, stack) == name
}

/// The items of `list` that are not in `other`.
fn difference<'a>(list: &'a Value, other: &'a Value) -> impl Iterator<Item = &'a Value> {
    items(list).filter(move |item| items(other).all(|known| known != *item))
}

/// Strips the prefix that `docker stack deploy` adds to a name.
fn short_name<'a>(name: &'a str, stack: &str) -> &'a str {
    name.strip_prefix(stack)
        .and_then(|rest| rest.strip_prefix('_'))
        .unwrap_or(name)
}

fn child_path(path: &[String], key: impl ToString) -> Vec<String> {
    [path, &[key.to_string()]].concat()
}

/// Sets a value. In a list of words, only the words that differ are rewritten.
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
    // The words are edited by index, so the file must have as many as the running service.
    if written.len() != old.len() {
        return Err(Obstacle::Differs);
    }

    for (index, word) in new.iter().enumerate() {
        if old.get(index) != Some(word) {
            document.set(&child_path(path, index), word)?;
        }
    }
    // Setting `Null` removes a word. Going backwards keeps the remaining indexes valid.
    for index in (new.len()..old.len()).rev() {
        document.set(&child_path(path, index), &Value::Null)?;
    }
    Ok(())
}

/// Sets `NAME: value` in a mapping, or `NAME=value` in a list.
fn set_pair(
    document: &mut Document,
    path: &[String],
    name: &str,
    setting: &Setting,
    has_env_file: bool,
) -> Edited {
    let pairs = document.get(path).cloned().unwrap_or_default();
    // If `pairs` is a mapping, there are no list entries.
    let list_entries: Vec<_> = items(&pairs)
        .enumerate()
        .filter(|(_, pair)| text(pair).split('=').next() == Some(name))
        .collect();

    // A name without a value, as in `NAME:` or `- NAME`, takes its value from the shell.
    let is_from_shell = pairs.get(name).is_some_and(Value::is_null)
        || list_entries.iter().any(|(_, pair)| **pair == name);
    let is_in_file = !list_entries.is_empty() || pairs.get(name).is_some();
    let is_in_running_service = !setting.old.is_null();
    let is_from_env_file = has_env_file && is_in_running_service && !is_in_file;
    if is_from_shell || is_from_env_file {
        return Err(Obstacle::Variable);
    }
    ensure_same_value(pair_value(&pairs, name).as_ref(), setting)?;

    let Some(list) = pairs.as_array() else {
        return document.set(&child_path(path, name), &setting.new);
    };
    let pair = match setting.new.as_str() {
        Some(value) => Value::from(format!("{name}={value}")),
        // Setting `Null` removes the entry.
        None => Value::Null,
    };
    if list_entries.is_empty() {
        return document.set(&child_path(path, list.len()), &pair);
    }
    // Going backwards keeps the remaining indexes valid if entries are removed.
    for (index, _) in list_entries.iter().rev() {
        document.set(&child_path(path, index), &pair)?;
    }
    Ok(())
}

/// Adds and removes items of a list whose order means nothing.
fn set_members(document: &mut Document, path: &[String], old: &Value, new: &Value) -> Edited {
    let written = match document.get(path).cloned().unwrap_or_default() {
        Value::Null => return document.set(path, new),
        Value::Array(list) => list,
        _ => return Err(Obstacle::Layout),
    };

    let removed: Vec<Value> = difference(old, new).map(as_parsed).collect();
    // An item that is to be removed, but is not in the file, either comes from a variable or was deployed from elsewhere.
    if removed.iter().any(|item| !written.contains(item)) {
        return Err(if written.iter().any(has_variable) {
            Obstacle::Variable
        } else {
            Obstacle::Differs
        });
    }

    // A new item takes the place of a removed one, and so keeps its comment. Further items are appended.
    let added = difference(new, old).filter(|item| !written.contains(&as_parsed(item)));
    let mut freed = (0..written.len()).filter(|index| removed.contains(&written[*index]));
    let free_indexes = freed.by_ref().chain(written.len()..);
    for (item, index) in added.zip(free_indexes) {
        document.set(&child_path(path, index), item)?;
    }

    // Delete the removed items that no new one has replaced.
    for index in freed.rev() {
        document.set(&child_path(path, index), &Value::Null)?;
    }
    Ok(())
}
