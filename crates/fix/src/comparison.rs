//! Compares the swarm after a fix with the forecast: what has vanished, and what the fix can be blamed for.

use crate::job::Job;
use std::collections::BTreeSet;
use swarm_checks::forecast::{Forecast, Impact, LossKind};
use swarm_diagnosis::judge::Diagnosis;
use swarm_facts::inventory::MountKind;
use swarm_facts::service::RestartCondition;
use swarm_facts::service::Service;
use swarm_facts::service::Task;
use swarm_facts::swarm::LocalState;
use swarm_facts::{Host, NodeName, Snapshot, UpdateState};
use swarm_facts::{TaskState, Timestamp};
use swarm_model::tasks::local_data::{LocalData, holders};
use swarm_model::tasks::purpose::{Purpose, purpose};
use swarm_model::tasks::state::Phase;
use swarm_model::tasks::task_slots::nodes_of;
use swarm_model::vitals::{Part, Vital};
use swarm_model::{CheckContext, Subject};

/// The losses after which a workload is not expected to run.
const STAYS_DOWN: [LossKind; 4] = [
    LossKind::Task,
    LossKind::Start,
    LossKind::Container,
    LossKind::Image,
];

/// The state on which a plan was made. The default knows none, and takes everything to be in reach.
#[derive(Default)]
pub(crate) struct Comparison {
    before: Option<Snapshot>,
    impacts: Vec<Impact>,
    /// The nodes on which dockerd may have stopped.
    restarted: BTreeSet<NodeName>,
    updated: BTreeSet<String>,
    /// The services that the plan has pinned, so that they run with their data or not at all.
    pinned: BTreeSet<String>,
    accepted: Forecast,
    /// The plain containers that came back, and have done their work since.
    pub(crate) finished: BTreeSet<String>,
}

impl Comparison {
    pub(crate) fn new(jobs: &[Job], before: Snapshot, accepted: &Forecast) -> Self {
        let mut comparison = Self {
            before: Some(before),
            accepted: accepted.clone(),
            ..Self::default()
        };
        for job in jobs {
            comparison.impacts.extend_from_slice(&job.preview.impacts);
            comparison
                .updated
                .extend(job.preview.updated_services().map(str::to_owned));
            comparison
                .pinned
                .extend(job.work.pins.iter().map(|pin| pin.service.clone()));
            if job.preview.impacts.contains(&Impact::RestartEngine) {
                comparison.restarted.insert(job.node.clone());
            }
        }
        comparison
    }

    /// Whether the plan stops anything that could fail to come back.
    pub(crate) fn stops_anything(&self) -> bool {
        !self.restarted.is_empty() || !self.updated.is_empty()
    }

    /// Whether the fix is to blame if this vital has broken.
    pub(crate) fn is_in_reach(&self, vital: &Vital, after: &Diagnosis, facts: &Snapshot) -> bool {
        let Some(before) = &self.before else {
            return true;
        };
        let is_excused = |name: &str| {
            self.has_accepted(name, &STAYS_DOWN) || self.is_deployed_by_others(name, facts)
        };

        let mut subjects = vec![vital.part.subject()];
        if let Part::Route(to) | Part::Dependency(to) = &vital.part {
            subjects.push(Subject::workload(&to.server));
        }
        if vital.state() == swarm_diagnosis::why::State::Broken {
            let causes = after.findings.iter().filter(|cause| {
                cause
                    .findings()
                    .any(|finding| vital.is_explained_by(finding))
            });
            subjects.extend(causes.map(|cause| cause.finding.subject.clone()));
        }
        if subjects
            .iter()
            .any(|subject| matches!(subject, Subject::Service(name) if is_excused(name)))
        {
            return false;
        }

        // The file that is edited beside a rule or a service only makes that change last.
        let is_narrow =
            |impact: &Impact| matches!(impact, Impact::EditFirewall(_) | Impact::UpdateService(_));
        let has_narrow_change = self.impacts.iter().any(is_narrow);
        self.impacts.iter().any(|impact| match impact {
            Impact::EditFirewall(_) | Impact::Repeat { .. } => false,
            Impact::Configure | Impact::EditManagedFile { .. } => !has_narrow_change,
            Impact::UpdateService(update) => {
                vital.belongs_to(&update.service)
                    || may_use(&vital.part.subject(), &update.service, before)
            }
            _ => true,
        })
    }

