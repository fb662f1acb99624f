//! A rule as a check.

use super::expression::{self, Expression, Path, Step};
use super::facts::{Facts, HostFacts, value_of};
use super::log_lines::LogLines;
use super::message::{Message, shown};
use super::values::{self, Part};
use cel::common::value::Val;
use cel::{Context, Value};
use std::collections::{BTreeMap, BTreeSet};
use swarm_facts::{FactGroup, Gap, GapReason, Host, NodeName, Snapshot, Source};
use swarm_model::{
    Check, CheckContext, Effect, Evidence, Findings, Meta, Subject, Target, shell_quote,
};

/// The most findings of one rule; the last one says how many more there are.
const MAX_FINDINGS: usize = 100;
/// The most pieces of evidence of one finding.
const MAX_EVIDENCE: usize = 8;
/// The last lines of the log that a finding shows.
const LINES_SHOWN: usize = 3;

/// What a rule is judged on, and so how often.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Subjects {
    /// Once for the whole swarm.
    Swarm,
    /// Each host that was examined.
    Host,
    /// Each entry of the node list.
    Node,
    /// Each service.
    Service,
    /// Each task.
    Task,
    /// Each network that the engine of a host lists.
    Network,
    /// Each probe from a host to another one.
    Link,
    /// The matching lines in the log of each host.
    Log,
}

/// What to do, with values.
pub(super) struct Remedy {
    pub(super) text: Message,
    pub(super) commands: Vec<Message>,
}

/// What a user wrote as the remedy. It is shown and never carried out.
pub(super) fn by_hand(title: String, commands: Vec<String>, node: Target) -> swarm_model::Remedy {
    let text = if commands.is_empty() {
        title.clone()
    } else {
        "run these commands".to_owned()
    };
    let step = swarm_model::Step::manual(node, Effect::Varies, text, commands);
    swarm_model::Remedy::new(title, "The rule does not state the effect.", vec![step])
}

/// A check that a user wrote.
pub struct Rule {
    pub(super) meta: Meta,
    pub(super) subjects: Subjects,
    /// The condition; a log rule may have none.
    pub(super) when: Option<Expression>,
    /// The single values that the condition reads.
    pub(super) values: Vec<Expression>,
    pub(super) message: Message,
    pub(super) evidence: Vec<Expression>,
    pub(super) remedy: Option<Remedy>,
    pub(super) log: Option<LogLines>,
}

/// One thing that the rule is judged on.
struct Case<'a> {
    subject: Subject,
    host: Option<&'a HostFacts>,
    /// The variables of this subject.
    variables: Vec<(&'static str, Part)>,
    /// Evidence that is there before the condition is evaluated.
    lines: Vec<Evidence>,
    /// The nodes on which it shows.
    on: Vec<NodeName>,
}

impl Check for Rule {
    fn meta(&self) -> &Meta {
        &self.meta
    }

    fn each_host(&self) -> bool {
        matches!(
            self.subjects,
            Subjects::Host | Subjects::Network | Subjects::Link | Subjects::Log
        )
    }

    fn judge(&self, ctx: &CheckContext<'_>, out: &mut Findings<'_>) {
        let (swarm, host) = self.fields();
        let lists = [Subjects::Node, Subjects::Service, Subjects::Task];
        let fields = lists
            .into_iter()
            .filter_map(|list| Some((list.root()?, self.fields_of(list)?)))
            .collect::<BTreeMap<_, _>>();
        let facts = Facts::of(ctx.snapshot, &swarm, &fields, &host);
        let mut context = expression::context(ctx.snapshot.taken);
        for (name, valued) in &facts.swarm {
            if let Ok((value, _)) = valued
                && self
                    .expressions()
                    .any(|it| it.facts.iter().any(|path| path.root == *name))
            {
                context.add_variable_as_val(*name, value.clone());
            }
        }
        if self
            .expressions()
            .any(|it| it.facts.iter().any(|path| path.root == "hosts"))
        {
            context.add_variable_as_val("hosts", facts.host_list());
        }
        let mut more = 0_usize;
        for case in self.cases(ctx.snapshot, &facts, out) {
            self.judge_case(case, &facts, &context, out, &mut more);
        }
        if let Some(last) = out.found.last_mut()
            && more > 0
        {
            last.summary
                .push_str(&format!("; {more} more subjects have the same problem"));
        }
    }
}

impl Rule {
    /// What is valid in its condition, but cannot be meant.
    pub fn warnings(&self) -> &[String] {
        self.when.as_ref().map_or(&[], |when| &when.warnings)
    }

