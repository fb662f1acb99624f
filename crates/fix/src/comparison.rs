//! Compares the swarm before and after a fix, to find the losses that the fix has caused and its forecast did not name.
//!
//! A [`StateBeforeFix`] answers two questions:
//!
//! - Is the fix to blame for a vital (something that has to work, such as a service or a route) that has broken?
//! - Has anything been lost? Each restarted node must still have its membership and its plain containers (those that are not
//!   swarm tasks). Each affected service must still have its local data, tasks, anonymous volumes and image.
//!
//! A loss does not count if the user has accepted it, or if someone else was deploying the service at the same time.

use crate::preview::Preview;
use std::collections::BTreeSet;
use swarm_diagnosis::judge::Diagnosis;
use swarm_facts::inventory::MountKind;
use swarm_facts::service::{RestartCondition, Service, Task};
use swarm_facts::swarm::LocalState;
use swarm_facts::workload::{Part, differences};
use swarm_facts::{Host, NodeName, Snapshot, TaskState, Timestamp, UpdateState};
use swarm_forecast::{Forecast, Impact, LossKind, Pin};
use swarm_model::tasks::local_data::{LocalData, data_holders};
use swarm_model::tasks::purpose::{Purpose, purpose};
use swarm_model::tasks::state::Phase;
use swarm_model::tasks::task_slots::nodes_of;
use swarm_model::vitals::{Component, Vital};
use swarm_model::{CheckContext, Subject};

/// The losses after which a workload is not expected to run.
const STAYS_DOWN: [LossKind; 4] = [
    LossKind::Task,
    LossKind::Start,
    LossKind::Container,
    LossKind::Image,
];

/// The state of the swarm when a plan was made. The default has no such state, and blames the fix for any change.
#[derive(Default)]
pub(crate) struct StateBeforeFix {
    before: Option<Snapshot>,
    impacts: Vec<Impact>,
    /// The nodes on which dockerd may have stopped.
    restarted_nodes: BTreeSet<NodeName>,
    /// The names of the services that the plan updates.
    updated_services: BTreeSet<String>,
    /// The services that the plan has pinned, so that they run with their data or not at all.
    pinned_services: BTreeSet<String>,
    /// The losses that the user has accepted.
    accepted: Forecast,
    /// The plain containers that were started again and have since finished their work, so they need not be running.
    pub(crate) finished: BTreeSet<String>,
}

/// The swarm before and after the fix.
struct BeforeAndAfter<'a> {
    before: CheckContext<'a>,
    after: CheckContext<'a>,
}

impl StateBeforeFix {
    pub(crate) fn new(before: Snapshot, accepted: &Forecast) -> Self {
        Self {
            before: Some(before),
            accepted: accepted.clone(),
            ..Self::default()
        }
    }

    /// Adds the part of the fix that one node applies.
    pub(crate) fn add_plan(&mut self, node: &NodeName, preview: &Preview, pins: &[Pin]) {
        self.impacts.extend_from_slice(&preview.impacts);
        self.updated_services
            .extend(preview.updated_services().map(str::to_owned));
        self.pinned_services
            .extend(pins.iter().map(|pin| pin.service.clone()));
        if preview.impacts.contains(&Impact::RestartEngine) {
            self.restarted_nodes.insert(node.clone());
        }
    }

    /// Whether the plan stops anything that could fail to come back.
    pub(crate) fn stops_anything(&self) -> bool {
        !self.restarted_nodes.is_empty() || !self.updated_services.is_empty()
    }

    /// Whether the fix is to blame if this vital has broken.
    pub(crate) fn is_to_blame_for(
        &self,
        vital: &Vital,
        after: &Diagnosis,
        facts: &Snapshot,
    ) -> bool {
        let Some(before) = &self.before else {
            return true;
        };
        let is_excused = involved_subjects(vital, after)
            .iter()
            .any(|subject| self.is_excused(subject, facts));
        if is_excused {
            return false;
        }

        // A firewall rule or a service update affects only a known part of the swarm.
        let is_narrow =
            |impact: &Impact| matches!(impact, Impact::EditFirewall(_) | Impact::UpdateService(_));
        let has_narrow_change = self.impacts.iter().any(is_narrow);
        self.impacts.iter().any(|impact| match impact {
            // `Repeat` is no change of its own. It only notes that the same change has failed before.
            Impact::EditFirewall(_) | Impact::Repeat { .. } => false,
            // Beside a narrow change, the edit of a file only makes that change last, so the edit itself is not blamed.
            Impact::Configure | Impact::EditManagedFile { .. } => !has_narrow_change,
            Impact::UpdateService(update) => {
                vital.belongs_to(&update.service)
                    || may_use(&vital.component.subject(), &update.service, before)
            }
            // Any other impact, such as a restart of dockerd, can break anything.
            _ => true,
        })
    }

