//! Netlink attributes of nf_tables, ipset and IPVS messages.

use netlink_packet_core::{NLA_ALIGNTO, NLA_HEADER_SIZE, NlasIterator};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// Masks the two flag bits of an attribute type (`NLA_F_NESTED`, `NLA_F_NET_BYTEORDER`).
const TYPE_MASK: u16 = 0x3fff;

/// The attributes of a message, or of a nested attribute.
#[derive(Clone, Copy)]
pub(crate) struct Attributes<'a>(pub(crate) &'a [u8]);

impl<'a> Attributes<'a> {
    /// All attributes with their types; a truncated one is skipped.
    pub(super) fn all(self) -> impl Iterator<Item = (u16, &'a [u8])> {
        NlasIterator::new(self.0).map_while(Result::ok).map(|nla| {
            let length = nla.value_length();
            let whole: &'a [u8] = nla.into_inner();
            // The header has two bytes for the length, and then two for the type.
            let kind = u16::from_ne_bytes([whole[2], whole[3]]) & TYPE_MASK;
            (kind, &whole[NLA_HEADER_SIZE..NLA_HEADER_SIZE + length])
        })
    }

    pub(crate) fn get(self, number: u16) -> Option<&'a [u8]> {
        self.all()
            .find(|(other, _)| *other == number)
            .map(|(_, value)| value)
    }

    pub(crate) fn nested(self, number: u16) -> Option<Self> {
        self.get(number).map(Attributes)
    }

    /// The items of a nested list. A missing list is empty.
    pub(super) fn list(self, number: u16) -> impl Iterator<Item = Self> {
        Attributes(self.get(number).unwrap_or_default())
            .all()
            .map(|(_, item)| Attributes(item))
    }

    pub(crate) fn text(self, number: u16) -> Option<String> {
        self.get(number).map(decode_text)
    }

    /// A number in network byte order.
    pub(super) fn u32(self, number: u16) -> Option<u32> {
        Some(u32::from_be_bytes(self.get(number)?.try_into().ok()?))
    }

    pub(super) fn u64(self, number: u16) -> Option<u64> {
        Some(u64::from_be_bytes(self.get(number)?.try_into().ok()?))
    }
}

/// Encodes an attribute: its length, its type, its value and padding.
pub(crate) fn encode(number: u16, value: &[u8]) -> Vec<u8> {
    let length = u16::try_from(NLA_HEADER_SIZE + value.len()).unwrap_or(u16::MAX);
    let mut bytes = [length.to_ne_bytes(), number.to_ne_bytes()].concat();
    bytes.extend(value);
    bytes.resize(usize::from(length).next_multiple_of(NLA_ALIGNTO), 0);
    bytes
}

/// Encodes a text attribute, with its terminating zero.
pub(super) fn encode_text(number: u16, text: &str) -> Vec<u8> {
    encode(number, &[text.as_bytes(), &[0]].concat())
}

/// Text up to the terminating zero.
pub(super) fn decode_text(bytes: &[u8]) -> String {
    let end = bytes
        .iter()
        .position(|byte| *byte == 0)
        .unwrap_or(bytes.len());
    String::from_utf8_lossy(&bytes[..end]).into_owned()
}

/// An address of 4 or 16 bytes.
pub(super) fn decode_ip(bytes: &[u8]) -> Option<IpAddr> {
    if let Ok(octets) = <[u8; 4]>::try_from(bytes) {
        return Some(Ipv4Addr::from(octets).into());
    }
    Some(Ipv6Addr::from(<[u8; 16]>::try_from(bytes).ok()?).into())
}
