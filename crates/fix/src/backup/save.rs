//! `backup`: packs the swarm state of this manager, and reads the archive back before giving it its name.

use super::archive::{self, Origin, Unpacked};
use super::{
    agree, apply, engine_info, forecast, freshness, is_unwritable, on_this_host,
    recover_interrupted, show_plan,
};
use crate::api::{items, swarm_state, text};
use crate::context::FixContext;
use crate::decision::{Approved, ConsentTerms, Permission, Purpose};
use crate::error::{Expected, FixError, Result};
use crate::journal;
use crate::lock::StateLock;
use crate::ops::{PlannedOperations, STATE_COPY_DIR};
use crate::raft::{Log, SavedManager, damaged, node_key};
use futures_util::future::LocalBoxFuture;
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, BufWriter, Seek as _};
use std::path::{Path, PathBuf};
use std::time::Duration;
use swarm_facts::swarm::RaftLog;
use swarm_forecast::LossKind;
use swarm_model::phrase::join_names;
use swarm_options::{Backup, Level};
use swarm_os::sha256;
use swarm_terminal::error::ExpectedError;
use swarm_terminal::exit::ExitCode;
use swarm_terminal::{Console, MessageKind};
use tempfile::NamedTempFile;

/// The command, as receipts and `--confirm` name it.
const COMMAND: &str = "backup";
const STOP_TITLE: &str = "Copy the swarm state while dockerd is stopped";
/// How often the swarm state is read before it counts as damaged.
const TRIES: u32 = 6;
const RETRY_INTERVAL: Duration = Duration::from_millis(400);

/// Saves the swarm state of this manager.
///
/// # Errors
/// If this node is not a manager, its state is damaged, or the file exists and may not be replaced.
pub fn save<'a>(
    backup: &'a Backup,
    console: &'a Console,
) -> LocalBoxFuture<'a, Expected<ExitCode>> {
    Box::pin(async move {
        on_this_host(&backup.source, async |context| {
            let path = target_path(backup, &context)?;
            let lock = StateLock::lock(&backup.receipts.state_dir)?;
            recover_interrupted(&lock, &context, console).await?;

            let saved = save_to(&path, backup, &lock, &context, console).await;
            if let Err(error) = remove_copies(&lock, &context) {
                console.say(
                    MessageKind::Bad,
                    &format!("A copy of the swarm's keys is left behind: {error}"),
                );
            }
            saved
        })
        .await
    })
}

fn target_path(backup: &Backup, context: &FixContext<'_>) -> Expected<PathBuf> {
    let time = context.system.now().strftime("%Y%m%dT%H%M%SZ");
    let path = backup
        .file
        .clone()
        .unwrap_or_else(|| format!("swarm-backup-{}-{time}.tar.zst", context.here).into());

    match fs::symlink_metadata(&path) {
        Ok(old) if !old.is_file() => Err(ExpectedError::usage(format!(
            "{} is not a regular file",
            path.display()
        ))),
        Ok(_) if !backup.force => Err(ExpectedError::usage(format!(
            "{} exists; --force overwrites it",
            path.display()
        ))),
        _ => Ok(path),
    }
}

