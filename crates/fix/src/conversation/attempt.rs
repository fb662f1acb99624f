//! Applies a cleared proposal, and compares the result with its forecast.

use super::proposal::Proposal;
use super::{Conversation, Halt, Reply};
use crate::comparison::Comparison;
use crate::decision::{Assessment, Clearance};
use crate::error::{FixError, Result};
use crate::goal::{Goal, Verification};
use crate::sequence::{Heading, Shown};
use crate::session::{Applied, Tally};
use crate::work::fate;
use crate::{FixContext, Plan};
use std::time::Duration;
use swarm_facts::Snapshot;
use swarm_model::remedies::rejoin::promote_again;
use swarm_model::{Repair, Step, Subject, Target};
use swarm_terminal::MessageKind;

/// How long a service may take to notice a change.
const SERVICE_TIMEOUT: Duration = Duration::from_secs(90);

/// Traefik reads the services every 15 s, and holds a change back for 2 s more.
const TRAEFIK_DELAY: Duration = Duration::from_secs(17);

impl Conversation<'_> {
    /// Applies the proposal, and keeps it unless it is seen to have failed. `facts` are those of its forecast.
    pub(super) async fn try_out(
        &self,
        mut proposal: Proposal,
        plan: Plan,
        clearance: Clearance,
        facts: Snapshot,
        tally: &mut Tally,
    ) -> Reply {
        let Some((mut goal, clearance)) = self.measure_again(&proposal, clearance, facts).await?
        else {
            self.say("The problem has gone in the meantime, so nothing was changed.");
            return Ok(());
        };
        goal.resolved = tally.resolved();
        goal.give_up(
            &self
                .swarm
                .with_hostnames(plan.lost_managers().unwrap_or_default()),
        );

        let applied = self.apply(&mut proposal, &plan, &clearance).await;
        if proposal.cycles_engine() {
            tally.engine_cycled = Some(self.context.system.uptime());
        }
        let verified = match applied {
            Ok(()) if plan.is_shared() => Ok(Verification::NotEnough(
                "it is done on this node, and the other nodes still need their steps".into(),
            )),
            Ok(()) => self.verify(&mut goal, &proposal).await,
            Err(Halt::Error(error)) => Err(error),
            Err(halt) => {
                let remarks = self
                    .close(
                        &proposal,
                        &Verification::Failed("a step by hand was left out".into()),
                    )
                    .await;
                remarks.iter().for_each(|remark| self.say(remark));
                return Err(halt);
            }
        };

        let verification = verified.unwrap_or_else(|error| Verification::Failed(error.to_string()));
        let mut remarks = self.close(&proposal, &verification).await;
        if let Verification::Failed(why) = &verification {
            remarks.insert(0, why.clone());
        }
        if remarks.is_empty() {
            tally.note(self.kept(proposal, &plan, goal, verification).await);
        } else {
            tally.failures.push((goal.problem, remarks.join(". ")));
        }
        Ok(())
    }

    /// Sets the goal by the swarm as it is now, because a person may take long to answer. `None` if a restart is no longer needed.
    async fn measure_again(
        &self,
        proposal: &Proposal,
        mut clearance: Clearance,
        mut facts: Snapshot,
    ) -> Result<Option<(Goal, Clearance)>> {
        let now = self
            .session
            .examine()
            .await
            .map_err(|error| FixError::Failed(error.to_string()))?;
        if !self.session.permission.yes {
            facts = self.session.survey(self.context).await?;
            clearance = clearance.renew(Assessment::of_jobs(&proposal.jobs, &facts))?;
        }

        let changed = proposal
            .jobs
            .iter()
            .flat_map(|job| &job.work.repairs)
            .filter_map(Repair::service);
        let mut goal = Goal::new(self.cause, changed, &self.swarm.diagnosis);
        goal.start_from(&now.diagnosis);
        goal.comparison = Comparison::new(&proposal.jobs, facts, clearance.accepted());

        // The problems of tasks come and go with each of their restarts.
        let is_gone = proposal.cycles_engine()
            && goal.problem.find(&now.diagnosis).is_none()
            && goal.problem.why_unseen(&now.diagnosis).is_none();
        Ok((!is_gone).then_some((goal, clearance)))
    }

    async fn apply(&self, proposal: &mut Proposal, plan: &Plan, clearance: &Clearance) -> Reply {
        for job in &mut proposal.jobs {
            self.wait_for_user(&job.steps_before).await?;
            self.context.ensure_not_interrupted().await?;

            let (check, subject) = plan.key();
            let shown = Shown {
                changes: job.preview.changes.clone(),
                expiries: proposal.expiries.clone(),
                expiries_if_cut_off: if job.work.stack_edits.is_empty() {
                    proposal.averted.clone()
                } else {
                    Vec::new()
                },
                object: plan.finding.object.clone(),
            };
            let title = plan
                .finding
                .remedy
                .iter()
                .map(|remedy| remedy.title.to_string())
                .collect();
            let heading = Heading {
                check,
                subject,
                title,
                is_shared: plan.is_shared(),
                shown,
            };
            job.apply(heading, clearance, self.session, self.context)
                .await?;
        }
        self.wait_for_user(&proposal.steps_after).await
    }

    async fn wait_for_user(&self, steps: &[Step]) -> Reply {
        if steps.is_empty() {
            return Ok(());
        }
        self.session
            .console
            .write(|writer| swarm_terminal::steps(writer, 0, steps));
        self.confirm("Have you done that?", "when you have").await
    }

    async fn verify(&self, goal: &mut Goal, proposal: &Proposal) -> Result<Verification> {
        let Self {
            session, context, ..
        } = *self;
        self.wait_for_traefik(proposal).await?;
        let verification = session
            .verify(goal, session.policy, self.time_limit(proposal), context)
            .await?;

        if verification.outcome().is_ok() && goal.comparison.stops_anything() {
            goal.vanished = session
                .find_vanished(&mut goal.comparison, &proposal.jobs, context)
                .await?;
        }
        Ok(match (&goal.vanished, verification) {
            // A rollback brings back neither what has vanished nor what a restart has stopped.
            (Some(what), _) => Verification::Harmed(format!("since the fix, {what}")),
            (None, Verification::Harmed(why))
                if !proposal.cycles_engine() && self.wants_rollback(&why).await =>
            {
                Verification::Failed(why)
            }
            (None, verification) => verification,
        })
    }

    /// No probe shows whether Traefik has read a change, because only `--sites` sends it a request.
    async fn wait_for_traefik(&self, proposal: &Proposal) -> Result<()> {
        let updated: Vec<&str> = proposal
            .jobs
            .iter()
            .flat_map(|job| job.preview.updated_services())
            .collect();
        let mut services = self.swarm.snapshot.services.items().iter();
        if services.any(|service| {
            updated.contains(&service.name.as_str())
                && service
                    .labels
                    .keys()
                    .any(|label| label.starts_with("traefik."))
        }) {
            self.say("Waiting for Traefik to read the change...");
            self.session
                .interrupts
                .unless_caught(self.context.system.sleep(TRAEFIK_DELAY))
                .await?;
        }
        Ok(())
    }

    /// A rollback would bring the first problem back, so a person chooses between the two.
    async fn wants_rollback(&self, why: &str) -> bool {
        if self.session.permission.yes {
            return true;
        }
        self.session.console.say(
            MessageKind::Bad,
            &format!("The problem is gone, but {why}."),
        );
        self.says_yes("Roll this fix back?", "to bring the first problem back")
            .await
            .unwrap_or(false)
    }

    fn time_limit(&self, proposal: &Proposal) -> Duration {
        let of_service =
            matches!(self.cause.finding.subject, Subject::Service(_)).then_some(SERVICE_TIMEOUT);
        proposal
            .jobs
            .iter()
            .map(|job| job.preview.settles_within)
            .chain(of_service)
            .max()
            .unwrap_or_default()
    }

    /// Closes the receipts, or rolls them back. Returns a sentence for each that does not stay in effect as it should.
    async fn close(&self, proposal: &Proposal, verification: &Verification) -> Vec<String> {
        let verified = || -> Result<_> {
            verification.outcome().map_err(|error| {
                self.session
                    .interrupts
                    .caught()
                    .map_or(error, FixError::Interrupted)
            })
        };
        let mut remarks = Vec::new();
        for job in proposal.jobs.iter().rev() {
            let Some(id) = &job.receipt else { continue };
            match job.close(verified(), self.session, self.context).await {
                Ok(Some(outcome)) if verified().is_ok_and(|wanted| wanted == outcome) => {}
                Ok(outcome) => remarks.push(fate(id, outcome)),
                Err(why) => remarks.push(format!(
                    "{id} is still open: {why}. Run `swarm-doctor run --fix` on {}",
                    job.node
                )),
            }
        }
        remarks
    }

    /// The record of a fix that stays in effect, with the steps that would make it last.
    async fn kept(
        &self,
        proposal: Proposal,
        plan: &Plan,
        goal: Goal,
        verification: Verification,
    ) -> Applied {
        // The closing report says where these lines belong.
        for expiry in proposal
            .expiries
            .iter()
            .filter(|expiry| !expiry.lines.is_empty())
        {
            self.say("To make it last, you will need this:");
            self.session.console.lines(&expiry.lines);
        }

        let mut plan = with_lost_role(plan, self.context).await;
        for expiry in &proposal.expiries {
            let owner = proposal
                .jobs
                .iter()
                .find(|job| job.preview.expiries.contains(expiry))
                .or(proposal.jobs.first());
            plan.rest
                .push(expiry.step(owner.map_or(Target::AnyManager, |job| (&job.node).into())));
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

/// The plan with a promotion left to do, if a manager was given the token of a worker.
async fn with_lost_role(plan: &Plan, context: &FixContext<'_>) -> Plan {
    let mut plan = plan.clone();
    if plan
        .here
        .iter()
        .any(|step| matches!(step, Step::Join { manager: true, .. }))
        && let Ok(info) = context.get("/info").await
        && info["Swarm"]["ControlAvailable"] == false
        && let Some(id) = info["Swarm"]["NodeID"].as_str()
    {
        plan.rest.push(promote_again(&context.here, id));
    }
    plan
}
