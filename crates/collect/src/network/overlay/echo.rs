//! Echoes over an overlay: a small one and one of full size to each node, all at once.
//!
//! The socket sets "don't fragment" and ignores the cached path MTU (`IP_PMTUDISC_PROBE`), so that two runs give the same
//! result.

use super::capture::{Capture, Encapsulation};
use super::tables::Endpoint;
use crate::kernel::netlink;
use crate::network::bpf;
use crate::network::ip::{self, u16_at};
use nix::errno::Errno;
use nix::sched::{CloneFlags, setns};
use nix::sys::socket::sockopt::{RcvBufForce, ReceiveTimestampns};
use nix::sys::socket::{ControlMessageOwned, MsgFlags, recvmsg, setsockopt};
use nix::sys::time::TimeSpec;
use nix::unistd::gettid;
use rustix::net::sockopt::{Ipv4PathMtuDiscovery, set_ip_mtu_discover};
use socket2::{Domain, Protocol, SockRef, Socket, Type};
use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddrV4, UdpSocket};
use std::os::fd::AsRawFd;
use std::thread;
use std::time::{Duration, Instant, UNIX_EPOCH};
use swarm_facts::overlay::{Echo, Peer, SizedEcho};

/// The timeout of each of the two attempts. Both together are shorter than the timeout of a probe on the underlay, so that
/// they do not lengthen a run.
pub(super) const TIMEOUT: Duration = Duration::from_millis(450);
/// The size of the IP and ICMP headers.
const HEADERS: u32 = 28;
/// The size of a small echo: 56 bytes of content, as ping sends.
pub(super) const SMALL: u32 = 56 + HEADERS;
/// Usual MTUs: Ethernet, PPPoE, GRE, Google Cloud, OpenStack, WireGuard, Hetzner vSwitch, the IPv6 minimum. If a full echo is
/// lost, echoes of these sizes find the limit.
const MTUS: [u32; 8] = [1500, 1492, 1476, 1460, 1450, 1420, 1400, 1280];
/// The receive buffer in bytes: the replies of hundreds of nodes at once.
const BUFFER: usize = 4 << 20;

// ICMP types and codes (RFC 792).
const ECHO_REPLY: u8 = 0;
const UNREACHABLE: u8 = 3;
const ECHO_REQUEST: u8 = 8;
const FRAGMENTATION_NEEDED: u8 = 4;

/// One echo request and its result.
pub(super) struct Request {
    /// The index of the node.
    pub(super) node: usize,
    pub(super) to: Ipv4Addr,
    pub(super) size: u32,
    pub(super) echo: Option<Echo>,
}

impl Request {
    pub(super) fn new(node: usize, to: Ipv4Addr, size: u32) -> Self {
        Self {
            node,
            to,
            size,
            echo: None,
        }
    }
}

/// Sends echoes to each node from the network namespace of this thread. The second attempt uses another endpoint of the
/// node, if there is one: the first may belong to a task that ended.
///
/// A silent node also gets an echo on the underlay, and the packets there are captured at the same time. A node gets two packets
/// if it answers, and twelve at most.
pub(super) fn probe(
    nodes: &[Vec<Endpoint>],
    mtu: u32,
    encapsulation: Encapsulation,
    underlay: &mut Underlay,
) -> io::Result<Vec<Peer>> {
    probe_with(
        &mut IcmpSocket::open()?,
        nodes,
        mtu,
        encapsulation,
        underlay,
    )
}

/// The network namespace of the VXLAN packets.
pub(super) struct Underlay {
    socket: IcmpSocket,
    namespace: File,
}

impl Underlay {
    /// The network namespace of this thread.
    pub(super) fn here() -> io::Result<Self> {
        Ok(Self {
            socket: IcmpSocket::open()?,
            namespace: File::open("/proc/thread-self/ns/net")?,
        })
    }

    /// Starts to capture the packets of these nodes; `None` without nodes, or without the privilege.
    ///
    /// A healthy run opens no packet socket: closing one waits for an RCU grace period (`packet_release`), 10 ms or more.
    fn capture(&self, nodes: &[Ipv4Addr], encapsulation: Encapsulation) -> Option<Capture> {
        if nodes.is_empty() {
            return None;
        }
        let open = || {
            setns(&self.namespace, CloneFlags::CLONE_NEWNET).ok()?;
            Capture::start(nodes, encapsulation).ok()
        };
        thread::scope(|scope| {
            thread::Builder::new()
                .spawn_scoped(scope, open)
                .ok()?
                .join()
                .ok()?
        })
    }
}

/// The overhead of the encapsulation in bytes.
fn overhead(encapsulation: Encapsulation) -> u32 {
    match encapsulation {
        Encapsulation::Vxlan { .. } => 50,
        Encapsulation::Esp => 76,
    }
}