    /// The first thing that is gone although the forecast did not name it, as a clause.
    pub(crate) fn vanished(&self, after: &Snapshot) -> Option<String> {
        let before = self.before.as_ref()?;
        for old in before
            .hosts
            .iter()
            .filter(|host| self.restarted.contains(&host.name))
        {
            let Some(new) = after.hosts.iter().find(|host| host.name == old.name) else {
                return Some(format!("{} does not answer", old.name));
            };
            if let Some(what) = self
                .lost_membership(old, new)
                .or_else(|| self.lost_container(old, new))
            {
                return Some(what);
            }
        }

        let contexts = [before, after].map(CheckContext::new);
        before.services.items().iter().find_map(|service| {
            self.lost_data(service, &contexts)
                .or_else(|| self.lost_tasks(service, &contexts))
                .or_else(|| self.lost_anonymous_volume(service, &contexts))
                .or_else(|| self.lost_image(service, before, after))
        })
    }

    fn lost_membership(&self, old: &Host, new: &Host) -> Option<String> {
        let name = &old.name;
        old.info
            .peek()
            .filter(|info| info.swarm.state == LocalState::Active)?;
        match new.info.peek()?.swarm.state {
            LocalState::Inactive | LocalState::Error => {
                Some(format!("{name} is no longer in the swarm"))
            }
            LocalState::Locked if !self.has_accepted(name.as_str(), &[LossKind::Locked]) => {
                Some(format!("{name} is locked"))
            }
            _ => None,
        }
    }

    fn lost_container(&self, old: &Host, new: &Host) -> Option<String> {
        let running = &new.inventory.peek()?.plain;

        for before in &old.inventory.peek()?.plain {
            let name = &before.name;
            if self.finished.contains(name) || self.has_accepted(name, &[LossKind::Container]) {
                continue;
            }

            let Some(after) = running.iter().find(|container| container.name == *name) else {
                return Some(format!(
                    "the container {name} on {} no longer runs",
                    old.name
                ));
            };
            let mut volumes = before.anonymous_volumes.iter();
            if let Some(volume) = volumes.find(|volume| !after.anonymous_volumes.contains(volume)) {
                return Some(format!(
                    "the container {name} on {} runs without its files in {}",
                    old.name, volume.target
                ));
            }
        }
        None
    }

    fn lost_data<'a>(
        &self,
        old: &'a Service,
        [before, after]: &[CheckContext<'a>; 2],
    ) -> Option<String> {
        let name = &old.name;
        let data = LocalData::kept_by(old).filter(|_| old.replicas == Some(1) && !old.job)?;
        if self.pinned.contains(name)
            || self.has_accepted(name, &[LossKind::LocalData])
            || self.is_deployed_by_others(name, after.snapshot)
        {
            return None;
        }

        let earlier = holders(old, before);
        let now = *holders(find_service(name, after.snapshot)?, after).first()?;
        let is_touched = self.updated.contains(name)
            || earlier
                .iter()
                .any(|node| self.restarted.contains(&node.name));
        let has_moved = !earlier.is_empty() && earlier.iter().all(|node| node.name != now.name);
        (is_touched && has_moved).then(|| format!("{name} runs on {}, without {data}", now.name))
    }