    /// Whether the user has accepted the outage of this service, or someone else is deploying it.
    fn is_excused(&self, subject: &Subject, facts: &Snapshot) -> bool {
        let Subject::Service(name) = subject else {
            return false;
        };
        self.has_accepted(name, &STAYS_DOWN) || self.is_deployed_by_others(name, facts)
    }

    /// Describes the first unexpected loss, as a clause.
    pub(crate) fn describe_unexpected_loss(&self, after: &Snapshot) -> Option<String> {
        let before = self.before.as_ref()?;
        let mut restarted_nodes = before
            .hosts
            .iter()
            .filter(|host| self.restarted_nodes.contains(&host.name));
        if let Some(loss) = restarted_nodes.find_map(|host| self.describe_loss_on_host(host, after))
        {
            return Some(loss);
        }

        let contexts = BeforeAndAfter {
            before: CheckContext::new(before),
            after: CheckContext::new(after),
        };
        before.services.items().iter().find_map(|service| {
            self.describe_lost_data(service, &contexts)
                .or_else(|| self.describe_lost_tasks(service, &contexts))
                .or_else(|| self.describe_lost_anonymous_volume(service, &contexts))
                .or_else(|| self.describe_changed_image(service, before, after))
        })
    }

    fn describe_loss_on_host(&self, old: &Host, after: &Snapshot) -> Option<String> {
        let Some(new) = after.hosts.iter().find(|host| host.name == old.name) else {
            return Some(format!("{} does not answer", old.name));
        };
        self.describe_lost_membership(old, new)
            .or_else(|| self.describe_lost_container(old, new))
    }

    fn describe_lost_membership(&self, old: &Host, new: &Host) -> Option<String> {
        let name = &old.name;
        if old.info.peek()?.swarm.state != LocalState::Active {
            return None;
        }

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

    fn describe_lost_container(&self, old: &Host, new: &Host) -> Option<String> {
        let running = &new.inventory.peek()?.plain;
        for old_container in &old.inventory.peek()?.plain {
            let name = &old_container.name;
            let may_be_gone =
                self.finished.contains(name) || self.has_accepted(name, &[LossKind::Container]);
            if may_be_gone {
                continue;
            }

            let Some(new_container) = running.iter().find(|container| container.name == *name)
            else {
                return Some(format!(
                    "the container {name} on {} no longer runs",
                    old.name
                ));
            };
            if new_container.is_crashing && !old_container.is_crashing {
                return Some(format!(
                    "the container {name} on {} keeps crashing",
                    old.name
                ));
            }
            let kept_volumes = &new_container.anonymous_volumes;
            let mut old_volumes = old_container.anonymous_volumes.iter();
            if let Some(volume) = old_volumes.find(|volume| !kept_volumes.contains(volume)) {
                return Some(format!(
                    "the container {name} on {} runs without its files in {}",
                    old.name, volume.target
                ));
            }
        }
        None
    }

    /// A service with a single replica leaves its local data behind if its task moves to another node.
    fn describe_lost_data<'a>(
        &self,
        old: &'a Service,
        BeforeAndAfter { before, after }: &BeforeAndAfter<'a>,
    ) -> Option<String> {
        let name = &old.name;
        let is_single_lasting_task = old.replicas == Some(1) && !old.job;
        if !is_single_lasting_task {
            return None;
        }
        let data = LocalData::kept_by(old)?;
        if self.pinned_services.contains(name)
            || self.has_accepted(name, &[LossKind::LocalData])
            || self.is_deployed_by_others(name, after.snapshot)
        {
            return None;
        }

        let old_nodes = data_holders(old, before);
        let new_service = find_service(name, after.snapshot)?;
        let new_state = after.state_of(new_service);
        let new_node = new_state
            .nodes
            .first()
            .filter(|_| new_state.phase != Phase::AfterCrash)?;

        let is_affected_by_fix = self.updated_services.contains(name)
            || old_nodes
                .iter()
                .any(|node| self.restarted_nodes.contains(&node.name));
        let has_moved =
            !old_nodes.is_empty() && old_nodes.iter().all(|node| node.name != *new_node);
        (is_affected_by_fix && has_moved)
            .then(|| format!("{name} runs on {new_node}, without {data}"))
    }

