//! Random typing errors in variables, labels and configs.

use super::{Change, Kind};
use crate::generated::parts::Random;
use crate::generated::site::layout::Layout;
use crate::generated::site::setup::Setup;
use serde_json::{Value, json};

/// The text with another number, or with a typing error in a word.
pub(super) fn mistyped(text: &str, random: &mut Random) -> String {
    let words: Vec<&str> = text
        .split(|char: char| !char.is_ascii_alphanumeric())
        .filter(|word| !word.is_empty())
        .collect();
    let word = *random.pick(&words);
    let wrong = match word.parse::<u64>() {
        Ok(number) => random
            .pick(&[number + 1, number + 80, (number / 100).max(1)])
            .to_string(),
        Err(_) => random
            .pick(&[format!("{word}s"), word[..word.len() - 1].to_owned()])
            .clone(),
    };
    text.replacen(word, &wrong, 1)
}

/// Removes a variable or a label, or mistypes its name or its value.
fn entry(kind: Kind, entries: &mut Value, random: &mut Random) -> Change {
    let names: Vec<String> = entries
        .as_object()
        .into_iter()
        .flatten()
        .map(|(name, _)| name.clone())
        .collect();
    let name = random.pick(&names);
    let value = entries
        .as_object_mut()
        .and_then(|entries| entries.remove(name))
        .unwrap_or_default();
    let value = value.as_str().unwrap_or_default();
    let (new_name, new_value) = match random.pick(&[0, 1, 2, 2]) {
        0 => return Change::new(kind, "api", format!("{name} is removed"), &[name]),
        1 => (mistyped(name, random), value.to_owned()),
        _ => (name.clone(), mistyped(value, random)),
    };
    entries[&new_name] = json!(new_value);
    Change::new(
        kind,
        "api",
        format!("{name}={value} becomes {new_name}={new_value}"),
        &[name, &new_name],
    )
}

pub(super) fn label(setup: &mut Setup, random: &mut Random) -> Option<Change> {
    (setup.layout() == Layout::Traefik).then(|| {
        entry(
            Kind::Route,
            &mut setup.services["api"]["deploy"]["labels"],
            random,
        )
    })
}

pub(super) fn variable(setup: &mut Setup, random: &mut Random) -> Option<Change> {
    let cache = format!("//{}:6379/", setup.layout().host("cache"));
    let variables = &mut setup.services["api"]["environment"];
    let before = variables.clone();
    let mut change = entry(Kind::Application, variables, random);
    let has_new_value = |name: &str| {
        variables
            .get(name)
            .is_some_and(|value| *value != before[name])
    };
    let has_other_cache = variables
        .get("REDIS_URL")
        .and_then(Value::as_str)
        .is_some_and(|url| !url.contains(&cache));
    if variables.get("PORT") != before.get("PORT") {
        change.kind = Kind::Port;
    } else if has_new_value("DB_HOST") || has_new_value("DB_PORT") || has_other_cache {
        change.kind = Kind::Connection;
    }
    Some(change)
}

/// Removes a line with one setting, or mistypes its value.
pub(super) fn config_line(setup: &mut Setup, random: &mut Random) -> Option<Change> {
    let part = *random.pick(&["api", "cache"]);
    let (_, text) = setup.configs.get_mut(part)?;
    let lines = text
        .lines()
        .map(str::trim)
        .zip(1..)
        .filter(|(line, _)| !line.contains('}'));
    let settings: Vec<_> = lines
        .filter_map(|(line, number)| Some((line.split_once(' ')?, number)))
        .filter(|((_, value), _)| *value != "{")
        .collect();
    let ((key, value), number) = *random.pick(&settings);
    let old = format!("{key} {value}");
    let is_removed = *random.pick(&[true, false, false]) && !value.ends_with('{');
    let new = if is_removed {
        String::new()
    } else {
        format!("{key} {}", mistyped(value, random))
    };
    let words = [key.trim_matches(['"', ':']), &format!("line {number}")];
    let kind = if key == "port" {
        Kind::Port
    } else {
        Kind::Application
    };
    let change = Change::new(kind, part, format!("`{old}` becomes `{new}`"), &words);
    *text = text.replacen(&old, &new, 1);
    Some(change)
}
