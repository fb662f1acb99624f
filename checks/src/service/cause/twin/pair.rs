//! Finds a replica that fails, and one of the same version that works.

use super::super::Failure;
use super::super::failure::ended_tasks;
use std::collections::BTreeMap;
use std::net::IpAddr;
use swarm_facts::connection::{Client, is_same_error};
use swarm_facts::service::Task;
use swarm_facts::{NodeName, SignedDuration, TaskState, Timestamp};
use swarm_model::requests::sent_requests;
use swarm_model::tasks::task_slots::{nodes_of, task_lifetime};
use swarm_model::{CheckContext, freshness};

/// A replica that has run for less has not had the time to crash.
const MIN_UPTIME: SignedDuration = SignedDuration::from_secs(15);
/// The errors of a log count for this long.
const ERROR_WINDOW: SignedDuration = SignedDuration::from_mins(5);

/// A task, or on a worker just its container.
pub(super) struct Replica<'a> {
    pub(super) task: Option<&'a Task>,
    pub(super) log: Option<&'a Client>,
    pub(super) node: NodeName,
    started: Option<Timestamp>,
    /// Whether it has answered each of the doctor's requests, if it got one.
    pub(super) has_answered: Option<bool>,
}

pub(super) struct Pair<'a> {
    pub(super) failing: Replica<'a>,
    pub(super) working: Replica<'a>,
}

impl<'a> Pair<'a> {
    pub(super) fn find(failure: &Failure<'a>, ctx: &CheckContext<'a>) -> Option<Self> {
        let mut replicas = running_replicas(failure, ctx);
        let failing = match failure.ended() {
            Some(task) => Replica::of_task(task, ctx).filter(|_| {
                failure
                    .workload
                    .service
                    .is_some_and(|it| it.template == task.template)
            })?,
            None => replicas.remove(replicas.iter().position(|it| it.shows(failure))?),
        };
        // One on the same node differs in less.
        replicas.sort_by_key(|it| it.node != failing.node);
        let working = replicas
            .into_iter()
            .find(|it| it.works_beside(&failing, failure, ctx))?;
        Some(Self { failing, working })
    }
}

impl<'a> Replica<'a> {
    fn of_task(task: &'a Task, ctx: &CheckContext<'a>) -> Option<Self> {
        Some(Self {
            task: Some(task),
            log: None,
            node: nodes_of([task], ctx).pop()?,
            started: task.since,
            has_answered: None,
        })
    }

    fn shows(&self, failure: &Failure<'_>) -> bool {
        let has_logged = self.log.is_some_and(|log| {
            let connections = log
                .dependencies
                .iter()
                .filter_map(|it| Some(&it.failure.as_ref()?.line));
            let mut lines = log.present_errors().chain(&log.errors).chain(connections);
            match failure.errors[..] {
                [] => log.requests.iter().any(|requests| requests.failed > 0),
                _ => lines.any(|line| {
                    failure
                        .errors
                        .iter()
                        .any(|error| is_same_error(line, error))
                }),
            }
        });
        has_logged || self.has_answered == Some(false)
    }

    fn works_beside(&self, failing: &Self, failure: &Failure<'a>, ctx: &CheckContext<'a>) -> bool {
        if self.shows(failure)
            || self
                .log
                .is_some_and(|log| log.present_errors().next().is_some())
        {
            return false;
        }
        let uptime = ctx.age_of(self.started);
        if let (Some(ended), Some(service)) = (failure.ended(), failure.workload.service) {
            let mut crashes = ended_tasks(service, ctx)
                .filter(|task| ctx.age_of(task.since) <= freshness::RETRIED);
            let has_crashed_too = self.task.is_some_and(|own| {
                crashes.any(|it| {
                    it.slot == own.slot
                        && it.node == own.node
                        && ctx.age_of(it.since) <= uptime + MIN_UPTIME
                        && uptime < ERROR_WINDOW
                })
            });
            return !has_crashed_too && uptime >= MIN_UPTIME.max(task_lifetime(ended, ctx) * 2);
        }
        // The answers to our own requests say more than a log. A log has to cover about as much time as the one with the errors.
        let is_read = self
            .log
            .is_some_and(|log| log.unread_output.is_none() && log.unseen.is_none());
        match (failing.has_answered, self.has_answered) {
            (Some(false), answer) => answer == Some(true),
            _ => {
                is_read
                    && !failure.errors.is_empty()
                    && uptime * 2 >= ctx.age_of(failing.started).min(ERROR_WINDOW)
            }
        }
    }
}

fn running_replicas<'a>(failure: &Failure<'a>, ctx: &CheckContext<'a>) -> Vec<Replica<'a>> {
    let name = failure.workload.name;
    let mut logs = BTreeMap::new();
    for host in &ctx.snapshot.hosts {
        for client in host
            .clients
            .items()
            .iter()
            .filter(|client| client.service == name)
        {
            // A container that was seen from inside replaces its mere log.
            if client.elsewhere.is_none() || !logs.contains_key(&client.container) {
                logs.insert(&client.container, (client, &host.name));
            }
        }
    }

    let Some(service) = ctx.service_named(name) else {
        let of_container = |(log, node): (&'a Client, &NodeName)| Replica {
            task: None,
            log: Some(log),
            node: node.clone(),
            started: log.started,
            has_answered: None,
        };
        return logs.into_values().map(of_container).collect();
    };

    let answers = answers_by_address(ctx);
    let running = ctx.tasks_of(service).filter(|task| {
        task.state == TaskState::Running
            && task.desired == TaskState::Running
            && task.template == service.template
    });
    let replicas = running.filter_map(|task| {
        Some(Replica {
            log: task
                .container
                .as_ref()
                .and_then(|id| logs.get(id))
                .map(|(log, _)| *log),
            has_answered: task
                .addresses
                .iter()
                .filter_map(|addr| answers.get(addr).copied())
                .min(),
            ..Replica::of_task(task, ctx)?
        })
    });
    replicas.collect()
}

/// Whether the task at each address has answered all of the doctor's HTTP requests.
fn answers_by_address(ctx: &CheckContext<'_>) -> BTreeMap<IpAddr, bool> {
    let mut answers = BTreeMap::new();
    for sent in sent_requests(ctx) {
        for exchange in sent
            .request
            .backends
            .iter()
            .flat_map(|backend| &backend.tasks)
        {
            *answers.entry(exchange.addr.ip()).or_insert(true) &= exchange.succeeded();
        }
    }
    answers
}
