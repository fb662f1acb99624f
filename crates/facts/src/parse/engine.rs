//! `GET /info` and `GET /version`.

use super::or_default;
use crate::NodeId;
use crate::cluster::swarm::{LocalState, Membership, RemoteManager};
use crate::node::engine::{Info, Proxy, ReloadableSettings, Version};
use serde::Deserialize;
use std::collections::BTreeMap;

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct InfoAnswer {
    #[serde(rename = "ID", default, deserialize_with = "or_default")]
    id: String,
    #[serde(default, deserialize_with = "or_default")]
    name: String,
    #[serde(default, deserialize_with = "or_default")]
    server_version: String,
    #[serde(default, deserialize_with = "or_default")]
    docker_root_dir: String,
    #[serde(default, deserialize_with = "or_default")]
    live_restore_enabled: bool,
    #[serde(default, deserialize_with = "or_default")]
    swarm: SwarmAnswer,
    #[serde(default, deserialize_with = "or_default")]
    warnings: Vec<String>,
    #[serde(default, deserialize_with = "or_default")]
    operating_system: String,
    #[serde(default, deserialize_with = "or_default")]
    security_options: Vec<String>,
    #[serde(default, deserialize_with = "or_default")]
    http_proxy: String,
    #[serde(default, deserialize_with = "or_default")]
    https_proxy: String,
    #[serde(default, deserialize_with = "or_default")]
    no_proxy: String,
    #[serde(default, deserialize_with = "or_default")]
    driver_status: Vec<Vec<String>>,
    #[serde(default, deserialize_with = "or_default")]
    driver: String,
    #[serde(default, deserialize_with = "or_default")]
    labels: Vec<String>,
    #[serde(default, deserialize_with = "or_default")]
    firewall_backend: FirewallAnswer,
    memory_limit: Option<bool>,
    #[serde(default, deserialize_with = "or_default")]
    default_runtime: String,
    #[serde(default, deserialize_with = "or_default")]
    plugins: PluginsAnswer,
    #[serde(default, deserialize_with = "or_default")]
    registry_config: RegistriesAnswer,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct PluginsAnswer {
    #[serde(default, deserialize_with = "or_default")]
    authorization: Vec<String>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct RegistriesAnswer {
    #[serde(
        rename = "InsecureRegistryCIDRs",
        default,
        deserialize_with = "or_default"
    )]
    insecure_subnets: Vec<String>,
    #[serde(default, deserialize_with = "or_default")]
    index_configs: BTreeMap<String, RegistryAnswer>,
    #[serde(default, deserialize_with = "or_default")]
    mirrors: Vec<String>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct RegistryAnswer {
    #[serde(default, deserialize_with = "or_default")]
    secure: bool,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct FirewallAnswer {
    #[serde(default, deserialize_with = "or_default")]
    driver: String,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct SwarmAnswer {
    #[serde(rename = "NodeID", default, deserialize_with = "or_default")]
    node_id: NodeId,
    #[serde(default, deserialize_with = "or_default")]
    node_addr: String,
    #[serde(default, deserialize_with = "or_default")]
    local_node_state: String,
    #[serde(default, deserialize_with = "or_default")]
    control_available: bool,
    #[serde(default, deserialize_with = "or_default")]
    error: String,
    #[serde(default, deserialize_with = "or_default")]
    remote_managers: Vec<RemoteAnswer>,
    #[serde(default, deserialize_with = "or_default")]
    cluster: ClusterAnswer,
    #[serde(default, deserialize_with = "or_default")]
    managers: u64,
    #[serde(default, deserialize_with = "or_default")]
    nodes: u64,
}

impl SwarmAnswer {
    /// After a promotion that failed at first, the engine keeps the state "error" without an error, although its manager works.
    fn state(&self) -> LocalState {
        let has_read_swarm = self.control_available && !self.cluster.id.is_empty();
        match LocalState::from(self.local_node_state.as_str()) {
            LocalState::Error if self.error.is_empty() && has_read_swarm => LocalState::Active,
            state => state,
        }
    }
}

#[derive(Default, Deserialize)]
struct ClusterAnswer {
    #[serde(rename = "ID", default, deserialize_with = "or_default")]
    id: String,
}

/// A manager as `GET /info` lists it. The aliases are the spelling in swarm's `state.json`.
#[derive(Deserialize)]
pub(crate) struct RemoteAnswer {
    #[serde(
        rename = "NodeID",
        alias = "node_id",
        default,
        deserialize_with = "or_default"
    )]
    node_id: NodeId,
    #[serde(
        rename = "Addr",
        alias = "addr",
        default,
        deserialize_with = "or_default"
    )]
    addr: String,
}

