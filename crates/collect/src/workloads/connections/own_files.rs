//! Finds the files that a task has written into its container's own layer or into a tmpfs. The next task does not get them.
//!
//! `docker diff` compares the whole image, which takes seconds for a large one. The upper folder of the overlay has only the changes.

use super::inspected::inspect_container;
use super::listed::RunningContainer;
use super::newer_file::has_changed_since;
use crate::Session;
use crate::concurrency::spawn_detached;
use crate::workloads::netns::Process;
use crate::workloads::usage::tmpfs_mount_points;
use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use swarm_facts::{SignedDuration, Timestamp};

/// The entries of one layer that are looked at, those near its top first.
const MAX_ENTRIES: usize = 2_000;
const MAX_NAMED: usize = 3;
/// What a start script writes at once, such as settings from a template, it writes for the next task too.
const START_TIME: SignedDuration = SignedDuration::from_secs(1);

/// Folders whose files no program expects to find after a restart.
const RUN_TIME_FOLDERS: [&str; 9] = [
    "/dev",
    "/proc",
    "/run",
    "/sys",
    "/var/cache",
    "/var/lib/nginx",
    "/var/lock",
    "/var/log",
    "/var/run",
];
const CACHE_FOLDERS: [&str; 4] = [".cache", ".npm", "__pycache__", "node-compile-cache"];
/// The JVM keeps its counters in a folder of /tmp whose name begins so.
const JVM_FOLDER: &str = "hsperfdata_";
const RUN_TIME_ENDINGS: [&str; 7] = [".lock", ".log", ".pid", ".pyc", ".sock", ".swp", ".tmp"];
/// A file of this size counts whatever its name is. Kafka's data ends in `.log`.
const LARGE_BYTES: u64 = 1 << 20;

/// `None` if the layer cannot be read, as with a storage driver other than overlay.
pub(super) async fn find_own_files(
    session: &Session,
    container: &RunningContainer,
) -> Option<Vec<String>> {
    if session.off_node_gap().is_some() {
        return None;
    }
    let state = inspect_container(session, &container.id).await.ok()?.state;
    let (pid, id) = (state.pid, container.id.clone());
    let since = state.started_at? + START_TIME;

    let search = move || {
        let mounts = Process::new(pid, &id)?.table("mountinfo");
        Ok(search_layers(&mounts, pid, since))
    };
    spawn_detached(search).await.ok()?
}

fn search_layers(mounts: &str, pid: u32, since: Timestamp) -> Option<Vec<String>> {
    let root_mount = mounts
        .lines()
        .find(|line| line.split(' ').nth(4) == Some("/"))?;
    let mut options = root_mount.split(',');
    let upper = options.find_map(|option| option.strip_prefix("upperdir="))?;

    let mut found = find_written(Path::new(upper), Path::new("/"), since)?;
    for point in tmpfs_mount_points(mounts) {
        if !is_run_time_folder(Path::new(point)) {
            let folder = format!("/proc/{pid}/root{point}");
            found.extend(find_written(Path::new(&folder), Path::new(point), since)?);
        }
    }
    found.truncate(MAX_NAMED);
    Some(found)
}

/// `inside` is the path of `top` in the container. A folder with several files stands for them, because the names of uploads
/// are private. `None` if nothing was found, although not all was seen.
fn find_written(top: &Path, inside: &Path, since: Timestamp) -> Option<Vec<String>> {
    let mut found = Vec::new();
    let mut folders = VecDeque::from([(top.to_owned(), inside.to_owned())]);
    let mut remaining = MAX_ENTRIES;
    while let Some((folder, inside)) = folders.pop_front()
        && found.len() < MAX_NAMED
    {
        let mut entries = Vec::from_iter(folder.read_dir().ok()?.flatten().take(remaining));
        entries.sort_by_key(std::fs::DirEntry::file_name);
        remaining -= entries.len();

        let mut written: Vec<PathBuf> = Vec::new();
        for entry in entries {
            let path = inside.join(entry.file_name());
            // A file may be removed while the folder is read.
            let Ok(file) = entry.metadata() else { continue };
            if file.is_dir() && !is_run_time_folder(&path) {
                folders.push_back((entry.path(), path));
            } else if file.is_file()
                && has_changed_since(&file, since)
                && may_be_data(&path, file.len())
            {
                written.push(path);
            }
        }
        match &written[..] {
            [] => {}
            [file, ..] if written.len() == 1 || inside == Path::new("/") => {
                found.push(file.display().to_string())
            }
            _ => found.push(format!("{}/", inside.display())),
        }
        if remaining == 0 {
            return (!found.is_empty()).then_some(found);
        }
    }
    Some(found)
}

fn is_run_time_folder(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    RUN_TIME_FOLDERS.iter().any(|top| path.starts_with(top))
        || CACHE_FOLDERS.contains(&&*name)
        || name.starts_with(JVM_FOLDER)
}

fn may_be_data(file: &Path, bytes: u64) -> bool {
    let name = file.file_name().unwrap_or_default().to_string_lossy();
    let is_shell_history = name.starts_with('.') && name.ends_with("_history");
    let has_run_time_ending = RUN_TIME_ENDINGS.iter().any(|ending| name.ends_with(ending));
    bytes >= LARGE_BYTES || !(is_shell_history || has_run_time_ending)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_data_that_was_written_after_the_start_counts() {
        let layer = tempfile::tempdir().unwrap();
        let write = |paths: &[&str]| {
            for path in paths.iter().map(|path| layer.path().join(path)) {
                std::fs::create_dir_all(path.parent().unwrap()).unwrap();
                std::fs::write(path, "x").unwrap();
            }
        };
        let find = |minutes| {
            let since = Timestamp::now() + SignedDuration::from_mins(minutes);
            find_written(layer.path(), Path::new("/"), since).unwrap()
        };

        write(&[
            "run/app",
            "nginx.pid",
            "tmp/hsperfdata_root/1",
            "root/.ash_history",
            "app/__pycache__/a",
            "var/log/b",
        ]);
        assert_eq!(find(-1), [""; 0]);

        write(&[
            "app/data.sqlite",
            "srv/uploads/a",
            "srv/uploads/b",
            "tmp/a.db",
        ]);
        assert_eq!(find(-1), ["/app/data.sqlite", "/tmp/a.db", "/srv/uploads/"]);
        assert_eq!(find(1), [""; 0]);
        assert!(may_be_data(Path::new("/tmp/order_history"), 1));
        assert!(may_be_data(Path::new("/tmp/kafka-logs/0.log"), LARGE_BYTES));
    }
}
