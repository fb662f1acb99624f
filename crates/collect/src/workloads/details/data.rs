//! Finds data that a service writes outside any mount, and volumes that hide newer files of its image.

use crate::workloads::netns::Process;
use crate::{Session, filters, spawn_detached};
use serde::Deserialize;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use swarm_facts::container::Container;
use swarm_facts::detail::Unmounted;

/// A folder with one of these in its path holds nothing that is meant to last.
const TRANSIENT: [&str; 12] = [
    ".cache",
    ".npm",
    "__pycache__",
    "cache",
    "dev",
    "etc",
    "log",
    "logs",
    "run",
    "sessions",
    "temp",
    "tmp",
];
const MAX_FOLDERS: usize = 5;
const MAX_ENTRIES: usize = 2_000;

/// Finds the files that a running task has created outside its mounts, and those that were lost with the previous task.
pub(super) async fn find_unmounted_data(
    session: &Session,
    running: &[&Container],
) -> Option<Vec<Unmounted>> {
    let container = running.first()?;
    let present = list_created_files(session, container.id.as_str()).await?;

    // The engine lists the newest container first, so this query finds the service's previous task.
    let label = format!("com.docker.swarm.service.id={}", container.service);
    let query = filters(&[("label", &[&label]), ("status", &["exited"])]);
    let ended: Vec<Value> = session
        .engine()
        .await
        .ok()?
        .read(&format!("/containers/json?limit=1&{query}"))
        .await
        .ok()?;

    let mut found = Vec::new();
    if let Some(id) = ended.first().and_then(|ended| ended["Id"].as_str()) {
        let mounts = inspect_mounts(session, container.id.as_str()).await;
        // A file is not lost if the running task has it too, or if a mount now covers its path.
        let mut lost = list_created_files(session, id).await.unwrap_or_default();
        lost.retain(|path| !present.contains(path));
        lost.retain(|path| {
            !mounts
                .iter()
                .any(|mount| path.starts_with(&mount.destination))
        });
        found = count_by_folder(&lost, id);
        for folder in &mut found {
            folder.is_lost = true;
        }
    }
    found.extend(count_by_folder(&present, container.id.as_str()));
    Some(found)
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Mount {
    r#type: String,
    source: PathBuf,
    destination: PathBuf,
    #[serde(default)]
    driver: String,
}

async fn inspect_mounts(session: &Session, container: &str) -> Vec<Mount> {
    let inspected = session
        .inspect_as::<Value>(container)
        .await
        .unwrap_or_default();
    Vec::deserialize(&inspected["Mounts"]).unwrap_or_default()
}

/// Lists the paths that `docker diff` shows as added, without their parent folders and without mount points.
async fn list_created_files(session: &Session, container: &str) -> Option<BTreeSet<PathBuf>> {
    const ADDED: u8 = 1;
    #[derive(Deserialize)]
    #[serde(rename_all = "PascalCase")]
    struct Change {
        path: PathBuf,
        kind: u8,
    }

    let changes: Option<Vec<Change>> = session
        .engine()
        .await
        .ok()?
        .read(&format!("/containers/{container}/changes"))
        .await
        .ok()?;
    let changes = changes.unwrap_or_default();
    let mounts = inspect_mounts(session, container).await;

    let mut parents_and_mount_points: BTreeSet<&Path> = changes
        .iter()
        .filter_map(|change| change.path.parent())
        .collect();
    parents_and_mount_points.extend(mounts.iter().map(|mount| mount.destination.as_path()));

    let added = changes
        .iter()
        .filter(|change| change.kind == ADDED)
        .map(|change| change.path.as_path())
        .filter(|path| !parents_and_mount_points.contains(path) && !is_transient(path));
    Some(added.map(Path::to_owned).collect())
}

fn is_transient(path: &Path) -> bool {
    path.iter()
        .any(|part| TRANSIENT.iter().any(|name| part == *name))
}

/// Counts the files in each folder except the root, and returns the fullest folders.
fn count_by_folder(paths: &BTreeSet<PathBuf>, container: &str) -> Vec<Unmounted> {
    let mut counts: BTreeMap<&Path, usize> = BTreeMap::new();
    for folder in paths
        .iter()
        .filter_map(|path| path.parent())
        .filter(|folder| folder.parent().is_some())
    {
        *counts.entry(folder).or_default() += 1;
    }

    let short_id: String = container.chars().take(12).collect();
    let mut folders: Vec<Unmounted> = counts
        .into_iter()
        .map(|(folder, files)| Unmounted {
            folder: folder.display().to_string(),
            files,
            container: short_id.clone(),
            is_lost: false,
        })
        .collect();
    folders.sort_by_key(|folder| std::cmp::Reverse(folder.files));
    folders.truncate(MAX_FOLDERS);
    folders
}

/// The engine fills a volume from the image only once, so the files of a later image stay hidden below it.
pub(super) async fn find_hidden_image_files(
    session: &Session,
    running: &[&Container],
) -> Option<Vec<String>> {
    if session.off_node_gap().is_some() {
        return None;
    }

    let container = (*running.first()?).clone();
    let mounts = inspect_mounts(session, container.id.as_str()).await;
    spawn_detached(move || Ok(find_covered_files(&Process::open(&container)?, &mounts)))
        .await
        .ok()
}

fn find_covered_files(process: &Process, mounts: &[Mount]) -> Vec<String> {
    let local_mounts = process.local_mounts();
    let layers = image_layers(&process.table("mountinfo"));

    mounts
        .iter()
        .filter(|mount| mount.r#type == "volume" && mount.driver == "local")
        // A volume of the `local` driver can still be on NFS, where a read may block.
        .filter(|volume| {
            local_mounts
                .iter()
                .any(|mount| volume.destination == Path::new(&mount.point))
        })
        .flat_map(|volume| newer_in_image(volume, &layers))
        .take(MAX_FOLDERS)
        .collect()
}

/// Lists the folders of the image's layers, top layer first, from the options of the overlay mount.
fn image_layers(mountinfo: &str) -> Vec<PathBuf> {
    let layers = mountinfo
        .split([',', '\n'])
        .find_map(|option| option.strip_prefix("lowerdir="))
        .unwrap_or_default();
    layers
        .split(':')
        .filter(|layer| layer.starts_with('/'))
        .filter_map(|layer| Path::new(layer).canonicalize().ok())
        .collect()
}

/// Lists the files of a volume for which the image has a newer version of another size.
fn newer_in_image(volume: &Mount, layers: &[PathBuf]) -> Vec<String> {
    let mut seen = BTreeSet::new();
    let mut newer = Vec::new();
    for layer in layers {
        let folder = layer.join(
            volume
                .destination
                .strip_prefix("/")
                .unwrap_or(&volume.destination),
        );
        // A link in an image must not lead to the files of the node.
        if !folder.canonicalize().is_ok_and(|real| real == folder) {
            continue;
        }

        for entry in walkdir::WalkDir::new(&folder)
            .into_iter()
            .take(MAX_ENTRIES)
            .flatten()
        {
            let Ok(path) = entry.path().strip_prefix(&folder) else {
                continue;
            };
            let (Ok(in_image), Ok(in_volume)) = (
                entry.metadata(),
                volume.source.join(path).symlink_metadata(),
            ) else {
                continue;
            };

            // The layers come top first, and the container would see only the topmost copy of a file.
            let is_topmost = seen.insert(path.to_owned());
            let is_updated = in_image.len() != in_volume.len()
                && in_image.modified().ok() > in_volume.modified().ok();
            if is_topmost && in_image.is_file() && is_updated {
                newer.push(volume.destination.join(path).display().to_string());
            }
        }
    }
    newer
}