/// Confirms that the state is up to date, packs it (from a copy, with `--stop`), verifies the archive, and moves it to `path`.
async fn save_to(
    path: &Path,
    backup: &Backup,
    lock: &StateLock,
    context: &FixContext<'_>,
    console: &Console,
) -> Expected<ExitCode> {
    let info = engine_info(&backup.source, backup.data_root.as_deref(), context).await?;
    let live_state = swarm_state(&info);
    if !live_state.join("raft").is_dir() {
        return Err(ExpectedError::usage(format!(
            "{} has no raft log; run the backup on a manager, with --data-root if dockerd is down and uses another folder",
            live_state.display()
        )));
    }

    let node_id = read_node_id(&live_state, context).await?;
    let has_autolock = context
        .system
        .read(&live_state.join(node_key::PATH))?
        .is_some_and(|key| node_key::is_locked(&key));

    let mut stop_plan = None;
    let is_engine_running = context.system.engine_pid().is_some();
    if backup.stop && is_engine_running {
        stop_plan = Some(plan_and_confirm_stop(backup, &info, lock, context, console).await?);
    }
    let freshness_error = check_freshness(path, &live_state, &info, context).await?;
    let is_up_to_date = freshness_error.is_none();

    // The unlock key is requested from the swarm, which is known to answer only if it has just confirmed the state.
    let unlock_key = if has_autolock && is_up_to_date {
        fetch_unlock_key(&info, context).await
    } else {
        None
    };
    let from = match stop_plan {
        Some(planned) => copy_while_stopped(&planned, lock, context, console).await?,
        None => live_state.clone(),
    };

    let origin = Origin {
        taken: context.system.now(),
        host: context.here.to_string(),
        engine: text(&info["ServerVersion"]).to_owned(),
        unconfirmed: !is_up_to_date,
    };
    let draft = Draft {
        from,
        path,
        scratch: &backup.receipts.state_dir,
        node_id,
        origin,
        unlock_key,
    };
    let (file, log_end) = retry_until_intact(&live_state, context, || draft.write()).await?;
    let may_replace = backup.force && is_up_to_date;
    publish(file, path, may_replace).map_err(|error| ExpectedError::file("write", path, &error))?;

    let exit = report_saved(path, &live_state, log_end, freshness_error, console);
    let advice = if has_autolock {
        "A restore needs today's unlock key, so store that key in another place."
    } else {
        "Anyone who has the file can read them, so keep it safe on another host."
    };
    console.say(
        MessageKind::Plain,
        &format!("The backup holds the keys and secrets of the swarm. {advice}"),
    );
    let services = if is_up_to_date {
        context.get("/services").await.ok()
    } else {
        None
    };
    console.say(
        MessageKind::Plain,
        &describe_left_out(&services.unwrap_or_default()),
    );
    Ok(exit)
}

/// Names the volumes of these services, whose data is on the nodes and in no backup of the swarm.
fn describe_left_out(services: &serde_json::Value) -> String {
    let mounts = items(services)
        .flat_map(|it| items(&it["Spec"]["TaskTemplate"]["ContainerSpec"]["Mounts"]));
    let volumes = mounts.filter(|mount| mount["Type"] == "volume");
    let names = BTreeSet::from_iter(volumes.filter_map(|mount| mount["Source"].as_str()));
    if names.is_empty() {
        return "It has no images, and no data of volumes or folders.".into();
    }
    format!(
        "It has no images, and no data of volumes or folders. Back up {} separately.",
        join_names(&Vec::from_iter(names))
    )
}

async fn read_node_id(live_state: &Path, context: &FixContext<'_>) -> Expected<String> {
    let log = retry_until_intact(live_state, context, || Ok(Log::read(live_state))).await?;
    Ok(log.owner.node_id)
}

/// Returns the reason if the state may be out of date. Such a state must not replace an older backup at `path`.
async fn check_freshness(
    path: &Path,
    live_state: &Path,
    info: &serde_json::Value,
    context: &FixContext<'_>,
) -> Expected<Option<FixError>> {
    let confirmation = freshness::confirm(live_state, info, context);
    match context.interrupts.unless_interrupted(confirmation).await? {
        Ok(()) => Ok(None),
        Err(why) if path.exists() => Err(ExpectedError::refused(format!(
            "{} was not replaced: the state in {} may be out of date, because {why}; back up another manager, or name a new file",
            path.display(),
            live_state.display()
        ))),
        Err(why) => Ok(Some(why)),
    }
}

