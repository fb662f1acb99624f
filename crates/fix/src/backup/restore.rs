//! `restore`: unpacks a backup, and makes this host the only manager of the swarm in it.

use super::archive::Unpacked;
use super::{
    agree, apply, engine_info, forecast, is_unwritable, on_this_host, recover_interrupted,
    show_plan,
};
use crate::after_new_cluster::show_way_back;
use crate::api::swarm_state;
use crate::context::FixContext;
use crate::decision::{Approval, Assessment, ConsentTerms, Purpose};
use crate::error::Expected;
use crate::journal::Receipt;
use crate::lock::StateLock;
use crate::ops::{PlannedOperations, RestorePlanner, start_engine};
use crate::permission::Permission;
use crate::raft::{SavedManager, node_key};
use crate::show;
use crate::workload;
use futures_util::future::LocalBoxFuture;
use std::fs::File;
use std::io::{self, IsTerminal as _};
use std::path::PathBuf;
use swarm_collect::Secret;
use swarm_options::{Level, Restore};
use swarm_terminal::error::ExpectedError;
use swarm_terminal::exit::ExitCode;
use swarm_terminal::{Console, MessageKind};

/// The command, as receipts and `--confirm` name it.
const COMMAND: &str = "restore";
const STARTS_ENGINE_NOTE: &str =
    "dockerd is down. It is started first, and the backup goes into the data root that it reports.";
const UNCONFIRMED_NOTE: &str =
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

/// The state that a move to a new address passes to its last step, the restore.
pub(super) struct Move {
    /// The unlock key, if the swarm uses autolock.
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
        on_this_host(&restore.source, async |context| {
            restore_here(moved, restore, context, console).await
        })
        .await
    })
}

/// Verifies the backup, shows the plan, gets consent, and applies the plan. `moved` is set if the restore ends a move to a new address.
async fn restore_here(
    moved: Option<Move>,
    restore: &Restore,
    mut context: FixContext<'_>,
    console: &Console,
) -> Expected<ExitCode> {
    context.lost_addresses = restore.lost.clone();
    context.advertise_addr = restore.advertise_addr.clone();
    context.key = moved.as_ref().and_then(|moved| moved.key.clone());

    let scratch = &restore.receipts.state_dir;
    let lock = StateLock::lock(scratch)?;
    let unreadable = |error| describe_read_error(&error, restore);
    let file = File::open(&restore.file).map_err(unreadable)?;
    let backup = Unpacked::read(file, scratch).map_err(unreadable)?;
    if !restore.dry_run {
        recover_interrupted(&lock, &context, console).await?;
    }

    let saved_state = backup.state();
    let key_file = node_key::read(&saved_state).map_err(unreadable)?;
    let key_file = unlock(key_file, restore, &mut context, console).await?;
    let saved = SavedManager::read(&saved_state, &key_file).map_err(unreadable)?;
    show_contents(&saved, restore, console);
    let verification_note = describe_verification(&saved);

    let planner = RestorePlanner::new(saved_state, saved, &context)?;
    let (mut planned, replaced_state) = plan_restore(&planner, restore, &lock, &context).await?;
    // If a flag of dockerd sets the data root, only the running engine reports it, so a stopped engine is started first.
    // That is needless if `--data-root` names the folder. It is not done if the host has a node key, because the engine
    // would then return to its old swarm.
    let is_engine_stopped = context.system.engine_pid().is_none();
    let starts_engine_first = is_engine_stopped
        && restore.data_root.is_none()
        && !replaced_state.join(node_key::PATH).exists();
    if starts_engine_first {
        planned.notes.push(STARTS_ENGINE_NOTE.to_owned());
    }
    let origin = &backup.manifest.origin;
    if origin.unconfirmed {
        planned.notes.push(UNCONFIRMED_NOTE.to_owned());
    }

    let title = format!(
        "Restore the swarm as {} saved it at {}",
        origin.host,
        origin.taken.strftime("%Y-%m-%d %H:%M UTC")
    );
    let assessment = forecast(&planned, &context)
        .await?
        .assess(&Purpose::Restore);
    show_plan(&title, &assessment, &planned, console);
    if restore.dry_run {
        console.say(MessageKind::Plain, "Nothing was changed.");
        return Ok(ExitCode::Healthy);
    }

    let mut clearance = get_consent(assessment, restore, &context, console).await?;
    if starts_engine_first {
        // The running engine may report another data root, so plan again.
        start_engine(&context).await?;
        (planned, _) = plan_restore(&planner, restore, &lock, &context).await?;
        clearance = match clearance.renew(forecast(&planned, &context).await?) {
            Ok(renewed) => renewed,
            Err(why) => {
                show::outdated(console, &why);
                let later = forecast(&planned, &context)
                    .await?
                    .assess(&Purpose::Restore);
                show_plan(&title, &later, &planned, console);
                get_consent(later, restore, &context, console).await?
            }
        };
    }

    planner.prepare(&key_file)?;
    let stopped_containers = moved.map(|moved| moved.containers).unwrap_or_default();
    let cleared = clearance.admit(planned)?;
    let receipt = apply(
        COMMAND,
        &title,
        &cleared,
        stopped_containers,
        &lock,
        &context,
        console,
    )
    .await?;

    console.say(MessageKind::Good, &format!("Restored. {verification_note}"));
    show_next_steps(&receipt, &lock, &context, console).await?;
    Ok(ExitCode::Healthy)
}

