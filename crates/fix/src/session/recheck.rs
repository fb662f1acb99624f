//! Examines the swarm before and after a fix, and waits until its effects show.

use super::{Expected, SETTLE_TIMEOUT, Session, Stage, Swarm, Tally};
use crate::FixContext;
use crate::comparison::Comparison;
use crate::error::{FixError, Result};
use crate::goal::{Goal, STARTING_GRACE, Verification};
use crate::job::Job;
use crate::problem::Problem;
use crate::unsettled::vanished;
use std::time::Duration;
use swarm_diagnosis::policy::Policy;
use swarm_examine::fleet::Reach;
use swarm_examine::request::ExtraFacts;
use swarm_model::Subject;
use swarm_options::Run;
use swarm_terminal::MessageKind;

/// How long new tasks are watched for a problem that the old ones had. Checks give a young task some time.
const WARM_UP_TIME: Duration = Duration::from_secs(30);
/// How long a task or a container may take to come back once the fix has had its effect.
const RETURN_TIMEOUT: Duration = Duration::from_secs(45);
/// The pause between two examinations.
const POLL_INTERVAL: Duration = Duration::from_millis(700);
/// The same once a fix has taken longer than usual.
const SLOW_POLL_INTERVAL: Duration = Duration::from_secs(4);

impl Session<'_> {
    pub(crate) async fn examine(&self) -> Expected<Swarm> {
        self.interrupts
            .unless_caught(Box::pin(self.examine_by(self.policy)))
            .await?
    }

    async fn examine_by(&self, policy: &Policy) -> Expected<Swarm> {
        if !self.run.fleet.all_nodes {
            let (snapshot, diagnosis) = match self.stage {
                Stage::Live => {
                    swarm_examine::examine(&self.run, policy, ExtraFacts::default()).await?
                }
                Stage::Recorded(replay) => replay.examine(policy),
            };
            let here = snapshot
                .hosts
                .first()
                .map(|host| host.name.clone())
                .unwrap_or_default();
            return Ok(Swarm {
                snapshot,
                diagnosis,
                places: vec![(here, Reach::Here)],
            });
        }
        let run = Run {
            source: swarm_examine::requesting(&self.run.source, policy),
            ..self.run.clone()
        };
        let mut gathered = swarm_examine::gather(&run).await?;
        let places = std::mem::take(&mut gathered.reach);
        let (snapshot, diagnosis) = swarm_examine::all_nodes(gathered, policy)?;
        Ok(Swarm {
            snapshot,
            diagnosis,
            places,
        })
    }

    /// The swarm once it has started, or at the time limit.
    pub(super) async fn after_start(&self, context: &FixContext<'_>) -> Expected<Swarm> {
        let deadline = context.system.uptime() + STARTING_GRACE;
        // The sites get no request while it waits.
        let quiet = self.policy.clone().with_sites(false);
        loop {
            let swarm = self
                .interrupts
                .unless_caught(Box::pin(self.examine_by(&quiet)))
                .await??;
            if swarm.diagnosis.is_settled() || context.system.uptime() >= deadline {
                return if self.policy.sites {
                    self.examine().await
                } else {
                    Ok(swarm)
                };
            }
            self.interrupts
                .unless_caught(context.system.sleep(POLL_INTERVAL))
                .await?;
        }
    }

    /// Measures until the verdict is final. `limit` is how long the operations may take to show their effect.
    pub(crate) async fn verify(
        &self,
        goal: &Goal,
        policy: &Policy,
        limit: Duration,
        context: &FixContext<'_>,
    ) -> Result<Verification> {
        self.console.say(MessageKind::Plain, "Checking again...");
        let policy = &policy
            .clone()
            .with_sites(policy.sites && goal.needs_requests());
        let (deadline, mut pause) = (context.system.uptime() + limit, POLL_INTERVAL);
        loop {
            let after = self
                .interrupts
                .unless_caught(Box::pin(self.examine_by(policy)))
                .await?;
            let after = after.map_err(|error| FixError::Failed(error.to_string()))?;
            let ((verification, grace), now) = (
                goal.judge(&after.diagnosis, &after.snapshot),
                context.system.uptime(),
            );
            if grace.is_none_or(|grace| now >= deadline + grace) {
                return Ok(verification);
            }
            if let Verification::Unknown(why) = verification
                && pause == POLL_INTERVAL
                && now >= deadline
            {
                self.console
                    .say(MessageKind::Plain, &format!("Still waiting: {why}."));
                pause = SLOW_POLL_INTERVAL;
            }
            self.interrupts
                .unless_caught(context.system.sleep(pause))
                .await?;
        }
    }

    /// What is gone since these jobs, and does not come back in time.
    pub(crate) async fn find_vanished(
        &self,
        comparison: &mut Comparison,
        jobs: &[Job],
        context: &FixContext<'_>,
    ) -> Result<Option<String>> {
        let deadline = context.system.uptime() + RETURN_TIMEOUT;
        loop {
            let vanished = comparison.vanished(&self.survey(context).await?);
            if vanished.is_none() || context.system.uptime() >= deadline {
                return Ok(vanished);
            }

            for job in jobs {
                if let Some(since) = comparison.measured_at(&job.node) {
                    comparison.finished.extend(
                        job.finished_containers(since, context)
                            .await
                            .unwrap_or_default(),
                    );
                }
            }
            self.interrupts
                .unless_caught(context.system.sleep(SLOW_POLL_INTERVAL))
                .await?;
        }
    }

    /// The swarm once it has no new problem and new tasks had the time to fail like the old ones, or after some time.
    pub(super) async fn settled(
        &self,
        before: &Swarm,
        tally: &Tally,
        context: &FixContext<'_>,
    ) -> Expected<Swarm> {
        let deadline = context.system.uptime() + SETTLE_TIMEOUT;
        loop {
            let swarm = self.after_start(context).await?;
            let mut causes = swarm
                .diagnosis
                .findings
                .iter()
                .map(|cause| Problem::of(&cause.finding));
            let is_familiar = causes.all(|problem| {
                before
                    .diagnosis
                    .findings
                    .iter()
                    .any(|old| Problem::of(&old.finding) == problem)
            });
            let now = context.system.uptime();
            let may_return = tally
                .engine_cycled
                .is_some_and(|since| now < since + WARM_UP_TIME)
                && vanished(&tally.earlier, &swarm.diagnosis)
                    .iter()
                    .any(|old| matches!(old.subject, Subject::Service(_)));
            if !may_return && (is_familiar || now >= deadline) {
                return Ok(swarm);
            }
            self.interrupts
                .unless_caught(context.system.sleep(POLL_INTERVAL))
                .await?;
        }
    }
}
