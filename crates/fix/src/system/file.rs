//! Replaces a file atomically.
//!
//! An application's file and folder usually belong to the user of its container, who could swap either for a link at any time. So the
//! folder is opened once, without following links, and all further calls go through its descriptor.

use crate::error::{FixError, Result};
use rustix::fs::{
    AtFlags, CWD, Mode, OFlags, XattrFlags, fgetxattr, flistxattr, fsetxattr, fsync, linkat,
    openat, renameat, unlinkat,
};
use rustix::io::Errno;
use std::ffi::{CStr, CString, OsStr};
use std::fmt::Display;
use std::fs::{self, File, Metadata};
use std::io::{self, Read as _, Write as _};
use std::os::fd::OwnedFd;
use std::os::unix::fs::{MetadataExt, PermissionsExt, fchown};
use std::path::{Path, PathBuf};

/// The largest file that is changed, in bytes.
const MAX_SIZE: u64 = 1 << 20;
/// The kernel's limit for the value of an extended attribute, and for the list of their names.
const MAX_XATTR_SIZE: usize = 64 << 10;

/// Reads a file that may be changed. Returns `None` if there is no such file.
pub(super) fn content(path: &Path) -> Result<Option<Vec<u8>>> {
    let Some(location) = FileLocation::open(path)? else {
        return Ok(None);
    };
    Ok(location.read()?.map(|found| found.content))
}

/// Replaces a file if it still has the content `before`. A reader sees the old or the new content.
///
/// `None` stands for a missing file, so `before: None` creates the file, and `after: None` removes it.
pub(super) fn replace(path: &Path, before: Option<&[u8]>, after: Option<&[u8]>) -> Result<()> {
    let Some(location) = FileLocation::open(path)? else {
        // The folder does not exist, so the file is missing and cannot be created.
        return match (before, after) {
            (None, None) => Ok(()),
            (None, Some(_)) => Err(failed("write", path)(Errno::NOENT)),
            (Some(_), _) => Err(changed(path)),
        };
    };
    let old = location.read_unchanged(before)?;

    // An interrupted change may have left its partial file behind.
    let partial = partial(path);
    location.remove(&partial)?;

    match after {
        None if old.is_none() => return Ok(()),
        None => location.remove(path)?,
        Some(after) => {
            let replaced = location.write_and_move(&partial, after, old.as_ref());
            // A failed clean-up must not hide the result of the replacement.
            let _ = location.remove(&partial);
            replaced?;
        }
    }
    location.sync_folder()
}

/// An open file that may be changed.
struct Opened {
    file: File,
    content: Vec<u8>,
    inode: u64,
}

/// The path of a file, with its folder held open.
struct FileLocation<'a> {
    path: &'a Path,
    folder: OwnedFd,
}

impl<'a> FileLocation<'a> {
    /// Returns `None` if the folder does not exist. Refuses a folder whose path contains a link.
    fn open(path: &'a Path) -> Result<Option<Self>> {
        let parent = path.parent().unwrap_or(Path::new("/"));
        if let Ok(real) = parent.canonicalize()
            && real != parent
        {
            let reason = format!("{} leads to {}", parent.display(), real.display());
            return Err(protected(path, reason));
        }

        match open_folder_without_links(parent) {
            Ok(folder) => Ok(Some(Self { path, folder })),
            Err(Errno::NOENT) => Ok(None),
            Err(error) => Err(protected(path, error)),
        }
    }

    fn read(&self) -> Result<Option<Opened>> {
        let path = self.path;
        // Without `NONBLOCK`, opening a named pipe would hang. `NOFOLLOW` makes a symbolic link fail with `LOOP`.
        let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
        let file = match openat(&self.folder, file_name(path), flags, Mode::empty()) {
            Ok(descriptor) => File::from(descriptor),
            Err(Errno::NOENT) => return Ok(None),
            Err(Errno::LOOP) => {
                let target = fs::read_link(path).unwrap_or_default();
                return Err(protected(
                    path,
                    format!("it is a symbolic link to {}", target.display()),
                ));
            }
            Err(error) => return Err(protected(path, error)),
        };

        let metadata = file.metadata().map_err(|error| protected(path, error))?;
        ensure_replaceable(path, &metadata)?;

        let mut content = Vec::new();
        (&file)
            .take(MAX_SIZE + 1)
            .read_to_end(&mut content)
            .map_err(|error| protected(path, error))?;
        if content.len() as u64 > MAX_SIZE {
            return Err(protected(path, "it is larger than 1 MiB"));
        }

        Ok(Some(Opened {
            file,
            content,
            inode: metadata.ino(),
        }))
    }

