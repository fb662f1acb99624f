//! Writing a file so that it is complete or unchanged.

use std::fs::{self, File};
use std::io::{self, BufWriter, ErrorKind, Write};
use std::os::unix::fs::{MetadataExt, fchown};
use std::path::Path;
use tempfile::NamedTempFile;

/// Writes a temporary file and renames it to `path`, so that a reader finds either the old or the new content.
pub fn write(
    path: &Path,
    content: impl FnOnce(&mut dyn Write) -> io::Result<()>,
) -> io::Result<()> {
    // The target of a link is replaced, and not the link. A new file is created, but a dangling link is an error.
    let target = match fs::canonicalize(path) {
        Ok(target) => target,
        Err(error) if error.kind() == ErrorKind::NotFound && !path.is_symlink() => path.to_owned(),
        Err(error) => return Err(error),
    };

    let old = fs::metadata(&target).ok();
    let is_device_or_pipe = old
        .as_ref()
        .is_some_and(|old| !old.is_file() && !old.is_dir());
    if is_device_or_pipe {
        // Renaming a file over it would destroy it, so it is written to directly.
        let mut out = BufWriter::new(File::options().write(true).open(&target)?);
        content(&mut out)?;
        return out.flush();
    }

    let (file, temporary) = create_temporary_beside(&target)?.into_parts();
    let _guard = crate::watchdog::Guard::file(&temporary);
    if let Some(old) = &old {
        // Under sudo, the file keeps its owner. This fails for users other than root, who do not need it.
        let _ = fchown(&file, Some(old.uid()), Some(old.gid()));
    }
    write_and_sync(file, content, old.map(|old| old.permissions()))?;

    temporary.persist(&target)?;
    // The rename survives a crash only once the folder is synced.
    File::open(parent_folder(&target))?.sync_all()
}

fn parent_folder(target: &Path) -> &Path {
    target
        .parent()
        .filter(|folder| !folder.as_os_str().is_empty())
        .unwrap_or(Path::new("."))
}

/// The file is in the target's folder, because a rename cannot cross file systems. It ends in `.partial`, so that Prometheus's
/// textfile collector, which reads `*.prom`, does not see it.
fn create_temporary_beside(target: &Path) -> io::Result<NamedTempFile> {
    let name = target
        .file_name()
        .ok_or_else(|| io::Error::other("not a file name"))?;
    let prefix = format!(".{}.", name.to_string_lossy());

    // We create the file ourselves to get the usual permissions. tempfile would make it private.
    tempfile::Builder::new()
        .prefix(&prefix)
        .suffix(".partial")
        .make_in(parent_folder(target), |path| File::create_new(path))
}

fn write_and_sync(
    file: File,
    content: impl FnOnce(&mut dyn Write) -> io::Result<()>,
    permissions: Option<fs::Permissions>,
) -> io::Result<()> {
    if let Some(permissions) = permissions {
        file.set_permissions(permissions)?;
    }
    let mut out = BufWriter::new(file);
    content(&mut out)?;
    out.into_inner()
        .map_err(io::IntoInnerError::into_error)?
        .sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::{PermissionsExt, symlink};

    fn text(text: &'static str) -> impl FnOnce(&mut dyn Write) -> io::Result<()> {
        move |out| out.write_all(text.as_bytes())
    }

    fn names(folder: &Path) -> Vec<String> {
        let entries = fs::read_dir(folder)
            .unwrap()
            .map(|entry| entry.unwrap().file_name());
        let mut names: Vec<String> = entries.map(|name| name.into_string().unwrap()).collect();
        names.sort();
        names
    }

    #[test]
    fn a_report_replaces_the_one_before_and_leaves_nothing_beside_it() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("swarm.prom");
        write(&path, text("one")).unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o640)).unwrap();
        write(&path, text("two")).unwrap();
        assert_eq!(fs::read_to_string(&path).unwrap(), "two");
        assert_eq!(
            fs::metadata(&path).unwrap().permissions().mode() & 0o777,
            0o640
        );
        assert_eq!(names(folder.path()), ["swarm.prom"]);
    }

    #[test]
    fn a_report_that_breaks_off_leaves_the_one_before() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("report");
        write(&path, text("whole")).unwrap();
        let broken = write(&path, |out| {
            out.write_all(b"hal")?;
            Err(io::Error::other("the disk is full"))
        });
        assert_eq!(broken.unwrap_err().to_string(), "the disk is full");
        assert_eq!(fs::read_to_string(&path).unwrap(), "whole");
        assert_eq!(names(folder.path()), ["report"]);
    }

    #[test]
    fn a_link_stays_and_what_it_leads_to_is_replaced() {
        let folder = tempfile::tempdir().unwrap();
        let (real, link) = (folder.path().join("real"), folder.path().join("link"));
        fs::write(&real, "old").unwrap();
        symlink(&real, &link).unwrap();
        write(&link, text("new")).unwrap();
        assert!(link.is_symlink());
        assert_eq!(fs::read_to_string(&real).unwrap(), "new");
        symlink("nowhere", folder.path().join("astray")).unwrap();
        assert!(write(&folder.path().join("astray"), text("x")).is_err());
    }

    #[test]
    fn a_device_is_written_to_and_not_replaced() {
        use std::os::unix::fs::FileTypeExt;
        write(Path::new("/dev/null"), text("gone")).unwrap();
        assert!(
            fs::metadata("/dev/null")
                .unwrap()
                .file_type()
                .is_char_device()
        );
    }

    #[test]
    fn a_path_that_cannot_be_written_is_an_error() {
        let folder = tempfile::tempdir().unwrap();
        assert!(write(folder.path(), text("x")).is_err());
        assert!(write(&folder.path().join("none/report"), text("x")).is_err());
        assert_eq!(names(folder.path()), Vec::<String>::new());
    }
}
