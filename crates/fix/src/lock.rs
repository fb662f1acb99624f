//! One fix at a time on one node.

use super::error::{FixError, Result};
use nix::errno::Errno;
use nix::fcntl::{Flock, FlockArg};
use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{Read as _, Seek as _, Write as _};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

/// A killed process holds the lock until the kernel has ended it.
const LOCK_TIMEOUT: Duration = Duration::from_secs(2);

/// The state directory, locked by this process until it ends.
#[derive(Debug)]
pub(super) struct State {
    /// Where the receipts are.
    pub(super) receipts: PathBuf,
    _lock: Flock<File>,
}

impl State {
    /// Takes the lock, and creates the directory where there is none.
    pub(super) fn lock(directory: &Path) -> Result<Self> {
        let failed = |error: &dyn std::fmt::Display| {
            FixError::Refused(format!(
                "cannot write the journal in {}: {error}. Nothing is changed without a journal; choose another directory \
                 with --state-dir",
                directory.display()
            ))
        };
        let user = nix::unistd::geteuid();
        let nearest = directory
            .ancestors()
            .find_map(|path| fs::metadata(path).ok());
        if !user.is_root()
            && nearest.is_some_and(|folder| folder.uid() == 0 && folder.mode() & 0o022 == 0)
        {
            return Err(failed(&"only root may; run this with sudo"));
        }
        let create = |path: &Path| {
            DirBuilder::new()
                .recursive(true)
                .mode(0o700)
                .create(path)
                .map_err(|error| failed(&error))
        };
        create(directory)?;
        let metadata = fs::symlink_metadata(directory).map_err(|error| failed(&error))?;
        if metadata.is_symlink() {
            return Err(failed(&"it is a symbolic link"));
        }
        if metadata.uid() != user.as_raw() || metadata.mode() & 0o022 != 0 {
            return Err(failed(&"other users can write to it"));
        }
        let receipts = directory.join("receipts");
        create(&receipts)?;
        for synced in [directory, &directory.join("..")] {
            File::open(synced)
                .and_then(|synced| synced.sync_all())
                .map_err(|error| failed(&error))?;
        }
        let mut open = OpenOptions::new();
        let open = open
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .mode(0o600);
        let file = open
            .custom_flags(libc::O_NOFOLLOW)
            .open(directory.join("lock"))
            .map_err(|error| failed(&error))?;
        let since = Instant::now();
        let mut tried = Flock::lock(file, FlockArg::LockExclusiveNonblock);
        let mut lock = loop {
            match tried {
                Ok(lock) => break lock,
                Err((file, Errno::EWOULDBLOCK)) if since.elapsed() < LOCK_TIMEOUT => {
                    thread::sleep(Duration::from_millis(50));
                    tried = Flock::lock(file, FlockArg::LockExclusiveNonblock);
                }
                Err((mut file, Errno::EWOULDBLOCK)) => {
                    let mut pid = String::new();
                    drop(file.read_to_string(&mut pid));
                    let why = format!(
                        "another swarm-doctor (pid {}) is changing this node",
                        pid.trim()
                    );
                    return Err(FixError::Refused(why));
                }
                Err((_, error)) => return Err(failed(&error)),
            }
        };
        let noted = lock.set_len(0).and_then(|()| lock.rewind());
        noted
            .and_then(|()| write!(lock, "{}", std::process::id()))
            .map_err(|error| failed(&error))?;
        Ok(Self {
            receipts,
            _lock: lock,
        })
    }
}

/// Lets a fix that starts wait while receipts are read. `None` if one runs, or if none ever has.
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
    use super::State;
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
            let error = State::lock(directory).unwrap_err().to_string();
            assert!(error.contains(why), "{error}");
            assert_eq!(fs::read_dir(directory).unwrap().count(), 0);
        }
        assert!(State::lock(&private).unwrap().receipts.is_dir());
    }
}
