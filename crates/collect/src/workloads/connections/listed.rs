//! A container as the engine lists it.

use super::inspected::{NetworkSettings, is_image_id};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::net::IpAddr;
use swarm_facts::connection::Client;
use swarm_facts::host::Protocol;
use swarm_facts::inventory::HostPort;
use swarm_facts::{ContainerId, Timestamp};

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct RunningContainer {
    pub(crate) id: ContainerId,
    names: Option<Vec<String>>,
    pub(super) labels: Option<BTreeMap<String, String>>,
    /// The image's tag, or its ID if the tag has moved or was removed.
    pub(super) image: String,
    #[serde(rename = "ImageID")]
    pub(super) image_id: String,
    ports: Option<Vec<Port>>,
    network_settings: Option<NetworkSettings>,
    pub(super) mounts: Option<Vec<super::inspected::Mount>>,
    created: i64,
    state: String,
    status: String,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Port {
    #[serde(rename = "IP")]
    addr: String,
    public_port: Option<u16>,
    private_port: u16,
    r#type: String,
}

impl RunningContainer {
    pub(crate) fn name(&self) -> &str {
        self.names
            .iter()
            .flatten()
            .next()
            .map_or("", |name| name.trim_start_matches('/'))
    }

    /// The name of its service; `None` for a plain container.
    pub(crate) fn service(&self) -> Option<&str> {
        self.labels
            .as_ref()?
            .get("com.docker.swarm.service.name")
            .map(String::as_str)
    }

    /// The name of the service, or of the container if it is not a task.
    pub(super) fn workload(&self) -> &str {
        self.service().unwrap_or(self.name())
    }

    /// Pairs of a network ID and the container's address on that network.
    pub(super) fn addresses(&self) -> impl Iterator<Item = (&str, IpAddr)> {
        let endpoints = self
            .network_settings
            .iter()
            .flat_map(|settings| &settings.networks)
            .flatten();
        endpoints.filter_map(|(_, endpoint)| {
            Some((endpoint.network.as_str(), endpoint.addr.parse().ok()?))
        })
    }

    pub(super) fn created(&self) -> Option<Timestamp> {
        Timestamp::from_second(self.created).ok()
    }

    /// Whether the container is restarting, or has not passed its first health check yet.
    pub(super) fn is_starting(&self) -> bool {
        self.state == "restarting" || self.status.ends_with("(health: starting)")
    }

    pub(super) fn is_unhealthy(&self) -> bool {
        self.status.ends_with("(unhealthy)")
    }

    /// Maps the TCP ports that other hosts can reach to the ports inside the container.
    pub(super) fn public_ports(&self) -> BTreeMap<u16, u16> {
        self.tcp_ports(|port| {
            !port
                .addr
                .parse()
                .is_ok_and(|addr: IpAddr| addr.is_loopback())
        })
    }

    /// Like [`Self::public_ports`], but only the ports that are bound to every IPv4 address of the host.
    pub(super) fn ports_at_all_addresses(&self) -> BTreeMap<u16, u16> {
        self.tcp_ports(|port| port.addr == "0.0.0.0")
    }

    /// Its published IPv4 ports for TCP and UDP, without their targets.
    pub(super) fn host_ports(&self) -> impl Iterator<Item = HostPort> {
        self.ports.iter().flatten().filter_map(|port| {
            Some(HostPort {
                workload: self.workload().to_owned(),
                protocol: match port.r#type.as_str() {
                    "tcp" => Protocol::Tcp,
                    "udp" => Protocol::Udp,
                    _ => return None,
                },
                addr: IpAddr::V4(port.addr.parse().ok()?),
                port: port.public_port?,
                target: None,
            })
        })
    }

    fn tcp_ports(&self, is_wanted: fn(&Port) -> bool) -> BTreeMap<u16, u16> {
        let ports = self
            .ports
            .iter()
            .flatten()
            .filter(|port| port.r#type == "tcp" && is_wanted(port));
        ports
            .filter_map(|port| Some((port.public_port?, port.private_port)))
            .collect()
    }

    /// Only a plain container gets `published`, because a task's ports are those of its service. `replaced_image` is
    /// provisional: it has the image's ID until the container is examined.
    pub(super) fn to_client(&self) -> Client {
        Client {
            container: self.id.clone(),
            name: self.name().to_owned(),
            service: self.service().unwrap_or_default().to_owned(),
            published: if self.service().is_none() {
                self.tcp_ports(|_| true)
            } else {
                BTreeMap::new()
            },
            replaced_image: is_image_id(&self.image).then(|| self.image.clone()),
            ..Client::default()
        }
    }
}
