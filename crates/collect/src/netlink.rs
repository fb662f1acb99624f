//! Reads interfaces and routes over netlink.
//!
//! A netlink socket belongs to the network namespace of the thread that opens it, so a thread that has entered a namespace
//! uses the same functions.

use super::{Artifact, Session, why};
use netlink_packet_core::{
    DecodeError, NLM_F_ACK, NLM_F_DUMP, NLM_F_REQUEST, NetlinkDeserializable, NetlinkHeader,
    NetlinkMessage, NetlinkPayload, NetlinkSerializable, NlasIterator,
};
use netlink_packet_route::address::{AddressAttribute, AddressMessage};
use netlink_packet_route::link::{
    BridgePortState, InfoBridgePort, InfoPortData, LinkAttribute, LinkExtentMask, LinkFlags,
    LinkInfo, LinkMessage,
};
use netlink_packet_route::route::{
    RouteAddress, RouteAttribute, RouteHeader, RouteMessage, RouteType, RouteVia,
};
use netlink_packet_route::rule::{RuleAction, RuleAttribute, RuleFlags, RuleHeader, RuleMessage};
use netlink_packet_route::{AddressFamily, RouteNetlinkMessage};
use netlink_sys::{Socket, SocketAddr, protocols::NETLINK_ROUTE};
use nix::sys::{socket::setsockopt, socket::sockopt::ReceiveTimeout, time::TimeVal};
use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use swarm_facts::host::{Address, Interface, PolicyRule, Route, RouteKind, RouteTable};
use swarm_facts::{GapReason, artifact};

/// The buffer size for one datagram of an answer. The kernel fills at most this much; it needs more
/// only for a single link with hundreds of virtual functions.
const DATAGRAM: usize = 1 << 15;
/// The flag of an inconsistent dump.
const INTERRUPTED: u16 = libc::NLM_F_DUMP_INTR as u16;
/// The maximum number of attempts when a dump is inconsistent.
const TRIES: u32 = 4;
/// The timeout for an answer. The kernel is slow only while others hold the RTNL lock.
const SILENCE: TimeVal = TimeVal::new(2, 0);

pub(super) async fn interfaces(session: &Session) -> Vec<Artifact> {
    let read = || {
        let mut links = managed(links().map_err(|error| gap(&error))?);
        super::ethtool::describe(&mut links);
        Ok(links)
    };
    session
        .read_here::<artifact::Interfaces>("netlink: RTM_GETLINK, RTM_GETADDR, ethtool", read)
        .await
}

pub(super) async fn routes(session: &Session) -> Vec<Artifact> {
    let read = || main_table().map_err(|error| gap(&error));
    session
        .read_here::<artifact::Routes>("netlink: RTM_GETROUTE, table main", read)
        .await
}

pub(super) async fn policy_rules(session: &Session) -> Vec<Artifact> {
    let read = || plain_rules().map_err(|error| gap(&error));
    session
        .read_here::<artifact::PolicyRules>("netlink: RTM_GETRULE", read)
        .await
}

pub(super) fn gap(error: &io::Error) -> GapReason {
    match error.kind() {
        io::ErrorKind::InvalidData => GapReason::Malformed {
            line: 0,
            what: error.to_string(),
        },
        _ => why(error, "ask the kernel over netlink"),
    }
}

/// Formats a MAC address.
pub(super) fn spelled(bytes: &[u8]) -> String {
    bytes
        .iter()
        .map(|byte| format!("{byte:02x}"))
        .collect::<Vec<_>>()
        .join(":")
}

/// The interfaces of the network namespace of this thread, by index.
pub(super) fn links() -> io::Result<Vec<Interface>> {
    let mut interfaces: BTreeMap<_, _> = link_messages()?
        .into_iter()
        .map(|link| (link.header.index, interface(link)))
        .collect();
    for message in dump(
        NETLINK_ROUTE,
        RouteNetlinkMessage::GetAddress(AddressMessage::default()),
    )? {
        if let RouteNetlinkMessage::NewAddress(message) = message
            && let Some(interface) = interfaces.get_mut(&message.header.index)
            && let Some(addr) = own_address(&message.attributes)
        {
            interface.addresses.push(Address {
                addr,
                prefix: message.header.prefix_len,
            });
        }
    }
    Ok(interfaces.into_values().collect())
}

