//! Findings that differ only in the node, or that one remedy fixes, are one root cause to a person and many to a program.

use std::collections::BTreeMap;
use swarm_diagnosis::judge::Cause;
use swarm_model::{Effect, Finding, Repair, Severity, Subject};
use swarm_terminal::text::count;

/// How many subjects of a group are named.
const MAX_LISTED: usize = 6;

pub(super) struct Group<'a> {
    pub(super) first: &'a Cause,
    pub(super) others: Vec<&'a Cause>,
}

/// What the causes of a group have in common.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Likeness {
    /// All findings, without the name of their node.
    Findings(Vec<String>),
    /// Each step of the remedy: its node, its text and its commands.
    Remedy(Vec<(String, String, Vec<String>)>),
}

/// The groups, in the order of their first causes.
pub(super) fn grouped(causes: &[Cause]) -> Vec<Group<'_>> {
    let mut groups: Vec<Group<'_>> = Vec::new();
    let mut positions = BTreeMap::new();
    for cause in causes {
        let key =
            likeness(cause).map(|likeness| (&cause.finding.check, cause.severity(), likeness));
        let at = key.map_or(groups.len(), |key| {
            *positions.entry(key).or_insert(groups.len())
        });
        match groups.get_mut(at) {
            Some(group) => group.others.push(cause),
            None => groups.push(Group {
                first: cause,
                others: Vec::new(),
            }),
        }
    }
    groups
}

fn likeness(cause: &Cause) -> Option<Likeness> {
    if let Subject::Node(node) = &cause.finding.subject {
        let shape = |Finding {
                         check,
                         severity,
                         confidence,
                         subject,
                         summary,
                         ..
                     }: &Finding| {
            let unnamed = format!("{subject} {summary}").replace(node.as_str(), "\0");
            format!(
                "{check} {} {} {unnamed}",
                severity.as_str(),
                confidence.as_str()
            )
        };
        return Some(Likeness::Findings(cause.findings().map(shape).collect()));
    }
    // The same advice to look, or to edit something by hand, may lead to different repairs.
    let remedy = cause
        .finding
        .remedy
        .as_ref()
        .filter(|remedy| !matches!(remedy.effect(), Effect::Reads | Effect::Varies))?;
    let steps = remedy.steps.iter().filter(|step| !step.is_alternative());
    let steps: Vec<_> = steps
        .map(|step| (step.target().to_string(), step.text(), step.commands()))
        .collect();
    steps
        .iter()
        .all(|(.., commands)| !commands.is_empty())
        .then_some(Likeness::Remedy(steps))
}

impl<'a> Group<'a> {
    pub(super) fn causes(&self) -> impl Iterator<Item = &'a Cause> {
        std::iter::once(self.first).chain(self.others.iter().copied())
    }

    /// Whether it is more than an info. Only these count as root causes.
    pub(super) fn is_problem(&self) -> bool {
        self.first.severity() > Severity::Info
    }

    /// Its headline.
    pub(super) fn sentence(&self) -> String {
        let (finding, first) = (
            &self.first.finding,
            super::summary::sentence(&self.first.finding),
        );
        let Some(rest) = self.rest() else {
            return first;
        };
        let step = finding
            .remedy
            .as_ref()
            .and_then(|remedy| remedy.steps.first());
        match step.map(|step| step.repairs()).as_deref() {
            Some([Repair::LabelNode { label, value, .. }]) => {
                let all = Vec::from_iter(self.causes());
                format!(
                    "{} services need the label {label}={value} on a node: {}",
                    all.len(),
                    names(&all)
                )
            }
            _ => format!("{first}. {rest}"),
        }
    }

    /// A sentence on the causes after the first; `None` where there are none.
    pub(super) fn rest(&self) -> Option<String> {
        let (lead, noun) = match self.others.first()?.finding.subject {
            Subject::Node(_) => ("The same on", "more node"),
            Subject::Service(_) => ("The same remedy fixes", "more service"),
            Subject::Network(_) => ("The same remedy fixes", "more network"),
            Subject::Link { .. } => ("The same remedy fixes", "more path"),
            Subject::Cluster => {
                return Some(format!(
                    "The same remedy fixes {}",
                    count(self.others.len(), "more finding")
                ));
            }
        };
        Some(format!(
            "{lead} {}: {}",
            count(self.others.len(), noun),
            names(&self.others)
        ))
    }
}

