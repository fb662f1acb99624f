//! Finds a packet that left by a wrong route or with a wrong MAC address. It travels on, so it is last seen far from the mistake.

use crate::{neighbour, netlink};
use std::io;
use std::net::IpAddr;
use swarm_facts::host::{Neighbour, NeighbourState, Route};
use swarm_facts::loss::{Namespace, Obstacle, Sighting};

/// The first namespace on the way with such a route, or with a static entry that another one contradicts.
pub(super) fn find(
    sightings: &[Sighting],
    watched: &[Namespace],
    enter: &dyn Fn(&Namespace) -> io::Result<()>,
) -> io::Result<Option<(Namespace, Obstacle)>> {
    for sent in sightings
        .iter()
        .filter(|seen| seen.leaves && seen.tunnel.is_none() && !is_bridge(&seen.namespace))
    {
        enter(&sent.namespace)?;
        // A node may well have a route into a part of its own subnet. The engine gives its namespaces none.
        if sent.namespace != Namespace::Node
            && let Some(route) = bypass(sent, netlink::main_table()?)
        {
            return Ok(Some((sent.namespace.clone(), Obstacle::Route(route))));
        }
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
fn bypass(sent: &Sighting, mut routes: Vec<Route>) -> Option<Route> {
    let is_taken = |route: &Route| route.interface.as_ref() == Some(&sent.interface);
    let taken = Route::to(sent.to, &routes)
        .filter(|route| is_taken(route))?
        .clone();
    routes.retain(|route| *route != taken);
    let hidden = Route::to(sent.to, &routes)?;
    // The kernel's own route to the subnet of an interface has a source and no gateway.
    let is_direct = |route: &Route| route.gateway.is_none() && route.source.is_some();
    (is_direct(hidden) && !is_direct(&taken) && !is_taken(hidden)).then_some(taken)
}

fn is_bridge(namespace: &Namespace) -> bool {
    matches!(
        namespace,
        Namespace::Network {
            is_balancer: false,
            ..
        }
    )
}

fn static_entry(addr: IpAddr) -> io::Result<Option<Neighbour>> {
    Ok(neighbour::table(&[addr])?
        .into_iter()
        .find(|entry| entry.state == NeighbourState::Permanent))
}

/// The MAC address of an endpoint, if the namespace of this thread knows it.
fn true_mac(namespace: &Namespace, addr: IpAddr) -> io::Result<Option<String>> {
    // The engine enters the endpoints of other nodes beside the bridge.
    if is_bridge(namespace) {
        return Ok(static_entry(addr)?.map(|entry| entry.mac));
    }
    Ok(netlink::links()?
        .into_iter()
        .find(|link| link.holds(addr))
        .map(|link| link.mac))
}
