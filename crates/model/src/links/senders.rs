//! The source addresses for the firewall rules in remedies. VXLAN has no authentication, so a port is never opened to everyone.

use crate::Flow;
use crate::links::local_addresses::{is_docker_bridge, is_public, is_routable, uplink_address};
use std::collections::BTreeSet;
use std::fmt;
use std::net::IpAddr;
use swarm_facts::Host;
use swarm_facts::host::{Interface, Protocol};
use swarm_facts::join::Resolution;

/// The source in a firewall rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Sender {
    /// A private subnet that the nodes share, with the length of its prefix.
    Subnet(IpAddr, u8),
    /// One node.
    Node(IpAddr),
    /// A node whose address a person has to fill in.
    Unknown,
}

impl fmt::Display for Sender {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Subnet(network, prefix) => write!(f, "{network}/{prefix}"),
            Self::Node(addr) => addr.fmt(f),
            Self::Unknown => f.write_str("NODE_ADDRESS"),
        }
    }
}

impl Sender {
    /// The narrowest private subnet that these interfaces share with the node. A public one may contain the hosts of strangers.
    pub fn subnet_of(node: IpAddr, interfaces: &[Interface]) -> Option<Self> {
        if is_public(node) {
            return None;
        }

        // A prefix below 8 is wider than any private range (10.0.0.0/8, fd00::/8), and a /32 or /128 is no subnet.
        let host_prefix = if node.is_ipv4() { 32 } else { 128 };
        let subnet_prefixes = 8..host_prefix;
        let narrowest = interfaces
            .iter()
            .filter(|interface| !is_docker_bridge(interface))
            .flat_map(|interface| &interface.addresses)
            .filter(|subnet| subnet.covers(node) && subnet_prefixes.contains(&subnet.prefix))
            .filter(|subnet| !is_public(subnet.network()))
            .max_by_key(|subnet| subnet.prefix)?;
        Some(Self::Subnet(narrowest.network(), narrowest.prefix))
    }

    /// The addresses of a host and of all the nodes that it knows.
    ///
    /// Only remedies use this, so it reads facts with `peek`, and a check need not declare them.
    pub fn known_to(host: &Host) -> BTreeSet<Self> {
        let interfaces = host.interfaces.peek().map_or(&[][..], Vec::as_slice);
        // A host that is yet to join advertises no address, so its uplink stands in.
        let advertised = host.info.peek().and_then(|info| info.swarm.node_addr);
        let own = advertised.or_else(|| Some(uplink_address(interfaces)?.1.addr));

        let addresses = peer_addresses(host).into_iter().chain(own);
        let routable = addresses.filter(|addr| is_routable(*addr));
        let senders = BTreeSet::from_iter(routable.map(Self::Node));
        // A single address is only one end of a connection, so the user has to fill in the other.
        if senders.len() >= 2 {
            senders
        } else {
            BTreeSet::from([Self::Unknown])
        }
    }

    /// Whether this is a subnet, which also covers nodes that join later.
    pub fn is_subnet(&self) -> bool {
        matches!(self, Self::Subnet(..))
    }

    pub fn is_ipv6(self) -> bool {
        matches!(
            self,
            Self::Subnet(IpAddr::V6(_), _) | Self::Node(IpAddr::V6(_))
        )
    }

    /// The firewalld rich rule that accepts the sender's packets.
    pub fn rich_rule(self, flow: Flow, precedes_deny_rules: bool) -> String {
        let priority = if precedes_deny_rules {
            " priority=-32768"
        } else {
            ""
        };
        let family = if self.is_ipv6() { "ipv6" } else { "ipv4" };
        let packets = match flow.protocol {
            Protocol::Esp => "protocol value=esp".to_owned(),
            protocol => format!("port port={} protocol={protocol}", flow.port),
        };
        format!("rule{priority} family={family} source address={self} {packets} accept")
    }

    /// The match of ufw for its packets, as `ufw show added` lists it.
    pub fn ufw_match(self, flow: Flow) -> String {
        match flow.protocol {
            Protocol::Esp => format!("from {self} proto esp"),
            protocol => format!("from {self} to any port {} proto {protocol}", flow.port),
        }
    }

    /// The match of ufw for the packets that this host sends to it.
    pub fn ufw_outgoing_match(self, flow: Flow) -> String {
        match flow.protocol {
            Protocol::Esp => format!("out to {self} proto esp"),
            protocol => format!("out to {self} port {} proto {protocol}", flow.port),
        }
    }
}

fn peer_addresses(host: &Host) -> Vec<IpAddr> {
    let mut addresses = Vec::new();
    if let Some(probes) = host.probes.peek() {
        addresses.extend(probes.iter().map(|probe| probe.peer.addr));
    }
    for overlay in host.overlays.peek().into_iter().flatten() {
        if let Ok(plane) = &overlay.data_plane {
            addresses.extend(plane.peers.iter().map(|peer| peer.node));
        }
    }
    if let Some(join) = host.join.peek()
        && let Resolution::Resolved(manager) = &join.found
    {
        addresses.push(manager.addr.ip());
    }
    addresses
}

/// The rule of iptables that accepts a flow, without its addresses.
pub fn iptables_accept(flow: Flow) -> String {
    match flow.protocol {
        Protocol::Esp => "-p esp -j ACCEPT".to_owned(),
        protocol => format!("-p {protocol} --dport {} -j ACCEPT", flow.port),
    }
}
