//! Applies a proposal that the user has agreed to, verifies the result, and then keeps the change or rolls it back.
//!
//! A proposal consists of jobs, each on one node. Each job writes a receipt, the journal from which it can be rolled back.
//! An expiry is a later event, such as a reboot or a deploy, that would undo the change.

use super::proposal::Proposal;
use super::{Conversation, EarlyExit, Reply};
use crate::comparison::StateBeforeFix;
use crate::context::FixContext;
use crate::decision::{Approval, PlanForecast};
use crate::error::{FixError, Result};
use crate::journal::Outcome;
use crate::lasting::RevertReason;
use crate::node_changes::describe_outcome;
use crate::plan::Plan;
use crate::sequence::{FixDescription, ShownChanges};
use crate::session::{Applied, Job, Tally};
use crate::success_criteria::{SuccessCriteria, Verification};
use std::collections::BTreeMap;
use std::time::Duration;
use swarm_facts::{NodeName, Snapshot};
use swarm_model::remedies::rejoin::promote_again;
use swarm_model::{Change, FirewallChange, FirewallPurpose, Step, Subject, Target};
use swarm_terminal::MessageKind;

/// How long a service may take to notice a change.
const SERVICE_TIMEOUT: Duration = Duration::from_secs(90);

/// Traefik reads the services every 15 s, and holds a change back for 2 s more.
const TRAEFIK_DELAY: Duration = Duration::from_secs(17);

