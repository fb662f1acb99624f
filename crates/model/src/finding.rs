//! A problem that a check has found.
//!
//! A check calls [`Findings::report`], and adds details to the [`Finding`] that it gets back. Most checks only need
//! [`Finding::with`] and [`Finding::remedy`].
//!
//! Many fields only serve to find the root cause. They refer to *conditions*, the things that have to hold in a swarm, and to
//! *vitals*, the things that were measured, such as a published port.

mod evidence;
mod output;
mod sentence;
mod subject;

use crate::members::moved_host::MovedHost;
use crate::vitals::{Component, InferredFailure};
use crate::{CausalLinks, Condition, Remedy, Str};
use std::net::IpAddr;
use swarm_catalogue::{ErrorMatch, Row, Severity};
use swarm_facts::{NodeName, Source, Timestamp};

pub use evidence::Evidence;
pub use output::Findings;
pub use sentence::Clause;
pub use subject::{Flow, Subject};

/// How well the evidence of a finding rules out other explanations.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Confidence {
    /// The evidence suggests the problem, but other causes fit as well.
    Low,
    /// One known cause explains the evidence.
    Medium,
    /// The evidence allows no other explanation.
    High,
}

impl Confidence {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Low => "low",
            Self::Medium => "medium",
            Self::High => "high",
        }
    }
}

/// How far a check has followed a failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ExplanationDepth {
    /// The check knows what fails, but not why.
    Symptom,
    /// The check knows what the error means, but not which setting causes it.
    Meaning,
    /// The check knows what has to change.
    Setting,
}

/// What a failing workload is compared with, the nearest first.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Twin {
    /// The doctor's own probe of a server that the program fails to reach.
    Probe,
    /// Likewise, if the program connects and gets no answer.
    Server,
    /// A running task that has the same volume or port.
    Holder,
    Replica,
    /// The service before its last change.
    Predecessor,
    /// The stack file, with a key that the deploy has dropped.
    StackFile,
    /// A stack file with a setting that is yet to be deployed.
    UndeployedFile,
    /// Another service with the same image, or with the same server.
    Sibling,
}

/// One problem, with its evidence and its remedy.
#[derive(Clone, Debug, PartialEq)]
pub struct Finding {
    // What the reader sees.
    /// The id of the check.
    pub check: Str,
    /// How much damage the problem does.
    pub severity: Severity,
    /// How well the evidence rules out other explanations.
    pub confidence: Confidence,
    /// The object that has the problem.
    pub subject: Subject,
    /// One sentence that names the object and its values. Advice belongs in the remedy.
    ///
    /// It is only for showing. The diagnosis writes it last; until then it has the words that [`Findings::report`] was given.
    pub summary: String,
    /// Never empty, because [`Findings::report`] demands the first piece.
    pub evidence: Vec<Evidence>,
    /// The steps that solve the problem.
    pub remedy: Option<Remedy>,
    /// The id of the catalogue row that explains the error.
    pub known_error: Option<&'static str>,
    /// The hops of a broken path, from the client to the broken hop.
    pub hops: Vec<String>,
    /// What `explain` prints after the check's title when it was given a single log line, in place of a summary that counts lines.
    pub gist: Option<String>,
    /// Below [`ExplanationDepth::Setting`], the diagnosis looks further for the cause.
    pub depth: ExplanationDepth,
    /// A guess at the cause. It is added to the summary if no other finding turns out to be the cause.
    pub(crate) suspicion: Option<String>,
    pub(crate) sentence: sentence::Sentence,
    /// Whether its texts may have values of any length, and so are cut once they are masked.
    pub(crate) has_long_values: bool,
    /// Whether the cause of the subject's failure was searched for.
    #[doc(hidden)]
    pub is_searched: bool,
    /// The twin that has shown the cause.
    #[doc(hidden)]
    pub twin: Option<Twin>,

