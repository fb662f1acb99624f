//! Reads interfaces and routes over netlink.
//!
//! A netlink socket belongs to the network namespace of the thread that opens it, so a thread that has entered a namespace
//! uses the same functions.

use crate::kernel::ethtool;
use crate::{Artifact, Session, io_gap};
use libc::NETLINK_ROUTE;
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
use netlink_sys::{Socket, SocketAddr};
use nix::sys::{socket::setsockopt, socket::sockopt::ReceiveTimeout, time::TimeVal};
use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use swarm_facts::host::{Address, Interface, PolicyRule, Route, RouteKind, RouteTable};
use swarm_facts::{GapReason, artifact};

/// The buffer size for one datagram of an answer. The kernel fills at most this much; it needs more
/// only for a single link with hundreds of virtual functions.
const DATAGRAM_BYTES: usize = 1 << 15;
/// The flag of an inconsistent dump.
const INTERRUPTED: u16 = libc::NLM_F_DUMP_INTR as u16;
/// The maximum number of attempts when a dump is inconsistent.
const TRIES: u32 = 4;
/// The timeout for an answer. The kernel is slow only while others hold the RTNL lock.
const RECEIVE_TIMEOUT: TimeVal = TimeVal::new(2, 0);

pub(crate) async fn collect_interfaces(session: &Session) -> Vec<Artifact> {
    let read = || {
        let mut links = with_network_files(list_interfaces().map_err(|error| to_gap(&error))?);
        ethtool::add_drivers_and_features(&mut links);
        Ok(links)
    };
    session
        .collect_from_network::<artifact::Interfaces>(
            "netlink: RTM_GETLINK, RTM_GETADDR, ethtool",
            read,
        )
        .await
}

pub(crate) async fn collect_routes(session: &Session) -> Vec<Artifact> {
    let read = || list_main_routes().map_err(|error| to_gap(&error));
    session
        .collect_from_network::<artifact::Routes>("netlink: RTM_GETROUTE, table main", read)
        .await
}

pub(crate) async fn collect_policy_rules(session: &Session) -> Vec<Artifact> {
    let read = || list_plain_rules().map_err(|error| to_gap(&error));
    session
        .collect_from_network::<artifact::PolicyRules>("netlink: RTM_GETRULE", read)
        .await
}

pub(crate) fn to_gap(error: &io::Error) -> GapReason {
    match error.kind() {
        io::ErrorKind::InvalidData => GapReason::Malformed {
            line: 0,
            what: error.to_string(),
        },
        _ => io_gap(error, "ask the kernel over netlink"),
    }
}

/// Formats a MAC address.
pub(crate) fn format_mac(bytes: &[u8]) -> String {
    bytes
        .iter()
        .map(|byte| format!("{byte:02x}"))
        .collect::<Vec<_>>()
        .join(":")
}

/// The interfaces of the network namespace of this thread, by index.
pub(crate) fn list_interfaces() -> io::Result<Vec<Interface>> {
    let mut interfaces: BTreeMap<_, _> = link_messages()?
        .into_iter()
        .map(|link| (link.header.index, parse_interface(link)))
        .collect();

    for message in dump(
        NETLINK_ROUTE,
        RouteNetlinkMessage::GetAddress(AddressMessage::default()),
    )? {
        if let RouteNetlinkMessage::NewAddress(message) = message
            && let Some(interface) = interfaces.get_mut(&message.header.index)
            && let Some(addr) = local_address(&message.attributes)
        {
            interface.addresses.push(Address {
                addr,
                prefix: message.header.prefix_len,
            });
        }
    }
    Ok(interfaces.into_values().collect())
}

/// The names of the interfaces, by index.
pub(crate) fn link_names() -> io::Result<BTreeMap<u32, String>> {
    Ok(link_messages()?
        .into_iter()
        .map(parse_interface)
        .map(|link| (link.index, link.name))
        .collect())
}

/// The kernel's message for each interface, reduced to the attributes that [`Link`] keeps.
pub(crate) fn link_messages() -> io::Result<Vec<LinkMessage>> {
    let mut request = LinkMessage::default();
    request
        .attributes
        .push(LinkAttribute::ExtMask(vec![LinkExtentMask::SkipStats]));
    let links: Vec<Link> = dump_as(NETLINK_ROUTE, RouteNetlinkMessage::GetLink(request))?;
    Ok(links.into_iter().filter_map(|link| link.0).collect())
}

/// A link message with only the attributes that the facts need. The others make up most of a message, so they are not parsed.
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

        match RouteNetlinkMessage::deserialize(header, &used)? {
            RouteNetlinkMessage::NewLink(link) => Ok(Self(Some(link))),
            _ => Ok(Self(None)),
        }
    }
}

fn parse_interface(link: LinkMessage) -> Interface {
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
            LinkAttribute::Address(bytes) => interface.mac = format_mac(&bytes),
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
    port.iter().any(|attribute| match attribute {
        InfoBridgePort::State(state) => *state != BridgePortState::Forwarding,
        _ => false,
    })
}

