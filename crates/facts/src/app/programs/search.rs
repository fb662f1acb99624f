//! Elasticsearch and OpenSearch.

use super::{is_wildcard, parse_hosts};
use crate::app::program::{Config, Endpoint, HostSetting, Program, Requirement, Version};
use crate::app::settings::{Setting, Settings};

const SEARCH_KEYS: &[&str] = &[
    "network.host",
    "network.bind_host",
    "network.publish_host",
    "http.host",
    "http.port",
    "http.publish_host",
    "transport.host",
    "transport.bind_host",
    "transport.publish_host",
    "discovery.type",
    "discovery.seed_hosts",
    "discovery.zen.ping.unicast.hosts",
    "cluster.initial_master_nodes",
    "cluster.initial_cluster_manager_nodes",
    "node.name",
];

pub(in crate::app) const ELASTICSEARCH: Program = Program {
    name: "elasticsearch",
    title: "Elasticsearch",
    images: &["elasticsearch", "elasticsearch-oss"],
    signature_vars: &[],
    files: &["/usr/share/elasticsearch/config/elasticsearch.yml"],
    keys: SEARCH_KEYS,
    read: read_config,
};

pub(in crate::app) const OPENSEARCH: Program = Program {
    name: "opensearch",
    title: "OpenSearch",
    images: &["opensearch"],
    signature_vars: &[],
    files: &["/usr/share/opensearch/config/opensearch.yml"],
    keys: SEARCH_KEYS,
    read: read_config,
};

/// CrateDB is built on Elasticsearch and has its settings.
pub(in crate::app) const CRATEDB: Program = Program {
    name: "cratedb",
    title: "CrateDB",
    images: &["crate"],
    signature_vars: &[],
    files: &["/crate/config/crate.yml"],
    keys: SEARCH_KEYS,
    read: read_config,
};

/// The settings that determine the published transport address, in order of precedence.
const PUBLISH_KEYS: &[&str] = &[
    "transport.publish_host",
    "transport.host",
    "network.publish_host",
    "network.host",
];

fn read_config(settings: &Settings, _: Version) -> Config {
    let is_single_node = settings
        .first(&["discovery.type"])
        .is_some_and(|setting| setting.value == "single-node");
    let seeds = settings.list(&["discovery.seed_hosts", "discovery.zen.ping.unicast.hosts"]);
    let masters = settings.list(&[
        "cluster.initial_master_nodes",
        "cluster.initial_cluster_manager_nodes",
    ]);
    let master_names = masters
        .as_ref()
        .map(|masters| parse_hosts(&masters.value))
        .unwrap_or_default();
    let node_name = settings.value(&["node.name"]);
    let clustered = !is_single_node && (seeds.is_some() || masters.is_some());

    // Only the names of the initial masters must be unique.
    let identity = node_name.filter(|name| master_names.contains(&name.value));

    let mut requirements = Vec::new();
    if clustered {
        requirements.extend(one_network_requirement(settings));
        requirements.extend(masters.map(|setting| Requirement::NodeName {
            setting,
            names: master_names,
            own: node_name.map(|name| name.value.clone()),
        }));
    }

    Config {
        clustered,
        endpoints: vec![
            Endpoint {
                what: "transport".into(),
                bind: find_host(
                    settings,
                    &["transport.bind_host", "transport.host", "network.bind_host"],
                ),
                advertise: published_host(settings),
                port: Some(9300),
            },
            Endpoint {
                what: "HTTP".into(),
                port: settings.port(&["http.port"]).or(Some(9200)),
                ..Endpoint::default()
            },
        ],
        identity: identity.cloned(),
        requirements,
        peers: seeds
            .map(|setting| parse_hosts(&setting.value))
            .unwrap_or_default(),
        ..Config::default()
    }
}

/// Finds a literal host in `names`, or else in `network.host`. Special values (`_site_`), lists (`[a, b]`) and variables (`${HOST}`)
/// do not count.
fn find_host(settings: &Settings, names: &[&str]) -> Option<HostSetting> {
    [settings.value(names), settings.value(&["network.host"])]
        .into_iter()
        .flatten()
        .find(|setting| !setting.value.starts_with(['_', '[', '$']))
        .map(HostSetting::of)
}

fn published_host(settings: &Settings) -> Option<HostSetting> {
    let setting = settings.value(PUBLISH_KEYS)?;
    if setting.value == "_local_" {
        return Some(HostSetting::host("localhost", setting));
    }

    // For a wildcard, the node publishes one of the container's own addresses.
    find_host(settings, PUBLISH_KEYS).filter(|published| !is_wildcard(&published.host))
}

/// For a wildcard, a node publishes the lowest of its addresses. The address on the ingress network is lower than those on other
/// overlay networks.
fn one_network_requirement(settings: &Settings) -> Option<Requirement> {
    // The official images listen on all addresses unless configured otherwise.
    let host = settings
        .value(PUBLISH_KEYS)
        .cloned()
        .unwrap_or_else(|| Setting::unset("network.host"));
    // `_site_` and `_global_` stand for any private or any public address of the container.
    let picks_address =
        is_wildcard(&host.value) || matches!(host.value.as_str(), "" | "_site_" | "_global_");
    picks_address.then_some(Requirement::OneNetwork {
        setting: host,
        how: "publishes the lowest of its own addresses",
        fix: "network.publish_host to the name of the task, which does not resolve to the ingress network, or publish no port through the routing mesh",
        variables: &[("network.publish_host", "{{.Task.Name}}")],
        certain: true,
    })
}
