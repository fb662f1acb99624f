//! A stack before its deployment, and the state of this node and swarm that matters to it.

use super::{Artifact, ArtifactLocation, Session, spawn_detached};
use crate::StoredObjects;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use std::collections::{BTreeMap, BTreeSet};
use std::io::Read as _;
use std::path::{Path, PathBuf};
use swarm_facts::dotenv;
use swarm_facts::encoding::{Encoding, decode, unix_lines};
use swarm_facts::parse::{compose_files, redact_compose_in_shell};
use swarm_facts::stack::MAX_FILE_BYTES;
use swarm_facts::stack::{
    Compose, IN_FOLDERS, Kind, MOUNTED_FILES, OVERRIDES, STANDARD_INPUT, SURROUNDINGS,
    StackResource, Surroundings, resolved,
};
use swarm_facts::{FactGroup, artifact};

/// The most mounted files that are read.
const MAX_FILES: usize = 32;
/// The most servers of volumes that are resolved.
const MAX_SERVERS: usize = 8;
/// The timeout of one name.
const LOOKUP: std::time::Duration = std::time::Duration::from_secs(2);
/// How such files end.
const SETTINGS: [&str; 9] = [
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
    /// The path of the first, as it was given; `-` is standard input.
    pub path: PathBuf,
    /// Its content.
    pub content: Vec<u8>,
    /// The paths and contents of the later ones, which override it.
    pub overrides: Vec<(PathBuf, Vec<u8>)>,
    /// The name of the stack, where it was given.
    pub name: Option<String>,
    /// Whether nothing but these files and those that they name is examined.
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

/// The text of a file as docker's YAML parser reads it: UTF-8, or UTF-16 behind its byte order mark, with any kind of line end.
/// `Err` has the text of a file that is neither.
fn decoded(content: &[u8]) -> Result<String, String> {
    let (text, encoding) = decode(content);
    let text = unix_lines(&text);
    match encoding {
        // The replacement character marks the place for the check. Secrets are found only without the zero bytes.
        _ if text.contains('\0') => Err(text.replacen('\0', "\u{fffd}", 1).replace('\0', "")),
        Encoding::UnmarkedUtf16 => Err(format!("\u{fffd}{text}")),
        Encoding::Other => Err(text),
        Encoding::Unicode => Ok(text),
    }
}

pub(super) async fn stack(session: &Session) -> Vec<Artifact> {
    let Some(file) = &session.options.stack else {
        return Vec::new();
    };
    // Relative paths of all files begin beside the first.
    let first = std::path::absolute(&file.path).unwrap_or_else(|_| file.path.clone());
    let directory = first
        .parent()
        .unwrap_or(Path::new("/"))
        .to_string_lossy()
        .into_owned();
    let directory = resolved("", directory.trim_start_matches('/'));
    let around = ArtifactLocation::new(
        FactGroup::Stack,
        SURROUNDINGS,
        "the shell, the mounted paths, the swarm's lists",
    );
    let (mut artifacts, texts, redacted) = stack_files(file);
    // Read without the secrets, because docker takes the parts of a password for variables.
    let variables = shell_variables(&parsed(&redacted, &BTreeMap::new()));
    let compose = parsed(&texts, &variables);
    let is_node = !file.offline && session.elsewhere().is_none();
    let paths = NamedPaths::of(&compose, &directory, is_node);
    let mut surroundings = Surroundings {
        name: file.name.clone(),
        directory,
        variables,
        offline: file.offline,
        ..Surroundings::default()
    };
    let mounted = spawn_detached(move || Ok(look(paths)))
        .await
        .unwrap_or_default();
    surroundings.paths = mounted.there;
    note_dotenv(&mut surroundings).await;
    if is_node {
        surroundings.paths.extend(mounted.binds);
    }
    surroundings.sizes = mounted.sizes;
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
        let names: BTreeSet<String> = volumes.map(|(server, _)| server.to_owned()).collect();
        surroundings.servers = resolved_servers(names).await;
    }
    let StoredObjects { secrets, configs } = match &session.options.stored_objects {
        Some(listed) => listed.clone(),
        None if file.offline => StoredObjects::default(),
        None => StoredObjects::list(session).await,
    };
    surroundings.secrets = secrets;
    surroundings.changed_configs = changed(
        &compose,
        &file.name,
        &surroundings.directory,
        configs.as_ref(),
    );
    surroundings.configs = configs.map(|configs| configs.into_keys().collect());
    artifacts.push(around.collected_as_json(&surroundings));
    artifacts
}

