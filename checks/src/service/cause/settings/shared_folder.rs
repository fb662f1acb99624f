//! Data that was damaged because the old and the new task of an update both wrote to it.

use super::Reason;
use std::path::Path;
use swarm_facts::TaskState;
use swarm_facts::service::{Mount, Service, base_name};
use swarm_model::ServiceChange;
use swarm_model::UpdateOption;
use swarm_model::tasks::exit_output::Explained;
use swarm_model::{CheckContext, Step, Target};

pub(super) fn explain(
    cause: &Explained<'_>,
    service: &Service,
    ctx: &CheckContext<'_>,
) -> Option<Reason> {
    let was_updated = service.previous_image.is_some();
    let tasks_have_overlapped = service.update_config.start_first && was_updated;
    if !tasks_have_overlapped {
        return None;
    }
    // Two tasks can share only a named volume or a bind mount. A mount without a source belongs to one task.
    let mount = service
        .mounts
        .iter()
        .find(|mount| !mount.read_only && !mount.source.is_empty())?;

    let name = &service.name;
    let mut remedy = cause.remedy(
        format!("Update {name} with stop-first, and restore its data"),
        name,
        Some(service),
        Target::AnyManager,
        ctx,
    );
    let text = "keep the next update from doing the same, and update the stack file too";
    remedy.steps.insert(
        0,
        Step::update_by_hand(
            name,
            text,
            [
                UpdateOption::Detach.on(),
                ServiceChange::StopFirst,
                UpdateOption::RollbackOrder.with("stop-first"),
            ],
        ),
    );
    if let Some(steps) = reset_postgres(service, mount, ctx) {
        remedy.steps.extend(steps);
    }

    Some(Reason {
        clause: format!(
            "its update order start-first runs two tasks on {}",
            mount.source
        ),
        remedy,
    })
}

/// The steps that start PostgreSQL again if there is no backup.
fn reset_postgres(service: &Service, mount: &Mount, ctx: &CheckContext<'_>) -> Option<[Step; 3]> {
    let data = service
        .env
        .get("PGDATA")
        .map_or("/var/lib/postgresql/data", String::as_str);
    let is_data_in_mount = Path::new(data).starts_with(&mount.target);
    if base_name(&service.image) != "postgres" || !is_data_in_mount {
        return None;
    }

    let last = ctx
        .tasks_of(service)
        .filter(|task| task.state == TaskState::Failed)
        .max_by_key(|task| task.created)?;
    let node = &ctx.node(last.node.as_ref()?).ok()??.name;
    let volume = format!("{}:{}", mount.source, mount.target);
    let image = &service.image;
    let copy = format!("{}-{}", service.name, last.id);

    Some([
        step!("service/copy-data", node, volume, image, data, copy),
        step!("service/reset-postgres", node, volume, image, data, copy),
        step!(
            "service/start-restored",
            Target::AnyManager,
            service = service.name
        ),
    ])
}