    // What links the finding to its cause and its consequences.
    /// The conditions that the finding shows to be broken, or explains.
    pub links: CausalLinks,
    /// Further conditions that its evidence points to.
    pub rests_on: Vec<Condition>,
    /// A service that the subject depends on. An error of that service becomes the cause.
    pub needs: Option<Subject>,
    /// The service whose tasks fail, if only the log of a worker says so.
    pub logged_service: Option<swarm_facts::ServiceId>,
    /// The last task of that service to fail.
    #[doc(hidden)]
    pub logged_task: Option<swarm_facts::TaskId>,
    /// Why the problem may be over. The finding then becomes this gap, unless a manager shows that it is over.
    #[doc(hidden)]
    pub may_be_over: Option<swarm_facts::Gap>,
    /// Limits a finding about a proxy to its routes to these workloads.
    pub leads_to: Vec<Subject>,
    /// The affected connections, each as the client's name and the server's `HOST:PORT`.
    pub connections: Vec<(String, String)>,
    /// The digests of the affected URLs.
    pub urls: Vec<String>,
    /// The nodes on which the problem shows. A fault of one of them may be the cause.
    pub on_nodes: Vec<NodeName>,
    /// The nodes that seem to have other addresses than this host knows.
    #[doc(hidden)]
    pub moved: Vec<MovedHost>,
    /// Limits a finding about a node to its paths to these peers. Empty means all peers.
    pub peers: Vec<NodeName>,
    /// Limits the finding to these ports and protocols. Empty means all traffic.
    pub flows: Vec<Flow>,
    /// The outages that the check infers without having tested them. The finding is overruled if all of them are seen to work.
    pub outages: Vec<InferredFailure>,
    /// A broken vital that the finding reports without a reason. Any finding that explains this vital takes precedence.
    pub restates: Option<Component>,
    /// The vitals that this finding puts in doubt, unless the user ignores the finding.
    pub doubts: Vec<Component>,
    /// Distinguishes findings of one check about the same subject, for example by the ID of an entry in the node list.
    pub object: Option<String>,
    /// Other affected objects, besides the subject.
    also_affected: Vec<Subject>,

    // What the diagnosis adds after the check has run.
    /// How its check knows of the outage.
    pub grounds: Option<crate::EvidenceKind>,
    /// Names something unknown that may be the real root cause, and how to find out.
    pub unsettled: Option<String>,
    /// What would show more about its cause.
    pub wanted: Vec<crate::Look>,
    /// Differences and changes that may be the cause, and that no second fact confirms.
    pub leads: Vec<String>,
    /// The nearby parts that were seen to work, if the cause of the failure is unknown.
    pub working: Vec<String>,
    /// The node from which it was seen, if several were examined.
    pub vantage: Option<NodeName>,
}

impl Finding {
    /// Whether a problem on `subject` can cause this finding.
    pub fn affected_by(&self, subject: &Subject) -> bool {
        subject.overlaps(&self.subject) || self.shows_on(subject)
    }

    /// Whether both are about the same problem, whatever their evidence is.
    pub fn is_same_problem(&self, other: &Self) -> bool {
        self.check == other.check
            && self.subject == other.subject
            && self.links == other.links
            && self.object == other.object
            && self.known_error == other.known_error
            && self.rests_on == other.rests_on
    }

    /// Whether the given subject includes one of the nodes in [`Self::on_nodes`].
    pub fn shows_on(&self, subject: &Subject) -> bool {
        self.on_nodes
            .iter()
            .any(|node| subject.overlaps(&Subject::Node(node.clone())))
    }

    /// Names the nodes on which the problem shows, for a subject that is not a node.
    pub fn on_nodes(&mut self, nodes: impl IntoIterator<Item = NodeName>) -> &mut Self {
        self.on_nodes.extend(nodes);
        self
    }

    /// The name of the failing service, if this finding is a warning or an error that shows only a symptom.
    pub fn unexplained_service(&self) -> Option<&str> {
        match &self.subject {
            Subject::Service(name)
                if self.depth == ExplanationDepth::Symptom && self.severity > Severity::Info =>
            {
                Some(name)
            }
            _ => None,
        }
    }

    pub fn evidence(&self) -> &[Evidence] {
        &self.evidence
    }

    /// Returns the subject, and then the other affected objects.
    pub fn affected_subjects(&self) -> impl Iterator<Item = &Subject> {
        std::iter::once(&self.subject).chain(&self.also_affected)
    }

    /// Edits the source of each piece of evidence.
    pub fn sources(&mut self, change: impl Fn(&mut Source)) {
        for piece in &mut self.evidence {
            let (Evidence::Line { source, .. }
            | Evidence::Value { source, .. }
            | Evidence::Absent { source, .. }) = piece;
            change(source);
        }
    }

    /// Adds an affected object, such as the node that runs the tasks of a service. A finding about it may then
    /// be its cause, or follow from it.
    pub fn also_affects(&mut self, place: impl Into<Subject>) -> &mut Self {
        self.also_affects_all([place])
    }

    /// Says that a node has left the address `old`, perhaps for `new`.
    #[doc(hidden)]
    pub fn has_moved(&mut self, node: &NodeName, old: IpAddr, new: Option<IpAddr>) -> &mut Self {
        self.moved.push(MovedHost::new(node, old, new));
        self
    }

