//! Reaches a container's files and network namespace through its process in `/proc`.

use crate::host::in_root;
use crate::io_gap;
use nix::fcntl::{OFlag, open, openat};
use nix::sched::{CloneFlags, setns};
use nix::sys::stat::Mode;
use std::fs::File;
use std::io::{self, Read};
use std::os::fd::{AsRawFd, OwnedFd};
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use swarm_facts::GapReason;
use swarm_facts::container::Container;

/// The maximum size of a file in bytes.
const MAX_BYTES: u64 = 1 << 20;

/// A mount from a local disk of the node.
pub(crate) struct LocalMount {
    pub(crate) point: String,
    pub(crate) is_source_deleted: bool,
}

/// A container's process, opened through its directory in `/proc`. The handle stays bound to this process, so reads fail after
/// its exit even if the pid is reused.
pub(crate) struct Process {
    pid: u32,
    directory: OwnedFd,
    first_failure: OnceLock<GapReason>,
}

impl Process {
    /// The first process of a container, if the pid still belongs to it.
    pub(crate) fn open(container: &Container) -> Result<Self, GapReason> {
        Self::new(container.pid, &container.id)
    }

    /// Opens a process, and verifies that it belongs to the container.
    pub(crate) fn new(pid: u32, container: &swarm_facts::ContainerId) -> Result<Self, GapReason> {
        let flags = OFlag::O_PATH | OFlag::O_DIRECTORY | OFlag::O_CLOEXEC;
        let directory = open(format!("/proc/{pid}").as_str(), flags, Mode::empty()).map_err(
            |errno| match errno {
                nix::errno::Errno::ENOENT => GapReason::Unreachable {
                    what: format!(
                        "process {pid} of a container is gone; if it has just ended, run this again"
                    ),
                },
                errno => io_gap(&errno.into(), &format!("open /proc/{pid}")),
            },
        )?;
        let process = Self {
            pid,
            directory,
            first_failure: OnceLock::new(),
        };

        // A container without a separate cgroup still has its hosts file mounted from a directory with its id.
        for file in ["cgroup", "mountinfo"] {
            let text = process.read(file, OFlag::O_RDONLY)?;
            if String::from_utf8_lossy(&text).contains(container.as_str()) {
                return Ok(process);
            }
        }
        Err(GapReason::Unreachable {
            what: format!("process {pid} does not belong to the container (any more)"),
        })
    }

    fn open_at(&self, path: &str, flags: OFlag) -> Result<OwnedFd, GapReason> {
        openat(
            &self.directory,
            path,
            flags | OFlag::O_CLOEXEC,
            Mode::empty(),
        )
        .map_err(|errno| io_gap(&errno.into(), &format!("open /proc/{}/{path}", self.pid)))
    }

    fn read(&self, path: &str, flags: OFlag) -> Result<Vec<u8>, GapReason> {
        swarm_os::proc_table::read(File::from(self.open_at(path, flags)?).take(MAX_BYTES))
            .map_err(|error| io_gap(&error, &format!("read /proc/{}/{path}", self.pid)))
    }

    /// Moves this thread into the network namespace of the process.
    pub(crate) fn enter(&self) -> Result<(), GapReason> {
        let namespace = self.open_at("ns/net", OFlag::O_RDONLY)?;
        setns(namespace, CloneFlags::CLONE_NEWNET).map_err(|errno| {
            io_gap(
                &errno.into(),
                &format!("enter the network namespace of process {}", self.pid),
            )
        })
    }

    /// Whether the process is gone or a zombie, which has no namespaces.
    pub(crate) fn has_ended(&self) -> bool {
        // An exiting process loses its `root` link before its namespaces, so try both.
        // Only a missing link counts, because a denied access does not show that the process has ended.
        ["root", "ns/net"].into_iter().any(|link| {
            let opened = openat(
                &self.directory,
                link,
                OFlag::O_PATH | OFlag::O_CLOEXEC,
                Mode::empty(),
            );
            matches!(opened, Err(nix::Error::ENOENT | nix::Error::ESRCH))
        })
    }

    /// The first failure to read an existing table, folder or file. If there is one, empty results may be incomplete.
    pub(crate) fn failure(&self) -> Option<GapReason> {
        self.first_failure.get().cloned()
    }

    fn note_failure(&self, why: GapReason) -> GapReason {
        self.first_failure.get_or_init(|| why.clone());
        why
    }

    fn root(&self) -> Result<OwnedFd, GapReason> {
        self.open_at("root", OFlag::O_PATH | OFlag::O_DIRECTORY)
            .map_err(|why| self.note_failure(why))
    }

    /// Opens a path of the container; `None` if there is no such file.
    fn open_inside(&self, path: &Path, flags: OFlag) -> Result<Option<OwnedFd>, GapReason> {
        match in_root::open(self.root()?, path, flags) {
            Ok(file) => Ok(Some(file)),
            Err(nix::Error::ENOENT | nix::Error::ENOTDIR) => Ok(None),
            Err(errno) => Err(self.note_unreadable(path, &errno.into())),
        }
    }

