//! Copies the swarm state of an engine. The state holds keys, so only root can read the copies.

use crate::error::{FixError, Result};
use nix::sys::statvfs::statvfs;
use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

/// Without this file, an engine starts outside any swarm and leaves the other files alone.
const MEMBERSHIP_FILE: &str = "docker-state.json";
/// The folder of fsck at the top of a file system.
const LOST_AND_FOUND: &str = "lost+found";
/// How often the copy of a file is tried. A running manager without a leader writes to its log at each election.
const TRIES: u32 = 5;

/// Copies a directory with all its regular files `except` one, and compares what was written with what was read.
pub(super) fn copy(from: &Path, to: &Path, except: Option<&str>) -> Result<()> {
    let failed = |error: io::Error| FixError::io("copy", from)(error);

    // The copy gets its final name only once it is complete.
    let partial = to.with_extension("partial");
    for leftover in [partial.as_path(), to] {
        if leftover.exists() {
            fs::remove_dir_all(leftover).map_err(FixError::io("remove", leftover))?;
        }
    }

    let mut files = list_files(from).map_err(failed)?;
    files.retain(|path| except.is_none_or(|except| *path != from.join(except)));
    let parent = to.parent().unwrap_or(Path::new("/"));
    ensure_room_for(from, parent)?;

    create_private_directory(&partial).map_err(failed)?;
    for path in &files {
        let destination = partial.join(path.strip_prefix(from).unwrap_or(path));
        create_private_directory(destination.parent().unwrap_or(to)).map_err(failed)?;
        copy_and_verify_file(path, &destination).map_err(failed)?;
    }

    sync_tree(&partial)
        .and_then(|()| fs::rename(&partial, to))
        .map_err(FixError::io("write", to))?;
    File::open(parent)
        .and_then(|parent| parent.sync_all())
        .map_err(FixError::io("write", parent))
}

/// Refuses unless `folder` has room for twice the size of `from`: once for the copy, and once for the new state that the
/// engine may write to the same disk.
pub(super) fn ensure_room_for(from: &Path, folder: &Path) -> Result<()> {
    let files = list_files(from).map_err(FixError::io("read", from))?;
    ensure_room(from, total_size(&files).saturating_mul(2), folder)
}

/// Replaces the contents of a swarm state with those of a copy. The directory itself stays, because it may be a mount point.
/// After an interruption the engine starts in no swarm, and a second call finishes.
pub(super) fn install(copy: &Path, destination: &Path) -> Result<()> {
    let new = list_files(copy).map_err(FixError::io("read", copy))?;
    let old = create_private_directory(destination)
        .and_then(|()| list_files(destination))
        .map_err(FixError::io("read", destination))?;
    // The old files are removed first, which frees their space.
    let growth = total_size(&new).saturating_sub(total_size(&old));
    ensure_room(copy, growth, destination)?;
    replace_contents(copy, &new, destination).map_err(FixError::io("replace", destination))
}

/// The membership file is removed first and put in place last, so that the engine never starts from half a state.
fn replace_contents(copy: &Path, files: &[PathBuf], destination: &Path) -> io::Result<()> {
    let membership = destination.join(MEMBERSHIP_FILE);
    let pending_membership = membership.with_extension("partial");
    if membership.exists() {
        fs::remove_file(&membership)?;
        File::open(destination)?.sync_all()?;
    }
    remove_contents(destination)?;

    for path in files {
        let target = destination.join(path.strip_prefix(copy).map_err(io::Error::other)?);
        create_private_directory(target.parent().unwrap_or(destination))?;
        // The membership file gets a temporary name for now. If the copy has a file of that name, it is a leftover of an
        // interrupted installation, and is skipped.
        if target == membership {
            copy_and_verify_file(path, &pending_membership)?;
        } else if target != pending_membership {
            copy_and_verify_file(path, &target)?;
        }
    }

    sync_tree(destination)?;
    if pending_membership.exists() {
        fs::rename(pending_membership, membership)?;
    }
    File::open(destination)?.sync_all()?;
    // `destination` itself may have just been created, so its parent is flushed too.
    File::open(destination.join(".."))?.sync_all()
}

