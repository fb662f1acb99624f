//! The packets that must pass between a swarm node and the other nodes.

use std::collections::BTreeSet;
use std::fmt;
use std::net::IpAddr;
use swarm_facts::firewall::{Direction, Flow, Link, Packet};
use swarm_facts::host::{Interface, Neighbour, Protocol, Route, mac_bytes};
use swarm_facts::join::Resolution;
use swarm_facts::link::Peer;
use swarm_facts::overlay::{DataPlane, Overlay};
use swarm_facts::swarm::{GOSSIP_PORT, LocalState, MANAGER_PORT, SwarmState, saved_ip};
use swarm_facts::{Gap, Host, Snapshot, peers_of};
use swarm_model::links::senders::Sender;

const ROOT_UID: u32 = 0;

/// A port with its protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::host) struct Port {
    pub(in crate::host) number: u16,
    pub(in crate::host) protocol: Protocol,
}

impl Port {
    const ESP: Self = Self {
        number: 0,
        protocol: Protocol::Esp,
    };

    fn tcp(number: u16) -> Self {
        Self {
            number,
            protocol: Protocol::Tcp,
        }
    }

    pub(super) fn udp(number: u16) -> Self {
        Self {
            number,
            protocol: Protocol::Udp,
        }
    }

    pub(in crate::host) fn flow(self) -> swarm_model::Flow {
        swarm_model::Flow {
            protocol: self.protocol,
            port: self.number,
        }
    }
}

impl fmt::Display for Port {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.protocol {
            Protocol::Esp => f.write_str("ESP (IP protocol 50)"),
            _ => write!(f, "{}/{}", self.number, self.protocol),
        }
    }
}

/// The role of a packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::host) enum FlowKind {
    InboundRequest,
    OutboundRequest,
    OutboundReply,
    InboundReply,
}

const AS_SERVER: [FlowKind; 2] = [FlowKind::InboundRequest, FlowKind::OutboundReply];
const AS_CLIENT: [FlowKind; 2] = [FlowKind::OutboundRequest, FlowKind::InboundReply];
/// The datagrams of gossip and of overlays are not replies to one another.
const DATAGRAMS: [FlowKind; 2] = [FlowKind::InboundRequest, FlowKind::OutboundRequest];

impl FlowKind {
    pub(in crate::host) fn as_str(self) -> &'static str {
        match self {
            Self::InboundRequest => "inbound",
            Self::OutboundRequest => "outbound",
            Self::OutboundReply => "outbound replies",
            Self::InboundReply => "inbound replies",
        }
    }

    pub(in crate::host) fn is_request(self) -> bool {
        matches!(self, Self::InboundRequest | Self::OutboundRequest)
    }

    pub(in crate::host) fn direction(self) -> Direction {
        match self {
            Self::InboundRequest | Self::InboundReply => Direction::In,
            Self::OutboundRequest | Self::OutboundReply => Direction::Out,
        }
    }

    /// The packets to evaluate. A rule that accepts the first packet of a connection may still drop the next one.
    fn packets(self, protocol: Protocol) -> &'static [Flow] {
        match (self.is_request(), protocol) {
            (true, Protocol::Tcp) => &[Flow::New, Flow::Further],
            (true, Protocol::Udp | Protocol::Esp) => &[Flow::New],
            (false, _) => &[Flow::Answer],
        }
    }
}

/// One packet that must pass between this node and another.
pub(in crate::host) struct RequiredFlow {
    pub(in crate::host) kind: FlowKind,
    pub(in crate::host) port: Port,
    pub(in crate::host) peer: Peer,
    /// The source of a rule that accepts packets from the peer.
    pub(in crate::host) sender: Sender,
    pub(in crate::host) packet: Packet,
}