    fn expressions(&self) -> impl Iterator<Item = &Expression> {
        let remedy = self
            .remedy
            .iter()
            .flat_map(|remedy| std::iter::once(&remedy.text).chain(&remedy.commands));
        let messages = std::iter::once(&self.message)
            .chain(remedy)
            .flat_map(Message::expressions);
        self.when.iter().chain(&self.evidence).chain(messages)
    }

    /// The names of the facts that it reads: of the swarm, and of hosts.
    fn fields(&self) -> (BTreeSet<String>, BTreeSet<String>) {
        let mut swarm: BTreeSet<String> = self
            .subjects
            .root()
            .map(str::to_owned)
            .into_iter()
            .collect();
        let mut host: BTreeSet<String> = self
            .subjects
            .host_field()
            .map(str::to_owned)
            .into_iter()
            .collect();
        for path in self.expressions().flat_map(|it| &it.facts) {
            let mut fields = path.steps.iter().filter_map(|step| match step {
                Step::Field(name) => Some(name.clone()),
                Step::Each => None,
            });
            match path.root.as_str() {
                "host" | "hosts" => host.extend(fields.next()),
                root => drop(swarm.insert(root.to_owned())),
            }
        }
        (swarm, host)
    }

    /// The fields of nodes, services or tasks that it reads; none where it reads one as a whole.
    fn fields_of(&self, list: Subjects) -> Option<BTreeSet<String>> {
        // The subject of a finding is made of these.
        let mut fields = BTreeSet::from(["name", "node", "service"].map(str::to_owned));
        for (path, as_a_whole) in self.expressions().flat_map(|it| &it.parts) {
            let steps = match path.steps.split_first() {
                Some((Step::Each, rest)) if Some(path.root.as_str()) == list.root() => rest,
                None if Some(path.root.as_str()) == list.root() && *as_a_whole == 0 => continue,
                None if Some(path.root.as_str()) == list.root() => return None,
                _ if self.subjects == list && path.root == list.variable() => path.steps.as_slice(),
                _ => continue,
            };
            match steps.first() {
                Some(Step::Field(name)) => drop(fields.insert(name.clone())),
                None if *as_a_whole == 0 => {}
                Some(Step::Each) | None => return None,
            }
        }
        Some(fields)
    }