    /// Reports a service that now runs another build of its image. That can happen if the service names no digest, because
    /// each new task then pulls the tag again. IDs are compared per node, because one image can have another ID elsewhere.
    fn describe_changed_image(
        &self,
        old: &Service,
        before: &Snapshot,
        after: &Snapshot,
    ) -> Option<String> {
        let name = &old.name;
        let has_digest = old.image.contains('@');
        if old.differs_in(Part::Image, find_service(name, after)?)
            || has_digest
            || self.has_accepted(name, &STAYS_DOWN)
            || self.is_deployed_by_others(name, after)
        {
            return None;
        }

        for host in &after.hosts {
            let is_affected_by_fix =
                self.restarted_nodes.contains(&host.name) || self.updated_services.contains(name);
            if !is_affected_by_fix {
                continue;
            }

            let old_images = running_images(name, &host.name, before);
            let new_images = running_images(name, &host.name, after);
            // A node that ran no task of the service before has no image to compare with.
            if !old_images.is_empty() && !new_images.is_subset(&old_images) {
                return Some(format!(
                    "{name} runs another build of {} on {}",
                    old.image, host.name
                ));
            }
        }
        None
    }

    /// Whether a service ran steadily until the fix restarted its node, or updated a server that it may use.
    fn was_disturbed<'a>(
        &self,
        service: &'a Service,
        before: &CheckContext<'a>,
        after: &Snapshot,
    ) -> bool {
        let client = Subject::workload(&service.name);
        let was_on_restarted_node = !self.restarted_nodes_of(service, before).is_empty();
        let uses_updated_server = self
            .updated_services
            .iter()
            .any(|server| *server != service.name && may_use(&client, server, before.snapshot));

        // A service in the phase `AfterCrash` was already crashing before the fix.
        (was_on_restarted_node || uses_updated_server)
            && before.state_of(service).phase != Phase::AfterCrash
            && !self.is_deployed_by_others(&service.name, after)
    }

    /// The restarted nodes on which a service had a running task.
    fn restarted_nodes_of<'a>(
        &self,
        service: &'a Service,
        before: &CheckContext<'a>,
    ) -> Vec<NodeName> {
        let state = before.state_of(service);
        let tasks = state.running.iter().filter_map(|id| before.task(id));
        nodes_of(tasks, before)
            .into_iter()
            .filter(|node| self.restarted_nodes.contains(node))
            .collect()
    }

    /// A client that crashes while its server restarts comes back with new anonymous volumes.
    fn describe_lost_anonymous_volume<'a>(
        &self,
        old: &'a Service,
        BeforeAndAfter { before, after }: &BeforeAndAfter<'a>,
    ) -> Option<String> {
        let name = &old.name;
        if !self.was_disturbed(old, before, after.snapshot)
            || self.has_accepted(name, &[LossKind::AnonymousVolume])
        {
            return None;
        }

        let failed_container_ids = newly_failed_tasks(old, before, after)
            .into_iter()
            .filter_map(|task| task.container.as_ref())
            .collect::<Vec<_>>();

        let containers = before
            .snapshot
            .hosts
            .iter()
            .filter_map(|host| host.inventory.peek())
            .flat_map(|inventory| &inventory.tasks);
        let mut mounts = containers
            .filter(|container| failed_container_ids.contains(&&container.id))
            .flat_map(|container| &container.mounts);
        let volume = mounts.find(|mount| mount.kind == MountKind::Anonymous)?;
        Some(format!(
            "a task of {name} has failed, and its files in {} stayed in the anonymous volume {}",
            volume.target, volume.source
        ))
    }

    /// Whether a service was disturbed by the fix, and has to get its tasks back.
    fn must_recover<'a>(
        &self,
        old: &'a Service,
        BeforeAndAfter { before, after }: &BeforeAndAfter<'a>,
    ) -> bool {
        let name = &old.name;
        // A task that is meant to finish is lost only if it has failed, and swarm will not start it again.
        let has_failed = !newly_failed_tasks(old, before, after).is_empty();
        let needs_running_tasks = purpose(old, before) == Purpose::Run
            || (has_failed && old.restart == RestartCondition::None);
        // After the manager has moved, a pinned service cannot run until the worker with its data has followed.
        let waits_for_worker =
            self.pinned_services.contains(name) && self.impacts.contains(&Impact::Move);

        self.was_disturbed(old, before, after.snapshot)
            && needs_running_tasks
            && !waits_for_worker
            && !self.has_accepted(name, &STAYS_DOWN)
    }

    /// Counts the tasks directly, because the vital of the service may have been broken or not selected before the fix.
    fn describe_lost_tasks<'a>(
        &self,
        old: &'a Service,
        contexts: &BeforeAndAfter<'a>,
    ) -> Option<String> {
        let BeforeAndAfter { before, after } = contexts;
        // Without the list of tasks, every service would seem to have lost them.
        if !self.must_recover(old, contexts) || after.snapshot.tasks.peek().is_none() {
            return None;
        }

        let name = &old.name;
        let new = find_service(name, after.snapshot)?;
        let tasks_up: Vec<&Task> = after.tasks_of(new).filter(|task| is_up(task)).collect();
        let up_now = tasks_up.len();
        let up_before = before.state_of(old).running.len();

        let lacks_tasks = match old.replicas {
            // During an update, more tasks than replicas may have run, and the surplus need not come back.
            Some(wanted) => up_now < up_before.min(wanted as usize),
            // No other node takes over the task of a global service, so it has to be back on each restarted node.
            None => {
                let up_on = nodes_of(tasks_up, after);
                self.restarted_nodes_of(old, before)
                    .iter()
                    .any(|node| !up_on.contains(node))
            }
        };
        lacks_tasks.then(|| format!("{name} runs {up_now} of the {up_before} tasks that it had"))
    }

    /// A service that the plan has updated, if swarm is still replacing its tasks and the new ones work.
    pub(crate) fn update_under_way<'a>(&self, after: &'a Snapshot) -> Option<&'a str> {
        let ctx = CheckContext::new(after);
        let service = after.services.items().iter().find(|service| {
            is_update_progressing(service, &ctx) && self.updated_services.contains(&service.name)
        })?;
        Some(&service.name)
    }

    /// When the facts of a node were taken, by its own clock.
    pub(crate) fn measured_at(&self, node: &NodeName) -> Option<Timestamp> {
        let hosts = &self.before.as_ref()?.hosts;
        let host = hosts.iter().find(|host| host.name == *node)?;
        Some(host.taken)
    }

    /// The facts from before the fix.
    pub(crate) fn before(&self) -> Option<&Snapshot> {
        self.before.as_ref()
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
        let can_compare = before.services.peek().is_some() && after.services.peek().is_some();
        if self.updated_services.contains(name) || !can_compare {
            return false;
        }

        match (find_service(name, before), find_service(name, after)) {
            (Some(old), Some(new)) => {
                old.update_state() == UpdateState::Updating
                    || old.update != new.update
                    || !differences(&old.workload, &new.workload).is_empty()
            }
            // The service was created or removed.
            (Some(_), None) | (None, Some(_)) => true,
            (None, None) => false,
        }
    }
}

