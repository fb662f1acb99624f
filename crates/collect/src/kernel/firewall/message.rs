//! The netlink message that nftables, ipset and conntrack share.

use netlink_packet_core::{NetlinkDeserializable, NetlinkHeader, NetlinkSerializable};

/// The size of `struct nfgenmsg`: the family, a version, and two bytes for the generation.
const HEADER_BYTES: usize = 4;

/// A message of netfilter: `struct nfgenmsg` and attributes.
pub(super) struct Message {
    pub(super) kind: u16,
    pub(super) family: u8,
    /// The lower half of the ruleset generation.
    pub(super) generation: u16,
    pub(super) attributes: Vec<u8>,
}

#[derive(Debug)]
pub(super) struct TooShort;

impl std::fmt::Display for TooShort {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("a message of the packet filter without a header")
    }
}

impl std::error::Error for TooShort {}

impl NetlinkDeserializable for Message {
    type Error = TooShort;

    fn deserialize(header: &NetlinkHeader, payload: &[u8]) -> Result<Self, TooShort> {
        let [family, _, high, low, attributes @ ..] = payload else {
            return Err(TooShort);
        };
        let generation = u16::from_be_bytes([*high, *low]);
        Ok(Self {
            kind: header.message_type,
            family: *family,
            generation,
            attributes: attributes.to_vec(),
        })
    }
}

impl NetlinkSerializable for Message {
    fn message_type(&self) -> u16 {
        self.kind
    }

    fn buffer_len(&self) -> usize {
        HEADER_BYTES + self.attributes.len()
    }

    fn serialize(&self, buffer: &mut [u8]) {
        buffer[..HEADER_BYTES].copy_from_slice(&[self.family, 0, 0, 0]);
        buffer[HEADER_BYTES..].copy_from_slice(&self.attributes);
    }
}
