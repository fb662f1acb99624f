//! The configs of a service with what its last update changed in them, and its mounted files of settings.

use crate::connections::Directory;
use crate::netns::Process;
use crate::swarm_config::config;
use crate::{Session, spawn_detached};
use similar::{ChangeTag, TextDiff};
use std::time::Duration;
use swarm_facts::container::Container;
use swarm_facts::detail::File;
use swarm_facts::service::Service;
use swarm_redaction::Harmless;

const MAX_FILES: usize = 6;
const MAX_BYTES: usize = 64 << 10;
const MAX_CHANGED_LINES: usize = 20;

pub(super) async fn files(
    session: &Session,
    service: Option<&Service>,
    container: Option<&Container>,
    is_asked: bool,
) -> Vec<File> {
    let names = Directory::of(session)
        .await
        .services()
        .iter()
        .flat_map(Service::names)
        .map(str::to_owned);
    let mut harmless = Harmless::new(names, |_| false);
    let read = async |file| {
        config(session, file)
            .await
            .filter(|(_, text)| text.len() <= MAX_BYTES)
    };
    let mut files = Vec::new();
    for file in service.iter().flat_map(|service| &service.configs) {
        let replaced = service
            .iter()
            .flat_map(|service| &service.replaced_configs)
            .find(|old| old.path == file.path);
        if files.len() == MAX_FILES || !is_asked && replaced.is_none() {
            continue;
        }
        let Some((path, new)) = read(file).await else {
            continue;
        };
        let mut file = File {
            path,
            text: harmless.file(&new),
            ..File::default()
        };
        if let Some(replaced) = replaced
            && let Some((_, old)) = read(replaced).await
        {
            note_changes(&mut file, &old, &new, &harmless.file(&old));
        }
        if !is_asked {
            file.text.clear();
        }
        files.push(file);
    }
    if let Some(container) = container.cloned()
        && session.elsewhere().is_none()
    {
        let mounted = spawn_detached(move || Ok(mounted(&Process::open(&container)?)))
            .await
            .unwrap_or_default();
        files.extend(mounted.into_iter().map(|(path, text)| File {
            path,
            text: harmless.file(&text),
            ..File::default()
        }));
    }
    files
}

/// Compares the whole texts, and keeps the lines of the harmless ones, which have the same numbers.
fn note_changes(file: &mut File, old: &str, new: &str, harmless_old: &str) {
    let difference = TextDiff::configure()
        .timeout(Duration::from_millis(100))
        .diff_lines(old, new);
    let changes = difference
        .iter_all_changes()
        .filter(|change| change.tag() != ChangeTag::Equal && !change.value().trim().is_empty());
    let line = |text: &str, index: Option<usize>| {
        Some(
            text.lines()
                .nth(index?)?
                .trim()
                .chars()
                .take(160)
                .collect::<String>(),
        )
    };
    for change in changes.take(MAX_CHANGED_LINES) {
        file.removed.extend(line(harmless_old, change.old_index()));
        file.added.extend(line(&file.text, change.new_index()));
    }
}

/// The files that are mounted from the node. One that the swarm mounts may be a secret.
fn mounted(process: &Process) -> Vec<(String, String)> {
    let of_swarm = process.swarm_files();
    let paths = process.local_mounts().into_iter().map(|(path, _)| path);
    let paths =
        paths.filter(|path| swarm_facts::app::is_settings(path) && !of_swarm.contains(path));
    let read = |path: String| {
        let text = String::from_utf8(process.file(path.trim_start_matches('/')).ok()??).ok()?;
        (text.len() <= MAX_BYTES).then_some((path, text))
    };
    paths.take(MAX_FILES).filter_map(read).collect()
}