/// Adds the `.network` file of each interface that systemd-networkd manages.
fn with_network_files(mut interfaces: Vec<Interface>) -> Vec<Interface> {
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
fn local_address(attributes: &[AddressAttribute]) -> Option<IpAddr> {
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
pub(crate) fn list_main_routes() -> io::Result<Vec<Route>> {
    Ok(read_route_tables()?
        .remove(&RouteHeader::RT_TABLE_MAIN.into())
        .unwrap_or_default())
}

/// The routes in the network namespace of this thread, by the number of their table.
fn read_route_tables() -> io::Result<BTreeMap<u32, Vec<Route>>> {
    let names = link_names()?;
    let mut tables: BTreeMap<u32, Vec<Route>> = BTreeMap::new();
    for message in dump(
        NETLINK_ROUTE,
        RouteNetlinkMessage::GetRoute(RouteMessage::default()),
    )? {
        if let RouteNetlinkMessage::NewRoute(message) = message
            && let Some(kind) = route_kind(message.header.kind)
        {
            let routes = parse_next_hops(&message, &names)
                .into_iter()
                .map(|hop| Route { kind, ..hop });
            tables.entry(table_of(&message)).or_default().extend(routes);
        }
    }

    for routes in tables.values_mut() {
        routes.sort_by(|a, b| route_order(a).cmp(&route_order(b)));
    }
    Ok(tables)
}

fn route_order(route: &Route) -> impl Ord {
    (route.network, route.prefix, route.gateway, &route.interface)
}

/// The number of the table that a route is in. Only numbers below 256 fit into the header.
fn table_of(message: &RouteMessage) -> u32 {
    let from_attribute = message
        .attributes
        .iter()
        .find_map(|attribute| match attribute {
            RouteAttribute::Table(number) => Some(*number),
            _ => None,
        });
    from_attribute.unwrap_or(message.header.table.into())
}

/// Reads the policy rules that select packets only by address and port, and reject them or send them to another table.
pub(crate) fn list_plain_rules() -> io::Result<Vec<PolicyRule>> {
    let mut rules = Vec::new();
    for message in dump(
        NETLINK_ROUTE,
        RouteNetlinkMessage::GetRule(RuleMessage::default()),
    )? {
        if let RouteNetlinkMessage::NewRule(message) = message {
            rules.extend(parse_plain_rule(&message));
        }
    }

    // Read the routes once for all rules, and only if needed. Most hosts have no rule that leads to another table.
    let any_rule_names_table = rules.iter().any(|rule| rule.table.is_some());
    if any_rule_names_table {
        let tables = read_route_tables()?;
        for table in rules.iter_mut().filter_map(|rule| rule.table.as_mut()) {
            table.routes = tables.get(&table.number).cloned().unwrap_or_default();
        }
    }
    rules.sort_by_key(|rule| rule.priority);
    Ok(rules)
}

/// Returns `None` for a rule that selects by more than address and port, such as by a firewall mark, because it may not apply to
/// the engine's packets.
fn parse_plain_rule(message: &RuleMessage) -> Option<PolicyRule> {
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

    let mut table_number = u32::from(message.header.table);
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
            RuleAttribute::Table(number) => table_number = *number,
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
    // A rule that selects nothing, such as the default `from all lookup main`, is left out.
    let has_selector = rule.from.is_some() || rule.to.is_some() || rule.is_by_flow();
    if kind == RouteKind::Unicast {
        rule.table = Some(RouteTable {
            number: table_number,
            routes: Vec::new(),
        });
    }
    (is_plain && has_selector).then_some(rule)
}

/// The kind of a route; `None` for broadcast and similar routes.
fn route_kind(kind: RouteType) -> Option<RouteKind> {
    match kind {
        RouteType::Unicast => Some(RouteKind::Unicast),
        RouteType::BlackHole => Some(RouteKind::Blackhole),
        RouteType::Unreachable => Some(RouteKind::Unreachable),
        RouteType::Prohibit => Some(RouteKind::Prohibit),
        _ => None,
    }
}

/// One route for each next hop of a message.
fn parse_next_hops(message: &RouteMessage, names: &BTreeMap<u32, String>) -> Vec<Route> {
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
            RouteAttribute::Destination(addr) => {
                route.network = to_ip_addr(addr).unwrap_or(route.network)
            }
            RouteAttribute::PrefSource(addr) => route.source = to_ip_addr(addr),
            RouteAttribute::Priority(metric) => route.metric = Some(*metric),
            RouteAttribute::Oif(index) => route.interface = names.get(index).cloned(),
            RouteAttribute::MultiPath(hops) => paths.clone_from(hops),
            attribute => route.gateway = parse_gateway(attribute).or(route.gateway),
        }
    }

    if paths.is_empty() {
        return vec![route];
    }
    paths
        .iter()
        .map(|path| Route {
            gateway: path.attributes.iter().find_map(parse_gateway),
            interface: names.get(&path.interface_index).cloned(),
            ..route.clone()
        })
        .collect()
}

