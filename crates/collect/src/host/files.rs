//! Reads the node's files, without blocking on special files and without leaving the chosen root directory.

use crate::host::in_root;
use crate::{Artifact, ArtifactLocation, Session, io_gap, spawn_detached};
use nix::fcntl::{OFlag, open};
use nix::sys::stat::Mode;
use std::fs::File;
use std::io::Read as _;
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::Path;
use swarm_facts::{GapReason, Timestamp, artifact};

const SIZE_LIMIT: u64 = 1 << 20;

#[derive(Debug)]
pub(crate) struct FileContent {
    pub(crate) content: Vec<u8>,
    /// The time of the last change, of content or metadata.
    pub(crate) written: Option<Timestamp>,
}

/// The hosts file of the node.
pub(crate) async fn collect_hosts(session: &Session) -> Vec<Artifact> {
    vec![collect_file::<artifact::HostsFile>(session, Path::new("/etc/hosts")).await]
}

/// The resolver configuration of the node.
pub(crate) async fn collect_resolv_conf(session: &Session) -> Vec<Artifact> {
    vec![collect_file::<artifact::ResolvConf>(session, Path::new("/etc/resolv.conf")).await]
}

/// Returns a gap if the doctor runs in a container into which the node's file is not mounted.
pub(crate) fn unmounted_gap(session: &Session, path: &Path) -> Option<GapReason> {
    if !session.foreign().hides_node_files() {
        return None;
    }

    let mounts = read(Path::new("/proc/self/mountinfo")).ok().flatten()?;
    let mounts = String::from_utf8_lossy(&mounts.content).into_owned();
    // The mount at `/` is the container's image, so neither it nor a file that Docker generated comes from the node.
    let mounted = Mount::find(&mounts, path)
        .is_some_and(|mount| mount.point != "/" && !mount.is_generated_by_docker());
    if mounted {
        return None;
    }

    let what = format!(
        "{} of the node is not mounted into this container",
        path.display()
    );
    Some(GapReason::Unreachable { what })
}

/// A line of `/proc/PID/mountinfo`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Mount<'a> {
    /// The directory of the file system that is mounted.
    pub(crate) root: &'a str,
    /// Where it is mounted.
    pub(crate) point: &'a str,
    /// The type of the file system.
    pub(crate) kind: &'a str,
    /// Whether the file system itself is read-only, and not only this mount of it.
    pub(crate) read_only: bool,
}

impl<'a> Mount<'a> {
    /// Finds the mount that contains a path. The longest mount point wins, and then the last one.
    pub(crate) fn find(mountinfo: &'a str, path: &Path) -> Option<Self> {
        let mounts = mountinfo.lines().filter_map(Self::parse);
        mounts
            .filter(|mount| path.starts_with(mount.point))
            .max_by_key(|mount| mount.point.len())
    }

    /// Parses a line such as `23 22 8:1 /docker /var/lib/docker ro,relatime - ext4 /dev/sda1 rw`.
    fn parse(line: &'a str) -> Option<Self> {
        let (mount, file_system) = line.split_once(" - ")?;
        let mut mount = mount.split(' ').skip(3);
        let mut file_system = file_system.split(' ');
        Some(Self {
            root: mount.next()?,
            point: mount.next()?,
            kind: file_system.next()?,
            read_only: file_system.nth(1)?.split(',').any(|option| option == "ro"),
        })
    }

    /// Whether Docker made it for the container, as it does for hosts, hostname and resolv.conf.
    fn is_generated_by_docker(self) -> bool {
        self.root.contains("/containers/")
    }
}

/// One file of the host as an artifact.
pub(crate) async fn collect_file<A: artifact::Artifact>(
    session: &Session,
    path: &Path,
) -> Artifact {
    let place = ArtifactLocation::of::<A>(path.display().to_string());
    if let Some(why) = session.api_only_gap() {
        return place.unavailable(why);
    }
    if let Some(why) = unmounted_gap(session, path) {
        return place.unavailable(why);
    }

    let root = session.options.root.clone();
    let path = path.to_owned();
    match spawn_detached(move || read_in(&root, &path)).await {
        Ok(Some(read)) => {
            let mut artifact = place.collected(read.content);
            artifact.entry.written = read.written;
            artifact
        }
        Ok(None) => place.absent(),
        Err(why) => place.unavailable(why),
    }
}