    /// The kinds of artifacts that it reads.
    pub(super) fn needs(&self) -> BTreeSet<FactGroup> {
        let (mut swarm, host) = self.fields();
        if self.subjects == Subjects::Task {
            // A finding names the service and the node of the task.
            swarm.extend(["services", "nodes"].map(str::to_owned));
        }
        let known = |names: BTreeSet<String>, facts: &'static [(&'static str, FactGroup)]| {
            let read = move |(name, _): &&(&'static str, FactGroup)| names.contains(*name);
            facts.iter().filter(read).map(|(_, need)| *need)
        };
        let log = self.log.iter().map(|_| FactGroup::EngineLog);
        known(swarm, Snapshot::FACTS)
            .chain(known(host, Host::FACTS))
            .chain(log)
            .collect::<BTreeSet<_>>()
    }

    fn cases<'a>(
        &self,
        snapshot: &Snapshot,
        facts: &'a Facts,
        out: &mut Findings<'_>,
    ) -> Vec<Case<'a>> {
        let case = |subject: Subject, host, variables| Case {
            subject,
            host,
            variables,
            lines: Vec::new(),
            on: Vec::new(),
        };
        let mut cases = Vec::new();
        match self.subjects {
            Subjects::Swarm => cases.push(case(Subject::Cluster, None, Vec::new())),
            Subjects::Node | Subjects::Service | Subjects::Task => {
                let root = self.subjects.root().unwrap_or_default();
                let variable = self.subjects.variable();
                match facts.swarm.get(root) {
                    Some(Ok((value, _))) => {
                        let names = Names::of(snapshot);
                        for element in values::elements(value.as_ref()) {
                            let (subject, on) = names.subject(self.subjects, element.as_ref());
                            let one = case(subject, None, vec![(variable, element.clone())]);
                            cases.push(Case { on, ..one });
                        }
                    }
                    Some(Err(gap)) => out.inconclusive(Subject::Cluster, gap.clone()),
                    None => {}
                }
            }
            Subjects::Host | Subjects::Network | Subjects::Link | Subjects::Log => {
                for (host, known) in snapshot.hosts.iter().zip(&facts.hosts) {
                    match self.host_cases(host, known) {
                        Ok(more) => cases.extend(more),
                        Err(gap) => out.inconclusive(Subject::Node(known.name.clone()), gap),
                    }
                }
            }
        }
        cases
    }

    fn host_cases<'a>(&self, host: &Host, known: &'a HostFacts) -> Result<Vec<Case<'a>>, Gap> {
        let node = Subject::Node(known.name.clone());
        let own = ("host", known.value.clone());
        let case = |subject, variables, lines| Case {
            subject,
            host: Some(known),
            variables,
            lines,
            on: vec![known.name.clone()],
        };
        if let Some(pattern) = &self.log {
            let log = host.log.get()?;
            let Some((lines, count)) = pattern.find(log, host.taken)? else {
                return Ok(Vec::new());
            };
            let variables = vec![
                own,
                (
                    "count",
                    values::int(i64::try_from(count).unwrap_or(i64::MAX)),
                ),
                ("line", value_of(&lines.last(), &log.source, None, None)?),
            ];
            let shown = lines.iter().rev().take(LINES_SHOWN).rev();
            return Ok(vec![case(
                node,
                variables,
                shown.map(|line| Evidence::log(log, line)).collect(),
            )]);
        }
        let Some(field) = self.subjects.host_field() else {
            return Ok(vec![case(node, vec![own], Vec::new())]);
        };
        match known.get(field) {
            Some(Ok((value, _))) => Ok(values::elements(value.as_ref())
                .iter()
                .map(|element| {
                    let subject = match self.subjects {
                        Subjects::Link => Subject::Link {
                            from: known.name.clone(),
                            to: peer(element.as_ref()),
                        },
                        _ => Subject::Network(text(element.as_ref(), &["name"])),
                    };
                    case(
                        subject,
                        vec![own.clone(), (self.subjects.variable(), element.clone())],
                        Vec::new(),
                    )
                })
                .collect()),
            Some(Err(gap)) => Err(gap.clone()),
            None => Ok(Vec::new()),
        }
    }

    fn judge_case(
        &self,
        case: Case<'_>,
        facts: &Facts,
        context: &Context<'_, '_>,
        out: &mut Findings<'_>,
        more: &mut usize,
    ) {
        let mut context = context.new_inner_scope();
        for (name, value) in case.variables {
            context.add_variable_as_val(name, value);
        }
        if let Some(when) = &self.when {
            let fires = self.source(when, facts, case.host).and_then(|source| {
                let undecided = |what: String| Gap {
                    source: self.or_own(source),
                    why: GapReason::Undecidable { what },
                };
                match when.evaluate(&context) {
                    Ok(Value::Bool(fires)) => Ok(fires),
                    Ok(_) => Err(undecided(
                        "the condition of the rule is neither true nor false".to_owned(),
                    )),
                    Err(what) => Err(undecided(format!(
                        "the condition of the rule has no value: {what}"
                    ))),
                }
            });
            match fires {
                Ok(true) => {}
                Ok(false) => return,
                Err(gap) => return out.inconclusive(case.subject, gap),
            }
        }
        let mut evidence = case.lines;
        evidence.extend(self.evidence(facts, case.host, &context));
        evidence.truncate(MAX_EVIDENCE);
        // Several probes of one link are one finding.
        if let Some(same) = out
            .found
            .iter_mut()
            .find(|finding| finding.subject == case.subject)
        {
            let room = MAX_EVIDENCE.saturating_sub(same.evidence().len());
            for piece in evidence.into_iter().take(room) {
                same.with(piece);
            }
            return;
        }
        if out.found.len() >= MAX_FINDINGS {
            *more += 1;
            return;
        }
        let mut evidence = evidence.into_iter();
        let Some(first) = evidence.next() else { return };
        // What the managers list is changed on a manager.
        let node = match (self.subjects, case.host) {
            (Subjects::Host | Subjects::Link | Subjects::Log, Some(host)) => {
                Target::Node(host.name.clone())
            }
            _ => Target::AnyManager,
        };
        let summary = self.message.rendered(&context, str::to_owned);
        let finding = out.report(case.subject, summary, first);
        finding.on_nodes(case.on);
        for piece in evidence {
            finding.with(piece);
        }
        if let Some(remedy) = &self.remedy {
            let commands = remedy
                .commands
                .iter()
                .map(|command| command.rendered(&context, shell_quote));
            finding.remedy(by_hand(
                remedy.text.rendered(&context, str::to_owned),
                commands.collect(),
                node,
            ));
        }
    }

    /// The source of what an expression reads, or the first gap in it.
    fn source<'a>(
        &self,
        expression: &Expression,
        facts: &'a Facts,
        host: Option<&'a HostFacts>,
    ) -> Result<Option<&'a Source>, Gap> {
        let mut source = None;
        for path in &expression.facts {
            source = source.or(self.look_up(path, facts, host)?);
        }
        Ok(source)
    }

    /// The first gap on a path, and the source of what it leads to. `host` is the host of the subject.
    fn look_up<'a>(
        &self,
        path: &Path,
        facts: &'a Facts,
        host: Option<&'a HostFacts>,
    ) -> Result<Option<&'a Source>, Gap> {
        let of_host = |steps: &[Step]| host.map_or(Ok(None), |host| host.look_up(steps));
        match path.root.as_str() {
            "host" => of_host(&path.steps),
            // The subject is an element of a list: `node.state` is in `nodes`.
            root if root == self.subjects.variable() => {
                match (self.subjects.root(), self.subjects.host_field()) {
                    (Some(list), _) => facts.look_up(list, &[]),
                    (None, Some(field)) => of_host(&[Step::Field(field.to_owned())]),
                    (None, None) => Ok(None),
                }
            }
            root => facts.look_up(root, &path.steps),
        }
    }

    /// The source; the rule itself where it reads no fact.
    fn or_own(&self, source: Option<&Source>) -> Source {
        source.cloned().unwrap_or_else(|| Source {
            need: FactGroup::Info,
            artifact: self.meta.id.to_string(),
            origin: format!("rule {}", self.meta.id),
        })
    }

    /// The values that the rule names as evidence, else those that its condition reads.
    fn evidence(
        &self,
        facts: &Facts,
        host: Option<&HostFacts>,
        context: &Context<'_, '_>,
    ) -> Vec<Evidence> {
        let named = self.evidence.iter().filter_map(|it| {
            let value = it.evaluate(context).ok()?;
            let source = self.or_own(self.source(it, facts, host).ok()?);
            Some(Evidence::Value {
                source,
                shown: format!("{} = {}", it.text, shown(&value)),
            })
        });
        let mut evidence: Vec<Evidence> = named.collect();
        if !evidence.is_empty() {
            return evidence;
        }
        let Some(when) = self.when.as_ref() else {
            return evidence;
        };
        let Ok(source) = self
            .source(when, facts, host)
            .map(|source| self.or_own(source))
        else {
            return evidence;
        };
        for read in &self.values {
            if let Ok(value) = read.evaluate(context) {
                let shown = format!("{} = {}", read.text, shown(&value));
                evidence.push(Evidence::Value {
                    source: source.clone(),
                    shown,
                });
            }
        }
        if evidence.is_empty() {
            evidence.push(Evidence::Value {
                source,
                shown: when.text.trim().to_owned(),
            });
        }
        evidence
    }
}

