//! Detects comparisons with a constant that can never be equal, according to the schema of the facts.

use super::expression::{Path, Step};
use super::schema::{Shape, resolve_schema};
use cel::common::ast::LiteralValue;
use serde_json::Value;

/// Says why the field can never equal the constant, as a phrase that follows the field's name.
pub(super) fn reason(path: &Path, shape: Shape, constant: &LiteralValue) -> Option<String> {
    let Shape::Of(unresolved) = shape else {
        return None;
    };
    let schema = resolve_schema(unresolved);

    if let LiteralValue::String(text) = constant
        && let Some(choices) = choices(schema)
    {
        if choices.contains(&text.inner()) {
            return None;
        }
        return Some(format!("is one of {}", choices.join(", ")));
    }

    // The docker command prints the values of these fields with a capital (`Running`), but the API does not (`running`).
    if let LiteralValue::String(text) = constant
        && let [Step::Field(field)] = &path.steps[..]
        && ["state", "desired", "availability"].contains(&field.as_str())
        && text.inner().contains(char::is_uppercase)
    {
        return Some("is a word in lower case".to_owned());
    }
    describe_type_mismatch(unresolved, constant)
}

fn describe_type_mismatch(unresolved: &'static Value, constant: &LiteralValue) -> Option<String> {
    let schema = resolve_schema(unresolved);
    // The schema of an optional value is either `anyOf: [T, null]` or `type: [T, "null"]`.
    let is_optional = unresolved.get("anyOf").is_some() || schema["type"].is_array();
    let kind = schema["type"]
        .as_str()
        .or_else(|| schema["type"][0].as_str())?;

    let reason = match (kind, constant) {
        ("array", LiteralValue::Null) if !is_optional => "is a list; compare its size() with 0",
        ("string", LiteralValue::Null) if !is_optional => {
            "is a text; compare it with \"\", or test a key with `in`"
        }
        // These comparisons can be true.
        (_, LiteralValue::Null)
        | ("string", LiteralValue::String(_))
        | ("boolean", LiteralValue::Boolean(_))
        | (
            "integer" | "number",
            LiteralValue::Int(_) | LiteralValue::UInt(_) | LiteralValue::Double(_),
        ) => {
            return None;
        }
        ("array", _) => "is a list",
        ("string", _) => "is a text; put the value in quotes",
        ("boolean", _) => "is true or false, without quotes",
        ("integer" | "number", _) => "is a number, without quotes",
        _ => return None,
    };
    Some(reason.to_owned())
}

/// The allowed values, if the schema is an enumeration.
fn choices(schema: &Value) -> Option<Vec<&str>> {
    if let Some(alternatives) = schema["oneOf"].as_array() {
        let mut words = Vec::new();
        for alternative in alternatives {
            words.extend(choices(alternative)?);
        }
        return Some(words);
    }

    // An open enumeration also accepts the words of a future engine, but a rule is unlikely to mean those.
    if let Some(alternatives) = schema["anyOf"].as_array() {
        return alternatives
            .iter()
            .filter_map(choices)
            .reduce(|known, more| [known, more].concat());
    }

    match schema["enum"].as_array() {
        Some(words) => words.iter().map(Value::as_str).collect(),
        None => Some(vec![schema["const"].as_str()?]),
    }
}