    /// Without a digest, a new task pulls its tag again. IDs are compared on one node only, because equal images differ in them elsewhere.
    fn lost_image(&self, old: &Service, before: &Snapshot, after: &Snapshot) -> Option<String> {
        let name = &old.name;
        let is_same_tag = find_service(name, after)?.image == old.image && !old.image.contains('@');
        if !is_same_tag
            || self.has_accepted(name, &STAYS_DOWN)
            || self.is_deployed_by_others(name, after)
        {
            return None;
        }

        for host in &after.hosts {
            if !self.restarted.contains(&host.name) && !self.updated.contains(name) {
                continue;
            }

            let earlier = running_images(name, &host.name, before);
            let now = running_images(name, &host.name, after);
            if !earlier.is_empty() && !now.is_subset(&earlier) {
                return Some(format!(
                    "{name} runs another build of {} on {}",
                    old.image, host.name
                ));
            }
        }
        None
    }

    /// Whether a service ran steadily until the fix restarted its node, or a server that it may use.
    fn was_disturbed<'a>(
        &self,
        service: &'a Service,
        before: &CheckContext<'a>,
        after: &Snapshot,
    ) -> bool {
        let state = before.state_of(service);
        let nodes = nodes_of(
            state.running.iter().filter_map(|id| before.task(id)),
            before,
        );
        let uses = |server: &String| {
            *server != service.name
                && may_use(&Subject::workload(&service.name), server, before.snapshot)
        };

        let is_in_reach =
            nodes.iter().any(|node| self.restarted.contains(node)) || self.updated.iter().any(uses);
        is_in_reach
            && state.phase != Phase::AfterCrash
            && !self.is_deployed_by_others(&service.name, after)
    }

    /// A client that crashes while its server restarts comes back with new anonymous volumes.
    fn lost_anonymous_volume<'a>(
        &self,
        old: &'a Service,
        [before, after]: &[CheckContext<'a>; 2],
    ) -> Option<String> {
        let name = &old.name;
        if !self.was_disturbed(old, before, after.snapshot)
            || self.has_accepted(name, &[LossKind::AnonymousVolume])
        {
            return None;
        }

        let state = before.state_of(old);
        let failed = state
            .running
            .iter()
            .filter_map(|id| after.task(id))
            .filter(|task| task.state == TaskState::Failed);
        let failed: Vec<_> = failed.filter_map(|task| task.container.as_ref()).collect();

        let containers = before
            .snapshot
            .hosts
            .iter()
            .filter_map(|host| host.inventory.peek())
            .flat_map(|inventory| &inventory.tasks);
        let mut mounts = containers
            .filter(|container| failed.contains(&&container.id))
            .flat_map(|container| &container.mounts);
        let volume = mounts.find(|mount| mount.kind == MountKind::Anonymous)?;
        Some(format!(
            "a task of {name} has failed, and its files in {} stayed in the anonymous volume {}",
            volume.target, volume.source
        ))
    }

    /// Counts the tasks itself, because the vital of a service may have been broken or not selected before.
    fn lost_tasks<'a>(
        &self,
        old: &'a Service,
        [before, after]: &[CheckContext<'a>; 2],
    ) -> Option<String> {
        let name = &old.name;
        let state = before.state_of(old);
        let nodes = nodes_of(
            state.running.iter().filter_map(|id| before.task(id)),
            before,
        );
        // A task that is meant to finish is lost only if it has failed.
        let has_failed = state
            .running
            .iter()
            .filter_map(|id| after.task(id))
            .any(|task| task.state == TaskState::Failed);
        let is_meant_to_run = purpose(old, before) == Purpose::Run
            || has_failed && old.restart == RestartCondition::None;
        let waits_for_worker = self.pinned.contains(name) && self.impacts.contains(&Impact::Move);
        if !self.was_disturbed(old, before, after.snapshot)
            || !is_meant_to_run
            || waits_for_worker
            || self.has_accepted(name, &STAYS_DOWN)
        {
            return None;
        }

        after.snapshot.tasks.peek()?;
        let new = find_service(name, after.snapshot)?;
        let is_up = |task: &&Task| {
            task.desired == TaskState::Running
                && matches!(task.state, TaskState::Running | TaskState::Starting)
        };
        let up = after.tasks_of(new).filter(is_up).count();
        // A global service has no other node to take over, so only the restarted ones count.
        let expected = match old.replicas {
            Some(wanted) => state.running.len().min(wanted as usize),
            None => 0,
        };
        let up_on = nodes_of(after.tasks_of(new).filter(is_up), after);
        let lacks_node = old.replicas.is_none()
            && nodes
                .iter()
                .any(|node| self.restarted.contains(node) && !up_on.contains(node));
        (up < expected || lacks_node).then(|| {
            format!(
                "{name} runs {up} of the {} tasks that it had",
                state.running.len()
            )
        })
    }

    /// A service that the plan has updated, if swarm is still replacing its tasks and the new ones work.
    pub(crate) fn update_under_way<'a>(&self, after: &'a Snapshot) -> Option<&'a str> {
        let ctx = CheckContext::new(after);
        let is_under_way = |service: &&'a Service| {
            let states: Vec<TaskState> = ctx
                .tasks_of(service)
                .filter(|task| task.unplaced_template == service.unplaced_template)
                .map(|task| task.state.clone())
                .collect();

            // Swarm also calls it updating while it watches the last new task.
            let has_old_task = ctx.tasks_of(service).any(|task| {
                task.desired == TaskState::Running
                    && task.unplaced_template != service.unplaced_template
            });

            self.updated.contains(&service.name)
                && service.update_state() == UpdateState::Updating
                && has_old_task
                && states.contains(&TaskState::Running)
                && !states
                    .iter()
                    .any(|state| matches!(state, TaskState::Failed | TaskState::Rejected))
        };
        let service = after.services.items().iter().find(is_under_way)?;
        Some(&service.name)
    }

    /// When the facts of a node were taken, by its own clock.
    pub(crate) fn measured_at(&self, node: &NodeName) -> Option<Timestamp> {
        Some(
            self.before
                .as_ref()?
                .hosts
                .iter()
                .find(|host| host.name == *node)?
                .taken,
        )
    }

    fn has_accepted(&self, object: &str, kinds: &[LossKind]) -> bool {
        self.accepted
            .losses
            .iter()
            .any(|loss| loss.object == object && kinds.contains(&loss.kind))
    }

    /// Whether somebody else has created, changed or removed a service since the plan was made, or was doing so then.
    fn is_deployed_by_others(&self, name: &str, after: &Snapshot) -> bool {
        let Some(before) = &self.before else {
            return false;
        };
        if self.updated.contains(name)
            || before.services.peek().is_none()
            || after.services.peek().is_none()
        {
            return false;
        }

        match (find_service(name, before), find_service(name, after)) {
            (Some(old), Some(new)) => {
                old.update_state() == UpdateState::Updating
                    || old.template != new.template
                    || old.update != new.update
                    || old.labels != new.labels
                    || old.wanted_ports != new.wanted_ports
                    || old.replicas != new.replicas
            }
            (old, new) => old.is_some() != new.is_some(),
        }
    }
}

fn find_service<'a>(name: &str, facts: &'a Snapshot) -> Option<&'a Service> {
    facts
        .services
        .items()
        .iter()
        .find(|service| service.name == name)
}

/// The IDs of the images that the tasks of a service run on a node.
fn running_images<'a>(service: &str, node: &NodeName, facts: &'a Snapshot) -> BTreeSet<&'a str> {
    let hosts = facts.hosts.iter().filter(|host| host.name == *node);
    let tasks = hosts
        .filter_map(|host| host.inventory.peek())
        .flat_map(|inventory| &inventory.tasks);
    tasks
        .filter(|task| task.service == service && !task.image_id.is_empty())
        .map(|task| task.image_id.as_str())
        .collect()
}

/// Whether a workload shares a network with the server. A plain container is taken to do so.
fn may_use(client: &Subject, server: &str, facts: &Snapshot) -> bool {
    let Subject::Service(client) = client else {
        return false;
    };
    let both = find_service(client, facts).zip(find_service(server, facts));
    both.is_none_or(|(client, server)| {
        client
            .networks
            .iter()
            .any(|network| server.networks.contains(network))
    })
}
