//! `restore`.

use super::archive::Unpacked;
use super::{Expected, agree, apply, info, node_key, on_this_host, recover, show};
use crate::cli::Restore;
use crate::error::ExpectedError;
use crate::exit::ExitCode;
use crate::fix::Level;
use crate::fix::consent::Permission;
use crate::fix::lock::State;
use crate::fix::ops::{Planned, rejoining};
use crate::terminal::{Console, MessageKind};
use std::fs::{self, File};
use std::io::{BufReader, IsTerminal as _};
use std::path::Path;

/// The command, as receipts and `--confirm` name it.
const COMMAND: &str = "restore";

/// Re-creates a swarm on this host from a backup.
///
/// # Errors
/// If the file is damaged, a manager of the old swarm may run, or it is not confirmed.
pub async fn restore(restore: &Restore, console: &Console) -> Expected<ExitCode> {
    on_this_host(&restore.source, async |mut context| {
        let state = State::lock(&restore.receipts.state_dir)?;
        let scratch = restore.receipts.state_dir.join("unpacked");
        let backup = File::open(&restore.file)
            .and_then(|file| Unpacked::of(BufReader::new(file), scratch))
            .map_err(|error| ExpectedError::file("read the backup", &restore.file, &error))?;
        if !restore.dry_run {
            recover(&state, &context, console).await?;
        }
        let (from, about) = (backup.state(), &backup.manifest);
        let taken = about.taken.strftime("%Y-%m-%d %H:%M UTC");
        let title = format!("Restore the swarm as {} saved it at {taken}", about.host);
        console.say(MessageKind::Good, &format!("{} is complete.", restore.file.display()));
        (context.lost, context.advertise) = (restore.lost.clone(), restore.advertise_addr.clone());
        let autolock = unlock(&from, restore, console).await?;
        let planned = Planned::restore(&from, autolock, &info(&context).await, &context).await?;
        show(&title, &planned, console);
        if restore.dry_run {
            console.say(MessageKind::Plain, "Nothing was changed.");
            return Ok(ExitCode::Healthy);
        }
        let level = Level::Destructive;
        let permission = Permission { yes: restore.yes, level: Some(level), confirm: &restore.confirm };
        let consent = permission.consent(level, COMMAND, &context.here, None, "");
        let hint = format!("--yes --confirm {COMMAND}={} confirms it", context.here);
        agree(consent, &hint, &context, console).await?;
        let receipt = apply((COMMAND, &title), planned, &state, &context, console).await?;
        console.say(
            MessageKind::Good,
            &format!("Restored. The state that it replaced is in {}.", receipt.display()),
        );
        console.lines(&rejoining(&from, &context).await?);
        Ok(ExitCode::Healthy)
    })
    .await
}

/// Decrypts the key of the manager in the unpacked state, where autolock was on; whether it was.
async fn unlock(state: &Path, restore: &Restore, console: &Console) -> Expected<bool> {
    let path = state.join(node_key::PATH);
    let file = fs::read(&path).map_err(|error| ExpectedError::file("read", &path, &error))?;
    if !node_key::is_locked(&file) {
        return Ok(false);
    }
    let key = match restore.key_stdin {
        true => std::io::stdin().lines().next().and_then(Result::ok),
        false if std::io::stdin().is_terminal() => console.secret("Unlock key:").await,
        false => None,
    };
    let refused = |why: &str| ExpectedError::refused(format!("nothing was changed: {why}"));
    let key = key.ok_or_else(|| {
        refused("the backup needs its unlock key; --key-stdin reads it from standard input")
    })?;
    let open = node_key::unlocked(&file, &key).ok_or_else(|| {
        refused("this is not the unlock key from the time of the backup, or the swarm ran in FIPS mode")
    })?;
    fs::write(&path, open).map(|()| true).map_err(|error| ExpectedError::file("write", &path, &error))
}