fn probe_with(
    socket: &mut IcmpSocket,
    nodes: &[Vec<Endpoint>],
    mtu: u32,
    encapsulation: Encapsulation,
    underlay: &mut Underlay,
) -> io::Result<Vec<Peer>> {
    let mut peers: Vec<Peer> = nodes
        .iter()
        .filter_map(|endpoints| endpoints.first())
        .map(new_peer)
        .collect();
    let mut requests = Vec::new();
    for (node, peer) in peers.iter().enumerate() {
        requests.push(Request::new(node, peer.endpoint, SMALL));
        requests.push(Request::new(node, peer.endpoint, mtu));
    }
    let mut sent = socket.send(&mut requests, 0);
    socket.receive(&mut sent, &mut requests, Instant::now() + TIMEOUT)?;
    count_packets(&requests, &mut peers);
    record_results(&requests, mtu, &mut peers);

    let SecondAttempt {
        mut on_overlay,
        mut on_underlay,
    } = plan_second_attempt(&mut peers, nodes, mtu, encapsulation);
    let silent: Vec<Ipv4Addr> = on_underlay.iter().map(|request| request.to).collect();
    let capture = underlay.capture(&silent, encapsulation);
    let mut sent_on_underlay = underlay.socket.send(&mut on_underlay, 0);
    // On a slow path, replies to the first attempt may arrive during the second, so keep waiting for them too.
    let first_attempt_length = requests.len();
    requests.append(&mut on_overlay);
    sent.extend(socket.send(&mut requests, first_attempt_length));
    socket.receive(&mut sent, &mut requests, Instant::now() + TIMEOUT)?;

    let (first, second) = requests.split_at(first_attempt_length);
    count_packets(second, &mut peers);
    count_packets(&on_underlay, &mut peers);
    record_results(second, mtu, &mut peers);
    record_late(first, mtu, nodes, &mut peers);

    // The underlay's replies had the whole second attempt to arrive, so a short wait is enough.
    underlay.socket.receive(
        &mut sent_on_underlay,
        &mut on_underlay,
        Instant::now() + TIMEOUT / 10,
    )?;
    let counts = capture
        .map(|capture| capture.counts(&silent, encapsulation, socket.identifier))
        .unwrap_or_default();
    for request in on_underlay {
        let peer = &mut peers[request.node];
        // The underlay matters only for a node that stayed silent on the overlay in both attempts.
        if peer.small == Echo::Lost {
            peer.underlay = Some(request.echo.unwrap_or(Echo::Lost));
            peer.capture = counts.get(&peer.node).copied();
        }
    }
    Ok(peers)
}

struct SecondAttempt {
    on_overlay: Vec<Request>,
    on_underlay: Vec<Request>,
}

/// Retries a silent node at its last endpoint and on the underlay. A node that lost only the full echo gets it again, and also the
/// largest echo that would fit each of the usual [`MTUS`].
fn plan_second_attempt(
    peers: &mut [Peer],
    nodes: &[Vec<Endpoint>],
    mtu: u32,
    encapsulation: Encapsulation,
) -> SecondAttempt {
    let mut on_overlay = Vec::new();
    let mut on_underlay = Vec::new();
    for (node, peer) in peers.iter_mut().enumerate() {
        if peer.small == Echo::Lost {
            if let Some(other) = nodes[node].last() {
                switch_endpoint(peer, other);
            }
            on_overlay.push(Request::new(node, peer.endpoint, SMALL));
            on_overlay.push(Request::new(node, peer.endpoint, mtu));
            if let IpAddr::V4(addr) = peer.node {
                on_underlay.push(Request::new(node, addr, SMALL));
            }
        } else if peer.full == Echo::Lost {
            on_overlay.push(Request::new(node, peer.endpoint, mtu));
            for underlay_mtu in MTUS {
                let size = underlay_mtu - overhead(encapsulation);
                if size < mtu {
                    on_overlay.push(Request::new(node, peer.endpoint, size));
                }
            }
        }
    }
    SecondAttempt {
        on_overlay,
        on_underlay,
    }
}

fn new_peer(endpoint: &Endpoint) -> Peer {
    Peer {
        node: endpoint.node,
        endpoint: endpoint.addr,
        mac: netlink::format_mac(&endpoint.mac),
        small: Echo::Lost,
        full: Echo::Lost,
        sizes: Vec::new(),
        underlay: None,
        capture: None,
        packets: Some(0),
        burst: None,
        tcp: None,
    }
}

fn switch_endpoint(peer: &mut Peer, endpoint: &Endpoint) {
    peer.endpoint = endpoint.addr;
    peer.mac = netlink::format_mac(&endpoint.mac);
}