fn names(causes: &[&Cause]) -> String {
    let name = |cause: &&Cause| match &cause.finding.subject {
        Subject::Service(name) | Subject::Network(name) => name.clone(),
        other => other.to_string(),
    };
    let named: Vec<String> = causes.iter().take(MAX_LISTED).map(name).collect();
    named.join(", ") + &swarm_model::phrase::and_more(causes.len().saturating_sub(MAX_LISTED))
}

#[cfg(test)]
mod tests {
    use super::*;
    use swarm_facts::{FactGroup, Source};
    use swarm_model::{Evidence, Findings, Meta, Remedy, Step, Target};

    /// A warning of each of these nodes, in these words.
    fn causes(given: &[(&str, &str)]) -> Vec<Cause> {
        let meta = Meta {
            id: "host/problem".into(),
            title: "a node has a problem".into(),
            healthy: "".into(),
            severity: swarm_model::Severity::Warning,
            explain: "".into(),
            needs: vec![].into(),
            caused_by: (&[]).into(),
            role: swarm_model::Role::NONE,
            remaining: false,
        };
        let mut found = Findings::new(&meta);
        for (node, says) in given {
            let source = Source {
                need: FactGroup::Disk,
                artifact: "a".into(),
                origin: "a".into(),
            };
            let proof = Evidence::Value {
                source,
                shown: "x".into(),
            };
            found.report(Subject::Node((*node).into()), *says, proof);
        }
        let alone = |finding| Cause {
            finding,
            consequences: Vec::new(),
        };
        found.found.into_iter().map(alone).collect()
    }

    #[test]
    fn the_same_of_many_nodes_is_one_thing_and_another_value_is_another() {
        let given = [
            ("a", "a is ill"),
            ("b", "b is ill"),
            ("c", "c is ill"),
            ("d", "d is dead"),
        ];
        let causes = causes(&given);
        let sentences: Vec<String> = grouped(&causes).iter().map(Group::sentence).collect();
        assert_eq!(
            sentences,
            ["a is ill. The same on 2 more nodes: b, c", "d is dead"]
        );
    }

    #[test]
    fn services_that_need_the_same_label_are_one_cause_wherever_they_stand() {
        let mut causes = causes(&[
            ("web", "web waits"),
            ("db", "db waits"),
            ("api", "api waits"),
        ]);
        for (Cause { finding, .. }, zone) in causes.iter_mut().zip(["b", "c", "b"]) {
            finding.subject = Subject::Service(finding.subject.to_string());
            let step = Step::manual(
                Target::AnyManager,
                Effect::Configures,
                "label a node",
                [format!("zone={zone}")],
            );
            let repair = Repair::LabelNode {
                node: "node1".into(),
                label: "zone".into(),
                value: zone.into(),
            };
            finding.remedy = Some(Remedy::new("Label", "", vec![step.offering([repair])]));
        }
        let sentences: Vec<String> = grouped(&causes).iter().map(Group::sentence).collect();
        assert_eq!(
            sentences,
            [
                "2 services need the label zone=b on a node: web, api",
                "db waits"
            ]
        );
    }

    #[test]
    fn of_very_many_only_some_are_named() {
        let names: Vec<String> = (0..500).map(|at| format!("n{at}")).collect();
        let given: Vec<(&str, &str)> = names.iter().map(|name| (name.as_str(), "ill")).collect();
        let said = grouped(&causes(&given))[0].rest().unwrap();
        assert!(
            said.starts_with("The same on 499 more nodes: n1, n2, "),
            "{said}"
        );
        assert!(said.ends_with(", n6 and 493 more"), "{said}");
    }
}
