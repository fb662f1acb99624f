//! Captures the traffic with silent nodes during the second attempt, to see whether the echo leaves and whether anything comes back.
//!
//! Incoming packets are captured before this node's firewall, and outgoing packets after it.

use crate::network::bpf;
use crate::network::ip::{self, IpPacket, u16_at};
use socket2::{SockFilter, Type};
use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr, UdpSocket};
use swarm_facts::overlay::Capture as Counts;

/// The captured length in bytes: enough for an echo inside a VXLAN packet.
const SNAP: u16 = 160;
/// The maximum number of nodes in the filter; a jump of classic BPF skips at most 255 instructions.
const MAX_NODES: usize = 60;
const UDP: u8 = 17;
const ESP: u8 = 50;
/// The UDP, VXLAN and inner Ethernet headers.
const HEADERS: usize = 8 + 8 + 14;

/// The encapsulation of an overlay's packets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Encapsulation {
    Vxlan { port: u16, vni: u32 },
    Esp,
}

/// A packet socket.
pub(super) struct Capture(UdpSocket);

impl Capture {
    /// Starts to capture the packets between this node and these nodes, in the network namespace of this thread.
    pub(super) fn start(nodes: &[Ipv4Addr], encapsulation: Encapsulation) -> io::Result<Self> {
        let socket = bpf::open_packet_socket(Type::DGRAM, &build_filter(nodes, encapsulation))?;
        // `UdpSocket` can receive from any datagram socket.
        let socket = UdpSocket::from(socket);
        socket.set_nonblocking(true)?;
        Ok(Self(socket))
    }

    /// The captured packets by node; `echo` is the identifier of our echoes.
    pub(super) fn counts(
        &self,
        nodes: &[Ipv4Addr],
        encapsulation: Encapsulation,
        echo: u16,
    ) -> BTreeMap<IpAddr, Counts> {
        let mut counts: BTreeMap<IpAddr, Counts> = nodes
            .iter()
            .take(MAX_NODES)
            .map(|node| (IpAddr::V4(*node), Counts::default()))
            .collect();

        let mut packet = vec![0; SNAP.into()];
        while let Ok(size) = self.0.recv(&mut packet) {
            let Some(IpPacket {
                from,
                to,
                protocol,
                payload,
            }) = ip::parse(&packet[..size])
            else {
                continue;
            };
            if !belongs_to(encapsulation, protocol, payload) {
                continue;
            }
            if let Some(captured) = counts.get_mut(&from) {
                captured.received += 1;
                if protocol == UDP && is_reply(payload, echo) {
                    captured.answers += 1;
                }
            } else if let Some(captured) = counts.get_mut(&to) {
                captured.sent += 1;
            }
        }
        counts
    }
}

fn belongs_to(encapsulation: Encapsulation, protocol: u8, payload: &[u8]) -> bool {
    match encapsulation {
        Encapsulation::Esp => protocol == ESP,
        Encapsulation::Vxlan { port, vni } => {
            let destination_port = u16_at(payload, 2);
            protocol == UDP && destination_port == Some(port) && read_vni(payload) == Some(vni)
        }
    }
}

/// The VNI takes three bytes. It follows the UDP header (8 bytes) and the flags of the VXLAN header (4 bytes).
fn read_vni(udp: &[u8]) -> Option<u32> {
    let [high, middle, low] = *udp.get(12..15)? else {
        return None;
    };
    Some(u32::from_be_bytes([0, high, middle, low]))
}

/// Whether a VXLAN packet contains a reply to one of our echoes.
fn is_reply(payload: &[u8], echo: u16) -> bool {
    const ICMP: u8 = 1;
    const ECHO_REPLY: u8 = 0;
    let Some(inner) = payload.get(HEADERS..).and_then(ip::parse) else {
        return false;
    };
    let identifier = u16_at(inner.payload, 4);
    inner.protocol == ICMP && inner.payload.first() == Some(&ECHO_REPLY) && identifier == Some(echo)
}

