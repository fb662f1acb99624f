//! Keeps track of the fixes of one run, and words their verdicts.

use crate::lasting::{RevertReason, describe_duration};
use crate::plan::Plan;
use crate::problem::Problem;
use crate::success_criteria::{SuccessCriteria, Verification};
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;
use swarm_diagnosis::judge::Diagnosis;
use swarm_model::{Finding, Subject};

#[derive(Default)]
pub(crate) struct Tally {
    pub(crate) tried: BTreeSet<Problem>,
    pub(crate) applied: Vec<Applied>,
    /// The fixes that were rolled back, each with the reason.
    pub(crate) failures: Vec<(Problem, String)>,
    /// The problems whose fix was refused.
    pub(crate) refused: BTreeSet<Problem>,
    /// The new address of a move that is needed, and was not made.
    pub(crate) open_move: Option<IpAddr>,
    /// The root causes from before the first fix, without those that a fix resolved.
    pub(crate) earlier_causes: Vec<Finding>,
    /// What would undo the interrupted fixes whose stack file was not edited, such as the next deploy.
    pub(crate) reverts_of_interrupted: Vec<RevertReason>,
    /// When the wait for the tasks ended, if a fix stopped or started dockerd.
    pub(crate) engine_restarted_at: Option<Duration>,
}

/// A fix that stays in effect.
pub(crate) struct Applied {
    pub(crate) plan: Plan,
    pub(crate) goal: SuccessCriteria,
    pub(crate) verification: Verification,
    /// The events that would undo it, such as a reboot or a deploy. Empty if the fix lasts.
    pub(crate) expiries: Vec<RevertReason>,
    /// The lines below its verdict, such as how to undo it.
    pub(crate) remarks: Vec<String>,
}

impl Tally {
    pub(crate) fn note(&mut self, applied: Applied) {
        self.earlier_causes
            .retain(|old| Problem::of(old) != applied.goal.problem);
        self.applied.push(applied);
    }

    pub(crate) fn last_success(&self) -> Option<&Applied> {
        self.applied.last().filter(|fix| !fix.has_failed())
    }

    /// Makes one fix of the last two, which are parts of one remedy. The later one has the verdict.
    pub(crate) fn join_last_parts(&mut self) {
        let [.., earlier, later] = &mut self.applied[..] else {
            return;
        };
        // Once a part cannot be undone, undoing an earlier one would break the node.
        if !later.plan.is_final() {
            later.remarks.append(&mut earlier.remarks);
        }
        later.plan.here.splice(0..0, earlier.plan.here.clone());
        self.applied.remove(self.applied.len() - 2);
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
        self.applied.iter().any(Applied::is_forced_cluster)
    }

    /// Judges each fix by the last examination: a later fix may have completed it, or its problem may be back.
    pub(crate) fn judge_again(&mut self, swarm: &super::Swarm) {
        let final_diagnosis = &swarm.diagnosis;
        // A shared fix still needs steps on other nodes, so it cannot be judged yet.
        for fix in self.applied.iter_mut().filter(|fix| !fix.plan.is_shared()) {
            let is_still_fixed = fix.verification == Verification::Fixed
                && fix.goal.problem.find(final_diagnosis).is_none();
            if !is_still_fixed {
                let judgement = fix.goal.judge(final_diagnosis, &swarm.snapshot);
                fix.verification = judgement.verification;
            }
        }
    }

    /// The number of failed fixes, whether they were rolled back or are still in place.
    pub(crate) fn failed(&self) -> usize {
        let still_in_place = self.applied.iter().filter(|fix| fix.has_failed());
        self.failures.len() + still_in_place.count()
    }

    /// The verdict on each fix, with how to undo it.
    pub(crate) fn verdicts(&self, final_diagnosis: &Diagnosis) -> Vec<String> {
        let mut lines = Vec::new();
        for fix in &self.applied {
            let verdict = fix.verdict(final_diagnosis);
            // The same fault on two nodes has the same verdict.
            if !lines.contains(&verdict) {
                lines.push(verdict);
            }
            lines.extend_from_slice(&fix.remarks);
        }
        for (_, why) in &self.failures {
            lines.push(format!("Failed: {why}."));
        }
        for problem in &self.refused {
            lines.push(format!("Refused: {problem}; see above."));
        }
        lines
    }

    pub(crate) fn has_verdict_on(&self, problem: &Problem) -> bool {
        self.refused.contains(problem)
            || self.failures.iter().any(|(failed, _)| failed == problem)
            || self.applied.iter().any(|fix| fix.goal.problem == *problem)
    }

    /// The last line, which counts each problem once. `left` is the number of problems that remain, and `unfinished` the
    /// number of applied fixes that still have manual steps.
    pub(crate) fn totals_line(&self, left: usize, unfinished: usize) -> String {
        let fixed: Vec<_> = self
            .applied
            .iter()
            .filter(|fix| fix.verification == Verification::Fixed)
            .collect();
        let temporary = fixed.iter().filter(|fix| !fix.expiries.is_empty()).count();
        let attempted = self.applied.len() + self.failures.len();
        let failed = self.failed();
        let refused = self.refused.len();
        let unconfirmed = attempted - fixed.len() - failed;

        let mut line = format!("Fixed {}", fixed.len());
        if temporary > 0 {
            line += &format!(" ({temporary} only for now)");
        }
        for (number, label) in [
            (unconfirmed, "not confirmed"),
            (failed, "failed"),
            (refused, "refused"),
        ] {
            if number > 0 {
                line += &format!(", {number} {label}");
            }
        }

        // Print "0 left for you" only if all went well. It would contradict a refusal, or the open steps in the report.
        let is_all_done = unfinished + unconfirmed + failed + refused == 0;
        if left > 0 || is_all_done {
            line += &format!(", {left} left for you");
        }
        if unfinished > 0 {
            line + ". The steps above are still to do."
        } else {
            line + "."
        }
    }
}

impl Applied {
    pub(crate) fn is_forced_cluster(&self) -> bool {
        self.plan.lost_managers().is_some()
    }

    fn has_failed(&self) -> bool {
        matches!(
            self.verification,
            Verification::Failed(_) | Verification::Harmed(_)
        )
    }

    fn verdict(&self, final_diagnosis: &Diagnosis) -> String {
        let problem = &self.goal.problem;
        match &self.verification {
            Verification::Fixed => {
                let until = describe_duration(&self.expiries)
                    .map(|limit| format!(" {limit}"))
                    .unwrap_or_default();
                let cure = healthy_text(&problem.check, final_diagnosis);
                let state = match (cure, self.goal.proof(final_diagnosis)) {
                    // The check's own text speaks of all services.
                    (_, Some(proof)) if matches!(problem.subject, Subject::Service(_)) => proof,
                    (Some(cure), Some(proof)) => format!("{cure}, and {proof}"),
                    (Some(cure), None) => cure,
                    (None, Some(proof)) => format!("{problem} is gone, and {proof}"),
                    (None, None) => format!("{problem} is gone"),
                };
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

/// A check's text for a healthy swarm. It speaks of the whole swarm, so it is true only if the check finds nothing else.
fn healthy_text(check: &str, diagnosis: &Diagnosis) -> Option<String> {
    if diagnosis
        .all_findings()
        .any(|finding| finding.check == check)
    {
        return None;
    }

    let verdict = diagnosis
        .verdicts
        .iter()
        .find(|verdict| verdict.check == check)?;
    (!verdict.healthy.is_empty()).then(|| verdict.healthy.to_string())
}
