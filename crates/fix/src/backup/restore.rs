//! `restore`.

use super::archive::Unpacked;
use super::{Expected, agree, apply, info, is_unwritable, on_this_host, recover, show};
use crate::consent::Permission;
use crate::decision::Terms;
use crate::lock::State;
use crate::ops::{Revival, show_aftermath, start_engine, swarm_state};
use crate::raft::{SavedManager, node_key};
use crate::{FixContext, Level, workload};
use futures_util::future::LocalBoxFuture;
use std::fs::File;
use std::io::{self, IsTerminal as _};
use swarm_collect::Secret;
use swarm_options::Restore;
use swarm_terminal::error::ExpectedError;
use swarm_terminal::exit::ExitCode;
use swarm_terminal::{Console, MessageKind};

/// The command, as receipts and `--confirm` name it.
const COMMAND: &str = "restore";
const ASKS_ENGINE: &str =
    "dockerd is down. It is started first, and the backup goes into the data root that it reports.";
const UNCONFIRMED: &str =
    "No leader confirmed this backup when it was taken, so it may lack earlier changes.";

/// Re-creates a swarm on this host from a backup.
///
/// # Errors
/// If the file is damaged, a manager of the old swarm may run, or it is not confirmed.
pub fn restore<'a>(
    restore: &'a Restore,
    console: &'a Console,
) -> LocalBoxFuture<'a, Expected<ExitCode>> {
    restore_for(None, restore, console)
}

/// What a move hands to the restore that is its last step.
pub(super) struct Move {
    pub(super) key: Option<Secret>,
    /// The plain containers that ran before the move stopped dockerd.
    pub(super) containers: Vec<String>,
}

pub(super) fn restore_for<'a>(
    moved: Option<Move>,
    restore: &'a Restore,
    console: &'a Console,
) -> LocalBoxFuture<'a, Expected<ExitCode>> {
    Box::pin(async move {
        on_this_host(&restore.source, async |mut context| {
            (context.lost, context.advertise) = (restore.lost.clone(), restore.advertise_addr.clone());
            context.key = moved.as_ref().and_then(|moved| moved.key.clone());
            let scratch = &restore.receipts.state_dir;
            let state = State::lock(scratch)?;
            let unreadable = |error: io::Error| {
                if is_unwritable(&error) {
                    ExpectedError::file("unpack the backup in", scratch, &error)
                } else {
                    ExpectedError::file("read the backup", &restore.file, &error)
                }
            };
            let backup = File::open(&restore.file)
                .and_then(|file| Unpacked::read(file, scratch))
                .map_err(unreadable)?;
            if !restore.dry_run {
                recover(&state, &context, console).await?;
            }
            let (from, origin) = (backup.state(), &backup.manifest.origin);
            let key_file =
                unlock(node_key::read(&from).map_err(unreadable)?, restore, &mut context, console).await?;
            let saved = SavedManager::read(&from, &key_file).map_err(unreadable)?;
            let (contents, verified) = match &saved.store {
                Some(store) => (
                    format!(" It holds {}.", store.summary()),
                    "The cluster ID, the root CA and all objects match the backup.",
                ),
                None => (
                    String::new(),
                    "The cluster ID matches the backup. In FIPS mode the objects cannot be compared.",
                ),
            };
            console.say(MessageKind::Good, &format!("{} is complete.{contents}", restore.file.display()));

            let revival = Revival::new(from, saved, &context)?;
            let plan = async || {
                let info = info(&restore.source, restore.data_root.as_deref(), &context).await?;
                let planned = context.interrupts.unless_caught(revival.plan(&info, &context)).await??;
                planned.ensure_room(&state.receipts, &context)?;
                Expected::Ok((planned, swarm_state(&info)))
            };
            let (mut planned, place) = plan().await?;
            // Only a running dockerd shows its flags. One that would return to a swarm is not started just to ask.
            let asks_engine = context.system.engine_pid().is_none()
                && restore.data_root.is_none()
                && !place.join(node_key::PATH).exists();
            planned.notes.extend(asks_engine.then(|| ASKS_ENGINE.to_owned()));
            planned.notes.extend(origin.unconfirmed.then(|| UNCONFIRMED.to_owned()));
            let title = format!(
                "Restore the swarm as {} saved it at {}",
                origin.host,
                origin.taken.strftime("%Y-%m-%d %H:%M UTC")
            );
            let assessment = show(&title, &planned, &context, console).await?;
            if restore.dry_run {
                console.say(MessageKind::Plain, "Nothing was changed.");
                return Ok(ExitCode::Healthy);
            }
            let level = Level::Destructive;
            let permission = Permission { yes: restore.yes, level: Some(level), confirm: &restore.confirm };
            let terms = Terms { cluster: None, ..Terms::new(permission, level, COMMAND, &context) };
            let hint = format!("--yes --confirm {COMMAND}={} confirms it", context.here);
            let mut clearance = agree(assessment, &terms, &hint, &context, console).await?;
            if asks_engine {
                start_engine(&context).await?;
                (planned, _) = plan().await?; clearance = clearance.renew(super::assess(&planned, &context).await?)?;
            }

            revival.prepare(&key_file)?;
            let stopped = moved.map(|moved| moved.containers).unwrap_or_default(); let receipt = apply((COMMAND, &title), &clearance.admit(planned)?, stopped, &state, &context, console).await?;
            console.say(MessageKind::Good, &format!("Restored. {verified}"));
            console.say(
                MessageKind::Plain,
                &format!("The previous state of this host is in {}.", receipt.directory.display()),
            );
            if let Some(outage) = workload::outage(&context).await {
                console.say(MessageKind::Plain, &format!("For now, {outage}."));
            }
            show_aftermath(&receipt.record()?, &state.receipts, &context, console).await;
            Ok(ExitCode::Healthy)
        })
        .await
    })
}

/// The key file as it is without autolock. If that takes the unlock key, the context keeps it.
async fn unlock(
    key_file: Vec<u8>,
    restore: &Restore,
    context: &mut FixContext<'_>,
    console: &Console,
) -> Expected<Vec<u8>> {
    if !node_key::is_locked(&key_file) {
        return Ok(key_file);
    }
    let refused = |why: &str| ExpectedError::refused(format!("nothing was changed: {why}"));
    if node_key::is_fips(&key_file) {
        return Err(refused(
            "a backup with autolock from a swarm in FIPS mode cannot be restored",
        ));
    }
    let key = if let Some(Secret(key)) = context.key.take() {
        Some(key)
    } else if restore.key_stdin {
        io::stdin().lines().next().and_then(Result::ok)
    } else if io::stdin().is_terminal() {
        context
            .interrupts
            .unless_caught(console.secret("Unlock key:"))
            .await?
    } else {
        None
    };
    let key = key.ok_or_else(|| {
        refused("the backup needs its unlock key; --key-stdin reads it from standard input")
    })?;
    let open = node_key::unlocked(&key_file, &key)
        .ok_or_else(|| refused("this is not the unlock key from the time of the backup"))?;
    context.key = Some(Secret(key));
    Ok(open.into())
}