/// Reads a file under the root directory; `None` if it does not exist.
pub(crate) fn read_in(root: &Path, path: &Path) -> Result<Option<FileContent>, GapReason> {
    if root == Path::new("/") {
        return read(path);
    }

    let doing = format!("read {}", path.display());
    // Absolute symbolic links must stay under the root; otherwise they lead to files of this host.
    let directory =
        File::open(root).map_err(|error| io_gap(&error, &format!("open {}", root.display())))?;
    match in_root::open(&directory, path, open_flags()) {
        Ok(file) => read_open_file(file.into(), &doing).map(Some),
        Err(error) => classify_open_error(error, &doing),
    }
}

/// Reads a file; `None` if it does not exist.
pub(crate) fn read(path: &Path) -> Result<Option<FileContent>, GapReason> {
    let doing = format!("read {}", path.display());
    match open(path, open_flags(), Mode::empty()) {
        Ok(file) => read_open_file(file.into(), &doing).map(Some),
        Err(error) => classify_open_error(error, &doing),
    }
}

/// With O_NONBLOCK, a FIFO without a writer and a device that is not ready are opened at once.
fn open_flags() -> OFlag {
    OFlag::O_RDONLY | OFlag::O_NONBLOCK | OFlag::O_NOCTTY | OFlag::O_CLOEXEC
}

fn classify_open_error(error: nix::Error, doing: &str) -> Result<Option<FileContent>, GapReason> {
    match error {
        nix::Error::ENOENT | nix::Error::ENOTDIR => Ok(None),
        nix::Error::ENXIO => Err(GapReason::Malformed {
            line: 0,
            what: "it is a socket, not a file".into(),
        }),
        error => Err(io_gap(&error.into(), doing)),
    }
}