/// The names of these interfaces, by index.
pub(super) fn link_names() -> io::Result<BTreeMap<u32, String>> {
    Ok(link_messages()?
        .into_iter()
        .map(interface)
        .map(|link| (link.index, link.name))
        .collect())
}

/// These interfaces as the kernel lists them, with the attributes of [`Link`].
pub(super) fn link_messages() -> io::Result<Vec<LinkMessage>> {
    let mut question = LinkMessage::default();
    question
        .attributes
        .push(LinkAttribute::ExtMask(vec![LinkExtentMask::SkipStats]));
    let links: Vec<Link> = dump_as(NETLINK_ROUTE, RouteNetlinkMessage::GetLink(question))?;
    Ok(links.into_iter().filter_map(|link| link.0).collect())
}

/// An interface with the attributes that facts have. The others are most of a message, and are not parsed.
struct Link(Option<LinkMessage>);

impl NetlinkDeserializable for Link {
    type Error = DecodeError;

    fn deserialize(header: &NetlinkHeader, payload: &[u8]) -> Result<Self, DecodeError> {
        use libc::{
            IFLA_ADDRESS, IFLA_IFNAME, IFLA_LINK, IFLA_LINKINFO, IFLA_MASTER, IFLA_MTU, IFLA_QDISC,
        };
        const USED: [u16; 7] = [
            IFLA_ADDRESS,
            IFLA_IFNAME,
            IFLA_LINK,
            IFLA_LINKINFO,
            IFLA_MASTER,
            IFLA_MTU,
            IFLA_QDISC,
        ];
        /// The size of `struct ifinfomsg`.
        const FIXED: usize = 16;
        let (fixed, attributes) = payload.split_at(FIXED.min(payload.len()));
        let mut used = fixed.to_vec();
        for attribute in NlasIterator::new(attributes) {
            let attribute = attribute?;
            if USED.contains(&attribute.kind()) {
                let length = usize::from(attribute.length());
                used.extend(attribute.into_inner().get(..length).unwrap_or_default());
                used.resize(used.len().next_multiple_of(4), 0);
            }
        }
        Ok(Self(
            match RouteNetlinkMessage::deserialize(header, &used)? {
                RouteNetlinkMessage::NewLink(link) => Some(link),
                _ => None,
            },
        ))
    }
}

fn interface(link: LinkMessage) -> Interface {
    let mut interface = Interface {
        index: link.header.index,
        up: link.header.flags.contains(LinkFlags::Up),
        running: link.header.flags.contains(LinkFlags::Running),
        no_arp: link.header.flags.contains(LinkFlags::Noarp),
        ..Interface::default()
    };
    for attribute in link.attributes {
        match attribute {
            LinkAttribute::IfName(name) => interface.name = name,
            LinkAttribute::Mtu(mtu) => interface.mtu = mtu,
            LinkAttribute::Controller(index) => interface.master = Some(index),
            LinkAttribute::Link(index) => interface.peer = Some(index),
            LinkAttribute::Qdisc(name) => interface.qdisc = name,
            LinkAttribute::Address(bytes) => interface.mac = spelled(&bytes),
            LinkAttribute::LinkInfo(infos) => {
                interface.blocked = interface.running && infos.iter().any(is_blocked_port);
                interface.kind = infos
                    .iter()
                    .find_map(|info| match info {
                        LinkInfo::Kind(kind) => Some(kind.to_string()),
                        _ => None,
                    })
                    .unwrap_or_default();
            }
            _ => {}
        }
    }
    interface
}

fn is_blocked_port(info: &LinkInfo) -> bool {
    let LinkInfo::PortData(InfoPortData::BridgePort(port)) = info else {
        return false;
    };
    port.iter().any(|attribute| matches!(attribute, InfoBridgePort::State(state) if *state != BridgePortState::Forwarding))
}

/// The interfaces with the file by which systemd-networkd manages each, from its run-time state.
fn managed(mut interfaces: Vec<Interface>) -> Vec<Interface> {
    for interface in &mut interfaces {
        let state =
            std::fs::read_to_string(format!("/run/systemd/netif/links/{}", interface.index));
        let state = state.unwrap_or_default();
        interface.network_file = state
            .lines()
            .find_map(|line| line.strip_prefix("NETWORK_FILE="))
            .map(str::to_owned);
    }
    interfaces
}

