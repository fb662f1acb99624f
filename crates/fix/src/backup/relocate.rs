//! `--fix --advertise-addr`: moves the only manager to its new address, by a backup and a restore.

use super::restore::{Move, restore_for};
use super::save;
use crate::after_restart;
use crate::api::swarm_state;
use crate::context::FixContext;
use crate::decision::Approved;
use crate::error::Expected;
use crate::ops::{PlannedOperations, start_engine, stop_engine};
use crate::stop_servers::{Scope, stop_servers};
use std::net::IpAddr;
use swarm_options::{Backup, Fixing, Restore, Source};
use swarm_terminal::error::ExpectedError;
use swarm_terminal::exit::ExitCode;
use swarm_terminal::{Console, MessageKind};

/// Moves the swarm to its new address. The backup stays in `file`.
///
/// `_cleared` only proves that the user has agreed to the move, which is why the backup and the restore do not ask again.
pub(crate) async fn relocate(
    [old, new]: [IpAddr; 2],
    _cleared: &Approved<PlannedOperations>,
    file: std::path::PathBuf,
    source: &Source,
    fixing: &Fixing,
    context: &FixContext<'_>,
    console: &Console,
) -> Expected<()> {
    let backup = Backup {
        file: Some(file.clone()),
        force: false,
        stop: false,
        yes: true,
        confirm: Vec::new(),
        data_root: None,
        source: source.clone(),
        receipts: fixing.receipts.clone(),
    };
    if save(&backup, console).await? != ExitCode::Healthy {
        return Err(ExpectedError::refused(
            "the swarm was not moved: its backup may be out of date".into(),
        ));
    }

    let request = Restore {
        file,
        advertise_addr: Some(new.to_string()),
        // The old address was this manager's own, so a host that answers there now is no rival.
        lost: vec![old.to_string()],
        key_stdin: false,
        dry_run: false,
        yes: true,
        confirm: vec![format!("restore={}", context.here)],
        data_root: context.get("/info").await?["DockerRootDir"]
            .as_str()
            .map(Into::into),
        source: backup.source,
        receipts: backup.receipts,
    };
    context.system.ensure_room_for_copy(
        &swarm_state(&context.get("/info").await?),
        &fixing.receipts.state_dir,
    )?;
    context.ensure_not_interrupted().await?;

    let containers = after_restart::running_plain_containers(context).await;
    stop_servers(Scope::AllContainers, context).await;
    stop_engine(context)?;
    let moved = Move {
        key: context.restart_key.get().cloned(),
        containers: containers.clone(),
    };
    let Err(failure) = restore_for(Some(moved), &request, console).await else {
        return Ok(());
    };

    // A restore that is refused or rolled back keeps the old state, but leaves dockerd stopped.
    let is_engine_stopped = context.system.engine_pid().is_none();
    if is_engine_stopped && let Err(error) = start_engine(context).await {
        console.say(
            MessageKind::Bad,
            &format!("dockerd did not start again: {error}"),
        );
    }
    after_restart::unlock_and_start_containers(&containers, context, console).await;
    Err(failure)
}
