//! Asks the kernel how it routes a packet in the namespace of this thread, as `ip route get` does.

use crate::netlink;
use netlink_packet_route::route::{RouteAddress, RouteAttribute, RouteMessage, RouteType};
use netlink_packet_route::{AddressFamily, RouteNetlinkMessage};
use std::net::{IpAddr, Ipv4Addr};
use swarm_facts::host::Route;
use swarm_facts::loss::{Loss, Namespace, Obstacle};

/// An address behind the default route (RFC 5737). Nothing is sent to it.
const OUTSIDE: IpAddr = IpAddr::V4(Ipv4Addr::new(203, 0, 113, 1));

/// The interface through which a packet leaves, and whether its destination is a local address.
fn look_up(from: Option<IpAddr>, to: IpAddr) -> Option<(u32, bool)> {
    let mut question = RouteMessage::default();
    question.header.address_family = AddressFamily::Inet;
    question.header.destination_prefix_length = 32;
    question
        .attributes
        .push(RouteAttribute::Destination(RouteAddress::from(to)));
    if let Some(from) = from {
        question.header.source_prefix_length = 32;
        question
            .attributes
            .push(RouteAttribute::Source(RouteAddress::from(from)));
        // A forwarded packet arrives on the interface that leads to its source.
        if let (interface, false) = look_up(None, from)? {
            question.attributes.push(RouteAttribute::Iif(interface));
        }
    }
    let RouteNetlinkMessage::NewRoute(route) =
        netlink::ask(RouteNetlinkMessage::GetRoute(question))
            .ok()?
            .pop()?
    else {
        return None;
    };
    route
        .attributes
        .iter()
        .find_map(|attribute| match attribute {
            RouteAttribute::Oif(interface) => {
                Some((*interface, route.header.kind == RouteType::Local))
            }
            _ => None,
        })
}

/// Why the kernel finds no route, if it finds none.
pub(super) fn obstacle(from: Option<IpAddr>, to: IpAddr) -> Option<Obstacle> {
    if look_up(from, to).is_some() {
        return None;
    }
    let rule = netlink::plain_rules().ok()?.into_iter().find(|rule| {
        let has_source = rule
            .from
            .is_none_or(|sources| from.is_some_and(|from| sources.covers(from)));
        !rule.kind.leads()
            && !rule.is_by_flow()
            && has_source
            && rule.to.is_none_or(|targets| targets.covers(to))
    });
    let routes = netlink::main_table().ok()?;
    let route = Route::to(to, &routes)
        .filter(|route| !route.kind.leads())
        .cloned();
    Some(
        rule.map(Obstacle::Rule)
            .or(route.map(Obstacle::Route))
            .unwrap_or(Obstacle::NoRoute(to)),
    )
}

/// What stands between a task with a published port and its clients. A request from the node itself does not take that way.
pub(super) fn to_clients(task: Namespace, addr: IpAddr, peers: &[IpAddr]) -> Option<Loss> {
    let mut clients = [OUTSIDE]
        .into_iter()
        .chain(peers.iter().copied().filter(IpAddr::is_ipv4));
    let (client, (uplink, _)) =
        clients.find_map(|client| Some((client, look_up(None, client)?)))?;
    let detour = || {
        let (interface, _) =
            look_up(Some(addr), client).filter(|(interface, _)| *interface != uplink)?;
        netlink::link_names()
            .ok()?
            .remove(&interface)
            .map(Obstacle::Detour)
    };
    let obstacle = obstacle(None, addr)
        .or_else(|| obstacle(Some(addr), client))
        .or_else(detour)?;
    Some(Loss {
        origin: task,
        target: (client, 0).into(),
        sightings: Vec::new(),
        end: Namespace::Node,
        obstacle: Some(obstacle),
        firewall: None,
    })
}
