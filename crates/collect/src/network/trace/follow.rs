//! Sends one SYN, and finds the namespace in which it or its reply ends. The thread must end afterwards.

use super::tap::Tap;
use super::{Way, is_answer, is_bridge, misaddressed, routing, unresolved};
use crate::kernel::firewall;
use crate::network::probe::tcp;
use nix::sched::{CloneFlags, setns};
use std::fs::File;
use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;
use swarm_facts::loss::{Loss, Namespace, Obstacle, Sighting};
use tokio::net::TcpSocket;

const ANSWER_TIMEOUT: Duration = Duration::from_millis(250);
/// The kernel starts to note the time of packets a moment after the first socket asks for it.
const TIMESTAMPING_DELAY: Duration = Duration::from_millis(20);

/// Returns `None` if the SYN is answered, or if the target is an IPv6 address.
pub(super) fn follow(way: Way, rules: firewall::Reader) -> io::Result<Option<Loss>> {
    let Way {
        origin,
        target,
        mut watched,
        is_untried,
    } = way;
    let node = File::open("/proc/thread-self/ns/net")?;
    let enter = |namespace: &Namespace| enter_namespace(namespace, &node);
    enter(&origin)?;
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    if target.is_ipv6() {
        return Ok(None);
    }
    // Taps are needed only if the target is silent, so try a plain probe first.
    if is_untried && is_answer(&runtime.block_on(tcp::connect(target, ANSWER_TIMEOUT))) {
        return Ok(None);
    }

    // Bind first, because the taps recognise the probe by its source port.
    let socket = TcpSocket::new_v4()?;
    socket.bind((Ipv4Addr::UNSPECIFIED, 0).into())?;
    let mut taps = Vec::new();
    watched.push(origin.clone());
    for namespace in &watched {
        enter(namespace)?;
        taps.push(Tap::open(namespace.clone(), socket.local_addr()?.port())?);
    }

    std::thread::sleep(TIMESTAMPING_DELAY);
    if is_answer(&runtime.block_on(tcp::connect_with(Ok(socket), target, ANSWER_TIMEOUT))) {
        return Ok(None);
    }

    let mut loss = Loss {
        end: origin.clone(),
        origin,
        target,
        sightings: sightings_in_order(&taps),
        obstacle: None,
        firewall: None,
    };
    // A misaddressed packet travels on, and without an answer to ARP none is sent at all. In any other case, the fault is
    // where the packet was last seen.
    if let Ok(Some((end, obstacle))) = misaddressed::find(&loss.sightings, &watched, &enter) {
        loss.end = end;
        loss.obstacle = Some(obstacle);
    } else if loss.sightings.is_empty()
        && let Ok(Some(end)) = unresolved::find(&loss.origin, target.ip(), &watched, &enter)
    {
        loss.end = end;
        loss.obstacle = Some(Obstacle::IgnoresArp);
    } else {
        if let Some(last) = loss.sightings.last() {
            loss.end = last.namespace.clone();
        }
        enter(&loss.end)?;
        loss.obstacle = find_routing_obstacle(loss.sightings.last(), target.ip());
        // The node's own firewall is collected separately.
        if loss.end != Namespace::Node {
            loss.firewall = rules.all();
        }
    }
    Ok(Some(loss))
}

/// `node` is the node's namespace, opened before the thread left it.
fn enter_namespace(namespace: &Namespace, node: &File) -> io::Result<()> {
    let file = match namespace {
        Namespace::Node => node.try_clone()?,
        Namespace::Task { pid, .. } => File::open(format!("/proc/{pid}/ns/net"))?,
        Namespace::Network { path, .. } => File::open(path)?,
    };
    Ok(setns(file, CloneFlags::CLONE_NEWNET)?)
}

/// Orders the sightings along the packet's path: the SYN before its reply, then by time, then departures before arrivals.
fn sightings_in_order(taps: &[Tap]) -> Vec<Sighting> {
    let mut timed: Vec<_> = taps.iter().flat_map(Tap::sightings).collect();
    timed.sort_by_key(|(time, sighting)| (sighting.is_reply, *time, !sighting.leaves));
    timed.into_iter().map(|(_, sighting)| sighting).collect()
}

/// The thread must be in the namespace in which the packet was last seen.
fn find_routing_obstacle(last: Option<&Sighting>, target: IpAddr) -> Option<Obstacle> {
    let Some(last) = last else {
        return routing::find_obstacle(None, target);
    };
    // A packet that has left or is still in its tunnel is not waiting for a route here, and a bridge does not route.
    if last.leaves || last.tunnel.is_some() || is_bridge(&last.namespace) {
        return None;
    }

    // A task has to route its reply. Any other namespace has to route the packet itself.
    match last.namespace {
        Namespace::Task { .. } => routing::find_obstacle(Some(last.to), last.from),
        _ => routing::find_obstacle(Some(last.from), last.to),
    }
}
