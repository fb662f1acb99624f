//! Sets and maps.

use super::bits::{Bits, Tristate};
use super::{Bytes, Verdict};
use serde::{Deserialize, Serialize};

/// A set, or a map if its elements have values.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Set {
    /// The name.
    pub name: String,
    /// An anonymous set, which is printed inline.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub anonymous: bool,
    /// The lengths of the fields of a concatenated key, in bytes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fields: Vec<u32>,
    /// Whether the set has, or may get, more elements than were read.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub cut: bool,
    /// The elements.
    pub elements: Vec<Element>,
}

/// An element of a set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Element {
    /// The key, or the lowest key; none for the catch-all element.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<Bytes>,
    /// The highest key of an interval.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last: Option<Bytes>,
    /// The value in a map.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub data: Option<Bytes>,
    /// The verdict in a verdict map.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verdict: Option<Verdict>,
    /// Whether the element has a condition, such as a rate limit.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub conditional: bool,
}

impl Element {
    fn is_catch_all(&self) -> bool {
        self.key.is_none()
    }
}

impl Set {
    /// Returns whether the key is in the set, and the elements that it may match.
    pub(super) fn find(&self, key: &Bits) -> (Tristate, Vec<&Element>) {
        // An element that was not read may match.
        let mut found = if self.cut {
            Tristate::Unknown
        } else {
            Tristate::No
        };
        let mut candidates = Vec::new();
        for element in self
            .elements
            .iter()
            .filter(|element| !element.is_catch_all())
        {
            match self.holds(element, key) {
                Tristate::Yes if !element.conditional => return (Tristate::Yes, vec![element]),
                Tristate::Yes | Tristate::Unknown => {
                    candidates.push(element);
                    found = Tristate::Unknown;
                }
                Tristate::No => {}
            }
        }

        if let Some(catch_all) = self.elements.iter().find(|element| element.is_catch_all()) {
            candidates.push(catch_all);
            found = if catch_all.conditional {
                Tristate::Unknown
            } else {
                Tristate::Yes
            };
        }
        (found, candidates)
    }

    fn holds(&self, element: &Element, key: &Bits) -> Tristate {
        let Some(Bytes(from)) = &element.key else {
            return Tristate::Unknown;
        };
        let Some(Bytes(last)) = &element.last else {
            return key.equals(from);
        };
        let is_concatenated = self.fields.len() > 1;
        if !is_concatenated {
            return key.within(from, last);
        }

        // In a concatenated key, each field has its own range and starts at a new four-byte register.
        let mut offset = 0;
        let mut holds = Tristate::Yes;
        for length in self.fields.iter().map(|length| *length as usize) {
            let (Some(low), Some(high)) = (
                from.get(offset..offset + length),
                last.get(offset..offset + length),
            ) else {
                return Tristate::Unknown;
            };
            holds = holds.and(key.part(offset, length).within(low, high));
            offset += length.next_multiple_of(4);
        }
        holds
    }
}