/// The local address. On a point-to-point link `Address` is the remote end and `Local` the local end.
fn own_address(attributes: &[AddressAttribute]) -> Option<IpAddr> {
    let local = attributes.iter().find_map(|attribute| match attribute {
        AddressAttribute::Local(addr) => Some(*addr),
        _ => None,
    });
    local.or_else(|| {
        attributes.iter().find_map(|attribute| match attribute {
            AddressAttribute::Address(addr) => Some(*addr),
            _ => None,
        })
    })
}

/// The routes of the main table in the network namespace of this thread.
pub(super) fn main_table() -> io::Result<Vec<Route>> {
    Ok(tables()?
        .remove(&RouteHeader::RT_TABLE_MAIN.into())
        .unwrap_or_default())
}

/// The routes in the network namespace of this thread, by the number of their table.
fn tables() -> io::Result<BTreeMap<u32, Vec<Route>>> {
    let names = link_names()?;
    let mut tables: BTreeMap<u32, Vec<Route>> = BTreeMap::new();
    for message in dump(
        NETLINK_ROUTE,
        RouteNetlinkMessage::GetRoute(RouteMessage::default()),
    )? {
        if let RouteNetlinkMessage::NewRoute(message) = message
            && let Some(kind) = kind(message.header.kind)
        {
            let routes = hops(&message, &names)
                .into_iter()
                .map(|hop| Route { kind, ..hop });
            tables.entry(table_of(&message)).or_default().extend(routes);
        }
    }
    for (_, routes) in tables.iter_mut() {
        routes.sort_by(|a: &Route, b: &Route| {
            (a.network, a.prefix, a.gateway, &a.interface).cmp(&(
                b.network,
                b.prefix,
                b.gateway,
                &b.interface,
            ))
        });
    }
    Ok(tables)
}

/// The number of the table that a route is in. Only numbers below 256 fit into the header.
fn table_of(message: &RouteMessage) -> u32 {
    let long = message
        .attributes
        .iter()
        .find_map(|attribute| match attribute {
            RouteAttribute::Table(number) => Some(*number),
            _ => None,
        });
    long.unwrap_or(message.header.table.into())
}

/// The policy rules that reject packets, or look up another table for them, by their addresses and ports alone, in their order.
pub(super) fn plain_rules() -> io::Result<Vec<PolicyRule>> {
    let mut rules = Vec::new();
    for message in dump(
        NETLINK_ROUTE,
        RouteNetlinkMessage::GetRule(RuleMessage::default()),
    )? {
        if let RouteNetlinkMessage::NewRule(message) = message {
            rules.extend(plain_rule(&message));
        }
    }
    // One list of the routes serves all rules, and most hosts have none that needs it.
    if rules.iter().any(|rule| rule.table.is_some()) {
        let tables = tables()?;
        for table in rules.iter_mut().filter_map(|rule| rule.table.as_mut()) {
            table.routes = tables.get(&table.number).cloned().unwrap_or_default();
        }
    }
    rules.sort_by_key(|rule| rule.priority);
    Ok(rules)
}