    /// Reads the file, and fails unless it still has the content that the plan was made for.
    fn read_unchanged(&self, before: Option<&[u8]>) -> Result<Option<Opened>> {
        let found = self.read()?;
        if found.as_ref().map(|found| found.content.as_slice()) != before {
            return Err(changed(self.path));
        }
        Ok(found)
    }

    fn write_and_move(&self, partial: &Path, content: &[u8], old: Option<&Opened>) -> Result<()> {
        self.create(partial, content, old)
            .map_err(FixError::io("write", partial))?;

        // Another program may have changed the file while the new one was written, so compare it again.
        let current = self.read_unchanged(old.map(|old| old.content.as_slice()))?;
        let folder = &self.folder;
        let from = file_name(partial);
        let to = file_name(self.path);
        let moved = match (old, current) {
            (Some(old), Some(current)) if current.inode == old.inode => {
                renameat(folder, from, folder, to)
            }
            // Unlike a rename, a link does not replace a file that appeared in between.
            (None, None) => linkat(folder, from, folder, to, AtFlags::empty()),
            // The content is the same, but another file has taken the place of the old one.
            _ => return Err(changed(self.path)),
        };
        moved.map_err(failed("replace", self.path))
    }

    fn create(&self, path: &Path, content: &[u8], old: Option<&Opened>) -> io::Result<()> {
        let flags = OFlags::WRONLY | OFlags::CREATE | OFlags::EXCL | OFlags::CLOEXEC;
        let mut file = File::from(openat(
            &self.folder,
            file_name(path),
            flags,
            Mode::RUSR | Mode::WUSR,
        )?);
        file.write_all(content)?;

        match old {
            Some(old) => copy_metadata(&file, &old.file)?,
            None => file.set_permissions(fs::Permissions::from_mode(0o644))?,
        }
        file.sync_all()
    }

    /// Removes a file of this folder, if it exists.
    fn remove(&self, path: &Path) -> Result<()> {
        match unlinkat(&self.folder, file_name(path), AtFlags::empty()) {
            Ok(()) | Err(Errno::NOENT) => Ok(()),
            Err(error) => Err(failed("remove", path)(error)),
        }
    }

    /// Makes the names in the folder survive a power failure.
    fn sync_folder(&self) -> Result<()> {
        openat(
            &self.folder,
            ".",
            OFlags::RDONLY | OFlags::CLOEXEC,
            Mode::empty(),
        )
        .and_then(fsync)
        .map_err(failed("write", self.path))
    }
}

/// Opens one component after the other, because old kernels lack `openat2`.
fn open_folder_without_links(path: &Path) -> rustix::io::Result<OwnedFd> {
    let flags = OFlags::PATH | OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    let start = if path.is_absolute() { "/" } else { "." };

    let mut folder = openat(CWD, start, flags, Mode::empty())?;
    for component in path {
        folder = openat(&folder, component, flags, Mode::empty())?;
    }
    Ok(folder)
}

fn ensure_replaceable(path: &Path, metadata: &Metadata) -> Result<()> {
    if metadata.is_dir() {
        return Err(protected(path, "it is a directory"));
    }
    if !metadata.is_file() {
        return Err(protected(path, "it is not a regular file"));
    }
    if !may_edit_file_of(metadata.uid(), path) {
        return Err(protected(
            path,
            format!("it belongs to the user {}", metadata.uid()),
        ));
    }

    let links = metadata.nlink();
    if links > 1 {
        return Err(protected(
            path,
            format!("it has {links} hard links, and only one would change"),
        ));
    }
    Ok(())
}

/// A file of root, of this user or of the caller of sudo may be edited. Another user's file needs root, because the new file
/// has to get the same owner. In /etc it is refused even then, because somebody else seems to manage it.
fn may_edit_file_of(owner: u32, path: &Path) -> bool {
    let user = nix::unistd::geteuid();
    let caller_of_sudo = std::env::var("SUDO_UID")
        .ok()
        .and_then(|uid| uid.parse().ok());
    let has_trusted_owner = owner == 0 || owner == user.as_raw() || Some(owner) == caller_of_sudo;

    has_trusted_owner || (user.is_root() && !path.starts_with("/etc"))
}

fn file_name(path: &Path) -> &OsStr {
    path.file_name().unwrap_or_default()
}

fn protected(path: &Path, reason: impl Display) -> FixError {
    FixError::Protected {
        path: path.to_owned(),
        reason: reason.to_string(),
    }
}

fn changed(path: &Path) -> FixError {
    FixError::Changed {
        what: path.display().to_string(),
    }
}

fn failed(action: &'static str, path: &Path) -> impl FnOnce(Errno) -> FixError {
    move |error| FixError::io(action, path)(error.into())
}

