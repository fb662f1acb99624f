//! Works out which facts a rule reads, so that only those are collected and converted.

use super::Rule;
use crate::expression::{Path, Step};
use crate::facts::Facts;
use crate::subjects::Subjects;
use std::collections::{BTreeMap, BTreeSet};
use swarm_facts::{FactGroup, Host, Snapshot};

#[derive(Default)]
struct FactNames {
    swarm: BTreeSet<String>,
    host: BTreeSet<String>,
}

impl Rule {
    /// The groups of facts that have to be collected for this rule.
    pub(crate) fn needs(&self) -> BTreeSet<FactGroup> {
        let mut names = self.fact_names();
        if self.subjects == Subjects::Task {
            // A finding names the service and the node of the task.
            names.swarm.extend(["services", "nodes"].map(str::to_owned));
        }

        let swarm_facts = Snapshot::FACTS
            .iter()
            .filter(|(name, _)| names.swarm.contains(*name));
        let host_facts = Host::FACTS
            .iter()
            .filter(|(name, _)| names.host.contains(*name));
        let mut groups: BTreeSet<_> = swarm_facts
            .chain(host_facts)
            .map(|(_, group)| *group)
            .collect();
        if self.log.is_some() {
            groups.insert(FactGroup::EngineLog);
        }
        groups
    }

    pub(super) fn convert_facts(&self, snapshot: &Snapshot) -> Facts {
        let mut fields_by_list = BTreeMap::new();
        for list in [Subjects::Node, Subjects::Service, Subjects::Task] {
            if let Some(name) = list.list_in_swarm()
                && let Some(fields) = self.element_fields(list)
            {
                fields_by_list.insert(name, fields);
            }
        }

        let names = self.fact_names();
        Facts::of(snapshot, &names.swarm, &fields_by_list, &names.host)
    }

    fn fact_names(&self) -> FactNames {
        let mut names = FactNames::default();
        names
            .swarm
            .extend(self.subjects.list_in_swarm().map(str::to_owned));
        names
            .host
            .extend(self.subjects.list_in_host().map(str::to_owned));

        for path in self.expressions().flat_map(|expression| &expression.facts) {
            if matches!(path.root.as_str(), "host" | "hosts") {
                names.host.extend(first_field(path));
            } else {
                names.swarm.insert(path.root.clone());
            }
        }
        names
    }

    /// The fields of nodes, services or tasks that the rule reads. Returns `None` if it needs whole elements.
    fn element_fields(&self, list: Subjects) -> Option<BTreeSet<String>> {
        // These fields identify the subject of a finding.
        let mut fields = BTreeSet::from(["name", "node", "service"].map(str::to_owned));

        for (path, whole_reads) in self.expressions().flat_map(|expression| &expression.parts) {
            let starts_at_list = list.list_in_swarm() == Some(path.root.as_str());
            let starts_at_element = self.subjects == list && path.root == list.variable();
            let steps_in_element = match path.steps.as_slice() {
                [Step::Each, rest @ ..] if starts_at_list => rest,
                [] if starts_at_list => &[],
                steps if starts_at_element => steps,
                // The path is about another fact.
                _ => continue,
            };

            match steps_in_element.first() {
                Some(Step::Field(name)) => {
                    fields.insert(name.clone());
                }
                // The element is never used as a whole. The fields that are read from it have paths of their own.
                None if *whole_reads == 0 => {}
                // The element is indexed or used as a whole, as in `n == node`, so any field may matter.
                Some(Step::Each) | None => return None,
            }
        }
        Some(fields)
    }
}

fn first_field(path: &Path) -> Option<String> {
    path.steps.iter().find_map(|step| match step {
        Step::Field(name) => Some(name.clone()),
        Step::Each => None,
    })
}