/// One with another selector, such as a firewall mark, may not apply to packets of the engine, and is none.
fn plain_rule(message: &RuleMessage) -> Option<PolicyRule> {
    let RuleHeader {
        dst_len,
        src_len,
        action,
        flags,
        tos,
        ..
    } = message.header;
    let kind = match action {
        RuleAction::Blackhole => RouteKind::Blackhole,
        RuleAction::Unreachable => RouteKind::Unreachable,
        RuleAction::Prohibit => RouteKind::Prohibit,
        RuleAction::ToTable => RouteKind::Unicast,
        _ => return None,
    };
    let mut looked_up = u32::from(message.header.table);
    let mut rule = PolicyRule {
        priority: 0,
        kind,
        from: None,
        to: None,
        protocol: None,
        ports: None,
        table: None,
    };
    for attribute in &message.attributes {
        match attribute {
            RuleAttribute::Priority(priority) => rule.priority = *priority,
            RuleAttribute::Table(number) => looked_up = *number,
            RuleAttribute::Destination(addr) => {
                rule.to = Some(Address {
                    addr: *addr,
                    prefix: dst_len,
                })
            }
            RuleAttribute::Source(addr) => {
                rule.from = Some(Address {
                    addr: *addr,
                    prefix: src_len,
                })
            }
            RuleAttribute::IpProtocol(protocol) => {
                rule.protocol = u8::try_from(i32::from(*protocol)).ok()
            }
            RuleAttribute::DestinationPortRange(range) => {
                rule.ports = Some((range.start, range.end))
            }
            RuleAttribute::FwMark(_)
            | RuleAttribute::Iifname(_)
            | RuleAttribute::Oifname(_)
            | RuleAttribute::TunId(_)
            | RuleAttribute::L3MDev(true)
            | RuleAttribute::UidRange(_)
            | RuleAttribute::SourcePortRange(_) => return None,
            _ => {}
        }
    }
    let is_plain = tos == 0 && !flags.contains(RuleFlags::Invert);
    rule.table = (kind == RouteKind::Unicast).then(|| RouteTable {
        number: looked_up,
        routes: Vec::new(),
    });
    (is_plain && (rule.from.is_some() || rule.to.is_some() || rule.is_by_flow())).then_some(rule)
}

/// The kind of a route; none for broadcast and similar routes.
fn kind(kind: RouteType) -> Option<RouteKind> {
    match kind {
        RouteType::Unicast => Some(RouteKind::Unicast),
        RouteType::BlackHole => Some(RouteKind::Blackhole),
        RouteType::Unreachable => Some(RouteKind::Unreachable),
        RouteType::Prohibit => Some(RouteKind::Prohibit),
        _ => None,
    }
}

/// One route for each next hop of a message.
fn hops(message: &RouteMessage, names: &BTreeMap<u32, String>) -> Vec<Route> {
    let network = match message.header.address_family {
        AddressFamily::Inet => IpAddr::from(Ipv4Addr::UNSPECIFIED),
        AddressFamily::Inet6 => Ipv6Addr::UNSPECIFIED.into(),
        _ => return Vec::new(),
    };
    let prefix = message.header.destination_prefix_length;
    let mut route = Route {
        network,
        prefix,
        gateway: None,
        interface: None,
        source: None,
        metric: None,
        kind: RouteKind::Unicast,
    };
    let mut paths = Vec::new();
    for attribute in &message.attributes {
        match attribute {
            RouteAttribute::Destination(addr) => route.network = ip(addr).unwrap_or(route.network),
            RouteAttribute::PrefSource(addr) => route.source = ip(addr),
            RouteAttribute::Priority(metric) => route.metric = Some(*metric),
            RouteAttribute::Oif(index) => route.interface = names.get(index).cloned(),
            RouteAttribute::MultiPath(hops) => paths.clone_from(hops),
            attribute => route.gateway = gateway(attribute).or(route.gateway),
        }
    }
    if paths.is_empty() {
        return vec![route];
    }
    let hop = |path: &netlink_packet_route::route::RouteNextHop| Route {
        gateway: path.attributes.iter().find_map(gateway),
        interface: names.get(&path.interface_index).cloned(),
        ..route.clone()
    };
    paths.iter().map(hop).collect()
}

fn gateway(attribute: &RouteAttribute) -> Option<IpAddr> {
    match attribute {
        RouteAttribute::Gateway(addr) => ip(addr),
        RouteAttribute::Via(RouteVia::Inet(addr)) => Some((*addr).into()),
        RouteAttribute::Via(RouteVia::Inet6(addr)) => Some((*addr).into()),
        _ => None,
    }
}

fn ip(addr: &RouteAddress) -> Option<IpAddr> {
    match addr {
        RouteAddress::Inet(addr) => Some((*addr).into()),
        RouteAddress::Inet6(addr) => Some((*addr).into()),
        _ => None,
    }
}

/// All messages that the kernel returns for one request.
pub(super) fn dump<T>(protocol: isize, question: T) -> io::Result<Vec<T>>
where
    T: NetlinkSerializable + NetlinkDeserializable,
{
    dump_as(protocol, question)
}

/// The same, read as another type than that of the request.
pub(super) fn dump_as<T: NetlinkDeserializable>(
    protocol: isize,
    question: impl NetlinkSerializable,
) -> io::Result<Vec<T>> {
    exchange(protocol, question, NLM_F_DUMP)
}

