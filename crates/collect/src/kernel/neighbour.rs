//! Reads the neighbour table of the kernel.

use crate::kernel::netlink;
use crate::{Artifact, Session};
use libc::NETLINK_ROUTE;
use netlink_packet_route::RouteNetlinkMessage;
use netlink_packet_route::neighbour::{
    NeighbourAddress, NeighbourAttribute, NeighbourMessage, NeighbourState,
};
use std::io;
use std::net::IpAddr;
use std::time::Duration;
use swarm_facts::artifact;
use swarm_facts::host::{Neighbour, NeighbourState as State};

/// An entry counts as reachable only if it was confirmed within this time, that is, during this run's probes.
const MAX_CONFIRMATION_AGE: Duration = Duration::from_secs(3);
/// How many of the last failed connections in the engine's log are taken for addresses of managers.
const MAX_LOGGED_ADDRESSES: usize = 8;

/// The other nodes and the routers in the neighbour table.
pub(crate) async fn collect_neighbours(session: &Session) -> Vec<Artifact> {
    // The kernel resolves a neighbour only when a packet is sent to it, so wait for the probes.
    session.fact::<artifact::Probes>().await;
    let mut wanted = session.peer_addresses().await;
    if wanted.is_empty() {
        // After a failed join there are no peers, but the log names the manager.
        let log = session.fact::<artifact::EngineLog>().await;
        let lines = log.get().into_iter().flat_map(|log| log.lines.iter().rev());
        wanted.extend(
            lines
                .filter_map(|line| Some(line.dialled()?.0.ip()))
                .take(MAX_LOGGED_ADDRESSES),
        );
    }
    let routes = session.fact::<artifact::Routes>().await;
    wanted.extend(routes.items().iter().filter_map(|route| route.gateway));

    let read = move || read_entries(&wanted).map_err(|error| netlink::to_gap(&error));
    session
        .collect_from_network::<artifact::Neighbours>("netlink: RTM_GETNEIGH", read)
        .await
}

pub(crate) fn read_entries(wanted: &[IpAddr]) -> io::Result<Vec<Neighbour>> {
    let names = netlink::link_names()?;
    let mut found = Vec::new();
    for row in read_rows()? {
        if wanted.contains(&row.addr)
            && let Some(interface) = names.get(&row.interface)
        {
            found.push(Neighbour {
                addr: row.addr,
                interface: interface.clone(),
                state: row.summarize_state(),
                mac: row.mac,
            });
        }
    }
    found.sort_by(|a, b| (a.addr, &a.interface).cmp(&(b.addr, &b.interface)));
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

/// Looks an address up in the neighbour table. Returns `None` if it is behind a router, or was not resolved recently.
///
/// # Errors
/// If the kernel does not answer.
pub fn neighbour(addr: IpAddr) -> io::Result<Option<Sight>> {
    let row = read_rows()?.into_iter().find(|row| row.addr == addr);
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
    /// The index of the interface.
    interface: u32,
    mac: String,
    state: NeighbourState,
    /// The time since it was confirmed.
    confirmed: Option<Duration>,
}

impl Row {
    fn summarize_state(&self) -> State {
        let is_fresh = self.confirmed.is_some_and(|age| age < MAX_CONFIRMATION_AGE);
        match self.state {
            NeighbourState::Permanent => State::Permanent,
            NeighbourState::Failed | NeighbourState::Incomplete => State::Failed,
            NeighbourState::Reachable if is_fresh => State::Reachable,
            _ => State::Stale,
        }
    }
}

fn read_rows() -> io::Result<Vec<Row>> {
    let request = RouteNetlinkMessage::GetNeighbour(NeighbourMessage::default());
    let messages = netlink::dump(NETLINK_ROUTE, request)?;
    Ok(messages.into_iter().filter_map(parse_row).collect())
}

fn parse_row(message: RouteNetlinkMessage) -> Option<Row> {
    /// `USER_HZ`, the unit of the kernel here.
    const TICK: Duration = Duration::from_millis(10);
    let RouteNetlinkMessage::NewNeighbour(entry) = message else {
        return None;
    };

    let mut addr = None;
    let mut mac = String::new();
    let mut confirmed = None;
    for attribute in &entry.attributes {
        match attribute {
            NeighbourAttribute::Destination(NeighbourAddress::Inet(found)) => {
                addr = Some((*found).into())
            }
            NeighbourAttribute::Destination(NeighbourAddress::Inet6(found)) => {
                addr = Some((*found).into())
            }
            NeighbourAttribute::LinkLayerAddress(bytes) => mac = netlink::format_mac(bytes),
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
}