fn count_packets(requests: &[Request], peers: &mut [Peer]) {
    for request in requests {
        *peers[request.node].packets.get_or_insert_default() += 1;
    }
}

fn record_results(requests: &[Request], mtu: u32, peers: &mut [Peer]) {
    for request in requests {
        let peer = &mut peers[request.node];
        let echo = request.echo.clone().unwrap_or(Echo::Lost);
        match request.size {
            SMALL => peer.small = echo,
            size if size == mtu => peer.full = echo,
            size => peer.sizes.push(SizedEcho { size, echo }),
        }
    }
}

/// If the second attempt was lost, a late reply to the first still counts. It came from the node's first endpoint.
fn record_late(requests: &[Request], mtu: u32, nodes: &[Vec<Endpoint>], peers: &mut [Peer]) {
    for request in requests {
        let peer = &mut peers[request.node];
        let Some(echo @ Echo::Answered { .. }) = &request.echo else {
            continue;
        };
        if request.size == SMALL && peer.small == Echo::Lost {
            peer.small = echo.clone();
            if let Some(first) = nodes[request.node].first() {
                switch_endpoint(peer, first);
            }
        } else if request.size == mtu && peer.full == Echo::Lost {
            peer.full = echo.clone();
        }
    }
}

/// A raw ICMP socket.
pub(super) struct IcmpSocket {
    socket: UdpSocket,
    identifier: u16,
    /// The sequence number of the last echo.
    sequence: u16,
}

/// Unanswered echoes by address and sequence number: the index of the request, and the time it was sent.
pub(super) type Sent = BTreeMap<(IpAddr, u16), (usize, Instant)>;

impl IcmpSocket {
    /// A socket in the network namespace of this thread.
    pub(super) fn open() -> io::Result<Self> {
        let socket = Socket::new(Domain::IPV4, Type::RAW, Some(Protocol::ICMPV4))?;
        set_ip_mtu_discover(&socket, Ipv4PathMtuDiscovery::PROBE)?;
        // Without the privilege for a larger buffer, lost replies are covered by the second attempt.
        let _ = setsockopt(&socket, RcvBufForce, &BUFFER);
        setsockopt(&socket, ReceiveTimestampns, &true)?;

        // `UdpSocket` can send and receive on any datagram socket.
        let socket = UdpSocket::from(socket);
        socket.set_write_timeout(Some(TIMEOUT))?;
        let identifier = u16::try_from(gettid().as_raw() & 0xffff).unwrap_or_default();
        Ok(Self {
            socket,
            identifier,
            sequence: 0,
        })
    }

    /// Lets the kernel drop all packets without the identifier of this socket, also ICMP errors. A raw socket gets a copy of
    /// the replies to every other thread, and a buffer that is full of them would look like packet loss.
    pub(super) fn accept_only_own_replies(&self) -> io::Result<()> {
        SockRef::from(&self.socket).attach_filter(&[
            // The identifier is at offset 4 of the ICMP header.
            bpf::load_header_length(),
            bpf::load_payload_u16(4),
            bpf::jump_if_equal(2, self.identifier.into(), 3, 4),
            bpf::keep_bytes(u16::MAX),
            bpf::keep_bytes(0),
        ])
    }

    /// Sends the requests from index `from` on.
    pub(super) fn send(&mut self, requests: &mut [Request], from: usize) -> Sent {
        let mut pending = BTreeMap::new();
        for (index, request) in requests.iter_mut().enumerate().skip(from) {
            self.sequence = self.sequence.wrapping_add(1);
            let packet = build_request(self.identifier, self.sequence, request.size);
            let sent = Instant::now();
            match self
                .socket
                .send_to(&packet, SocketAddrV4::new(request.to, 0))
            {
                Ok(_) => {
                    pending.insert((request.to.into(), self.sequence), (index, sent));
                }
                Err(error) => request.echo = Some(classify_send_error(&error)),
            }
        }
        pending
    }

    /// Returns the next packet's size and arrival time. The time is the kernel's, so that waiting for the CPU does not count as latency.
    fn read(&self, into: &mut [u8], flags: MsgFlags) -> nix::Result<(usize, Instant)> {
        let mut buffers = [io::IoSliceMut::new(into)];
        let mut control = nix::cmsg_space!(TimeSpec);
        let message = recvmsg::<()>(
            self.socket.as_raw_fd(),
            &mut buffers,
            Some(&mut control),
            flags,
        )?;

        let now = Instant::now();
        let arrived = message.cmsgs()?.find_map(|control| match control {
            ControlMessageOwned::ScmTimestampns(timestamp) => {
                let age = UNIX_EPOCH.checked_add(timestamp.into())?.elapsed().ok()?;
                now.checked_sub(age)
            }
            _ => None,
        });
        Ok((message.bytes, arrived.unwrap_or(now)))
    }

