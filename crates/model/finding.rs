//! What a check says when something is wrong, and the evidence it has to bring.

use crate::{Condition, Meta, Remedy, Role, Str};
use catalogue::Severity;
use catalogue::{Found, Row};
use facts::host::Protocol;
use facts::{Gap, NodeName, Seen, Source, Timestamp};
use std::fmt;

/// Confidence of a finding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Confidence {
    /// There are signs of it; other causes fit as well.
    Low,
    /// One known cause explains the evidence.
    Medium,
    /// The evidence allows no other explanation.
    High,
}

impl Confidence {
    /// The word for it, in lower case.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Low => "low",
            Self::Medium => "medium",
            Self::High => "high",
        }
    }
}

/// What a finding is about.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject {
    /// The swarm as a whole.
    Cluster,
    /// One node.
    Node(NodeName),
    /// The way from one node to another, by the names they go by.
    Link {
        /// Where it begins.
        from: NodeName,
        /// Where it ends.
        to: NodeName,
    },
    /// A service, by name.
    Service(String),
    /// A network, by name.
    Network(String),
}

/// Makes a fact the subject of findings. A container stands for its service.
macro_rules! subjects {
    ($($fact:ty => $kind:ident by $name:ident,)*) => {$(
        impl From<&$fact> for Subject {
            fn from(fact: &$fact) -> Self {
                Self::$kind(fact.$name.clone())
            }
        }
    )*};
}

subjects! {
    facts::Host => Node by name,
    facts::swarm::Node => Node by name,
    facts::service::Service => Service by name,
    facts::container::Container => Service by service_name,
    facts::network::Network => Network by name,
}

impl Subject {
    /// The path from a host to another node.
    pub fn link(from: &facts::Host, to: NodeName) -> Self {
        Self::Link { from: from.name.clone(), to }
    }

    /// The word for its kind.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Cluster => "cluster",
            Self::Node(_) => "node",
            Self::Link { .. } => "link",
            Self::Service(_) => "service",
            Self::Network(_) => "network",
        }
    }

    /// Whether a problem on `self` can show at `other`: they are the same, one is the whole swarm, or one is
    /// an end of the other.
    pub fn overlaps(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Cluster, _) | (_, Self::Cluster) => true,
            (Self::Node(node), Self::Link { from, to }) | (Self::Link { from, to }, Self::Node(node)) => {
                node == from || node == to
            }
            // A path has no direction here: both ends report it, each from its own side.
            (Self::Link { from, to }, Self::Link { from: other_from, to: other_to }) => {
                (from, to) == (other_from, other_to) || (from, to) == (other_to, other_from)
            }
            _ => self == other,
        }
    }
}

/// A protocol and port between nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Flow {
    /// The protocol.
    pub protocol: Protocol,
    /// The port; 0 for ESP, which has none.
    pub port: u16,
}

impl Flow {
    /// A TCP port.
    pub fn tcp(port: u16) -> Self {
        Self { protocol: Protocol::Tcp, port }
    }

    /// A UDP port.
    pub fn udp(port: u16) -> Self {
        Self { protocol: Protocol::Udp, port }
    }

    /// IP protocol 50.
    pub fn esp() -> Self {
        Self { protocol: Protocol::Esp, port: 0 }
    }
}

impl fmt::Display for Flow {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.port, self.protocol)
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Cluster => f.write_str("the swarm"),
            Self::Node(name) => write!(f, "{name}"),
            Self::Link { from, to } => write!(f, "{from} -> {to}"),
            Self::Service(name) => write!(f, "service {name}"),
            Self::Network(name) => write!(f, "network {name}"),
        }
    }
}

/// Something the reader can go and see.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Evidence {
    /// A line of a text.
    Line {
        /// Where the text is.
        source: Source,
        /// The number of the line, from 1.
        line: u32,
        /// When it was logged; `None` where the line has no time.
        at: Option<Timestamp>,
        /// The line.
        text: String,
    },
    /// A value.
    Value {
        /// Where it was read.
        source: Source,
        /// The value, named.
        shown: String,
    },
    /// Something that is not there, or could not be had.
    Absent {
        /// Where it was looked for.
        source: Source,
        /// What was looked for.
        what: String,
    },
}

impl Evidence {
    /// A value that was seen.
    pub fn value<T>(seen: &Seen<T>, shown: impl fmt::Display) -> Self {
        Self::Value { source: seen.source.clone(), shown: shown.to_string() }
    }

    /// A line that was seen.
    pub fn line<T>(seen: &Seen<T>, line: u32, text: impl Into<String>) -> Self {
        Self::Line { source: seen.source.clone(), line, at: None, text: text.into() }
    }

    /// A line of the engine's log, with its error.
    pub fn log<T>(seen: &Seen<T>, line: &facts::log::Line) -> Self {
        let source = Source { origin: line.file.clone(), ..seen.source.clone() };
        Self::Line { source, line: line.number, at: line.at, text: line.text() }
    }

    /// What is not where it would have to be.
    pub fn absent<T>(seen: &Seen<T>, what: impl Into<String>) -> Self {
        Self::Absent { source: seen.source.clone(), what: what.into() }
    }

