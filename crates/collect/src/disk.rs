//! Free space on the file system of the engine's data root, and on others that the engine and the host write to.

use super::files::{self, Mount};
use super::{Artifact, ArtifactLocation, Session, spawn_detached, why};
use nix::errno::Errno;
use nix::sys::statvfs::{FsFlags, statvfs};
use std::collections::BTreeSet;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use swarm_facts::host::{ContainerLog, Disk};
use swarm_facts::{GapReason, artifact};
use swarm_os::container;

/// The other directories: containerd's data, the logs of the host, and the run-time state of the engine.
const OTHERS: [&str; 3] = ["/var/lib/containerd", "/var/log", "/run"];

pub(super) async fn disk(session: &Session) -> Vec<Artifact> {
    if let Some(why) = session.remote() {
        return vec![
            ArtifactLocation::of::<artifact::Disk>("statvfs of the data root").unavailable(why),
        ];
    }
    let data_root = files::data_root(session).await;
    let place = ArtifactLocation::of::<artifact::Disk>(format!("statvfs {}", data_root.display()));
    let shared = shares_mounts(session);
    vec![match files::hidden(session, &data_root) {
        Some(why) => place.unavailable(why),
        None => {
            let (path, shown) = (session.path(&data_root), data_root.display().to_string());
            match spawn_detached(move || free_space(&path, shown, shared)).await {
                Ok(Some(disk)) => place.collected_as_json(&disk),
                Ok(None) => place.absent(),
                Err(why) => place.unavailable(why),
            }
        }
    }]
}

/// The other directories that are on separate file systems.
pub(super) async fn other_disks(session: &Session) -> Vec<Artifact> {
    let place =
        ArtifactLocation::of::<artifact::OtherDisks>(format!("statvfs {}", OTHERS.join(", ")));
    if let Some(why) = session.remote() {
        return vec![place.unavailable(why)];
    }
    let shared = shares_mounts(session);
    let visible = OTHERS
        .into_iter()
        .filter(|path| files::hidden(session, Path::new(path)).is_none());
    let paths: Vec<_> = visible
        .map(|path| (session.path(path), path.to_owned()))
        .collect();
    let data_root = session.path(files::data_root(session).await);
    let read = move || {
        let device = |path: &Path| path.metadata().ok().map(|metadata| metadata.dev());
        let mut devices: BTreeSet<_> = device(&data_root).into_iter().collect();
        let separate = paths
            .into_iter()
            .filter(|(path, _)| device(path).is_some_and(|it| devices.insert(it)));
        let disks =
            separate.filter_map(|(path, shown)| free_space(&path, shown, shared).transpose());
        disks.collect::<Result<Vec<_>, _>>()
    };
    vec![match spawn_detached(read).await {
        Ok(disks) => place.collected_as_json(&disks),
        Err(why) => place.unavailable(why),
    }]
}

/// Whether the engine has the same mounts as this process.
fn shares_mounts(session: &Session) -> bool {
    !session.foreign().files() && !container::uses_host_files()
}

/// The free space of a directory's file system. A mount that is read-only while its file system is not, as `:ro` makes in a
/// container, counts only where the engine shares the mounts of this process.
fn free_space(path: &Path, shown: String, shared: bool) -> Result<Option<Disk>, GapReason> {
    let stat = match statvfs(path) {
        Ok(stat) => stat,
        Err(Errno::ENOENT) => return Ok(None),
        Err(errno) => return Err(why(&errno.into(), &format!("statvfs {shown}"))),
    };
    let mountinfo = swarm_os::proc_table::text("/proc/self/mountinfo").unwrap_or_default();
    let real = path.canonicalize().unwrap_or_else(|_| path.to_owned());
    let mount = Mount::find(&mountinfo, &real);
    let read_only = stat.flags().contains(FsFlags::ST_RDONLY);
    let (size, free) = (
        stat.blocks() * stat.fragment_size(),
        stat.blocks_available() * stat.fragment_size(),
    );
    let is_almost_full = !read_only
        && path == Path::new(&shown)
        && (free < size / 50 || free < size / 4 && free < 64 << 20);
    Ok(Some(Disk {
        largest: if is_almost_full {
            super::bulk::largest(&real, &mountinfo, size / 10)
        } else {
            Vec::new()
        },
        path: shown,
        size_bytes: size,
        available_bytes: free,
        inodes: stat.files(),
        inodes_free: stat.files_free(),
        read_only: read_only && (shared || mount.is_none_or(|mount| mount.read_only)),
        file_system: mount.map(|mount| mount.kind.to_owned()),
        task_database_bytes: path
            .join(Disk::TASK_DATABASE)
            .metadata()
            .ok()
            .map(|file| file.len()),
        largest_logs: if stat.blocks_available() < stat.blocks() / 5 {
            largest_logs(path)
        } else {
            Vec::new()
        },
    }))
}

/// The three largest logs of the first 5,000 containers below a data root.
fn largest_logs(data_root: &Path) -> Vec<ContainerLog> {
    let log_of = |entry: std::fs::DirEntry| {
        let log = ContainerLog {
            container: entry.file_name().into_string().ok()?,
            bytes: 0,
        };
        Some(ContainerLog {
            bytes: data_root.join(log.path()).metadata().ok()?.blocks() * 512,
            ..log
        })
    };
    let containers = std::fs::read_dir(data_root.join("containers"))
        .into_iter()
        .flatten()
        .flatten();
    let mut logs: Vec<ContainerLog> = containers.take(5000).filter_map(log_of).collect();
    logs.sort_by_key(|log| std::cmp::Reverse(log.bytes));
    logs.truncate(3);
    logs
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_has_free_space_and_a_missing_one_is_absent() {
        let disk = free_space(Path::new("/proc/self/cwd"), "here".into(), true)
            .unwrap()
            .unwrap();
        assert!(
            disk.size_bytes >= disk.available_bytes && disk.size_bytes > 0,
            "{disk:?}"
        );
        assert!(disk.file_system.is_some_and(|kind| !kind.is_empty()));
        assert_eq!(
            free_space(Path::new("/no/such/directory"), String::new(), true),
            Ok(None)
        );
    }

    #[test]
    fn a_read_only_file_system_is_detected() {
        let mounts = std::fs::read_to_string("/proc/self/mounts").unwrap();
        for line in mounts.lines() {
            let mut fields = line.split(' ').skip(1);
            let (Some(target), _, Some(options)) = (fields.next(), fields.next(), fields.next())
            else {
                continue;
            };
            if let Ok(Some(disk)) = free_space(Path::new(target), String::new(), true) {
                let read_only = options.split(',').any(|option| option == "ro");
                // The last mount on a directory hides earlier ones.
                let last = mounts
                    .lines()
                    .rfind(|other| other.split(' ').nth(1) == Some(target));
                assert!(last != Some(line) || disk.read_only == read_only, "{line}");
            }
        }
    }
}
