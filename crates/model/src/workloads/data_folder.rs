//! The official images of databases store their data in one folder.

use super::{Flaw, Setting, Workload};
use crate::Confidence;
use crate::remedy::shell_quote;
use swarm_catalogue::programs::PROGRAMS;
use swarm_facts::app::version;

/// Variables and options that name another folder.
const ELSEWHERE: &[&str] = &[
    "PGDATA",
    "--datadir",
    "--dbpath",
    "INFLUXD_BOLT_PATH",
    "RABBITMQ_MNESIA_BASE",
];

/// A volume that is mounted above or below that folder.
pub fn flaws(service: &Workload<'_>, _: &[Workload<'_>]) -> Vec<Flaw> {
    flaw(service).into_iter().collect()
}

fn flaw(service: &Workload<'_>) -> Option<Flaw> {
    let folder = folder(service)?;
    let targets = || {
        service
            .mounts
            .iter()
            .map(|mount| (mount, mount.value.target.trim_end_matches('/')))
    };
    if targets().any(|(_, target)| target == folder) {
        return None;
    }
    // A folder above or below it was meant; of PostgreSQL 18 the folders below have the data of one version each.
    let old = "/var/lib/postgresql/data";
    let meant = |target: &str| match folder {
        "/var/lib/postgresql" => target == old,
        // The folder of version 1.
        "/var/lib/influxdb2" => target == "/var/lib/influxdb",
        _ => is_below(folder, target) || is_below(target, folder),
    };
    let (Setting { line, value: mount }, target) = targets().find(|(_, target)| meant(target))?;
    let name = service.name.value;
    let effect = if target == old {
        "its image expects the data in another folder and refuses to start"
    } else {
        "its image stores the data in another folder, so each new task starts empty"
    };
    let kind = if mount.bind { "bind" } else { "volume" };
    // What was mounted above has the mount point of the data in it, and a database wants an empty folder.
    let source = match (folder.strip_prefix(target), mount.bind) {
        (Some(below), true) => format!("{}{below}", mount.source.trim_end_matches('/')),
        (Some(_), false) => format!("{}-data", mount.source),
        (None, _) => mount.source.to_owned(),
    };
    let added = shell_quote(&format!("type={kind},src={source},dst={folder}"));
    Some(Flaw {
        summary: format!("{name} mounts a volume at {target}, but {effect}"),
        settings: vec![Setting {
            line: *line,
            value: format!(
                "{} is mounted at {target}, and not at {folder}",
                mount.source
            ),
        }],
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

fn is_below(path: &str, folder: &str) -> bool {
    folder.len() > 1
        && path
            .strip_prefix(folder)
            .is_some_and(|rest| rest.starts_with('/'))
}

/// Where the image of a service stores its data.
fn folder(service: &Workload<'_>) -> Option<&'static str> {
    let image = service.image;
    let elsewhere = |text: &str| ELSEWHERE.iter().any(|words| text.starts_with(words));
    if service.env.keys().copied().any(elsewhere)
        || service.command.iter().any(|word| elsewhere(word))
    {
        return None;
    }
    let path = image
        .trim_start_matches("docker.io/")
        .trim_start_matches("library/");
    // The tag of `postgres:` comes from a variable that is not set.
    let (name, tag) = path.split_once([':', '@']).unwrap_or((path, "latest"));
    if tag.is_empty() {
        return None;
    }
    let major = version(image).map_or(u32::MAX, |version| version.0);
    let known = PROGRAMS
        .data_folders
        .iter()
        .rfind(|it| it.image == name && major >= it.since)?;
    Some(&known.folder)
}
