//! Parses packets from raw sockets and packet sockets, starting at the IP header.

use pnet_packet::ipv4::Ipv4Packet;
use pnet_packet::ipv6::Ipv6Packet;
use std::net::IpAddr;

pub(crate) struct IpPacket<'a> {
    pub(crate) from: IpAddr,
    pub(crate) to: IpAddr,
    pub(crate) protocol: u8,
    pub(crate) payload: &'a [u8],
}

/// Parses an IPv4 header (RFC 791) or the fixed IPv6 header (RFC 8200). Returns `None` if it is truncated.
pub(crate) fn parse(packet: &[u8]) -> Option<IpPacket<'_>> {
    match packet.first()? >> 4 {
        4 => {
            let header = Ipv4Packet::new(packet)?;
            Some(IpPacket {
                from: header.get_source().into(),
                to: header.get_destination().into(),
                protocol: header.get_next_level_protocol().0,
                // The length is in words of four bytes.
                payload: packet.get(usize::from(header.get_header_length()) * 4..)?,
            })
        }
        6 => {
            let header = Ipv6Packet::new(packet)?;
            Some(IpPacket {
                from: header.get_source().into(),
                to: header.get_destination().into(),
                protocol: header.get_next_header().0,
                payload: packet.get(Ipv6Packet::minimum_packet_size()..)?,
            })
        }
        _ => None,
    }
}

/// Reads a number in network byte order.
pub(crate) fn u16_at(bytes: &[u8], offset: usize) -> Option<u16> {
    Some(u16::from_be_bytes(*bytes.get(offset..)?.first_chunk()?))
}

/// The checksum of an ICMP packet, whose second word is the place for it.
pub(crate) fn internet_checksum(packet: &[u8]) -> u16 {
    pnet_packet::util::checksum(packet, 1)
}
