//! The fields that facts have, from their JSON Schema.

use super::values::{self, CelValue};
use cel::common::types::CelNull;
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::{LazyLock, OnceLock};
use swarm_facts::FACT_KEYWORD;
use swarm_facts::only;

static SCHEMA: LazyLock<Value> = LazyLock::new(swarm_facts::schema);

/// How many references in a row are followed. Real chains are short; the limit keeps a cycle from being endless.
const MAX_REFERENCES: usize = 16;

/// The JSON Schema of the facts, as `schema facts` prints it.
pub fn facts_schema() -> String {
    format!("{:#}\n", *SCHEMA)
}

/// The type of a value in an expression.
#[derive(Clone, Copy, Debug)]
pub(super) enum Shape {
    /// The type is unknown.
    Any,
    /// A value with this schema.
    Of(&'static Value),
    /// A list of values with this schema.
    ListOf(&'static Value),
}

/// The fields of a value.
pub(super) enum Fields {
    /// Any field may exist.
    Any,
    Known(BTreeMap<&'static str, &'static Value>),
    /// A text or a number has no fields.
    None,
}

impl Shape {
    /// A definition of the schema, such as `Host`.
    pub(super) fn named(name: &str) -> Self {
        SCHEMA
            .pointer(&format!("/$defs/{name}"))
            .map_or(Self::Any, Self::Of)
    }

    /// A fact about the swarm, such as `nodes`.
    pub(super) fn root(name: &str) -> Self {
        SCHEMA
            .pointer(&format!("/properties/{name}"))
            .map_or(Self::Any, Self::Of)
    }

    /// The shape of the elements of a list or a map. If the schema does not describe them, the shape stays the same.
    pub(super) fn element(self) -> Self {
        match self {
            Self::ListOf(schema) => Self::Of(schema),
            Self::Of(schema) => {
                let schema = resolve_schema(schema);
                let element = schema
                    .get("items")
                    .or_else(|| schema.get("additionalProperties"));
                element.map_or(self, Self::Of)
            }
            Self::Any => Self::Any,
        }
    }

    pub(super) fn is_list(self) -> bool {
        match self {
            Self::Any => false,
            Self::ListOf(_) => true,
            Self::Of(schema) => resolve_schema(schema).get("items").is_some(),
        }
    }

    /// A list of such values.
    pub(super) fn list(self) -> Self {
        match self {
            Self::Of(schema) => Self::ListOf(schema),
            Self::Any | Self::ListOf(_) => Self::Any,
        }
    }

    pub(super) fn fields(self) -> Fields {
        match self {
            Self::Any => Fields::Any,
            Self::ListOf(_) => Fields::None,
            Self::Of(schema) => fields(resolve_schema(schema)),
        }
    }

    /// Whether the value is a fact, which a run may have failed to collect.
    pub(super) fn is_fact(self) -> bool {
        matches!(self, Self::Of(schema) if schema.get(FACT_KEYWORD).is_some())
    }
}

/// The schema without references, and without the null of an optional value.
pub(super) fn resolve_schema(schema: &'static Value) -> &'static Value {
    let mut schema = schema;
    for _ in 0..MAX_REFERENCES {
        let reference = schema
            .get("$ref")
            .and_then(Value::as_str)
            .and_then(|name| name.strip_prefix('#'));
        let next = match reference {
            Some(pointer) => SCHEMA.pointer(pointer),
            None => unwrap_optional(schema),
        };
        let Some(next) = next else { break };
        schema = next;
    }
    schema
}

/// Returns `T` for a schema that means "`T` or null".
fn unwrap_optional(schema: &'static Value) -> Option<&'static Value> {
    let alternatives = schema.get("anyOf")?.as_array()?;
    let values = alternatives
        .iter()
        .filter(|alternative| alternative["type"] != "null");
    only(values)
}

fn fields(schema: &'static Value) -> Fields {
    let mut known: BTreeMap<_, _> = properties(schema).collect();
    let alternatives = ["oneOf", "anyOf"]
        .into_iter()
        .filter_map(|key| schema.get(key)?.as_array())
        .flatten();
    for alternative in alternatives {
        match fields(resolve_schema(alternative)) {
            Fields::Known(more) => known.extend(more),
            Fields::Any => return Fields::Any,
            Fields::None => {}
        }
    }

    // The schemas `true` and `{}` accept any value.
    let is_unconstrained = schema.as_object().is_none_or(serde_json::Map::is_empty);
    if !known.is_empty() {
        Fields::Known(known)
    } else if allows_type(schema, "object") || is_unconstrained {
        Fields::Any
    } else {
        Fields::None
    }
}

fn properties(schema: &Value) -> impl Iterator<Item = (&str, &Value)> {
    let properties = schema.get("properties").and_then(Value::as_object);
    properties
        .into_iter()
        .flatten()
        .map(|(name, schema)| (name.as_str(), schema))
}

fn allows_type(schema: &Value, name: &str) -> bool {
    match &schema["type"] {
        Value::Array(types) => types.iter().any(|allowed| allowed == name),
        single => single == name,
    }
}

/// A schema that caches its resolved fields and elements, because a fact may have thousands of elements to convert.
pub(super) struct CachedSchema {
    schema: &'static Value,
    fields: OnceLock<BTreeMap<&'static str, CachedSchema>>,
    element: OnceLock<Option<Box<CachedSchema>>>,
}

/// The facts about the swarm.
static SWARM: LazyLock<CachedSchema> = LazyLock::new(|| CachedSchema::of(&SCHEMA));
/// The facts of a host.
static HOST: LazyLock<CachedSchema> =
    LazyLock::new(|| CachedSchema::of(SCHEMA.pointer("/$defs/Host").unwrap_or(&SCHEMA)));

impl CachedSchema {
    fn of(schema: &'static Value) -> Self {
        Self {
            schema: resolve_schema(schema),
            fields: OnceLock::new(),
            element: OnceLock::new(),
        }
    }

    /// The schema of a fact about the swarm, such as `nodes`.
    pub(super) fn of_swarm(fact: &str) -> Option<&'static Self> {
        SWARM.fields().get(fact)
    }

    /// The schema of a fact of a host, such as `memory`.
    pub(super) fn of_host(fact: &str) -> Option<&'static Self> {
        HOST.fields().get(fact)
    }

    /// The fields of an object.
    pub(super) fn fields(&self) -> &BTreeMap<&'static str, Self> {
        self.fields.get_or_init(|| {
            properties(self.schema)
                .map(|(name, schema)| (name, Self::of(schema)))
                .collect()
        })
    }

    /// The schema of the elements of a list, or of the values of a map.
    pub(super) fn element(&self) -> Option<&Self> {
        self.element
            .get_or_init(|| self.resolve_element())
            .as_deref()
    }

    fn resolve_element(&self) -> Option<Box<Self>> {
        // `additionalProperties` may also be a boolean, which does not describe the values.
        let map_values = self
            .schema
            .get("additionalProperties")
            .filter(|values| values.is_object());
        let schema = self.schema.get("items").or(map_values)?;
        Some(Box::new(Self::of(schema)))
    }

    /// The value of a field that is left out: an empty list, an empty text or null.
    pub(super) fn absent(&self) -> CelValue {
        match self.schema.get("type").and_then(Value::as_str) {
            Some("array") => values::list(Vec::new()),
            Some("string") => values::string(String::new()),
            _ => Box::new(CelNull),
        }
    }
}
