//! A stack before its deployment, and the state of this node and swarm that matters to it.

mod plan;

use crate::network::lookup;
use crate::{Artifact, ArtifactLocation, Session, StoredObjects, spawn_detached};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use std::collections::{BTreeMap, BTreeSet};
use std::io::Read as _;
use std::path::{Path, PathBuf};
use swarm_facts::dotenv;
use swarm_facts::encoding::{decode, unix_lines};
use swarm_facts::parse::{compose_files, redact_compose_in_shell};
use swarm_facts::stack::{
    Compose, IN_FOLDERS, Kind, MOUNTED_FILES, OVERRIDES, PLAN, SURROUNDINGS, StackResource,
    Surroundings, name_of, resolve_path,
};
use swarm_facts::stack::{LOOKUP_TIMEOUT, MAX_FILE_BYTES, MAX_FILES, MAX_SERVERS};
use swarm_facts::{FactGroup, artifact};

/// Mounted files with these extensions are read.
const SETTINGS_EXTENSIONS: [&str; 9] = [
    ".properties",
    ".conf",
    ".cfg",
    ".cnf",
    ".ini",
    ".yml",
    ".yaml",
    ".json",
    ".xml",
];

/// The files of a stack.
#[derive(Clone, Debug)]
pub struct StackFile {
    /// The path of the first file, as it was given. `-` is standard input.
    pub path: PathBuf,
    /// The content of the first file.
    pub content: Vec<u8>,
    /// The paths and contents of the later files, which override the first.
    pub overrides: Vec<(PathBuf, Vec<u8>)>,
    /// The name of the stack, if it was given.
    pub name: Option<String>,
    /// Examine only these files and those that they name, without the node and the swarm.
    pub offline: bool,
}

impl StackFile {
    /// The paths and contents of all files, in order.
    pub fn all(&self) -> impl Iterator<Item = (&Path, &[u8])> {
        let later = self
            .overrides
            .iter()
            .map(|(path, content)| (path.as_path(), content.as_slice()));
        std::iter::once((self.path.as_path(), self.content.as_slice())).chain(later)
    }
}

/// Decodes a file as docker's YAML parser does: UTF-8, or UTF-16 with a byte order mark, with any kind of line ending.
/// For any other encoding, `Err` has the best possible text.
fn decode_yaml(content: &[u8]) -> Result<String, String> {
    let (text, has_errors) = decode(content);
    let text = unix_lines(&text);
    if !has_errors {
        return Ok(text);
    }
    // U+FFFD marks the place that a check reports as wrongly encoded. Zero bytes would hide secrets from redaction.
    Err(text.replacen('\0', "\u{fffd}", 1).replace('\0', ""))
}

pub(crate) async fn collect_stack(session: &Session) -> Vec<Artifact> {
    let Some(file) = &session.options.stack else {
        return Vec::new();
    };
    let directory = base_directory(file);
    let surroundings_place = ArtifactLocation::new(
        FactGroup::Stack,
        SURROUNDINGS,
        "the shell, the mounted paths, the swarm's lists",
    );

    let StackTexts {
        mut artifacts,
        texts,
        redacted,
    } = decode_stack_files(file);
    // Find the variables in the redacted text, because docker would take parts of a password for variables.
    let variables = shell_variables(&parse_stack(&redacted, &BTreeMap::new()));
    let compose = parse_stack(&texts, &variables);
    let is_node = !file.offline && session.off_node_gap().is_none();
    let paths = NamedPaths::of(&compose, &directory, is_node || file.offline);
    let mut surroundings = Surroundings {
        name: file.name.clone(),
        directory,
        variables,
        offline: file.offline,
        ..Surroundings::default()
    };

    let mounted = spawn_detached(move || Ok(inspect_paths(paths)))
        .await
        .unwrap_or_default();
    surroundings.paths = mounted.existence;
    note_dotenv(&mut surroundings).await;
    // Whether the source of a bind mount exists matters only on a node, where tasks may run.
    if is_node {
        surroundings.paths.extend(mounted.binds);
    }
    surroundings.sizes = mounted.sizes;
    surroundings.unread_files = (mounted.unread > 0).then_some(mounted.unread);
    for (number, (path, content)) in mounted.files.into_iter().enumerate() {
        artifacts.push(
            ArtifactLocation::new(FactGroup::Stack, format!("{MOUNTED_FILES}{number}"), path)
                .collected(content),
        );
    }

    if is_node {
        let volumes = compose
            .resources
            .iter()
            .filter_map(|resource| resource.server());
        let mut names: BTreeSet<String> = volumes.map(|(server, _)| server.to_owned()).collect();
        names.retain(|name| name.parse::<std::net::IpAddr>().is_err());
        surroundings.servers = resolve_servers(&names).await;
        names.retain(|name| !surroundings.servers.contains_key(name));
        surroundings.unknown_servers = Vec::from_iter(names);
    }

    let stored = match &session.options.stored_objects {
        Some(listed) => listed.clone(),
        None if file.offline => StoredObjects::default(),
        None => StoredObjects::list(session).await,
    };
    let plan = match &stored.deployed {
        Some(deployed) => plan::make_plan(session, file, &texts, deployed, &mut surroundings).await,
        None => None,
    };

    let name = plan.as_ref().map_or(&file.name, |plan| &plan.stack);
    let configs = stored.configs();
    surroundings.secrets = stored.secrets();
    surroundings.changed_configs =
        find_changed_configs(&compose, name, &surroundings.directory, configs.as_ref());
    if let Some(plan) = plan {
        let plan = plan.with_changed_configs(&surroundings.changed_configs);
        let place = ArtifactLocation::new(
            FactGroup::Stack,
            PLAN,
            "the stack file beside GET /services",
        );
        artifacts.push(place.collected_as_json(&plan));
    }
    surroundings.configs = configs.map(|configs| configs.into_keys().collect());
    artifacts.push(surroundings_place.collected_as_json(&surroundings));
    artifacts
}