/// The filter as classic BPF. Offset 0 is the IP header.
fn build_filter(nodes: &[Ipv4Addr], encapsulation: Encapsulation) -> Vec<SockFilter> {
    /// An instruction before the targets of jumps are known.
    enum Step {
        Do(SockFilter),
        /// Any other loaded value rejects the packet.
        RejectUnless(u32),
        /// This loaded value accepts the packet.
        AcceptIf(u32),
    }
    use Step::{AcceptIf, Do, RejectUnless};

    // Require IPv4, whose first byte begins with a 4, and load the protocol (offset 9).
    let mut steps = vec![
        Do(bpf::load_u8(0)),
        Do(bpf::keep_ip_version()),
        RejectUnless(0x40),
        Do(bpf::load_u8(9)),
    ];
    match encapsulation {
        Encapsulation::Esp => steps.push(RejectUnless(ESP.into())),
        Encapsulation::Vxlan { port, .. } => {
            // The destination port is at offset 2 of the UDP header.
            steps.extend([
                RejectUnless(UDP.into()),
                Do(bpf::load_header_length()),
                Do(bpf::load_payload_u16(2)),
                RejectUnless(port.into()),
            ]);
        }
    }

    // Accept a packet whose source (offset 12) or destination (offset 16) is one of the nodes.
    for offset in [12, 16] {
        steps.push(Do(bpf::load_u32(offset)));
        steps.extend(
            nodes
                .iter()
                .take(MAX_NODES)
                .map(|node| AcceptIf(node.to_bits())),
        );
    }

    let reject = steps.len() as u8;
    let accept = reject + 1;
    let placed = steps.into_iter().zip(0..).map(|(step, index)| match step {
        Do(instruction) => instruction,
        RejectUnless(value) => bpf::jump_if_equal(index, value, index + 1, reject),
        AcceptIf(value) => bpf::jump_if_equal(index, value, accept, index + 1),
    });
    placed
        .chain([bpf::keep_bytes(0), bpf::keep_bytes(SNAP)])
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::network::probe::in_new_namespace;

    #[test]
    fn captures_the_packets_of_one_overlay_in_both_directions() {
        let counts = in_new_namespace(&[], || {
            let (node, other) = (Ipv4Addr::new(127, 0, 0, 2), Ipv4Addr::new(127, 0, 0, 3));
            let encapsulation = Encapsulation::Vxlan {
                port: 4789,
                vni: 4097,
            };
            let capture = Capture::start(&[node], encapsulation).unwrap();
            let send = |from: Ipv4Addr, to: Ipv4Addr, port: u16, vni: u8| {
                let socket = UdpSocket::bind((from, 0)).unwrap();
                let _receiver = UdpSocket::bind((to, port)).unwrap();
                let mut packet = vec![8, 0, 0, 0, 0, 16, vni, 0];
                // An echo reply with our identifier, in Ethernet and IP.
                packet.extend([0; 14]);
                packet.extend([
                    0x45, 0, 0, 28, 0, 0, 0, 0, 64, 1, 0, 0, 10, 0, 0, 3, 10, 0, 0, 2,
                ]);
                packet.extend([0, 0, 0, 0, 0x12, 0x34, 0, 1]);
                socket.send_to(&packet, (to, port)).unwrap();
            };
            let own = Ipv4Addr::LOCALHOST;
            send(own, node, 4789, 1);
            send(node, own, 4789, 1);
            send(node, own, 4789, 2);
            send(node, own, 4788, 1);
            send(own, other, 4789, 1);
            capture.counts(&[node], encapsulation, 0x1234)
        });
        let Some(counts) = counts else { return };
        // A packet on the loopback interface is captured twice, outgoing and incoming.
        let captured = &counts[&IpAddr::from([127, 0, 0, 2])];
        assert_eq!(
            (captured.sent, captured.received, captured.answers),
            (2, 2, 2),
            "{counts:?}"
        );
        assert_eq!(counts.len(), 1);
    }
}
