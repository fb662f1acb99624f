//! Whether a new task would start as the running one did. That one may have outlived its image, its folder or its version.

use super::{Fate, Loss, LossKind, Outlook};
use swarm_facts::inventory::{ImageState, TaskContainer};
use swarm_facts::service::Task;
use swarm_facts::{TaskState, UpdateState};

pub(super) fn obstacles(outlook: &Outlook<'_>, fates: &[Fate<'_>]) -> Vec<Loss> {
    let mut losses: Vec<Loss> = fates
        .iter()
        .filter_map(|fate| unfinished_update(fate, outlook))
        .collect();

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
            if let Some(why) = change_since_start(container, outlook) {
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
