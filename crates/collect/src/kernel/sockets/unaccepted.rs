//! The TCP connections that the kernel has completed, and that no process has accepted.

use crate::kernel::netlink;
use libc::NETLINK_SOCK_DIAG;
use netlink_packet_sock_diag::SockDiagMessage;
use netlink_packet_sock_diag::inet::nlas::Nla;
use netlink_packet_sock_diag::inet::{
    ExtensionFlags, InetRequest, InetResponse, SocketId, StateFlags,
};
use std::io;

/// The offset of `tcpi_last_data_recv` in `struct tcp_info`. The crate's own reader refuses the shorter struct of older kernels.
const LAST_DATA_RECEIVED: usize = 52;

pub(super) struct Unaccepted {
    /// The port of the listening socket.
    pub(super) port: u16,
    pub(super) is_over_ipv4: bool,
    /// The seconds since its client last sent data; `None` if it has sent none.
    pub(super) unread_seconds: Option<u32>,
}

pub(super) fn at_ipv6_sockets() -> io::Result<Vec<Unaccepted>> {
    let request = SockDiagMessage::InetRequest(InetRequest {
        family: libc::AF_INET6 as u8,
        protocol: libc::IPPROTO_TCP as u8,
        extensions: ExtensionFlags::INFO,
        states: StateFlags::ESTABLISHED | StateFlags::CLOSE_WAIT,
        socket_id: SocketId::new_v6(),
    });

    let mut waiting = Vec::new();
    for message in netlink::dump(NETLINK_SOCK_DIAG, request)? {
        // A connection gets its inode when it is accepted.
        if let SockDiagMessage::InetResponse(socket) = message
            && socket.header.inode == 0
        {
            let id = &socket.header.socket_id;
            waiting.push(Unaccepted {
                port: id.source_port,
                is_over_ipv4: id.destination_address.to_canonical().is_ipv4(),
                unread_seconds: unread_seconds(&socket),
            });
        }
    }
    Ok(waiting)
}

fn unread_seconds(socket: &InetResponse) -> Option<u32> {
    // A FIN counts as one byte in the queue, so a single byte need not be data.
    if socket.header.recv_queue <= 1 {
        return None;
    }

    let milliseconds = socket.nlas.iter().find_map(|attribute| match attribute {
        Nla::TcpInfo(info) => info.get(LAST_DATA_RECEIVED..)?.first_chunk(),
        _ => None,
    })?;
    Some(u32::from_ne_bytes(*milliseconds) / 1000)
}