/// Gives the new file the owner, the mode and the extended attributes of the old one.
fn copy_metadata(new: &File, old: &File) -> io::Result<()> {
    let current = new.metadata()?;
    let wanted = old.metadata()?;
    if (current.uid(), current.gid()) != (wanted.uid(), wanted.gid()) {
        fchown(new, Some(wanted.uid()), Some(wanted.gid()))?;
    }
    new.set_permissions(fs::Permissions::from_mode(
        wanted.permissions().mode() & 0o7777,
    ))?;
    copy_extended_attributes(new, old)
}

fn copy_extended_attributes(new: &File, old: &File) -> io::Result<()> {
    let mut names = vec![0; MAX_XATTR_SIZE];
    let length = match flistxattr(old, &mut names) {
        Ok(length) => length,
        // A file system without attributes has none to copy.
        Err(rustix::io::Errno::NOTSUP) => 0,
        Err(error) => return Err(error.into()),
    };

    for name in names[..length]
        .split(|byte| *byte == 0)
        .filter(|name| !name.is_empty())
    {
        let name = CString::new(name)?;
        let mut value = vec![0; MAX_XATTR_SIZE];
        let length = fgetxattr(old, &name, &mut value)?;

        // Setting a security label may be denied, even if it stays the same.
        if !has_attribute(new, &name, &value[..length]) {
            fsetxattr(new, &name, &value[..length], XattrFlags::empty())?;
        }
    }
    Ok(())
}

fn has_attribute(file: &File, name: &CStr, value: &[u8]) -> bool {
    let mut existing = vec![0; MAX_XATTR_SIZE];
    let length = fgetxattr(file, name, &mut existing);
    length.is_ok_and(|length| existing[..length] == *value)
}

/// The temporary file to which the new content is written first.
fn partial(path: &Path) -> PathBuf {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    path.with_file_name(format!(".{name}.swarm-doctor"))
}

#[cfg(test)]
mod tests {
    use super::{
        Errno, FileLocation, XattrFlags, content, fsetxattr, has_attribute, partial, replace,
    };
    use crate::error::FixError;
    use std::fs;
    use std::os::unix::fs::PermissionsExt;

    #[test]
    fn a_file_that_changed_meanwhile_stays_and_a_changed_file_keeps_its_mode() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().canonicalize().unwrap().join("daemon.json");
        let change = |before: Option<&str>, after: Option<&str>| {
            replace(&path, before.map(str::as_bytes), after.map(str::as_bytes))
        };
        change(None, Some("a")).unwrap();
        assert!(matches!(
            change(None, Some("b")),
            Err(FixError::Changed { .. })
        ));
        assert!(matches!(
            change(Some("b"), Some("c")),
            Err(FixError::Changed { .. })
        ));
        assert_eq!(content(&path).unwrap().unwrap(), b"a");
        fs::set_permissions(&path, PermissionsExt::from_mode(0o640)).unwrap();
        // What an interrupted change left does not disturb.
        fs::write(partial(&path), "torn").unwrap();
        change(Some("a"), Some("b")).unwrap();
        assert_eq!(content(&path).unwrap().unwrap(), b"b");
        assert_eq!(
            fs::metadata(&path).unwrap().permissions().mode() & 0o777,
            0o640
        );
        assert!(!partial(&path).exists());
        change(Some("b"), None).unwrap();
        assert_eq!(content(&path).unwrap(), None);
    }

    #[test]
    fn a_folder_that_is_swapped_for_a_link_does_not_divert_the_change() {
        let directory = tempfile::tempdir().unwrap();
        let root = directory.path().canonicalize().unwrap();
        fs::create_dir(root.join("conf")).unwrap();
        fs::create_dir(root.join("other")).unwrap();
        let path = root.join("conf/nifi.properties");
        let location = FileLocation::open(&path).unwrap().unwrap();

        fs::rename(root.join("conf"), root.join("moved")).unwrap();
        std::os::unix::fs::symlink("other", root.join("conf")).unwrap();
        location
            .write_and_move(&partial(&path), b"new", None)
            .unwrap();

        assert!(root.join("moved/nifi.properties").exists());
        assert!(!root.join("other/nifi.properties").exists());
        assert!(matches!(content(&path), Err(FixError::Protected { .. })));
    }

    #[test]
    fn attributes_of_equal_length_are_told_apart() {
        let file = tempfile::tempfile().unwrap();
        let name = c"user.label";
        match fsetxattr(&file, name, b"etc_t", XattrFlags::empty()) {
            Err(Errno::NOTSUP) => return,
            result => result.unwrap(),
        }
        assert!(has_attribute(&file, name, b"etc_t"));
        assert!(!has_attribute(&file, name, b"tmp_t"));
    }
}
