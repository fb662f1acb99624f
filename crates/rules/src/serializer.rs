//! A serde serializer that turns a fact into a CEL value. It skips the fields that a rule does not read, because a swarm may have
//! thousands of tasks.

use super::schema::CachedSchema;
use super::values::{self, CelValue};
use cel::common::types::{CelBool, CelDouble, CelMapKey, CelNull, CelString};
use serde::ser::{self, Impossible, Serialize, SerializeMap, SerializeSeq, SerializeStruct};
use std::collections::{BTreeSet, HashMap};
use std::fmt;

#[derive(Clone, Copy)]
pub(super) struct Serializer<'a> {
    /// If the schema is known, omitted fields get an empty value, so that an expression can read every field.
    pub(super) schema: Option<&'a CachedSchema>,
    /// The fields to keep in the elements of a list. `None` keeps all.
    pub(super) fields: Option<&'a BTreeSet<String>>,
    /// Whether the value is an element of that list.
    pub(super) is_element: bool,
}

impl<'a> Serializer<'a> {
    /// A serializer that keeps all fields.
    fn whole(schema: Option<&'a CachedSchema>) -> Self {
        Self {
            schema,
            fields: None,
            is_element: false,
        }
    }

    /// An enum variant with a value becomes a map with one entry.
    fn variant(name: &'static str, value: CelValue) -> CelValue {
        values::map(HashMap::from([(values::key(name), value)]))
    }
}

#[derive(Debug)]
pub(super) struct SerializeError(String);

impl fmt::Display for SerializeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for SerializeError {}

impl ser::Error for SerializeError {
    fn custom<T: fmt::Display>(what: T) -> Self {
        Self(what.to_string())
    }
}

type Serialized = Result<CelValue, SerializeError>;

/// All integers become signed, because CEL cannot mix signed and unsigned numbers in arithmetic.
macro_rules! serialize_integers {
    ($($name:ident: $kind:ty),*) => {
        $(fn $name(self, value: $kind) -> Serialized {
            Ok(values::int(value.into()))
        })*
    };
}

impl<'a> ser::Serializer for Serializer<'a> {
    type Ok = CelValue;
    type Error = SerializeError;
    type SerializeSeq = List<'a>;
    type SerializeTuple = List<'a>;
    type SerializeTupleStruct = List<'a>;
    type SerializeTupleVariant = Impossible<CelValue, SerializeError>;
    type SerializeMap = Map<'a>;
    type SerializeStruct = Map<'a>;
    type SerializeStructVariant = Variant<'a>;

    serialize_integers!(
        serialize_i8: i8, serialize_i16: i16, serialize_i32: i32, serialize_i64: i64, serialize_u8: u8, serialize_u16: u16,
        serialize_u32: u32
    );

    fn serialize_u64(self, value: u64) -> Serialized {
        match i64::try_from(value) {
            Ok(value) => Ok(values::int(value)),
            Err(_) => self.serialize_f64(value as f64),
        }
    }

    fn serialize_bool(self, value: bool) -> Serialized {
        Ok(Box::new(CelBool::from(value)))
    }

    fn serialize_f32(self, value: f32) -> Serialized {
        self.serialize_f64(value.into())
    }

    fn serialize_f64(self, value: f64) -> Serialized {
        Ok(Box::new(CelDouble::from(value)))
    }

    fn serialize_char(self, value: char) -> Serialized {
        Ok(values::string(value.to_string()))
    }

    fn serialize_str(self, value: &str) -> Serialized {
        Ok(values::string(value.to_owned()))
    }

    fn serialize_bytes(self, value: &[u8]) -> Serialized {
        value.serialize(self)
    }

    fn serialize_none(self) -> Serialized {
        self.serialize_unit()
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Serialized {
        value.serialize(self)
    }

    fn serialize_unit(self) -> Serialized {
        Ok(Box::new(CelNull))
    }

    fn serialize_unit_struct(self, _: &'static str) -> Serialized {
        self.serialize_unit()
    }

    fn serialize_unit_variant(self, _: &'static str, _: u32, variant: &'static str) -> Serialized {
        Ok(Box::new(CelString::from(variant)))
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(
        self,
        _: &'static str,
        value: &T,
    ) -> Serialized {
        value.serialize(self)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: &'static str,
        _: u32,
        variant: &'static str,
        value: &T,
    ) -> Serialized {
        Ok(Self::variant(
            variant,
            value.serialize(Serializer::whole(None))?,
        ))
    }

    fn serialize_seq(self, length: Option<usize>) -> Result<List<'a>, SerializeError> {
        let schema = self.schema.and_then(CachedSchema::element);
        let element = Serializer {
            schema,
            fields: self.fields,
            is_element: true,
        };
        Ok(List {
            element,
            elements: Vec::with_capacity(length.unwrap_or_default()),
        })
    }

    fn serialize_tuple(self, length: usize) -> Result<List<'a>, SerializeError> {
        self.serialize_seq(Some(length))
    }

