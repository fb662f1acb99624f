//! Folding: each cause with its consequences.

use super::Cause;
use facts::Order as _;
use facts::Timestamp;
use model::conditions::{Graph, Layer};
use model::{Finding, Meta, Severity};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// Puts each finding under its cause, and sorts the causes for reading.
///
/// A suppressed finding is not shown as a cause: its consequences go to the next active cause, or stand alone. If several
/// nodes were examined, two findings about the two ends of one path become one.
pub(super) fn fold(
    found: Vec<Finding>,
    counting: &[bool],
    checks: &[&Meta],
    several: bool,
    now: Timestamp,
) -> Vec<Cause> {
    let order: BTreeMap<&str, usize> =
        checks.iter().enumerate().map(|(at, check)| (check.id.as_ref(), at)).collect();
    let graph = Graph::of(&found, now);
    // The index of the direct cause of each finding.
    let mut parents: Vec<Option<usize>> = vec![None; found.len()];
    for (at, finding) in found.iter().enumerate() {
        let named =
            order.get(finding.check.as_ref()).and_then(|it| graph.named(finding, &checks[*it].caused_by));
        let other_end = std::iter::once_with(|| several.then(|| graph.other_end(finding)).flatten());
        let mut causes = named.into_iter().chain(graph.causes(finding)).chain(other_end.flatten());
        parents[at] = causes.find(|cause| chain(*cause, &parents).all(|it| it != at));
    }
    let past: Vec<bool> = found.iter().map(|finding| graph.is_past(finding)).collect();
    let rank = |it: &Finding| {
        let position = order.get(it.check.as_ref()).copied();
        (Reverse((it.severity, it.confidence)), position, it.subject.clone(), it.summary.clone())
    };
    let (mut roots, mut following) = (Vec::new(), BTreeMap::<usize, Vec<Finding>>::new());
    for (at, mut finding) in found.into_iter().enumerate().filter(|(at, _)| counting[*at]) {
        match chain(at, &parents).skip(1).filter(|it| counting[*it]).last() {
            Some(root) => {
                // The remedy of the cause is the remedy of its consequences.
                finding.remedy = None;
                following.entry(root).or_default().push(finding);
            }
            None => roots.push((at, finding)),
        }
    }
    let mut causes = Vec::new();
    for (at, mut finding) in roots {
        finding.reveal_suspicion();
        let mut consequences = following.remove(&at).unwrap_or_default();
        consequences.order_by_key(rank);
        causes.push((past[at], Cause { finding, consequences }));
    }
    causes.order_by_key(|(is_past, Cause { finding, consequences })| {
        // A cause is as severe as its worst consequence: a warning that stops the engine is an error.
        let severity = consequences.iter().map(|it| it.severity).fold(finding.severity, Ord::max);
        let is_alone = consequences.is_empty();
        // Among warnings, one about a host or an engine that has no consequence is only a risk.
        let is_risk = is_alone && severity < Severity::Error && finding.role.layer() <= Some(Layer::Engine);
        // The present comes before what only old log lines show.
        let is_past = is_alone && *is_past;
        (Reverse(severity), is_past, is_risk, is_of_one_service(finding), is_alone, rank(finding))
    });
    causes.into_iter().map(|(_, cause)| cause).collect()
}

/// Whether the finding is about what one service is or does. A fault of the swarm or of a node affects all services.
fn is_of_one_service(finding: &Finding) -> bool {
    matches!(finding.check.split('/').next(), Some("service" | "apps" | "stack"))
}

/// A finding, its cause, the cause of that one, and so on. It ends, because no finding becomes the cause of its own cause.
fn chain(from: usize, parents: &[Option<usize>]) -> impl Iterator<Item = usize> {
    std::iter::successors(Some(from), |at| parents[*at])
}