    fn note_unreadable(&self, path: &Path, error: &io::Error) -> GapReason {
        let doing = format!(
            "read {} below /proc/{}/root",
            Path::new("/").join(path).display(),
            self.pid
        );
        self.note_failure(io_gap(error, &doing))
    }

    /// A path of the container with its links resolved.
    pub(crate) fn real_path(&self, path: &str) -> Option<PathBuf> {
        in_root::real_path(self.root().ok()?, path.as_ref()).ok()
    }

    pub(crate) fn pid(&self) -> u32 {
        self.pid
    }

    /// Reads `net/tcp`, but only if a SYN was ever retransmitted in the namespace.
    pub(crate) fn tcp_table_if_retransmitted(&self) -> String {
        // The kernel walks the whole host's table for that file, so check the cheap counter first.
        let counters = self
            .read("net/netstat", OFlag::O_RDONLY)
            .unwrap_or_default();
        let counters = String::from_utf8_lossy(&counters);
        // The first line has the names of the TCP counters, and the second their values.
        let mut lines = counters.lines();
        let names = lines.next().unwrap_or_default().split_whitespace();
        let values = lines.next().unwrap_or_default().split_whitespace();
        if names
            .zip(values)
            .any(|counter| counter == ("TCPSynRetrans", "0"))
        {
            return String::new();
        }
        self.table("net/tcp")
    }

    /// Reads a file in `/proc/PID`. The text is empty if that fails.
    pub(crate) fn table(&self, name: &str) -> String {
        let content = self.read(name, OFlag::O_RDONLY);
        // Only a denial is a failure, because a kernel without a feature such as IPv6 simply lacks its table.
        if let Err(why @ GapReason::Denied { .. }) = &content {
            self.note_failure(why.clone());
        }
        String::from_utf8_lossy(&content.unwrap_or_default()).into_owned()
    }

    /// A folder of the container.
    pub(crate) fn folder(&self, folder: &Path) -> Option<OwnedFd> {
        self.open_inside(folder, OFlag::O_PATH | OFlag::O_DIRECTORY)
            .ok()?
    }

    /// Lists up to `max_names` entries of a folder in the container, sorted.
    pub(crate) fn list(&self, path: &Path, max_names: usize) -> Vec<String> {
        let Some(folder) = self.folder(path) else {
            return Vec::new();
        };
        let entries = match std::fs::read_dir(format!("/proc/self/fd/{}", folder.as_raw_fd())) {
            Ok(entries) => entries,
            Err(error) => {
                self.note_unreadable(path, &error);
                return Vec::new();
            }
        };

        let mut names: Vec<String> = entries
            .flatten()
            .filter_map(|entry| entry.file_name().into_string().ok())
            .take(max_names)
            .collect();
        names.sort();
        names
    }

    /// Whether a signal has stopped the process.
    pub(super) fn is_stopped(&self) -> bool {
        let status = self.read("status", OFlag::O_RDONLY).unwrap_or_default();
        String::from_utf8_lossy(&status)
            .lines()
            .any(|line| line.starts_with("State:\tT"))
    }

    /// Files mounted into the container that have the extension of a configuration file.
    pub(crate) fn mounted_settings(&self) -> Vec<String> {
        let table = self.table("mountinfo");
        // The fifth field of a line is the mount point.
        let points = table.lines().filter_map(|line| line.split(' ').nth(4));
        points
            .filter(|path| swarm_facts::app::is_settings(path))
            .map(str::to_owned)
            .collect()
    }

    /// Lists the container's secrets and configs. The engine mounts each from a tmpfs, in which the file is named after its ID.
    pub(crate) fn swarm_files(&self) -> Vec<String> {
        const ID_LENGTH: usize = 25;
        let table = self.table("mountinfo");
        let mut paths = Vec::new();
        for line in table.lines() {
            let mut fields = line.split(' ');
            // The fourth field is the path within the mounted file system, and the fifth is the mount point.
            let Some((source, point)) = fields.nth(3).zip(fields.next()) else {
                continue;
            };
            let is_from_swarm =
                line.contains(" - tmpfs ") && source.trim_start_matches('/').len() == ID_LENGTH;
            // Compose mounts its secrets from any file system.
            if is_from_swarm || point.starts_with("/run/secrets/") {
                // The kernel writes a space in a path as `\040`.
                paths.push(point.replace(r"\040", " "));
            }
        }
        paths
    }

    /// Lists the files and folders that are mounted from local disks, without secrets and the engine's own files.
    pub(crate) fn local_mounts(&self) -> Vec<LocalMount> {
        self.table("mountinfo")
            .lines()
            .filter_map(parse_local_mount)
            .collect()
    }