fn describe_read_error(error: &io::Error, restore: &Restore) -> ExpectedError {
    if is_unwritable(error) {
        ExpectedError::file("unpack the backup in", &restore.receipts.state_dir, error)
    } else {
        ExpectedError::file("read the backup", &restore.file, error)
    }
}

fn show_contents(saved: &SavedManager, restore: &Restore, console: &Console) {
    let contents = match &saved.store {
        Some(store) => format!(" It holds {}.", store.summary()),
        None => String::new(),
    };
    console.say(
        MessageKind::Good,
        &format!("{} is complete.{contents}", restore.file.display()),
    );
}

fn describe_verification(saved: &SavedManager) -> &'static str {
    let are_objects_readable = saved.store.is_some();
    if are_objects_readable {
        "The cluster ID, the root CA and all objects match the backup."
    } else {
        "The cluster ID matches the backup. In FIPS mode the objects cannot be compared."
    }
}

/// Returns the plan, and the folder of the swarm state that it replaces.
async fn plan_restore(
    planner: &RestorePlanner,
    restore: &Restore,
    lock: &StateLock,
    context: &FixContext<'_>,
) -> Expected<(PlannedOperations, PathBuf)> {
    let info = engine_info(&restore.source, restore.data_root.as_deref(), context).await?;
    let planned = context
        .interrupts
        .unless_interrupted(planner.plan(&info, context))
        .await??;
    planned.ensure_room(&lock.receipts, context)?;
    Ok((planned, swarm_state(&info)))
}

async fn get_consent(
    assessment: Assessment,
    restore: &Restore,
    context: &FixContext<'_>,
    console: &Console,
) -> Expected<Approval> {
    let permission = Permission {
        yes: restore.yes,
        level: Some(Level::Destructive),
        confirm: &restore.confirm,
    };
    // `--confirm` has to name this host. The ID of a cluster is not accepted in its place.
    let terms = ConsentTerms {
        cluster: None,
        ..ConsentTerms::new(permission, COMMAND, context)
    };
    let hint = format!("--yes --confirm {COMMAND}={} confirms it", context.here);
    Ok(agree(assessment, &terms, &hint, context, console).await?)
}

async fn show_next_steps(
    receipt: &Receipt<'_>,
    lock: &StateLock,
    context: &FixContext<'_>,
    console: &Console,
) -> Expected<()> {
    console.say(
        MessageKind::Plain,
        &format!(
            "The previous state of this host is in {}.",
            receipt.directory.display()
        ),
    );
    if let Some(outage) = workload::outage(context).await {
        console.say(MessageKind::Plain, &format!("For now, {outage}."));
    }
    show_way_back(&receipt.record()?, &lock.receipts, context, console).await;
    Ok(())
}

/// Decrypts the key file if autolock has encrypted it. The unlock key is then kept in the context.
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

    // The context already has the key if this restore ends a move.
    let key = if let Some(Secret(key)) = context.key.take() {
        Some(key)
    } else if restore.key_stdin {
        io::stdin().lines().next().and_then(Result::ok)
    } else if io::stdin().is_terminal() {
        context
            .interrupts
            .unless_interrupted(console.secret("Unlock key:"))
            .await?
    } else {
        None
    };
    let key = key.ok_or_else(|| {
        refused("the backup needs its unlock key; --key-stdin reads it from standard input")
    })?;

    let decrypted = node_key::decrypt(&key_file, &key)
        .ok_or_else(|| refused("this is not the unlock key from the time of the backup"))?;
    context.key = Some(Secret(key));
    Ok(decrypted.into())
}
