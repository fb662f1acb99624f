//! Converts the values that the table of keys describes.

use super::super::scalar::{integer, is_bool, is_number};
use super::super::service::{command_words, string_or_list};
use super::super::values::{is_true, parse_nanoseconds, parse_ports, parse_size};
use super::super::yaml::{Style, Yaml, YamlValue};
use crate::workload::keys::{Form, Row};
use serde_json::{Value, json};
use std::collections::BTreeMap;

pub(super) fn write_rows(yaml: &Yaml, rows: &[Row], spec: &mut Value) {
    for row in rows {
        let written = row.key.split('.').try_fold(yaml, Yaml::get);
        if let Some(written) = written.filter(|written| !written.is_null()) {
            let place = row
                .place
                .split('/')
                .fold(&mut *spec, |value, key| &mut value[key]);
            *place = convert(row.form, written);
        }
    }
}

fn convert(form: Form, yaml: &Yaml) -> Value {
    let text = yaml.text().unwrap_or_default();
    let each = |convert: fn(&Yaml) -> Value| yaml.items().iter().map(convert).collect();
    match form {
        Form::Text | Form::Isolation => text.into(),
        Form::Number | Form::Count => number(yaml).into(),
        Form::Ratio => text.parse::<f64>().ok().into(),
        Form::Flag | Form::Choice => is_true(text).into(),
        Form::Duration | Form::Delay => parse_nanoseconds(text).into(),
        Form::Bytes => parse_size(text).into(),
        Form::Cpus => text
            .parse::<f64>()
            .ok()
            .map(|cpus| (cpus * 1e9).round() as i64)
            .into(),
        Form::List => texts(yaml).into(),
        Form::Words => command_words(yaml).into(),
        Form::Test if yaml.text().is_some() => json!(["CMD-SHELL", text]),
        Form::Test => texts(yaml).into(),
        Form::Pairs => pairs(yaml)
            .into_iter()
            .map(|(name, value)| (name, value.unwrap_or_default()))
            .collect(),
        Form::Hosts => hosts(yaml).into(),
        Form::Ulimits => yaml
            .entries()
            .iter()
            .map(|(name, _, limit)| ulimit(name, limit))
            .collect(),
        Form::Ports => ports(yaml),
        Form::Preferences => {
            each(|it| json!({"Spread": {"SpreadDescriptor": it.text_of("spread")}}))
        }
        Form::Generic => each(|it| {
            let of = |key| it.get_path(&["discrete_resource_spec", key]);
            json!({"DiscreteResourceSpec": {"Kind": of("kind").and_then(Yaml::text), "Value": of("value").and_then(number)}})
        }),
    }
}

pub(super) fn texts(yaml: &Yaml) -> Vec<String> {
    let items = string_or_list(yaml).into_iter();
    items.map(|item| item.value).collect()
}

/// A number from a variable is always decimal.
pub(super) fn number(yaml: &Yaml) -> Option<i64> {
    match &yaml.kind {
        YamlValue::Scalar(text, Style::Plain) => integer(text)?.try_into().ok(),
        _ => yaml.text()?.parse().ok(),
    }
}

/// A scalar as Go prints it after YAML has given it a type, so that `1.0` becomes `1`.
fn printed(yaml: &Yaml) -> Option<String> {
    let text = yaml.text()?;
    Some(match &yaml.kind {
        YamlValue::Scalar(_, Style::Plain) if is_bool(text) => text.to_ascii_lowercase(),
        YamlValue::Scalar(_, Style::Plain) if is_number(text) => match integer(text) {
            Some(integer) => integer.to_string(),
            None => text.parse::<f64>().ok()?.to_string(),
        },
        _ => text.to_owned(),
    })
}

/// A mapping, or a list of `NAME=value`. A name may stand alone.
pub(super) fn pairs(yaml: &Yaml) -> BTreeMap<String, Option<String>> {
    let mapped = yaml.entries().iter();
    let mapped = mapped.map(|(name, _, value)| (name.clone(), printed(value)));
    let listed = yaml.items().iter().filter_map(Yaml::text).map(split_pair);
    mapped.chain(listed).collect()
}

pub(super) fn split_pair(entry: &str) -> (String, Option<String>) {
    match entry.split_once('=') {
        Some((name, value)) => (name.to_owned(), Some(value.to_owned())),
        None => (entry.to_owned(), None),
    }
}

fn hosts(yaml: &Yaml) -> Vec<String> {
    let mapped = yaml.entries().iter();
    let mut mapped = Vec::from_iter(
        mapped.filter_map(|(name, _, addr)| Some(format!("{name}:{}", addr.text()?))),
    );
    mapped.sort();

    let listed = yaml.items().iter().filter_map(Yaml::text);
    let entries = mapped.iter().map(String::as_str).chain(listed);
    entries
        .filter_map(|entry| entry.split_once('=').or(entry.split_once(':')))
        .map(|(name, addr)| format!("{} {name}", addr.trim_matches(['[', ']'])))
        .collect()
}

fn ulimit(name: &str, limit: &Yaml) -> Value {
    let [soft, hard] = ["soft", "hard"].map(|key| number(limit.get(key).unwrap_or(limit)));
    json!({"Name": name, "Soft": soft, "Hard": hard})
}

fn ports(yaml: &Yaml) -> Value {
    let ports = yaml.items().iter().flat_map(parse_ports);
    ports
        .map(|port| {
            let port = port.value;
            json!({
                "Protocol": port.protocol.map_or("sctp".to_owned(), |it| it.to_string()),
                "TargetPort": port.target,
                "PublishedPort": port.published,
                "PublishMode": if port.ingress { "ingress" } else { "host" },
            })
        })
        .collect()
}