/// The relative paths in all files are resolved against the folder of the first file.
fn base_directory(file: &StackFile) -> String {
    let first = std::path::absolute(&file.path).unwrap_or_else(|_| file.path.clone());
    let directory = first.parent().unwrap_or(Path::new("/")).to_string_lossy();
    // `resolve_path` removes `.` and `..` only from a relative path, so pass the folder as relative to the root.
    resolve_path("", directory.trim_start_matches('/'))
}

/// Each list has one item for each stack file.
#[derive(Default)]
struct StackTexts {
    artifacts: Vec<Artifact>,
    texts: Vec<String>,
    redacted: Vec<String>,
}

fn decode_stack_files(file: &StackFile) -> StackTexts {
    let is_set = |name: &str| std::env::var_os(name).is_some_and(|value| !value.is_empty());
    let mut stack = StackTexts::default();
    for (number, (path, content)) in file.all().enumerate() {
        let origin = name_of(path);
        let place = match number {
            0 => ArtifactLocation::of::<artifact::Stack>(origin),
            _ => ArtifactLocation::new(
                FactGroup::Stack,
                format!("{OVERRIDES}{number:02}.yml"),
                origin,
            ),
        };

        let decoded = decode_yaml(content);
        let is_text = decoded.is_ok();
        let (Ok(text) | Err(text)) = decoded;
        let clean = redact_compose_in_shell(&text, &is_set).into_owned();
        let stored = if is_text {
            clean.clone().into_bytes()
        } else {
            // Replace each U+FFFD with 0xff, which is never valid UTF-8, so that a check can report the first one.
            let parts: Vec<&[u8]> = clean.split('\u{fffd}').map(str::as_bytes).collect();
            parts.join(&0xff)
        };

        stack.artifacts.push(place.collected(stored));
        stack.texts.push(text);
        stack.redacted.push(clean);
    }
    stack
}

fn parse_stack(texts: &[String], variables: &BTreeMap<String, Option<String>>) -> Compose {
    let texts: Vec<&str> = texts.iter().map(String::as_str).collect();
    compose_files(&texts, variables).unwrap_or_default()
}

/// The variables that a stack uses, with their values in this shell.
fn shell_variables(compose: &Compose) -> BTreeMap<String, Option<String>> {
    compose
        .variables
        .iter()
        .map(|variable| (variable.name.clone(), std::env::var(&variable.name).ok()))
        .collect()
}

