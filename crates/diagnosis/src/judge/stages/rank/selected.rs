//! Keeps the findings that answer the user's question.

use crate::policy::Selection;
use swarm_model::conditions::{Cause, State};
use swarm_model::vitals::Vitals;
use swarm_model::{CheckContext, Finding, Severity};

/// The findings that were asked for, with their root causes, and a note on the worst outage that the report then leaves out.
pub(super) fn selected(
    mut causes: Vec<Cause>,
    selection: &Selection,
    vitals: &Vitals,
    ctx: &CheckContext<'_>,
) -> (Vec<Cause>, Option<String>) {
    let is_in_topic = |finding: &Finding| {
        selection
            .topics()
            .iter()
            .any(|topic| topic.has_finding(finding, vitals, ctx))
    };
    let is_asked =
        |finding: &Finding| selection.asks_all_of(&finding.check) || is_in_topic(finding);

    let mut omitted_outage = None;
    causes.retain_mut(|cause| {
        // A topic's problem is as severe as its worst consequence, so keep all consequences.
        if cause.findings().any(is_in_topic) {
            return true;
        }

        let is_kept = cause.findings().any(is_asked);
        if !is_kept && cause.severity() == Severity::Error {
            omitted_outage.get_or_insert_with(|| cause.finding.draft());
        }
        cause.consequences.retain(is_asked);
        is_kept
    });

    let has_error = causes
        .iter()
        .any(|cause| cause.severity() == Severity::Error);
    let is_narrowed = !selection.words().is_empty();
    // The note is for a narrowed report that would otherwise look healthy during an outage.
    if has_error || !is_narrowed {
        return (causes, None);
    }

    // If no error was left out, a measurement may still have found something broken.
    let broken = vitals.iter().find(|vital| vital.state() == State::Broken);
    let omitted_outage = omitted_outage.or_else(|| Some(broken?.component.failure()));
    let note = omitted_outage
        .map(|outage| format!("outside this selection, {outage}; a plain `run` shows more"));
    (causes, note)
}
