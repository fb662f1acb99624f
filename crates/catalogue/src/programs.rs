//! What checks know about particular programs. `programs.toml` describes each list.

use crate::engine_version::EngineVersion;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::sync::LazyLock;

pub static PROGRAMS: LazyLock<Programs> =
    LazyLock::new(|| super::embedded(include_str!("../programs.toml")));

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Programs {
    /// Images that keep their data in a volume, by the last part of their name.
    pub stateful: Vec<String>,
    /// Databases whose clients hold idle connections open, without keepalives.
    pub pooled: Vec<String>,
    /// Programs that take minutes to open their first port.
    pub slow: Vec<String>,
    /// Databases that share nothing with other servers unless they are configured to.
    pub single: Vec<String>,
    /// Parts of the settings that make a database of `single` share its data.
    pub replication: Vec<String>,
    pub heap_variables: Vec<String>,
    code_variables: Vec<String>,
    pub host_suffixes: Vec<String>,
    pub data_folders: Vec<DataFolder>,
    pub loopback_servers: Vec<LoopbackServer>,
    pub udp_ports: BTreeMap<String, u16>,
    pub bind_settings: BTreeMap<String, String>,
    /// Options with which Traefik 3 does not start, and their replacements.
    pub traefik_removed: BTreeMap<String, String>,
    pub removed_options: Vec<RemovedOption>,
    pub lacking: Vec<Lacking>,
    pub api_clients: Vec<ApiClient>,
    pub caching_proxies: Vec<CachingProxy>,
    pub container_sysctls: Vec<String>,
    pub template_fields: Vec<String>,
    pub template_words: Vec<String>,
    pub engine_releases: Vec<EngineVersion>,
    /// The advice for each key of a service that swarm ignores.
    pub instead_of_ignored: BTreeMap<String, String>,
    pub refused_keys: Vec<RefusedKey>,
}

impl Programs {
    /// Whether a program reads this variable as source code, in which a text needs its quotes.
    pub fn is_code(&self, variable: &str) -> bool {
        self.code_variables
            .iter()
            .any(|prefix| variable.starts_with(prefix))
    }
}

/// The advice for a key that `docker stack deploy` refuses.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct RefusedKey {
    paths: Vec<String>,
    /// Whether the advice applies only to a service that has no image.
    pub without_image: bool,
    pub advice: String,
}

impl RefusedKey {
    /// Whether the keys end with one of the `paths`.
    pub fn is_about(&self, keys: &[String]) -> bool {
        self.paths.iter().any(|path| ends_with_path(keys, path))
    }
}

/// In the dotted path, `*` matches any key, `#` matches a list index, and a leading dot matches the top level.
fn ends_with_path(keys: &[String], path: &str) -> bool {
    let mut keys = keys.iter().rev();
    path.rsplit('.').all(|part| match (part, keys.next()) {
        // The keys are used up, so only the empty part before a leading dot matches.
        (_, None) => part.is_empty(),
        ("#", Some(key)) => key.parse::<u32>().is_ok(),
        (_, Some(key)) => part == "*" || part == key,
    })
}

/// An option with which a server exits, from the version `since` on.
#[derive(Deserialize)]
pub struct RemovedOption {
    pub image: String,
    pub since: (u32, u32),
    pub option: String,
    pub instead: String,
}

/// The folder with the data of an official image, from the major version `since` on.
#[derive(Deserialize)]
pub struct DataFolder {
    pub image: String,
    pub since: u32,
    pub folder: String,
    /// A folder below it that holds all the data, so that a volume there is enough.
    pub inner: Option<String>,
}

/// A server that listens only on the loopback address by default.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct LoopbackServer {
    /// The command that starts the server. The first word may have a path before it.
    pub words: Vec<String>,
    /// Options that set the address, with or without a port. An empty string stands for the first argument after the command.
    pub options: Vec<String>,
    /// Variables with the address.
    pub variables: Vec<String>,
    /// Options that make it listen elsewhere, such as a socket or a configuration file.
    pub otherwise: Vec<String>,
    /// The setting to recommend.
    pub fix: String,
}

/// Programs that an image lacks, from the major version `since` on.
#[derive(Deserialize)]
pub struct Lacking {
    pub image: String,
    pub since: u32,
    pub programs: Vec<String>,
    /// A health check that works without these programs.
    pub works: String,
}

/// An image that requests a fixed version of the Docker API.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ApiClient {
    /// The repository without a registry.
    pub repository: String,
    /// Pairs of an image version and the API version that the client requests from then on.
    pub requests: Vec<(EngineVersion, (u16, u16))>,
    /// The first version of each release line that negotiates the API version, the newest last.
    pub negotiates: Vec<EngineVersion>,
    /// The replacement to recommend if no version negotiates.
    #[serde(default)]
    pub instead: String,
}

/// A proxy that resolves the name of a server only at its start.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct CachingProxy {
    pub images: Vec<String>,
    /// The first words of the lines that name a server.
    pub directives: Vec<String>,
    /// The word that makes the proxy resolve names again.
    pub again: String,
    /// Whether that word counts anywhere in the file, or only on the server's line.
    pub for_whole_file: bool,
    pub fix: String,
}

pub fn contains_word(list: &[String], word: &str) -> bool {
    list.iter().any(|entry| entry == word)
}
