//! Reads the neighbour table of the kernel.

use super::{Artifact, Session, netlink};
use netlink_packet_route::RouteNetlinkMessage;
use netlink_packet_route::neighbour::{
    NeighbourAddress, NeighbourAttribute, NeighbourMessage, NeighbourState,
};
use netlink_sys::protocols::NETLINK_ROUTE;
use std::io;
use std::net::IpAddr;
use std::time::Duration;
use swarm_facts::artifact;
use swarm_facts::host::{Neighbour, NeighbourState as State};

/// An entry confirmed within this time was confirmed by the probes.
const MAX_CONFIRMATION_AGE: Duration = Duration::from_secs(3);

/// The other nodes and the routers in the neighbour table.
pub(super) async fn neighbours(session: &Session) -> Vec<Artifact> {
    // The kernel resolves a neighbour when a packet is sent to it.
    session.fact::<artifact::Probes>().await;
    let mut wanted = session.peer_addresses().await;
    if wanted.is_empty() {
        // The manager of a join that failed.
        let log = session.fact::<artifact::EngineLog>().await;
        let lines = log.get().into_iter().flat_map(|log| log.lines.iter().rev());
        wanted.extend(
            lines
                .filter_map(|line| Some(line.dialled()?.0.ip()))
                .take(8),
        );
    }
    let routes = session.fact::<artifact::Routes>().await;
    wanted.extend(routes.items().iter().filter_map(|route| route.gateway));
    let read = move || table(&wanted).map_err(|error| netlink::gap(&error));
    session
        .read_here::<artifact::Neighbours>("netlink: RTM_GETNEIGH", read)
        .await
}

pub(crate) fn table(wanted: &[IpAddr]) -> io::Result<Vec<Neighbour>> {
    let names = netlink::link_names()?;
    let named = |entry: Row| {
        let interface = names.get(&entry.interface)?.clone();
        let state = match entry.state {
            NeighbourState::Permanent => State::Permanent,
            NeighbourState::Failed | NeighbourState::Incomplete => State::Failed,
            NeighbourState::Reachable
                if entry
                    .confirmed
                    .is_some_and(|ago| ago < MAX_CONFIRMATION_AGE) =>
            {
                State::Reachable
            }
            _ => State::Stale,
        };
        Some(Neighbour {
            addr: entry.addr,
            interface,
            mac: entry.mac,
            state,
        })
    };
    let mut found: Vec<_> = rows()?
        .into_iter()
        .filter(|row| wanted.contains(&row.addr))
        .filter_map(named)
        .collect();
    found.sort_by(|one, other| (one.addr, &one.interface).cmp(&(other.addr, &other.interface)));
    Ok(found)
}

/// The status of an entry in the neighbour table.
#[derive(Debug)]
pub struct Sight {
    /// Whether the resolution failed.
    pub failed: bool,
    /// The time since it was last confirmed.
    pub confirmed: Duration,
}

/// The status of this address; none if it is behind a router, or was not resolved recently.
///
/// # Errors
/// If the kernel does not answer.
pub fn neighbour(addr: IpAddr) -> io::Result<Option<Sight>> {
    let row = rows()?.into_iter().find(|row| row.addr == addr);
    Ok(row.and_then(|row| {
        let failed = matches!(
            row.state,
            NeighbourState::Failed | NeighbourState::Incomplete
        );
        Some(Sight {
            failed,
            confirmed: row.confirmed?,
        })
    }))
}

/// An entry of the table.
struct Row {
    addr: IpAddr,
    /// The index.
    interface: u32,
    mac: String,
    state: NeighbourState,
    /// The time since it was confirmed.
    confirmed: Option<Duration>,
}

fn rows() -> io::Result<Vec<Row>> {
    /// `USER_HZ`, the unit of the kernel here.
    const TICK: Duration = Duration::from_millis(10);
    let question = RouteNetlinkMessage::GetNeighbour(NeighbourMessage::default());
    let row = |message| {
        let RouteNetlinkMessage::NewNeighbour(entry) = message else {
            return None;
        };
        let (mut addr, mut mac, mut confirmed) = (None, String::new(), None);
        for attribute in &entry.attributes {
            match attribute {
                NeighbourAttribute::Destination(NeighbourAddress::Inet(found)) => {
                    addr = Some((*found).into())
                }
                NeighbourAttribute::Destination(NeighbourAddress::Inet6(found)) => {
                    addr = Some((*found).into())
                }
                NeighbourAttribute::LinkLayerAddress(bytes) => mac = netlink::spelled(bytes),
                NeighbourAttribute::CacheInfo(times) => confirmed = Some(TICK * times.confirmed),
                _ => {}
            }
        }
        Some(Row {
            addr: addr?,
            interface: entry.header.ifindex,
            mac,
            state: entry.header.state,
            confirmed,
        })
    };
    Ok(netlink::dump(NETLINK_ROUTE, question)?
        .into_iter()
        .filter_map(row)
        .collect())
}
