//! Vault.

use super::{is_peer_host, url_host_and_port};
use crate::app::program::{Config, Endpoint, HostSetting, Program, Version};
use crate::app::settings::Settings;

pub(in crate::app) const VAULT: Program = Program {
    name: "vault",
    title: "Vault",
    images: &["vault", "vault-enterprise", "openbao"],
    signature_vars: &["VAULT_LOCAL_CONFIG", "VAULT_CLUSTER_ADDR"],
    files: &[
        "/vault/config/vault.hcl",
        "/vault/config/config.hcl",
        "/vault/config/local.json",
    ],
    keys: &[
        "VAULT_API_ADDR",
        "VAULT_CLUSTER_ADDR",
        "VAULT_RAFT_NODE_ID",
        "api_addr",
        "cluster_addr",
        "node_id",
        "leader_api_addr",
    ],
    read: read_config,
};

/// A standby server sends clients to the address that the active one advertises.
fn read_config(settings: &Settings, _: Version) -> Config {
    let api = advertised_endpoint(settings, "API", &["VAULT_API_ADDR", "api_addr"], 8200);
    let cluster = advertised_endpoint(
        settings,
        "cluster port",
        &["VAULT_CLUSTER_ADDR", "cluster_addr"],
        8201,
    );

    let leaders = settings
        .entries
        .iter()
        .filter(|setting| setting.name == "leader_api_addr");
    let peers: Vec<String> = leaders
        .map(|setting| url_host_and_port(&setting.value).0.to_owned())
        .collect();

    Config {
        clustered: !peers.is_empty(),
        endpoints: api.into_iter().chain(cluster).collect(),
        identity: settings.value(&["VAULT_RAFT_NODE_ID", "node_id"]).cloned(),
        peers: peers
            .into_iter()
            .filter(|host| is_peer_host(host))
            .collect(),
        ..Config::default()
    }
}

fn advertised_endpoint(
    settings: &Settings,
    purpose: &str,
    names: &[&str],
    port: u16,
) -> Option<Endpoint> {
    // A go-sockaddr template selects one of the container's own addresses, so it needs no check.
    let setting = settings
        .value(names)
        .filter(|setting| !setting.value.contains("{{"))?;
    let (host, _) = url_host_and_port(&setting.value);
    Some(Endpoint {
        what: purpose.into(),
        bind: None,
        advertise: Some(HostSetting::host(host, setting)),
        port: Some(port),
    })
}
