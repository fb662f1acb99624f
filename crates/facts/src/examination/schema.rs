//! The JSON Schema of the facts.

use crate::{FACT_KEYWORD, Fact, Snapshot};
use schemars::{JsonSchema, Schema, SchemaGenerator};
use std::borrow::Cow;

/// The JSON Schema of the facts that rules read: a [`Snapshot`] without what only a preflight collects.
pub fn schema() -> serde_json::Value {
    schemars::schema_for!(Snapshot).to_value()
}

/// The schema of the value, marked with [`FACT_KEYWORD`].
impl<T: JsonSchema> JsonSchema for Fact<T> {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        T::schema_name()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let mut schema = generator.subschema_for::<T>();
        schema.insert(FACT_KEYWORD.to_owned(), true.into());
        schema
    }
}
