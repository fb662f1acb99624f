//! Parses packets from raw sockets and packet sockets, starting at the IP header.

use std::net::IpAddr;

pub(crate) struct IpPacket<'a> {
    pub(crate) from: IpAddr,
    pub(crate) to: IpAddr,
    pub(crate) protocol: u8,
    pub(crate) payload: &'a [u8],
}

/// Parses an IPv4 header (RFC 791) or the fixed IPv6 header (RFC 8200). Returns `None` if it is truncated.
pub(crate) fn parse(packet: &[u8]) -> Option<IpPacket<'_>> {
    let version = packet.first()? >> 4;
    match version {
        4 => {
            // The lower half of the first byte is the length of the header in words of four bytes.
            let header_length = usize::from(packet.first()? & 0x0f) * 4;
            Some(IpPacket {
                from: bytes_at::<4>(packet, 12)?.into(),
                to: bytes_at::<4>(packet, 16)?.into(),
                protocol: *packet.get(9)?,
                payload: packet.get(header_length..)?,
            })
        }
        6 => Some(IpPacket {
            from: bytes_at::<16>(packet, 8)?.into(),
            to: bytes_at::<16>(packet, 24)?.into(),
            protocol: *packet.get(6)?,
            payload: packet.get(40..)?,
        }),
        _ => None,
    }
}

/// Reads a number in network byte order.
pub(crate) fn u16_at(bytes: &[u8], offset: usize) -> Option<u16> {
    bytes_at(bytes, offset).map(u16::from_be_bytes)
}

fn bytes_at<const N: usize>(bytes: &[u8], offset: usize) -> Option<[u8; N]> {
    bytes.get(offset..)?.first_chunk().copied()
}

/// The checksum of ICMP, for a packet with an even length.
pub(crate) fn internet_checksum(packet: &[u8]) -> u16 {
    let words = packet
        .chunks(2)
        .filter_map(|pair| u16_at(pair, 0))
        .map(u32::from);
    let sum: u32 = words.sum();
    // The carries are added back in twice, because the first addition can carry again (RFC 1071).
    let folded = (sum & 0xffff) + (sum >> 16);
    !u16::try_from((folded & 0xffff) + (folded >> 16)).unwrap_or_default()
}