/// Stops dockerd, copies the swarm state and starts dockerd again. Returns the folder of the copy.
async fn copy_while_stopped(
    planned: &Approved<PlannedOperations>,
    lock: &StateLock,
    context: &FixContext<'_>,
    console: &Console,
) -> Expected<PathBuf> {
    let stopped_containers = Vec::new();
    let receipt = apply(
        COMMAND,
        STOP_TITLE,
        planned,
        stopped_containers,
        lock,
        context,
        console,
    )
    .await?;
    Ok(receipt.directory.join(STATE_COPY_DIR))
}

fn report_saved(
    path: &Path,
    live_state: &Path,
    log_end: RaftLog,
    freshness_error: Option<FixError>,
    console: &Console,
) -> ExitCode {
    let (exit, kind, verdict) = match freshness_error {
        None => (
            ExitCode::Healthy,
            MessageKind::Good,
            format!("It has every change up to raft entry {}.", log_end.index),
        ),
        Some(why) => (
            ExitCode::Unknown,
            MessageKind::Bad,
            format!(
                "The state in {} may be out of date, because {why}.",
                live_state.display()
            ),
        ),
    };
    console.say(
        kind,
        &format!("Saved {} and read it back. {verdict}", path.display()),
    );
    exit
}

/// Plans the stop that `--stop` asks for, and gets the consent to it.
async fn plan_and_confirm_stop(
    backup: &Backup,
    info: &serde_json::Value,
    lock: &StateLock,
    context: &FixContext<'_>,
    console: &Console,
) -> Result<Approved<PlannedOperations>> {
    let planned = PlannedOperations::state_copy(info, context)?;
    planned.ensure_room(&lock.receipts, context)?;
    let assessment = forecast(&planned, context).await?.assess(&Purpose::Stop);
    show_plan(STOP_TITLE, &assessment, &planned, console);

    // A backup also works without a stop, so a stop that is certain to cost the quorum is refused.
    if let Some(quorum_loss) = assessment
        .forecast()
        .losses
        .iter()
        .find(|loss| loss.kind == LossKind::QuorumGap && !loss.is_unknown)
    {
        return Err(FixError::Refused(format!(
            "the swarm would lose its quorum: {}",
            quorum_loss.summary
        )));
    }

    let permission = Permission {
        yes: backup.yes,
        level: Some(Level::Disruptive),
        confirm: &backup.confirm,
    };
    let terms = ConsentTerms {
        is_asked_for: true,
        // A recurring job must not accept the losses of tomorrow.
        is_ambiguous: true,
        ..ConsentTerms::new(permission, COMMAND, context)
    };
    agree(assessment, &terms, "--yes confirms it", context, console)
        .await?
        .admit(planned)
}

/// Fetches the unlock key, to prove that it opens the backup. `None` in FIPS mode, whose cipher we cannot read.
async fn fetch_unlock_key(info: &serde_json::Value, context: &FixContext<'_>) -> Option<String> {
    let key_file = context
        .system
        .read(&swarm_state(info).join(node_key::PATH))
        .ok()??;
    if node_key::is_fips(&key_file) {
        return None;
    }
    context.get("/swarm/unlockkey").await.ok()?["UnlockKey"]
        .as_str()
        .map(str::to_owned)
}

/// Repeats `read` while its inner result is an error, because files that the engine is writing look damaged for a moment.
/// An outer error is final.
async fn retry_until_intact<T>(
    state: &Path,
    context: &FixContext<'_>,
    read: impl Fn() -> Expected<io::Result<T>>,
) -> Expected<T> {
    let mut tries = 1;
    loop {
        let result = read()?;
        context.ensure_not_interrupted().await?;
        match result {
            Ok(value) => return Ok(value),
            Err(_) if tries < TRIES => tries += 1,
            Err(error) => {
                return Err(ExpectedError::refused(format!(
                    "no backup was written, because the state in {} could not be restored ({error}); back up another manager",
                    state.display()
                )));
            }
        }
        context.pause(RETRY_INTERVAL).await?;
    }
}

/// A backup that does not have its name yet.
struct Draft<'a> {
    /// The swarm state to pack.
    from: PathBuf,
    path: &'a Path,
    /// The folder in which the archive is unpacked to verify it.
    scratch: &'a Path,
    node_id: String,
    origin: Origin,
    unlock_key: Option<String>,
}

