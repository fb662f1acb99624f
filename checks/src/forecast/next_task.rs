//! Whether a new task would start as the running one did. That one may have outlived its image, its folder or its version.

use super::data::runs_steadily;
use super::{Fate, Loss, LossKind, Outlook, Site};
use std::path::Path;
use swarm_facts::inventory::{ImageState, TaskContainer};
use swarm_facts::service::Task;
use swarm_facts::{Host, TaskState, UpdateState};
use swarm_model::networks::gateway_bridge::GATEWAY;

/// Nobody renames what is below these.
const SYSTEM_PATHS: [&str; 9] = [
    "/dev",
    "/etc/localtime",
    "/etc/timezone",
    "/proc",
    "/run",
    "/sys",
    "/var/lib/docker",
    "/var/log",
    "/var/run",
];

pub(super) fn obstacles(outlook: &Outlook<'_>, fates: &[Fate<'_>]) -> Vec<Loss> {
    let mut losses: Vec<Loss> = fates
        .iter()
        .filter_map(|fate| unfinished_update(fate, outlook))
        .collect();
    for fate in fates {
        losses.extend(
            fate.stopped
                .iter()
                .find_map(|task| unseen_folder(task, fate, outlook)),
        );
        losses.extend(
            fate.stopped
                .iter()
                .find_map(|task| network_added_by_hand(task, fate, outlook)),
        );
    }

    for host in &outlook.ctx.snapshot.hosts {
        let Some(inventory) = host.inventory.peek() else {
            continue;
        };
        let is_emptied = outlook.emptied().iter().any(|site| site.name == host.name);
        for container in inventory
            .tasks
            .iter()
            .filter(|container| is_emptied || outlook.replaces_tasks_of(&container.service))
        {
            let new_file = replaced_file(container, host);
            if let Some(why) = change_since_start(container, outlook).or(new_file) {
                let summary = format!("a new task of {} on {} {why}", container.service, host.name);
                losses.push(Loss::new(LossKind::Start, &container.service, summary));
            }
        }
    }
    losses
}

/// Swarm replaces a task of the old version with one of the new version, which has not worked so far.
fn unfinished_update(fate: &Fate<'_>, outlook: &Outlook<'_>) -> Option<Loss> {
    let name = &fate.service.name;
    let present = outlook.present_service(name)?;
    let has_failed = |task: &Task| {
        task.unplaced_template == present.unplaced_template
            && matches!(task.state, TaskState::Failed | TaskState::Rejected)
    };
    let is_unfinished = match present.update_state() {
        UpdateState::Paused | UpdateState::RollbackPaused => true,
        UpdateState::Updating => outlook.ctx.tasks_of(present).any(has_failed),
        _ => false,
    };
    let stops_old_version = fate.stopped.iter().any(|task| {
        task.state == TaskState::Running && task.unplaced_template != present.unplaced_template
    });

    let summary = format!(
        "the last update of {name} has not finished, and a task of the earlier version would stop for good"
    );
    (is_unfinished && stops_old_version && !outlook.replaces_tasks_of(name))
        .then(|| Loss::new(LossKind::Start, name, summary))
}

/// A running task keeps a folder that was renamed or deleted, and only its own node shows that.
fn unseen_folder(task: &Task, fate: &Fate<'_>, outlook: &Outlook<'_>) -> Option<Loss> {
    let name = &fate.service.name;
    let node = outlook.ctx.node(task.node.as_ref()?).ok()??;
    let is_examined = Site::of_node(node, outlook.ctx).host.is_some();
    if is_examined
        || task.state != TaskState::Running
        || !runs_steadily(outlook.present_service(name)?, outlook)
    {
        return None;
    }

    let is_of_system = |path: &str| {
        SYSTEM_PATHS
            .iter()
            .any(|folder| Path::new(path).starts_with(folder))
    };
    let mut mounts = fate.service.mounts.iter();
    let mount = mounts.find(|mount| {
        mount.kind == "bind" && mount.source != "/" && !is_of_system(&mount.source)
    })?;

    let summary = format!(
        "a new task of {name} starts only if {} still exists on {}. Add --all-nodes to look there",
        mount.source, node.name
    );
    Some(Loss::unknown(LossKind::Start, name, summary))
}

/// `docker network connect` changes one container, and the next task gets only the networks of its service.
fn network_added_by_hand(task: &Task, fate: &Fate<'_>, outlook: &Outlook<'_>) -> Option<Loss> {
    let name = &fate.service.name;
    let present = outlook.present_service(name)?;
    // A task of an earlier version has the networks of that version.
    if task.unplaced_template != present.unplaced_template {
        return None;
    }

    let node = outlook.ctx.node(task.node.as_ref()?).ok()??;
    let host = Site::of_node(node, outlook.ctx).host?;
    let mut containers = host.containers.peek()?.iter();
    let container = containers.find(|container| Some(&container.id) == task.container.as_ref())?;

    let networks = host.networks.peek()?;
    let added = container.attachments.iter().find(|attachment| {
        let is_named = |network: &String| {
            *network == attachment.name || network == attachment.network.as_str()
        };
        let is_automatic = ["bridge", "host", "none", GATEWAY].contains(&attachment.name.as_str())
            || networks
                .iter()
                .any(|network| network.ingress && network.id == attachment.network);
        // A local network has another ID on each node than in the service.
        let is_overlay = networks
            .iter()
            .any(|network| network.id == attachment.network && network.driver == "overlay");
        let may_be_of_service =
            !is_overlay && container.attachments.len() <= present.networks.len();

        !is_automatic
            && !may_be_of_service
            && !present
                .networks
                .iter()
                .chain(&fate.service.networks)
                .any(is_named)
    })?;

    let summary = format!(
        "a new task of {name} would lack the network {}, which was connected to its container by hand",
        added.name
    );
    Some(Loss::new(LossKind::Decision, name, summary))
}

/// A container keeps the old content of a mounted file that an editor has replaced.
fn replaced_file(container: &TaskContainer, host: &Host) -> Option<String> {
    let client = host
        .clients
        .peek()?
        .iter()
        .find(|client| client.container == container.id)?;
    let path = client.replaced_mounts.first()?;
    Some(format!(
        "would get a version of {path} that the running one has never read"
    ))
}

/// What would differ for the next container, unless the plan changes that very setting.
fn change_since_start(container: &TaskContainer, outlook: &Outlook<'_>) -> Option<String> {
    let before = outlook.present_service(&container.service);
    let after = before.map(|service| outlook.after(service));

    let is_still_mounted = |source: &&String| {
        after.is_none_or(|service| {
            service
                .mounts
                .iter()
                .any(|mount| mount.source.trim_end_matches('/') == source.trim_end_matches('/'))
        })
    };
    if let Some(source) = container.missing_sources.iter().find(is_still_mounted) {
        return Some(format!(
            "could not start, because {source} no longer exists"
        ));
    }

    match container.image {
        _ if before.map(|service| &service.image) != after.map(|service| &service.image) => None,
        ImageState::Same => None,
        ImageState::Replaced => Some("would run another image, because its tag has moved".into()),
        ImageState::Removed => {
            Some("may not start, because the tag of its image was removed there".into())
        }
    }
}
