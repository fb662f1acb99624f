//! Opens the files of a machine whose root file system may be mounted at another directory.

use crate::host::in_root;
use nix::fcntl::{OFlag, open};
use nix::sys::stat::Mode;
use std::ffi::OsString;
use std::fs::File;
use std::io;
use std::os::fd::AsRawFd;
use std::path::{Path, PathBuf};

/// The directory that stands for `/`.
#[derive(Clone, Debug)]
pub(super) struct Root(pub(super) PathBuf);

impl Root {
    /// Opens a file without blocking on a FIFO that has no writer, or on a device that is not ready.
    fn open(&self, path: &Path) -> io::Result<File> {
        let flags = OFlag::O_RDONLY | OFlag::O_NONBLOCK | OFlag::O_NOCTTY | OFlag::O_CLOEXEC;
        let below = self.0.join(path.strip_prefix("/").unwrap_or(path));
        if self.0 == Path::new("/") {
            return Ok(open(&below, flags, Mode::empty())?.into());
        }

        // Resolve absolute links inside the root, or they would lead to this machine's own files.
        Ok(in_root::open(File::open(&self.0)?, path, flags)?.into())
    }

    pub(super) fn open_regular(&self, path: &Path) -> io::Result<File> {
        let file = self.open(path)?;
        match file.metadata()?.file_type() {
            kind if kind.is_file() => Ok(file),
            kind if kind.is_dir() => Err(io::ErrorKind::IsADirectory.into()),
            _ => Err(io::Error::new(
                io::ErrorKind::InvalidInput,
                "it is not a regular file",
            )),
        }
    }

    /// Lists a directory in sorted order. A missing directory counts as empty.
    pub(super) fn names(&self, directory: &Path) -> io::Result<Vec<OsString>> {
        let directory = match self.open(directory) {
            Ok(directory) => directory,
            Err(error) if is_absent(&error) => return Ok(Vec::new()),
            Err(error) => return Err(error),
        };

        // `read_dir` takes only a path. This one names the directory that was opened above, with its links resolved inside the root.
        let listing = std::fs::read_dir(format!("/proc/self/fd/{}", directory.as_raw_fd()))?;
        let mut names = listing
            .map(|entry| Ok(entry?.file_name()))
            .collect::<io::Result<Vec<_>>>()?;
        names.sort();
        Ok(names)
    }
}

/// Whether the error means that there is no such file. A directory with the name of a log, such as `/var/log/docker`, counts
/// as a missing file.
pub(super) fn is_absent(error: &io::Error) -> bool {
    use io::ErrorKind::{IsADirectory, NotADirectory, NotFound};
    matches!(error.kind(), NotFound | NotADirectory | IsADirectory)
}
