//! Examines the swarm before and after a fix, and waits until its effects show.

use super::{Job, Mode, SETTLE_TIMEOUT, Session, Swarm, Tally};
use crate::comparison::StateBeforeFix;
use crate::context::FixContext;
use crate::error::{Expected, FixError, Result};
use crate::problem::Problem;
use crate::success_criteria::{Judgement, STARTING_GRACE, SuccessCriteria, Verification};
use crate::unsettled::findings_now_gone;
use crate::waiting::PollTimer;
use std::collections::BTreeSet;
use std::time::Duration;
use swarm_diagnosis::policy::Policy;
use swarm_examine::fleet::Reach;
use swarm_examine::{Examined, Inquiry};
use swarm_model::Subject;
use swarm_terminal::MessageKind;

/// How long new tasks are watched for a problem that the old ones had. Checks give a young task some time.
const WARM_UP_TIME: Duration = Duration::from_secs(30);
/// How long a task or a container may take to come back once the fix has had its effect.
const RETURN_TIMEOUT: Duration = Duration::from_secs(45);
const RETURN_POLL_INTERVAL: Duration = Duration::from_secs(2);
/// The pause between two examinations.
const POLL_INTERVAL: Duration = Duration::from_millis(700);
/// The pause once a fix has taken longer than usual.
const SLOW_POLL_INTERVAL: Duration = Duration::from_secs(4);

