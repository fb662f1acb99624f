//! `--fix --advertise-addr`: moves the only manager to its new address, by a backup and a restore.

use super::restore::{Move, restore_for};
use super::{Expected, save};
use crate::FixContext;
use crate::comeback;
use crate::decision::Cleared;
use crate::ops::{Planned, start_engine, stop_engine, swarm_state};
use swarm_model::remedy::Relocation;
use swarm_options::{Backup, Fixing, Restore, Source};
use swarm_terminal::error::ExpectedError;
use swarm_terminal::exit::ExitCode;
use swarm_terminal::{Console, MessageKind};

/// Moves the swarm, once its forecast is decided. The backup stays in `file`.
pub(crate) async fn relocate(
    Relocation { old, new: addr, .. }: &Relocation,
    _cleared: &Cleared<Planned>,
    file: std::path::PathBuf,
    source: &Source,
    fixing: &Fixing,
    context: &FixContext<'_>,
    console: &Console,
) -> Expected<()> {
    let refused = |why: &str| ExpectedError::refused(format!("the swarm was not moved: {why}"));
    let (source, receipts) = (source.clone(), fixing.receipts.clone());
    let backup = Backup {
        file: Some(file.clone()),
        force: false,
        stop: false,
        yes: true,
        data_root: None,
        source,
        receipts,
    };
    if save(&backup, console).await? != ExitCode::Healthy {
        return Err(refused("its backup may be out of date"));
    }
    let request = Restore {
        file,
        advertise_addr: Some(addr.to_string()),
        // The manager that had this address is this host, whoever answers there now.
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
    let containers = comeback::running_plain_containers(context).await;
    stop_engine(context)?;
    let moved = Move {
        key: context.restart_key.get().cloned(),
        containers: containers.clone(),
    };
    let restored = restore_for(Some(moved), &request, console).await;
    // A restore that is refused or rolled back leaves the old state, and the engine as it found it.
    if restored.is_err()
        && context.system.engine_pid().is_none()
        && let Err(error) = start_engine(context).await
    {
        console.say(
            MessageKind::Bad,
            &format!("dockerd did not start again: {error}"),
        );
    }
    if restored.is_err() {
        comeback::bring_back(&containers, context, console).await;
    }
    restored.map(drop)
}
