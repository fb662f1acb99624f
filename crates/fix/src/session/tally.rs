//! What a run of `--fix` has done so far, and the lines with which it ends.

use crate::Plan;
use crate::goal::{Goal, Verification};
use crate::lasting::{Expiry, limit};
use crate::problem::Problem;
use std::collections::BTreeSet;
use std::time::Duration;
use swarm_diagnosis::judge::Diagnosis;
use swarm_model::Finding;

#[derive(Default)]
pub(crate) struct Tally {
    pub(crate) tried: BTreeSet<Problem>,
    pub(crate) applied: Vec<Applied>,
    /// Why each of the fixes failed that were rolled back.
    pub(crate) failures: Vec<String>,
    /// The root causes from before the first fix, without those that a fix resolved.
    pub(crate) earlier: Vec<Finding>,
    /// What interrupted fixes have left to do.
    pub(crate) cut_off: Vec<Expiry>,
    /// When the wait for the tasks ended, if a fix stopped or started dockerd.
    pub(crate) engine_cycled: Option<Duration>,
}

/// A fix that stays in effect.
pub(crate) struct Applied {
    pub(crate) plan: Plan,
    pub(crate) goal: Goal,
    pub(crate) verification: Verification,
    pub(crate) expiries: Vec<Expiry>,
    /// The lines below its verdict, such as how to undo it.
    pub(crate) remarks: Vec<String>,
}

impl Tally {
    pub(crate) fn note(&mut self, applied: Applied) {
        self.earlier
            .retain(|old| Problem::of(old) != applied.goal.problem);
        self.applied.push(applied);
    }

    /// The problems that were seen to be gone.
    pub(crate) fn resolved(&self) -> BTreeSet<Problem> {
        let gone = self.applied.iter().filter(|fix| {
            matches!(
                fix.verification,
                Verification::Fixed | Verification::NotEnough(_)
            )
        });
        gone.map(|fix| fix.goal.problem.clone()).collect()
    }

    pub(crate) fn has_forced_a_cluster(&self) -> bool {
        self.applied
            .iter()
            .any(|fix| fix.plan.lost_managers().is_some())
    }

    /// Judges each fix by the last examination: a later fix may have completed it, or its problem may be back.
    pub(crate) fn judge_again(&mut self, last: &Diagnosis) {
        for fix in self.applied.iter_mut().filter(|fix| !fix.plan.is_shared()) {
            if fix.verification != Verification::Fixed || fix.goal.problem.find(last).is_some() {
                fix.verification = fix.goal.judge(last).0;
            }
        }
    }

    pub(crate) fn failed(&self) -> usize {
        self.failures.len()
            + self
                .applied
                .iter()
                .filter(|fix| matches!(fix.verification, Verification::Failed(_)))
                .count()
    }

    /// The verdict on each fix, with how to undo it.
    pub(crate) fn verdicts(&self, last: &Diagnosis) -> Vec<String> {
        let applied = self
            .applied
            .iter()
            .flat_map(|fix| [fix.verdict(last)].into_iter().chain(fix.remarks.clone()));
        applied
            .chain(self.failures.iter().map(|why| format!("Failed: {why}.")))
            .collect()
    }

    pub(crate) fn count(&self, left: usize) -> String {
        let fixed = self
            .applied
            .iter()
            .filter(|fix| fix.verification == Verification::Fixed);
        let (temporary, fixed) = (
            fixed.clone().filter(|fix| !fix.expiries.is_empty()).count(),
            fixed.count(),
        );
        let unconfirmed = self.applied.len() + self.failures.len() - fixed - self.failed();
        let mut parts = vec![format!("Fixed {fixed}")];
        for (number, what) in [
            (temporary, "only for now"),
            (unconfirmed, "not confirmed"),
            (self.failed(), "failed"),
        ] {
            parts.extend((number > 0).then(|| format!("{number} {what}")));
        }
        format!("{}, {left} left for you.", parts.join(", "))
    }
}

impl Applied {
    fn verdict(&self, last: &Diagnosis) -> String {
        let problem = &self.goal.problem;
        match &self.verification {
            Verification::Fixed => {
                let until = limit(&self.expiries)
                    .map(|limit| format!(" {limit}"))
                    .unwrap_or_default();
                match self.goal.proof(last) {
                    Some(proof) => format!("Fixed{until}. Now {proof}."),
                    None => format!(
                        "Fixed{until}. This is no longer so: {}.",
                        self.plan.finding.summary
                    ),
                }
            }
            Verification::Failed(why) => format!("Failed: {why}."),
            Verification::NotEnough(why) | Verification::Unknown(why) => {
                format!("Not confirmed ({problem}): {why}.")
            }
        }
    }
}
