//! Finds a mounted file of settings that has changed since its container started. The next start would be the first to read it.

use super::inspected::inspect_container;
use super::listed::RunningContainer;
use crate::Session;
use crate::concurrency::spawn_detached;
use std::collections::VecDeque;
use std::fs::Metadata;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use swarm_facts::{SignedDuration, Timestamp};

/// The entries of one mount that are looked at, those near its top first.
const MAX_ENTRIES: usize = 500;
/// A start script may write to a writable mount.
const START_TIME: SignedDuration = SignedDuration::from_secs(10);
/// In a folder that the container may write, a file with another ending counts as its data.
const ENDINGS_OF_SETTINGS: [&str; 16] = [
    "cfg",
    "cnf",
    "conf",
    "env",
    "hcl",
    "ini",
    "js",
    "json",
    "properties",
    "py",
    "sh",
    "template",
    "toml",
    "xml",
    "yaml",
    "yml",
];
/// In a read-only folder, the container may read any other file at its start.
const ENDINGS_OF_CONTENT: [&str; 10] = [
    "css", "gif", "html", "ico", "jpg", "log", "pdf", "png", "svg", "webp",
];
/// The system changes these all the time, and programs mount them to watch it.
const SYSTEM_FOLDERS: [&str; 7] = [
    "/dev",
    "/proc",
    "/run",
    "/sys",
    "/var/lib/docker",
    "/var/log",
    "/var/run",
];

pub(super) async fn find_newer_file(
    session: &Session,
    container: &RunningContainer,
) -> Option<String> {
    let mounts = container
        .mounts
        .iter()
        .flatten()
        .filter(|mount| mount.r#type == "bind");
    let mounts =
        Vec::from_iter(mounts.map(|mount| (PathBuf::from(&mount.source), mount.is_writable)));
    if mounts.is_empty() || session.off_node_gap().is_some() {
        return None;
    }

    let started = inspect_container(session, &container.id)
        .await
        .ok()?
        .state
        .started_at?;
    let search = move || Ok(newer_settings(&mounts, started));
    Some(spawn_detached(search).await.ok()??.display().to_string())
}

/// Takes the source of each bind mount of a container, and whether the container may write there.
fn newer_settings(mounts: &[(PathBuf, bool)], started: Timestamp) -> Option<PathBuf> {
    let mut mounts = mounts.iter().filter(|(source, _)| is_of_user(source));
    mounts.find_map(|(source, is_writable)| {
        let grace = if *is_writable && source.is_dir() {
            START_TIME
        } else {
            SignedDuration::ZERO
        };
        find_in(source, *is_writable, started + grace)
    })
}

fn is_of_user(source: &Path) -> bool {
    source != Path::new("/")
        && !SYSTEM_FOLDERS
            .iter()
            .any(|folder| source.starts_with(folder))
}

fn find_in(source: &Path, is_writable: bool, since: Timestamp) -> Option<PathBuf> {
    let is_newer = |file: &Metadata| {
        // A folder changes when a file is removed from it. In a writable one, the container itself may have done that.
        let is_watched = file.is_file() || file.is_symlink() || (file.is_dir() && !is_writable);
        is_watched && has_changed_since(file, since)
    };
    // A link may have been made or switched, and so may the file behind it.
    let has_changed = |path: &Path| {
        let mut both = path.symlink_metadata().into_iter().chain(path.metadata());
        both.any(|file| is_newer(&file))
    };
    if has_changed(source) && (is_writable || !source.is_dir()) {
        return Some(source.to_owned());
    }

    let mut folders = VecDeque::from([source.to_owned()]);
    let mut remaining = MAX_ENTRIES;
    let mut changed_folder = None;
    while let Some(folder) = folders.pop_front() {
        if changed_folder.is_none() && has_changed(&folder) {
            changed_folder = Some(folder.clone());
        }
        for entry in folder.read_dir().into_iter().flatten().flatten() {
            if remaining == 0 {
                return changed_folder;
            }
            remaining -= 1;
            let path = entry.path();
            // `Path::extension` finds none in `.env`.
            let name = entry.file_name().to_string_lossy().into_owned();
            let ending = name.rsplit_once('.').map_or("", |(_, ending)| ending);
            let may_be_settings = match is_writable {
                true => ENDINGS_OF_SETTINGS.contains(&ending),
                false => !ENDINGS_OF_CONTENT.contains(&ending),
            };
            if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                folders.push_back(path);
            } else if may_be_settings && has_changed(&path) {
                return Some(path);
            }
        }
    }
    changed_folder
}

/// A copy may keep the time of its content, but not that of its inode.
pub(super) fn has_changed_since(file: &Metadata, since: Timestamp) -> bool {
    let changed = Timestamp::new(file.ctime(), file.ctime_nsec().try_into().unwrap_or(0));
    changed.is_ok_and(|changed| changed > since)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_link_to_an_old_folder_counts() {
        let folder = tempfile::tempdir().unwrap();
        let link = folder.path().join("current");
        std::fs::create_dir(folder.path().join("2")).unwrap();
        std::os::unix::fs::symlink("2", &link).unwrap();

        let before = Timestamp::now() - SignedDuration::from_mins(1);
        assert_eq!(find_in(&link, true, before), Some(link));
    }

    #[test]
    fn a_file_that_was_removed_from_a_read_only_folder_counts() {
        let folder = tempfile::tempdir().unwrap();
        let before = Timestamp::now() - SignedDuration::from_mins(1);
        std::fs::write(folder.path().join("extra.conf"), "").unwrap();
        std::fs::remove_file(folder.path().join("extra.conf")).unwrap();

        let found = find_in(folder.path(), false, before);
        assert_eq!(found.as_deref(), Some(folder.path()));
    }

    #[test]
    fn in_a_folder_only_settings_count() {
        let folder = tempfile::tempdir().unwrap();
        let path = |name| folder.path().join(name);
        let before = Timestamp::now() - SignedDuration::from_mins(1);
        let after = Timestamp::now() + SignedDuration::from_mins(1);

        std::fs::write(path("rows.db"), "").unwrap();
        assert_eq!(find_in(folder.path(), true, before), None);
        assert_eq!(
            find_in(&path("rows.db"), true, before),
            Some(path("rows.db"))
        );

        // The container cannot have written to a read-only folder.
        assert_eq!(find_in(folder.path(), false, before), Some(path("rows.db")));

        std::fs::create_dir(path("sites")).unwrap();
        std::fs::write(path("sites/shop.conf"), "").unwrap();
        assert_eq!(
            find_in(folder.path(), true, before),
            Some(path("sites/shop.conf"))
        );
        assert_eq!(find_in(folder.path(), true, after), None);

        std::fs::write(path(".env"), "").unwrap();
        assert_eq!(find_in(folder.path(), true, before), Some(path(".env")));
    }
}
