//! Converts the facts of a snapshot to CEL values. A fact that could not be collected stays a [`Gap`], which says why.

use super::expression::Step;
use super::schema::CachedSchema;
use super::serializer::Serializer;
use super::values::{self, CelValue};
use cel::common::value::Val;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use swarm_facts::{Fact, FactVisitor, GAP_KEY, Gap, GapReason, Host, NodeName, Snapshot, Source};

/// A fact as a value, with its source.
type ConvertedFact = Result<(CelValue, Source), Gap>;

/// The facts that a rule reads, of one snapshot.
pub(super) struct Facts {
    /// The facts about the swarm.
    pub(super) swarm: BTreeMap<&'static str, ConvertedFact>,
    /// The facts of each host.
    pub(super) hosts: Vec<HostFacts>,
}

/// The facts of one host that a rule reads.
pub(super) struct HostFacts {
    /// The hostname.
    pub(super) name: NodeName,
    fields: BTreeMap<&'static str, ConvertedFact>,
    /// The value of the `host` variable: a map of the facts that have no gap.
    pub(super) value: CelValue,
}

/// Converts the facts that have one of these names.
struct Converter<'a> {
    names: &'a BTreeSet<String>,
    /// For each list, the fields of its elements that the rule reads. A list without an entry keeps all fields.
    fields: &'a BTreeMap<&'static str, BTreeSet<String>>,
    /// Looks up the schema's description of a fact by its name.
    schema: fn(&str) -> Option<&'static CachedSchema>,
    found: BTreeMap<&'static str, ConvertedFact>,
}

impl FactVisitor for Converter<'_> {
    fn fact<T: Serialize>(&mut self, name: &'static str, fact: &Fact<T>) {
        if self.names.contains(name) {
            let converted = match fact {
                Fact::Seen(seen) => {
                    let schema = (self.schema)(name);
                    let fields = self.fields.get(name);
                    to_cel_value(&seen.value, &seen.source, schema, fields)
                        .map(|value| (value, seen.source.clone()))
                }
                Fact::Unseen(gap) => Err(gap.clone()),
            };
            self.found.insert(name, converted);
        }
    }
}

/// Converts a fact to a CEL value. If `fields` is given, the elements of a list keep only those fields.
pub(super) fn to_cel_value<T: Serialize>(
    fact: &T,
    source: &Source,
    schema: Option<&CachedSchema>,
    fields: Option<&BTreeSet<String>>,
) -> Result<CelValue, Gap> {
    fact.serialize(Serializer {
        schema,
        fields,
        is_element: false,
    })
    .map_err(|error| Gap {
        source: source.clone(),
        why: GapReason::Malformed {
            line: 0,
            what: error.to_string(),
        },
    })
}

impl Facts {
    /// Converts the named facts of the swarm and of each host. `fields` limits the fields in the swarm's lists.
    pub(super) fn of(
        snapshot: &Snapshot,
        swarm_facts: &BTreeSet<String>,
        fields: &BTreeMap<&'static str, BTreeSet<String>>,
        host_facts: &BTreeSet<String>,
    ) -> Self {
        let mut converter = Converter {
            names: swarm_facts,
            fields,
            schema: CachedSchema::of_swarm,
            found: BTreeMap::new(),
        };
        snapshot.visit(&mut converter);
        Self {
            hosts: snapshot
                .hosts
                .iter()
                .map(|host| HostFacts::new(host, host_facts))
                .collect(),
            swarm: converter.found,
        }
    }

    /// All hosts as one value.
    pub(super) fn host_list(&self) -> CelValue {
        values::list(self.hosts.iter().map(|host| host.value.clone()).collect())
    }

    /// Returns the source of the fact at a path from a swarm-wide variable, or the first gap on that path.
    pub(super) fn look_up(&self, root: &str, steps: &[Step]) -> Result<Option<&Source>, Gap> {
        if root != "hosts" {
            return source_of(self.swarm.get(root), &[]);
        }

        // The first host gives the source, but a gap on any host counts.
        let mut source = None;
        if let Some((field, rest)) = leading_field(steps) {
            for host in &self.hosts {
                source = source.or(source_of(host.fields.get(field), rest)?);
            }
        }
        Ok(source)
    }
}

impl HostFacts {
    fn new(host: &Host, names: &BTreeSet<String>) -> Self {
        let mut converter = Converter {
            names,
            fields: &BTreeMap::new(),
            schema: CachedSchema::of_host,
            found: BTreeMap::new(),
        };
        host.visit(&mut converter);
        let fields = converter.found;

        let mut entries = HashMap::new();
        for (name, fact) in &fields {
            if let Ok((value, _)) = fact {
                entries.insert(values::key(name), value.clone());
            }
        }
        entries.insert(values::key("name"), values::string(host.name.to_string()));
        entries.insert(values::key("taken"), values::string(host.taken.to_string()));
        let value = values::map(entries);

        Self {
            name: host.name.clone(),
            fields,
            value,
        }
    }

    pub(super) fn get(&self, field: &str) -> Option<&ConvertedFact> {
        self.fields.get(field)
    }

    /// Returns the source of the fact at a path from this host, or the first gap on that path.
    pub(super) fn look_up(&self, steps: &[Step]) -> Result<Option<&Source>, Gap> {
        match leading_field(steps) {
            Some((field, rest)) => source_of(self.fields.get(field), rest),
            None => Ok(None),
        }
    }
}

/// Splits off the first field of a path. Leading indexes are skipped, because `[host][0]` and `hosts[0]` are both a host.
fn leading_field(steps: &[Step]) -> Option<(&str, &[Step])> {
    match steps.split_first()? {
        (Step::Each, rest) => leading_field(rest),
        (Step::Field(name), rest) => Some((name, rest)),
    }
}

/// Returns the source of a fact, or the first gap in it along the steps `rest`. The source is `None` if the name was not
/// that of a converted fact, as in `host.name`.
fn source_of<'a>(
    converted: Option<&'a ConvertedFact>,
    rest: &[Step],
) -> Result<Option<&'a Source>, Gap> {
    match converted {
        Some(Ok((value, source))) => match find_gap(value.as_ref(), rest) {
            Some(gap) => Err(gap),
            None => Ok(Some(source)),
        },
        Some(Err(gap)) => Err(gap.clone()),
        None => Ok(None),
    }
}

/// Follows the steps into a value, and returns the first nested fact that is a gap.
fn find_gap<'a>(value: &'a (dyn Val + 'a), steps: &'a [Step]) -> Option<Gap> {
    // A nested fact that could not be collected is a map that has its gap as JSON under `GAP_KEY`.
    if let Some(text) = values::field(value, GAP_KEY).and_then(values::text) {
        return serde_json::from_str(text).ok();
    }

    match steps.split_first()? {
        (Step::Each, rest) => {
            let elements = values::elements(value).iter().map(AsRef::as_ref);
            elements
                .chain(values::values(value))
                .find_map(|element| find_gap(element, rest))
        }
        (Step::Field(name), rest) => find_gap(values::field(value, name)?, rest),
    }
}
