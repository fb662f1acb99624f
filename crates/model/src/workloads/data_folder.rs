//! The official image of a database stores its data in one folder, so a volume at any other path keeps nothing.

use super::view::Mount;
use super::{Flaw, Setting, Workload};
use crate::Confidence;
use crate::remedy::shell_quote;
use swarm_catalogue::programs::{DataFolder, PROGRAMS};
use swarm_facts::app::version;

/// Variables and options that name another folder.
const FOLDER_OVERRIDES: &[&str] = &[
    "PGDATA",
    "--datadir",
    "--dbpath",
    "INFLUXD_BOLT_PATH",
    "RABBITMQ_MNESIA_BASE",
];

/// PostgreSQL's data folder before version 18.
const OLD_POSTGRES_FOLDER: &str = "/var/lib/postgresql/data";

/// Finds a volume that is mounted just above or below the data folder.
pub fn flaws(service: &Workload<'_>, _: &[Workload<'_>]) -> Vec<Flaw> {
    find_misplaced_volume(service).into_iter().collect()
}

fn find_misplaced_volume(service: &Workload<'_>) -> Option<Flaw> {
    let known = data_folder_of(service)?;
    let folder = known.folder.as_str();
    let mut mounts = service.mounts.iter();
    let is_data_folder_mounted = mounts
        .clone()
        .map(|mount| target_of(&mount.value))
        .any(|target| target == folder || Some(target) == known.inner.as_deref());
    if is_data_folder_mounted {
        return None;
    }
    let Setting { line, value: mount } =
        mounts.find(|mount| is_meant_for(target_of(&mount.value), folder))?;

    let name = service.name.value;
    let target = target_of(mount);
    let effect = if target == OLD_POSTGRES_FOLDER {
        "its image expects the data in another folder and refuses to start"
    } else {
        "its image stores the data in another folder, so each new task starts empty"
    };
    let added = corrected_mount(mount, folder);
    Some(Flaw {
        summary: format!("{name} mounts a volume at {target}, but {effect}"),
        settings: vec![Setting {
            line: *line,
            value: format!(
                "{} is mounted at {target}, and not at {folder}",
                mount.source
            ),
        }],
        // The folder depends on the version, which is only a guess for a tag such as `latest`.
        confidence: if version(service.image).is_some() {
            Confidence::High
        } else {
            Confidence::Medium
        },
        title: format!("Mount the volume of {name} at {folder}"),
        edit: format!("mount it at {folder}, and move the data of an existing volume there first"),
        // The update replaces the task, so it is not printed as a command to paste.
        update: (
            format!(
                "dump the database first, because the next task does not have the data of this one; then update the service with \
                 --mount-rm {} --mount-add {added} and restore the dump",
                shell_quote(mount.target)
            ),
            None,
        ),
    })
}

fn target_of<'a>(mount: &Mount<'a>) -> &'a str {
    mount.target.trim_end_matches('/')
}

/// Whether a mount at `target` was probably meant to hold the data `folder`.
fn is_meant_for(target: &str, folder: &str) -> bool {
    match folder {
        // PostgreSQL 18 has a subfolder for each version, so a mount below its folder may be right. Only the old data folder is wrong.
        "/var/lib/postgresql" => target == OLD_POSTGRES_FOLDER,
        // InfluxDB 1 used the folder without the 2.
        "/var/lib/influxdb2" => target == "/var/lib/influxdb",
        _ => is_below(folder, target) || is_below(target, folder),
    }
}

/// The value of `--mount-add` that mounts the data folder itself.
fn corrected_mount(mount: &Mount<'_>, folder: &str) -> String {
    let kind = if mount.bind { "bind" } else { "volume" };
    // If the source was mounted above the data folder, it now contains that folder's mount point. A database wants an empty folder,
    // so use the matching subfolder of a bind mount, or a new volume.
    let source = match folder.strip_prefix(target_of(mount)) {
        Some(below) if mount.bind => format!("{}{below}", mount.source.trim_end_matches('/')),
        Some(_) => format!("{}-data", mount.source),
        None => mount.source.to_owned(),
    };
    shell_quote(&format!("type={kind},src={source},dst={folder}"))
}

fn is_below(path: &str, folder: &str) -> bool {
    // The root does not count as a folder above, whether it is written `/` or trimmed to nothing.
    folder.len() > 1
        && path
            .strip_prefix(folder)
            .is_some_and(|rest| rest.starts_with('/'))
}

/// Where the image of a service stores its data. Returns `None` if that is unknown, or if a setting names another folder.
fn data_folder_of(service: &Workload<'_>) -> Option<&'static DataFolder> {
    let image = service.image;
    let is_override = |text: &str| FOLDER_OVERRIDES.iter().any(|words| text.starts_with(words));
    if service.env.keys().copied().any(is_override)
        || service.command.iter().any(|word| is_override(word))
    {
        return None;
    }

    let path = image
        .trim_start_matches("docker.io/")
        .trim_start_matches("library/");
    let (name, tag) = path.split_once([':', '@']).unwrap_or((path, "latest"));
    // An empty tag, as in `postgres:`, comes from an unset variable, so the version is unknown.
    if tag.is_empty() {
        return None;
    }

    // A tag without a version, such as `latest`, counts as the newest.
    let major = version(image).map_or(u32::MAX, |(major, _)| major);
    PROGRAMS
        .data_folders
        .iter()
        .rfind(|entry| entry.image == name && major >= entry.since)
}
