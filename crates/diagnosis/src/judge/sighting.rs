//! Decides whether a finding that is missing from a later run is resolved, or was only not visible to that run.
//!
//! The finding counts as resolved if the later run examined the same nodes, and its check has no new *gap* that concerns the
//! finding. A gap is the reason why a check could not judge a subject. A failed request is resolved once its URLs answer.

use super::swarm::is_cluster_wide;
use super::{Diagnosis, NOT_EXAMINED};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use swarm_facts::connection::request::Reply;
use swarm_facts::{FactGroup, Gap, GapReason, NodeName};
use swarm_model::requests::{unsent_requests, visits};
use swarm_model::{CheckContext, Evidence, Finding, Subject};

const TOO_MANY_REQUESTS: u16 = 429;

/// The outcome of one URL that a run was to request.
#[derive(Clone, Debug)]
pub struct Requested {
    /// The digest of the URL.
    pub(crate) digest: String,
    /// Whether the site answered without an error of its own, if only to ask for a login.
    pub(crate) is_answered: bool,
}

impl Requested {
    pub(super) fn all(ctx: &CheckContext<'_>) -> Vec<Self> {
        let mut requested = Vec::new();
        for request in visits(ctx).iter().map(|visit| visit.sent.request) {
            // A rate limit says nothing about the site behind it, so only lower statuses count as an answer.
            let is_answered = matches!(
                request.front.reply,
                Reply::Status(..TOO_MANY_REQUESTS) | Reply::Unfinished(_)
            );
            requested.push(Self {
                digest: request.digest.clone(),
                is_answered,
            });
        }

        // A URL that could not be requested counts as unanswered, unless it was left out on purpose.
        let missed = unsent_requests(ctx)
            .into_iter()
            .filter(|(url, _)| !matches!(url.why, GapReason::NotAsked { .. }));
        requested.extend(missed.map(|(url, _)| Self {
            digest: url.digest.clone(),
            is_answered: false,
        }));
        requested
    }
}

/// What a run needed in order to see a finding. It is stored with the state of notifications.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Sighting {
    check: String,
    subject: String,
    /// The nodes whose own facts may have shown the finding.
    witnesses: BTreeSet<NodeName>,
    /// Whether the finding rests on a manager's lists.
    needs_manager: bool,
    /// Digests of the gaps that the check had at the time, which therefore do not hide the finding.
    harmless_gaps: BTreeSet<String>,
    /// Digests of the URLs whose failure showed the finding.
    urls: BTreeSet<String>,
}

impl Sighting {
    /// Records how this diagnosis saw the finding.
    pub fn of(finding: &Finding, diagnosis: &Diagnosis) -> Self {
        let witnesses = match &finding.vantage {
            Some(node) => BTreeSet::from([node.clone()]),
            // Any manager has the same lists, so no particular node is needed.
            None if sources(finding).all(is_cluster_wide) => BTreeSet::new(),
            None => examined_nodes(diagnosis)
                .iter()
                .cloned()
                .collect::<BTreeSet<_>>(),
        };
        Self {
            check: finding.check.to_string(),
            subject: finding.subject.to_string(),
            witnesses,
            needs_manager: sources(finding).any(is_cluster_wide),
            harmless_gaps: gaps_of_check(diagnosis, &finding.check)
                .map(digest)
                .collect(),
            urls: finding.urls.iter().cloned().collect(),
        }
    }

    /// For a problem of which only the check and the subject are known. The subject may be a node, so it counts as a witness.
    pub fn named(check: &str, subject: &str) -> Self {
        let mut witnesses = BTreeSet::new();
        // The problem "node not examined" is reported without that node's own facts.
        if check != NOT_EXAMINED {
            witnesses.insert(subject.into());
        }
        Self {
            check: check.to_owned(),
            subject: subject.to_owned(),
            witnesses,
            ..Self::default()
        }
    }

    /// Whether a later run would have the finding if the problem were still there.
    pub fn is_rechecked_by(&self, later: &Diagnosis) -> bool {
        if self.witnesses.iter().any(|node| was_missed(node, later)) {
            return false;
        }

        let is_failed_request =
            !self.urls.is_empty() || self.check == swarm_checks::service::REQUEST_FAILED.id;
        if is_failed_request {
            // If the failed URLs were not recorded, every URL has to answer.
            let is_relevant = |requested: &&Requested| {
                self.urls.is_empty() || self.urls.contains(&requested.digest)
            };
            return later
                .requested
                .iter()
                .filter(is_relevant)
                .all(|requested| requested.is_answered);
        }

        !gaps_of_check(later, &self.check).any(|unknown| self.is_hidden_by(unknown))
    }

    /// Whether this gap of a later run may be the reason why that run lacks the finding.
    fn is_hidden_by(&self, unknown: &(Subject, Gap)) -> bool {
        let (subject, gap) = unknown;
        // A manager that was demoted skips the checks of the swarm.
        let lacks_manager =
            self.needs_manager && is_cluster_wide(gap.source.need) && *subject == Subject::Cluster;
        let could_not_look = gap.why.is_inconclusive() || lacks_manager;
        if !could_not_look {
            return false;
        }

        // A gap about another subject matters only if it is new, and concerns the whole swarm or a node that saw the finding.
        let is_related = match subject {
            Subject::Cluster => true,
            Subject::Node(node) | Subject::Link { from: node, .. } => self.witnesses.contains(node),
            Subject::Service(_) | Subject::Network(_) => false,
        };
        let is_same_subject = subject.to_string() == self.subject;
        let is_new_gap = !self.harmless_gaps.contains(&digest(unknown));
        is_same_subject || (is_related && is_new_gap)
    }
}

/// The kinds of facts that its evidence comes from.
pub(super) fn sources(finding: &Finding) -> impl Iterator<Item = FactGroup> {
    finding.evidence.iter().map(|piece| {
        let (Evidence::Line { source, .. }
        | Evidence::Value { source, .. }
        | Evidence::Absent { source, .. }) = piece;
        source.need
    })
}

fn examined_nodes(diagnosis: &Diagnosis) -> &[NodeName] {
    let header = &diagnosis.header;
    let is_single_node_run = header.members.is_empty();
    if is_single_node_run {
        std::slice::from_ref(&header.host)
    } else {
        &header.members
    }
}

/// Whether the run did not examine a node that may still be in the swarm.
///
/// A node that ssh missed may be listed by its address alone, so after any miss an unlisted name does not count as removed.
fn was_missed(node: &NodeName, diagnosis: &Diagnosis) -> bool {
    let is_member = diagnosis
        .map
        .spots
        .iter()
        .any(|map_node| map_node.label == node.as_str());
    !examined_nodes(diagnosis).contains(node)
        && (is_member || diagnosis.not_examined().next().is_some())
}

fn gaps_of_check<'a>(
    diagnosis: &'a Diagnosis,
    check: &'a str,
) -> impl Iterator<Item = &'a (Subject, Gap)> {
    diagnosis
        .verdicts
        .iter()
        .filter(move |verdict| verdict.check == check)
        .flat_map(|verdict| &verdict.unknown)
}

/// Identifies a gap across runs by the first 16 hex digits of a hash of its subject and reason.
fn digest((subject, gap): &(Subject, Gap)) -> String {
    format!(
        "{:.16}",
        swarm_os::sha256::of(format!("{subject} {}", gap.why))
    )
}
