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
    read: keycloak,
};

/// From this version on servers find each other in the database by default.
const FINDS_BY_DATABASE: (u32, u32) = (26, 1);
/// The first version with these settings.
const QUARKUS: (u32, u32) = (17, 0);

/// The stacks `udp` and `tcp` find peers by multicast; `udp` was the default.
fn keycloak(settings: &Settings, version: Version) -> Config {
    let stack = settings.value(&["KC_CACHE_STACK", "cache-stack"]);
    if version.is_some_and(|version| version < QUARKUS) {
        return on_wildfly(settings);
    }
    let by_default = version.is_some_and(|version| version < FINDS_BY_DATABASE);
    let multicast = stack.map_or(by_default, |stack| {
        matches!(stack.value.as_str(), "udp" | "tcp")
    });
    let alone = settings
        .value(&["KC_CACHE", "cache"])
        .is_some_and(|cache| cache.value == "local");
    let otherwise = settings
        .value(&[
            "KC_CACHE_CONFIG_FILE",
            "cache-config-file",
            "jgroups.dns.query",
        ])
        .is_some();
    let unset = || Setting::unset("KC_CACHE_STACK");
    let requirement = (multicast && !alone && !otherwise).then(|| Requirement::Multicast {
        setting: stack.cloned().unwrap_or_else(unset),
        fix: "KC_CACHE_STACK to jdbc-ping (from 26.1 on), or to kubernetes with JAVA_OPTS_APPEND=-Djgroups.dns.query=tasks.NAME",
variables: &[],
    });
    let query = if alone {
        None
    } else {
        settings.value(&["jgroups.dns.query"])
    };
    let each = query.map(|setting| Requirement::EachPeer {
        setting: setting.clone(),
        host: setting.value.clone(),
    });
    Config {
        requirements: requirement.into_iter().chain(each).collect(),
        ..Config::default()
    }
}

/// The image on WildFly finds its peers by multicast unless another protocol is set.
fn on_wildfly(settings: &Settings) -> Config {
    let unset = Setting::unset("JGROUPS_DISCOVERY_PROTOCOL");
    let requirement =
        settings.value(&["JGROUPS_DISCOVERY_PROTOCOL"]).is_none().then_some(Requirement::Multicast {
            setting: unset,
            fix: "JGROUPS_DISCOVERY_PROTOCOL to dns.DNS_PING and JGROUPS_DISCOVERY_PROPERTIES to dns_query=tasks.NAME",
variables: &[("JGROUPS_DISCOVERY_PROTOCOL", "dns.DNS_PING"), ("JGROUPS_DISCOVERY_PROPERTIES", "dns_query=tasks.NAME")],
        });
    Config {
        requirements: requirement.into_iter().collect(),
        ..Config::default()
    }
}
