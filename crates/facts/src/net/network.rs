//! Networks, as the engine of one node lists them.

use crate::system::host::Address;
use crate::{NetworkId, TaskId};
use jiff::Timestamp;
use schemars::JsonSchema;
use serde::Serialize;
use std::net::IpAddr;

/// A network, as one engine lists it. A worker lists an overlay only while it has an endpoint on it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, JsonSchema)]
pub struct Network {
    /// Its id.
    pub id: NetworkId,
    /// Its name.
    pub name: String,
    /// Its driver, such as `overlay`.
    pub driver: String,
    /// `swarm` or `local`.
    pub scope: String,
    /// Whether it is the ingress network.
    pub ingress: bool,
    /// Whether it is internal: its containers have no way to the outside.
    pub internal: bool,
    /// Whether its traffic between nodes is encrypted.
    pub encrypted: bool,
    /// Whether its tasks answer clients directly, and not through the load balancer (`--opt dsr`).
    pub dsr: bool,
    /// Whether plain containers may be attached to it.
    pub attachable: bool,
    /// The option `com.docker.network.driver.mtu` in bytes, if it is set.
    pub mtu: Option<u32>,
    /// The stack that created it.
    pub stack: Option<String>,
    /// The bridge interface on this node, for drivers that have one.
    pub bridge: Option<String>,
    /// Whether the engine does NAT for packets that leave it. Only for bridge networks.
    pub masqueraded: bool,
    /// Whether an option gives it a source address or a gateway mode, and so other NAT rules than the usual ones.
    #[serde(skip)]
    pub has_custom_nat: bool,
    /// Its subnets in CIDR notation.
    pub subnets: Vec<String>,
    /// The IP ranges within the subnets from which addresses are assigned, in CIDR notation.
    pub ip_ranges: Vec<String>,
    /// The config-only network that it takes its settings from.
    pub config_from: Option<String>,
    /// The VXLAN network identifiers of an overlay.
    pub vnis: Vec<u32>,
    /// `Peers`: the nodes that gossip of this node knows on the network. Absent if the network was not inspected.
    pub peers: Option<Vec<Peer>>,
    /// The endpoint records in NetworkDB of this node. Absent if the network was not inspected with `verbose`.
    pub records: Option<Vec<EndpointRecord>>,
    /// When it was created on this node.
    pub created: Option<Timestamp>,
    /// The names of the endpoints of this node on it, such as `ingress-endpoint`.
    pub endpoints: Vec<String>,
    /// The ports that services publish through it. Only the ingress network has some; workers list them as well.
    pub ports: Vec<MeshPort>,
    /// The services with a VIP on it, as the engine of this node balances them.
    pub servers: Vec<VirtualServer>,
}

/// A service with a VIP on one network.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct VirtualServer {
    /// The service's name.
    pub service: String,
    /// Its VIP.
    pub vip: IpAddr,
    /// `LocalLBIndex`: the firewall mark that selects it in the IPVS table of this node.
    pub mark: u32,
    /// The addresses of its tasks.
    pub tasks: Vec<IpAddr>,
}

impl Network {
    /// Its subnets as addresses with a prefix length, without those that are malformed.
    pub fn cidrs(&self) -> impl Iterator<Item = Address> {
        self.subnets.iter().filter_map(|subnet| subnet.parse().ok())
    }

    /// Whether the service publishes this port number through it.
    #[doc(hidden)]
    pub fn publishes(&self, service: &str, port: u16) -> bool {
        let mut ports = self.ports.iter();
        ports.any(|own| own.published == port && own.service == service)
    }

    /// Its subnet that contains the address.
    pub fn subnet_of(&self, addr: IpAddr) -> Option<Address> {
        self.cidrs().find(|subnet| subnet.covers(addr))
    }

    /// Whether a network namespace of the engine is that of this overlay. Its name, such as `1-9mg6tgpzvs`, has the first
    /// characters of the id.
    pub fn has_namespace(&self, name: &str) -> bool {
        // A shorter prefix could match the id of another network by chance.
        const MIN_PREFIX_LENGTH: usize = 8;

        name.split_once('-').is_some_and(|(_, prefix)| {
            prefix.len() >= MIN_PREFIX_LENGTH && self.id.as_str().starts_with(prefix)
        })
    }
}

/// A port that a service publishes through the routing mesh.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
pub struct MeshPort {
    /// The service's name.
    pub service: String,
    /// The published port.
    pub published: u16,
    /// The target port in the container.
    pub target: u16,
}

/// A node on an overlay, as gossip knows it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Peer {
    /// The gossip name: 12 hex digits, different after each start of the engine.
    pub name: String,
    /// Its address.
    pub addr: IpAddr,
}

/// The record of one endpoint in NetworkDB: an element of `Services.NAME.Tasks`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
pub struct EndpointRecord {
    /// The service. Empty for a plain container.
    pub service: String,
    /// The name of the endpoint, for a task `SERVICE.SLOT.TASK` or `SERVICE.NODE.TASK`.
    pub name: String,
    /// The address of the endpoint on the network.
    pub addr: IpAddr,
    /// `Info["Host IP"]`: the data path address of the node that the endpoint is on.
    pub host: Option<IpAddr>,
}

impl EndpointRecord {
    /// Whether a name may resolve to this endpoint. Records list no aliases, but `STACK_SERVICE` always has the alias `SERVICE`.
    pub fn may_go_by(&self, name: &str) -> bool {
        let is_alias = self
            .service
            .strip_suffix(name)
            .is_some_and(|stack| stack.ends_with('_'));
        is_alias || self.service.eq_ignore_ascii_case(name) || self.name.eq_ignore_ascii_case(name)
    }

    /// The task, for an endpoint of a service: the last part of a name such as `web.1.TASK`.
    pub fn task(&self) -> Option<TaskId> {
        let rest = self
            .name
            .strip_prefix(self.service.as_str())?
            .strip_prefix('.')?;
        let (_, task) = rest.rsplit_once('.')?;
        (!self.service.is_empty() && !task.is_empty()).then(|| task.into())
    }
}
