//! MinIO, where several servers form one store.

use super::{is_peer_host, url_host_and_port};
use crate::app::program::{Config, Malformed, Program, Requirement, Version};
use crate::app::settings::{Origin, Setting, Settings};

pub(in crate::app) const MINIO: Program = Program {
    name: "minio",
    title: "MinIO",
    images: &["minio"],
    signature_vars: &["MINIO_DISTRIBUTED_NODES"],
    files: &[],
    // A URL that stands alone in the command has the empty name.
    keys: &["", "MINIO_VOLUMES", "MINIO_DISTRIBUTED_NODES"],
    read: read_config,
};

/// The most servers that a range such as `{1...4}` is expanded to.
const MAX_SERVERS: u32 = 64;

/// Every server has the same list of endpoints, and finds its own entry by its address.
fn read_config(settings: &Settings, _: Version) -> Config {
    let lists: Vec<&Setting> = settings
        .entries
        .iter()
        .filter(|setting| lists_servers(setting))
        .collect();
    let words = lists
        .iter()
        .flat_map(|setting| setting.value.split([' ', ',']));
    let mut hosts: Vec<String> = words
        .map(|word| url_host_and_port(word).0)
        .flat_map(|host| expand_range(host).unwrap_or_else(|| vec![host.to_owned()]))
        .collect();
    hosts.retain(|host| is_peer_host(host));
    hosts.dedup();

    let clustered = hosts.len() > 1;
    let mut requirements = Vec::new();
    if clustered && let Some(&setting) = lists.first() {
        requirements.push(Requirement::OwnEntry {
            setting: setting.clone(),
            hosts: hosts.clone(),
        });
    }
    let malformed = lists.into_iter().find_map(find_host_with_underscore);

    Config {
        clustered,
        malformed: malformed.into_iter().collect(),
        requirements,
        peers: hosts,
        ..Config::default()
    }
}

/// MinIO rejects a host with an underscore, which every STACK_SERVICE name has (minio/minio#5759).
fn find_host_with_underscore(setting: &Setting) -> Option<Malformed> {
    let urls = setting
        .value
        .split([' ', ','])
        .filter(|word| word.contains("://"));
    // A host with `$` has a variable, as in `$MINIO_HOST`, whose value is unknown.
    let host = urls
        .map(|url| url_host_and_port(url).0)
        .find(|host| host.contains('_') && !host.contains('$'))?;
    Some(Malformed {
        setting: setting.clone(),
        why: format!("exits at startup: it takes no host with an underscore, such as {host}"),
        meant: None,
        advice: "give each server a hostname without an underscore, and list these".into(),
    })
}

/// Whether the setting names servers, as opposed to local folders.
fn lists_servers(setting: &Setting) -> bool {
    match setting.name.as_str() {
        // A URL without an option's name counts only in the command, and not inside some variable.
        "" => setting.origin == Origin::Argument,
        "MINIO_VOLUMES" => setting.value.contains("://"),
        // The only other key is `MINIO_DISTRIBUTED_NODES`.
        _ => true,
    }
}

/// Expands `minio{1...4}`. Returns `None` if the host has no range, or if the range is too large.
fn expand_range(host: &str) -> Option<Vec<String>> {
    let (before, rest) = host.split_once('{')?;
    let (range, after) = rest.split_once('}')?;
    let (first, last) = range.split_once("...")?;
    let first: u32 = first.parse().ok()?;
    let last: u32 = last.parse().ok()?;
    if last.saturating_sub(first) >= MAX_SERVERS {
        return None;
    }

    Some(
        (first..=last)
            .map(|number| format!("{before}{number}{after}"))
            .collect(),
    )
}
