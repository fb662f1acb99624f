//! Lists the subjects of a rule, each with the variables that its expressions see.

use super::Rule;
use crate::facts::{Facts, HostFacts, to_cel_value};
use crate::log_lines::LogLines;
use crate::subjects::Subjects;
use crate::values::{self, CelValue};
use cel::common::value::Val;
use std::collections::BTreeMap;
use swarm_facts::{Gap, Host, NodeName, Snapshot};
use swarm_model::{Evidence, Findings, Subject};

/// How many of the last matching log lines a finding shows.
const LINES_SHOWN: usize = 3;

/// One subject for which a rule is evaluated.
pub(super) struct Case<'a> {
    pub(super) subject: Subject,
    pub(super) host: Option<&'a HostFacts>,
    pub(super) variables: Vec<(&'static str, CelValue)>,
    /// The log lines that matched, for a log rule.
    pub(super) lines: Vec<Evidence>,
    /// The nodes on which the problem shows.
    pub(super) nodes: Vec<NodeName>,
}

impl<'a> Case<'a> {
    fn new(subject: Subject) -> Self {
        Self {
            subject,
            host: None,
            variables: Vec::new(),
            lines: Vec::new(),
            nodes: Vec::new(),
        }
    }

    fn for_host(host: &'a HostFacts) -> Self {
        Self {
            subject: Subject::Node(host.name.clone()),
            host: Some(host),
            variables: vec![("host", host.value.clone())],
            lines: Vec::new(),
            nodes: vec![host.name.clone()],
        }
    }
}

impl Rule {
    /// Lists the cases. If the fact with the subjects could not be collected, reports the reason to `out` instead.
    pub(super) fn cases<'a>(
        &self,
        snapshot: &Snapshot,
        facts: &'a Facts,
        out: &mut Findings<'_>,
    ) -> Vec<Case<'a>> {
        let mut cases = Vec::new();
        match self.subjects {
            Subjects::Swarm => cases.push(Case::new(Subject::Cluster)),
            Subjects::Node | Subjects::Service | Subjects::Task => {
                match facts
                    .swarm
                    .get(self.subjects.list_in_swarm().unwrap_or_default())
                {
                    Some(Ok((list, _))) => cases = self.list_cases(list, snapshot),
                    Some(Err(gap)) => out.inconclusive(Subject::Cluster, gap.clone()),
                    None => {}
                }
            }
            Subjects::Host | Subjects::Network | Subjects::Link | Subjects::Log => {
                for (host, host_facts) in snapshot.hosts.iter().zip(&facts.hosts) {
                    match self.host_cases(host, host_facts) {
                        Ok(more) => cases.extend(more),
                        Err(gap) => out.inconclusive(Subject::Node(host_facts.name.clone()), gap),
                    }
                }
            }
        }
        cases
    }

    /// One case for each node, service or task.
    fn list_cases(&self, list: &CelValue, snapshot: &Snapshot) -> Vec<Case<'static>> {
        let names = Names::of(snapshot);
        let mut cases = Vec::new();
        for element in values::elements(list.as_ref()) {
            let (subject, nodes) = names.subject(self.subjects, element.as_ref());
            cases.push(Case {
                variables: vec![(self.subjects.variable(), element.clone())],
                nodes,
                ..Case::new(subject)
            });
        }
        cases
    }

    /// The cases of one host: its log, the host itself, or each of its networks or links.
    fn host_cases<'a>(&self, host: &Host, facts: &'a HostFacts) -> Result<Vec<Case<'a>>, Gap> {
        if let Some(pattern) = &self.log {
            return Ok(Vec::from_iter(log_case(pattern, host, facts)?));
        }
        let Some(field) = self.subjects.list_in_host() else {
            // The rule is about the host itself.
            return Ok(vec![Case::for_host(facts)]);
        };
        let list = match facts.get(field) {
            Some(Ok((list, _))) => list,
            Some(Err(gap)) => return Err(gap.clone()),
            None => return Ok(Vec::new()),
        };

        let mut cases = Vec::new();
        for element in values::elements(list.as_ref()) {
            let mut case = Case::for_host(facts);
            case.subject = match self.subjects {
                Subjects::Link => Subject::Link {
                    from: facts.name.clone(),
                    to: peer_name(element.as_ref()),
                },
                _ => Subject::Network(text_at(element.as_ref(), &["name"])),
            };
            case.variables
                .push((self.subjects.variable(), element.clone()));
            cases.push(case);
        }
        Ok(cases)
    }
}

fn log_case<'a>(
    pattern: &LogLines,
    host: &Host,
    facts: &'a HostFacts,
) -> Result<Option<Case<'a>>, Gap> {
    let log = host.log.get()?;
    let Some((lines, count)) = pattern.find(log, host.taken)? else {
        return Ok(None);
    };

    let count = values::int(i64::try_from(count).unwrap_or(i64::MAX));
    let last_line = to_cel_value(&lines.last(), &log.source, None, None)?;
    let shown = &lines[lines.len().saturating_sub(LINES_SHOWN)..];

    let mut case = Case::for_host(facts);
    case.variables
        .extend([("count", count), ("line", last_line)]);
    case.lines = shown.iter().map(|line| Evidence::log(log, line)).collect();
    Ok(Some(case))
}

/// The text at a path of fields, or an empty string if there is none.
fn text_at(value: &dyn Val, path: &[&str]) -> String {
    match path.split_first() {
        Some((name, rest)) => values::field(value, name)
            .map(|inside| text_at(inside, rest))
            .unwrap_or_default(),
        None => values::text(value).unwrap_or_default().to_owned(),
    }
}

/// The other end of a probe: its hostname, else its address.
fn peer_name(probe: &dyn Val) -> NodeName {
    let name = text_at(probe, &["peer", "name"]);
    NodeName(if name.is_empty() {
        text_at(probe, &["peer", "addr"])
    } else {
        name
    })
}

/// The names of services and nodes by their ids.
struct Names<'a> {
    services: BTreeMap<&'a str, &'a str>,
    nodes: BTreeMap<&'a str, &'a NodeName>,
}

impl<'a> Names<'a> {
    fn of(snapshot: &'a Snapshot) -> Self {
        let services = snapshot.services.items().iter();
        let nodes = snapshot.nodes.items().iter();
        Self {
            services: services
                .map(|service| (service.id.as_str(), service.name.as_str()))
                .collect(),
            nodes: nodes.map(|node| (node.id.as_str(), &node.name)).collect(),
        }
    }

    /// The subject of a finding about an element, and the nodes on which the problem shows.
    fn subject(&self, subjects: Subjects, element: &dyn Val) -> (Subject, Vec<NodeName>) {
        match subjects {
            Subjects::Node => (
                Subject::Node(NodeName(text_at(element, &["name"]))),
                Vec::new(),
            ),
            // A finding about a task is reported on its service, and shows on the task's node.
            Subjects::Task => {
                let id = text_at(element, &["service"]);
                let name = self
                    .services
                    .get(id.as_str())
                    .map_or(id.clone(), |name| (*name).to_owned());
                let node = self
                    .nodes
                    .get(text_at(element, &["node"]).as_str())
                    .map(|name| (*name).clone());
                (Subject::Service(name), node.into_iter().collect())
            }
            // Only `Subjects::Service` is left, because the other kinds have no list in the swarm.
            _ => (Subject::Service(text_at(element, &["name"])), Vec::new()),
        }
    }
}
