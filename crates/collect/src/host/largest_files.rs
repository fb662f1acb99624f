//! Finds the files and folders that fill a file system.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::Metadata;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use swarm_facts::host::Bulk;
use walkdir::{DirEntry, WalkDir};

const TIME_LIMIT: Duration = Duration::from_millis(500);
/// These folders tend to grow. They are searched first, because there is no time for a whole disk.
const LIKELY_FOLDERS: [&str; 5] = ["/var/log", "/tmp", "/var/tmp", "/var/crash", "/var/backups"];
/// A small file counts towards its folder, or towards its ancestor at this depth.
const MAX_FOLDER_DEPTH: usize = 5;
/// The unit of `st_blocks`, whatever the block size of the file system.
const STAT_BLOCK_BYTES: u64 = 512;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct FileId {
    device: u64,
    inode: u64,
}

impl From<Metadata> for FileId {
    fn from(metadata: Metadata) -> Self {
        Self {
            device: metadata.dev(),
            inode: metadata.ino(),
        }
    }
}

/// A large file, or a folder of smaller files.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Item {
    path: PathBuf,
    is_file: bool,
}

#[derive(Default)]
struct MountPoints {
    same_device: Vec<PathBuf>,
    other_devices: Vec<PathBuf>,
}

/// Keeps the search on one file system, and lets it count each file once.
struct WalkFilter<'a> {
    directory: &'a Path,
    directory_id: FileId,
    other_mounts: Vec<PathBuf>,
    visited: BTreeSet<FileId>,
}

/// Finds the files and folders of at least `min_bytes` on the file system of `directory`, largest first. `directory` is usually
/// the engine's data root.
pub(crate) fn find_largest(directory: &Path, mountinfo: &str, min_bytes: u64) -> Vec<Bulk> {
    let Ok(directory_id) = directory.metadata().map(FileId::from) else {
        return Vec::new();
    };
    let mounts = parse_mount_points(mountinfo, directory_id.device);

    let mut roots = Vec::from(LIKELY_FOLDERS.map(PathBuf::from));
    roots.push(directory.join("volumes"));
    roots.extend(mounts.same_device.into_iter().rev());
    // The directory itself has the many small files of images, so it comes last.
    roots.push(directory.to_owned());

    let filter = WalkFilter {
        directory,
        directory_id,
        other_mounts: mounts.other_devices,
        visited: BTreeSet::new(),
    };
    let mut largest = Vec::new();
    for (Item { path, is_file }, bytes) in measure_sizes(&roots, filter, min_bytes) {
        if bytes >= min_bytes {
            largest.push(Bulk {
                is_inside: path.starts_with(directory),
                path: path.display().to_string(),
                bytes,
                is_file,
            });
        }
    }
    largest.sort_by_key(|bulk| Reverse(bulk.bytes));
    largest
}

fn parse_mount_points(mountinfo: &str, device: u64) -> MountPoints {
    let wanted = format!("{}:{}", libc::major(device), libc::minor(device));
    let mut mounts = MountPoints::default();
    for line in mountinfo.lines() {
        let fields: Vec<&str> = line.split(' ').collect();
        if let [_id, _parent, device, _root, mount_point, ..] = fields[..] {
            if device == wanted {
                mounts.same_device.push(mount_point.into());
            } else {
                mounts.other_devices.push(mount_point.into());
            }
        }
    }
    mounts
}

fn measure_sizes(
    roots: &[PathBuf],
    mut filter: WalkFilter<'_>,
    min_bytes: u64,
) -> BTreeMap<Item, u64> {
    let began = Instant::now();
    let mut sizes = BTreeMap::new();
    for root in roots {
        let files = WalkDir::new(root)
            .into_iter()
            .filter_entry(|entry| filter.admit(entry, root))
            .take_while(|_| began.elapsed() < TIME_LIMIT)
            .flatten()
            .filter(|entry| entry.file_type().is_file());

        for file in files {
            let bytes = file
                .path()
                .symlink_metadata()
                .map_or(0, |metadata| metadata.blocks() * STAT_BLOCK_BYTES);
            let is_large = bytes >= min_bytes;
            let path = if is_large {
                file.into_path()
            } else {
                enclosing_folder(file.path())
            };
            *sizes
                .entry(Item {
                    path,
                    is_file: is_large,
                })
                .or_default() += bytes;
        }
    }
    sizes
}

fn enclosing_folder(file: &Path) -> PathBuf {
    match file.parent() {
        // The first component is `/`.
        Some(folder) => folder.iter().take(MAX_FOLDER_DEPTH + 1).collect(),
        None => PathBuf::new(),
    }
}

impl WalkFilter<'_> {
    /// Whether the walk that began at `root` should count this file or enter this folder. Marks the entry as visited.
    fn admit(&mut self, entry: &DirEntry, root: &Path) -> bool {
        // Do not touch other mounts, because a file server that is gone would block the search.
        if entry.depth() > 0 && self.other_mounts.iter().any(|mount| mount == entry.path()) {
            return false;
        }
        let Ok(id) = entry.path().symlink_metadata().map(FileId::from) else {
            return false;
        };

        let is_searched_later = id == self.directory_id && root != self.directory;
        id.device == self.directory_id.device && !is_searched_later && self.visited.insert(id)
    }
}