/// Every packet that must pass between this node and the nodes it knows. Empty if the host is not a swarm member.
pub(in crate::host) fn required_flows(
    snapshot: &Snapshot,
    host: &Host,
) -> Result<Vec<RequiredFlow>, Gap> {
    let node_addr = match host.info.get() {
        Ok(info) if info.swarm.state == LocalState::Inactive => return Ok(Vec::new()),
        Ok(info) if info.swarm.state == LocalState::Active => info.swarm.node_addr,
        // In any other state, such as locked, the address comes from the saved state below.
        Ok(_) => None,
        // A stopped engine is still a member if its files say so.
        Err(_) if host.swarm_state.get()?.is_none() => return Ok(Vec::new()),
        Err(_) => None,
    };

    let is_manager = host.is_manager().unwrap_or(false);
    let state = saved_state(host);
    let local = LocalEnd::new(
        host,
        node_addr.or_else(|| state.and_then(|state| saved_ip(&state.advertise_addr))),
    )?;
    let peers = peers_of(snapshot);
    let manager_port = is_manager.then(|| state.map_or(MANAGER_PORT, SwarmState::manager_port));

    let mut flows = Vec::new();
    for peer in &peers {
        flows.extend(control_flows(&local, peer, manager_port));
    }

    let overlays = host.overlays.items();
    // An overlay that leads to an address of no known node may have a data path of its own, which only the saved state shows.
    let is_node = |addr| {
        peers
            .iter()
            .any(|peer| peer.addr == addr && peer.node_id.is_some())
    };
    if data_planes(overlays).any(|(_, plane)| plane.peers.iter().any(|peer| !is_node(peer.node))) {
        host.swarm_state.get()?;
    }
    // With a separate data-path address, only the overlays know the data-path addresses of the peers.
    let separate_data_addr = state
        .and_then(|state| saved_ip(&state.data_path_addr))
        .filter(|addr| Some(*addr) != local.addr);
    let data_path_peers: BTreeSet<Peer> = match separate_data_addr {
        Some(_) => data_planes(overlays)
            .flat_map(|(_, plane)| plane_peers(plane))
            .collect::<BTreeSet<_>>(),
        None => peers.into_iter().collect::<BTreeSet<_>>(),
    };
    let local_data_end = LocalEnd {
        addr: separate_data_addr.or(local.addr),
        ..local
    };
    for peer in &data_path_peers {
        flows.extend(overlay_flows(
            &local_data_end,
            peer,
            host.data_path_port(),
            overlays,
        ));
    }
    Ok(flows)
}

/// The packets that must pass between this host and the manager of `preflight --join`, once it is a worker.
pub(in crate::host) fn flows_after_join(host: &Host) -> Result<Vec<RequiredFlow>, Gap> {
    let manager = match host.join.get().map(|join| &join.found) {
        Ok(Resolution::Resolved(manager)) => manager,
        Err(gap) if gap.why.is_inconclusive() => return Err(gap),
        _ => return Ok(Vec::new()),
    };
    let local = LocalEnd::new(host, manager.from)?;
    let peer = Peer {
        addr: manager.addr.ip(),
        name: None,
        node_id: None,
        manager_port: Some(manager.addr.port()),
    };

    let mut flows = control_flows(&local, &peer, None);
    flows.extend(overlay_flows(&local, &peer, host.data_path_port(), &[]));
    Ok(flows)
}

fn saved_state(host: &Host) -> Option<&SwarmState> {
    host.swarm_state.get().ok()?.value.as_ref()
}

/// The manager and gossip traffic with one peer. `manager_port` is this node's port, if it is a manager.
fn control_flows(
    local: &LocalEnd<'_>,
    peer: &Peer,
    manager_port: Option<u16>,
) -> Vec<RequiredFlow> {
    let mut flows = Vec::new();
    if let Some(port) = manager_port {
        flows.extend(local.flows(AS_SERVER, Port::tcp(port), peer));
    }
    if let Some(port) = peer.manager_port {
        flows.extend(local.flows(AS_CLIENT, Port::tcp(port), peer));
    }

    flows.extend(local.flows(AS_SERVER, Port::tcp(GOSSIP_PORT), peer));
    flows.extend(local.flows(AS_CLIENT, Port::tcp(GOSSIP_PORT), peer));
    flows.extend(local.flows(DATAGRAMS, Port::udp(GOSSIP_PORT), peer));
    flows
}

/// The VXLAN and ESP traffic with one peer.
fn overlay_flows(
    local: &LocalEnd<'_>,
    peer: &Peer,
    data_path_port: u16,
    overlays: &[Overlay],
) -> Vec<RequiredFlow> {
    // Use the VNI of a shared unencrypted overlay, because the engine drops plain packets of encrypted overlays.
    let vni = data_planes(overlays)
        .filter(|(overlay, _)| !overlay.encrypted)
        .find(|(_, plane)| plane.peers.iter().any(|other| other.node == peer.addr))
        .map(|(_, plane)| plane.vni);
    let mut flows = local.flows(DATAGRAMS, Port::udp(data_path_port), peer);
    for flow in &mut flows {
        flow.packet.vni = vni;
    }

    // ESP is judged only if an encrypted overlay has lost an echo. When both nodes send ESP, conntrack treats the arriving
    // packets as replies, so a firewall that accepts only replies may still let them pass.
    if data_planes(overlays)
        .any(|(overlay, plane)| overlay.encrypted && has_unanswered_echo(plane, peer.addr))
    {
        flows.extend(local.flows(DATAGRAMS, Port::ESP, peer));
    }
    flows
}