impl Subjects {
    /// The fact about the swarm that lists the subjects.
    fn root(self) -> Option<&'static str> {
        match self {
            Self::Node => Some("nodes"),
            Self::Service => Some("services"),
            Self::Task => Some("tasks"),
            Self::Swarm | Self::Host | Self::Network | Self::Link | Self::Log => None,
        }
    }

    /// The fact of a host that lists the subjects.
    fn host_field(self) -> Option<&'static str> {
        match self {
            Self::Network => Some("networks"),
            Self::Link => Some("probes"),
            Self::Swarm | Self::Host | Self::Node | Self::Service | Self::Task | Self::Log => None,
        }
    }

    /// The variable that holds the subject.
    fn variable(self) -> &'static str {
        match self {
            Self::Node => "node",
            Self::Service => "service",
            Self::Task => "task",
            Self::Network => "network",
            Self::Link => "link",
            Self::Swarm | Self::Host | Self::Log => "host",
        }
    }
}

/// A text inside a value; empty where it is not there.
fn text(value: &dyn Val, path: &[&str]) -> String {
    match path.split_first() {
        Some((name, rest)) => values::field(value, name)
            .map(|inside| text(inside, rest))
            .unwrap_or_default(),
        None => values::text(value).unwrap_or_default().to_owned(),
    }
}

/// The other end of a probe: its hostname, else its address.
fn peer(probe: &dyn Val) -> NodeName {
    let name = text(probe, &["peer", "name"]);
    NodeName(if name.is_empty() {
        text(probe, &["peer", "addr"])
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

    /// What a finding about an element is about, and the nodes on which it shows.
    fn subject(&self, subjects: Subjects, element: &dyn Val) -> (Subject, Vec<NodeName>) {
        match subjects {
            Subjects::Node => (
                Subject::Node(NodeName(text(element, &["name"]))),
                Vec::new(),
            ),
            Subjects::Task => {
                let id = text(element, &["service"]);
                let name = self
                    .services
                    .get(id.as_str())
                    .map_or(id.clone(), |name| (*name).to_owned());
                let node = self
                    .nodes
                    .get(text(element, &["node"]).as_str())
                    .map(|name| (*name).clone());
                (Subject::Service(name), node.into_iter().collect())
            }
            _ => (Subject::Service(text(element, &["name"])), Vec::new()),
        }
    }
}
