//! Asks the kernel how it routes a packet in the namespace of this thread, as `ip route get` does.

use crate::kernel::netlink;
use netlink_packet_route::route::{RouteAddress, RouteAttribute, RouteMessage, RouteType};
use netlink_packet_route::{AddressFamily, RouteNetlinkMessage};
use std::net::{IpAddr, Ipv4Addr};
use swarm_facts::host::{PolicyRule, Route};
use swarm_facts::loss::{Loss, Namespace, Obstacle};

/// An address behind the default route (RFC 5737). Nothing is sent to it.
const OUTSIDE: IpAddr = IpAddr::V4(Ipv4Addr::new(203, 0, 113, 1));

struct Egress {
    /// The index of the interface through which a packet leaves.
    interface: u32,
    is_local_destination: bool,
}

/// Like `ip route get TO from FROM`. Returns `None` if the kernel has no route, or cannot be asked.
fn look_up(from: Option<IpAddr>, to: IpAddr) -> Option<Egress> {
    let mut request = RouteMessage::default();
    request.header.address_family = AddressFamily::Inet;
    request.header.destination_prefix_length = 32;
    request
        .attributes
        .push(RouteAttribute::Destination(RouteAddress::from(to)));
    if let Some(from) = from {
        request.header.source_prefix_length = 32;
        request
            .attributes
            .push(RouteAttribute::Source(RouteAddress::from(from)));
        // A forwarded packet arrives on the interface that leads to its source.
        let back = look_up(None, from)?;
        if !back.is_local_destination {
            request.attributes.push(RouteAttribute::Iif(back.interface));
        }
    }

    let RouteNetlinkMessage::NewRoute(route) =
        netlink::query(RouteNetlinkMessage::GetRoute(request))
            .ok()?
            .pop()?
    else {
        return None;
    };
    route
        .attributes
        .iter()
        .find_map(|attribute| match attribute {
            RouteAttribute::Oif(interface) => Some(Egress {
                interface: *interface,
                is_local_destination: route.header.kind == RouteType::Local,
            }),
            _ => None,
        })
}

/// Explains why the kernel has no route for a packet. Returns `None` if it has one.
pub(super) fn find_obstacle(from: Option<IpAddr>, to: IpAddr) -> Option<Obstacle> {
    if look_up(from, to).is_some() {
        return None;
    }

    let rules = netlink::list_plain_rules().ok()?;
    let routes = netlink::list_main_routes().ok()?;
    if let Some(rule) = rules.into_iter().find(|rule| rejects(rule, from, to)) {
        return Some(Obstacle::Rule(rule));
    }
    match Route::to(to, &routes) {
        // The route exists and discards the packet, as `blackhole` and `unreachable` do.
        Some(route) if !route.kind.leads() => Some(Obstacle::Route(route.clone())),
        _ => Some(Obstacle::NoRoute(to)),
    }
}

fn rejects(rule: &PolicyRule, from: Option<IpAddr>, to: IpAddr) -> bool {
    let matches_source = rule
        .from
        .is_none_or(|sources| from.is_some_and(|from| sources.covers(from)));
    let matches_destination = rule.to.is_none_or(|targets| targets.covers(to));
    let discards_packets = !rule.kind.leads();
    // The lookup names no protocol or port, so a rule that is limited to some cannot have made it fail.
    discards_packets && !rule.is_by_flow() && matches_source && matches_destination
}

/// Checks the routes between a task with a published port and its outside clients. A request from the node itself does not use them.
pub(super) fn find_loss_towards_clients(
    task: Namespace,
    addr: IpAddr,
    peers: &[IpAddr],
) -> Option<Loss> {
    // Any address to which the node has a route can stand for a client. Without a default route, another node does.
    let mut clients = [OUTSIDE]
        .into_iter()
        .chain(peers.iter().copied().filter(IpAddr::is_ipv4));
    let (client, uplink) =
        clients.find_map(|client| Some((client, look_up(None, client)?.interface)))?;

    // Check the route to the task, then the route of its replies, and then whether those leave through the uplink.
    let obstacle = find_obstacle(None, addr)
        .or_else(|| find_obstacle(Some(addr), client))
        .or_else(|| find_detour(addr, client, uplink))?;
    Some(Loss {
        origin: task,
        target: (client, 0).into(),
        sightings: Vec::new(),
        end: Namespace::Node,
        obstacle: Some(obstacle),
        firewall: None,
    })
}

/// Finds replies that leave through another interface than the node's own packets to the client.
fn find_detour(task: IpAddr, client: IpAddr, uplink: u32) -> Option<Obstacle> {
    let interface = look_up(Some(task), client)?.interface;
    if interface == uplink {
        return None;
    }
    let name = netlink::link_names().ok()?.remove(&interface)?;
    Some(Obstacle::Detour(name))
}
