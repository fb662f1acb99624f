//! Another replica of the same version as the twin. It has the same specification, so what differs is its node, its slot or its past.

use super::super::Failure;
use super::super::failure::ended_tasks;
use super::{Difference, Reach, Twin, node};
use std::collections::BTreeMap;
use std::net::IpAddr;
use swarm_facts::connection::{Client, is_same_error};
use swarm_facts::service::{Service, Task};
use swarm_facts::workload::Part;
use swarm_facts::{NodeName, SignedDuration, TaskState, Timestamp};
use swarm_model::requests::sent_requests;
use swarm_model::tasks::local_data::LocalData;
use swarm_model::tasks::task_slots::{nodes_of, task_lifetime};
use swarm_model::{CheckContext, Remedy, ServiceChange, Step, Target, freshness};

/// A replica that has run for less has not had the time to crash.
const MIN_UPTIME: SignedDuration = SignedDuration::from_secs(15);
/// The errors of a log count for this long.
const ERROR_WINDOW: SignedDuration = SignedDuration::from_mins(5);

/// A task, or on a worker just its container.
struct Replica<'a> {
    task: Option<&'a Task>,
    log: Option<&'a Client>,
    node: NodeName,
    started: Option<Timestamp>,
    /// Whether it has answered each of the doctor's requests, if it got one.
    has_answered: Option<bool>,
}

pub(super) struct Pair<'a> {
    failing: Replica<'a>,
    working: Replica<'a>,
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

    pub(super) fn differences(
        &self,
        failure: &Failure<'a>,
        ctx: &CheckContext<'a>,
    ) -> Vec<Difference> {
        let (bad, good) = (&self.failing.node, &self.working.node);
        let name = failure.workload.name;
        let mut all = Vec::from_iter(
            failure
                .workload
                .service
                .and_then(|service| self.slot(service)),
        );
        let mut may_differ_unseen = false;

        if bad != good {
            let beside =
                |what: &str| format!("{name} shows no failure on {good}, and {bad} has {what}");
            let mut add = |reach, what: &str, remedy| {
                all.push(Difference {
                    twin: Twin::Replica,
                    reach,
                    text: beside(what),
                    remedy,
                })
            };
            let mounts = failure
                .workload
                .service
                .iter()
                .flat_map(|service| &service.mounts);
            for mount in mounts.filter(|mount| LocalData::behind(mount).is_some()) {
                let source = &mount.source;
                add(
                    Reach::confirmed_if(failure.names_path(&mount.target), Reach::Possible),
                    &format!("its own copy of {source}"),
                    Some(remedy!("service/match-data", bad, name, source, good)),
                );
            }
            match self.has_same_image() {
                Some(true) => {}
                Some(false) => add(
                    Reach::Possible,
                    "another image under the same tag",
                    Some(remedy!("service/match-image", bad, name, good)),
                ),
                None => {
                    may_differ_unseen = true;
                    add(
                        Reach::Unknown,
                        "its own copy of the image, whose tag may be another build there",
                        None,
                    );
                }
            }
            let settings = node::differences(bad, good, ctx);
            if !settings.is_empty() {
                may_differ_unseen = true;
                all.insert(
                    0,
                    Difference::lead(Twin::Replica, beside(&settings.join("; "))),
                );
            }
        }

        // A program that starts anew with each task, and still crashes, has kept nothing.
        if failure.ended().is_none() {
            let is_all_that_differs =
                !may_differ_unseen && all.iter().all(|it| it.reach == Reach::Unknown);
            all.insert(0, self.memory(failure, is_all_that_differs));
        }
        all
    }

    /// `None` unless a digest pins the image, or both containers were seen.
    fn has_same_image(&self) -> Option<bool> {
        let [own, other] = [&self.failing, &self.working].map(|it| it.log?.image_id.as_ref());
        let is_pinned = self
            .failing
            .task
            .is_some_and(|task| task.image.contains('@'));
        if is_pinned {
            Some(true)
        } else {
            Some(own? == other?)
        }
    }

    /// A template gives each slot a setting of its own.
    fn slot(&self, service: &Service) -> Option<Difference> {
        let (own, other) = (self.failing.task?.slot, self.working.task?.slot);
        let mut settings = service.workload.settings();
        let (key, ..) = settings.find(|(_, part, value)| {
            matches!(part, Part::Variable | Part::Mount) && value.to_string().contains(".Task.Slot")
        })?;
        let (name, key) = (&service.name, key.last()?);
        Some(Difference {
            twin: Twin::Replica,
            reach: Reach::Possible,
            text: format!(
                "slot {other} of {name} shows no failure, and slot {own} has its own {key}"
            ),
            remedy: Some(remedy!(
                "service/match-slot",
                Target::AnyManager,
                name,
                key,
                own,
                other
            )),
        })
    }

    /// What one process knows and the other does not, such as a login.
    fn memory(&self, failure: &Failure<'a>, is_all_that_differs: bool) -> Difference {
        let (name, bad, good) = (
            failure.workload.name,
            &self.failing.node,
            &self.working.node,
        );
        let scaled_from = failure
            .workload
            .service
            .and_then(|service| self.count_before_scaling(service));
        let text = match scaled_from {
            Some(_) => format!(
                "only the replica that the scaling has added on {bad} fails: it lacks what the older one on {good} keeps in memory, such as a login"
            ),
            None => format!(
                "one replica of {name} on {bad} fails and one on {good} does not: they differ in what each keeps in memory, such as a login"
            ),
        };
        Difference {
            twin: Twin::Replica,
            reach: if scaled_from.is_some() || is_all_that_differs {
                Reach::Possible
            } else {
                Reach::Unknown
            },
            text,
            remedy: Some(self.share_memory(name, scaled_from)),
        }
    }

    fn share_memory(&self, name: &str, scaled_from: Option<u64>) -> Remedy {
        let text = "run one replica, in the stack file too, until the program keeps such state in a shared store or the proxy sends each client to one replica";
        let scale = Step::update(name, text, [ServiceChange::Replicas(1)]);
        let remedy = remedy!("service/share-memory", Target::AnyManager, name);
        let has_worked = self
            .failing
            .log
            .filter(|log| !log.fails_since_start && scaled_from.is_none());
        match has_worked {
            Some(log) => remedy.then([
                step!(
                    "service/replace-one-task",
                    &self.failing.node,
                    container = log.container
                ),
                scale.instead(),
            ]),
            None => remedy.then([scale]),
        }
    }

    /// The earlier number of replicas, if the last update has added the failing one to the one that works.
    fn count_before_scaling(&self, service: &Service) -> Option<u64> {
        let before = service.updated_in(Part::Replicas).next()?.old.as_u64()?;
        let (failing, working) = (self.failing.task?, self.working.task?);
        (Some(before) < service.replicas
            && failing.slot > before
            && working.slot <= before
            && working.created < failing.created)
            .then_some(before)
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
