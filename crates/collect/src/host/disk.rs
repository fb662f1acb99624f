//! Free space on the file system of the engine's data root, and on others that the engine and the host write to.

use crate::engine::settings;
use crate::host::files::{self, Mount};
use crate::host::largest_files;
use crate::{Artifact, ArtifactLocation, Session, io_gap, spawn_detached};
use nix::errno::Errno;
use nix::sys::statvfs::{FsFlags, statvfs};
use std::collections::BTreeSet;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use swarm_facts::host::{ContainerLog, Disk};
use swarm_facts::{GapReason, artifact};
use swarm_os::container;

/// The other directories: containerd's data, the logs of the host, and the run-time state of the engine.
const OTHER_DIRECTORIES: [&str; 3] = ["/var/lib/containerd", "/var/log", "/run"];
/// The unit of `st_blocks`, whatever the block size of the file system.
const STAT_BLOCK_BYTES: u64 = 512;

pub(crate) async fn collect_disk(session: &Session) -> Vec<Artifact> {
    if let Some(why) = session.api_only_gap() {
        return vec![
            ArtifactLocation::of::<artifact::Disk>("statvfs of the data root").unavailable(why),
        ];
    }

    let data_root = settings::data_root(session).await;
    let place = ArtifactLocation::of::<artifact::Disk>(format!("statvfs {}", data_root.display()));
    let has_engine_mounts = shares_mounts(session);
    if let Some(why) = files::unmounted_gap(session, &data_root) {
        return vec![place.unavailable(why)];
    }

    let path = session.path(&data_root);
    let shown = data_root.display().to_string();
    let artifact = match spawn_detached(move || free_space(&path, shown, has_engine_mounts)).await {
        Ok(Some(disk)) => place.collected_as_json(&disk),
        Ok(None) => place.absent(),
        Err(why) => place.unavailable(why),
    };
    vec![artifact]
}

/// The other directories that are on separate file systems.
pub(crate) async fn collect_other_disks(session: &Session) -> Vec<Artifact> {
    let place = ArtifactLocation::of::<artifact::OtherDisks>(format!(
        "statvfs {}",
        OTHER_DIRECTORIES.join(", ")
    ));
    if let Some(why) = session.api_only_gap() {
        return vec![place.unavailable(why)];
    }

    let has_engine_mounts = shares_mounts(session);
    let visible = OTHER_DIRECTORIES
        .into_iter()
        .filter(|path| files::unmounted_gap(session, Path::new(path)).is_none());
    let paths: Vec<_> = visible
        .map(|path| (session.path(path), path.to_owned()))
        .collect();
    let data_root = session.path(settings::data_root(session).await);
    let read = move || measure_separate_disks(paths, &data_root, has_engine_mounts);
    vec![match spawn_detached(read).await {
        Ok(disks) => place.collected_as_json(&disks),
        Err(why) => place.unavailable(why),
    }]
}

/// Measures each file system once, and leaves out that of the data root. Each path comes with its name for the report.
fn measure_separate_disks(
    paths: Vec<(PathBuf, String)>,
    data_root: &Path,
    has_engine_mounts: bool,
) -> Result<Vec<Disk>, GapReason> {
    let mut seen_devices = BTreeSet::from_iter(device_of(data_root));
    let mut disks = Vec::new();
    for (path, shown) in paths {
        if let Some(device) = device_of(&path)
            && seen_devices.insert(device)
        {
            disks.extend(free_space(&path, shown, has_engine_mounts)?);
        }
    }
    Ok(disks)
}

fn device_of(path: &Path) -> Option<u64> {
    path.metadata().ok().map(|metadata| metadata.dev())
}

/// Whether the engine has the same mounts as this process.
fn shares_mounts(session: &Session) -> bool {
    !session.foreign().hides_node_files() && !container::uses_host_files()
}

/// Measures the file system of a directory.
///
/// In a container, `:ro` makes a mount read-only although its file system is writable. Such a mount counts as read-only
/// only if the engine has the same mounts as this process.
fn free_space(
    path: &Path,
    shown: String,
    has_engine_mounts: bool,
) -> Result<Option<Disk>, GapReason> {
    let stat = match statvfs(path) {
        Ok(stat) => stat,
        Err(Errno::ENOENT) => return Ok(None),
        Err(errno) => return Err(io_gap(&errno.into(), &format!("statvfs {shown}"))),
    };

    let mountinfo = swarm_os::proc_table::text("/proc/self/mountinfo").unwrap_or_default();
    let real = path.canonicalize().unwrap_or_else(|_| path.to_owned());
    let mount = Mount::find(&mountinfo, &real);
    let read_only = stat.flags().contains(FsFlags::ST_RDONLY);
    let size = stat.blocks() * stat.fragment_size();
    let free = stat.blocks_available() * stat.fragment_size();
    // The search for large files starts at absolute paths such as `/var/log`, which lie outside any other root directory.
    let is_host_path = path == Path::new(&shown);
    let searches_large_files = is_almost_full(free, size) && is_host_path && !read_only;
    let tenth_of_disk = size / 10;
    let has_under_a_fifth_free = stat.blocks_available() < stat.blocks() / 5;

    Ok(Some(Disk {
        largest: if searches_large_files {
            largest_files::find_largest(&real, &mountinfo, tenth_of_disk)
        } else {
            Vec::new()
        },
        path: shown,
        size_bytes: size,
        available_bytes: free,
        inodes: stat.files(),
        inodes_free: stat.files_free(),
        read_only: read_only && (has_engine_mounts || mount.is_none_or(|mount| mount.read_only)),
        file_system: mount.map(|mount| mount.kind.to_owned()),
        task_database_bytes: path
            .join(Disk::TASK_DATABASE)
            .metadata()
            .ok()
            .map(|file| file.len()),
        largest_logs: if has_under_a_fifth_free {
            largest_logs(path)
        } else {
            Vec::new()
        },
    }))
}

/// Whether less than 2% is free, or both less than 25% and less than 64 MiB.
fn is_almost_full(free: u64, size: u64) -> bool {
    free < size / 50 || (free < size / 4 && free < 64 << 20)
}

/// The three largest logs of the first 5,000 containers below a data root.
fn largest_logs(data_root: &Path) -> Vec<ContainerLog> {
    let containers = std::fs::read_dir(data_root.join("containers"))
        .into_iter()
        .flatten()
        .flatten();
    let mut logs: Vec<ContainerLog> = containers
        .take(5000)
        .filter_map(|folder| measure_log(data_root, &folder))
        .collect();
    logs.sort_by_key(|log| std::cmp::Reverse(log.bytes));
    logs.truncate(3);
    logs
}

fn measure_log(data_root: &Path, container_folder: &std::fs::DirEntry) -> Option<ContainerLog> {
    let mut log = ContainerLog {
        container: container_folder.file_name().into_string().ok()?,
        bytes: 0,
    };
    log.bytes = data_root.join(log.path()).metadata().ok()?.blocks() * STAT_BLOCK_BYTES;
    Some(log)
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