impl Conversation<'_> {
    /// Applies the proposal, and keeps it unless it is seen to have failed. `facts` is the snapshot on which its forecast is based.
    pub(super) async fn apply_and_verify(
        &self,
        mut proposal: Proposal,
        plan: Plan,
        clearance: Approval,
        facts: Snapshot,
        tally: &mut Tally,
    ) -> Reply {
        let Some((mut goal, clearance)) = self
            .measure_again(&proposal, &plan, clearance, facts)
            .await?
        else {
            self.say("The problem has gone in the meantime, so nothing was changed.");
            return Ok(());
        };
        goal.resolved = tally.resolved();
        let lost_managers = plan.lost_managers().unwrap_or_default();
        goal.give_up(&self.swarm.with_hostnames(lost_managers));

        let mut apply_result = self.apply(&mut proposal, &plan, &clearance).await;
        if proposal.cycles_engine() {
            if let (Ok(()), Some(before)) = (&apply_result, goal.comparison.before()) {
                let brought_back = self.bring_back_services(&proposal, before, &clearance);
                apply_result = Box::pin(brought_back).await.map_err(Into::into);
            }
            tally.engine_restarted_at = Some(self.context.system.uptime());
        }

        // The parts before it stay, and a rollback would only take from the new member what it was given.
        let is_kept = plan.is_later_part && apply_result.is_ok();
        let verified = match apply_result {
            // Other nodes still have to leave or join, so there is nothing to verify yet.
            Ok(()) if plan.is_shared() || self.swarm.next_part(&plan).is_some() => {
                Ok(Verification::NotEnough(
                    "it is done on this node, and the other nodes still need their steps".into(),
                ))
            }
            Ok(()) => self.verify(&mut goal, &proposal, &plan).await,
            Err(EarlyExit::Error(error)) => Err(error),
            Err(declined_or_quit) => {
                let failure = Verification::Failed("a step by hand was left out".into());
                for remark in self.close_receipts(&proposal, &failure).await {
                    self.say(&remark);
                }
                return Err(declined_or_quit);
            }
        };

        let verification =
            match verified.unwrap_or_else(|error| Verification::Failed(error.to_string())) {
                Verification::Failed(why) if is_kept => Verification::Harmed(why),
                verification => verification,
            };
        let mut failures = self.close_receipts(&proposal, &verification).await;
        if let Verification::Failed(why) = &verification {
            failures.insert(0, why.clone());
        }

        if failures.is_empty() {
            let applied = self
                .record_applied(proposal, &plan, goal, verification)
                .await;
            tally.note(applied);
        } else {
            tally.failures.push((goal.problem, failures.join(". ")));
        }
        Ok(())
    }

    /// Examines the swarm again to set the goal, because the user may have taken long to answer. `None` if a restart is no longer needed.
    async fn measure_again(
        &self,
        proposal: &Proposal,
        plan: &Plan,
        mut clearance: Approval,
        mut facts: Snapshot,
    ) -> Reply<Option<(SuccessCriteria, Approval)>> {
        let now = self
            .session
            .examine()
            .await
            .map_err(|error| FixError::Failed(error.to_string()))?;
        // With `--yes` there was no wait for an answer, so the forecast is still fresh.
        if !self.session.permission.yes {
            facts = self.session.survey(self.context).await?;
            let pins = proposal.jobs.iter().flat_map(|job| &job.work.pins);
            let later = PlanForecast::of_jobs(&proposal.jobs, &facts).trusting(pins);
            clearance = clearance.renew(later).map_err(EarlyExit::Outdated)?;
        }

        let changed_services = proposal
            .jobs
            .iter()
            .flat_map(|job| &job.work.changes)
            .filter_map(Change::service);
        let mut goal = SuccessCriteria::new(self.cause, changed_services, &self.swarm.diagnosis);
        goal.start_from(&now.diagnosis);
        goal.comparison = StateBeforeFix::of_jobs(&proposal.jobs, facts, clearance.accepted());

        // If the problem has gone in the meantime, a restart of dockerd is called off. Any other fix still goes ahead,
        // because the problem of a task comes and goes as the task restarts.
        let is_still_found = || goal.problem.find(&now.diagnosis).is_some();
        let has_check_run = || goal.problem.why_unchecked(&now.diagnosis).is_none();
        if proposal.cycles_engine() && !plan.is_later_part && !is_still_found() && has_check_run() {
            return Ok(None);
        }

        // dockerd's own rules name the addresses of containers, which may have been replaced while the user was asked.
        let steps_now = goal
            .problem
            .find(&now.diagnosis)
            .and_then(|found| found.remedy.as_ref());
        let is_outdated = |step: &Step| {
            writes_nat(step) && steps_now.is_none_or(|remedy| !remedy.steps.contains(step))
        };
        if plan.here.iter().any(is_outdated) {
            let what = "the list of published ports".into();
            return Err(FixError::Changed { what }.into());
        }
        Ok(Some((goal, clearance)))
    }

    async fn apply(&self, proposal: &mut Proposal, plan: &Plan, clearance: &Approval) -> Reply {
        let mut receipts_by_node: BTreeMap<NodeName, Vec<String>> = BTreeMap::new();
        for job in &mut proposal.jobs {
            self.wait_for_user(&job.steps_before).await?;
            self.context.ensure_not_interrupted().await?;

            let heading =
                receipt_heading(job, plan, &proposal.expiries, &proposal.averted_expiries);
            let receipts = receipts_by_node.entry(job.node.clone()).or_default();
            job.work.earlier_receipts.clone_from(receipts);
            job.apply(heading, clearance, self.session, self.context)
                .await?;
            receipts.extend(job.receipt.clone());
        }
        self.wait_for_user(&proposal.steps_after).await
    }

    pub(super) async fn wait_for_user(&self, steps: &[Step]) -> Reply {
        if steps.is_empty() {
            return Ok(());
        }
        self.session
            .console
            .write(|writer| swarm_report::steps(writer, 0, steps));
        self.confirm("Have you done that?", "Type y when you have")
            .await
    }

    async fn verify(
        &self,
        goal: &mut SuccessCriteria,
        proposal: &Proposal,
        plan: &Plan,
    ) -> Result<Verification> {
        let session = self.session;
        let context = self.context;
        self.wait_for_traefik(proposal).await?;
        let verification = session
            .verify(goal, session.policy, self.time_limit(proposal), context)
            .await?;

        if verification == Verification::Fixed {
            self.say("The problem is gone.");
        }

        let is_change_kept = verification.outcome().is_ok();
        if is_change_kept && goal.comparison.stops_anything() {
            goal.unexpected_loss = session
                .find_unexpected_loss(&mut goal.comparison, &proposal.jobs, context)
                .await?;
        }

        // No rollback is offered after a loss or after a restart of dockerd, because it would not repair either harm.
        if let Some(loss) = &goal.unexpected_loss {
            return Ok(Verification::Harmed(format!("since the fix, {loss}")));
        }
        if let Verification::Harmed(why) = &verification
            && !proposal.cycles_engine()
            && !plan.is_later_part
            && self.wants_rollback(why).await
        {
            return Ok(Verification::Failed(why.clone()));
        }
        Ok(verification)
    }

    /// Waits a fixed time if an updated service has Traefik labels. We cannot see when Traefik has read the change, because
    /// we send it requests only with `--sites`.
    async fn wait_for_traefik(&self, proposal: &Proposal) -> Result<()> {
        let updated: Vec<&str> = proposal
            .jobs
            .iter()
            .flat_map(|job| job.preview.updated_services())
            .collect();
        let services = self.swarm.snapshot.services.items().iter();
        let affects_traefik = services
            .filter(|service| updated.contains(&service.name.as_str()))
            .flat_map(|service| service.labels.keys())
            .any(|label| label.starts_with("traefik."));

        if affects_traefik {
            self.say("Waiting for Traefik to read the change...");
            self.context.pause(TRAEFIK_DELAY).await?;
        }
        Ok(())
    }

    /// Lets the user choose between the harm that the fix has done and the original problem, which a rollback brings back.
    /// With `--yes`, the fix is rolled back.
    async fn wants_rollback(&self, why: &str) -> bool {
        if self.session.permission.yes {
            return true;
        }
        self.session.console.say(
            MessageKind::Bad,
            &format!("The problem is gone, but {why}."),
        );
        self.says_yes(
            "Roll this fix back?",
            "Type y to bring the first problem back",
        )
        .await
        .unwrap_or(false)
    }

    fn time_limit(&self, proposal: &Proposal) -> Duration {
        let job_limits = proposal.jobs.iter().map(|job| job.preview.settles_within);
        let limit = job_limits.max().unwrap_or_default();
        match self.cause.finding.subject {
            Subject::Service(_) => limit.max(SERVICE_TIMEOUT),
            _ => limit,
        }
    }

    /// Closes the receipts, or rolls them back, the last job first. Returns a sentence for each one that was rolled back or is
    /// still open.
    async fn close_receipts(
        &self,
        proposal: &Proposal,
        verification: &Verification,
    ) -> Vec<String> {
        // `None` if the fix has failed, so that every receipt gets a remark.
        let expected = verification.outcome().ok();
        let mut remarks = Vec::new();
        for job in proposal.jobs.iter().rev() {
            // A job without a receipt was never applied, or has rolled itself back.
            let Some(id) = &job.receipt else { continue };

            let wanted = self.wanted_outcome(verification);
            match job.close(wanted, self.session, self.context).await {
                Ok(Some(outcome)) if Some(outcome) == expected => {}
                Ok(outcome) => remarks.push(describe_outcome(id, outcome)),
                Err(why) => remarks.push(format!(
                    "{id} is still open: {why}. Run `swarm-doctor run --fix` on {}",
                    job.node
                )),
            }
        }
        remarks
    }

    /// The outcome to record, or the reason for a rollback. After a signal, that reason is the signal.
    fn wanted_outcome(&self, verification: &Verification) -> Result<Outcome> {
        match (verification.outcome(), self.session.interrupts.caught()) {
            (Err(_), Some(signal)) => Err(FixError::Interrupted(signal)),
            (outcome, _) => outcome,
        }
    }

    /// The record of a fix that stays in effect, with the steps that would make it last.
    async fn record_applied(
        &self,
        proposal: Proposal,
        plan: &Plan,
        goal: SuccessCriteria,
        verification: Verification,
    ) -> Applied {
        // The text to paste, such as lines for a stack file, is printed only here. The steps in the closing report, which are
        // added below, say where it belongs.
        for expiry in proposal
            .expiries
            .iter()
            .filter(|expiry| !expiry.lines.is_empty())
        {
            self.say("To make it last, you will need this:");
            self.session.console.lines(&expiry.lines);
        }

        let mut plan = add_missing_promotion(plan, self.context).await;
        for expiry in &proposal.expiries {
            plan.rest
                .push(expiry.step(node_of_expiry(expiry, &proposal.jobs)));
        }

        let remarks = proposal
            .jobs
            .iter()
            .rev()
            .filter_map(|job| job.how_to_undo(self.session))
            .collect();
        Applied {
            plan,
            goal,
            verification,
            expiries: proposal.expiries,
            remarks,
        }
    }
}

