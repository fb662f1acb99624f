//! Formats addresses, ports, states and verdicts as nft prints them.

use crate::{Bytes, Net, Range16, Verdict, Xt};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// Formats an address, or a network if there is a mask or only the first bytes are given: `[10, 1]` is `10.1.0.0/16`.
/// Up to four bytes are taken for IPv4.
pub(super) fn format_address(bytes: &[u8], mask: Option<&Bytes>) -> String {
    let full_length = if bytes.len() <= 4 { 4 } else { 16 };
    let mut octets = bytes.to_vec();
    octets.resize(full_length, 0);
    let prefix_length: u32 = match mask {
        Some(mask) => mask.0.iter().map(|byte| byte.count_ones()).sum(),
        None => u32::try_from(bytes.len()).unwrap_or(0) * 8,
    };

    let addr = match <[u8; 4]>::try_from(octets.as_slice()) {
        Ok(octets) => IpAddr::V4(Ipv4Addr::from(octets)),
        Err(_) => IpAddr::V6(
            <[u8; 16]>::try_from(octets.as_slice()).map_or(Ipv6Addr::UNSPECIFIED, Ipv6Addr::from),
        ),
    };
    if prefix_length as usize == full_length * 8 {
        addr.to_string()
    } else {
        format!("{addr}/{prefix_length}")
    }
}

pub(super) fn format_mac(bytes: &[u8]) -> String {
    bytes
        .iter()
        .map(|byte| format!("{byte:02x}"))
        .collect::<Vec<_>>()
        .join(":")
}

pub(super) fn little_endian(data: &Bytes) -> u32 {
    data.0
        .iter()
        .take(4)
        .rev()
        .fold(0, |sum, byte| sum << 8 | u32::from(*byte))
}

pub(super) fn state_names(bits: u32) -> Vec<String> {
    const NAMES: [(u32, &str); 7] = [
        (1, "invalid"),
        (2, "established"),
        (4, "related"),
        (8, "new"),
        (64, "untracked"),
        (Xt::SNAT, "snat"),
        (Xt::DNAT, "dnat"),
    ];
    NAMES
        .iter()
        .filter(|(bit, _)| bits & bit != 0)
        .map(|(_, name)| (*name).to_owned())
        .collect()
}

pub(super) fn protocol_name(number: u8) -> String {
    match number {
        1 => "icmp".to_owned(),
        6 => "tcp".to_owned(),
        17 => "udp".to_owned(),
        50 => "esp".to_owned(),
        58 => "ipv6-icmp".to_owned(),
        132 => "sctp".to_owned(),
        other => other.to_string(),
    }
}

impl Range16 {
    pub(super) fn to_nft(self) -> String {
        if self.0 == self.1 {
            self.0.to_string()
        } else {
            format!("{}-{}", self.0, self.1)
        }
    }
}

impl Net {
    pub(super) fn to_nft(self) -> String {
        match (self.addr, self.mask) {
            (IpAddr::V4(addr), IpAddr::V4(mask)) => {
                format_address(&addr.octets(), Some(&Bytes(mask.octets().to_vec())))
            }
            (IpAddr::V6(addr), IpAddr::V6(mask)) => {
                format_address(&addr.octets(), Some(&Bytes(mask.octets().to_vec())))
            }
            (addr, mask) => format!("{addr}/{mask}"),
        }
    }
}

impl Verdict {
    pub(super) fn to_nft(&self) -> String {
        match self {
            Self::Accept => "accept".to_owned(),
            Self::Drop => "drop".to_owned(),
            Self::Jump(chain) => format!("jump {chain}"),
            Self::Goto(chain) => format!("goto {chain}"),
            Self::Return => "return".to_owned(),
            Self::Continue => "continue".to_owned(),
            Self::Queue => "queue".to_owned(),
        }
    }
}
