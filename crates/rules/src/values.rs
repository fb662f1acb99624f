//! Facts as values of an expression. The evaluator copies a value for each step of a loop and for each subject, so lists and
//! maps are shared between their copies.

use cel::ExecutionError;
use cel::common::traits::{Adder, Container, Indexer, Iterable, Sizer, Zeroer};
use cel::common::types::{CelInt, CelList, CelMap, CelMapKey, CelString, Type};
use cel::common::value::{Builtin, BuiltinRef, CowVal, Val};
use std::collections::HashMap;
use std::sync::Arc;

/// A fact or a part of it.
pub(super) type CelValue = Box<dyn Val>;

/// A list or a map that its copies share.
#[derive(Clone, Debug)]
struct Shared<T>(Arc<T>);

impl<T: Val + Indexer + Clone + 'static> Val for Shared<T> {
    fn get_type(&self) -> &Type {
        self.0.get_type()
    }

    fn cel_type() -> &'static Type {
        T::cel_type()
    }

    fn as_adder<'b, 'v>(&'b self) -> Option<&'b (dyn Adder + 'v)> {
        self.0.as_adder()
    }

    fn as_container(&self) -> Option<&dyn Container> {
        self.0.as_container()
    }

    fn as_indexer<'b, 'v>(&'b self) -> Option<&'b (dyn Indexer + 'v)> {
        self.0.as_indexer()
    }

    fn into_indexer<'v>(self: Box<Self>) -> Option<Box<dyn Indexer + 'v>> {
        Some(self)
    }

    fn as_iterable<'b, 'v>(&'b self) -> Option<&'b (dyn Iterable + 'v)> {
        self.0.as_iterable()
    }

    fn as_sizer(&self) -> Option<&dyn Sizer> {
        self.0.as_sizer()
    }

    fn as_zeroer(&self) -> Option<&dyn Zeroer> {
        self.0.as_zeroer()
    }

    fn equals(&self, other: &dyn Val) -> bool {
        self.0.equals(other)
    }

    fn clone_as_boxed<'v>(&self) -> Box<dyn Val + 'v> {
        Box::new(self.clone())
    }

    fn as_builtin<'b, 'v>(&'b self) -> BuiltinRef<'b, 'v> {
        self.0.as_builtin()
    }

    fn into_builtin<'v>(self: Box<Self>) -> Option<Builtin<'v>> {
        Box::new(Arc::unwrap_or_clone(self.0)).into_builtin()
    }
}

impl<T: Indexer + 'static> Indexer for Shared<T> {
    fn get<'b, 'v>(&'b self, index: &dyn Val) -> Result<CowVal<'b, 'v>, ExecutionError> {
        self.0.get(index)
    }

    fn steal<'v>(self: Box<Self>, index: &dyn Val) -> Result<Box<dyn Val + 'v>, ExecutionError> {
        self.0.get(index).map(CowVal::into_owned)
    }
}

pub(super) fn list(elements: Vec<CelValue>) -> CelValue {
    Box::new(Shared(Arc::new(CelList::from(elements))))
}

pub(super) fn map(entries: HashMap<CelMapKey<'static>, CelValue>) -> CelValue {
    Box::new(Shared(Arc::new(CelMap::from(entries))))
}

/// The name of a field as the key of a map.
pub(super) fn key(name: &'static str) -> CelMapKey<'static> {
    CelMapKey::String(CelString::from(name))
}

pub(super) fn string(text: String) -> CelValue {
    Box::new(CelString::from(text))
}

pub(super) fn int(number: i64) -> CelValue {
    Box::new(CelInt::from(number))
}

/// The elements of a list.
pub(super) fn elements<'a, 'v>(value: &'a (dyn Val + 'v)) -> &'a [Box<dyn Val + 'v>] {
    value
        .downcast_ref::<CelList>()
        .map(CelList::inner)
        .unwrap_or_default()
}

/// The values of a map.
pub(super) fn values<'a>(value: &'a (dyn Val + 'a)) -> impl Iterator<Item = &'a (dyn Val + 'a)> {
    value
        .downcast_ref::<CelMap>()
        .into_iter()
        .flat_map(|map| map.inner().values().map(AsRef::as_ref))
}

/// A field of a map.
pub(super) fn field<'a>(value: &'a (dyn Val + 'a), name: &'a str) -> Option<&'a (dyn Val + 'a)> {
    let map = value.downcast_ref::<CelMap>()?;
    map.inner()
        .get(&CelMapKey::String(CelString::from(name)))
        .map(AsRef::as_ref)
}

/// Returns the value's content if it is a string.
pub(super) fn text<'a>(value: &'a (dyn Val + 'a)) -> Option<&'a str> {
    value.downcast_ref::<CelString>().map(CelString::inner)
}
