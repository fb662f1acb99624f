//! Comparisons with a constant whose result the schema of the facts already gives.

use super::expression::{Path, Step};
use super::schema::{Shape, resolved};
use cel::common::ast::LiteralValue;
use serde_json::Value;

/// Why no value of this shape equals the constant, as it follows the name of the field.
pub(super) fn reason(path: &Path, shape: Shape, constant: &LiteralValue) -> Option<String> {
    let Shape::Of(written) = shape else {
        return None;
    };
    let schema = resolved(written);
    if let (LiteralValue::String(text), Some(choices)) = (constant, choices(schema)) {
        return (!choices.contains(&text.inner()))
            .then(|| format!("is one of {}", choices.join(", ")));
    }
    // The docker command prints these words with a capital, and the API does not.
    if let (LiteralValue::String(text), [Step::Field(field)]) = (constant, &path.steps[..])
        && ["state", "desired", "availability"].contains(&field.as_str())
        && text.inner().contains(char::is_uppercase)
    {
        return Some("is a word in lower case".to_owned());
    }
    let is_optional = written.get("anyOf").is_some() || schema["type"].is_array();
    let kind = schema["type"]
        .as_str()
        .or_else(|| schema["type"][0].as_str())?;
    let reason = match (kind, constant) {
        ("array", LiteralValue::Null) if !is_optional => "is a list; compare its size() with 0",
        ("string", LiteralValue::Null) if !is_optional => {
            "is a text; compare it with \"\", or test a key with `in`"
        }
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

/// The words of an enumeration.
fn choices(schema: &Value) -> Option<Vec<&str>> {
    if let Some(alternatives) = schema["oneOf"].as_array() {
        return Some(
            alternatives
                .iter()
                .map(choices)
                .collect::<Option<Vec<_>>>()?
                .concat(),
        );
    }
    // An open one also takes words of a future engine, which a rule is unlikely to mean.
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
