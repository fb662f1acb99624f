//! Who may send to a port that a remedy opens. VXLAN has no authentication, so it is never everyone.

use crate::Flow;
use crate::links::local_addresses::{is_docker_bridge, is_public, is_routable, uplink_address};
use std::collections::BTreeSet;
use std::fmt;
use std::net::IpAddr;
use swarm_facts::Host;
use swarm_facts::host::{Address, Interface, Protocol};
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
    /// The private subnet in which one of these interfaces reaches the node, else the node alone.
    pub fn of(node: IpAddr, interfaces: &[Interface]) -> Self {
        let uplinks = interfaces
            .iter()
            .filter(|interface| !is_docker_bridge(interface));
        let subnets = uplinks
            .flat_map(|interface| &interface.addresses)
            .filter(|own| own.covers(node));
        // The widest private ranges are 10.0.0.0/8 and fd00::/8.
        let prefixes = 8..if node.is_ipv4() { 32 } else { 128 };
        let is_private = |own: &&Address| {
            prefixes.contains(&own.prefix) && !is_public(node) && !is_public(own.network())
        };
        let narrowest = subnets.filter(is_private).max_by_key(|own| own.prefix);
        narrowest.map_or(Self::Node(node), |own| {
            Self::Subnet(own.network(), own.prefix)
        })
    }

    /// A host and the nodes that it knows. Only a remedy depends on these facts, so they are no needs of a check.
    pub fn known_to(host: &Host) -> BTreeSet<Self> {
        let interfaces = host.interfaces.peek().map_or(&[][..], Vec::as_slice);
        let mut nodes: Vec<IpAddr> = host
            .probes
            .peek()
            .into_iter()
            .flatten()
            .map(|probe| probe.peer.addr)
            .collect();
        let planes = host
            .overlays
            .peek()
            .into_iter()
            .flatten()
            .filter_map(|overlay| overlay.data_plane.as_ref().ok());
        nodes.extend(planes.flat_map(|plane| &plane.peers).map(|peer| peer.node));
        if let Some(Resolution::Resolved(manager)) = host.join.peek().map(|join| &join.found) {
            nodes.push(manager.addr.ip());
        }
        let sender = |node: IpAddr| is_routable(node).then(|| Self::of(node, interfaces));
        let mut senders: BTreeSet<Self> = nodes.into_iter().filter_map(sender).collect();
        let has_subnet = |senders: &BTreeSet<Self>| senders.iter().any(Self::is_subnet);
        let uplink = if has_subnet(&senders) {
            None
        } else {
            uplink_address(interfaces).map(|(_, own)| own.addr)
        };
        senders.extend(
            host.info
                .peek()
                .and_then(|info| info.swarm.node_addr)
                .or(uplink)
                .and_then(sender),
        );
        // A single address is only one end of a connection.
        if senders.len() < 2 && !has_subnet(&senders) {
            return BTreeSet::from([Self::Unknown]);
        }
        senders
    }

    /// Whether it includes nodes that join later.
    pub fn is_subnet(&self) -> bool {
        matches!(self, Self::Subnet(..))
    }

    /// Whether a rule for it belongs to IPv6.
    pub fn is_ipv6(self) -> bool {
        matches!(
            self,
            Self::Subnet(IpAddr::V6(_), _) | Self::Node(IpAddr::V6(_))
        )
    }

    /// The rich rule of firewalld that accepts its packets; with `first`, before all rules that deny.
    pub fn rich_rule(self, flow: Flow, first: bool) -> String {
        let priority = if first { " priority=-32768" } else { "" };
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
}

/// The rule of iptables that accepts a flow, without its addresses.
pub fn iptables_accept(flow: Flow) -> String {
    match flow.protocol {
        Protocol::Esp => "-p esp -j ACCEPT".to_owned(),
        protocol => format!("-p {protocol} --dport {} -j ACCEPT", flow.port),
    }
}
