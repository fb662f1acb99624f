//! Follows connections through a load balancer whose tables look wrong, to see where it really sends them.
//!
//! A handshake does not tell who has answered, and one wrong backend fails only its share of the connections. So many connections
//! are made, while a packet socket in the load balancer reads the destination of each SYN that leaves it.

use super::try_enter;
use crate::join_all;
use crate::network::bpf::{
    self, jump_if_any_bit, jump_if_equal, keep_bytes, load_header_length, load_packet_type,
    load_payload_u8, load_payload_u16, load_u8,
};
use crate::network::ip;
use crate::network::probe::tcp;
use nix::sched::{CloneFlags, setns};
use socket2::{SockFilter, Socket, Type};
use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Read};
use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::time::{Duration, Instant};
use swarm_facts::balancer::FollowedConnections;
use swarm_facts::link::Outcome;

/// nftables picks a backend at random. With this many connections for each, one is left out by chance once in 3,000 runs.
const CONNECTIONS_PER_BACKEND: usize = 8;
const TIME_FOR_CONNECTIONS: Duration = Duration::from_millis(500);
const CONNECT_TIMEOUT: Duration = Duration::from_millis(300);
const IP_HEADER_LENGTH: u16 = 60;

/// A VIP or a published port to connect to.
pub(super) struct Target<'a> {
    pub(super) service: &'a str,
    /// No other target of the same load balancer may have this port.
    pub(super) addr: SocketAddr,
    pub(super) backends: usize,
}

/// Connects to the targets from the namespace `client`, in which the calling thread then stays.
pub(super) fn follow_connections(
    targets: &[Target<'_>],
    balancer: &Path,
    client: &File,
) -> io::Result<Vec<FollowedConnections>> {
    if !try_enter(balancer).unwrap_or(false) {
        return Ok(Vec::new());
    }
    let captures = targets
        .iter()
        .map(|target| open_capture(target.addr.port()));
    let captures: Vec<Socket> = captures.collect::<io::Result<_>>()?;

    setns(client, CloneFlags::CLONE_NEWNET)?;
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    let series = targets.iter().zip(&captures);
    let series = series.map(|(target, capture)| follow(target, capture));
    Ok(runtime
        .block_on(join_all(series))
        .into_iter()
        .flatten()
        .collect())
}

/// Returns `None` if the connections show nothing: this node could not make them, or was too slow to try each backend.
async fn follow(target: &Target<'_>, capture: &Socket) -> Option<FollowedConnections> {
    let began = Instant::now();
    let mut followed = FollowedConnections {
        service: target.service.to_owned(),
        target: target.addr,
        count: 0,
        last: Outcome::Open,
        passed_to: BTreeSet::new(),
        tasks_in_dns: Vec::new(),
    };

    // One at a time, so that they fit into any backlog. A lost SYN is not repeated, because that would hide a dead backend.
    while followed.is_answered() && followed.count < target.backends * CONNECTIONS_PER_BACKEND {
        if began.elapsed() > TIME_FOR_CONNECTIONS {
            break;
        }
        followed.last = tcp::connect(target.addr, CONNECT_TIMEOUT).await;
        followed.count += 1;
        followed.passed_to.extend(read_destinations(capture));
    }
    // The packets on their way into the load balancer were captured too.
    followed.passed_to.remove(&target.addr.ip());

    let is_cut_short = followed.is_answered() && followed.count < target.backends;
    (!is_cut_short && !followed.last.is_untested()).then_some(followed)
}

fn open_capture(port: u16) -> io::Result<Socket> {
    let socket = bpf::open_packet_socket(Type::DGRAM, &syns_to(port))?;
    socket.set_nonblocking(true)?;
    // What arrived before the filter was attached may be any packet.
    read_destinations(&socket);
    Ok(socket)
}

/// Takes the waiting packets from the socket. The limit ends the loop on a node whose clients connect all the time.
fn read_destinations(mut capture: &Socket) -> Vec<IpAddr> {
    const MAX_PACKETS: usize = 1024;

    let mut packet = [0; IP_HEADER_LENGTH as usize];
    let destinations = std::iter::from_fn(|| {
        let size = capture.read(&mut packet).ok()?;
        Some(ip::parse(&packet[..size]).map(|packet| packet.to))
    });
    let destinations = destinations.take(MAX_PACKETS).flatten();
    destinations.filter(IpAddr::is_ipv4).collect()
}

/// Accepts the SYNs for a port, except those that a bridge floods to all its members.
const fn syns_to(port: u16) -> [SockFilter; 11] {
    const DROP: u8 = 10;
    const IP_PROTOCOL: u32 = 9;
    const TCP_DESTINATION: u32 = 2;
    const TCP_FLAGS: u32 = 13;
    const SYN: u32 = 0x02;

    [
        load_packet_type(),
        jump_if_equal(1, libc::PACKET_OTHERHOST as u32, DROP, 2),
        load_u8(IP_PROTOCOL),
        jump_if_equal(3, libc::IPPROTO_TCP as u32, 4, DROP),
        load_header_length(),
        load_payload_u16(TCP_DESTINATION),
        jump_if_equal(6, port as u32, 7, DROP),
        load_payload_u8(TCP_FLAGS),
        jump_if_any_bit(8, SYN, 9, DROP),
        keep_bytes(IP_HEADER_LENGTH),
        keep_bytes(0),
    ]
}
