//! Vault.

use super::{host_of_url, is_name};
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
    read: vault,
};

/// A standby server sends clients to the address that the active one advertises.
fn vault(settings: &Settings, _: Version) -> Config {
    let endpoint = |what: &str, names: &[&str], port| {
        // A template of go-sockaddr selects one of the container's own addresses.
        let setting = settings
            .value(names)
            .filter(|setting| !setting.value.contains("{{"))?;
        let host = HostSetting::host(host_of_url(&setting.value).0, setting);
        Some(Endpoint {
            what: what.into(),
            bind: None,
            advertise: Some(host),
            port: Some(port),
        })
    };
    let leaders = settings
        .entries
        .iter()
        .filter(|setting| setting.name == "leader_api_addr");
    let peers: Vec<String> = leaders
        .map(|setting| host_of_url(&setting.value).0.to_owned())
        .collect();
    Config {
        clustered: !peers.is_empty(),
        endpoints: endpoint("API", &["VAULT_API_ADDR", "api_addr"], 8200)
            .into_iter()
            .chain(endpoint(
                "cluster port",
                &["VAULT_CLUSTER_ADDR", "cluster_addr"],
                8201,
            ))
            .collect(),
        identity: settings.value(&["VAULT_RAFT_NODE_ID", "node_id"]).cloned(),
        peers: peers.into_iter().filter(|host| is_name(host)).collect(),
        ..Config::default()
    }
}