fn remove_contents(directory: &Path) -> io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        if !entry.file_type()?.is_dir() {
            fs::remove_file(entry.path())?;
        } else if entry.file_name() != LOST_AND_FOUND {
            remove_contents(&entry.path())?;
            match fs::remove_dir(entry.path()) {
                // The raft folder can be a mount point too.
                Err(error) if error.kind() == io::ErrorKind::ResourceBusy => {}
                removed => removed?,
            }
        }
    }
    Ok(())
}

fn total_size(files: &[PathBuf]) -> u64 {
    files
        .iter()
        .filter_map(|path| Some(path.metadata().ok()?.len()))
        .sum()
}

fn ensure_room(from: &Path, needed: u64, folder: &Path) -> Result<()> {
    let room = statvfs(folder).map_err(|error| FixError::io("read", folder)(error.into()))?;
    let free = room.blocks_available().saturating_mul(room.fragment_size());
    if free < needed {
        let from = from.display();
        let folder = folder.display();
        return Err(FixError::Refused(format!(
            "the copy of {from} needs {} MiB, but {folder} has only {} MiB free",
            needed.div_ceil(1 << 20),
            free >> 20
        )));
    }
    Ok(())
}

/// Flushes a directory and its subdirectories to disk.
fn sync_tree(directory: &Path) -> io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            sync_tree(&entry.path())?;
        }
    }
    File::open(directory)?.sync_all()
}

fn copy_and_verify_file(from: &Path, to: &Path) -> io::Result<()> {
    for _ in 0..TRIES {
        let mut old = File::open(from)?;
        let owner_bits = old.metadata()?.mode() & 0o700;
        let mut new = OpenOptions::new()
            .write(true)
            .create_new(true)
            .mode(owner_bits | 0o600)
            .open(to)?;
        io::copy(&mut old, &mut new)?;

        if fs::read(from)? == fs::read(to)? {
            return new.sync_all();
        }
        // The engine has written to the file in the meantime, so try again.
        fs::remove_file(to)?;
    }
    Err(io::Error::other(format!(
        "{} changed while it was copied",
        from.display()
    )))
}

fn create_private_directory(path: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(path)
}

/// Lists the regular files below a directory. The control socket is left out, because swarm creates it at every start.
fn list_files(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let kind = entry.file_type()?;
        if kind.is_file() {
            found.push(entry.path());
        } else if kind.is_dir() && entry.file_name() != LOST_AND_FOUND {
            found.append(&mut list_files(&entry.path())?);
        }
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::{copy, install};
    use std::fs;
    use std::os::unix::fs::MetadataExt;

    #[test]
    fn copies_everything_for_root_alone_and_puts_it_in_place() {
        let directory = tempfile::tempdir().unwrap();
        let (from, to) = (
            directory.path().join("swarm"),
            directory.path().join("kept/swarm"),
        );
        fs::create_dir_all(from.join("raft/snap")).unwrap();
        fs::create_dir_all(directory.path().join("kept")).unwrap();
        fs::create_dir_all(from.join("worker")).unwrap();
        fs::write(from.join("worker/tasks.db"), "").unwrap();
        fs::write(from.join("state.json"), "[]").unwrap();
        fs::write(from.join("raft/snap/1"), [0; 9000]).unwrap();
        copy(&from, &to, Some("worker/tasks.db")).unwrap();
        // A second copy replaces what an interruption left of the first.
        copy(&from, &to, Some("worker/tasks.db")).unwrap();
        assert!(!to.join("worker").exists());
        assert_eq!(fs::read(to.join("state.json")).unwrap(), b"[]");
        assert_eq!(fs::read(to.join("raft/snap/1")).unwrap().len(), 9000);
        assert_eq!(fs::metadata(to.join("raft")).unwrap().mode() & 0o777, 0o700);
        assert_eq!(
            fs::metadata(to.join("state.json")).unwrap().mode() & 0o077,
            0
        );
        fs::write(from.join("state.json"), "[1]").unwrap();
        let held = fs::File::open(&from).unwrap();
        install(&to, &from).unwrap();
        assert_eq!(fs::read(from.join("state.json")).unwrap(), b"[]");
        assert!(!from.join("worker").exists());
        assert_eq!(
            held.metadata().unwrap().ino(),
            from.metadata().unwrap().ino(),
            "a mount point cannot be replaced"
        );
    }
}