    fn serialize_tuple_struct(
        self,
        _: &'static str,
        length: usize,
    ) -> Result<List<'a>, SerializeError> {
        self.serialize_seq(Some(length))
    }

    fn serialize_tuple_variant(
        self,
        _: &'static str,
        _: u32,
        _: &'static str,
        _: usize,
    ) -> Result<Self::SerializeTupleVariant, SerializeError> {
        Err(ser::Error::custom(
            "a variant with several values has no names for them",
        ))
    }

    fn serialize_map(self, length: Option<usize>) -> Result<Map<'a>, SerializeError> {
        // Only the elements of a list lose fields. A fact that is itself a map or a struct keeps all.
        let fields = if self.is_element { self.fields } else { None };
        let size = fields.map_or(length.unwrap_or_default(), BTreeSet::len);
        Ok(Map {
            schema: self.schema,
            fields,
            entries: HashMap::with_capacity(size),
            key: None,
        })
    }

    fn serialize_struct(self, _: &'static str, length: usize) -> Result<Map<'a>, SerializeError> {
        self.serialize_map(Some(length))
    }

    fn serialize_struct_variant(
        self,
        _: &'static str,
        _: u32,
        variant: &'static str,
        length: usize,
    ) -> Result<Variant<'a>, SerializeError> {
        Ok(Variant {
            name: variant,
            map: Serializer::whole(None).serialize_map(Some(length))?,
        })
    }
}

/// A list that is being written.
pub(super) struct List<'a> {
    element: Serializer<'a>,
    elements: Vec<CelValue>,
}

impl SerializeSeq for List<'_> {
    type Ok = CelValue;
    type Error = SerializeError;

    fn serialize_element<T: Serialize + ?Sized>(
        &mut self,
        value: &T,
    ) -> Result<(), SerializeError> {
        self.elements.push(value.serialize(self.element)?);
        Ok(())
    }

    fn end(self) -> Serialized {
        Ok(values::list(self.elements))
    }
}

impl ser::SerializeTuple for List<'_> {
    type Ok = CelValue;
    type Error = SerializeError;

    fn serialize_element<T: Serialize + ?Sized>(
        &mut self,
        value: &T,
    ) -> Result<(), SerializeError> {
        SerializeSeq::serialize_element(self, value)
    }

    fn end(self) -> Serialized {
        SerializeSeq::end(self)
    }
}

impl ser::SerializeTupleStruct for List<'_> {
    type Ok = CelValue;
    type Error = SerializeError;

    fn serialize_field<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), SerializeError> {
        SerializeSeq::serialize_element(self, value)
    }

    fn end(self) -> Serialized {
        SerializeSeq::end(self)
    }
}

/// A map or a struct that is being written.
pub(super) struct Map<'a> {
    schema: Option<&'a CachedSchema>,
    fields: Option<&'a BTreeSet<String>>,
    entries: HashMap<CelMapKey<'static>, CelValue>,
    /// The key whose value serde passes next.
    key: Option<String>,
}

impl Map<'_> {
    fn wants(&self, name: &str) -> bool {
        self.fields.is_none_or(|fields| fields.contains(name))
    }

    /// The schema of a struct's field, or else that of all values of a map.
    fn schema_of(&self, name: &str) -> Option<&CachedSchema> {
        let schema = self.schema?;
        schema.fields().get(name).or_else(|| schema.element())
    }
}

impl SerializeMap for Map<'_> {
    type Ok = CelValue;
    type Error = SerializeError;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Result<(), SerializeError> {
        let key = serde_json::to_value(key).map_err(ser::Error::custom)?;
        self.key = Some(key.as_str().map_or_else(|| key.to_string(), str::to_owned));
        Ok(())
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), SerializeError> {
        let name = self.key.take().unwrap_or_default();
        if self.wants(&name) {
            let value = value.serialize(Serializer::whole(self.schema_of(&name)))?;
            self.entries
                .insert(CelMapKey::String(CelString::from(name)), value);
        }
        Ok(())
    }

    fn end(mut self) -> Serialized {
        // A fact that could not be collected has only its reason, under `GAP_KEY`, so it gets no empty fields.
        let is_gap = self
            .entries
            .contains_key(&values::key(swarm_facts::GAP_KEY));
        if !is_gap && let Some(schema) = self.schema {
            for (name, field) in schema.fields() {
                if self.wants(name) {
                    self.entries
                        .entry(values::key(name))
                        .or_insert_with(|| field.absent());
                }
            }
        }
        Ok(values::map(self.entries))
    }
}

impl SerializeStruct for Map<'_> {
    type Ok = CelValue;
    type Error = SerializeError;

    fn serialize_field<T: Serialize + ?Sized>(
        &mut self,
        name: &'static str,
        value: &T,
    ) -> Result<(), SerializeError> {
        if self.wants(name) {
            let value = value.serialize(Serializer::whole(self.schema_of(name)))?;
            self.entries.insert(values::key(name), value);
        }
        Ok(())
    }

    fn end(self) -> Serialized {
        SerializeMap::end(self)
    }
}

/// A variant with fields that is being written.
pub(super) struct Variant<'a> {
    name: &'static str,
    map: Map<'a>,
}

impl ser::SerializeStructVariant for Variant<'_> {
    type Ok = CelValue;
    type Error = SerializeError;

    fn serialize_field<T: Serialize + ?Sized>(
        &mut self,
        name: &'static str,
        value: &T,
    ) -> Result<(), SerializeError> {
        SerializeStruct::serialize_field(&mut self.map, name, value)
    }

    fn end(self) -> Serialized {
        Ok(Serializer::variant(self.name, SerializeMap::end(self.map)?))
    }
}
