//! A running task as the twin of one that has ended. What they share differs too: the one that runs was there first.

use super::super::Failure;
use super::{Difference, Reach, Twin};
use swarm_catalogue::ErrorClass;
use swarm_facts::TaskState;
use swarm_facts::service::{Mount, Service, Task};
use swarm_model::networks::network_names::network_name;
use swarm_model::tasks::exit_output::is_killed;
use swarm_model::tasks::local_data::LocalData;
use swarm_model::tasks::task_slots::never_started;
use swarm_model::{CheckContext, Remedy, ServiceChange, Step, Target};

/// Words by which an error says that it could not have something to itself.
pub(super) const TAKEN: [&str; 12] = [
    "lock",
    "locked",
    "locking",
    "flock",
    "lockfile",
    "in use",
    "busy",
    "already running",
    "another process",
    "another instance",
    "temporarily unavailable",
    "exclusive",
];
/// A program that waits for a lock may only say that it gave up.
pub(super) const GAVE_UP: [&str; 2] = ["timeout", "timed out"];

/// A task that ran on the same node before the failed one was created, and still does.
struct Holder<'a> {
    task: &'a Task,
    service: &'a Service,
}

pub(super) fn difference<'a>(failure: &Failure<'a>, ctx: &CheckContext<'a>) -> Option<Difference> {
    let failed = failure
        .ended()
        .filter(|task| !never_started(task) && !is_killed(task))?;
    let service = ctx.service(&failed.service)?;
    let holder_among = |fits: &dyn Fn(&Service) -> bool| {
        let mut services = std::iter::once(service)
            .chain(ctx.known_services())
            .filter(|it| fits(it));
        services.find_map(|service| {
            let mut tasks = ctx.tasks_of(service);
            let task = tasks.find(|it| {
                it.state == TaskState::Running
                    && it.node == failed.node
                    && it.created <= failed.created
            })?;
            Some(Holder { task, service })
        })
    };

    let is_on_host = || {
        service
            .networks
            .iter()
            .any(|id| network_name(id, ctx) == "host")
    };
    if failure.says(&["address already in use", "eaddrinuse"]) && is_on_host() {
        let holder = holder_among(&|other| other.id == service.id)?;
        return Some(holder.holding(
            "the port on the node's own network",
            Reach::Confirmed,
            failed,
            service,
        ));
    }

    let is_data_in_use = failure
        .known
        .as_ref()
        .is_some_and(|known| known.error.is(ErrorClass::DataInUse));
    let held = service
        .mounts
        .iter()
        .filter(|mount| is_shareable(mount))
        .filter_map(|mount| {
            let holder = holder_among(&|other| {
                other
                    .mounts
                    .iter()
                    .any(|it| it.source == mount.source && is_shareable(it))
            })?;
            let is_named = failure.names_path(&mount.target);
            let is_taken = failure.says(&TAKEN) && !failure.says(&["address"]);
            // A known error has a cause of its own, and a lock that is not in the volume may be one in a database.
            let is_unknown = failure
                .known
                .as_ref()
                .is_none_or(|known| known.is_general());
            let reach = if is_data_in_use
                || (is_unknown && is_named && (is_taken || failure.says(&GAVE_UP)))
            {
                Reach::Confirmed
            } else if is_unknown && (is_taken || holder.is_predecessor_of(failed)) {
                Reach::Unknown
            } else {
                // Services often share a folder on purpose.
                return None;
            };
            Some((
                is_named,
                holder.holding(&mount.source, reach, failed, service),
            ))
        });
    held.max_by_key(|(is_named, it)| (it.reach, *is_named))
        .map(|(_, difference)| difference)
}

/// An anonymous volume belongs to one task, and so may one with a template in its name.
fn is_shareable(mount: &Mount) -> bool {
    !mount.read_only
        && !mount.source.is_empty()
        && !mount.source.contains("{{")
        && (mount.kind == "volume" || LocalData::behind(mount).is_some())
}

impl Holder<'_> {
    fn is_predecessor_of(&self, failed: &Task) -> bool {
        self.task.service == failed.service && self.task.slot == failed.slot
    }

    fn holding(&self, what: &str, reach: Reach, failed: &Task, service: &Service) -> Difference {
        let name = &service.name;
        let title = remedy!("service/stop-sharing", Target::AnyManager, name, what);
        let (who, step) = if self.is_predecessor_of(failed) {
            let text = "stop the old task first, in the stack file too. That repeats the update, with a short outage";
            (
                "with the order start-first, its old task".to_owned(),
                Step::update(name, text, [ServiceChange::StopFirst]),
            )
        } else if self.service.id == service.id {
            let text = "run one replica, in the stack file too, unless each can have its own";
            (
                "another replica".to_owned(),
                Step::update(name, text, [ServiceChange::Replicas(1)]),
            )
        } else {
            let text = format!(
                "give {name} data of its own in the stack file, or remove {} if {name} replaces it",
                self.service.name
            );
            (
                self.service.name.clone(),
                Step::update_by_hand(name, text, None),
            )
        };
        Difference {
            twin: Twin::Holder,
            reach,
            text: format!("{who} still runs, and holds {what}"),
            remedy: Some(title.then([step])),
        }
    }
}

impl<'a> Failure<'a> {
    /// How to end the sharing with a running task, if that may be why this one has ended.
    pub(in crate::service) fn remedy_for_sharing(&self, ctx: &CheckContext<'a>) -> Option<Remedy> {
        difference(self, ctx)?.remedy
    }
}