impl Session<'_> {
    pub(crate) async fn examine(&self) -> Expected<Swarm> {
        self.interrupts
            .unless_interrupted(Box::pin(self.examine_by(self.policy)))
            .await?
    }

    /// What this session examines. It goes to other nodes only together with its fixes, so it logs in to none by itself.
    pub(super) fn inquiry(&self) -> Inquiry<'_> {
        Inquiry {
            further_hosts: &self.further_hosts,
            looks: self.looks.clone(),
            shows_progress: self.run_options.output.wants_progress(),
            ..Inquiry::of_run(&self.run_options)
        }
    }

    async fn examine_by(&self, policy: &Policy) -> Expected<Swarm> {
        let (snapshot, diagnosis, mut reachable_nodes) = match self.mode {
            Mode::Live => {
                let Examined { examination, reach } = self.inquiry().examine(policy).await?;
                (examination.snapshot, examination.diagnosis, reach)
            }
            Mode::Recorded(replay) => {
                let (snapshot, diagnosis) = replay.examine(policy);
                (snapshot, diagnosis, Vec::new())
            }
        };
        if !self.run_options.fleet.all_nodes {
            let here = snapshot.hosts.first().map(|host| host.name.clone());
            reachable_nodes = vec![(here.unwrap_or_default(), Reach::Here)];
        }
        Ok(Swarm {
            snapshot,
            diagnosis,
            reachable_nodes,
        })
    }

    /// Examines the swarm until it has finished starting, or the time is up.
    pub(crate) async fn examine_after_start(&self, context: &FixContext<'_>) -> Expected<Swarm> {
        let deadline = context.system.uptime() + STARTING_GRACE;
        // Only the final examination sends requests to the sites.
        let without_site_requests = self.policy.clone().without_sites();
        let mut waiting = PollTimer::begin(context, self.console);
        loop {
            let swarm = self
                .interrupts
                .unless_interrupted(Box::pin(self.examine_by(&without_site_requests)))
                .await??;
            if swarm.diagnosis.is_settled() || context.system.uptime() >= deadline {
                let has_ports = swarm.diagnosis.vitals.ports().next().is_some();
                return if self.policy.sites.is_some() && has_ports {
                    self.examine().await
                } else {
                    Ok(swarm)
                };
            }
            let mut vitals = swarm.diagnosis.vitals.iter();
            let starting = vitals.find(|vital| vital.is_awaited());
            let why = starting.map_or("the swarm is starting", |vital| &vital.evidence);
            waiting.pause(POLL_INTERVAL, why).await?;
        }
    }

    /// Examines the swarm again and again until the verdict on the fix is final.
    /// `limit` is how long the operations may take to show their effect.
    pub(crate) async fn verify(
        &self,
        goal: &SuccessCriteria,
        policy: &Policy,
        limit: Duration,
        context: &FixContext<'_>,
    ) -> Result<Verification> {
        self.console.say(MessageKind::Plain, "Checking again...");
        let policy = &if goal.needs_requests() {
            policy.clone()
        } else {
            policy.clone().without_sites()
        };
        let deadline = context.system.uptime() + limit;
        let mut waiting = PollTimer::begin(context, self.console);

        loop {
            let after = self
                .interrupts
                .unless_interrupted(Box::pin(self.examine_by(policy)))
                .await?;
            let after = after.map_err(|error| FixError::Failed(error.to_string()))?;

            let Judgement {
                verification,
                grace,
            } = goal.judge(&after.diagnosis, &after.snapshot);
            let now = context.system.uptime();
            // `grace` is the extra time that this verdict may take to improve. `None` means that waiting cannot help.
            let is_final = grace.is_none_or(|grace| now >= deadline + grace);
            let Some(why) = verification.reason().filter(|_| !is_final) else {
                return Ok(verification);
            };
            let pause = if now < deadline {
                POLL_INTERVAL
            } else {
                SLOW_POLL_INTERVAL
            };
            waiting.pause(pause, why).await?;
        }
    }

    /// Describes something that these jobs have stopped and that does not come back in time.
    pub(crate) async fn find_unexpected_loss(
        &self,
        comparison: &mut StateBeforeFix,
        jobs: &[Job],
        context: &FixContext<'_>,
    ) -> Result<Option<String>> {
        let deadline = context.system.uptime() + RETURN_TIMEOUT;
        let mut waiting = PollTimer::begin(context, self.console);
        loop {
            let facts = self.survey(context).await?;
            let Some(loss) = comparison.describe_unexpected_loss(&facts) else {
                return Ok(None);
            };
            if context.system.uptime() >= deadline {
                return Ok(Some(loss));
            }

            // A container that came back and then finished its work has not vanished.
            for job in jobs {
                if let Some(since) = comparison.measured_at(&job.node) {
                    let finished = job.finished_containers(since, context).await;
                    comparison.finished.extend(finished.unwrap_or_default());
                }
            }
            waiting.pause(RETURN_POLL_INTERVAL, &loss).await?;
        }
    }

    /// Examines the swarm until new problems have had time to pass, and the problems of restarted tasks have had time to return.
    pub(crate) async fn examine_when_settled(
        &self,
        before: &Swarm,
        tally: &Tally,
        context: &FixContext<'_>,
    ) -> Expected<Swarm> {
        let deadline = context.system.uptime() + SETTLE_TIMEOUT;
        let mut waiting = PollTimer::begin(context, self.console);
        loop {
            let swarm = self.examine_after_start(context).await?;
            let now = context.system.uptime();

            let why = if now < deadline && has_new_cause(&swarm, before) {
                "a new problem may pass by itself"
            } else if may_problem_return(tally, &swarm, now) {
                "the new tasks may yet fail as the old ones did"
            } else {
                return Ok(swarm);
            };
            waiting.pause(POLL_INTERVAL, why).await?;
        }
    }
}

fn has_new_cause(after: &Swarm, before: &Swarm) -> bool {
    !root_problems(after).is_subset(&root_problems(before))
}

fn root_problems(swarm: &Swarm) -> BTreeSet<Problem> {
    let causes = swarm.diagnosis.findings.iter();
    causes.map(|cause| Problem::of(&cause.finding)).collect()
}

/// After a restart of dockerd, a service's problem may be gone only because its new tasks have not failed yet.
fn may_problem_return(tally: &Tally, swarm: &Swarm, now: Duration) -> bool {
    let are_tasks_young = tally
        .engine_restarted_at
        .is_some_and(|since| now < since + WARM_UP_TIME);
    are_tasks_young
        && findings_now_gone(&tally.earlier_causes, &swarm.diagnosis)
            .iter()
            .any(|old| matches!(old.subject, Subject::Service(_)))
}
