//! Finds the options of a service that swarm ignores.

use super::values::is_true;
use super::yaml::Yaml;
use crate::compose::stack::{Ignored, WithLine};
use std::collections::BTreeMap;

/// The keys that `docker stack deploy` ignores, with or without a warning.
const IGNORED: [&str; 19] = [
    "build",
    "cgroup_parent",
    "container_name",
    "depends_on",
    "devices",
    "domainname",
    "expose",
    "external_links",
    "ipc",
    "links",
    "mac_address",
    "network_mode",
    "pid",
    "privileged",
    "restart",
    "security_opt",
    "shm_size",
    "tmpfs",
    "userns_mode",
];

pub(super) fn find_ignored(service: &Yaml) -> Vec<WithLine<Ignored>> {
    let mut ignored = Vec::new();
    for (key, line, value) in service.entries() {
        ignored.extend(ignored_key(key, value).map(|option| WithLine::new(*line, option)));
    }
    for WithLine { line, value } in fixed_addresses(service) {
        ignored.push(WithLine::new(line, Ignored::FixedAddress(value)));
    }
    ignored.extend(service.items_of("ports").iter().filter_map(host_address));
    ignored.extend(ignored_by_older_versions(service));
    ignored.extend(
        service
            .items_of("extra_hosts")
            .iter()
            .filter_map(host_without_address),
    );
    ignored.extend(service.items_of("volumes").iter().filter_map(selinux_label));
    ignored
}

pub(super) fn dropped_values(service: &Yaml) -> BTreeMap<String, WithLine<Vec<String>>> {
    let dropped = service
        .entries()
        .iter()
        .filter(|(key, _, value)| ignored_key(key, value).is_some());
    let with_texts = dropped.map(|(key, line, value)| {
        let texts = std::iter::once(value)
            .chain(value.items())
            .filter_map(Yaml::text);
        (
            key.clone(),
            WithLine::new(*line, texts.map(str::to_owned).collect()),
        )
    });
    with_texts.collect()
}

fn ignored_key(key: &str, value: &Yaml) -> Option<Ignored> {
    if !IGNORED.contains(&key) {
        return None;
    }

    match (key, value.text()) {
        // Without `deploy.restart_policy`, docker does follow a `restart` that asks for restarts. Only `no` has no effect.
        ("restart", policy) if policy != Some("no") => None,
        // `privileged: false` asks for nothing, so nothing is lost.
        ("privileged", Some(text)) if !is_true(text) => None,
        // `container:NAME` or `service:NAME`.
        ("network_mode", Some(mode)) if mode.contains(':') => Some(Ignored::SharedNetworkMode),
        _ => Some(Ignored::Key(key.to_owned())),
    }
}

pub(super) fn fixed_addresses(service: &Yaml) -> Vec<WithLine<String>> {
    let mut addresses = Vec::new();
    for (_, _, network) in service.entries_of("networks") {
        addresses.extend(network.located_text_of("ipv4_address"));
        addresses.extend(network.located_text_of("ipv6_address"));
    }
    addresses
}

/// The address before a published port, as in `127.0.0.1:8080:80`.
fn host_address(entry: &Yaml) -> Option<WithLine<Ignored>> {
    let (outside, _) = entry.text()?.rsplit_once(':')?;
    let (address, port) = outside.rsplit_once(':')?;
    let address = address.trim_matches(['[', ']']);
    // Swarm publishes on all addresses anyway.
    let means_all_addresses = matches!(address, "" | "0.0.0.0" | "::");
    if means_all_addresses {
        return None;
    }

    let option = Ignored::HostAddress {
        address: address.to_owned(),
        port: port.to_owned(),
    };
    Some(WithLine::new(entry.line, option))
}

fn ignored_by_older_versions(service: &Yaml) -> Vec<WithLine<Ignored>> {
    // The first major versions of docker that use these options.
    const CAPABILITIES_AND_ULIMITS_SINCE: u32 = 20;
    const HOSTS_WITH_EQUALS_SIGN_SINCE: u32 = 26;

    let mut ignored = Vec::new();
    for (key, line, _) in service.entries() {
        if matches!(key.as_str(), "cap_add" | "cap_drop" | "ulimits") {
            let option = Ignored::Before {
                version: CAPABILITIES_AND_ULIMITS_SINCE,
                option: key.clone(),
            };
            ignored.push(WithLine::new(*line, option));
        }
    }

    // Older versions know only `NAME:ADDRESS`, not `NAME=ADDRESS`. The first separator decides, because an IPv6 address has colons.
    for entry in service.items_of("extra_hosts") {
        if let Some(text) = entry.text()
            && text.matches([':', '=']).next() == Some("=")
        {
            let option = Ignored::Before {
                version: HOSTS_WITH_EQUALS_SIGN_SINCE,
                option: format!("{text} of extra_hosts"),
            };
            ignored.push(WithLine::new(entry.line, option));
        }
    }
    ignored
}

fn host_without_address(entry: &Yaml) -> Option<WithLine<Ignored>> {
    let host = entry.text()?;
    // An address follows a `:` or a `=`. A `*` is part of a redacted value, which may have had an address.
    if host.is_empty() || host.contains([':', '=', '*']) {
        return None;
    }
    Some(WithLine::new(
        entry.line,
        Ignored::BareHost(host.to_owned()),
    ))
}

/// The option `z` or `Z` in `SOURCE:TARGET:OPTIONS`.
fn selinux_label(volume: &Yaml) -> Option<WithLine<Ignored>> {
    let options = volume.text()?.splitn(3, ':').nth(2)?;
    let has_label = options.split(',').any(|option| matches!(option, "z" | "Z"));
    has_label.then(|| WithLine::new(volume.line, Ignored::Label))
}
