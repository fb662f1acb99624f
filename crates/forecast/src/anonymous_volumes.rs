//! Predicts which files are lost with an anonymous volume, which a new task never inherits on any node.
//!
//! If the task's container was examined, its mounts decide. Otherwise the service and its image show whether a loss is possible.

use super::data::{pin_constraint, task_containers};
use super::{Loss, LossKind, SimulatedState, Site};
use swarm_facts::TaskState;
use swarm_facts::inventory::{DataMount, MountKind, TaskContainer};
use swarm_facts::service::{Service, Task};
use swarm_model::UpdateOption;
use swarm_model::phrase::join_names;
use swarm_model::service_change::update_command;
use swarm_model::tasks::task_slots::{never_started, not_replaced, wanted_slots};
use swarm_model::{ServiceChange, shell_quote};

pub(crate) fn lost_with_task(
    task: &Task,
    service: &Service,
    simulated: &SimulatedState<'_>,
) -> Option<Loss> {
    // A task that has not started yet has no files but those of its image.
    if task.state != TaskState::Running {
        return None;
    }
    let site = Site::of_node(simulated.node_of(task)?, simulated.ctx);
    if let Some(containers) = task_containers(&site) {
        let container = containers
            .iter()
            .find(|container| Some(&container.id) == task.container.as_ref())?;
        return lost_with_container(container, &site, simulated);
    }

    possible_loss_without_container(service, &site, simulated)
}

/// The container of a task that has ended keeps its volumes until swarm removes it from the history, so an update can still
/// leave files behind.
pub(crate) fn lost_with_ended_task(
    service: &Service,
    simulated: &SimulatedState<'_>,
) -> Option<Loss> {
    if !simulated.replaces_tasks_of(&service.name) {
        return None;
    }

    // A slot for which swarm keeps creating tasks loses its volumes even without the plan.
    // So only the slots that swarm has given up count.
    let slots = wanted_slots(service, simulated.ctx);
    let given_up_slots = slots
        .iter()
        .filter(|slot| slot.running().is_none() && slot.current().is_none());
    let task = given_up_slots
        .filter_map(|slot| slot.ended().next())
        .chain(not_replaced(service, simulated.ctx))
        .find(|task| task.container.is_some() && !never_started(task))?;

    let site = Site::of_node(simulated.node_of(task)?, simulated.ctx);
    possible_loss_without_container(service, &site, simulated)
}

/// The container was not seen, so this goes by the specification and by the volumes that the image declares.
fn possible_loss_without_container(
    service: &Service,
    site: &Site<'_>,
    simulated: &SimulatedState<'_>,
) -> Option<Loss> {
    let name = &service.name;
    let present = simulated.present_service(name)?;
    let image_volumes = simulated
        .updates()
        .filter(|update| update.service == *name)
        .find_map(|update| update.image_volumes.as_ref());
    // If the volumes of the image are unknown, a loss stays possible.
    let is_known_to_have_none =
        image_volumes.is_some_and(|paths| !gets_anonymous_volume(present, paths));
    if is_known_to_have_none {
        return None;
    }

    let summary = format!(
        "{name} may have files in an anonymous volume on {}, which a new task would not get",
        site.name
    );
    Some(Loss::unknown(LossKind::AnonymousVolume, name, summary).wanting(site.missing_look()))
}

/// Docker creates an anonymous volume for each `VOLUME` of the image that no mount covers, and for a mount without a source.
fn gets_anonymous_volume(service: &Service, image_volumes: &[String]) -> bool {
    let targets: Vec<&str> = service
        .mounts
        .iter()
        .map(|mount| mount.target.trim_end_matches('/'))
        .collect();
    let from_image = image_volumes
        .iter()
        .any(|path| !targets.contains(&path.trim_end_matches('/')));
    let from_mount = service
        .mounts
        .iter()
        .any(|mount| mount.kind == "volume" && mount.source.is_empty());
    from_image || from_mount
}

pub(crate) fn lost_with_container(
    container: &TaskContainer,
    site: &Site<'_>,
    simulated: &SimulatedState<'_>,
) -> Option<Loss> {
    let volumes: Vec<&DataMount> = container
        .mounts
        .iter()
        .filter(|mount| mount.kind == MountKind::Anonymous)
        .collect();
    if volumes.is_empty() {
        return None;
    }

    let service = &container.service;
    let paths: Vec<_> = volumes.iter().map(|volume| &volume.target).collect();
    let summary = format!(
        "{service} keeps {} in an anonymous volume on {}, and a new task would start without those files",
        join_names(&paths),
        site.name
    );
    let loss = Loss::new(LossKind::AnonymousVolume, service, summary);

    // The commands would give all replicas the files of this one container, so offer them only for a single task.
    let has_replicas = container.is_global
        || simulated
            .present_service(service)
            .is_some_and(|listed| listed.replicas != Some(1));
    Some(if has_replicas {
        loss
    } else {
        loss.avoided_by(move_to_named_volumes(container, &volumes, site, simulated))
    })
}

/// The commands that copy anonymous volumes into named ones. Stopping the task instead of pausing it could delete them.
fn move_to_named_volumes(
    container: &TaskContainer,
    volumes: &[&DataMount],
    site: &Site<'_>,
    simulated: &SimulatedState<'_>,
) -> Vec<String> {
    let id = shell_quote(&format!("{:.12}", container.id.as_str()));
    let mut commands = vec![format!(
        "docker pause {id}  # on {}",
        shell_quote(site.name.as_str())
    )];
    let mut options = Vec::new();

    for volume in volumes {
        let volume_name = format!(
            "{}{}",
            container.service,
            volume
                .target
                .replace(|letter: char| !letter.is_ascii_alphanumeric(), "-")
        );
        let new_folder = format!(
            "$(docker volume inspect -f '{{{{.Mountpoint}}}}' \"$(docker volume create {})\")",
            shell_quote(&volume_name)
        );
        let old_folder = format!(
            "$(docker volume inspect -f '{{{{.Mountpoint}}}}' {})",
            shell_quote(&volume.source)
        );
        commands.push(format!("cp -aT \"{old_folder}\" \"{new_folder}\""));
        options.push(
            UpdateOption::MountAdd.with(format!("source={volume_name},target={}", volume.target)),
        );
    }

    let constraint = site.node.map_or_else(
        || format!("node.hostname=={}", site.name),
        |node| pin_constraint(node, simulated),
    );
    options.push(ServiceChange::Constraint(constraint));
    // With start-first, the paused task would still hold the host ports that the new one needs.
    options.push(ServiceChange::StopFirst);
    commands.push(format!(
        "{}  # on a manager",
        update_command(options, &container.service).line()
    ));
    commands
}
