//! Finds the names of hosts outside the swarm: in hosts files, and by their form in any text.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use swarm_facts::Snapshot;
use swarm_facts::bundle::Bundle;
use swarm_redaction::{is_domain, is_ordinary, is_plain};

/// Domains that identify no one, and that checks or the messages of the engine name.
const PUBLIC_DOMAINS: [&str; 13] = [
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
/// In a message, the word after one of these is a host name.
const HOST_PREFIXES: [&str; 2] = ["://", "lookup "];

pub(super) fn find_host_names(bundle: &Bundle, snapshot: &Snapshot) -> BTreeSet<String> {
    let mut hosts = BTreeSet::new();
    for service in snapshot.services.items() {
        for line in service.hosts.iter().chain(&service.hostname) {
            hosts.extend(line.split_whitespace().map(str::to_owned));
        }
    }

    // Certificates are not anonymized, so they are not searched.
    let artifacts = bundle.artifacts.iter();
    for (name, content) in artifacts.filter(|(name, _)| !name.ends_with(".crt")) {
        let text = String::from_utf8_lossy(content);
        if name.ends_with("/hosts") {
            collect_from_hosts_file(&text, &mut hosts);
        }
        collect_from_text(&text, &mut hosts);
    }
    hosts
}

fn collect_from_hosts_file(text: &str, hosts: &mut BTreeSet<String>) {
    for line in text.lines() {
        let without_comment = line.split('#').next().unwrap_or_default();
        hosts.extend(without_comment.split_whitespace().map(str::to_owned));
    }
}

fn collect_from_text(text: &str, hosts: &mut BTreeSet<String>) {
    let mut start = 0;
    for mut word in text.split(|char| !is_name_char(char)) {
        let before = &text[..start];
        let separator = text[start + word.len()..].chars().next();
        start += word.len() + separator.map_or(0, char::len_utf8);

        // In `\nname`, the first letter belongs to the escape sequence.
        if before.ends_with('\\') {
            word = word.get(1..).unwrap_or_default();
        }
        let word = word.trim_matches('.');

        // A word before `=` is the name of a field, even if it has dots like `node.id`.
        let is_key = separator == Some('=');
        if !is_key && looks_like_host(word, before) {
            hosts.insert(word.to_owned());
        }
    }
}

fn looks_like_host(word: &str, before: &str) -> bool {
    if is_domain(word) && !is_property(word) {
        return true;
    }
    let follows_host_prefix = HOST_PREFIXES.iter().any(|prefix| before.ends_with(prefix));
    (follows_host_prefix && is_plain(word)) || has_address(word)
}

fn is_name_char(char: char) -> bool {
    char.is_ascii_alphanumeric() || "-._".contains(char)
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
    const SHORTEST_MATCH: &str = "a-0-0-0-0";
    const MAX_PARTS: usize = 16;

    if word.len() < SHORTEST_MATCH.len() || !word.contains('-') {
        return false;
    }
    let parts: Vec<&str> = word
        .split('.')
        .next()
        .unwrap_or_default()
        .splitn(MAX_PARTS, '-')
        .collect();
    // The name needs at least one part beside the four numbers.
    parts.len() > 4
        && parts
            .windows(4)
            .any(|octets| octets.join(".").parse::<Ipv4Addr>().is_ok())
}

/// Whether a name may identify its owner.
pub(super) fn is_private(name: &str) -> bool {
    let is_name = name.chars().all(is_name_char) && name.contains(char::is_alphabetic);
    let is_container_id = name.len() == 12 && name.chars().all(|char| char.is_ascii_hexdigit());
    let is_built_in = ["localhost", "ip6-", "tasks.", "_"]
        .iter()
        .any(|prefix| name.starts_with(prefix));
    let is_public = PUBLIC_DOMAINS
        .iter()
        .any(|domain| is_in_domain(name, domain));
    is_name && !is_container_id && !is_built_in && !is_public
}

fn is_in_domain(name: &str, domain: &str) -> bool {
    name.strip_suffix(domain)
        .is_some_and(|subdomain| subdomain.is_empty() || subdomain.ends_with('.'))
}
