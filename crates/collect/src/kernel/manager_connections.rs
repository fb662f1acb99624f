//! Finds the hosts that are connected to this node's manager port.

use crate::kernel::netlink;
use crate::{Artifact, Session, io_gap};
use libc::NETLINK_SOCK_DIAG;
use netlink_packet_sock_diag::SockDiagMessage;
use netlink_packet_sock_diag::inet::nlas::Nla;
use netlink_packet_sock_diag::inet::{
    ExtensionFlags, InetRequest, InetResponse, SocketId, StateFlags,
};
use std::collections::BTreeSet;
use std::io;
use std::net::IpAddr;
use swarm_facts::artifact;
use swarm_facts::swarm::{MANAGER_PORT, SwarmState};

/// The addresses that hold a connection to the manager port.
pub(crate) async fn collect_manager_connections(session: &Session) -> Vec<Artifact> {
    let state = session.fact::<artifact::DockerState>().await;
    let state = state.get().ok().and_then(|state| state.value.as_ref());
    let port = state.map_or(MANAGER_PORT, SwarmState::manager_port);

    let origin = "netlink: sock_diag, connections to the manager port";
    let read = move || connected_to(port).map_err(|error| io_gap(&error, "list connections"));
    session
        .collect_from_network::<artifact::ManagerConnections>(origin, read)
        .await
}

/// Lists the remote addresses of the connections to a local port.
///
/// Listing connections takes milliseconds, because the kernel walks a table of the whole machine. Listing listeners is fast,
/// and most nodes are workers without one, so only a family that has a listener is searched.
fn connected_to(port: u16) -> io::Result<BTreeSet<IpAddr>> {
    let mut callers = BTreeSet::new();
    for family in [libc::AF_INET, libc::AF_INET6] {
        if list_tcp_sockets(family, StateFlags::LISTEN, port)?.is_empty() {
            continue;
        }
        let connections = list_tcp_sockets(family, StateFlags::ESTABLISHED, port)?;
        let live = connections
            .into_iter()
            .filter(|socket| !is_quiet(&socket.nlas));
        callers
            .extend(live.map(|socket| socket.header.socket_id.destination_address.to_canonical()));
    }
    Ok(callers)
}

/// The TCP sockets of a family with this state and port.
fn list_tcp_sockets(family: i32, states: StateFlags, port: u16) -> io::Result<Vec<InetResponse>> {
    let any = if family == libc::AF_INET {
        SocketId::new_v4()
    } else {
        SocketId::new_v6()
    };
    let request = SockDiagMessage::InetRequest(InetRequest {
        family: family as u8,
        protocol: libc::IPPROTO_TCP as u8,
        extensions: ExtensionFlags::INFO,
        states,
        socket_id: SocketId {
            source_port: port,
            ..any
        },
    });

    let mut sockets = Vec::new();
    for message in netlink::dump(NETLINK_SOCK_DIAG, request)? {
        if let SockDiagMessage::InetResponse(socket) = message
            && socket.header.socket_id.source_port == port
        {
            sockets.push(*socket);
        }
    }
    Ok(sockets)
}

/// Whether a connection has received nothing for a minute. A running node sends a heartbeat every few seconds, so such a
/// connection may be left over from a node that lost power.
fn is_quiet(attributes: &[Nla]) -> bool {
    const QUIET_MS: u32 = 60_000;
    /// The position of `tcpi_last_data_recv` in the kernel's `struct tcp_info`.
    const LAST_DATA: std::ops::Range<usize> = 52..56;

    attributes.iter().any(|attribute| {
        let Nla::TcpInfo(info) = attribute else {
            return false;
        };
        let bytes = info.get(LAST_DATA).and_then(|bytes| bytes.try_into().ok());
        bytes.is_some_and(|bytes| u32::from_ne_bytes(bytes) > QUIET_MS)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::{TcpListener, TcpStream};

    #[test]
    fn only_who_is_connected_to_the_port_is_told() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let addr = listener.local_addr().unwrap();
        assert_eq!(connected_to(addr.port()).unwrap(), BTreeSet::new());
        let caller = TcpStream::connect(addr).unwrap();
        assert_eq!(
            connected_to(addr.port()).unwrap(),
            BTreeSet::from([addr.ip()])
        );
        // The caller's own port has the listener at its far end, and nothing listens on it.
        assert_eq!(
            connected_to(caller.local_addr().unwrap().port()).unwrap(),
            BTreeSet::new()
        );
        drop((caller, listener));
        assert_eq!(connected_to(addr.port()).unwrap(), BTreeSet::new());
    }
}
