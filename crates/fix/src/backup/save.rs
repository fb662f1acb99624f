//! `backup`.

use super::archive::{self, Origin, Unpacked};
use super::{Expected, agree, apply, freshness, info, is_unwritable, on_this_host, recover, show};
use crate::Level;
use crate::decision::{Cleared, Permission, Terms};
use crate::error::{FixError, Result};
use crate::lock::State;
use crate::ops::{COPY, Planned, swarm_state};
use crate::raft::{Log, SavedManager, damaged, node_key};
use crate::{FixContext, journal};
use futures_util::future::LocalBoxFuture;
use std::fs::{self, File};
use std::io::{self, BufWriter, Seek as _};
use std::path::{Path, PathBuf};
use std::time::Duration;
use swarm_checks::forecast::LossKind;
use swarm_facts::swarm::RaftLog;
use swarm_options::Backup;
use swarm_os::sha256;
use swarm_terminal::error::ExpectedError;
use swarm_terminal::exit::ExitCode;
use swarm_terminal::{Console, MessageKind};
use tempfile::NamedTempFile;

/// The command, as receipts name it.
const COMMAND: &str = "backup";
const STOP_TITLE: &str = "Copy the swarm state while dockerd is stopped";
/// How often the state is read before it counts as damaged, and the pause in between.
const TRIES: u32 = 6;
const RETRY_INTERVAL: Duration = Duration::from_millis(400);