/// Records which unset variables are defined in the stack's `.env` file, which `docker stack deploy` does not read.
async fn note_dotenv(surroundings: &mut Surroundings) {
    let dotenv = format!("{}/.env", surroundings.directory);
    let dotenv = spawn_detached(move || Ok(read_regular_file(&dotenv)))
        .await
        .ok()
        .flatten()
        .unwrap_or_default();
    let defined = dotenv::names(&dotenv);
    surroundings.dotenv_flaw = dotenv::flaw(&dotenv);
    let unset = surroundings
        .variables
        .iter()
        .filter(|(name, value)| value.is_none() && defined.contains(*name));
    surroundings.in_dotenv = unset.map(|(name, _)| name.clone()).collect();
}

/// The absolute paths of the files that a stack refers to.
#[derive(Default)]
struct NamedPaths {
    binds: BTreeSet<String>,
    configs: BTreeSet<String>,
    env_files: BTreeSet<String>,
    secrets: BTreeSet<String>,
    /// The binds and configs that have the name of a settings file in the container.
    of_settings: BTreeSet<String>,
}

impl NamedPaths {
    fn has_settings(&self, path: &str) -> bool {
        has_settings_extension(path) || self.of_settings.contains(path)
    }

    fn of(compose: &Compose, directory: &str, has_own_files: bool) -> Self {
        let mut paths = Self::default();
        for service in &compose.services {
            for mount in service.mounts.iter().map(|mount| &mount.value) {
                // A relative path belongs to the stack's own files. An absolute one means another file than here if the swarm is elsewhere.
                if mount.bind && (has_own_files || !mount.source.starts_with('/')) {
                    paths.binds.insert(resolve_path(directory, &mount.source));
                }
            }
            let given = compose
                .given_files(service)
                .filter(|(_, target)| has_settings_extension(target));
            paths
                .of_settings
                .extend(given.map(|(source, _)| resolve_path(directory, source)));
            paths.env_files.extend(
                service
                    .env_files
                    .iter()
                    .map(|file| resolve_path(directory, &file.value)),
            );
        }

        for resource in &compose.resources {
            let path = resource
                .file
                .as_ref()
                .map(|file| resolve_path(directory, &file.value));
            match resource.kind {
                Kind::Config => paths.configs.extend(path),
                Kind::Secret if !resource.external => paths.secrets.extend(path),
                _ => {}
            }
        }
        paths
    }
}

/// Finds the configs whose content in the swarm differs from their file.
fn find_changed_configs(
    compose: &Compose,
    stack: &Option<String>,
    directory: &str,
    existing: Option<&BTreeMap<String, String>>,
) -> Vec<String> {
    let configs = compose
        .resources
        .iter()
        .filter(|resource| resource.kind == Kind::Config && !resource.external);

    let mut changed = Vec::new();
    for config in configs {
        if let Some(name) = config.name_in(stack.as_deref())
            && let Some(stored) = existing.and_then(|existing| existing.get(&name))
            // If the API lists a config without its content, there is nothing to compare.
            && !stored.is_empty()
            && encode_file(config, directory).is_some_and(|encoded| encoded != *stored)
        {
            changed.push(name);
        }
    }
    changed
}

/// Encodes a config's file in base64, as the API returns it.
fn encode_file(config: &StackResource, directory: &str) -> Option<String> {
    let path = resolve_path(directory, &config.file.as_ref()?.value);
    Some(BASE64_STANDARD.encode(read_regular_file(&path)?))
}

/// Whether this host resolves the names of servers; a name without an answer in time is left out.
async fn resolve_servers(names: &BTreeSet<String>) -> BTreeMap<String, bool> {
    let lookups = names.iter().take(MAX_SERVERS).map(async |name| {
        let found = tokio::time::timeout(LOOKUP_TIMEOUT, lookup::addresses_of(name))
            .await
            .ok()?;
        Some((name.clone(), found.is_ok_and(|addrs| !addrs.is_empty())))
    });
    futures_util::future::join_all(lookups)
        .await
        .into_iter()
        .flatten()
        .collect()
}

/// The state of the paths that a stack names.
#[derive(Default)]
struct Mounted {
    /// The files that the docker command reads, and whether they exist.
    existence: BTreeMap<String, bool>,
    /// The sources of bind mounts, and whether they exist.
    binds: BTreeMap<String, bool>,
    /// The sizes of the files of secrets and configs, and of other files that were too large to be read.
    sizes: BTreeMap<String, u64>,
    /// The paths and contents of the env files and settings files.
    files: Vec<(String, Vec<u8>)>,
    /// How many settings files had no room among them.
    unread: usize,
}

