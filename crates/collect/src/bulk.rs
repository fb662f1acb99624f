//! What fills a file system.

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use swarm_facts::host::Bulk;
use walkdir::WalkDir;

const SEARCHED_FOR: Duration = Duration::from_millis(500);
/// Where things grow. These are searched first, because there is no time for a whole disk.
const USUAL: [&str; 5] = ["/var/log", "/tmp", "/var/tmp", "/var/crash", "/var/backups"];
/// The depth of the folders to which smaller files are counted.
const DEPTH: usize = 5;

/// The files and folders that take at least so many bytes on the file system of a directory.
pub(super) fn largest(directory: &Path, mountinfo: &str, at_least: u64) -> Vec<Bulk> {
    let identity = |path: &Path| path.metadata().ok().map(|found| (found.dev(), found.ino()));
    let Some(own @ (device, _)) = identity(directory) else {
        return Vec::new();
    };
    // Other mounts are left alone: a server that is gone would block.
    let number = format!("{}:{}", libc::major(device), libc::minor(device));
    let mounts = mountinfo.lines().filter_map(|line| {
        let mut fields = line.split(' ');
        Some((fields.nth(2)? == number, PathBuf::from(fields.nth(1)?)))
    });
    let (same, others): (Vec<_>, Vec<_>) = mounts.partition(|(is_same, _)| *is_same);
    let starts = USUAL
        .map(PathBuf::from)
        .into_iter()
        .chain([directory.join("volumes")])
        .chain(same.into_iter().rev().map(|(_, point)| point));
    let (began, mut visited, mut sizes) = (
        Instant::now(),
        std::collections::BTreeSet::new(),
        BTreeMap::<_, u64>::new(),
    );
    for start in starts.chain([directory.to_owned()]) {
        // The directory itself has the many small files of images, so it comes last.
        let is_new = |entry: &walkdir::DirEntry| {
            if entry.depth() > 0 && others.iter().any(|(_, point)| point == entry.path()) {
                return false;
            }
            let found = entry
                .metadata()
                .ok()
                .map(|found| (found.dev(), found.ino()));
            found.is_some_and(|found| {
                found.0 == device && (found != own || start == directory) && visited.insert(found)
            })
        };
        let entries = WalkDir::new(&start)
            .into_iter()
            .filter_entry(is_new)
            .take_while(|_| began.elapsed() < SEARCHED_FOR);
        for entry in entries
            .flatten()
            .filter(|entry| entry.file_type().is_file())
        {
            let bytes = entry.metadata().map_or(0, |found| found.blocks() * 512);
            let folder = || {
                entry
                    .path()
                    .parent()
                    .into_iter()
                    .flatten()
                    .take(DEPTH + 1)
                    .collect()
            };
            let is_large = bytes >= at_least;
            *sizes
                .entry((
                    if is_large {
                        entry.path().to_owned()
                    } else {
                        folder()
                    },
                    is_large,
                ))
                .or_default() += bytes;
        }
    }
    let bulk = |((path, is_file), bytes): ((PathBuf, bool), u64)| Bulk {
        is_inside: path.starts_with(directory),
        path: path.display().to_string(),
        bytes,
        is_file,
    };
    let mut largest: Vec<Bulk> = sizes
        .into_iter()
        .filter(|(_, bytes)| *bytes >= at_least)
        .map(bulk)
        .collect();
    largest.sort_by_key(|bulk| std::cmp::Reverse(bulk.bytes));
    largest
}
