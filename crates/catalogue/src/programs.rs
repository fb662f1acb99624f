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
    pub stateful: Vec<String>,
    pub pooled: Vec<String>,
    pub slow: Vec<String>,
    pub single: Vec<String>,
    pub replication: Vec<String>,
    pub heap_variables: Vec<String>,
    code_variables: Vec<String>,
    pub host_suffixes: Vec<String>,
    pub data_folders: Vec<DataFolder>,
    pub loopback_servers: Vec<LoopbackServer>,
    pub udp_ports: BTreeMap<String, u16>,
    pub bind_settings: BTreeMap<String, String>,
    pub traefik_removed: BTreeMap<String, String>,
    pub removed_options: Vec<RemovedOption>,
    pub lacking: Vec<Lacking>,
    pub api_clients: Vec<ApiClient>,
    pub caching_proxies: Vec<CachingProxy>,
    pub container_sysctls: Vec<String>,
    pub template_fields: Vec<String>,
    pub template_words: Vec<String>,
    pub engine_releases: Vec<EngineVersion>,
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

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct RefusedKey {
    paths: Vec<String>,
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
        (_, None) => part.is_empty(),
        ("#", Some(key)) => key.parse::<u32>().is_ok(),
        (_, Some(key)) => part == "*" || part == key,
    })
}

#[derive(Deserialize)]
pub struct RemovedOption {
    pub image: String,
    pub since: (u32, u32),
    pub option: String,
    pub instead: String,
}

#[derive(Deserialize)]
pub struct DataFolder {
    pub image: String,
    pub since: u32,
    pub folder: String,
}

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

#[derive(Deserialize)]
pub struct Lacking {
    pub image: String,
    pub since: u32,
    pub programs: Vec<String>,
    pub works: String,
}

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
