//! Reads a container's settings files, secrets and volumes.

use super::inspected::{Inspected, Mount, MountSpec};
use crate::workloads::netns::Process;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use swarm_facts::connection::{AnonymousVolume, Client, EditedFile, Origin, is_settings_file};

/// The most files of a container that are read, and the most names in a folder.
const MAX_FILES: usize = 128;

/// The largest file of settings, in bytes.
pub(super) const MAX_BYTES: usize = 128 << 10;

/// These files mark the data folders of PostgreSQL, MySQL and MongoDB.
const DATABASE_MARKERS: [&str; 3] = ["PG_VERSION", "ibdata1", "WiredTiger"];

/// Finds an anonymous volume with files that were meant to be kept. Either it hides a part of a named mount, or it has a
/// database's data although the service asks for a volume.
pub(super) fn find_anonymous_volume(
    process: &Process,
    inspected: &Inspected,
) -> Option<AnonymousVolume> {
    let mounts = inspected.mounts();
    // A named mount is one for which the specification gives a source: a volume name or a path on the node.
    let (named, unnamed): (Vec<&Mount>, Vec<&Mount>) = mounts
        .iter()
        .partition(|mount| find_spec(inspected, mount).is_some_and(|spec| !spec.source.is_empty()));
    let has_named_volume = named.iter().any(|mount| mount.r#type == "volume");

    for volume in unnamed.iter().filter(|mount| mount.r#type == "volume") {
        let path = Path::new(&volume.destination);
        // A volume that is not in the specification comes from a `VOLUME` line of the image.
        let is_in_spec = find_spec(inspected, volume).is_some();
        let hidden_mount = if is_in_spec {
            None
        } else {
            named
                .iter()
                .find(|mount| path.starts_with(&mount.destination))
        };

        let files = process.list(path, MAX_FILES);
        let has_database = files
            .iter()
            .any(|file| DATABASE_MARKERS.contains(&file.as_str()));
        let asks_for_volume = is_in_spec || has_named_volume;
        let misplaces_database = has_database && asks_for_volume;
        let diverts_files = hidden_mount.is_some() && !files.is_empty();
        if misplaces_database || diverts_files {
            return Some(AnonymousVolume {
                path: volume.destination.clone(),
                source: volume.source.clone(),
                inside: hidden_mount.map(|mount| mount.destination.clone()),
            });
        }
    }
    None
}

fn find_spec<'a>(inspected: &'a Inspected, mount: &Mount) -> Option<&'a MountSpec> {
    let specs = inspected.host_config.mounts.as_ref()?;
    specs
        .iter()
        .find(|spec| Path::new(&spec.target) == Path::new(&mount.destination))
}

/// Lists the secrets that consist of one line with a trailing line break.
pub(super) fn secrets_with_line_break(process: &Process) -> Vec<String> {
    let mut names = process.list(Path::new("/run/secrets"), MAX_FILES);
    names.retain(|name| {
        read_text(process, &format!("/run/secrets/{name}"))
            .is_some_and(|secret| secret.ends_with('\n') && secret.lines().count() == 1)
    });
    names
}

/// Finds the bind-mounted settings file that changed last. Mounted folders do not count, because the program itself may write there.
pub(super) fn last_edited(mounts: &[Mount]) -> Option<EditedFile> {
    mounts
        .iter()
        .filter(|mount| mount.r#type == "bind" && is_settings_file(&mount.destination))
        .filter_map(read_edit_time)
        .max_by_key(|file| file.at)
}

fn read_edit_time(mount: &Mount) -> Option<EditedFile> {
    let metadata = Path::new(&mount.source).metadata().ok()?;
    if !metadata.is_file() {
        return None;
    }
    Some(EditedFile {
        source: mount.source.clone(),
        at: metadata.modified().ok()?.try_into().ok()?,
    })
}

/// Reads a file of the container, if it is small and no binary.
pub(super) fn read_text(process: &Process, path: &str) -> Option<String> {
    let content = process.file(path.trim_start_matches('/')).ok()??;
    let (text, _) = swarm_facts::encoding::decode(&content);
    (text.len() <= MAX_BYTES && !text.contains('\0')).then_some(text)
}

/// The paths and texts of the files that the command names, that are mounted, or that are in a mounted folder.
pub(super) fn read_settings_files(
    process: &Process,
    args: &[String],
    working_dir: &str,
) -> Vec<(String, String)> {
    // A path may follow `=`, as in `--config=app.yml`, or be a word in the script of `sh -c`.
    let words = args
        .iter()
        .flat_map(|arg| arg.split([' ', '=']))
        .filter(|word| is_settings_file(word));
    let named = words.map(|word| {
        Path::new("/")
            .join(working_dir)
            .join(word)
            .display()
            .to_string()
    });
    let mounted = process
        .local_mounts()
        .into_iter()
        .flat_map(|mount| paths_in_mount(process, mount.point));

    let mut seen = BTreeSet::new();
    named
        .chain(mounted)
        .filter(|path| seen.insert(path.clone()))
        .take(MAX_FILES)
        .filter_map(|path| read_text(process, &path).map(|text| (path, text)))
        .collect()
}

/// Lists the settings files in a mounted folder, and then the mount point, which may itself be a file.
fn paths_in_mount(process: &Process, mount_point: String) -> Vec<String> {
    let mut paths = Vec::new();
    for name in process.list(Path::new(&mount_point), MAX_FILES) {
        if is_settings_file(&name) {
            paths.push(format!("{mount_point}/{name}"));
        }
    }
    paths.push(mount_point);
    paths
}

/// Adds the path on the node to each line that the client quotes from a file.
///
/// `real_path` must resolve symbolic links as the container does, because on the node they could lead anywhere.
pub(super) fn add_sources(
    client: &mut Client,
    mounts: &[Mount],
    real_path: impl Fn(&str) -> Option<PathBuf>,
) {
    let mut lines = Vec::new();
    for dependency in &mut client.dependencies {
        if let Origin::File { at, .. } = &mut dependency.origin {
            lines.push(at);
        }
    }
    lines.extend(&mut client.loopback);
    if let Some(table) = &mut client.routing {
        lines.extend(
            table
                .routes
                .iter_mut()
                .filter_map(|route| route.file.as_mut()),
        );
    }

    for line in lines {
        if let Some(source) = path_on_node(&line.path, mounts, &real_path) {
            line.source = Some(source.display().to_string());
        }
    }
}

fn path_on_node(
    path: &str,
    mounts: &[Mount],
    real_path: impl Fn(&str) -> Option<PathBuf>,
) -> Option<PathBuf> {
    let path = real_path(path)?;
    let enclosing = mounts.iter().filter_map(|mount| {
        let relative = path.strip_prefix(real_path(&mount.destination)?).ok()?;
        Some((mount, relative))
    });
    let (innermost, relative) = enclosing.min_by_key(|(_, relative)| relative.iter().count())?;

    // Other mounts, such as a tmpfs, have no path on the node.
    if !["bind", "volume"].contains(&innermost.r#type.as_str()) {
        return None;
    }
    Some(
        Path::new(&innermost.source)
            .iter()
            .chain(relative)
            .collect(),
    )
}