fn parse_gateway(attribute: &RouteAttribute) -> Option<IpAddr> {
    match attribute {
        RouteAttribute::Gateway(addr) => to_ip_addr(addr),
        RouteAttribute::Via(RouteVia::Inet(addr)) => Some((*addr).into()),
        RouteAttribute::Via(RouteVia::Inet6(addr)) => Some((*addr).into()),
        _ => None,
    }
}

fn to_ip_addr(addr: &RouteAddress) -> Option<IpAddr> {
    match addr {
        RouteAddress::Inet(addr) => Some((*addr).into()),
        RouteAddress::Inet6(addr) => Some((*addr).into()),
        _ => None,
    }
}

/// All messages that the kernel returns for one request.
pub(crate) fn dump<T>(protocol: i32, request: T) -> io::Result<Vec<T>>
where
    T: NetlinkSerializable + NetlinkDeserializable,
{
    dump_as(protocol, request)
}

/// Like [`dump`], but parses the replies as a different type than the request.
pub(crate) fn dump_as<T: NetlinkDeserializable>(
    protocol: i32,
    request: impl NetlinkSerializable,
) -> io::Result<Vec<T>> {
    exchange(protocol, request, NLM_F_DUMP)
}

/// Asks about a single route or interface.
pub(crate) fn query(request: RouteNetlinkMessage) -> io::Result<Vec<RouteNetlinkMessage>> {
    exchange(NETLINK_ROUTE, request, NLM_F_ACK)
}

fn exchange<T: NetlinkDeserializable>(
    protocol: i32,
    request: impl NetlinkSerializable,
    flags: u16,
) -> io::Result<Vec<T>> {
    let mut message = NetlinkMessage::new(
        NetlinkHeader::default(),
        NetlinkPayload::InnerMessage(request),
    );
    message.header.flags = NLM_F_REQUEST | flags;
    message.finalize();
    let mut request = vec![0; message.buffer_len()];
    message.serialize(&mut request);

    let mut buffer_size = DATAGRAM_BYTES;
    for _ in 0..TRIES {
        let socket = Socket::new(protocol)?;
        setsockopt(&socket, ReceiveTimeout, &RECEIVE_TIMEOUT)?;
        socket.connect(&SocketAddr::new(0, 0))?;
        socket.send(&request, 0)?;
        if let Some(answer) = receive_answer(&socket, &mut buffer_size)? {
            return Ok(answer);
        }
    }
    Err(io::Error::other(format!(
        "what is listed changed {TRIES} times meanwhile"
    )))
}

/// Returns `None` if the request must be repeated, because the dump was inconsistent or `buffer_size` had to grow.
fn receive_answer<T: NetlinkDeserializable>(
    socket: &Socket,
    buffer_size: &mut usize,
) -> io::Result<Option<Vec<T>>> {
    let malformed = |what: String| io::Error::new(io::ErrorKind::InvalidData, what);
    let mut answer = Vec::new();
    let mut is_consistent = true;
    let mut datagram = vec![0; *buffer_size];
    loop {
        // With `MSG_TRUNC`, the kernel returns the full size of a datagram even if the buffer was too small for it.
        let size = socket.recv(&mut datagram, libc::MSG_TRUNC)?;
        if size > datagram.len() {
            *buffer_size = size.next_power_of_two();
            return Ok(None);
        }

        let mut rest = &datagram[..size];
        while !rest.is_empty() {
            let message = NetlinkMessage::<T>::deserialize(rest)
                .map_err(|error| malformed(error.to_string()))?;
            if message.header.flags & INTERRUPTED != 0 {
                is_consistent = false;
            }
            match message.payload {
                NetlinkPayload::InnerMessage(inner) => answer.push(inner),
                NetlinkPayload::Done(_) => return Ok(is_consistent.then_some(answer)),
                // An error message without a code is the acknowledgement that ends the answer to a `query`.
                NetlinkPayload::Error(acknowledged) if acknowledged.code.is_none() => {
                    return Ok(Some(answer));
                }
                NetlinkPayload::Error(error) => return Err(error.to_io()),
                NetlinkPayload::Overrun(_) => is_consistent = false,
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
        let links = list_interfaces().unwrap();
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
        assert_eq!(local_address(&both), Some(this));
        assert_eq!(local_address(&both[..1]), Some(peer));
    }

    #[test]
    fn an_error_of_the_kernel_is_an_error() {
        let request = RouteNetlinkMessage::GetNeighbourTable(Default::default());
        assert!(dump(NETLINK_ROUTE, request).is_ok());
        let no_such_protocol = dump(31, RouteNetlinkMessage::GetLink(LinkMessage::default()));
        assert!(no_such_protocol.is_err());
    }
}
