//! `GET /networks`, and the verbose inspection of some of them.

use super::{RawArtifact, or_default};
use crate::bundle::member;
use crate::net::network::{EndpointRecord, MeshPort, Network, Peer, VirtualServer};
use crate::{Fact, NetworkId};
use serde::Deserialize;
use std::collections::BTreeMap;

/// Whether a network is the ingress network. `field` is its `Ingress` field, which engines before 17.05 lack. On those, the ingress
/// network always has the name `ingress`.
pub fn is_ingress(field: Option<bool>, name: &str, driver: &str) -> bool {
    field.unwrap_or(name == "ingress" && driver == "overlay")
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Answer {
    id: NetworkId,
    #[serde(default, deserialize_with = "or_default")]
    name: String,
    #[serde(default, deserialize_with = "or_default")]
    driver: String,
    #[serde(default, deserialize_with = "or_default")]
    scope: String,
    #[serde(default)]
    ingress: Option<bool>,
    #[serde(default, deserialize_with = "or_default")]
    internal: bool,
    #[serde(default, deserialize_with = "or_default")]
    attachable: bool,
    #[serde(default, deserialize_with = "or_default")]
    options: BTreeMap<String, String>,
    #[serde(default, deserialize_with = "or_default")]
    labels: BTreeMap<String, String>,
    #[serde(rename = "IPAM", default, deserialize_with = "or_default")]
    ipam: Ipam,
    #[serde(default, deserialize_with = "or_default")]
    config_from: ConfigFrom,
    #[serde(default, deserialize_with = "or_default")]
    created: String,
    #[serde(default)]
    peers: Option<Vec<PeerAnswer>>,
    #[serde(default, deserialize_with = "or_default")]
    containers: BTreeMap<String, EndpointAnswer>,
    #[serde(default, deserialize_with = "or_default")]
    services: BTreeMap<String, ServiceAnswer>,
}

#[derive(Deserialize)]
struct ServiceAnswer {
    /// `<nil>` with DNS round-robin.
    #[serde(rename = "VIP", default, deserialize_with = "or_default")]
    vip: String,
    #[serde(rename = "LocalLBIndex", default, deserialize_with = "or_default")]
    mark: u32,
    /// Each as `Target: 80, Publish: 8080`.
    #[serde(rename = "Ports", default, deserialize_with = "or_default")]
    ports: Vec<String>,
    #[serde(rename = "Tasks", default, deserialize_with = "or_default")]
    tasks: Vec<TaskAnswer>,
}

#[derive(Deserialize)]
struct TaskAnswer {
    #[serde(rename = "Name", default, deserialize_with = "or_default")]
    name: String,
    #[serde(rename = "EndpointIP", default, deserialize_with = "or_default")]
    addr: String,
    #[serde(rename = "Info", default, deserialize_with = "or_default")]
    info: BTreeMap<String, String>,
}

#[derive(Default, Deserialize)]
struct Ipam {
    #[serde(rename = "Config", default, deserialize_with = "or_default")]
    config: Vec<IpamConfig>,
}

#[derive(Deserialize)]
struct IpamConfig {
    #[serde(rename = "Subnet", default, deserialize_with = "or_default")]
    subnet: String,
    #[serde(rename = "IPRange", default, deserialize_with = "or_default")]
    ip_range: String,
}

#[derive(Default, Deserialize)]
struct ConfigFrom {
    #[serde(rename = "Network", default, deserialize_with = "or_default")]
    network: String,
}

#[derive(Deserialize)]
struct PeerAnswer {
    #[serde(rename = "Name", default, deserialize_with = "or_default")]
    name: String,
    #[serde(rename = "IP", default, deserialize_with = "or_default")]
    ip: String,
}

#[derive(Deserialize)]
struct EndpointAnswer {
    #[serde(rename = "Name", default, deserialize_with = "or_default")]
    name: String,
}

pub(crate) fn parse_networks(list: RawArtifact<'_>) -> Fact<Vec<Network>> {
    list.json().map(|answers: Vec<Answer>| {
        let mut networks: Vec<_> = answers
            .into_iter()
            .map(|answer| convert_network(prefer_inspection(list, answer)))
            .collect();
        networks.sort_by(|a, b| (&a.name, &a.id).cmp(&(&b.name, &b.id)));
        networks
    })
}

/// A network from the answer to `GET /networks/ID?verbose=true`.
pub fn inspected_network(answer: &[u8]) -> Option<Network> {
    serde_json::from_str(&super::lossy(answer))
        .ok()
        .map(convert_network)
}

/// The inspection of a network in place of its list entry, which lacks peers and services.
fn prefer_inspection(list: RawArtifact<'_>, listed: Answer) -> Answer {
    let path = member(list.path, listed.id.as_str());
    let inspection = list
        .bundle
        .artifacts
        .get(&path)
        .and_then(|bytes| serde_json::from_str(&super::lossy(bytes)).ok());

    match inspection {
        // An overlay whose inspection has null for its peers has none. The empty list records that, because `None` means unknown.
        Some(Answer {
            peers: None,
            driver,
            ..
        }) if driver == "overlay" => Answer {
            peers: Some(Vec::new()),
            ..listed
        },
        Some(inspected) => inspected,
        // Without an inspection, the peers are unknown.
        None => Answer {
            peers: None,
            ..listed
        },
    }
}

fn convert_network(answer: Answer) -> Network {
    let bridge = bridge_name(&answer);
    let vnis = parse_vnis(&answer);

    let mut endpoints = Vec::new();
    for (container_id, endpoint) in answer.containers {
        endpoints.push(non_empty(endpoint.name).unwrap_or(container_id));
    }
    endpoints.sort();

    let mut subnets = Vec::new();
    let mut ip_ranges = Vec::new();
    for pool in answer.ipam.config {
        subnets.extend(non_empty(pool.subnet));
        ip_ranges.extend(non_empty(pool.ip_range));
    }

    let ingress = is_ingress(answer.ingress, &answer.name, &answer.driver);
    let peers = answer.peers.map(sorted_peers);
    // Only an inspection has peers, so they show that the services and their tasks are known too.
    let is_inspected_overlay = peers.is_some() && answer.driver == "overlay";
    let records = is_inspected_overlay.then(|| endpoint_records(&answer.services));

    Network {
        id: answer.id,
        name: answer.name,
        driver: answer.driver,
        scope: answer.scope,
        ingress,
        internal: answer.internal,
        attachable: answer.attachable,
        dsr: answer.options.contains_key("dsr"),
        mtu: answer
            .options
            .get("com.docker.network.driver.mtu")
            .and_then(|mtu| mtu.parse().ok()),
        stack: answer.labels.get("com.docker.stack.namespace").cloned(),
        encrypted: is_encrypted(&answer.options),
        masqueraded: bridge.is_some() && is_masqueraded(&answer.options),
        has_custom_nat: [
            "com.docker.network.host_ipv4",
            "com.docker.network.bridge.gateway_mode_ipv4",
        ]
        .iter()
        .any(|option| answer.options.contains_key(*option)),
        bridge,
        created: answer.created.parse().ok(),
        ip_ranges,
        config_from: non_empty(answer.config_from.network),
        vnis,
        subnets,
        peers,
        records,
        endpoints,
        ports: answer
            .services
            .iter()
            .flat_map(|(name, service)| mesh_ports(name, &service.ports))
            .collect(),
        servers: answer
            .services
            .iter()
            .filter_map(|(name, service)| virtual_server(name, service))
            .collect(),
    }
}

fn non_empty(text: String) -> Option<String> {
    (!text.is_empty()).then_some(text)
}

fn sorted_peers(answers: Vec<PeerAnswer>) -> Vec<Peer> {
    let mut peers = Vec::new();
    for PeerAnswer { name, ip } in answers {
        if let Ok(addr) = ip.parse() {
            peers.push(Peer { name, addr });
        }
    }
    peers.sort_by_key(|peer| peer.addr);
    peers
}

/// The interface of a bridge network. Its default name is `br-` and the first 12 characters of the ID
/// (libnetwork `drivers/bridge/bridge.go`).
fn bridge_name(answer: &Answer) -> Option<String> {
    if answer.driver != "bridge" {
        return None;
    }
    Some(match answer.options.get("com.docker.network.bridge.name") {
        Some(name) if !name.is_empty() => name.clone(),
        _ => format!("br-{:.12}", answer.id.as_str()),
    })
}

/// The VXLAN network identifiers of an overlay, from an option such as `4097,4098`.
fn parse_vnis(answer: &Answer) -> Vec<u32> {
    let Some(list) = answer
        .options
        .get("com.docker.network.driver.overlay.vxlanid_list")
    else {
        return Vec::new();
    };
    list.split(',')
        .filter_map(|vni| vni.trim().parse().ok())
        .collect()
}

/// Returns `None` for a service without a virtual IP, as with DNS round-robin.
fn virtual_server(service: &str, answer: &ServiceAnswer) -> Option<VirtualServer> {
    let mut tasks: Vec<_> = answer
        .tasks
        .iter()
        .filter_map(|task| task.addr.parse().ok())
        .collect();
    tasks.sort();
    Some(VirtualServer {
        service: service.to_owned(),
        vip: answer.vip.parse().ok()?,
        mark: answer.mark,
        tasks,
    })
}

fn endpoint_records(services: &BTreeMap<String, ServiceAnswer>) -> Vec<EndpointRecord> {
    let mut records = Vec::new();
    for (service, answer) in services {
        for task in &answer.tasks {
            if let Ok(addr) = task.addr.parse() {
                records.push(EndpointRecord {
                    service: service.clone(),
                    name: task.name.clone(),
                    addr,
                    host: task.info.get("Host IP").and_then(|addr| addr.parse().ok()),
                });
            }
        }
    }
    records.sort();
    records
}

fn mesh_ports(service: &str, ports: &[String]) -> Vec<MeshPort> {
    let mut ports: Vec<_> = ports
        .iter()
        .filter_map(|text| parse_mesh_port(service, text))
        .collect();
    ports.sort();
    ports
}

fn parse_mesh_port(service: &str, text: &str) -> Option<MeshPort> {
    let (target, published) = text.strip_prefix("Target: ")?.split_once(", Publish: ")?;
    Some(MeshPort {
        service: service.to_owned(),
        published: published.parse().ok()?,
        target: target.parse().ok()?,
    })
}

/// For the overlay driver the option without a value means yes.
fn is_encrypted(options: &BTreeMap<String, String>) -> bool {
    options.get("encrypted").is_some_and(|value| {
        !matches!(
            value.as_str(),
            "false" | "False" | "FALSE" | "f" | "F" | "0"
        )
    })
}

/// A bridge network is masqueraded unless an option changes that (libnetwork `drivers/bridge/bridge_linux.go`).
fn is_masqueraded(options: &BTreeMap<String, String>) -> bool {
    let option = |name: &str| {
        options
            .get(&format!("com.docker.network.bridge.{name}"))
            .map(String::as_str)
    };
    let is_off = |value: &str| matches!(value.to_lowercase().as_str(), "false" | "f" | "0");
    !option("enable_ip_masquerade").is_some_and(is_off)
        && !matches!(option("gateway_mode_ipv4"), Some("routed" | "isolated"))
}