fn data_planes(overlays: &[Overlay]) -> impl Iterator<Item = (&Overlay, &DataPlane)> {
    overlays
        .iter()
        .filter_map(|overlay| Some((overlay, overlay.data_plane.as_ref().ok()?)))
}

/// Whether a node did not answer even a small echo over this overlay.
fn has_unanswered_echo(plane: &DataPlane, node: IpAddr) -> bool {
    plane
        .peers
        .iter()
        .any(|peer| peer.node == node && !peer.small.answered())
}

fn plane_peers(plane: &DataPlane) -> impl Iterator<Item = Peer> {
    plane.peers.iter().map(|peer| Peer {
        addr: peer.node,
        name: None,
        node_id: None,
        manager_port: None,
    })
}

/// The packets that a new node would send to a manager that is still alone. The new node is assumed at the next address.
pub(in crate::host) fn joining_flows(
    snapshot: &Snapshot,
    host: &Host,
) -> Result<Vec<RequiredFlow>, Gap> {
    let lone_manager = host
        .info
        .get()
        .ok()
        .filter(|info| info.swarm.control_available && peers_of(snapshot).is_empty());
    // No node can join a manager that advertises a loopback address.
    let Some(IpAddr::V4(local_addr)) = lone_manager
        .and_then(|info| info.swarm.node_addr)
        .filter(|local_addr| !local_addr.is_loopback())
    else {
        return Ok(Vec::new());
    };

    let interfaces = &host.interfaces.get()?.value;
    let routes = &host.routes.get()?.value;
    let local = LocalEnd {
        addr: Some(local_addr.into()),
        interfaces,
        routes,
        neighbours: &[],
    };
    // After x.x.x.254 comes the broadcast address of a /24, so the previous address is used there.
    let next_addr_bits = if local_addr.octets()[3] < 254 {
        local_addr.to_bits() + 1
    } else {
        local_addr.to_bits() - 1
    };
    let name = Some("a node that joins".into());
    let peer = Peer {
        addr: std::net::Ipv4Addr::from_bits(next_addr_bits).into(),
        name,
        node_id: None,
        manager_port: None,
    };
    let ports = [
        Port::tcp(saved_state(host).map_or(MANAGER_PORT, SwarmState::manager_port)),
        Port::tcp(GOSSIP_PORT),
        Port::udp(GOSSIP_PORT),
        Port::udp(host.data_path_port()),
    ];

    let mut flows: Vec<_> = ports
        .into_iter()
        .filter_map(|port| local.required_flow(FlowKind::InboundRequest, Flow::New, port, &peer))
        .collect();
    for flow in &mut flows {
        // The next address is only an example. Outside a private subnet, it belongs to a stranger.
        flow.sender = Sender::subnet_of(peer.addr, interfaces).unwrap_or(Sender::Unknown);
    }
    Ok(flows)
}

/// The packets of connections from the other nodes to these TCP ports of this node.
pub(in crate::host) fn inbound_flows(
    snapshot: &Snapshot,
    host: &Host,
    ports: &[u16],
) -> Result<Vec<RequiredFlow>, Gap> {
    let local = LocalEnd::new(host, None)?;
    let mut flows = Vec::new();
    for peer in &peers_of(snapshot) {
        for number in ports {
            flows.extend(local.flows(AS_SERVER, Port::tcp(*number), peer));
        }
    }
    Ok(flows)
}