    /// Adds several affected objects.
    pub fn also_affects_all(
        &mut self,
        places: impl IntoIterator<Item: Into<Subject>>,
    ) -> &mut Self {
        self.also_affected
            .extend(places.into_iter().map(Into::into));
        self
    }

    /// Adds a condition that the evidence points to. The check must list it under `may rest on`.
    pub fn may_be_caused_by(&mut self, condition: Condition) -> &mut Self {
        debug_assert!(
            self.links.may_rest_on.contains(&condition),
            "{}: {condition:?}",
            self.check
        );
        self.rests_on.push(condition);
        self
    }

    /// Names the known error that is its cause, if there is one.
    pub fn known_error<'f>(&mut self, error: impl Into<Option<&'f ErrorMatch>>) -> &mut Self {
        self.known_error = error.into().map(|error| error.row.id.as_str());
        self
    }

    /// What lets its program run while the cause of its known error lasts.
    #[doc(hidden)]
    pub fn workaround(&self) -> Option<&'static str> {
        swarm_catalogue::workaround(self.known_error?)
    }

    /// Adds the conditions of these catalogue rows, skipping any that the check does not list under `may rest on`.
    pub fn rests_on_those_of(&mut self, rows: impl Iterator<Item = &'static Row>) -> &mut Self {
        for row in rows {
            if let Some(condition) = row.condition.as_deref().and_then(Condition::named)
                && self.links.may_rest_on.contains(&condition)
            {
                self.rests_on.push(condition);
            }
        }
        self
    }

    /// The time of its newest log line, if it has no other evidence.
    pub fn last_logged(&self) -> Option<Timestamp> {
        let mut newest = None;
        for piece in &self.evidence {
            let Evidence::Line { at: Some(at), .. } = piece else {
                return None;
            };
            newest = newest.max(Some(*at));
        }
        newest
    }

    /// Whether its only evidence is old log lines.
    pub fn is_past(&self, now: Timestamp) -> bool {
        self.last_logged()
            .is_some_and(|at| now.duration_since(at) > crate::freshness::RECENT)
    }

    /// Names the other ends of the paths that the finding is about. The paths to the remaining nodes work.
    pub fn between(&mut self, peers: impl IntoIterator<Item = NodeName>) -> &mut Self {
        self.peers.extend(peers);
        self
    }

    /// Names a flow that the finding is about. The finding then cannot be the cause of findings about other flows.
    pub fn about(&mut self, flow: Flow) -> &mut Self {
        self.flows.push(flow);
        self
    }

    /// Names the service that its subject needs, and that may be its cause.
    pub fn needs_service(&mut self, name: &str) -> &mut Self {
        self.needs = Some(Subject::Service(name.to_owned()));
        self
    }

    /// Adds an outage that the check infers from a table, a file or a log.
    pub fn infers(&mut self, outage: InferredFailure) -> &mut Self {
        self.outages.push(outage);
        self
    }

    /// Sets its [`Self::object`].
    pub fn of_object(&mut self, id: impl ToString) -> &mut Self {
        self.object = Some(id.to_string());
        self
    }

    /// Adds a guess at the cause. The summary shows it only if no other finding is the cause.
    pub fn suspect(&mut self, guess: String) -> &mut Self {
        self.suspicion = Some(guess);
        self
    }

    /// Makes the guess at the cause a clause.
    pub(crate) fn state_suspicion(&mut self) {
        if let Some(guess) = self.suspicion.take() {
            self.also_say(guess);
        }
    }

    /// Says that the summary counts log lines, and gives the [`Self::gist`] that `explain` prints for a single one.
    pub fn counts_lines(&mut self, gist: impl Into<String>) -> &mut Self {
        self.gist = Some(gist.into());
        self
    }

    pub fn with(&mut self, evidence: Evidence) -> &mut Self {
        self.evidence.push(evidence);
        self
    }

    /// Adds several pieces of evidence.
    pub fn with_all(&mut self, evidence: impl IntoIterator<Item = Evidence>) -> &mut Self {
        self.evidence.extend(evidence);
        self
    }

    /// Sets the confidence, which is high by default.
    pub fn confidence(&mut self, confidence: Confidence) -> &mut Self {
        self.confidence = confidence;
        self
    }

    /// Sets a severity other than the check's own.
    pub fn severity(&mut self, severity: Severity) -> &mut Self {
        self.severity = severity;
        self
    }

    pub fn remedy(&mut self, remedy: Remedy) -> &mut Self {
        self.remedy = Some(remedy);
        self
    }
}
