//! The facts of a snapshot as values of an expression, and their gaps.

use super::expression::Step;
use super::schema::Form;
use super::serializer::Serializer;
use super::values::{self, Part};
use cel::common::value::Val;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use swarm_facts::{Fact, FactVisitor, GAP_KEY, Gap, GapReason, Host, NodeName, Snapshot, Source};

/// A fact as a value, with its source.
type Valued = Result<(Part, Source), Gap>;

/// The facts that a rule reads, of one snapshot.
pub(super) struct Facts {
    /// The facts about the swarm.
    pub(super) swarm: BTreeMap<&'static str, Valued>,
    /// The facts of each host.
    pub(super) hosts: Vec<HostFacts>,
}

/// The facts of one host that a rule reads.
pub(super) struct HostFacts {
    /// Its hostname.
    pub(super) name: NodeName,
    fields: BTreeMap<&'static str, Valued>,
    /// All of them as one value, without the gaps.
    pub(super) value: Part,
}

/// Collects the facts with these names.
struct Wanted<'a> {
    names: &'a BTreeSet<String>,
    /// For a list the fields that its elements need, where not all are read.
    fields: &'a BTreeMap<&'static str, BTreeSet<String>>,
    form: fn(&str) -> Option<&'static Form>,
    found: BTreeMap<&'static str, Valued>,
}

impl FactVisitor for Wanted<'_> {
    fn fact<T: Serialize>(&mut self, name: &'static str, fact: &Fact<T>) {
        if self.names.contains(name) {
            let valued = match fact {
                Fact::Seen(seen) => {
                    let (form, fields) = ((self.form)(name), self.fields.get(name));
                    value_of(&seen.value, &seen.source, form, fields)
                        .map(|value| (value, seen.source.clone()))
                }
                Fact::Unseen(gap) => Err(gap.clone()),
            };
            self.found.insert(name, valued);
        }
    }
}

/// A fact as an expression reads it, of a known form, and with only these fields of its elements if they are named.
pub(super) fn value_of<T: Serialize>(
    fact: &T,
    source: &Source,
    form: Option<&Form>,
    fields: Option<&BTreeSet<String>>,
) -> Result<Part, Gap> {
    fact.serialize(Serializer {
        form,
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
    /// The facts with these names: of the swarm, and of each host. `fields` are those that the elements of a list about the
    /// swarm need, where not all are read.
    pub(super) fn of(
        snapshot: &Snapshot,
        swarm: &BTreeSet<String>,
        fields: &BTreeMap<&'static str, BTreeSet<String>>,
        host: &BTreeSet<String>,
    ) -> Self {
        let mut wanted = Wanted {
            names: swarm,
            fields,
            form: Form::of_swarm,
            found: BTreeMap::new(),
        };
        snapshot.visit(&mut wanted);
        let hosts = snapshot.hosts.iter().map(|it| {
            let all = BTreeMap::new();
            let mut wanted = Wanted {
                names: host,
                fields: &all,
                form: Form::of_host,
                found: BTreeMap::new(),
            };
            it.visit(&mut wanted);
            HostFacts::new(it, wanted.found)
        });
        Self {
            hosts: hosts.collect(),
            swarm: wanted.found,
        }
    }

    /// All hosts as one value.
    pub(super) fn host_list(&self) -> Part {
        values::list(self.hosts.iter().map(|host| host.value.clone()).collect())
    }

    /// The first gap on a path that does not begin at the host of a subject, and the source of what it leads to.
    pub(super) fn look_up(&self, root: &str, steps: &[Step]) -> Result<Option<&Source>, Gap> {
        if root != "hosts" {
            return source_of(self.swarm.get(root), &[]);
        }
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
    fn new(host: &Host, fields: BTreeMap<&'static str, Valued>) -> Self {
        let seen = fields
            .iter()
            .filter_map(|(name, valued)| Some((*name, valued.as_ref().ok()?.0.clone())));
        let own = [
            ("name", host.name.to_string()),
            ("taken", host.taken.to_string()),
        ];
        let own = own.map(|(name, text)| (name, values::string(text)));
        let value = values::map(
            seen.chain(own)
                .map(|(name, value)| (values::key(name), value))
                .collect(),
        );
        Self {
            name: host.name.clone(),
            fields,
            value,
        }
    }

    /// One of its facts.
    pub(super) fn get(&self, field: &str) -> Option<&Valued> {
        self.fields.get(field)
    }

    /// The first gap on a path that begins at this host, and the source of what it leads to.
    pub(super) fn look_up(&self, steps: &[Step]) -> Result<Option<&Source>, Gap> {
        leading_field(steps).map_or(Ok(None), |(field, rest)| {
            source_of(self.fields.get(field), rest)
        })
    }
}

/// The fact that a path from a host or from all hosts leads to: `[host][0]` is the host, and `hosts[0]` one of all hosts.
fn leading_field(steps: &[Step]) -> Option<(&str, &[Step])> {
    match steps.split_first()? {
        (Step::Each, rest) => leading_field(rest),
        (Step::Field(name), rest) => Some((name, rest)),
    }
}

fn source_of<'a>(valued: Option<&'a Valued>, rest: &[Step]) -> Result<Option<&'a Source>, Gap> {
    match valued {
        Some(Ok((value, source))) => gap_in(value.as_ref(), rest).map_or(Ok(Some(source)), Err),
        Some(Err(gap)) => Err(gap.clone()),
        None => Ok(None),
    }
}

/// The first gap on the way that these steps lead.
fn gap_in<'a>(value: &'a (dyn Val + 'a), steps: &'a [Step]) -> Option<Gap> {
    if let Some(text) = values::field(value, GAP_KEY).and_then(values::text) {
        return serde_json::from_str(text).ok();
    }
    match steps.split_first()? {
        (Step::Each, rest) => {
            let elements = values::elements(value).iter().map(AsRef::as_ref);
            elements
                .chain(values::values(value))
                .find_map(|element| gap_in(element, rest))
        }
        (Step::Field(name), rest) => gap_in(values::field(value, name)?, rest),
    }
}
