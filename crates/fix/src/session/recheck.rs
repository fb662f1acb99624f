//! Examines the swarm before and after a fix, and waits until its effects show.

use super::{Job, Mode, SETTLE_TIMEOUT, Session, Swarm, Tally};
use crate::api::items;
use crate::comparison::StateBeforeFix;
use crate::context::FixContext;
use crate::error::{Expected, FixError, Result};
use crate::problem::Problem;
use crate::success_criteria::{Judgement, STARTING_GRACE, SuccessCriteria, Verification};
use crate::unsettled::findings_now_gone;
use crate::waiting::PollTimer;
use serde_json::Value;
use std::collections::BTreeSet;
use std::time::Duration;
use swarm_diagnosis::judge::{Diagnosis, Verdict};
use swarm_diagnosis::policy::Policy;
use swarm_examine::fleet::Reach;
use swarm_examine::{Examined, Inquiry};
use swarm_facts::GapReason;
use swarm_model::links::gossip::service_discovery::find_unheard_task;
use swarm_model::phrase::join_names;
use swarm_model::{CheckContext, Condition, Subject};
use swarm_terminal::MessageKind;

/// How long new tasks are watched for a problem that the old ones had. Checks give a young task some time.
const WARM_UP_TIME: Duration = Duration::from_secs(30);
/// Nodes that were cut off try to join each other's gossip once a minute. After this time, the checks report what is missing.
const SPREAD_TIMEOUT: Duration = Duration::from_secs(90);
/// How long a task or a container may take to come back once the fix has had its effect.
const RETURN_TIMEOUT: Duration = Duration::from_secs(45);
const RETURN_POLL_INTERVAL: Duration = Duration::from_secs(2);
/// The pause between two examinations.
const POLL_INTERVAL: Duration = Duration::from_millis(700);
/// An examination that takes longer is not repeated at that pace.
const COSTLY: Duration = Duration::from_secs(2);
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
            moved_hosts: &self.moved_hosts,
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
    pub(crate) async fn examine_after_start(
        &self,
        waiting: &mut PollTimer<'_>,
        context: &FixContext<'_>,
    ) -> Expected<Swarm> {
        let deadline = context.system.uptime() + STARTING_GRACE;
        // Only the final examination sends requests to the sites.
        let without_site_requests = self.policy.clone().without_sites();
        loop {
            let began = context.system.uptime();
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
            waiting
                .pause(POLL_INTERVAL, &why_unsettled(&swarm.diagnosis))
                .await?;
            self.rest_until_change(began, &swarm, context).await?;
        }
    }

    /// After a costly examination, asks only for the states of nodes and services, until one changes or as much time again has passed.
    async fn rest_until_change(
        &self,
        began: Duration,
        swarm: &Swarm,
        context: &FixContext<'_>,
    ) -> Result<()> {
        let now = context.system.uptime();
        let cost = now.saturating_sub(began + POLL_INTERVAL);
        let is_manager = swarm
            .own_host()
            .is_some_and(|host| host.is_manager() == Ok(true));
        if cost < COSTLY || !is_manager || swarm.snapshot.nodes.peek().is_none() {
            return Ok(());
        }

        let first = states(context).await;
        while context.system.uptime() < now + cost.min(SLOW_POLL_INTERVAL)
            && states(context).await == first
        {
            context.pause(POLL_INTERVAL).await?;
        }
        Ok(())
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
            let began = context.system.uptime();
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
            self.rest_until_change(began, &after, context).await?;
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
        let mut waiting = PollTimer::watching(context, self.console);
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
        let began = context.system.uptime();
        let has_reconnected = tally
            .applied
            .last()
            .is_some_and(|fix| fix.goal.reconnects_nodes());
        let mut waiting = PollTimer::watching(context, self.console);
        loop {
            let swarm = self.examine_after_start(&mut waiting, context).await?;
            let now = context.system.uptime();
            let is_early = now < began + SETTLE_TIMEOUT;
            let may_spread = has_reconnected && now < began + SPREAD_TIMEOUT;

            let why = if is_early && has_new_cause(&swarm, before) {
                "a new problem may pass by itself".to_owned()
            } else if is_early && has_reconnected && has_unplaced_task(&swarm) {
                "swarm may yet place tasks on the node that is back".to_owned()
            } else if may_problem_return(tally, &swarm, now) {
                "the new tasks may yet fail as the old ones did".to_owned()
            } else if may_spread
                && let Some((host, service)) =
                    find_unheard_task(&CheckContext::new(&swarm.snapshot))
            {
                format!(
                    "gossip has yet to tell {} of a task of {}",
                    host.name, service.name
                )
            } else {
                return Ok(swarm);
            };
            waiting.pause(POLL_INTERVAL, &why).await?;
        }
    }
}

fn has_unplaced_task(swarm: &Swarm) -> bool {
    let mut causes = swarm.diagnosis.findings.iter();
    causes.any(|cause| cause.finding.links.shows.contains(&Condition::Scheduled))
}

/// The state of each node, and the number of each service's tasks. Empty if the engine does not answer at once.
async fn states(context: &FixContext<'_>) -> Vec<Value> {
    let mut states = Vec::new();
    for (path, key) in [
        ("/nodes", "Status"),
        ("/services?status=true", "ServiceStatus"),
    ] {
        if let Ok(Ok(list)) = tokio::time::timeout(COSTLY, context.get(path)).await {
            states.extend(items(&list).map(|item| item[key].clone()));
        }
    }
    states
}

fn why_unsettled(diagnosis: &Diagnosis) -> String {
    let mut gaps = diagnosis.verdicts.iter().flat_map(Verdict::open);
    let starting = gaps.find_map(|(_, gap)| match &gap.why {
        GapReason::Starting { what } => Some(what.clone()),
        _ => None,
    });
    starting.unwrap_or_else(|| {
        let services = join_names(&diagnosis.just_started);
        format!("new tasks of {services} have yet to keep running")
    })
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
