//! The lines with which a run of `--fix` ends: a verdict on each fix, and the problems that are left.

use super::{Session, Swarm, Tally};
use crate::fix_result::FixResult;
use crate::plan::{Plan, note_open_steps};
use crate::problem::Problem;
use crate::unsettled::UnseenTasks;
use swarm_model::{Effect, Finding, Severity, Step};
use swarm_options::Level;
use swarm_terminal::exit::ExitCode;

impl Session<'_> {
    pub(crate) fn summarize(
        &self,
        mut swarm: Swarm,
        unseen_tasks: &UnseenTasks,
        mut tally: Tally,
    ) -> FixResult {
        tally.judge_again(&swarm);
        let mut lines = tally.verdicts(&swarm.diagnosis);

        let mut remaining_problems = self.describe_remaining_problems(&swarm, &tally);
        remaining_problems.extend(unseen_tasks.note(&tally.earlier_causes, &mut swarm.diagnosis));

        let plans: Vec<Plan> = tally.applied.iter().map(|fix| fix.plan.clone()).collect();
        let fixes_with_open_steps = note_open_steps(&plans, &mut swarm.diagnosis);
        let totals = tally.totals_line(remaining_problems.len(), fixes_with_open_steps);
        lines.extend(remaining_problems);
        lines.push(totals);

        let first = swarm.diagnosis.findings.first();
        if let Some(addr) = tally.open_move {
            // The remedy begins by adding the old address, which another host may have.
            let here = &swarm.diagnosis.header.host;
            let command = format!("sudo swarm-doctor run --fix --advertise-addr {addr}");
            let step = Step::manual(
                here,
                Effect::ResetsMembership,
                "move the swarm to its new address",
                [command],
            );
            swarm.diagnosis.next_after_fix = Some(step);
        } else if first.is_some_and(|cause| tally.refused.contains(&Problem::of(&cause.finding))) {
            swarm.diagnosis.next_after_fix = Some(self.step_after_refusal(&swarm));
        }

        // A failed or refused fix gets its own exit code, so that it can be distinguished from a finding that was left alone.
        let has_gone_wrong = tally.failed() > 0 || !tally.refused.is_empty();
        FixResult {
            diagnosis: Some(swarm.diagnosis),
            summary: lines.join("\n"),
            exit: has_gone_wrong.then_some(ExitCode::Refused),
            has_verdict: !tally.applied.is_empty() || !tally.failures.is_empty(),
        }
    }

    /// The remedy's own command would do what has just been refused.
    fn step_after_refusal(&self, swarm: &Swarm) -> Step {
        let here = &swarm.diagnosis.header.host;
        let (text, flag) = if self.permission.yes {
            (
                "decide at a terminal, where the fix says what is at stake and asks",
                " --fix",
            )
        } else {
            (
                "remove the obstacle that the refusal names, and look again",
                "",
            )
        };
        let scope = if self.run_options.fleet.all_nodes {
            " --all-nodes"
        } else {
            ""
        };
        Step::manual(
            here,
            Effect::Varies,
            text,
            [format!("sudo swarm-doctor run{scope}{flag}")],
        )
    }

    fn describe_remaining_problems(&self, swarm: &Swarm, tally: &Tally) -> Vec<String> {
        let mut lines = Vec::new();
        for expiry in &tally.reverts_of_interrupted {
            lines.push(format!("Left: {}.", expiry.advice));
        }

        for cause in &swarm.diagnosis.findings {
            let finding = &cause.finding;
            let is_left = cause.severity() > Severity::Info
                && self.is_in_scope(finding)
                && !tally.has_verdict_on(&Problem::of(finding));
            if is_left {
                lines.push(format!(
                    "Left: {} ({}): {}.",
                    finding.subject,
                    finding.check,
                    self.why_left(finding, swarm, tally)
                ));
            }
        }
        lines
    }

    fn why_left(&self, finding: &Finding, swarm: &Swarm, tally: &Tally) -> String {
        if tally.has_forced_a_cluster() && swarm.is_of_absent_manager(finding) {
            return "it is a former manager; see above".to_owned();
        }

        if !tally.tried.contains(&Problem::of(finding)) {
            return "this run has stopped before its turn".to_owned();
        }

        let highest_level = Level::Destructive;
        swarm
            .plan(finding, highest_level)
            .why_left(&swarm.diagnosis.header.host, self.permission.yes)
    }
}