impl Mounted {
    fn add_settings_file(&mut self, path: &str) {
        if self.files.len() < MAX_FILES {
            self.files.extend(read_settings_file(path));
        } else if Path::new(path).is_file() {
            self.unread += 1;
        }
    }
}

fn inspect_paths(paths: NamedPaths) -> Mounted {
    let mut mounted = Mounted::default();
    for path in paths.configs.iter().chain(&paths.secrets) {
        let metadata = std::fs::metadata(path);
        mounted.existence.insert(path.clone(), may_exist(&metadata));
        if let Ok(metadata) = metadata
            && metadata.is_file()
        {
            mounted.sizes.insert(path.clone(), metadata.len());
        }
    }

    for path in &paths.env_files {
        mounted
            .existence
            .insert(path.clone(), may_exist(&std::fs::metadata(path)));
        if let Some(content) = read_regular_file(path) {
            mounted.files.push((path.clone(), content));
        }
    }

    for path in paths.env_files.iter().chain(&paths.binds) {
        let size = std::fs::metadata(path).map_or(0, |metadata| metadata.len());
        if size > MAX_FILE_BYTES && (paths.env_files.contains(path) || paths.has_settings(path)) {
            mounted.sizes.insert(path.clone(), size);
        }
    }

    // A config whose file is also bind-mounted is read with the bind mounts below.
    for path in paths.configs.difference(&paths.binds) {
        if paths.has_settings(path) {
            mounted.add_settings_file(path);
        }
    }

    // Only the shell that deploys the stack knows what `~` stands for.
    for path in paths.binds.iter().filter(|path| !path.starts_with('~')) {
        let metadata = std::fs::metadata(path);
        if metadata.as_ref().is_ok_and(std::fs::Metadata::is_dir) {
            for name in IN_FOLDERS.iter() {
                mounted.add_settings_file(&format!("{path}/{name}"));
            }
        } else if paths.has_settings(path) {
            mounted.add_settings_file(path);
        }
        mounted.binds.insert(path.clone(), may_exist(&metadata));
    }
    mounted
}

fn has_settings_extension(path: &str) -> bool {
    SETTINGS_EXTENSIONS
        .iter()
        .any(|extension| path.ends_with(extension))
}

/// A path that cannot be accessed may still exist.
fn may_exist(metadata: &std::io::Result<std::fs::Metadata>) -> bool {
    match metadata {
        Ok(_) => true,
        Err(error) => error.kind() != std::io::ErrorKind::NotFound,
    }
}

/// Returns the path and the content of a file, converted to UTF-8 with Unix line endings.
fn read_settings_file(path: &str) -> Option<(String, Vec<u8>)> {
    let (text, _) = decode(&read_regular_file(path)?);
    Some((path.to_owned(), unix_lines(&text).into_bytes()))
}

/// Returns `None` if the file cannot be read, or is larger than `MAX_FILE_BYTES`.
fn read_regular_file(path: &str) -> Option<Vec<u8>> {
    // A pipe or a device would never end.
    if !Path::new(path).is_file() {
        return None;
    }

    let mut content = Vec::new();
    std::fs::File::open(path)
        .ok()?
        .take(MAX_FILE_BYTES + 1)
        .read_to_end(&mut content)
        .ok()?;
    (content.len() as u64 <= MAX_FILE_BYTES).then_some(content)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_known_files_of_a_mounted_folder_are_read() {
        let folder = tempfile::tempdir().unwrap();
        for name in ["prometheus.yml", "acme.json"] {
            std::fs::write(folder.path().join(name), "a").unwrap();
        }
        let path = folder.path().to_str().unwrap();
        let mounted = inspect_paths(NamedPaths {
            binds: [path.to_owned()].into(),
            ..NamedPaths::default()
        });
        assert_eq!(
            mounted.files,
            [(format!("{path}/prometheus.yml"), b"a".to_vec())]
        );
    }

    #[test]
    fn a_file_from_windows_is_the_same_text() {
        for content in [
            &b"\xef\xbb\xbfa:\r\n"[..],
            b"\xff\xfea\0:\0\r\0\n\0",
            b"\xfe\xff\0a\0:\0\n",
            b"a:\r",
        ] {
            assert_eq!(decode_yaml(content).as_deref(), Ok("a:\n"));
        }
        assert!(decode_yaml(b"a\0:\0").is_err() && decode_yaml(b"# \xe9").is_err());
    }
}