/// Saves the swarm state of this manager.
///
/// # Errors
/// If this is no manager, its state is damaged, or the file exists and may not be replaced.
pub fn save<'a>(
    backup: &'a Backup,
    console: &'a Console,
) -> LocalBoxFuture<'a, Expected<ExitCode>> {
    Box::pin(async move {
        on_this_host(&backup.source, async |context| {
            let path = target(backup, &context)?;
            let state = State::lock(&backup.receipts.state_dir)?;
            recover(&state, &context, console).await?;
            let saved = save_to(&path, backup, &state, &context, console).await;
            if let Err(error) = remove_copies(&state, &context) {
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

fn target(backup: &Backup, context: &FixContext<'_>) -> Expected<PathBuf> {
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

async fn save_to(
    path: &Path,
    backup: &Backup,
    state: &State,
    context: &FixContext<'_>,
    console: &Console,
) -> Expected<ExitCode> {
    let info = info(&backup.source, backup.data_root.as_deref(), context).await?;
    let live = swarm_state(&info);
    if !live.join("raft").is_dir() {
        return Err(ExpectedError::usage(format!(
            "{} has no raft log; run the backup on a manager, with --data-root if dockerd is down and uses another folder",
            live.display()
        )));
    }
    let node_id = until_sound(&live, context, || Ok(Log::read(&live)))
        .await?
        .owner
        .node_id;
    let is_locked = context
        .system
        .read(&live.join(node_key::PATH))?
        .is_some_and(|key| node_key::is_locked(&key));
    let mut stop = None;
    if backup.stop && context.system.engine_pid().is_some() {
        stop = Some(clear_stop(backup, &info, state, context, console).await?);
    }
    let doubt = context
        .interrupts
        .unless_caught(freshness::confirm(&live, &info, context))
        .await?
        .err();
    if let Some(why) = doubt.as_ref()
        && path.exists()
    {
        return Err(ExpectedError::refused(format!(
            "{} was not replaced: the state in {} may be out of date, because {why}; back up another manager, or name a new file",
            path.display(),
            live.display()
        )));
    }
    let unlock_key = if is_locked && doubt.is_none() {
        unlock_key(&info, context).await
    } else {
        None
    };
    let from = match stop {
        Some(planned) => apply(
            (COMMAND, STOP_TITLE),
            &planned,
            Vec::new(),
            state,
            context,
            console,
        )
        .await?
        .directory
        .join(COPY),
        None => live.clone(),
    };
    let origin = Origin {
        taken: context.system.now(),
        host: context.here.to_string(),
        engine: info["ServerVersion"]
            .as_str()
            .unwrap_or_default()
            .to_owned(),
        unconfirmed: doubt.is_some(),
    };
    let draft = Draft {
        from,
        path,
        scratch: &backup.receipts.state_dir,
        node_id,
        origin,
        unlock_key,
    };
    let (file, end) = until_sound(&live, context, || draft.write()).await?;
    publish(file, path, backup.force && doubt.is_none())
        .map_err(|error| ExpectedError::file("write", path, &error))?;

    let (exit, kind, verdict) = match doubt {
        None => (
            ExitCode::Healthy,
            MessageKind::Good,
            format!("It has every change up to raft entry {}.", end.index),
        ),
        Some(why) => (
            ExitCode::Unknown,
            MessageKind::Bad,
            format!(
                "The state in {} may be out of date, because {why}.",
                live.display()
            ),
        ),
    };
    console.say(
        kind,
        &format!("Saved {} and read it back. {verdict}", path.display()),
    );
    let advice = if is_locked {
        "A restore needs today's unlock key, so store that key in another place."
    } else {
        "Anyone who has the file can read them, so keep it safe on another host."
    };
    console.say(
        MessageKind::Plain,
        &format!("The backup holds the keys and secrets of the swarm. {advice}"),
    );
    Ok(exit)
}

/// Plans the stop that `--stop` asks for, and gets the consent to it.
async fn clear_stop(
    backup: &Backup,
    info: &serde_json::Value,
    state: &State,
    context: &FixContext<'_>,
    console: &Console,
) -> Result<Cleared<Planned>> {
    let planned = Planned::state_copy(info, context)?;
    planned.ensure_room(&state.receipts, context)?;
    let assessment = show(STOP_TITLE, &planned, context, console).await?;

    // A backup is never worth the quorum, since it also works without a stop.
    if let Some(gap) = assessment
        .forecast()
        .losses
        .iter()
        .find(|loss| loss.kind == LossKind::QuorumGap && !loss.is_unknown)
    {
        return Err(FixError::Refused(format!(
            "the swarm would lose its quorum: {}",
            gap.summary
        )));
    }

    // The user has chosen this stop, and not the doctor. So `--yes` accepts its cost, as `--confirm` does elsewhere.
    let confirm = &[format!("{COMMAND}={}", context.here)];
    let permission = Permission {
        yes: backup.yes,
        level: Some(Level::Destructive),
        confirm,
    };
    let terms = Terms::new(permission, Level::Disruptive, COMMAND, context);
    agree(assessment, &terms, "--yes confirms it", context, console)
        .await?
        .admit(planned)
}

/// The present unlock key, to prove that it opens the backup. In FIPS mode it would not, because of the cipher.
async fn unlock_key(info: &serde_json::Value, context: &FixContext<'_>) -> Option<String> {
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

/// Repeats `read` while its inner result is an error: files that the engine is writing look damaged for a moment.
async fn until_sound<T>(
    state: &Path,
    context: &FixContext<'_>,
    read: impl Fn() -> Expected<io::Result<T>>,
) -> Expected<T> {
    let mut tries = 1;
    loop {
        let result = read()?;
        context.ensure_not_interrupted().await?;
        match result {
            Ok(sound) => return Ok(sound),
            Err(_) if tries < TRIES => tries += 1,
            Err(error) => {
                return Err(ExpectedError::refused(format!(
                    "no backup was written, because the state in {} could not be restored ({error}); back up another manager",
                    state.display()
                )));
            }
        }
        context
            .interrupts
            .unless_caught(context.system.sleep(RETRY_INTERVAL))
            .await?;
    }
}

/// A backup that does not have its name yet.
struct Draft<'a> {
    from: PathBuf,
    path: &'a Path,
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
            Ok(()) => file
                .as_file()
                .sync_all()
                .and_then(|()| file.rewind())
                .map_err(unwritable)?,
        }
        match self.read_back(file.as_file()) {
            Err(error) if is_unwritable(&error) => Err(ExpectedError::file(
                "verify the backup in",
                self.scratch,
                &error,
            )),
            end => Ok(end.map(|end| (file, end))),
        }
    }

    /// The name belongs to the lock that this run holds. So no other run uses it, and the next one removes what a killed one left.
    fn create(&self) -> io::Result<NamedTempFile> {
        let lock = format!(
            "{} {} {}",
            self.origin.host,
            self.node_id,
            self.scratch.canonicalize()?.display()
        );
        let name = format!(".swarm-backup-{:.16}.partial", sha256::of(lock.as_bytes()));
        drop(fs::remove_file(folder(self.path).join(&name)));
        tempfile::Builder::new()
            .prefix(&name)
            .rand_bytes(0)
            .tempfile_in(folder(self.path))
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
            let open = node_key::unlocked(&key_file, key);
            key_file = open
                .ok_or_else(|| damaged("the unlock key of the swarm does not open swarm-node.key"))?
                .into();
        }
        Ok(SavedManager::read(&unpacked.state(), &key_file)?.log.end())
    }
}

fn folder(path: &Path) -> &Path {
    path.parent()
        .filter(|parent| !parent.as_os_str().is_empty())
        .unwrap_or(Path::new("."))
}

fn publish(file: NamedTempFile, path: &Path, may_replace: bool) -> io::Result<()> {
    if may_replace {
        file.persist(path)
    } else {
        file.persist_noclobber(path)
    }?;
    File::open(folder(path))?.sync_all()
}

/// Removes the copies that `--stop` made beside its receipts, also those of earlier runs.
fn remove_copies(state: &State, context: &FixContext<'_>) -> Result<()> {
    for (id, record) in journal::records(&state.receipts, context.system)? {
        if !record.is_ok_and(|record| record.begun.check == COMMAND) {
            continue;
        }
        let copy = state.receipts.join(id).join(COPY);
        for folder in [copy.with_extension("partial"), copy]
            .iter()
            .filter(|folder| folder.exists())
        {
            fs::remove_dir_all(folder).map_err(FixError::io("remove", folder))?;
        }
    }
    Ok(())
}
