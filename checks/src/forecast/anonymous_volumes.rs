//! Volumes without a name, which a new task never inherits on any node.

use super::data::{pin_constraint, task_containers};
use super::{Loss, LossKind, Outlook, Site};
use swarm_facts::TaskState;
use swarm_facts::inventory::{DataMount, MountKind, TaskContainer};
use swarm_facts::service::{Service, Task};
use swarm_model::phrase::join_names;
use swarm_model::service_change::update_command;
use swarm_model::tasks::task_slots::never_started;
use swarm_model::tasks::task_slots::not_replaced;
use swarm_model::tasks::task_slots::slots;
use swarm_model::{ServiceChange, shell_quote};

pub(super) fn lost_with_task(
    task: &Task,
    service: &Service,
    outlook: &Outlook<'_>,
) -> Option<Loss> {
    // A task that has not come up yet has only what its image has brought.
    if task.state != TaskState::Running {
        return None;
    }
    let site = Site::of_node(outlook.ctx.node(task.node.as_ref()?).ok()??, outlook.ctx);
    if let Some(containers) = task_containers(&site) {
        let container = containers
            .iter()
            .find(|container| Some(&container.id) == task.container.as_ref())?;
        return lost_with_container(container, &site, outlook);
    }

    lost_if_declared(service, &site, outlook)
}

/// The container of a task that has ended keeps its volumes, until swarm removes it from the history.
pub(super) fn lost_with_ended_task(service: &Service, outlook: &Outlook<'_>) -> Option<Loss> {
    if !outlook.replaces_tasks_of(&service.name) {
        return None;
    }

    // Where swarm goes on creating tasks, the plan takes nothing that they would have kept.
    let slots = slots(service, outlook.ctx);
    let given_up = slots
        .iter()
        .filter(|slot| slot.running().is_none() && slot.current().is_none());
    let task = given_up
        .filter_map(|slot| slot.ended().next())
        .chain(not_replaced(service, outlook.ctx))
        .find(|task| task.container.is_some() && !never_started(task))?;

    let site = Site::of_node(outlook.ctx.node(task.node.as_ref()?).ok()??, outlook.ctx);
    lost_if_declared(service, &site, outlook)
}

/// Judges by the specification and the image, where the container itself was not seen.
fn lost_if_declared(service: &Service, site: &Site<'_>, outlook: &Outlook<'_>) -> Option<Loss> {
    let name = &service.name;
    let present = outlook.present_service(name)?;
    let declared = outlook
        .updates()
        .filter(|update| update.service == *name)
        .find_map(|update| update.image_volumes.as_ref());
    let is_mounted = |path: &String| {
        present
            .mounts
            .iter()
            .any(|mount| mount.target.trim_end_matches('/') == path.trim_end_matches('/'))
    };
    let has_none = declared.is_some_and(|paths| paths.iter().all(is_mounted))
        && !present
            .mounts
            .iter()
            .any(|mount| mount.kind == "volume" && mount.source.is_empty());

    let hint = if site.host.is_none() {
        ". Add --all-nodes to look there"
    } else {
        ""
    };
    let summary = format!(
        "{name} may have files in an anonymous volume on {}, which a new task would not get{hint}",
        site.name
    );
    (!has_none).then(|| Loss::unknown(LossKind::AnonymousVolume, name, summary))
}

pub(super) fn lost_with_container(
    container: &TaskContainer,
    site: &Site<'_>,
    outlook: &Outlook<'_>,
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

    // Replicas would all get the copy of this one.
    let has_replicas = container.is_global
        || outlook
            .present_service(service)
            .is_some_and(|listed| listed.replicas != Some(1));
    Some(if has_replicas {
        loss
    } else {
        loss.avoided_by(move_to_named_volumes(container, &volumes, site, outlook))
    })
}

/// The commands that copy anonymous volumes into named ones. Stopping the task instead of pausing it could delete them.
fn move_to_named_volumes(
    container: &TaskContainer,
    volumes: &[&DataMount],
    site: &Site<'_>,
    outlook: &Outlook<'_>,
) -> Vec<String> {
    let id = shell_quote(&format!("{:.12}", container.id.as_str()));
    let mut commands = vec![format!(
        "docker pause {id}  # on {}",
        shell_quote(site.name.as_str())
    )];
    let mut options = Vec::new();

    for volume in volumes {
        let named = format!(
            "{}{}",
            container.service,
            volume
                .target
                .replace(|letter: char| !letter.is_ascii_alphanumeric(), "-")
        );
        let folder = format!(
            "$(docker volume inspect -f '{{{{.Mountpoint}}}}' \"$(docker volume create {})\")",
            shell_quote(&named)
        );
        let old_folder = format!(
            "$(docker volume inspect -f '{{{{.Mountpoint}}}}' {})",
            shell_quote(&volume.source)
        );
        commands.push(format!("cp -aT \"{old_folder}\" \"{folder}\""));
        options.push(format!(
            "--mount-add {}",
            shell_quote(&format!("source={named},target={}", volume.target))
        ));
    }

    let constraint = site.node.map_or_else(
        || format!("node.hostname=={}", site.name),
        |node| pin_constraint(node, outlook),
    );
    options.push(ServiceChange::Constraint(constraint).flag());
    // The paused task would keep its host ports from a new one that starts first.
    options.push(ServiceChange::StopFirst.flag());
    commands.push(format!(
        "{}  # on a manager",
        update_command(options.join(" "), &container.service)
    ));
    commands
}