fn writes_nat(step: &Step) -> bool {
    let is_nat = |change: &FirewallChange| change.purpose() == FirewallPurpose::EngineNat;
    matches!(&step.change, Change::Firewall { changes } if changes.iter().any(is_nat))
}

/// The node whose job has reported an expiry, or else the node of the first job.
fn node_of_expiry(expiry: &RevertReason, jobs: &[Job]) -> Target {
    let owner = jobs
        .iter()
        .find(|job| job.preview.expiries.contains(expiry));
    match owner.or(jobs.first()) {
        Some(job) => (&job.node).into(),
        None => Target::AnyManager,
    }
}

/// Describes a job for its receipt.
///
/// `averted_expiries` are those that the edit of the stack file prevents. If another job makes that edit, this receipt records
/// them, because they apply after all if the run is interrupted before the edit.
fn receipt_heading(
    job: &Job,
    plan: &Plan,
    expiries: &[RevertReason],
    averted_expiries: &[RevertReason],
) -> FixDescription {
    let (check, subject) = plan.key();
    let title = match &plan.finding.remedy {
        Some(remedy) => remedy.title.to_string(),
        None => String::new(),
    };
    let shown = ShownChanges {
        changes: job.preview.changes.clone(),
        expiries: expiries.to_vec(),
        reverts_if_interrupted: if job.work.stack_edits.is_empty() {
            averted_expiries.to_vec()
        } else {
            Vec::new()
        },
        object: plan.finding.object.clone(),
    };
    FixDescription {
        check,
        subject,
        title,
        is_shared: plan.is_shared(),
        shown,
    }
}

/// If a manager has joined with a worker's token, adds its promotion to the steps that are left.
async fn add_missing_promotion(plan: &Plan, context: &FixContext<'_>) -> Plan {
    let mut plan = plan.clone();
    let was_to_join_as_manager = plan.here.iter().any(|step| {
        step.on.is(&context.here) && matches!(step.change, Change::Join { manager: true, .. })
    });
    if was_to_join_as_manager
        && let Ok(info) = context.get("/info").await
        && info["Swarm"]["ControlAvailable"] == false
        && let Some(id) = info["Swarm"]["NodeID"].as_str()
    {
        plan.rest.push(promote_again(&context.here, id));
    }
    plan
}
