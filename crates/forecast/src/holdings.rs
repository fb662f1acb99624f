//! Lists what a plan stops, and what that holds outside its volumes: memory, files in its own layer, and work that runs again.

use super::data::task_containers;
use super::memory::{holds_memory_store, is_memory_store};
use super::{Forecast, Impact, Loss, LossKind, Rescheduling, SimulatedState, Site};
use std::collections::BTreeSet;
use swarm_facts::TaskState;
use swarm_facts::inventory::TaskContainer;
use swarm_facts::service::{RestartCondition, Service, Task};
use swarm_model::CheckContext;
use swarm_model::phrase::{join_names, joined};
use swarm_model::tasks::purpose::{Purpose, has_clients, purpose};
use swarm_model::tasks::state::EXITS_IN_LOOP;

/// The most names in one list.
const MAX_NAMES: usize = 12;

pub(crate) fn add_losses(
    simulated: &SimulatedState<'_>,
    fates: &[Rescheduling<'_>],
    forecast: &mut Forecast,
) {
    let emptied = simulated.emptied_sites();
    for site in &emptied {
        add_stopped_node(site, simulated, forecast);
    }

    for fate in fates {
        let Some(service) = simulated.present_service(&fate.service.name) else {
            continue;
        };
        for task in fate.stopped.iter().filter(|task| has_program(task)) {
            add_stopped_task(task, service, &emptied, simulated, forecast);
        }
    }

    for update in simulated.updates().filter(|update| update.replaces_tasks) {
        let service = simulated.present_service(&update.service);
        forecast.add_all(service.and_then(|service| repeated_work(service, simulated)));
    }
    for (site, impact) in simulated.plan {
        forecast.add_all(loss_beside_engine(impact, site));
        if *impact == Impact::ResumeTasks {
            forecast.add_all(interrupted_jobs(site, simulated));
        }
    }
}

/// Whether the program of the task runs. That of a starting task does, although its health check has not passed yet.
pub fn has_program(task: &Task) -> bool {
    task.state == TaskState::Running
        || (task.state == TaskState::Starting && task.container.is_some())
}

/// Such a task loses by itself what it holds. After one or two crashes it may have recovered, and so has one that has outlived a later task.
fn keeps_crashing(task: &Task, service: &Service, simulated: &SimulatedState<'_>) -> bool {
    let ctx = simulated.ctx;
    let crashed = || {
        ctx.tasks_of(service)
            .filter(|other| other.state == TaskState::Failed)
    };
    let is_predecessor = |other: &&Task| (other.slot, other.template) == (task.slot, task.template);
    ctx.state_of(service).is_crashing()
        && crashed().filter(is_predecessor).count() >= EXITS_IN_LOOP
        && crashed().all(|other| other.created <= task.created)
}

fn add_stopped_node(site: &Site<'_>, simulated: &SimulatedState<'_>, forecast: &mut Forecast) {
    let node = &site.name;
    let inventory = site.host.and_then(|host| host.inventory.peek());
    let tasks = task_containers(site).unwrap_or_default();
    let plain = match inventory {
        Some(inventory) if simulated.has_impact_on(site, &Impact::RestartEngine) => {
            &inventory.plain[..]
        }
        _ => &[],
    };

    let mut stopped = BTreeSet::from_iter(tasks.iter().map(|task| task.service.as_str()));
    stopped.extend(plain.iter().map(|container| container.name.as_str()));
    if inventory.is_none() {
        stopped.extend(services_running_on(site, simulated));
    }
    if !stopped.is_empty() {
        let summary = format!(
            "this stops {} on {node}. What is only in memory is lost, and each start command runs again, even that of an import",
            list_some(stopped)
        );
        forecast.add(Loss::new(LossKind::Stop, node, summary));
    }

    if !plain.is_empty() {
        let names = list_some(plain.iter().map(|container| &*container.name).collect());
        let summary = format!(
            "{names} on {node} may start before what they need, and may get other addresses on their bridges"
        );
        let one = format!("{names} on {node} may get another address on its bridge");
        let summary = if plain.len() == 1 { one } else { summary };
        forecast.add(Loss::new(LossKind::Stop, node, summary));
    }
    for container in plain {
        forecast.add_all(changed_file(
            &container.name,
            container.newer_file.as_ref(),
            site,
        ));
    }
    for task in tasks {
        forecast.add_all(own_files(task, site));
        forecast.add_all(changed_file(&task.service, task.newer_file.as_ref(), site));
    }
}

fn services_running_on<'a>(site: &Site<'_>, simulated: &SimulatedState<'a>) -> Vec<&'a str> {
    let Some(node) = site.node else {
        return Vec::new();
    };
    let runs_there =
        |task: &Task| task.state == TaskState::Running && task.node.as_ref() == Some(&node.id);
    let services = simulated.ctx.known_services().iter();
    let running = services.filter(|service| simulated.ctx.tasks_of(service).any(runs_there));
    running.map(|service| service.name.as_str()).collect()
}

pub(crate) fn list_some(names: BTreeSet<&str>) -> String {
    let mut listed = Vec::from_iter(names.iter().take(MAX_NAMES).map(ToString::to_string));
    if names.len() > MAX_NAMES {
        listed.push(format!("{} more", names.len() - MAX_NAMES));
    }
    joined(listed)
}

fn add_stopped_task(
    task: &Task,
    service: &Service,
    emptied: &[&Site<'_>],
    simulated: &SimulatedState<'_>,
    forecast: &mut Forecast,
) {
    let Some(node) = simulated.node_of(task) else {
        return;
    };
    let site = Site::of_node(node, simulated.ctx);
    let name = &service.name;
    let containers = task_containers(&site);
    let container = containers
        .unwrap_or_default()
        .iter()
        .find(|container| Some(&container.id) == task.container.as_ref());
    let is_store = is_memory_store(service)
        || container
            .zip(site.host)
            .is_some_and(|(own, host)| holds_memory_store(own, host));
    // The last start may have succeeded, and a store may hold data at once.
    if !is_store && keeps_crashing(task, service, simulated) {
        let files = container.and_then(|container| own_files(container, &site));
        return forecast.add_all(files.filter(|loss| !loss.is_unknown));
    }

    if is_store {
        let summary = format!("{name} keeps its data in memory, and loses what it has not saved");
        forecast.add(Loss::new(LossKind::Memory, name, summary));
    }

    if may_be_one_off(service, simulated.ctx) {
        let summary =
            format!("{name} may be work that is meant to run once, and a new task begins it again");
        forecast.add(Loss::new(LossKind::Rerun, name, summary));
    }

    // If all tasks of the node stop, one loss lists them.
    let stops_alone = emptied.iter().all(|other| other.name != site.name);
    if stops_alone && !is_store {
        let summary = format!("{name} stops, loses its memory, and runs its start command again");
        forecast.add(Loss::new(LossKind::Stop, name, summary));
    }

    if let Some(container) = container {
        forecast.add_all(own_files(container, &site));
        forecast.add_all(changed_file(name, container.newer_file.as_ref(), &site));
    } else if containers.is_none() {
        let summary = format!(
            "{name} may have written files outside its volumes on {}, which was not examined",
            site.name
        );
        forecast.add(Loss::unknown(LossKind::OwnFiles, name, summary).wanting(site.missing_look()));
    }
}

/// A migration in a stack file often has the policy `on-failure`. So has many a server, which has clients or a health check.
fn may_be_one_off(service: &Service, ctx: &CheckContext<'_>) -> bool {
    let is_server = || !service.health_test.is_empty() || has_clients(service, ctx);
    service.job || (service.restart == RestartCondition::OnFailure && !is_server())
}

fn own_files(task: &TaskContainer, site: &Site<'_>) -> Option<Loss> {
    let (name, node) = (&task.service, &site.name);
    let Some(files) = &task.own_files else {
        let summary = format!(
            "{name} may have written files outside its volumes on {node}, and they could not be listed"
        );
        return Some(Loss::unknown(LossKind::OwnFiles, name, summary));
    };

    let summary = format!(
        "{name} has written {} outside its volumes on {node}, and a new task starts without that",
        join_names(files)
    );
    let copy = |path: &String| {
        let source = format!("{:.12}:{path}", task.id.as_str());
        format!(
            "docker cp {} .  # on {node}",
            swarm_model::shell_quote(&source)
        )
    };
    let commands = Vec::from_iter(files.iter().map(copy));
    (!files.is_empty()).then(|| Loss::new(LossKind::OwnFiles, name, summary).avoided_by(commands))
}

fn changed_file(name: &str, path: Option<&String>, site: &Site<'_>) -> Option<Loss> {
    let summary = format!(
        "{} on {} has changed since {name} started, so {name} may not start as it did",
        path?, site.name
    );
    Some(Loss::new(LossKind::ChangedFile, name, summary))
}

/// Work that has never begun cannot be done twice.
fn repeated_work(service: &Service, simulated: &SimulatedState<'_>) -> Option<Loss> {
    let name = &service.name;
    let has_begun = simulated
        .ctx
        .tasks_of(service)
        .any(|task| task.container.is_some());
    let runs_once = purpose(service, simulated.ctx) == Purpose::Finish;
    let summary = format!("{name} is meant to run once, and a new task does its work again");
    (runs_once && has_begun).then(|| Loss::new(LossKind::Rerun, name, summary))
}

fn loss_beside_engine(impact: &Impact, site: &Site<'_>) -> Option<Loss> {
    let node = &site.name;
    let summary = match impact {
        Impact::StopOrphan { name, is_deleted } => {
            let end = if *is_deleted {
                "`--rm` then deletes it"
            } else {
                "It loses what is only in memory, and starts again"
            };
            format!("{name} still runs on {node}, and the start of dockerd stops it. {end}")
        }
        Impact::StopUnit(unit) => format!(
            "systemd on {node} stops {unit} with dockerd, and the doctor cannot know what that removes"
        ),
        Impact::ResumeContainer(name) => {
            let summary = format!(
                "{name} starts with dockerd on {node}, and runs its start command again. It may start before what it needs, or get another address"
            );
            return Some(Loss::unknown(LossKind::Rerun, name, summary));
        }
        Impact::ResumeUpdate(name) => {
            let summary = format!(
                "swarm goes on with the update of {name} as soon as {node} is back, and stops its next task"
            );
            return Some(Loss::new(LossKind::Stop, name, summary));
        }
        Impact::Reschedule { service, data } => {
            let summary = format!(
                "no constraint of {service} names its node, so its next task may start on another one, without {data}"
            );
            return Some(Loss::unknown(LossKind::LocalData, service, summary));
        }
        Impact::LeaveVolume { service, path } => {
            let summary = format!(
                "the next task of {service} starts with an empty {path}, because that is an anonymous volume on {node}"
            );
            return Some(Loss::new(LossKind::LocalData, service, summary));
        }
        Impact::RepeatWork(name) => return Some(interrupted_work(name, site)),
        _ => return None,
    };
    Some(Loss::new(LossKind::Stop, node, summary))
}

fn interrupted_work(name: &str, site: &Site<'_>) -> Loss {
    let summary = format!(
        "{name} was interrupted on {}, and may do its work again when dockerd starts",
        site.name
    );
    Loss::new(LossKind::Rerun, name, summary)
}

fn interrupted_jobs(site: &Site<'_>, simulated: &SimulatedState<'_>) -> Vec<Loss> {
    let ctx = simulated.ctx;
    let Some(node) = site.node.filter(|_| ctx.snapshot.tasks.peek().is_some()) else {
        let summary = format!(
            "if the stop of dockerd has interrupted a job on {}, that job does its work again. Only a manager can tell",
            site.name
        );
        return vec![
            Loss::unknown(LossKind::Rerun, &site.name, summary).wanting(swarm_model::Look::Manager),
        ];
    };

    let is_interrupted = |service: &&Service| {
        let mut unfinished = ctx
            .tasks_of(service)
            .filter(|task| task.state != TaskState::Complete);
        let is_here = |task: &Task| task.node.as_ref() == Some(&node.id);
        let may_start_here = |task: &Task| {
            task.desired != TaskState::Shutdown && (is_here(task) || task.node.is_none())
        };
        match service.restart {
            _ if service.job => unfinished.any(is_here),
            // The task of a global service gets no successor while its node is away.
            RestartCondition::OnFailure if service.replicas.is_none() => unfinished.any(is_here),
            RestartCondition::OnFailure => unfinished.any(may_start_here),
            RestartCondition::None | RestartCondition::Any => false,
        }
    };
    let interrupted = ctx.known_services().iter().filter(is_interrupted);
    interrupted
        .map(|job| interrupted_work(&job.name, site))
        .collect()
}