    /// When a file of the container was last written.
    pub(crate) fn modified(&self, path: &str) -> Option<swarm_facts::Timestamp> {
        let file = File::from(
            self.open_inside(path.trim_start_matches('/').as_ref(), OFlag::O_PATH)
                .ok()??,
        );
        file.metadata().ok()?.modified().ok()?.try_into().ok()
    }

    /// A file of the container. Symbolic links are resolved inside the container, never to files of the node.
    pub(crate) fn file(&self, path: &str) -> Result<Option<Vec<u8>>, GapReason> {
        let unreadable = |error: io::Error| self.note_unreadable(path.as_ref(), &error);
        // The path may be a FIFO: without O_NONBLOCK opening it would block permanently.
        let flags = OFlag::O_RDONLY | OFlag::O_NONBLOCK | OFlag::O_NOCTTY;
        let Some(file) = self.open_inside(path.as_ref(), flags)?.map(File::from) else {
            return Ok(None);
        };

        let metadata = file.metadata().map_err(unreadable)?;
        if !metadata.is_file() {
            return Err(GapReason::Malformed {
                line: 0,
                what: format!("/{path} is not a regular file"),
            });
        }
        if metadata.len() > MAX_BYTES {
            let what = format!("/{path} is larger than the 1 MiB that swarm-doctor reads");
            return Err(self.note_failure(GapReason::Undecidable { what }));
        }

        let mut content = Vec::new();
        file.take(MAX_BYTES)
            .read_to_end(&mut content)
            .map_err(unreadable)?;
        Ok(Some(content))
    }
}

/// Parses a line of `mountinfo`, such as `812 790 8:1 /srv/app.conf /etc/app.conf rw - ext4 /dev/sda1 rw`.
/// There `/srv/app.conf` is the source, `/etc/app.conf` the mount point, and `ext4` the file system.
fn parse_local_mount(line: &str) -> Option<LocalMount> {
    const SYSTEM_PATHS: &[&str] = &[
        "/proc",
        "/sys",
        "/dev",
        "/run",
        "/var/run",
        "/etc/hosts",
        "/etc/hostname",
        "/etc/resolv.conf",
    ];
    // Reading from these would block if their server is gone.
    const REMOTE_TYPES: &[&str] = &["nfs", "cifs", "smb", "fuse", "ceph", "9p"];

    let source = line.split(' ').nth(3)?;
    let point = line.split(' ').nth(4)?;
    let (_, file_system) = line.split_once(" - ")?;

    let is_system = point == "/"
        || SYSTEM_PATHS
            .iter()
            .any(|path| Path::new(point).starts_with(path));
    let is_remote = REMOTE_TYPES
        .iter()
        .any(|kind| file_system.starts_with(kind));
    if is_system || is_remote {
        return None;
    }
    Some(LocalMount {
        point: point.to_owned(),
        is_source_deleted: source.ends_with("//deleted"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;
    use std::os::unix::fs::symlink;

    fn process(directory: &Path) -> Process {
        let flags = OFlag::O_PATH | OFlag::O_DIRECTORY;
        Process {
            pid: 0,
            first_failure: OnceLock::new(),
            directory: open(directory, flags, Mode::empty()).unwrap(),
        }
    }

    #[test]
    fn links_of_a_container_do_not_lead_out_of_it() {
        let proc = tempfile::tempdir().unwrap();
        let root = proc.path().join("root");
        fs::create_dir_all(root.join("etc")).unwrap();
        let process = process(proc.path());
        assert_eq!(process.file("etc/hosts"), Ok(None));
        for outside in [
            "/etc/hostname",
            "../../../../../../../etc/hostname",
            "/proc/self/root/etc/hostname",
        ] {
            drop(fs::remove_file(root.join("etc/hosts")));
            symlink(outside, root.join("etc/hosts")).unwrap();
            assert_eq!(process.file("etc/hosts"), Ok(None), "{outside}");
        }
        fs::write(root.join("etc/own"), "127.0.0.1 localhost\n").unwrap();
        fs::remove_file(root.join("etc/hosts")).unwrap();
        symlink("/etc/own", root.join("etc/hosts")).unwrap();
        assert_eq!(
            process.file("etc/hosts"),
            Ok(Some(b"127.0.0.1 localhost\n".to_vec()))
        );
    }

    #[test]
    fn a_fifo_or_a_directory_instead_of_a_file_does_not_block() {
        let proc = tempfile::tempdir().unwrap();
        let etc = proc.path().join("root/etc");
        fs::create_dir_all(etc.join("hosts")).unwrap();
        nix::unistd::mkfifo(&etc.join("resolv.conf"), Mode::S_IRWXU).unwrap();
        let process = process(proc.path());
        assert!(matches!(
            process.file("etc/hosts"),
            Err(GapReason::Malformed { .. })
        ));
        assert!(matches!(
            process.file("etc/resolv.conf"),
            Err(GapReason::Malformed { .. })
        ));
    }
}
