//! Opens a path as if a given directory were the root, so that neither a link nor `..` leads out of it.
//!
//! `openat2` can do this, but kernels before 5.6 lack it, and systemd's `RestrictSUIDSGID=` forbids it. Here the kernel gets one
//! name at a time and never follows a link, so a program that swaps a file for a link meanwhile only causes an error.

use nix::errno::Errno;
use nix::fcntl::{OFlag, openat, readlinkat};
use nix::sys::stat::Mode;
use std::ffi::OsString;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::path::{Path, PathBuf};

/// The kernel has the same limit.
const MAX_LINKS: usize = 40;
/// Each directory on the way stays open.
const MAX_DEPTH: usize = 64;

pub(crate) fn open(root: impl AsFd, path: &Path, flags: OFlag) -> nix::Result<OwnedFd> {
    walk(root.as_fd(), path, flags).map(|(file, _)| file)
}

/// The absolute path of the same file without links.
pub(crate) fn real_path(root: impl AsFd, path: &Path) -> nix::Result<PathBuf> {
    walk(root.as_fd(), path, OFlag::O_PATH).map(|(_, real)| real)
}

/// Opens the file one path component at a time, and also returns its real path.
fn walk(root: BorrowedFd<'_>, path: &Path, flags: OFlag) -> nix::Result<(OwnedFd, PathBuf)> {
    let no_follow = OFlag::O_NOFOLLOW | OFlag::O_CLOEXEC;
    let mut remaining: Vec<OsString> = path.iter().rev().map(OsString::from).collect();
    let mut entered: Vec<OwnedFd> = Vec::new();
    let mut real = PathBuf::from("/");
    let mut links = 0;

    loop {
        let directory = entered.last().map_or(root, AsFd::as_fd);
        let Some(name) = remaining.pop() else {
            return Ok((
                openat(directory, ".", flags | no_follow, Mode::empty())?,
                real,
            ));
        };

        match name.as_encoded_bytes() {
            b"." => {}
            b"/" => {
                entered.clear();
                real = "/".into();
            }
            b".." => {
                entered.pop();
                real.pop();
            }
            _ => match readlinkat(directory, name.as_os_str()) {
                Ok(_) if links == MAX_LINKS => return Err(Errno::ELOOP),
                Ok(target) => {
                    links += 1;
                    remaining.extend(Path::new(&target).iter().rev().map(OsString::from));
                }
                // EINVAL means that the name exists and is not a link.
                Err(Errno::EINVAL) if remaining.is_empty() => {
                    let file = openat(
                        directory,
                        name.as_os_str(),
                        flags | no_follow,
                        Mode::empty(),
                    )?;
                    return Ok((file, real.join(name)));
                }
                Err(Errno::EINVAL) if entered.len() == MAX_DEPTH => {
                    return Err(Errno::ENAMETOOLONG);
                }
                Err(Errno::EINVAL) => {
                    let flags = OFlag::O_PATH | OFlag::O_DIRECTORY | no_follow;
                    let next = openat(directory, name.as_os_str(), flags, Mode::empty())?;
                    entered.push(next);
                    real.push(name);
                }
                Err(errno) => return Err(errno),
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    #[test]
    fn links_and_parents_stay_below_the_root() {
        let outer = tempfile::tempdir().unwrap();
        let root = outer.path().join("root");
        fs::create_dir_all(root.join("a/b")).unwrap();
        fs::write(root.join("a/file"), "").unwrap();
        fs::write(outer.path().join("outside"), "").unwrap();
        let outer_path = outer.path().to_str().unwrap();
        for (link, target) in [
            ("deep", "/a/b"),
            ("a/up", "./../.."),
            ("out", outer_path),
            ("ring", "ring"),
        ] {
            std::os::unix::fs::symlink(target, root.join(link)).unwrap();
        }
        let root = fs::File::open(root).unwrap();
        for (path, real) in [
            ("/deep/../file", Ok("/a/file")),
            ("a/up", Ok("/")),
            ("a/up/outside", Err(Errno::ENOENT)),
            ("../outside", Err(Errno::ENOENT)),
            ("out/outside", Err(Errno::ENOENT)),
            ("a/file/x", Err(Errno::ENOTDIR)),
            ("ring", Err(Errno::ELOOP)),
        ] {
            assert_eq!(
                real_path(&root, path.as_ref()),
                real.map(PathBuf::from),
                "{path}"
            );
        }
    }
}
