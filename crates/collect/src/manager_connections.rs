//! Who is connected to the manager port of this machine.

use super::{Artifact, Session, netlink, why};
use netlink_packet_sock_diag::SockDiagMessage;
use netlink_packet_sock_diag::inet::nlas::Nla;
use netlink_packet_sock_diag::inet::{
    ExtensionFlags, InetRequest, InetResponse, SocketId, StateFlags,
};
use netlink_sys::protocols::NETLINK_SOCK_DIAG;
use std::collections::BTreeSet;
use std::io;
use std::net::IpAddr;
use swarm_facts::artifact;
use swarm_facts::swarm::{MANAGER_PORT, SwarmState};

/// The addresses that hold a connection to the manager port.
pub(super) async fn manager_connections(session: &Session) -> Vec<Artifact> {
    let state = session.fact::<artifact::DockerState>().await;
    let state = state.get().ok().and_then(|state| state.value.as_ref());
    let port = state.map_or(MANAGER_PORT, SwarmState::manager_port);
    let origin = "netlink: sock_diag, connections to the manager port";
    let read = move || connected_to(port).map_err(|error| why(&error, "list connections"));
    session
        .read_here::<artifact::ManagerConnections>(origin, read)
        .await
}

/// The far ends of the connections to a port.
///
/// For connections the kernel walks over a table of the whole machine, which takes milliseconds. A connection has the address family
/// of its listener, and listeners are found at once: most nodes are no managers and have none.
fn connected_to(port: u16) -> io::Result<BTreeSet<IpAddr>> {
    let mut callers = BTreeSet::new();
    for family in [libc::AF_INET, libc::AF_INET6] {
        if sockets(family, StateFlags::LISTEN, port)?.is_empty() {
            continue;
        }
        let connections = sockets(family, StateFlags::ESTABLISHED, port)?;
        let live = connections
            .into_iter()
            .filter(|socket| !is_quiet(&socket.nlas));
        callers
            .extend(live.map(|socket| socket.header.socket_id.destination_address.to_canonical()));
    }
    Ok(callers)
}

/// The TCP sockets of a family with this state and port.
fn sockets(family: i32, states: StateFlags, port: u16) -> io::Result<Vec<InetResponse>> {
    let any = if family == libc::AF_INET {
        SocketId::new_v4()
    } else {
        SocketId::new_v6()
    };
    let question = SockDiagMessage::InetRequest(InetRequest {
        family: family as u8,
        protocol: libc::IPPROTO_TCP as u8,
        extensions: ExtensionFlags::INFO,
        states,
        socket_id: SocketId {
            source_port: port,
            ..any
        },
    });
    let of_port = |message| match message {
        SockDiagMessage::InetResponse(socket) if socket.header.socket_id.source_port == port => {
            Some(*socket)
        }
        _ => None,
    };
    Ok(netlink::dump(NETLINK_SOCK_DIAG, question)?
        .into_iter()
        .filter_map(of_port)
        .collect())
}

/// Whether nothing came over a connection for so long that who had it may be gone: a node sends a sign of life every
/// few seconds, and one that lost its power leaves its connection standing.
fn is_quiet(attributes: &[Nla]) -> bool {
    const QUIET_MS: u32 = 60_000;
    /// Where `tcpi_last_data_recv` stands in the kernel's `struct tcp_info`.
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
