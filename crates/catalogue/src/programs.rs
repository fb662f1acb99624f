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
    /// Whether these keys end with one of its paths.
    pub fn is_about(&self, keys: &[String]) -> bool {
        let ends_with = |path: &String| {
            let mut keys = keys.iter().rev();
            path.rsplit('.').all(|part| match (part, keys.next()) {
                (_, None) => part.is_empty(),
                ("#", Some(key)) => key.parse::<u32>().is_ok(),
                (_, Some(key)) => part == "*" || part == key,
            })
        };
        self.paths.iter().any(ends_with)
    }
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
    /// The words that start it; the first may have a path before it.
    pub words: Vec<String>,
    /// Options with the address, with or without a port behind it. An empty one is the first argument behind the words.
    pub options: Vec<String>,
    /// Variables with the address.
    pub variables: Vec<String>,
    /// Options that make it listen elsewhere, such as a socket or a configuration file.
    pub otherwise: Vec<String>,
    /// What to write.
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
    /// The API version that it requests, from this version of the image on.
    pub requests: Vec<(EngineVersion, (u16, u16))>,
    /// The versions from which on it negotiates: one for each line of releases, the newest last.
    pub negotiates: Vec<EngineVersion>,
    /// What to use where no version negotiates.
    #[serde(default)]
    pub instead: String,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct CachingProxy {
    pub images: Vec<String>,
    /// The first words of the lines that name a server.
    pub directives: Vec<String>,
    /// What such a line has where it resolves names again, and whether it counts anywhere in the file.
    pub again: String,
    pub for_whole_file: bool,
    /// What to do.
    pub fix: String,
}

/// Whether one of these lists has the word.
pub fn has(list: &[String], word: &str) -> bool {
    list.iter().any(|it| it == word)
}
