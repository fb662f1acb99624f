//! Reduces a task specification to a digest and a few values.
//!
//! Specifications are most of the JSON of a large swarm, so they are hashed while they are deserialized, and never stored.

use crate::cluster::service::Resources;
use foldhash::quality::FixedState;
use serde::de::{Deserialize, DeserializeSeed, Deserializer, MapAccess, SeqAccess, Visitor};
use std::fmt;
use std::hash::{BuildHasher, Hash};

#[derive(Default)]
pub(super) struct Template {
    /// Independent of the order of keys. `None` for an empty specification.
    pub(super) digest: Option<u64>,
    pub(super) image: String,
    pub(super) reserved: Resources,
    /// In nanoseconds.
    pub(super) stop_grace: Option<i64>,
    /// What the placement adds to the digest.
    placement: u64,
}

impl Template {
    /// The digest without the placement. An object's digest is the sum over its entries, so one entry can be subtracted.
    pub(super) fn unplaced_digest(&self) -> Option<u64> {
        Some(self.digest?.wrapping_sub(self.placement))
    }
}

impl<'de> Deserialize<'de> for Template {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let mut template = Self::default();
        let digest = Reader {
            place: Place::Top,
            template: &mut template,
        }
        .deserialize(from)?;
        Ok(Self {
            digest: (digest != EMPTY_OBJECT && digest != NULL).then_some(digest),
            ..template
        })
    }
}

/// The digests of `{}`, `null` and `[]`.
const EMPTY_OBJECT: u64 = 0;
const NULL: u64 = 1;
const EMPTY_ARRAY: u64 = 2;

fn hash(value: impl Hash) -> u64 {
    FixedState::default().hash_one(value)
}

/// Where a value stands in the specification.
#[derive(Clone, Copy, PartialEq)]
enum Place {
    Top,
    Container,
    Image,
    StopGrace,
    Resources,
    Reservations,
    ReservedMemory,
    ReservedCpus,
    Other,
}

/// Deserializes one JSON value into its digest, and copies the few wanted values to `template`.
struct Reader<'a> {
    place: Place,
    template: &'a mut Template,
}

impl Reader<'_> {
    fn child(&mut self, place: Place) -> Reader<'_> {
        Reader {
            place,
            template: self.template,
        }
    }
}

impl<'de> DeserializeSeed<'de> for Reader<'_> {
    type Value = u64;

    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<u64, D::Error> {
        from.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Reader<'_> {
    type Value = u64;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON value")
    }

    fn visit_unit<E>(self) -> Result<u64, E> {
        Ok(NULL)
    }

    fn visit_bool<E>(self, value: bool) -> Result<u64, E> {
        Ok(hash(value))
    }

    fn visit_i64<E>(self, value: i64) -> Result<u64, E> {
        Ok(hash(value))
    }

    fn visit_u64<E>(self, value: u64) -> Result<u64, E> {
        let amount = i64::try_from(value).unwrap_or(i64::MAX);
        match self.place {
            Place::ReservedMemory => self.template.reserved.memory_bytes = amount,
            Place::ReservedCpus => self.template.reserved.nano_cpus = amount,
            Place::StopGrace => self.template.stop_grace = Some(amount),
            _ => {}
        }
        Ok(hash(value))
    }

    fn visit_f64<E>(self, value: f64) -> Result<u64, E> {
        Ok(hash(value.to_bits()))
    }

    fn visit_str<E>(self, value: &str) -> Result<u64, E> {
        if self.place == Place::Image {
            value.clone_into(&mut self.template.image);
        }
        Ok(hash(value))
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut items: A) -> Result<u64, A::Error> {
        let mut digest = EMPTY_ARRAY;
        while let Some(item) = items.next_element_seed(self.child(Place::Other))? {
            digest = hash((digest, item));
        }
        Ok(digest)
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut entries: A) -> Result<u64, A::Error> {
        let mut digest = EMPTY_OBJECT;
        while let Some(key) = entries.next_key_seed(self.child(Place::Other))? {
            // Keys are reduced to digests too, so they are compared by hash.
            let place = match self.place {
                Place::Top if key == hash("ContainerSpec") => Place::Container,
                Place::Container if key == hash("Image") => Place::Image,
                Place::Container if key == hash("StopGracePeriod") => Place::StopGrace,
                Place::Top if key == hash("Resources") => Place::Resources,
                Place::Resources if key == hash("Reservations") => Place::Reservations,
                Place::Reservations if key == hash("MemoryBytes") => Place::ReservedMemory,
                Place::Reservations if key == hash("NanoCPUs") => Place::ReservedCpus,
                _ => Place::Other,
            };
            let value = entries.next_value_seed(self.child(place))?;

            if self.place == Place::Top && key == hash("Placement") {
                self.template.placement = hash((key, value));
            }
            // The engine writes `Runtime` for a service but not for its tasks. It is left out of the digest, or every task would differ
            // from its service.
            let is_runtime = self.place == Place::Top && key == hash("Runtime");
            if !is_runtime {
                digest = digest.wrapping_add(hash((key, value)));
            }
        }
        Ok(digest)
    }
}

#[cfg(test)]
mod tests {
    use super::{Resources, Template};

    fn read(text: &str) -> Template {
        serde_json::from_str(text).unwrap()
    }

    #[test]
    fn reservations_are_read_and_limits_are_not() {
        let text = r#"{"Resources":{"Reservations":{"MemoryBytes":1,"NanoCPUs":2},"Limits":{"MemoryBytes":3}}}"#;
        assert_eq!(
            read(text).reserved,
            Resources {
                memory_bytes: 1,
                nano_cpus: 2
            }
        );
    }

    #[test]
    fn the_placement_can_be_left_out() {
        let placed =
            read(r#"{"ForceUpdate":1,"Placement":{"Constraints":["node.role==manager"]}}"#);
        assert_ne!(placed.unplaced_digest(), placed.digest);
        assert_eq!(
            placed.unplaced_digest(),
            read(r#"{"ForceUpdate":1}"#).digest
        );
    }

    #[test]
    fn each_value_counts_but_not_the_runtime_or_the_order_of_keys() {
        let task = r#"{"ForceUpdate":0,"ContainerSpec":{"Image":"web:1","Args":["a","b"],"Labels":{"Image":"x"}}}"#;
        let mut service: serde_json::Value = serde_json::from_str(task).unwrap();
        service["Runtime"] = "container".into();
        assert_eq!(read(task).image, "web:1");
        assert_eq!(read(task).digest, read(&service.to_string()).digest);
        for (old, new) in [
            (":0", ":1"),
            ("web:1", "web:2"),
            (r#""a","b""#, r#""b","a""#),
            ("Args", "Command"),
        ] {
            assert_ne!(
                read(task).digest,
                read(&task.replace(old, new)).digest,
                "{new}"
            );
        }
        assert_eq!([read("{}").digest, read("null").digest], [None, None]);
    }
}
