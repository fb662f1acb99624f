//! Sends one SYN, and finds the namespace in which it or its reply ends. The thread must end afterwards.

use super::tap::Tap;
use super::{Way, is_answer, misaddressed, routing, unresolved};
use crate::firewall;
use crate::probe::tcp;
use nix::sched::{CloneFlags, setns};
use std::fs::File;
use std::io;
use std::net::Ipv4Addr;
use std::time::Duration;
use swarm_facts::loss::{Loss, Namespace, Obstacle};
use tokio::net::TcpSocket;

const ANSWERED_WITHIN: Duration = Duration::from_millis(250);
/// The kernel starts to note the time of packets a moment after the first socket asks for it.
const CLOCK_STARTS: Duration = Duration::from_millis(20);

/// `None` if it gets an answer.
pub(super) fn follow(way: Way, rules: firewall::Reader) -> io::Result<Option<Loss>> {
    let Way {
        origin,
        target,
        mut watched,
        is_untried,
    } = way;
    let node = File::open("/proc/thread-self/ns/net")?;
    let enter = |namespace: &Namespace| -> io::Result<()> {
        let file = match namespace {
            Namespace::Node => node.try_clone()?,
            Namespace::Task { pid, .. } => File::open(format!("/proc/{pid}/ns/net"))?,
            Namespace::Network { path, .. } => File::open(path)?,
        };
        Ok(setns(file, CloneFlags::CLONE_NEWNET)?)
    };
    enter(&origin)?;
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    if target.is_ipv6()
        || is_untried && is_answer(&runtime.block_on(tcp::connect(target, ANSWERED_WITHIN)))
    {
        return Ok(None);
    }
    let socket = TcpSocket::new_v4()?;
    socket.bind((Ipv4Addr::UNSPECIFIED, 0).into())?;
    let mut taps = Vec::new();
    watched.push(origin.clone());
    for namespace in &watched {
        enter(namespace)?;
        taps.push(Tap::open(namespace.clone(), socket.local_addr()?.port())?);
    }
    std::thread::sleep(CLOCK_STARTS);
    if is_answer(&runtime.block_on(tcp::connect_with(Ok(socket), target, ANSWERED_WITHIN))) {
        return Ok(None);
    }
    let mut timed: Vec<_> = taps.iter().flat_map(Tap::sightings).collect();
    timed.sort_by_key(|(time, sighting)| (sighting.is_reply, *time, !sighting.leaves));
    let sightings: Vec<_> = timed.into_iter().map(|(_, sighting)| sighting).collect();
    if let Ok(Some((end, obstacle))) = misaddressed::find(&sightings, &watched, &enter) {
        return Ok(Some(Loss {
            origin,
            target,
            sightings,
            end,
            obstacle: Some(obstacle),
            firewall: None,
        }));
    }
    if sightings.is_empty()
        && let Ok(Some(end)) = unresolved::find(&origin, target.ip(), &watched, &enter)
    {
        let obstacle = Some(Obstacle::IgnoresArp);
        return Ok(Some(Loss {
            origin,
            target,
            sightings,
            end,
            obstacle,
            firewall: None,
        }));
    }
    let end = sightings
        .last()
        .map_or(&origin, |last| &last.namespace)
        .clone();
    enter(&end)?;
    let obstacle = match (sightings.last(), &end) {
        (None, _) => routing::obstacle(None, target.ip()),
        (Some(last), _) if last.leaves || last.tunnel.is_some() => None,
        // A bridge does not route.
        (
            _,
            Namespace::Network {
                is_balancer: false, ..
            },
        ) => None,
        // A task has to route its reply, and the others the packet itself.
        (Some(last), Namespace::Task { .. }) => routing::obstacle(Some(last.to), last.from),
        (Some(last), _) => routing::obstacle(Some(last.from), last.to),
    };
    let firewall = (end != Namespace::Node).then(|| rules.all()).flatten();
    Ok(Some(Loss {
        origin,
        target,
        sightings,
        end,
        obstacle,
        firewall,
    }))
}
