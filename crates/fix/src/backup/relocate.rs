//! `--fix --advertise-addr`: moves the only manager to its new address, by a backup and a restore.

use super::{Expected, agree, restore, save};
use crate::FixContext;
use crate::consent::Consent;
use crate::journal::{Outcome, Shown};
use crate::lock::State;
use crate::ops::{Planned, items, start_engine, stop_engine, swarm_state, text};
use crate::sequence::Heading;
use crate::work::Worker;
use swarm_model::remedy::Relocation;
use swarm_options::{Backup, Fixing, Restore, Source};
use swarm_terminal::error::ExpectedError;
use swarm_terminal::exit::ExitCode;
use swarm_terminal::{Console, MessageKind};

/// Moves the swarm, once that is confirmed. The backup stays in the state directory.
pub(crate) async fn relocate(
    Relocation { old, new: addr, .. }: &Relocation,
    check: &str,
    consent: Consent,
    source: &Source,
    fixing: &Fixing,
    context: &FixContext<'_>,
    console: &Console,
) -> Expected<()> {
    let refused = |why: &str| ExpectedError::refused(format!("the swarm was not moved: {why}"));
    let time = context.system.now().strftime("%Y%m%dT%H%M%SZ");
    let file = fixing
        .receipts
        .state_dir
        .join(format!("before-move-{time}.tar.zst"));
    console.say(MessageKind::Plain, &format!("Move the swarm to {addr}:"));
    console.lines(&[
        format!("back it up to {}", file.display()),
        "stop dockerd, and all tasks on this node with it".to_owned(),
        format!("restore the backup at {addr}. Each worker then has to leave and join again"),
    ]);
    let mut pins = Planned::default();
    for service in items(&context.get("/services").await?) {
        pins.pin(text(&service["Spec"]["Name"]), context).await?;
    }
    console.lines(&[&pins.notes[..], &pins.decisions].concat());
    if fixing.dry_run {
        console.say(MessageKind::Plain, "Nothing was changed.");
        return Ok(());
    }
    // A wrong key would show only after the stop, and leave the manager locked.
    if context.get("/swarm").await?["Spec"]["EncryptionConfig"]["AutoLockManagers"] == true {
        return Err(refused(
            "it has autolock, so have the unlock key ready and type the commands that `run` prints",
        ));
    }
    agree(
        consent,
        "--yes with --confirm confirms it",
        context,
        console,
    )
    .await?;
    if !pins.operations.is_empty() {
        let state = State::lock(&fixing.receipts.state_dir)?;
        let worker = Worker {
            context,
            source,
            receipts: &state.receipts,
            console,
        };
        let heading = Heading {
            check: check.to_owned(),
            title: "Pin services to their data".to_owned(),
            subject: context.here.to_string(),
            is_shared: false,
            shown: Shown {
                changes: pins.changes(),
                ..Shown::default()
            },
        };
        let receipt = worker.apply(pins, heading).await?;
        worker
            .sequence()
            .close(&receipt, Ok(Outcome::Fixed))
            .await?;
    }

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
    stop_engine(context)?;
    let restored = restore(&request, console).await;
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
    restored.map(drop)
}
