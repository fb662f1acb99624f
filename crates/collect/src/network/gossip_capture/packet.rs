//! Classifies a packet, starting at its IP header.

use crate::network::ip::{self, IpPacket, u16_at};
use std::net::IpAddr;
use swarm_facts::swarm::GOSSIP_PORT;

/// IP protocol numbers.
pub(super) const ICMP: u8 = 1;
pub(super) const UDP: u8 = 17;
pub(super) const ESP: u8 = 50;
pub(super) const ICMP_V6: u8 = 58;
/// The types of ICMP destination unreachable messages.
pub(super) const UNREACHABLE: u8 = 3;
pub(super) const UNREACHABLE_V6: u8 = 1;

/// A packet between this node and another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Packet {
    pub(super) from: IpAddr,
    pub(super) to: IpAddr,
    pub(super) content: Content,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Content {
    /// A gossip packet of this length in bytes.
    Gossip(u16),
    Esp,
    /// An ICMP error about a gossip packet. [`Packet::from`] is then the host that the gossip was sent to, even if a router sent
    /// the error.
    Refused,
}

/// Returns `None` for a packet that is neither gossip, ESP nor an error about gossip.
pub(super) fn classify(packet: &[u8]) -> Option<Packet> {
    let IpPacket {
        from,
        to,
        protocol,
        payload,
    } = ip::parse(packet)?;
    let content = match protocol {
        UDP => Content::Gossip(gossip_length(payload)?),
        ESP => Content::Esp,
        ICMP if *payload.first()? == UNREACHABLE => return parse_refusal(payload),
        ICMP_V6 if *payload.first()? == UNREACHABLE_V6 => return parse_refusal(payload),
        _ => return None,
    };
    Some(Packet { from, to, content })
}

/// After its header of 8 bytes, an ICMP error quotes the packet that was refused.
fn parse_refusal(icmp: &[u8]) -> Option<Packet> {
    let quoted = ip::parse(icmp.get(8..)?)?;
    let destination_port = u16_at(quoted.payload, 2)?;
    if quoted.protocol != UDP || destination_port != GOSSIP_PORT {
        return None;
    }
    Some(Packet {
        from: quoted.to,
        to: quoted.from,
        content: Content::Refused,
    })
}

/// Returns the payload length of a UDP datagram from or to the gossip port.
fn gossip_length(datagram: &[u8]) -> Option<u16> {
    const UDP_HEADER_BYTES: u16 = 8;
    let ports = [u16_at(datagram, 0)?, u16_at(datagram, 2)?];
    if !ports.contains(&GOSSIP_PORT) {
        return None;
    }
    let length_with_header = u16_at(datagram, 4)?;
    length_with_header.checked_sub(UDP_HEADER_BYTES)
}
