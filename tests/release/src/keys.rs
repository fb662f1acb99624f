//! The keys of JSON documents and schemas as paths, such as `.findings[].check`.

use crate::Interface;
use serde_json::Value;

/// Adds each key of a document that has a value, with the type of the value.
pub(crate) fn of_document(path: &str, value: &Value, lines: &mut Interface) {
    let kind = match value {
        Value::Null => return,
        Value::Bool(_) => "boolean",
        Value::Number(_) => "number",
        Value::String(_) => "string",
        Value::Array(items) => {
            items
                .iter()
                .for_each(|item| of_document(&format!("{path}[]"), item, lines));
            "array"
        }
        Value::Object(keys) => {
            keys.iter()
                .for_each(|(key, value)| of_document(&format!("{path}.{key}"), value, lines));
            "object"
        }
    };
    lines.insert(format!("{path} {kind}"));
}

/// Adds each key that a schema allows, and the values of those that have a fixed list.
pub(crate) fn of_schema(path: &str, schema: &Value, lines: &mut Interface) {
    Schema {
        root: schema,
        entered: Vec::new(),
        lines,
    }
    .walk(path, schema);
}

struct Schema<'a> {
    root: &'a Value,
    /// The references on the way here; a definition may contain itself.
    entered: Vec<&'a str>,
    lines: &'a mut Interface,
}

impl<'a> Schema<'a> {
    fn walk(&mut self, path: &str, schema: &'a Value) {
        let list = |key: &str| schema[key].as_array().into_iter().flatten();
        for value in list("enum")
            .chain(schema.get("const"))
            .filter_map(Value::as_str)
        {
            self.lines.insert(format!("{path} = {value}"));
        }
        for (key, below) in schema["properties"].as_object().into_iter().flatten() {
            let path = format!("{path}.{key}");
            self.walk(&path, below);
            self.lines.insert(path);
        }
        for key in ["items", "additionalProperties"] {
            if let Some(below) = schema.get(key) {
                self.walk(&format!("{path}[]"), below);
            }
        }
        for variant in ["allOf", "anyOf", "oneOf"].into_iter().flat_map(list) {
            self.walk(path, variant);
        }
        if let Some(reference) = schema["$ref"]
            .as_str()
            .filter(|reference| !self.entered.contains(reference))
            && let Some(definition) = self.root.pointer(reference.trim_start_matches('#'))
        {
            self.entered.push(reference);
            self.walk(path, definition);
            self.entered.pop();
        }
    }
}
