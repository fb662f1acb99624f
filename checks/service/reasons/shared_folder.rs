//! Data that was damaged because the old and the new task of an update both wrote to it.

use super::Reason;
use facts::service::Service;
use model::tasks::last_words::Explained;
use model::{Step, Target, View};

pub(super) fn reason(cause: &Explained<'_>, service: &Service, view: &View<'_>) -> Option<Reason> {
    let is_shared = service.update_config.start_first && service.previous_image.is_some();
    let mount =
        service.mounts.iter().find(|mount| is_shared && !mount.read_only && !mount.source.is_empty())?;
    let name = &service.name;
    let mut remedy = cause.remedy(
        format!("Update {name} with stop-first, and restore its data"),
        name,
        Some(service),
        Target::AnyManager,
        view,
    );
    let text = "keep the next update from doing the same, in the stack file too";
    remedy.steps.insert(
        0,
        Step::update_by_hand(
            name,
            text,
            "-d --update-order stop-first --rollback-order stop-first".to_owned(),
        ),
    );
    Some(Reason {
        clause: format!("its update order start-first runs two tasks on {}", mount.source),
        remedy,
    })
}
