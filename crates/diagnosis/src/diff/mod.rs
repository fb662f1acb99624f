//! Comparing two bundles: their findings and their facts.

mod portrait;

use crate::judge::Diagnosis;
use serde::Serialize;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use swarm_facts::workload::{Part, Workload, differences, show};
use swarm_facts::{NodeName, Timestamp};
use swarm_model::{Severity, Subject};
use swarm_terminal::error::ExpectedError;

pub use portrait::{Area, Portrait};

/// The value of a fact that is only present or absent, such as an address of an interface.
pub const PRESENT: &str = "present";

/// What changed from one bundle to another.
#[derive(Clone, Debug, Serialize)]
pub struct Difference {
    pub before: Side,
    pub after: Side,
    pub notes: Vec<String>,
    /// Findings of the second bundle only.
    pub new: Vec<KnownFinding>,
    /// Findings of the first bundle only.
    pub resolved: Vec<KnownFinding>,
    /// Findings of both.
    pub unchanged: Vec<KnownFinding>,
    /// Facts that differ.
    pub changes: Vec<Change>,
}

/// One of the two bundles.
#[derive(Clone, Debug, Serialize)]
pub struct Side {
    pub nodes: Vec<NodeName>,
    /// When the facts of the first node were collected.
    pub taken: Timestamp,
}

/// The parts of a finding that can be compared between runs.
#[derive(Clone, Debug, Serialize)]
pub struct KnownFinding {
    pub check: String,
    pub severity: &'static str,
    pub subject: String,
    pub summary: String,
    /// Whether the finding follows from another one.
    pub consequence: bool,
}

/// A fact that differs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Change {
    pub node: NodeName,
    pub area: Area,
    pub key: String,
    /// Its value in the first bundle, if it is there.
    pub before: Option<String>,
    /// Its value in the second bundle, if it is there.
    pub after: Option<String>,
}

/// The comparable facts of each node in a bundle.
#[derive(Default)]
pub struct Portraits(BTreeMap<NodeName, Portrait>);

impl Portraits {
    pub fn read(path: &Path) -> Result<Self, ExpectedError> {
        let mut read = Self::default();
        swarm_bundle::each(path, &mut |bundle| read.add_node(&bundle))?;
        Ok(read)
    }

    fn add_node(&mut self, bundle: &swarm_facts::bundle::Bundle) {
        let snapshot = swarm_facts::Snapshot::from_bundle(bundle);
        let portrait = Portrait::of(bundle, &snapshot);
        self.0.insert(portrait.host.clone(), portrait);
    }
}

/// Compares two bundles, each with its diagnosis. Returns `None` if one of them has no node.
pub fn of(
    (before, earlier): &(Portraits, Diagnosis),
    (after, later): &(Portraits, Diagnosis),
) -> Option<Difference> {
    let first = describe_side(before)?;
    let second = describe_side(after)?;

    let mut notes = Vec::new();
    if second.taken < first.taken {
        notes
            .push("the second bundle is older than the first: new and resolved are swapped".into());
    }
    notes.extend(note_unmatched_nodes("first", before, after));
    notes.extend(note_unmatched_nodes("second", after, before));

    let mut changes = Vec::new();
    let mut compared_swarm_areas = BTreeSet::new();
    for (name, earlier) in &before.0 {
        if let Some(later) = after.0.get(name) {
            notes.extend(note_missing_areas(earlier, later));
            let skipped = choose_skipped_areas(earlier, later, &mut compared_swarm_areas);
            changes.extend(compare_facts(earlier, later, &skipped));
        }
    }

    // An earlier finding is resolved unless the later diagnosis has it too.
    let mut resolved = index_findings(earlier);
    let mut new = Vec::new();
    let mut unchanged = Vec::new();
    for (key, finding) in index_findings(later) {
        match resolved.remove(&key) {
            Some(_) => unchanged.push(finding),
            None => new.push(finding),
        }
    }

    Some(Difference {
        before: first,
        after: second,
        notes,
        new,
        resolved: resolved.into_values().collect(),
        unchanged,
        changes,
    })
}

fn describe_side(bundle: &Portraits) -> Option<Side> {
    Some(Side {
        nodes: bundle.0.keys().cloned().collect(),
        taken: bundle.0.values().map(|portrait| portrait.taken).min()?,
    })
}

