//! Hosts that are no part of the swarm: in hosts files, and by their form in any text.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use swarm_facts::Snapshot;
use swarm_facts::bundle::Bundle;
use swarm_redaction::{is_domain, is_ordinary, is_plain};

/// Domains that identify no one, and that checks or the messages of the engine name.
const PUBLIC: [&str; 13] = [
    "containerd.io",
    "docker.com",
    "docker.elastic.co",
    "docker.internal",
    "docker.io",
    "gcr.io",
    "ghcr.io",
    "github.com",
    "go.etcd.io",
    "golang.org",
    "in-addr.arpa",
    "opencontainers.org",
    "quay.io",
];
/// What stands before a host in a message.
const BEFORE: [&str; 2] = ["://", "lookup "];

/// The names of hosts in a bundle.
pub(super) fn named_in(bundle: &Bundle, snapshot: &Snapshot) -> BTreeSet<String> {
    let mut hosts = BTreeSet::new();
    let of_line = |line: &str| {
        line.split_whitespace()
            .map(str::to_owned)
            .collect::<Vec<_>>()
    };
    for service in snapshot.services.items() {
        hosts.extend(
            service
                .hosts
                .iter()
                .chain(&service.hostname)
                .flat_map(|line| of_line(line)),
        );
    }
    for (name, content) in bundle
        .artifacts
        .iter()
        .filter(|(name, _)| !name.ends_with(".crt"))
    {
        let text = String::from_utf8_lossy(content);
        if name.ends_with("/hosts") {
            hosts.extend(
                text.lines()
                    .flat_map(|line| of_line(line.split('#').next().unwrap_or_default())),
            );
        }
        let is_of_name = |char: char| char.is_ascii_alphanumeric() || "-._".contains(char);
        let mut at = 0;
        for word in text.split(|char: char| !is_of_name(char)) {
            let before = &text[..at];
            at += word.len();
            let is_key = text[at..].starts_with('=');
            at += text[at..].chars().next().map_or(0, char::len_utf8);
            // The letter of an escaped line end.
            let word = word
                .get(usize::from(before.ends_with('\\'))..)
                .unwrap_or_default()
                .trim_matches('.');
            let is_placed = || BEFORE.iter().any(|it| before.ends_with(it)) && is_plain(word);
            if !is_key
                && (is_domain(word) && !is_property(word) || is_placed() || has_address(word))
            {
                hosts.insert(word.to_owned());
            }
        }
    }
    hosts
}

/// Whether a name with dots is that of a setting or a label, such as `traefik.docker.network`.
fn is_property(word: &str) -> bool {
    let first = word.split('.').next().unwrap_or_default();
    is_ordinary(word)
        || ["com", "io", "net", "org", "traefik"].contains(&first)
        || crate::withhold::is_setting(word)
}

/// Whether an address is part of a name, as in `ip-198-51-100-80`.
fn has_address(word: &str) -> bool {
    if word.len() < "a-0-0-0-0".len() || !word.contains('-') {
        return false;
    }
    let parts: Vec<&str> = word
        .split('.')
        .next()
        .unwrap_or_default()
        .splitn(16, '-')
        .collect();
    parts.len() > 4
        && parts
            .windows(4)
            .any(|four| four.join(".").parse::<Ipv4Addr>().is_ok())
}

/// Whether a name may identify its owner.
pub(super) fn is_private(name: &str) -> bool {
    let is_below = |domain: &&str| {
        name.strip_suffix(*domain)
            .is_some_and(|it| it.is_empty() || it.ends_with('.'))
    };
    let is_name = name
        .chars()
        .all(|char| char.is_ascii_alphanumeric() || "-._".contains(char));
    let is_container_id = name.len() == 12 && name.chars().all(|char| char.is_ascii_hexdigit());
    is_name
        && !is_container_id
        && name.contains(char::is_alphabetic)
        && !["localhost", "ip6-", "tasks.", "_"]
            .iter()
            .any(|start| name.starts_with(start))
        && !PUBLIC.iter().any(is_below)
}
