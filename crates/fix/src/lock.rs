//! Locks the state directory, so that only one fix runs on a node at a time.

use crate::error::{FixError, Result};
use nix::errno::Errno;
use nix::fcntl::{Flock, FlockArg};
use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{self, Read as _, Seek as _, Write as _};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

/// How long to wait for the lock. A process that was just killed still holds it until the kernel has ended the process.
const LOCK_TIMEOUT: Duration = Duration::from_secs(2);
const WRITABLE_BY_OTHERS: u32 = 0o022;

/// The state directory, locked by this process until it ends.
#[derive(Debug)]
pub(super) struct StateLock {
    /// The directory of the receipts.
    pub(super) receipts: PathBuf,
    _lock: Flock<File>,
}

impl StateLock {
    /// Takes the lock, and creates the directory if it is missing.
    pub(super) fn lock(directory: &Path) -> Result<Self> {
        let failed = |error| cannot_write(directory, error);

        let receipts = prepare_directory(directory).map_err(failed)?;
        let file = open_lock_file(directory).map_err(failed)?;
        let mut lock = wait_for_lock(file, directory)?;
        write_own_pid(&mut lock).map_err(failed)?;
        Ok(Self {
            receipts,
            _lock: lock,
        })
    }
}

fn cannot_write(directory: &Path, error: impl std::fmt::Display) -> FixError {
    FixError::Refused(format!(
        "cannot write the journal in {}: {error}. Nothing is changed without a journal; choose another directory \
         with --state-dir",
        directory.display()
    ))
}

/// Creates the state directory, checks that no other user can write to it, and returns the directory of the receipts.
fn prepare_directory(directory: &Path) -> io::Result<PathBuf> {
    let user = nix::unistd::geteuid();
    let nearest_existing = directory
        .ancestors()
        .find_map(|path| fs::metadata(path).ok());
    let needs_root = nearest_existing
        .is_some_and(|folder| folder.uid() == 0 && folder.mode() & WRITABLE_BY_OTHERS == 0);
    if needs_root && !user.is_root() {
        return Err(io::Error::other("only root may; run this with sudo"));
    }

    create_private_directory(directory)?;
    let metadata = fs::symlink_metadata(directory)?;
    if metadata.is_symlink() {
        return Err(io::Error::other("it is a symbolic link"));
    }
    if metadata.uid() != user.as_raw() || metadata.mode() & WRITABLE_BY_OTHERS != 0 {
        return Err(io::Error::other("other users can write to it"));
    }

    let receipts = directory.join("receipts");
    create_private_directory(&receipts)?;
    // Flush the entries of both new directories, so that a power failure cannot lose them along with the journal.
    File::open(directory)?.sync_all()?;
    File::open(directory.join(".."))?.sync_all()?;
    Ok(receipts)
}

fn create_private_directory(path: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(path)
}

fn open_lock_file(directory: &Path) -> io::Result<File> {
    OpenOptions::new()
        .read(true)
        .write(true)
        .create(true)
        .truncate(false)
        .mode(0o600)
        .custom_flags(libc::O_NOFOLLOW)
        .open(directory.join("lock"))
}

fn wait_for_lock(mut file: File, directory: &Path) -> Result<Flock<File>> {
    let started = Instant::now();
    loop {
        file = match Flock::lock(file, FlockArg::LockExclusiveNonblock) {
            Ok(lock) => return Ok(lock),
            Err((file, Errno::EWOULDBLOCK)) => file,
            Err((_, error)) => return Err(cannot_write(directory, error)),
        };

        if started.elapsed() >= LOCK_TIMEOUT {
            // The holder has written its pid into the file. It only adds to the message, so a failed read is ignored.
            let mut pid = String::new();
            let _ = file.read_to_string(&mut pid);
            return Err(FixError::Refused(format!(
                "another swarm-doctor (pid {}) is changing this node",
                pid.trim()
            )));
        }
        thread::sleep(Duration::from_millis(50));
    }
}

fn write_own_pid(file: &mut File) -> io::Result<()> {
    file.set_len(0)?;
    file.rewind()?;
    write!(file, "{}", std::process::id())
}

/// Takes a shared lock, so that no fix starts while receipts are read. `None` if a fix is running, or none has ever run.
pub(super) fn for_reading(directory: &Path) -> Option<Flock<File>> {
    let flags = libc::O_NOFOLLOW | libc::O_NONBLOCK;
    let file = OpenOptions::new()
        .read(true)
        .custom_flags(flags)
        .open(directory.join("lock"))
        .ok()?;
    Flock::lock(file, FlockArg::LockSharedNonblock).ok()
}

#[cfg(test)]
mod tests {
    use super::StateLock;
    use std::fs::{self, Permissions};
    use std::os::unix::fs::{PermissionsExt as _, symlink};

    #[test]
    fn nothing_is_written_to_a_directory_that_is_refused() {
        let root = tempfile::tempdir().unwrap();
        let [open, private, link] = ["open", "private", "link"].map(|name| root.path().join(name));
        for (directory, mode) in [(&open, 0o777), (&private, 0o700)] {
            fs::create_dir(directory).unwrap();
            fs::set_permissions(directory, Permissions::from_mode(mode)).unwrap();
        }
        symlink(&private, &link).unwrap();
        for (directory, why) in [
            (&open, "other users can write to it"),
            (&link, "it is a symbolic link"),
        ] {
            let error = StateLock::lock(directory).unwrap_err().to_string();
            assert!(error.contains(why), "{error}");
            assert_eq!(fs::read_dir(directory).unwrap().count(), 0);
        }
        assert!(StateLock::lock(&private).unwrap().receipts.is_dir());
    }
}
