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
    pub(crate) failures: Vec<(Problem, String)>,
    /// The problems whose fix was refused.
    pub(crate) refused: BTreeSet<Problem>,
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
    pub(crate) fn judge_again(&mut self, swarm: &super::Swarm) {
        let last = &swarm.diagnosis;
        for fix in self.applied.iter_mut().filter(|fix| !fix.plan.is_shared()) {
            if fix.verification != Verification::Fixed || fix.goal.problem.find(last).is_some() {
                fix.verification = fix.goal.judge(last, &swarm.snapshot).0;
            }
        }
    }

    pub(crate) fn failed(&self) -> usize {
        self.failures.len()
            + self
                .applied
                .iter()
                .filter(|fix| {
                    matches!(
                        fix.verification,
                        Verification::Failed(_) | Verification::Harmed(_)
                    )
                })
                .count()
    }

    /// The verdict on each fix, with how to undo it.
    pub(crate) fn verdicts(&self, last: &Diagnosis) -> Vec<String> {
        let applied = self
            .applied
            .iter()
            .flat_map(|fix| [fix.verdict(last)].into_iter().chain(fix.remarks.clone()));
        applied
            .chain(
                self.failures
                    .iter()
                    .map(|(_, why)| format!("Failed: {why}.")),
            )
            .chain(
                self.refused
                    .iter()
                    .map(|problem| format!("Refused: {problem}; see above.")),
            )
            .collect()
    }

    pub(crate) fn has_verdict_on(&self, problem: &Problem) -> bool {
        self.refused.contains(problem)
            || self.failures.iter().any(|(failed, _)| failed == problem)
            || self.applied.iter().any(|fix| fix.goal.problem == *problem)
    }

    /// The last line, which counts each problem once. `unfinished` of the applied fixes have steps left for the user.
    pub(crate) fn count(&self, left: usize, unfinished: usize) -> String {
        let fixed: Vec<_> = self
            .applied
            .iter()
            .filter(|fix| fix.verification == Verification::Fixed)
            .collect();
        let temporary = fixed.iter().filter(|fix| !fix.expiries.is_empty()).count();
        let unconfirmed = self.applied.len() + self.failures.len() - fixed.len() - self.failed();

        let mut line = format!("Fixed {}", fixed.len());
        if temporary > 0 {
            line += &format!(" ({temporary} only for now)");
        }
        for (number, what) in [
            (unconfirmed, "not confirmed"),
            (self.failed(), "failed"),
            (self.refused.len(), "refused"),
        ] {
            if number > 0 {
                line += &format!(", {number} {what}");
            }
        }

        // "0 left" would contradict a refusal, or the steps that the report lists.
        let is_all_done = unfinished + unconfirmed + self.failed() + self.refused.len() == 0;
        if left > 0 || is_all_done {
            line += &format!(", {left} left for you");
        }
        line + if unfinished > 0 {
            ". The steps above are still to do."
        } else {
            "."
        }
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
                let check = last
                    .verdicts
                    .iter()
                    .find(|verdict| verdict.check == problem.check);
                let healthy = check
                    .map(|verdict| verdict.healthy.to_string())
                    .filter(|state| !state.is_empty());
                // What a check says of health is true of the whole swarm only if it finds nothing else.
                let healthy = healthy.filter(|_| {
                    last.all_findings()
                        .all(|finding| finding.check != problem.check)
                });
                let state = self
                    .goal
                    .proof(last)
                    .or(healthy)
                    .unwrap_or_else(|| format!("{problem} is gone"));
                format!("Fixed{until}: {state}.")
            }
            Verification::Failed(why) => format!("Failed: {why}."),
            Verification::Harmed(why) => format!("Failed: {why}. The change is still in place."),
            Verification::NotEnough(why) | Verification::Unknown(why) => {
                format!("Not confirmed ({problem}): {why}.")
            }
        }
    }
}
