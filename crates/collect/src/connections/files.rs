//! The files of a container that may name what it connects to.

use super::inspected::{Inspected, Mount};
use crate::netns::Process;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use swarm_facts::connection::{AnonymousVolume, Client, EditedFile, Origin, is_settings_file};

/// The most files of a container that are read, and the most names in a folder.
const MAX_FILES: usize = 128;

/// The largest file of settings, in bytes.
pub(super) const MAX_BYTES: usize = 128 << 10;

/// The files by which PostgreSQL, MySQL and MongoDB know their folders.
const OF_DATABASES: [&str; 3] = ["PG_VERSION", "ibdata1", "WiredTiger"];

/// An anonymous volume with files that were meant to be kept: it covers a part of a mount, or a database has its data in it
/// although the specification asks for a volume.
pub(super) fn anonymous_volume(
    process: &Process,
    inspected: &Inspected,
) -> Option<AnonymousVolume> {
    let asked = || inspected.host_config.mounts.iter().flatten();
    let asking =
        |mount: &Mount| asked().find(|it| Path::new(&it.target) == Path::new(&mount.destination));
    let is_named = |mount: &&Mount| asking(mount).is_some_and(|it| !it.source.is_empty());
    let mounts = || inspected.mounts.iter().flatten();
    let volumes = || mounts().filter(|it| it.r#type == "volume");
    volumes().filter(|it| !is_named(it)).find_map(|volume| {
        let path = Path::new(&volume.destination);
        let above = mounts()
            .filter(is_named)
            .find(|it| path.starts_with(&it.destination) && asking(volume).is_none());
        let is_wanted = asking(volume).is_some() || volumes().any(|it| is_named(&it));
        let files = process.list(path, MAX_FILES);
        let is_database = is_wanted
            && files
                .iter()
                .any(|file| OF_DATABASES.contains(&file.as_str()));
        (is_database || above.is_some() && !files.is_empty()).then(|| AnonymousVolume {
            path: volume.destination.clone(),
            source: volume.source.clone(),
            inside: above.map(|it| it.destination.clone()),
        })
    })
}

/// The names of its secrets that are one line and a line break.
pub(super) fn with_line_break(process: &Process) -> Vec<String> {
    let has_break = |name: &String| {
        text(process, &format!("/run/secrets/{name}"))
            .is_some_and(|it| it.ends_with('\n') && it.lines().count() == 1)
    };
    process
        .list(Path::new("/run/secrets"), MAX_FILES)
        .into_iter()
        .filter(has_break)
        .collect()
}

/// The newest of the files of settings that are mounted one by one. In a mounted folder, the program may write itself.
pub(super) fn last_edited(mounts: &[Mount]) -> Option<EditedFile> {
    let edited = |mount: &Mount| {
        let file = Path::new(&mount.source)
            .metadata()
            .ok()
            .filter(std::fs::Metadata::is_file)?;
        Some(EditedFile {
            source: mount.source.clone(),
            at: file.modified().ok()?.try_into().ok()?,
        })
    };
    let settings = mounts
        .iter()
        .filter(|mount| mount.r#type == "bind" && is_settings_file(&mount.destination));
    settings.filter_map(edited).max_by_key(|file| file.at)
}

/// A small text file of the container.
pub(super) fn text(process: &Process, path: &str) -> Option<String> {
    let content = process.file(path.trim_start_matches('/')).ok()??;
    String::from_utf8(content)
        .ok()
        .filter(|text| text.len() <= MAX_BYTES)
}

/// The paths and texts of the files that the command names, that are mounted, or that are in a mounted folder.
pub(super) fn settings(
    process: &Process,
    args: &[String],
    working_dir: &str,
) -> Vec<(String, String)> {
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
    let mounted = process.local_mounts().into_iter().flat_map(|(point, _)| {
        let inside = process
            .list(Path::new(&point), MAX_FILES)
            .into_iter()
            .filter(|name| is_settings_file(name));
        inside
            .map(|name| format!("{point}/{name}"))
            .chain([point.clone()])
            .collect::<Vec<_>>()
    });
    let mut seen = BTreeSet::new();
    let read = |path: String| text(process, &path).map(|text| (path, text));
    named
        .chain(mounted)
        .filter(|path| seen.insert(path.clone()))
        .take(MAX_FILES)
        .filter_map(read)
        .collect()
}

/// Notes for each line of a file where the node has that file. `real_path` resolves links as the container does: on the node they
/// could lead anywhere.
pub(super) fn add_sources(
    client: &mut Client,
    mounts: &[Mount],
    real_path: impl Fn(&str) -> Option<PathBuf>,
) {
    let of_dependencies =
        client
            .dependencies
            .iter_mut()
            .filter_map(|dependency| match &mut dependency.origin {
                Origin::File { at, .. } => Some(at),
                _ => None,
            });
    let routes = client
        .routing
        .iter_mut()
        .flat_map(|table| &mut table.routes);
    for at in of_dependencies
        .chain(&mut client.loopback)
        .chain(routes.filter_map(|route| route.file.as_mut()))
    {
        let Some(path) = real_path(&at.path) else {
            continue;
        };
        let above = mounts.iter().filter_map(|mount| {
            Some((
                mount,
                path.strip_prefix(real_path(&mount.destination)?).ok()?,
            ))
        });
        let Some((mount, below)) = above.min_by_key(|(_, below)| below.iter().count()) else {
            continue;
        };
        if ["bind", "volume"].contains(&mount.r#type.as_str()) {
            let on_node: PathBuf = Path::new(&mount.source).iter().chain(below).collect();
            at.source = Some(on_node.display().to_string());
        }
    }
}
