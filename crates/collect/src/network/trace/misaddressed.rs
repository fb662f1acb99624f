//! Finds a packet that left by a wrong route or with a wrong MAC address. It travels on, so it is last seen far from the mistake.

use super::is_bridge;
use crate::kernel::{neighbour, netlink};
use std::io;
use std::net::IpAddr;
use swarm_facts::host::{Neighbour, NeighbourState, Route};
use swarm_facts::loss::{Namespace, Obstacle, Sighting};

/// Finds the first namespace that used a wrong route, or a static neighbour entry that another namespace contradicts.
pub(super) fn find(
    sightings: &[Sighting],
    watched: &[Namespace],
    enter: &dyn Fn(&Namespace) -> io::Result<()>,
) -> io::Result<Option<(Namespace, Obstacle)>> {
    // Only a namespace that sends the bare packet chooses its route and MAC address. A bridge or a tunnel just passes it on.
    for sent in sightings
        .iter()
        .filter(|seen| seen.leaves && seen.tunnel.is_none() && !is_bridge(&seen.namespace))
    {
        enter(&sent.namespace)?;
        // A node may legitimately route a part of its own subnet elsewhere, but the engine's namespaces never do.
        if sent.namespace != Namespace::Node
            && let Some(route) = find_shadowing_route(sent, netlink::list_main_routes()?)
        {
            return Ok(Some((sent.namespace.clone(), Obstacle::Route(route))));
        }

        // A static entry gave the packet its MAC address only if it is on the interface through which the packet left.
        let Some(entry) = static_entry(sent.to)?.filter(|entry| entry.interface == sent.interface)
        else {
            continue;
        };
        for namespace in watched {
            enter(namespace)?;
            if true_mac(namespace, sent.to)?.is_some_and(|mac| mac != entry.mac) {
                return Ok(Some((sent.namespace.clone(), Obstacle::Neighbour(entry))));
            }
        }
    }
    Ok(None)
}

/// The route that a packet took, if it hides a direct route to its destination on another interface.
fn find_shadowing_route(sent: &Sighting, mut routes: Vec<Route>) -> Option<Route> {
    let uses_same_interface = |route: &Route| route.interface.as_ref() == Some(&sent.interface);
    let taken = Route::to(sent.to, &routes)
        .filter(|route| uses_same_interface(route))?
        .clone();
    routes.retain(|route| *route != taken);
    let hidden = Route::to(sent.to, &routes)?;

    // The kernel's own route to the subnet of an interface has a source and no gateway.
    let is_direct = |route: &Route| route.gateway.is_none() && route.source.is_some();
    (is_direct(hidden) && !is_direct(&taken) && !uses_same_interface(hidden)).then_some(taken)
}

fn static_entry(addr: IpAddr) -> io::Result<Option<Neighbour>> {
    Ok(neighbour::read_entries(&[addr])?
        .into_iter()
        .find(|entry| entry.state == NeighbourState::Permanent))
}

/// The MAC address of an endpoint, if the namespace of this thread knows it.
fn true_mac(namespace: &Namespace, addr: IpAddr) -> io::Result<Option<String>> {
    // The bridge's namespace has the engine's static entries for the endpoints on other nodes.
    if is_bridge(namespace) {
        return Ok(static_entry(addr)?.map(|entry| entry.mac));
    }
    Ok(netlink::list_interfaces()?
        .into_iter()
        .find(|link| link.holds(addr))
        .map(|link| link.mac))
}
