//! Groups root causes that differ only in their node, or that share a remedy. People see each group as one cause.

use std::collections::BTreeMap;
use swarm_diagnosis::judge::Cause;
use swarm_facts::NodeName;
use swarm_model::{Change, Confidence, Effect, Finding, Headline, Remedy, Severity, Subject};
use swarm_terminal::text::count;

/// How many subjects of a group are named.
const MAX_LISTED: usize = 6;

pub(crate) struct Group<'a> {
    pub(crate) first: &'a Cause,
    pub(crate) others: Vec<&'a Cause>,
}

/// What the causes of a group have in common.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum GroupKey<'a> {
    /// All findings, without the name of their node.
    Findings(Vec<WithoutNode<'a>>),
    /// Each step of the remedy: its node, its text and its commands.
    Remedy(Vec<(String, String, Vec<String>)>),
}

/// Groups similar causes. The groups are in the order of their first causes.
pub(crate) fn group_causes(causes: &[Cause]) -> Vec<Group<'_>> {
    let mut groups: Vec<Group<'_>> = Vec::new();
    let mut positions = BTreeMap::new();
    for cause in causes {
        // A cause joins the group with the same key. Otherwise its position is past the end, which starts a new group.
        let mut position = groups.len();
        if let Some(group_key) = group_key(cause) {
            let key = (&cause.finding.check, cause.severity(), group_key);
            position = *positions.entry(key).or_insert(position);
        }

        match groups.get_mut(position) {
            Some(group) => group.others.push(cause),
            None => groups.push(Group {
                first: cause,
                others: Vec::new(),
            }),
        }
    }
    groups
}

/// Returns `None` for a cause that is never grouped with others.
fn group_key(cause: &Cause) -> Option<GroupKey<'_>> {
    let Subject::Node(node) = &cause.finding.subject else {
        return key_from_remedy(cause.finding.remedy.as_ref()?);
    };
    let findings = cause
        .findings()
        .map(|finding| WithoutNode::of(finding, node));
    Some(GroupKey::Findings(findings.collect()))
}

/// A finding with a blank in place of one node, so that the same finding on two nodes is equal.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct WithoutNode<'a> {
    check: &'a str,
    severity: Severity,
    confidence: Confidence,
    subject: Subject,
    wording: Headline,
}

impl<'a> WithoutNode<'a> {
    fn of(finding: &'a Finding, node: &NodeName) -> Self {
        let mut subject = finding.subject.clone();
        for name in subject.nodes_mut().filter(|name| *name == node) {
            *name = NodeName::default();
        }
        Self {
            check: &finding.check,
            severity: finding.severity,
            confidence: finding.confidence,
            subject,
            wording: finding.wording().without_name(node.as_str()),
        }
    }
}

fn key_from_remedy(remedy: &Remedy) -> Option<GroupKey<'_>> {
    // The same advice to inspect something, or to edit it by hand, may lead to different repairs.
    if matches!(remedy.effect(), Effect::Reads | Effect::Varies) {
        return None;
    }

    let mut steps = Vec::new();
    for step in remedy.steps.iter().filter(|step| !step.is_alternative) {
        let commands = step.commands();
        // Without commands, nothing shows that the same words mean the same action.
        if commands.is_empty() {
            return None;
        }
        steps.push((step.on.to_string(), step.text.clone(), commands));
    }
    Some(GroupKey::Remedy(steps))
}

impl<'a> Group<'a> {
    pub(crate) fn causes(&self) -> impl Iterator<Item = &'a Cause> {
        std::iter::once(self.first).chain(self.others.iter().copied())
    }

    /// Only warnings and errors count as root causes.
    pub(crate) fn is_problem(&self) -> bool {
        self.first.severity() > Severity::Info
    }

    /// The headline of the whole group.
    pub(crate) fn sentence(&self) -> String {
        let finding = &self.first.finding;
        let first = super::finding::sentence(finding);
        let Some(rest) = self.describe_others() else {
            return first;
        };

        let step = finding
            .remedy
            .as_ref()
            .and_then(|remedy| remedy.steps.first());
        // If the services all wait for one node label, that label makes the better headline.
        match step.map(|step| step.repairs()) {
            Some([Change::LabelNode { label, value, .. }]) => {
                let causes = Vec::from_iter(self.causes());
                format!(
                    "{} services need the label {label}={value} on a node: {}",
                    causes.len(),
                    list_subjects(&causes)
                )
            }
            _ => format!("{first}. {rest}"),
        }
    }

    /// Describes the causes after the first, if there are any.
    pub(crate) fn describe_others(&self) -> Option<String> {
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
            list_subjects(&self.others)
        ))
    }
}

fn list_subjects(causes: &[&Cause]) -> String {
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

    /// A warning of each of these nodes, with these words after its name.
    fn causes(given: &[(&str, &str)]) -> Vec<Cause> {
        let meta = Meta {
            id: "host/problem".into(),
            title: "a node has a problem".into(),
            healthy: "".into(),
            severity: swarm_model::Severity::Warning,
            explain: "".into(),
            needs: vec![].into(),
            caused_by: (&[]).into(),
            links: swarm_model::CausalLinks::NONE,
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
            let node = NodeName::from(*node);
            let headline = swarm_model::headline!("{} {says}", node);
            found.report(Subject::Node(node), headline, proof);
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
            ("a", "is ill"),
            ("b", "is ill"),
            ("c", "is ill"),
            ("d", "is dead"),
        ];
        let causes = causes(&given);
        let sentences: Vec<String> = group_causes(&causes).iter().map(Group::sentence).collect();
        assert_eq!(
            sentences,
            ["a is ill. The same on 2 more nodes: b, c", "d is dead"]
        );
    }

    #[test]
    fn services_that_need_the_same_label_are_one_cause_wherever_they_stand() {
        let mut causes = causes(&[("web", "waits"), ("db", "waits"), ("api", "waits")]);
        for (Cause { finding, .. }, zone) in causes.iter_mut().zip(["b", "c", "b"]) {
            finding.subject = Subject::Service(finding.subject.to_string());
            let step = Step::manual(Target::AnyManager, Effect::Configures, "label a node", None);
            let repair = Change::LabelNode {
                node: "node1".into(),
                label: "zone".into(),
                value: zone.into(),
            };
            finding.remedy = Some(Remedy::new("Label", "", vec![step.deciding([repair])]));
        }
        let sentences: Vec<String> = group_causes(&causes).iter().map(Group::sentence).collect();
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
        let said = group_causes(&causes(&given))[0].describe_others().unwrap();
        assert!(
            said.starts_with("The same on 499 more nodes: n1, n2, "),
            "{said}"
        );
        assert!(said.ends_with(", n6 and 493 more"), "{said}");
    }
}
