//! Reads a service's configs and mounted settings files, and finds the lines that its last update changed.

use crate::engine::swarm_config::read_config;
use crate::workloads::connections::Directory;
use crate::workloads::netns::Process;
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

/// Returns the redacted files. `is_asked` says whether the user has asked about this service.
pub(super) async fn read_files(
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
    // Redaction keeps the names of services. No setting is exempt from it.
    let is_plain_setting = |_: &str| false;
    let mut harmless = Harmless::new(names, is_plain_setting);

    let mut files = match service {
        Some(service) => read_configs(session, service, is_asked, &mut harmless).await,
        None => Vec::new(),
    };
    // Mounted files are read through `/proc`, which works only on the node itself.
    if let Some(container) = container.cloned()
        && session.off_node_gap().is_none()
    {
        let mounted =
            spawn_detached(move || Ok(read_mounted_settings(&Process::open(&container)?)))
                .await
                .unwrap_or_default();
        for (path, text) in mounted {
            files.push(File {
                path,
                text: harmless.file(&text),
                ..File::default()
            });
        }
    }
    files
}

/// Unless the user has asked about the service, this keeps only the changes in the configs that were replaced.
async fn read_configs(
    session: &Session,
    service: &Service,
    is_asked: bool,
    harmless: &mut Harmless,
) -> Vec<File> {
    let read = async |config| {
        read_config(session, config)
            .await
            .filter(|(_, text)| text.len() <= MAX_BYTES)
    };

    let mut files = Vec::new();
    for config in &service.configs {
        if files.len() == MAX_FILES {
            break;
        }
        let replaced = service
            .replaced_configs
            .iter()
            .find(|old| old.path == config.path);
        let is_wanted = is_asked || replaced.is_some();
        if !is_wanted {
            continue;
        }
        let Some((path, new)) = read(config).await else {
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
    files
}

/// Compares the original texts, but quotes the redacted ones. Redaction keeps the line numbers.
fn note_changes(file: &mut File, old: &str, new: &str, harmless_old: &str) {
    let difference = TextDiff::configure()
        .timeout(Duration::from_millis(100))
        .diff_lines(old, new);
    let changes = difference
        .iter_all_changes()
        .filter(|change| change.tag() != ChangeTag::Equal && !change.value().trim().is_empty());

    for change in changes.take(MAX_CHANGED_LINES) {
        file.removed
            .extend(quote_line(harmless_old, change.old_index()));
        file.added
            .extend(quote_line(&file.text, change.new_index()));
    }
}

fn quote_line(text: &str, index: Option<usize>) -> Option<String> {
    const MAX_CHARS: usize = 160;
    let line = text.lines().nth(index?)?;
    Some(swarm_redaction::shorten(line.trim(), MAX_CHARS))
}

/// Reads the settings files that are mounted from the node. Files that swarm mounts are skipped, because they may be secrets.
fn read_mounted_settings(process: &Process) -> Vec<(String, String)> {
    let swarm_files = process.swarm_files();
    let paths = process.local_mounts().into_iter().map(|mount| mount.point);
    let paths =
        paths.filter(|path| swarm_facts::app::is_settings(path) && !swarm_files.contains(path));
    paths
        .take(MAX_FILES)
        .filter_map(|path| read_small_text(process, &path).map(|text| (path, text)))
        .collect()
}

fn read_small_text(process: &Process, path: &str) -> Option<String> {
    let content = process.file(path.trim_start_matches('/')).ok()??;
    let (text, _) = swarm_facts::encoding::decode(&content);
    (text.len() <= MAX_BYTES && !text.contains('\0')).then_some(text)
}
