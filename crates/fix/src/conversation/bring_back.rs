//! After dockerd has started again, replaces the tasks that swarm leaves down.
//!
//! A server exits with 0 when dockerd stops it. Under the restart condition `on-failure`, swarm takes that for finished work.

use super::Conversation;
use super::proposal::Proposal;
use crate::decision::{Approval, PlanForecast};
use crate::error::Result;
use crate::journal::Outcome;
use crate::node_changes::NodeChanges;
use crate::sequence::{FixDescription, ShownChanges};
use crate::session::Job;
use std::collections::BTreeSet;
use std::time::Duration;
use swarm_facts::service::{RestartCondition, Service, Task};
use swarm_facts::{Snapshot, TaskState};
use swarm_forecast::LossKind;
use swarm_model::tasks::ending::{EndedBy, ended_by};
use swarm_model::tasks::task_slots::not_replaced;
use swarm_model::{Change, CheckContext, ServiceChange};
use swarm_terminal::MessageKind;

/// How long the managers may take to learn that the old tasks have ended.
const REPORT_TIMEOUT: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_secs(1);

impl Conversation<'_> {
    /// `before` has the facts from before the fix. A failure is only printed, because the verdict finds what is still down.
    pub(super) async fn bring_back_services(
        &self,
        proposal: &Proposal,
        before: &Snapshot,
        clearance: &Approval,
    ) -> Result<()> {
        let has_no_candidate = before
            .services
            .peek()
            .is_some_and(|all| !all.iter().any(may_stay_down));
        if has_no_candidate {
            return Ok(());
        }

        let deadline = self.context.system.uptime() + REPORT_TIMEOUT;
        let mut now = self.session.survey(self.context).await?;
        while has_unreported_task(&now) && self.context.system.uptime() < deadline {
            self.context.pause(POLL_INTERVAL).await?;
            now = self.session.survey(self.context).await?;
        }

        for service in left_down(before, &now) {
            self.say(&format!(
                "... replace the tasks of {service}, which swarm has left down"
            ));
            if let Err(error) = self
                .replace_tasks(&service, proposal, &now, clearance)
                .await
            {
                let message = format!("{service} did not start again: {error}");
                self.session.console.say(MessageKind::Bad, &message);
            }
        }
        Ok(())
    }

    async fn replace_tasks(
        &self,
        service: &str,
        proposal: &Proposal,
        facts: &Snapshot,
        clearance: &Approval,
    ) -> Result<()> {
        // The manager may have been down when the swarm was examined, and is then the node that was started.
        let manager = self
            .swarm
            .manager()
            .or_else(|| self.swarm.find(&(&self.context.here).into()));
        let Some(manager) = manager else {
            return Ok(());
        };
        let on_manager = proposal.jobs.iter().filter(|job| job.is_at(manager));
        let work = NodeChanges {
            earlier_receipts: on_manager.filter_map(|job| job.receipt.clone()).collect(),
            changes: vec![Change::UpdateService {
                service: service.to_owned(),
                changes: vec![ServiceChange::Force],
            }],
            ..NodeChanges::default()
        };

        let mut jobs = [Job::new(manager.clone(), work)];
        jobs[0].prepare(self.session, self.context).await?;
        // The user has accepted that the stopped tasks start again.
        let forecast = PlanForecast::of_jobs(&jobs, facts).without(LossKind::Rerun);
        let clearance = clearance.clone().renew(forecast)?;
        let [job] = &mut jobs;
        let heading = FixDescription {
            check: self.cause.finding.check.to_string(),
            subject: self.cause.finding.subject.to_string(),
            title: format!("Start {service} again"),
            is_shared: false,
            shown: ShownChanges {
                changes: job.preview.changes.clone(),
                ..ShownChanges::default()
            },
        };
        job.apply(heading, &clearance, self.session, self.context)
            .await?;
        job.close(Ok(Outcome::DoneHere), self.session, self.context)
            .await?;
        Ok(())
    }
}

fn may_stay_down(service: &Service) -> bool {
    service.restart == RestartCondition::OnFailure && !service.job
}

/// Whether such a service has a task that is listed as running, although its node no longer has the container.
fn has_unreported_task(now: &Snapshot) -> bool {
    let ctx = &CheckContext::new(now);
    let is_gone = |task: &Task| {
        let mut hosts = now.hosts.iter().filter(|host| host.own_id() == task.node);
        let inventory = hosts.find_map(|host| host.inventory.peek());
        inventory.is_some_and(|own| {
            own.tasks
                .iter()
                .all(|other| Some(&other.id) != task.container.as_ref())
        })
    };
    let services = ctx
        .known_services()
        .iter()
        .filter(|service| may_stay_down(service));
    let mut tasks = services.flat_map(|service| ctx.tasks_of(service));
    tasks.any(|task| {
        task.desired == TaskState::Running && task.state == TaskState::Running && is_gone(task)
    })
}

/// The services with a task that ran before the fix, and that swarm does not replace.
fn left_down(before: &Snapshot, now: &Snapshot) -> BTreeSet<String> {
    let ctx = &CheckContext::new(now);
    let ran_before = |task: &Task, service: &Service| match before.tasks.peek() {
        Some(tasks) => tasks
            .iter()
            .any(|old| old.id == task.id && old.state == TaskState::Running),
        // The only manager was down.
        None => ended_by(task, service, ctx) == EndedBy::Shutdown,
    };
    let services = ctx
        .known_services()
        .iter()
        .filter(|service| may_stay_down(service));
    let down = services.filter(|service| {
        not_replaced(service, ctx)
            .iter()
            .any(|task| ran_before(task, service))
    });
    down.map(|service| service.name.clone()).collect()
}