    /// An attempt to look that says something by the way it failed.
    pub fn gap(gap: &Gap) -> Self {
        Self::Absent { source: gap.source.clone(), what: gap.why.to_string() }
    }
}

/// Something that is wrong.
#[derive(Clone, Debug, PartialEq)]
pub struct Finding {
    /// The id of the check.
    pub check: Str,
    /// Severity of the finding.
    pub severity: Severity,
    /// How sure it is.
    pub confidence: Confidence,
    /// What it is about.
    pub subject: Subject,
    /// One sentence with the values first-hand, and no advice.
    pub summary: String,
    /// The id of the row of the catalogue that names its cause.
    pub known_error: Option<&'static str>,
    /// Never empty: [`Findings::report`] demands the first.
    pub evidence: Vec<Evidence>,
    /// Where else it is felt.
    felt: Vec<Subject>,
    /// What to do.
    pub remedy: Option<Remedy>,
    /// For a root cause with a need that is unknown: which one, and what would settle it.
    pub unsettled: Option<String>,
    /// Where the summary counts log lines: what a single one adds to the title of the check, possibly nothing.
    pub gist: Option<String>,
    /// The node from which it was seen, where several were examined.
    pub vantage: Option<NodeName>,
    /// For a broken path, its hops from the client on; the last one is broken.
    pub hops: Vec<String>,
    /// The nodes on which it shows: a problem on one of them may be its cause.
    pub on_nodes: Vec<NodeName>,
    /// The other ends of the paths that it is about, where its subject is the node at this end; empty for all.
    pub peers: Vec<NodeName>,
    /// The flows that it is about; empty for all.
    pub flows: Vec<Flow>,
    /// What it says about conditions.
    pub role: Role,
    /// The conditions that its evidence points to, besides the needs of those that it shows.
    pub rests_on: Vec<Condition>,
    /// The service that its subject needs: an error of that service is its cause.
    pub needs: Option<Subject>,
    /// The service whose last update the remedy describes.
    pub named_update: Option<String>,
    /// A guess at the cause, which holds only while no other finding is the cause.
    pub(crate) suspicion: Option<String>,
}

impl Finding {
    /// Whether a problem on `subject` can cause this finding.
    pub fn affected_by(&self, subject: &Subject) -> bool {
        subject.overlaps(&self.subject) || self.shows_on(subject)
    }

    /// Whether both are about the same problem, whatever their evidence is.
    pub fn is_same_problem(&self, other: &Self) -> bool {
        (&self.check, &self.subject, self.role) == (&other.check, &other.subject, other.role)
            && (self.known_error, &self.rests_on) == (other.known_error, &other.rests_on)
    }

    /// Whether the subject includes a node that [`Self::on_nodes`] named.
    pub fn shows_on(&self, subject: &Subject) -> bool {
        self.on_nodes.iter().any(|node| subject.overlaps(&Subject::Node(node.clone())))
    }

    /// Says on which nodes it shows, where its subject is not a node.
    pub fn on_nodes(&mut self, nodes: impl IntoIterator<Item = NodeName>) -> &mut Self {
        self.on_nodes.extend(nodes);
        self
    }

    /// What proves it.
    pub fn evidence(&self) -> &[Evidence] {
        &self.evidence
    }

    /// Its subject, and where else it shows.
    pub fn places(&self) -> impl Iterator<Item = &Subject> {
        std::iter::once(&self.subject).chain(&self.felt)
    }

    /// Changes where its evidence was seen.
    pub fn sources(&mut self, change: impl Fn(&mut Source)) {
        for piece in &mut self.evidence {
            let (Evidence::Line { source, .. }
            | Evidence::Value { source, .. }
            | Evidence::Absent { source, .. }) = piece;
            change(source);
        }
    }

    /// Says where else it is felt: a service on the node where its tasks are, for one. A finding there may then
    /// be its cause, or follow from it.
    pub fn also_affects(&mut self, place: impl Into<Subject>) -> &mut Self {
        self.also_affects_all([place])
    }

    /// The same for several places.
    pub fn also_affects_all(&mut self, places: impl IntoIterator<Item: Into<Subject>>) -> &mut Self {
        self.felt.extend(places.into_iter().map(Into::into));
        self
    }

    /// Says that its evidence points to a further condition, which its check lists under `may rest on`.
    pub fn rests_on(&mut self, condition: Condition) -> &mut Self {
        debug_assert!(self.role.may_rest_on.contains(&condition), "{}: {condition:?}", self.check);
        self.rests_on.push(condition);
        self
    }