impl Draft<'_> {
    /// Writes the archive beside its path and reads it back. The inner error is about the swarm state, the outer one about a disk.
    fn write(&self) -> Expected<io::Result<(NamedTempFile, RaftLog)>> {
        let unwritable = |error| ExpectedError::file("write", self.path, &error);
        let mut file = self.create().map_err(unwritable)?;
        match archive::pack(&self.from, &self.origin, BufWriter::new(file.as_file())) {
            Err(error) if is_unwritable(&error) => return Err(unwritable(error)),
            Err(error) => return Ok(Err(error)),
            Ok(()) => {}
        }
        file.as_file().sync_all().map_err(unwritable)?;
        file.rewind().map_err(unwritable)?;

        match self.read_back(file.as_file()) {
            Err(error) if is_unwritable(&error) => Err(ExpectedError::file(
                "verify the backup in",
                self.scratch,
                &error,
            )),
            Err(error) => Ok(Err(error)),
            Ok(log_end) => Ok(Ok((file, log_end))),
        }
    }

    /// Creates the temporary file.
    ///
    /// Its name depends only on the host, the node and the state directory, which this run has locked. So no concurrent run
    /// uses the same name, and a file that already has it was left by a killed run and can be removed.
    fn create(&self) -> io::Result<NamedTempFile> {
        let lock_identity = format!(
            "{} {} {}",
            self.origin.host,
            self.node_id,
            self.scratch.canonicalize()?.display()
        );
        let name = format!(
            ".swarm-backup-{:.16}.partial",
            sha256::of(lock_identity.as_bytes())
        );
        let _ = fs::remove_file(parent_folder(self.path).join(&name));
        tempfile::Builder::new()
            .prefix(&name)
            .rand_bytes(0)
            .tempfile_in(parent_folder(self.path))
    }

    /// Opens the archive as a restore would.
    fn read_back(&self, file: &File) -> io::Result<RaftLog> {
        let unpacked = Unpacked::read(file, self.scratch)?;
        let mut key_file = node_key::read(&unpacked.state())?;
        if node_key::is_locked(&key_file) {
            // Without the unlock key, the checksums are all that can be verified.
            let Some(key) = &self.unlock_key else {
                return Ok(unpacked.manifest.raft);
            };
            let decrypted = node_key::decrypt(&key_file, key);
            key_file = decrypted
                .ok_or_else(|| damaged("the unlock key of the swarm does not open swarm-node.key"))?
                .into();
        }
        Ok(SavedManager::read(&unpacked.state(), &key_file)?.log.end())
    }
}

fn parent_folder(path: &Path) -> &Path {
    path.parent()
        .filter(|parent| !parent.as_os_str().is_empty())
        .unwrap_or(Path::new("."))
}

/// Gives the temporary file its final name, and flushes that name to disk.
fn publish(file: NamedTempFile, path: &Path, may_replace: bool) -> io::Result<()> {
    if may_replace {
        file.persist(path)?;
    } else {
        file.persist_noclobber(path)?;
    }
    File::open(parent_folder(path))?.sync_all()
}

/// Removes the copies that `--stop` made beside its receipts, also those of earlier runs.
fn remove_copies(lock: &StateLock, context: &FixContext<'_>) -> Result<()> {
    for (id, record) in journal::records(&lock.receipts, context.system)? {
        let is_of_backup = record.is_ok_and(|record| record.begun.check == COMMAND);
        if !is_of_backup {
            continue;
        }

        let copy = lock.receipts.join(id).join(STATE_COPY_DIR);
        // A copy that was cut off still has the extension `partial`.
        for folder in [copy.with_extension("partial"), copy] {
            if folder.exists() {
                fs::remove_dir_all(&folder).map_err(FixError::io("remove", &folder))?;
            }
        }
    }
    Ok(())
}