fn read_open_file(file: File, doing: &str) -> Result<FileContent, GapReason> {
    let irregular = |what: &str| GapReason::Malformed {
        line: 0,
        what: what.to_owned(),
    };
    let metadata = file.metadata().map_err(|error| io_gap(&error, doing))?;
    let kind = metadata.file_type();
    if kind.is_dir() {
        return Err(irregular("it is a directory, not a file"));
    }
    if kind.is_fifo() {
        return Err(irregular("it is a FIFO, not a file"));
    }
    // A link to /dev/null disables a file; other devices may return data without end.
    let is_dev_null = metadata.rdev() == libc::makedev(1, 3);
    if !kind.is_file() && !is_dev_null {
        return Err(irregular("it is a device, not a file"));
    }

    let mut content = Vec::new();
    // The reported size is not used: files in /proc report none, and others may grow.
    file.take(SIZE_LIMIT + 1)
        .read_to_end(&mut content)
        .map_err(|error| io_gap(&error, doing))?;
    if content.len() as u64 > SIZE_LIMIT {
        return Err(GapReason::Undecidable {
            what: "the file is larger than the 1 MiB that swarm-doctor reads".into(),
        });
    }

    let modified = metadata
        .modified()
        .ok()
        .and_then(|time| Timestamp::try_from(time).ok());
    let changed = Timestamp::new(
        metadata.ctime(),
        i32::try_from(metadata.ctime_nsec()).unwrap_or(0),
    )
    .ok();
    let written = modified.max(changed);
    Ok(FileContent { content, written })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::os::hostname;
    use std::os::unix::fs::{PermissionsExt, symlink};
    use std::os::unix::net::UnixListener;

    #[test]
    fn irregular_files_are_rejected_with_the_reason() {
        let directory = tempfile::tempdir().unwrap();
        let path = |name: &str| directory.path().join(name);
        let what = |name: &str| match read(&path(name)) {
            Err(GapReason::Malformed { line: 0, what }) => what,
            other => panic!("{other:?}"),
        };
        std::fs::create_dir(path("directory")).unwrap();
        assert_eq!(what("directory"), "it is a directory, not a file");
        nix::unistd::mkfifo(&path("fifo"), Mode::S_IRWXU).unwrap();
        assert_eq!(what("fifo"), "it is a FIFO, not a file");
        let _listener = UnixListener::bind(path("socket")).unwrap();
        assert_eq!(what("socket"), "it is a socket, not a file");
        File::create(path("large"))
            .unwrap()
            .set_len(SIZE_LIMIT + 1)
            .unwrap();
        assert!(matches!(
            read(&path("large")),
            Err(GapReason::Undecidable { .. })
        ));
        symlink("/dev/zero", path("endless")).unwrap();
        assert_eq!(what("endless"), "it is a device, not a file");
        File::create(path("full"))
            .unwrap()
            .set_len(SIZE_LIMIT)
            .unwrap();
        assert_eq!(
            read(&path("full")).unwrap().unwrap().content.len() as u64,
            SIZE_LIMIT
        );
        assert!(read(&path("none")).unwrap().is_none());
        assert!(read(&path("full/none")).unwrap().is_none());
        assert!(
            read(Path::new("/dev/null"))
                .unwrap()
                .unwrap()
                .content
                .is_empty()
        );
    }

    #[test]
    fn a_forbidden_file_is_not_an_absent_one() {
        swarm_harness::unprivileged(|| {
            let directory = tempfile::tempdir().unwrap();
            let closed = directory.path().join("closed");
            std::fs::create_dir(&closed).unwrap();
            std::fs::set_permissions(&closed, PermissionsExt::from_mode(0o000)).unwrap();
            let denied = read(&closed.join("none")).unwrap_err();
            assert!(
                matches!(&denied, GapReason::Denied { what } if what.starts_with("read /")),
                "{denied}"
            );
            std::fs::remove_dir(closed).unwrap();
        });
    }

    #[test]
    fn stays_below_another_root() {
        let directory = tempfile::tempdir().unwrap();
        let root = directory.path();
        std::fs::create_dir_all(root.join("etc")).unwrap();
        std::fs::create_dir_all(root.join("run")).unwrap();
        std::fs::write(root.join("run/resolv.conf"), "nameserver 192.0.2.1\n").unwrap();
        symlink("/run/resolv.conf", root.join("etc/resolv.conf")).unwrap();
        let read = read_in(root, Path::new("/etc/resolv.conf"))
            .unwrap()
            .unwrap();
        assert_eq!(read.content, b"nameserver 192.0.2.1\n");
        assert!(read.written.is_some());
        assert_eq!(hostname(root), "unknown");
        std::fs::write(root.join("etc/hostname"), "# a comment\nm1\n").unwrap();
        assert_eq!(hostname(root), "m1");
    }

    #[test]
    fn a_path_is_on_the_mount_with_the_longest_mount_point() {
        let mounts = "22 1 0:20 / / rw - overlay overlay rw,lowerdir=/a\n\
                      23 22 8:1 /var/lib/docker /var/lib/docker ro,relatime master:1 - ext4 /dev/sda1 rw\n\
                      24 22 8:1 /var/lib/docker/containers/c1/hosts /etc/hosts rw - ext4 /dev/sda1 rw\n\
                      25 23 8:2 / /var/lib/docker/swarm rw - xfs /dev/sdb1 ro\n";
        let of = |path: &str| Mount::find(mounts, Path::new(path)).unwrap();
        assert_eq!(
            (of("/etc/os-release").point, of("/etc/os-release").kind),
            ("/", "overlay")
        );
        assert!(
            of("/etc/hosts").is_generated_by_docker()
                && !of("/var/lib/docker/x").is_generated_by_docker()
        );
        assert!(!of("/var/lib/docker/x").read_only && of("/var/lib/docker/swarm/x").read_only);
        assert_eq!(of("/var/lib/dockerd").point, "/");
        assert_eq!(Mount::find("no mount", Path::new("/")), None);
    }
}