fn is_up(task: &Task) -> bool {
    task.desired == TaskState::Running
        && matches!(task.state, TaskState::Running | TaskState::Starting)
}

/// The tasks of a service that ran before the fix, and have failed since.
fn newly_failed_tasks<'a>(
    service: &'a Service,
    before: &CheckContext<'a>,
    after: &CheckContext<'a>,
) -> Vec<&'a Task> {
    let state = before.state_of(service);
    state
        .running
        .iter()
        .filter_map(|id| after.task(id))
        .filter(|task| task.state == TaskState::Failed)
        .collect()
}

/// The subject of a vital, the server that it leads to, and the subjects of the causes that have broken it.
fn involved_subjects(vital: &Vital, diagnosis: &Diagnosis) -> Vec<Subject> {
    let mut subjects = vec![vital.component.subject()];
    if let Component::Route(to) | Component::Dependency(to) = &vital.component {
        subjects.push(Subject::workload(&to.server));
    }
    if vital.state() == swarm_diagnosis::why::State::Broken {
        for cause in &diagnosis.findings {
            if cause
                .findings()
                .any(|finding| vital.is_explained_by(finding))
            {
                subjects.push(cause.finding.subject.clone());
            }
        }
    }
    subjects
}

fn is_update_progressing<'a>(service: &'a Service, ctx: &CheckContext<'a>) -> bool {
    // The new tasks are those that already have the specification of the service, apart from its placement.
    let (new, old): (Vec<&Task>, Vec<&Task>) = ctx
        .tasks_of(service)
        .partition(|task| task.unplaced_template == service.unplaced_template);

    // Swarm also reports "updating" while it only watches the last new task.
    let has_old_task = old.iter().any(|task| task.desired == TaskState::Running);
    let new_task_runs = new.iter().any(|task| task.state == TaskState::Running);
    let new_task_failed = new
        .iter()
        .any(|task| matches!(task.state, TaskState::Failed | TaskState::Rejected));

    service.update_state() == UpdateState::Updating
        && has_old_task
        && new_task_runs
        && !new_task_failed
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

/// Whether a workload shares a network with the server. A workload that is not in the list of services is a plain container,
/// and is assumed to share one.
fn may_use(client: &Subject, server: &str, facts: &Snapshot) -> bool {
    let Subject::Service(client) = client else {
        return false;
    };
    let (Some(client), Some(server)) = (find_service(client, facts), find_service(server, facts))
    else {
        return true;
    };
    client
        .networks
        .iter()
        .any(|network| server.networks.contains(network))
}
