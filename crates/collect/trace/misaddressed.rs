//! Finds a packet that left with a wrong MAC address. A bridge floods it, so it is last seen far from the mistake.

use crate::{neighbour, netlink};
use facts::host::{Neighbour, NeighbourState};
use facts::loss::{Namespace, Sighting};
use std::io;
use std::net::IpAddr;

/// The first namespace on the way with a static entry that another one contradicts, and that entry.
pub(super) fn find(
    sightings: &[Sighting],
    watched: &[Namespace],
    enter: &dyn Fn(&Namespace) -> io::Result<()>,
) -> io::Result<Option<(Namespace, Neighbour)>> {
    for sent in
        sightings.iter().filter(|seen| seen.leaves && seen.tunnel.is_none() && !is_bridge(&seen.namespace))
    {
        enter(&sent.namespace)?;
        let Some(entry) = static_entry(sent.to)?.filter(|entry| entry.interface == sent.interface) else {
            continue;
        };
        for namespace in watched {
            enter(namespace)?;
            if true_mac(namespace, sent.to)?.is_some_and(|mac| mac != entry.mac) {
                return Ok(Some((sent.namespace.clone(), entry)));
            }
        }
    }
    Ok(None)
}

fn is_bridge(namespace: &Namespace) -> bool {
    matches!(namespace, Namespace::Network { is_balancer: false, .. })
}

fn static_entry(addr: IpAddr) -> io::Result<Option<Neighbour>> {
    Ok(neighbour::table(&[addr])?.into_iter().find(|entry| entry.state == NeighbourState::Permanent))
}

/// The MAC address of an endpoint, if the namespace of this thread knows it.
fn true_mac(namespace: &Namespace, addr: IpAddr) -> io::Result<Option<String>> {
    // The engine enters the endpoints of other nodes beside the bridge.
    if is_bridge(namespace) {
        return Ok(static_entry(addr)?.map(|entry| entry.mac));
    }
    Ok(netlink::links()?.into_iter().find(|link| link.holds(addr)).map(|link| link.mac))
}
