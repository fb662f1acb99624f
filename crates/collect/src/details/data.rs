//! Where the data of a service lives: outside any mount, or in a volume that covers newer files of its image.

use crate::netns::Process;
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

/// The files that a running task has created, and those of the task before it that none has.
pub(super) async fn unmounted(session: &Session, running: &[&Container]) -> Option<Vec<Unmounted>> {
    let container = running.first()?;
    let present = created(session, container.id.as_str()).await?;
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
        let mounts = mounts(session, container.id.as_str()).await;
        let mut lost = created(session, id).await.unwrap_or_default();
        lost.retain(|path| {
            !present.contains(path)
                && !mounts
                    .iter()
                    .any(|mount| path.starts_with(&mount.destination))
        });
        found.extend(by_folder(&lost, id, true));
    }
    found.extend(by_folder(&present, container.id.as_str(), false));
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

async fn mounts(session: &Session, container: &str) -> Vec<Mount> {
    let inspected = session
        .inspect_as::<Value>(container)
        .await
        .unwrap_or_default();
    Vec::deserialize(&inspected["Mounts"]).unwrap_or_default()
}

/// What `docker diff` lists as added, without the folders above it and without mount points.
async fn created(session: &Session, container: &str) -> Option<BTreeSet<PathBuf>> {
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
    let (changes, mounts) = (
        changes.unwrap_or_default(),
        mounts(session, container).await,
    );
    let mut folders: BTreeSet<&Path> = changes
        .iter()
        .filter_map(|change| change.path.parent())
        .collect();
    folders.extend(mounts.iter().map(|mount| mount.destination.as_path()));
    let lasts = |path: &Path| {
        !path
            .iter()
            .any(|part| TRANSIENT.iter().any(|name| part == *name))
    };
    let added = changes.iter().filter(|change| {
        change.kind == ADDED && !folders.contains(change.path.as_path()) && lasts(&change.path)
    });
    Some(
        added
            .map(|change| change.path.clone())
            .collect::<BTreeSet<_>>(),
    )
}

fn by_folder(paths: &BTreeSet<PathBuf>, container: &str, is_lost: bool) -> Vec<Unmounted> {
    let mut counts: BTreeMap<&Path, usize> = BTreeMap::new();
    for folder in paths
        .iter()
        .filter_map(|path| path.parent())
        .filter(|folder| folder.parent().is_some())
    {
        *counts.entry(folder).or_default() += 1;
    }
    let container: String = container.chars().take(12).collect();
    let unmounted = |(folder, files): (&Path, usize)| Unmounted {
        folder: folder.display().to_string(),
        files,
        container: container.clone(),
        is_lost,
    };
    let mut folders: Vec<Unmounted> = counts.into_iter().map(unmounted).collect();
    folders.sort_by_key(|folder| std::cmp::Reverse(folder.files));
    folders.truncate(MAX_FOLDERS);
    folders
}

/// The engine fills a volume from the image only once, so the files of a later image stay hidden below it.
pub(super) async fn covered(session: &Session, running: &[&Container]) -> Option<Vec<String>> {
    if session.elsewhere().is_some() {
        return None;
    }
    let container = (*running.first()?).clone();
    let mut volumes = mounts(session, container.id.as_str()).await;
    spawn_detached(move || {
        let process = Process::open(&container)?;
        let local = process.local_mounts();
        volumes.retain(|mount| {
            mount.r#type == "volume"
                && mount.driver == "local"
                && local
                    .iter()
                    .any(|(point, _)| mount.destination == Path::new(point))
        });
        let table = process.table("mountinfo");
        let layers = table
            .split([',', '\n'])
            .find_map(|option| option.strip_prefix("lowerdir="))
            .unwrap_or_default();
        let layers: Vec<PathBuf> = layers
            .split(':')
            .filter(|layer| layer.starts_with('/'))
            .filter_map(|layer| Path::new(layer).canonicalize().ok())
            .collect();
        Ok(volumes
            .iter()
            .flat_map(|volume| newer_in_image(volume, &layers))
            .take(MAX_FOLDERS)
            .collect())
    })
    .await
    .ok()
}

/// `layers` begins with the top one.
fn newer_in_image(volume: &Mount, layers: &[PathBuf]) -> Vec<String> {
    let (mut seen, mut newer) = (BTreeSet::new(), Vec::new());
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
            let (Ok(own), Ok(above)) = (
                entry.metadata(),
                volume.source.join(path).symlink_metadata(),
            ) else {
                continue;
            };
            if seen.insert(path.to_owned())
                && own.is_file()
                && own.len() != above.len()
                && own.modified().ok() > above.modified().ok()
            {
                newer.push(volume.destination.join(path).display().to_string());
            }
        }
    }
    newer
}