    /// Records replies in `requests` until no echo is pending, or until the deadline.
    pub(super) fn receive(
        &self,
        pending: &mut Sent,
        requests: &mut [Request],
        until: Instant,
    ) -> io::Result<()> {
        // The headers are enough, also those that an ICMP error quotes.
        let mut datagram = [0; 256];
        // A thread that got no CPU time before the deadline still reads what has arrived, but a flood must not keep it forever.
        let mut late_reads_left = BUFFER / datagram.len();
        while !pending.is_empty() {
            let left = until.saturating_duration_since(Instant::now());
            let flags = if !left.is_zero() {
                self.socket.set_read_timeout(Some(left))?;
                MsgFlags::empty()
            } else if late_reads_left > 0 {
                late_reads_left -= 1;
                MsgFlags::MSG_DONTWAIT
            } else {
                break;
            };
            let (size, arrived) = match self.read(&mut datagram, flags) {
                Ok(read) => read,
                Err(Errno::EINTR) => continue,
                // The timeout has expired, or nothing is left to read.
                Err(_) => break,
            };

            if let Some(answer) = parse_answer(&datagram[..size], self.identifier)
                && let Some((index, sent)) = pending.remove(&(answer.destination, answer.sequence))
                && let Some(request) = requests.get_mut(index)
            {
                let took_us =
                    u64::try_from(arrived.duration_since(sent).as_micros()).unwrap_or(u64::MAX);
                request.echo = Some(match answer.reply {
                    Reply::Echo => Echo::Answered { took_us },
                    Reply::TooBig { mtu } => Echo::TooBig { mtu },
                    Reply::Error => Echo::Lost,
                });
            }
        }
        Ok(())
    }
}

fn classify_send_error(error: &io::Error) -> Echo {
    match error.raw_os_error() {
        // The kernel does not report the MTU with this error, and 0 means that none was reported.
        Some(libc::EMSGSIZE) => Echo::TooBig { mtu: 0 },
        Some(errno) => Echo::NotSent { errno },
        None => Echo::Lost,
    }
}

/// An echo request (RFC 792) for a packet of this size.
fn build_request(identifier: u16, sequence: u16, size: u32) -> Vec<u8> {
    let content = usize::try_from(size.saturating_sub(HEADERS)).unwrap_or_default();
    let mut packet = vec![ECHO_REQUEST, 0, 0, 0];
    packet.extend(identifier.to_be_bytes());
    packet.extend(sequence.to_be_bytes());

    // The payload is all zeros, so the header alone gives the checksum.
    let checksum = ip::internet_checksum(&packet);
    packet[2..4].copy_from_slice(&checksum.to_be_bytes());
    packet.resize(8 + content, 0);
    packet
}

/// A packet about one of our echoes.
#[derive(Debug, PartialEq, Eq)]
struct Answer {
    /// The destination of the echo.
    destination: IpAddr,
    sequence: u16,
    reply: Reply,
}

#[derive(Debug, PartialEq, Eq)]
enum Reply {
    Echo,
    TooBig { mtu: u32 },
    Error,
}

/// Reads an IP packet with a reply to one of our echoes, or with an ICMP error about it.
fn parse_answer(packet: &[u8], identifier: u16) -> Option<Answer> {
    let ip::IpPacket {
        from: source,
        payload: icmp,
        ..
    } = ip::parse(packet)?;
    match *icmp.first()? {
        ECHO_REPLY => {
            let sequence = own_sequence_number(icmp, identifier)?;
            Some(Answer {
                destination: source,
                sequence,
                reply: Reply::Echo,
            })
        }
        UNREACHABLE => {
            // After its header of 8 bytes, an ICMP error quotes the packet that caused it.
            let quoted = ip::parse(icmp.get(8..)?)?;
            let sequence = own_sequence_number(quoted.payload, identifier)?;
            if quoted.payload.first() != Some(&ECHO_REQUEST) {
                return None;
            }
            let reply = match *icmp.get(1)? {
                // The last two bytes of the header are the MTU of the next hop (RFC 1191).
                FRAGMENTATION_NEEDED => Reply::TooBig {
                    mtu: u16_at(icmp, 6)?.into(),
                },
                _ => Reply::Error,
            };
            Some(Answer {
                destination: quoted.to,
                sequence,
                reply,
            })
        }
        _ => None,
    }
}

/// The sequence number of an echo, if it is ours.
fn own_sequence_number(icmp: &[u8], identifier: u16) -> Option<u16> {
    const IDENTIFIER_OFFSET: usize = 4;
    const SEQUENCE_OFFSET: usize = 6;
    if u16_at(icmp, IDENTIFIER_OFFSET)? != identifier {
        return None;
    }
    u16_at(icmp, SEQUENCE_OFFSET)
}

#[cfg(test)]
mod tests;
