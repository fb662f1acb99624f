//! MinIO, where several servers form one store.

use super::{host_of_url, is_name};
use crate::app::program::{Config, Malformed, Program, Requirement, Version};
use crate::app::settings::{Origin, Setting, Settings};

pub(in crate::app) const MINIO: Program = Program {
    name: "minio",
    title: "MinIO",
    images: &["minio"],
    signature_vars: &["MINIO_DISTRIBUTED_NODES"],
    files: &[],
    keys: &["", "MINIO_VOLUMES", "MINIO_DISTRIBUTED_NODES"],
    read: minio,
};

/// The most servers that a range such as `{1...4}` is expanded to.
const MAX_SERVERS: u32 = 64;

/// Every server has the same list of endpoints, and finds its own entry by its address.
fn minio(settings: &Settings, _: Version) -> Config {
    let lists = || {
        settings
            .entries
            .iter()
            .filter(|setting| lists_servers(setting))
    };
    let words = lists().flat_map(|setting| setting.value.split([' ', ',']));
    let mut hosts: Vec<String> = words
        .flat_map(|word| expanded(host_of_url(word).0))
        .collect();
    hosts.retain(|host| is_name(host));
    hosts.dedup();
    let own = if hosts.len() > 1 {
        lists().next()
    } else {
        None
    };
    let own = own.map(|setting| Requirement::OwnEntry {
        setting: setting.clone(),
        hosts: hosts.clone(),
    });
    Config {
        clustered: hosts.len() > 1,
        malformed: lists().find_map(underscore).into_iter().collect(),
        requirements: own.into_iter().collect(),
        peers: hosts,
        ..Config::default()
    }
}

/// An endpoint whose host MinIO does not accept, as each name STACK_SERVICE is (minio/minio#5759).
fn underscore(setting: &Setting) -> Option<Malformed> {
    let urls = setting
        .value
        .split([' ', ','])
        .filter(|word| word.contains("://"));
    let host = urls
        .map(|url| host_of_url(url).0)
        .find(|host| host.contains('_') && !host.contains('$'))?;
    Some(Malformed {
        setting: setting.clone(),
        why: format!("exits at startup: it takes no host with an underscore, such as {host}"),
        meant: None,
        advice: "give each server a hostname without an underscore, and list these".into(),
    })
}

/// Whether it names servers and not only folders.
fn lists_servers(setting: &Setting) -> bool {
    match setting.name.as_str() {
        "" => setting.origin == Origin::Argument,
        "MINIO_VOLUMES" => setting.value.contains("://"),
        _ => true,
    }
}

/// The hosts of `minio{1...4}`.
fn expanded(host: &str) -> Vec<String> {
    let range = host.split_once('{').and_then(|(before, rest)| {
        let (range, after) = rest.split_once('}')?;
        let (first, last) = range.split_once("...")?;
        Some((
            before,
            first.parse::<u32>().ok()?,
            last.parse::<u32>().ok()?,
            after,
        ))
    });
    match range {
        Some((before, first, last, after)) if last.saturating_sub(first) < MAX_SERVERS => (first
            ..=last)
            .map(|number| format!("{before}{number}{after}"))
            .collect(),
        _ => vec![host.to_owned()],
    }
}