fn build_packet(
    kind: FlowKind,
    flow: Flow,
    port: Port,
    local_addr: IpAddr,
    link: Option<Link>,
    peer: &Peer,
) -> Packet {
    let direction = kind.direction();
    let (source, destination) = if direction == Direction::In {
        (peer.addr, local_addr)
    } else {
        (local_addr, peer.addr)
    };

    // Gossip over UDP uses the same source and destination port; all other clients use an ephemeral port.
    let client_port =
        (port.number == GOSSIP_PORT && port.protocol == Protocol::Udp).then_some(GOSSIP_PORT);
    let (source_port, destination_port) = match flow {
        _ if port.protocol == Protocol::Esp => (None, None),
        Flow::New | Flow::Further => (client_port, Some(port.number)),
        Flow::Answer => (Some(port.number), client_port),
    };

    // The engine runs as root and owns the sockets of all flows except VXLAN and ESP.
    let is_engine_socket = port.protocol == Protocol::Tcp || port.number == GOSSIP_PORT;
    Packet {
        direction,
        flow,
        protocol: port.protocol,
        source,
        destination,
        source_port,
        destination_port,
        link,
        onward: None,
        source_mac: None,
        vni: None,
        owner: (is_engine_socket && direction == Direction::Out).then_some(ROOT_UID),
        redirected: false,
    }
}

/// The addresses, interfaces and routes of this node.
struct LocalEnd<'a> {
    addr: Option<IpAddr>,
    interfaces: &'a [Interface],
    routes: &'a [Route],
    /// Empty if the neighbour table is unknown.
    neighbours: &'a [Neighbour],
}

impl<'a> LocalEnd<'a> {
    fn new(host: &'a Host, addr: Option<IpAddr>) -> Result<Self, Gap> {
        let interfaces = &host.interfaces.get()?.value;
        let routes = &host.routes.get()?.value;
        Ok(Self {
            addr,
            interfaces,
            routes,
            neighbours: host.neighbours.items(),
        })
    }

    fn flows(&self, kinds: [FlowKind; 2], port: Port, peer: &Peer) -> Vec<RequiredFlow> {
        let mut flows = Vec::new();
        for kind in kinds {
            for flow in kind.packets(port.protocol) {
                flows.extend(self.required_flow(kind, *flow, port, peer));
            }
        }
        flows
    }

    /// Builds one packet between this node and a peer. Returns `None` if there is no route.
    fn required_flow(
        &self,
        kind: FlowKind,
        flow: Flow,
        port: Port,
        peer: &Peer,
    ) -> Option<RequiredFlow> {
        let (addr, link) = self.local_address_towards(peer.addr)?;
        let mut packet = build_packet(kind, flow, port, addr, link, peer);
        packet.source_mac = if packet.direction == Direction::In {
            self.mac_towards(peer.addr)
        } else {
            None
        };
        Some(RequiredFlow {
            kind,
            port,
            packet,
            peer: peer.clone(),
            sender: Sender::Node(peer.addr),
        })
    }

    /// The MAC address from which packets of another node arrive: its own, or that of the gateway.
    fn mac_towards(&self, other: IpAddr) -> Option<[u8; 6]> {
        let entry = |addr: IpAddr| {
            self.neighbours
                .iter()
                .find(|entry| entry.addr == addr && !entry.mac.is_empty())
        };
        let entry = entry(other).or_else(|| entry(Route::to(other, self.routes)?.gateway?))?;
        mac_bytes(&entry.mac)
    }

    /// The local address that packets to another node use, and the interface if it is known.
    fn local_address_towards(&self, other: IpAddr) -> Option<(IpAddr, Option<Link>)> {
        let best_route = Route::to(other, self.routes);
        let direct = || {
            self.interfaces.iter().find(|interface| {
                interface.up
                    && interface
                        .addresses
                        .iter()
                        .any(|address| address.covers(other))
            })
        };
        let interface = best_route
            .and_then(|route| route.interface.as_ref())
            .and_then(|name| {
                self.interfaces
                    .iter()
                    .find(|interface| interface.name == *name)
            })
            .or_else(direct);

        let same_family = |addr: &IpAddr| addr.is_ipv4() == other.is_ipv4();
        // Prefer the advertise address, then the source of the route, then any address of the interface.
        let advertised = self.addr.filter(same_family).filter(|addr| {
            self.interfaces
                .iter()
                .any(|interface| interface.holds(*addr))
        });
        let addr = advertised.or_else(|| best_route?.source).or_else(|| {
            interface?
                .addresses
                .iter()
                .map(|address| address.addr)
                .find(same_family)
        })?;

        let link = interface.map(|interface| Link {
            name: interface.name.clone(),
            index: interface.index,
        });
        Some((addr, link))
    }
}
