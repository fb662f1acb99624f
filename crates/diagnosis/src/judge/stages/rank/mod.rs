//! Sets the ignored findings aside, and groups the others under their root causes, the worst first.

mod needed;
mod selected;
mod unread;
mod upgrades;

use super::Case;
use super::assess::{Assessed, CheckRun};
use super::explain::Explained;
use super::present::open_questions::find_outage_elsewhere;
use crate::judge::Ignored;
use swarm_facts::{Gap, GapReason, Vantage};
use swarm_model::apps::app_member::unread_settings;
use swarm_model::conditions::{Cause, ConditionModel, Observation};
use swarm_model::vitals::Vitals;

pub(super) struct Ranked<'c> {
    /// The root causes that answer the user's question.
    pub(super) causes: Vec<Cause>,
    pub(super) ignored: Vec<Ignored>,
    pub(super) checks: Vec<CheckRun<'c>>,
    pub(super) vitals: Vitals,
    pub(super) observed: Vec<Observation>,
    pub(super) remarks: Remarks,
}

/// What the ranking has noticed beside the causes.
pub(super) struct Remarks {
    /// The gaps that the user has settled by ignoring a warning.
    pub(super) settled_gaps: Vec<GapReason>,
    /// An outage of another node that may have the cause which the user asks about.
    pub(super) outage_elsewhere: Option<Gap>,
    pub(super) unneeded: Option<needed::Unneeded>,
    pub(super) outside_selection: Option<String>,
    pub(super) unread_settings: Option<String>,
    pub(super) on_ignores: Vec<String>,
    pub(super) upgrade: Option<String>,
}

pub(super) fn rank<'c>(Explained(assessed): Explained<'c>, case: Case<'_, '_>) -> Ranked<'c> {
    let Case { ctx, policy, .. } = case;
    let Assessed {
        findings,
        checks,
        mut vitals,
        observed,
        has_postponed,
    } = assessed;

    let is_complete = |id: &str| {
        let mut runs = checks.iter();
        runs.any(|run| run.meta.id == id && has_seen_everything(run, case.header.vantage))
    };
    let (ignore_reasons, on_ignores) =
        policy.ignore_reason(&findings, case.manifest.taken, is_complete);
    let is_counted = Vec::from_iter(ignore_reasons.iter().map(Option::is_none));
    let mut counting = Vec::new();
    let mut ignored = Vec::new();
    for (finding, reason) in findings.iter().zip(ignore_reasons) {
        match reason {
            None => counting.push(finding),
            Some(why) => ignored.push(Ignored {
                finding: finding.clone(),
                why,
            }),
        }
    }
    vitals.settle(&counting, has_postponed);
    let settled_gaps = accept_doubts(&ignored, &mut vitals);

    let model = ConditionModel {
        ctx,
        observed: &observed,
        found: &findings,
    };
    let metas = Vec::from_iter(checks.iter().map(|run| run.meta));
    let causes = model.root_causes(&is_counted, &metas);
    let outage_elsewhere = find_outage_elsewhere(&causes, &policy.selection, ctx);
    let (causes, outside_selection) = selected::selected(causes, &policy.selection, &vitals, ctx);
    let (causes, unneeded) = needed::needed(causes, case);
    model.log_ranking(&causes);
    let (causes, unread_settings) = unread::pointing_at_nodes(causes, &unread_settings(ctx));
    let (causes, upgrade) = upgrades::with_last_upgrade(causes, ctx.snapshot);

    let remarks = Remarks {
        settled_gaps,
        outage_elsewhere,
        unneeded,
        outside_selection,
        unread_settings,
        on_ignores,
        upgrade,
    };
    Ranked {
        causes,
        ignored,
        checks,
        vitals,
        observed,
        remarks,
    }
}

/// Whether a check saw enough to say that an earlier finding is resolved. Through the API alone, a subject that was merely
/// skipped may still have the problem, so there any gap counts.
fn has_seen_everything(run: &CheckRun<'_>, vantage: Vantage) -> bool {
    let mut gaps = run.unknown.iter();
    !gaps.any(|(_, gap)| vantage == Vantage::Api || gap.why.is_inconclusive())
}

/// A user who ignores the warning about a port has confirmed that it is closed on purpose.
/// Returns the gaps that are settled in this way.
fn accept_doubts(ignored: &[Ignored], vitals: &mut Vitals) -> Vec<GapReason> {
    let doubting = ignored
        .iter()
        .map(|ignored| &ignored.finding)
        .filter(|finding| !finding.doubts.is_empty());
    doubting
        .flat_map(|finding| vitals.accept_doubts(finding))
        .map(|gap| gap.why)
        .collect()
}