/// The managers that have a valid address, sorted.
pub(crate) fn remote_managers(answers: Vec<RemoteAnswer>) -> Vec<RemoteManager> {
    let mut managers = Vec::new();
    for RemoteAnswer { node_id, addr } in answers {
        if let Ok(addr) = addr.parse() {
            managers.push(RemoteManager { node_id, addr });
        }
    }
    managers.sort();
    managers
}

pub(crate) fn parse_info(answer: InfoAnswer) -> Info {
    let registries = answer.registry_config;
    let named = registries.index_configs.into_iter();
    let insecure_names = named.filter_map(|(name, registry)| (!registry.secure).then_some(name));
    let swarm = answer.swarm;
    Info {
        id: answer.id,
        name: answer.name,
        server_version: answer.server_version,
        data_root: answer.docker_root_dir,
        live_restore: answer.live_restore_enabled,
        warnings: answer.warnings,
        operating_system: answer.operating_system,
        security_options: answer.security_options,
        proxy: Proxy {
            http: answer.http_proxy,
            https: answer.https_proxy,
            bypass: answer.no_proxy,
        },
        containerd_store: answer
            .driver_status
            .iter()
            .flatten()
            .any(|word| word.contains("io.containerd.snapshotter")),
        firewall_backend: Some(answer.firewall_backend.driver).filter(|driver| !driver.is_empty()),
        storage_driver: answer.driver,
        labels: answer.labels,
        reloadable: ReloadableSettings {
            default_runtime: answer.default_runtime,
            authorization_plugins: answer.plugins.authorization,
            registry_mirrors: registries.mirrors,
            insecure_registries: insecure_names.chain(registries.insecure_subnets).collect(),
        },
        ignores_memory_limits: answer.memory_limit == Some(false),
        swarm: Membership {
            state: swarm.state(),
            control_available: swarm.control_available,
            node_id: swarm.node_id,
            node_addr: swarm.node_addr.parse().ok(),
            error: swarm.error,
            managers: remote_managers(swarm.remote_managers),
            cluster_id: Some(swarm.cluster.id).filter(|id| !id.is_empty()),
            manager_count: swarm.managers,
            node_count: swarm.nodes,
        },
    }
}

#[derive(Deserialize)]
pub(crate) struct VersionAnswer {
    #[serde(rename = "Version", default, deserialize_with = "or_default")]
    version: String,
    #[serde(rename = "ApiVersion", default, deserialize_with = "or_default")]
    api: String,
    #[serde(rename = "MinAPIVersion", default, deserialize_with = "or_default")]
    min_api: String,
    #[serde(rename = "Components", default, deserialize_with = "or_default")]
    components: Vec<ComponentAnswer>,
}

#[derive(Default, Deserialize)]
struct ComponentAnswer {
    #[serde(rename = "Name", default, deserialize_with = "or_default")]
    name: String,
}

pub(crate) fn parse_version(answer: VersionAnswer) -> Version {
    // The first component is the program that answers, such as `Engine` or `Podman Engine`.
    let program = answer
        .components
        .into_iter()
        .next()
        .unwrap_or_default()
        .name;
    Version {
        engine: answer.version,
        api: answer.api,
        min_api: answer.min_api,
        program,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_manager_that_works_is_active_whatever_its_engine_remembers() {
        for (error, cluster, state) in [
            ("", "abc", LocalState::Active),
            ("", "", LocalState::Error),
            ("failed", "abc", LocalState::Error),
        ] {
            let answer = serde_json::json!({"LocalNodeState": "error", "ControlAvailable": true, "Error": error, "Cluster": {"ID": cluster}});
            assert_eq!(SwarmAnswer::deserialize(answer).unwrap().state(), state);
        }
    }
}