/// The artifact of each stack file, its text, and its text without secrets.
fn stack_files(file: &StackFile) -> (Vec<Artifact>, Vec<String>, Vec<String>) {
    let is_set = |name: &str| std::env::var_os(name).is_some_and(|value| !value.is_empty());
    let (mut artifacts, mut texts, mut redacted) = (Vec::new(), Vec::new(), Vec::new());
    for (number, (path, content)) in file.all().enumerate() {
        let origin = if path == Path::new("-") {
            STANDARD_INPUT.into()
        } else {
            path.to_string_lossy()
        };
        let place = match number {
            0 => ArtifactLocation::of::<artifact::Stack>(origin),
            _ => ArtifactLocation::new(
                FactGroup::Stack,
                format!("{OVERRIDES}{number:02}.yml"),
                origin,
            ),
        };
        let decoded = decoded(content);
        let is_text = decoded.is_ok();
        let (Ok(text) | Err(text)) = decoded;
        let clean = redact_compose_in_shell(&text, &is_set).into_owned();
        // A check reports the first byte that is not UTF-8.
        let parts: Vec<&[u8]> = clean.split('\u{fffd}').map(str::as_bytes).collect();
        artifacts.push(place.collected(if is_text {
            clean.clone().into_bytes()
        } else {
            parts.join(&0xff)
        }));
        texts.push(text);
        redacted.push(clean);
    }
    (artifacts, texts, redacted)
}