/// The answer to a question about one route or interface.
pub(super) fn ask(question: RouteNetlinkMessage) -> io::Result<Vec<RouteNetlinkMessage>> {
    exchange(NETLINK_ROUTE, question, NLM_F_ACK)
}

fn exchange<T: NetlinkDeserializable>(
    protocol: isize,
    question: impl NetlinkSerializable,
    flags: u16,
) -> io::Result<Vec<T>> {
    let mut message = NetlinkMessage::new(
        NetlinkHeader::default(),
        NetlinkPayload::InnerMessage(question),
    );
    message.header.flags = NLM_F_REQUEST | flags;
    message.finalize();
    let mut question = vec![0; message.buffer_len()];
    message.serialize(&mut question);
    let mut room = DATAGRAM;
    for _ in 0..TRIES {
        let socket = Socket::new(protocol)?;
        setsockopt(&socket, ReceiveTimeout, &SILENCE)?;
        socket.connect(&SocketAddr::new(0, 0))?;
        socket.send(&question, 0)?;
        if let Some(answer) = answer(&socket, &mut room)? {
            return Ok(answer);
        }
    }
    Err(io::Error::other(format!(
        "what is listed changed {TRIES} times meanwhile"
    )))
}

/// One complete answer; none if it is inconsistent or larger than the buffer.
fn answer<T: NetlinkDeserializable>(
    socket: &Socket,
    room: &mut usize,
) -> io::Result<Option<Vec<T>>> {
    let malformed = |what: String| io::Error::new(io::ErrorKind::InvalidData, what);
    let mut answer = Vec::new();
    let mut whole = true;
    let mut datagram = Vec::with_capacity(*room);
    loop {
        datagram.clear();
        let size = socket.recv(&mut datagram, libc::MSG_TRUNC)?;
        if size > datagram.len() {
            *room = size.next_power_of_two();
            return Ok(None);
        }
        let mut rest = datagram.as_slice();
        while !rest.is_empty() {
            let message = NetlinkMessage::<T>::deserialize(rest)
                .map_err(|error| malformed(error.to_string()))?;
            whole &= message.header.flags & INTERRUPTED == 0;
            match message.payload {
                NetlinkPayload::InnerMessage(inner) => answer.push(inner),
                NetlinkPayload::Done(_) => return Ok(whole.then_some(answer)),
                NetlinkPayload::Error(acknowledged) if acknowledged.code.is_none() => {
                    return Ok(Some(answer));
                }
                NetlinkPayload::Error(error) => return Err(error.to_io()),
                NetlinkPayload::Overrun(_) => whole = false,
                _ => {}
            }
            let length = (message.header.length as usize).next_multiple_of(4);
            rest = rest.get(length..).unwrap_or_default();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_loopback_interface_holds_its_address() {
        let links = links().unwrap();
        let lo = links.iter().find(|link| link.name == "lo").unwrap();
        assert_eq!(
            (lo.index, lo.up, lo.kind.as_str(), lo.mac.as_str()),
            (1, true, "", "00:00:00:00:00:00")
        );
        assert!(
            lo.addresses.contains(&Address {
                addr: Ipv4Addr::LOCALHOST.into(),
                prefix: 8
            }),
            "{lo:?}"
        );
        assert!(links.is_sorted_by_key(|link| link.index));
    }

    #[test]
    fn this_end_of_a_point_to_point_link_is_the_local_address() {
        let (this, peer) = (IpAddr::from([10, 0, 0, 1]), IpAddr::from([10, 0, 0, 2]));
        let both = [
            AddressAttribute::Address(peer),
            AddressAttribute::Local(this),
        ];
        assert_eq!(own_address(&both), Some(this));
        assert_eq!(own_address(&both[..1]), Some(peer));
    }

    #[test]
    fn an_error_of_the_kernel_is_an_error() {
        let question = RouteNetlinkMessage::GetNeighbourTable(Default::default());
        assert!(dump(NETLINK_ROUTE, question).is_ok());
        let no_such_protocol = dump(31, RouteNetlinkMessage::GetLink(LinkMessage::default()));
        assert!(no_such_protocol.is_err());
    }
}