    /// Names the known error that is its cause, if there is one.
    pub fn known_error<'f>(&mut self, error: impl Into<Option<&'f Found>>) -> &mut Self {
        self.known_error = error.into().map(|error| error.row.id.as_str());
        self
    }

    /// Says that its evidence points to the conditions of these rows, as far as its check lists them.
    pub fn rests_on_those_of(&mut self, rows: impl Iterator<Item = &'static Row>) -> &mut Self {
        let listed = self.role.may_rest_on;
        self.rests_on.extend(
            rows.filter_map(|row| Condition::named(row.condition.as_deref()?))
                .filter(|it| listed.contains(it)),
        );
        self
    }

    /// The time of its newest log line, if it has no other evidence.
    pub(crate) fn last_logged(&self) -> Option<Timestamp> {
        let logged = |piece: &Evidence| if let Evidence::Line { at, .. } = piece { *at } else { None };
        self.evidence.iter().map(logged).collect::<Option<Vec<_>>>()?.into_iter().max()
    }

    /// Whether only old log lines speak for it.
    pub fn is_past(&self, now: Timestamp) -> bool {
        self.last_logged().is_some_and(|at| now.duration_since(at) > crate::freshness::RECENT)
    }

    /// Names the other ends of the paths that the finding is about. The paths to the remaining nodes work.
    pub fn between(&mut self, peers: impl IntoIterator<Item = NodeName>) -> &mut Self {
        self.peers.extend(peers);
        self
    }

    /// Names a flow that the finding is about. It explains no finding about other flows.
    pub fn about(&mut self, flow: Flow) -> &mut Self {
        self.flows.push(flow);
        self
    }

    /// Names the service that its subject needs, and that may be its cause.
    pub fn needs_service(&mut self, name: &str) -> &mut Self {
        self.needs = Some(Subject::Service(name.to_owned()));
        self
    }

    /// Adds a guess at the cause. The summary shows it only if no other finding is the cause.
    pub fn suspect(&mut self, guess: String) -> &mut Self {
        self.suspicion = Some(guess);
        self
    }

    /// Moves the guess at the cause into the summary.
    pub fn reveal_suspicion(&mut self) {
        if let Some(guess) = self.suspicion.take() {
            self.summary = format!("{}; {guess}", self.summary);
        }
    }

    /// Says that the summary counts log lines, and gives the [`Self::gist`] that `explain` prints for a single one.
    pub fn counts_lines(&mut self, gist: impl Into<String>) -> &mut Self {
        self.gist = Some(gist.into());
        self
    }

    /// Adds evidence.
    pub fn with(&mut self, evidence: Evidence) -> &mut Self {
        self.evidence.push(evidence);
        self
    }

    /// Adds each piece of evidence that there is.
    pub fn with_all(&mut self, evidence: impl IntoIterator<Item = Evidence>) -> &mut Self {
        self.evidence.extend(evidence);
        self
    }

    /// Says how sure it is; a finding is proven unless it says less.
    pub fn confidence(&mut self, confidence: Confidence) -> &mut Self {
        self.confidence = confidence;
        self
    }

    /// Sets a severity other than the check's own.
    pub fn severity(&mut self, severity: Severity) -> &mut Self {
        self.severity = severity;
        self
    }

    /// Says what to do.
    pub fn remedy(&mut self, remedy: Remedy) -> &mut Self {
        self.remedy = Some(remedy);
        self
    }
}

/// What one check found, and what it could not judge.
pub struct Findings<'a> {
    /// The check.
    pub meta: &'a Meta,
    /// What is wrong.
    pub found: Vec<Finding>,
    /// What could not be judged, and why.
    pub unknown: Vec<(Subject, Gap)>,
}

impl<'a> Findings<'a> {
    /// Nothing yet.
    pub fn of(meta: &'a Meta) -> Self {
        Self { meta, found: Vec::new(), unknown: Vec::new() }
    }

    /// Something is wrong with `subject`, and here is the first proof.
    pub fn report(
        &mut self,
        subject: impl Into<Subject>,
        summary: impl Into<String>,
        first: Evidence,
    ) -> &mut Finding {
        let at = self.found.len();
        self.found.push(Finding {
            check: self.meta.id.clone(),
            severity: self.meta.severity,
            confidence: Confidence::High,
            subject: subject.into(),
            summary: summary.into(),
            known_error: None,
            evidence: vec![first],
            felt: Vec::new(),
            remedy: None,
            unsettled: None,
            vantage: None,
            gist: None,
            on_nodes: Vec::new(),
            peers: Vec::new(),
            flows: Vec::new(),
            role: self.meta.role,
            rests_on: Vec::new(),
            needs: None,
            named_update: None,
            suspicion: None,
            hops: Vec::new(),
        });
        &mut self.found[at]
    }

    /// The same with several proofs. Without any there is no finding.
    pub fn report_all(
        &mut self,
        subject: impl Into<Subject>,
        summary: impl Into<String>,
        evidence: impl IntoIterator<Item = Evidence>,
    ) -> Option<&mut Finding> {
        let mut evidence = evidence.into_iter();
        Some(self.report(subject, summary, evidence.next()?).with_all(evidence))
    }

    /// `subject` could not be judged. For loops, where `?` would give up on the rest.
    pub fn inconclusive(&mut self, subject: impl Into<Subject>, gap: Gap) {
        self.unknown.push((subject.into(), gap));
    }

    /// The value; in its place a gap leaves `subject` inconclusive.
    pub fn known<T>(&mut self, subject: impl Into<Subject>, value: Result<T, Gap>) -> Option<T> {
        value.map_err(|gap| self.inconclusive(subject, gap)).ok()
    }
}
