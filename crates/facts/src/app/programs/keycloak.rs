//! Keycloak, whose servers share sessions through Infinispan.

use crate::app::program::{Config, Program, Requirement, Version};
use crate::app::settings::{Setting, Settings};

pub(in crate::app) const KEYCLOAK: Program = Program {
    name: "keycloak",
    title: "Keycloak",
    images: &["keycloak"],
    signature_vars: &["KC_CACHE_STACK"],
    files: &[],
    keys: &[
        "KC_CACHE",
        "KC_CACHE_STACK",
        "KC_CACHE_CONFIG_FILE",
        "cache",
        "cache-stack",
        "cache-config-file",
        "jgroups.dns.query",
        "JGROUPS_DISCOVERY_PROTOCOL",
    ],
    read: read_config,
};

/// From this version on servers find each other in the database by default.
const FINDS_BY_DATABASE: (u32, u32) = (26, 1);
/// The first version that is built on Quarkus and has the `KC_*` settings. Older ones are built on WildFly.
const QUARKUS: (u32, u32) = (17, 0);

fn read_config(settings: &Settings, version: Version) -> Config {
    let requirements = if version.is_some_and(|version| version < QUARKUS) {
        wildfly_requirements(settings)
    } else {
        quarkus_requirements(settings, version)
    };
    Config {
        requirements,
        ..Config::default()
    }
}

fn quarkus_requirements(settings: &Settings, version: Version) -> Vec<Requirement> {
    let cache = settings.value(&["KC_CACHE", "cache"]);
    // A server with a local cache forms no cluster.
    if cache.is_some_and(|cache| cache.value == "local") {
        return Vec::new();
    }
    if let Some(query) = settings.value(&["jgroups.dns.query"]) {
        return vec![Requirement::EachPeer {
            setting: query.clone(),
            host: query.value.clone(),
        }];
    }

    // The stacks `udp` and `tcp` find peers by multicast, and `udp` used to be the default.
    let stack = settings.value(&["KC_CACHE_STACK", "cache-stack"]);
    let uses_multicast = match stack {
        Some(stack) => matches!(stack.value.as_str(), "udp" | "tcp"),
        None => version.is_some_and(|version| version < FINDS_BY_DATABASE),
    };
    // A configuration file for the cache may choose another way to find peers.
    let config_file = settings.value(&["KC_CACHE_CONFIG_FILE", "cache-config-file"]);
    if !uses_multicast || config_file.is_some() {
        return Vec::new();
    }

    vec![Requirement::Multicast {
        setting: stack
            .cloned()
            .unwrap_or_else(|| Setting::unset("KC_CACHE_STACK")),
        fix: "KC_CACHE_STACK to jdbc-ping (from 26.1 on), or to kubernetes with JAVA_OPTS_APPEND=-Djgroups.dns.query=tasks.NAME",
        variables: &[],
    }]
}

/// The WildFly image finds its peers by multicast unless another protocol is set.
fn wildfly_requirements(settings: &Settings) -> Vec<Requirement> {
    if settings.value(&["JGROUPS_DISCOVERY_PROTOCOL"]).is_some() {
        return Vec::new();
    }

    vec![Requirement::Multicast {
        setting: Setting::unset("JGROUPS_DISCOVERY_PROTOCOL"),
        fix: "JGROUPS_DISCOVERY_PROTOCOL to dns.DNS_PING and JGROUPS_DISCOVERY_PROPERTIES to dns_query=tasks.NAME",
        variables: &[
            ("JGROUPS_DISCOVERY_PROTOCOL", "dns.DNS_PING"),
            ("JGROUPS_DISCOVERY_PROPERTIES", "dns_query=tasks.NAME"),
        ],
    }]
}