fn parsed(texts: &[String], variables: &BTreeMap<String, Option<String>>) -> Compose {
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

/// Notes which unset variables stand in the `.env` beside the stack, which `docker stack deploy` does not read.
async fn note_dotenv(surroundings: &mut Surroundings) {
    let dotenv = format!("{}/.env", surroundings.directory);
    let dotenv = spawn_detached(move || Ok(content(&dotenv)))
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
}

impl NamedPaths {
    fn of(compose: &Compose, directory: &str, is_node: bool) -> Self {
        let mut paths = Self::default();
        for service in &compose.services {
            for mount in service.mounts.iter().map(|mount| &mount.value) {
                // Elsewhere an absolute path is not that of the node, but a relative one is a file of the stack.
                if mount.bind && (is_node || !mount.source.starts_with('/')) {
                    paths.binds.insert(resolved(directory, &mount.source));
                }
            }
            paths.env_files.extend(
                service
                    .env_files
                    .iter()
                    .map(|file| resolved(directory, &file.value)),
            );
        }
        for resource in &compose.resources {
            let path = resource
                .file
                .as_ref()
                .map(|file| resolved(directory, &file.value));
            match resource.kind {
                Kind::Config => paths.configs.extend(path),
                Kind::Secret if !resource.external => paths.secrets.extend(path),
                _ => {}
            }
        }
        paths
    }
}

/// The configs that exist in the swarm with other content than their files have.
fn changed(
    compose: &Compose,
    stack: &Option<String>,
    directory: &str,
    existing: Option<&BTreeMap<String, String>>,
) -> Vec<String> {
    let configs = compose
        .resources
        .iter()
        .filter(|resource| resource.kind == Kind::Config && !resource.external);
    let differs = |config: &StackResource| {
        let name = config.name_in(stack.as_deref())?;
        let data = existing?.get(&name).filter(|data| !data.is_empty())?;
        let file = content(&resolved(directory, &config.file.as_ref()?.value))?;
        (BASE64_STANDARD.encode(file) != *data).then_some(name)
    };
    configs.filter_map(differs).collect()
}

/// Whether this host resolves the names of servers; a name without an answer in time is left out.
async fn resolved_servers(names: BTreeSet<String>) -> BTreeMap<String, bool> {
    let mut servers = BTreeMap::new();
    for name in names
        .into_iter()
        .take(MAX_SERVERS)
        .filter(|name| name.parse::<std::net::IpAddr>().is_err())
    {
        let lookup = tokio::time::timeout(LOOKUP, crate::lookup::addresses_of(&name)).await;
        if let Ok(found) = lookup {
            servers.insert(name, found.is_ok_and(|addrs| !addrs.is_empty()));
        }
    }
    servers
}

/// What the stack mounts from this node.
#[derive(Default)]
struct Mounted {
    /// The files that the docker command reads, and whether they exist.
    there: BTreeMap<String, bool>,
    /// The sources of bind mounts, likewise.
    binds: BTreeMap<String, bool>,
    /// The sizes of the files of secrets and configs.
    sizes: BTreeMap<String, u64>,
    /// The properties files among them, by path.
    files: Vec<(String, Vec<u8>)>,
}

fn look(
    NamedPaths {
        binds: paths,
        configs,
        env_files,
        secrets,
    }: NamedPaths,
) -> Mounted {
    let mut mounted = Mounted::default();
    let settings = |path: &str| SETTINGS.iter().any(|end| path.ends_with(end));
    // A path that may not be read may exist.
    let exists = |found: &std::io::Result<std::fs::Metadata>| {
        !found
            .as_ref()
            .is_err_and(|error| error.kind() == std::io::ErrorKind::NotFound)
    };
    for path in configs.iter().chain(&secrets) {
        let found = std::fs::metadata(path);
        mounted.there.insert(path.clone(), exists(&found));
        let file = found.ok().filter(std::fs::Metadata::is_file);
        mounted
            .sizes
            .extend(file.map(|file| (path.clone(), file.len())));
    }
    for path in &env_files {
        mounted
            .there
            .insert(path.clone(), exists(&std::fs::metadata(path)));
        mounted
            .files
            .extend(content(path).map(|content| (path.clone(), content)));
    }
    let configs = configs
        .difference(&paths)
        .filter(|path| settings(path))
        .take(MAX_FILES);
    mounted
        .files
        .extend(configs.filter_map(|path| settings_file(path)));
    for path in paths.into_iter().filter(|path| !path.starts_with('~')) {
        let found = std::fs::metadata(&path);
        let is_file = found.as_ref().is_ok_and(std::fs::Metadata::is_file);
        if is_file && settings(&path) && mounted.files.len() < MAX_FILES {
            mounted.files.extend(settings_file(&path));
        }
        if found.as_ref().is_ok_and(std::fs::Metadata::is_dir) && mounted.files.len() < MAX_FILES {
            let inside = IN_FOLDERS
                .iter()
                .map(|name| format!("{path}/{name}"))
                .filter(|file| Path::new(file).is_file());
            mounted
                .files
                .extend(inside.filter_map(|file| settings_file(&file)));
        }
        mounted.binds.insert(path, exists(&found));
    }
    mounted
}

/// A program's settings with their path, in UTF-8 and with the line ends of Unix.
fn settings_file(path: &str) -> Option<(String, Vec<u8>)> {
    let (text, _) = decode(&content(path)?);
    Some((path.to_owned(), unix_lines(&text).into_bytes()))
}

fn content(path: &str) -> Option<Vec<u8>> {
    // A pipe or a device would never end.
    std::fs::metadata(path)
        .ok()
        .filter(std::fs::Metadata::is_file)?;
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
        let mounted = look(NamedPaths {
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
            assert_eq!(decoded(content).as_deref(), Ok("a:\n"));
        }
        assert!(decoded(b"a\0:\0").is_err() && decoded(b"# \xe9").is_err());
    }
}