fn note_unmatched_nodes(which: &str, bundle: &Portraits, other: &Portraits) -> Option<String> {
    let only =
        swarm_model::phrase::joined(bundle.0.keys().filter(|name| !other.0.contains_key(name)));
    (!only.is_empty()).then(|| format!("only the {which} bundle has {only}, which is not compared"))
}

/// Identifies a finding across runs, and sorts as a report does: causes first, then by severity.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Key {
    is_consequence: bool,
    severity: std::cmp::Reverse<Severity>,
    check: String,
    subject: Subject,
}

fn index_findings(diagnosis: &Diagnosis) -> BTreeMap<Key, KnownFinding> {
    let mut by_key = BTreeMap::new();
    for cause in &diagnosis.findings {
        let findings = std::iter::once((&cause.finding, false))
            .chain(cause.consequences.iter().map(|finding| (finding, true)));
        for (finding, consequence) in findings {
            let known = KnownFinding {
                check: finding.check.to_string(),
                severity: finding.severity.as_str(),
                subject: finding.subject.to_string(),
                summary: finding.summary.clone(),
                consequence,
            };
            let key = Key {
                is_consequence: consequence,
                severity: std::cmp::Reverse(finding.severity),
                check: finding.check.to_string(),
                subject: finding.subject.clone(),
            };
            by_key.entry(key).or_insert(known);
        }
    }
    by_key
}

/// Writes a note for each area of a node that only one of the bundles lacks.
fn note_missing_areas(before: &Portrait, after: &Portrait) -> Vec<String> {
    let node = &after.host;
    let mut notes = Vec::new();
    for (which, portrait, other) in [("first", before, after), ("second", after, before)] {
        for (area, why) in &portrait.unseen {
            if !other.unseen.contains_key(area) {
                notes.push(format!(
                    "{} of {node} cannot be compared: the {which} bundle lacks it: {why}",
                    area.name()
                ));
            }
        }
    }
    notes
}

/// Skips the areas that either bundle lacks, and the swarm-wide areas that were compared for another node, because every
/// manager has the same. Adds the swarm-wide areas that are left to `compared_swarm_areas`.
fn choose_skipped_areas(
    before: &Portrait,
    after: &Portrait,
    compared_swarm_areas: &mut BTreeSet<Area>,
) -> BTreeSet<Area> {
    let mut skipped: BTreeSet<Area> = before.unseen.keys().copied().collect();
    skipped.extend(after.unseen.keys());

    let mut areas: BTreeSet<Area> = after.facts.keys().map(|(area, _)| *area).collect();
    areas.insert(Area::Services);
    for area in areas.into_iter().filter(|area| area.is_cluster_wide()) {
        if compared_swarm_areas.contains(&area) {
            skipped.insert(area);
        } else if !skipped.contains(&area) {
            compared_swarm_areas.insert(area);
        }
    }
    skipped
}

fn compare_facts(before: &Portrait, after: &Portrait, skipped: &BTreeSet<Area>) -> Vec<Change> {
    let mut changes = Vec::new();
    let keys: BTreeSet<&(Area, String)> = before.facts.keys().chain(after.facts.keys()).collect();
    for key in keys.into_iter().filter(|(area, _)| !skipped.contains(area)) {
        let old_value = before.facts.get(key);
        let new_value = after.facts.get(key);
        if old_value != new_value {
            let (area, name) = key.clone();
            let change = Change {
                node: after.host.clone(),
                area,
                key: name,
                before: old_value.cloned(),
                after: new_value.cloned(),
            };
            changes.push(change);
        }
    }
    if !skipped.contains(&Area::Services) {
        changes.extend(compare_services(before, after));
        changes.sort_by_key(|change| change.area);
    }
    changes
}

fn compare_services(before: &Portrait, after: &Portrait) -> Vec<Change> {
    let absent = Workload::default();
    let shown = |value: &Value| (!value.is_null()).then(|| show(value, " "));
    let mut changes = Vec::new();
    for name in BTreeSet::from_iter(before.services.keys().chain(after.services.keys())) {
        let [old, new] = [before, after].map(|side| side.services.get(name).unwrap_or(&absent));
        let settings = differences(old, new)
            .into_iter()
            .filter(|it| it.part != Part::Layout);
        changes.extend(settings.map(|it| Change {
            node: after.host.clone(),
            area: Area::Services,
            key: format!("{name}.{}", it.key.join(".")),
            before: shown(&it.old),
            after: shown(&it.new),
        }));
    }
    changes
}

#[cfg(test)]
mod tests;
