//! Replaces IP and MAC addresses with pseudonyms.
//!
//! Addresses that share a prefix still share one afterwards, and the host bits within a known subnet are kept. So an address
//! stays in its subnet, a network address stays a network address, and overlapping subnets still overlap.

use super::address_scanner::{Token, find_addresses};
use ipnet::Ipv4Net;
use std::collections::BTreeSet;
use std::hash::{BuildHasher, RandomState};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use swarm_facts::Snapshot;
use swarm_facts::bundle::Bundle;

/// A network with a shorter prefix is an address pool, whose subnets are treated separately.
const MIN_SUBNET_PREFIX: u8 = 12;
/// A /31 or /32 has no network address of its own, and names single hosts rather than a subnet.
const MAX_SUBNET_PREFIX: u8 = 30;
/// The first two bytes of a MAC address that Docker derives from an IPv4 address.
const DOCKER_MAC_PREFIX: [u8; 2] = [0x02, 0x42];
/// The bit of a MAC address's first byte that EUI-64 flips.
const EUI64_FLIPPED_BIT: u8 = 0x02;

#[derive(Default)]
pub(super) struct Addresses {
    /// The key of the hash that picks the pseudonyms. It is random, and never stored.
    key: RandomState,
    /// The prefix length and the network address of each known subnet.
    subnets: BTreeSet<(u8, u32)>,
}

impl Addresses {
    pub(super) fn learn(&mut self, bundle: &Bundle, snapshot: &Snapshot) {
        for host in &snapshot.hosts {
            for interface in host.interfaces.items() {
                for address in &interface.addresses {
                    self.add_subnet(address.addr, address.prefix);
                }
            }
            for route in host.routes.items() {
                self.add_subnet(route.network, route.prefix);
            }
        }

        for content in bundle.artifacts.values() {
            let text = String::from_utf8_lossy(content);
            for token in find_addresses(&text) {
                if let Token::Ipv4 {
                    addr,
                    prefix: Some(prefix),
                    ..
                } = token
                {
                    self.add_subnet(addr.into(), prefix);
                }
            }
        }
    }

    pub(super) fn add_subnet(&mut self, addr: IpAddr, prefix: u8) {
        if let IpAddr::V4(addr) = addr
            && (MIN_SUBNET_PREFIX..=MAX_SUBNET_PREFIX).contains(&prefix)
        {
            self.subnets.insert((prefix, addr.to_bits() & mask(prefix)));
        }
    }

    /// Replaces every address in a text.
    pub(super) fn replace_in(&self, text: &str) -> String {
        let mut replaced = String::new();
        let mut copied = 0;
        for token in find_addresses(text) {
            let (range, word) = match token {
                Token::Ipv4 {
                    range,
                    addr,
                    prefix,
                } => (range, self.map_cidr(addr, prefix).to_string()),
                Token::Ipv6 { range, addr } => (range, self.map_ipv6(addr).to_string()),
                Token::Mac { range, bytes } => {
                    let bytes = self.map_mac(bytes).map(|byte| format!("{byte:02x}"));
                    (range, bytes.join(":"))
                }
            };
            replaced.push_str(&text[copied..range.start]);
            replaced.push_str(&word);
            copied = range.end;
        }
        replaced.push_str(&text[copied..]);
        replaced
    }

    /// Like [`Self::map_ipv4`], but a network address such as `10.0.0.0/8` keeps its host bits at zero.
    fn map_cidr(&self, addr: Ipv4Addr, prefix: Option<u8>) -> Ipv4Addr {
        let mapped = self.map_ipv4(addr);
        match prefix.map(mask) {
            Some(netmask) if addr.to_bits() & !netmask == 0 => {
                Ipv4Addr::from_bits(mapped.to_bits() & netmask)
            }
            _ => mapped,
        }
    }

    /// Flips each bit or not by a hash of the bits before it, so addresses with a common prefix get pseudonyms with a common
    /// prefix. The host bits of a known subnet are kept.
    pub(super) fn map_ipv4(&self, addr: Ipv4Addr) -> Ipv4Addr {
        let bits = addr.to_bits();
        let kept_bits = match addr.octets() {
            // Unspecified, loopback, multicast and link-local addresses and netmasks identify no one.
            [0 | 127 | 224..=255, ..] | [169, 254, ..] => return addr,
            // An address stays in 172.16.0.0/12, 192.168.0.0/16 or 100.64.0.0/10.
            [172, 16..=31, ..] => 12,
            [192, 168, ..] => 16,
            [100, 64..=127, ..] => 10,
            // Any other address keeps its first byte, which also keeps it in 10.0.0.0/8.
            _ => 8,
        };

        let mut changed = bits;
        for bit in kept_bits..32_u8 {
            let prefix = (bit, bits & mask(bit));
            // If the bits so far are a known subnet, the remaining ones are its host bits.
            if self.subnets.contains(&prefix) {
                break;
            }
            if self.key.hash_one(prefix) & 1 == 1 {
                changed ^= 1 << (31 - bit);
            }
        }
        Ipv4Addr::from_bits(changed)
    }

    /// Changes the second to the fourth group, and the MAC address inside an EUI-64 interface ID.
    pub(super) fn map_ipv6(&self, addr: Ipv6Addr) -> Ipv6Addr {
        if addr.is_loopback() || addr.is_unspecified() || addr.is_multicast() {
            return addr;
        }
        if let Some(inner) = addr.to_ipv4_mapped() {
            return self.map_ipv4(inner).to_ipv6_mapped();
        }

        let mut octets = addr.octets();
        let is_link_or_site_local = octets[0] == 0xfe;
        if !is_link_or_site_local {
            for bit in 16..64_u32 {
                let prefix = addr.to_bits() & !(u128::MAX >> bit);
                // Groups of zeros are kept, because they mostly show only the shape of the addressing plan.
                let group = addr.segments()[(bit / 16) as usize];
                if group != 0 && self.key.hash_one((bit, prefix)) & 1 == 1 {
                    octets[(bit / 8) as usize] ^= 0x80 >> (bit % 8);
                }
            }
        }

        // EUI-64 puts ff:fe in the middle of a MAC address, and flips one bit of its first byte.
        // The MAC address `12:32:f9:ef:3b:e2` becomes the last eight bytes `1032:f9ff:feef:3be2`.
        if octets[11..13] == [0xff, 0xfe] {
            let mac = self.map_mac([
                octets[8] ^ EUI64_FLIPPED_BIT,
                octets[9],
                octets[10],
                octets[13],
                octets[14],
                octets[15],
            ]);
            octets[8..11].copy_from_slice(&[mac[0] ^ EUI64_FLIPPED_BIT, mac[1], mac[2]]);
            octets[13..16].copy_from_slice(&mac[3..6]);
        }
        octets.into()
    }

    /// Docker derives a container's MAC address from its IP address, so the two change together. Others keep their vendor prefix.
    pub(super) fn map_mac(&self, bytes: [u8; 6]) -> [u8; 6] {
        let [a, b, c, d, e, f] = bytes;
        match bytes {
            [0, 0, 0, 0, 0, 0] | [255, 255, 255, 255, 255, 255] => bytes,
            _ if [a, b] == DOCKER_MAC_PREFIX => {
                let [c, d, e, f] = self.map_ipv4(Ipv4Addr::new(c, d, e, f)).octets();
                [a, b, c, d, e, f]
            }
            _ => {
                let [x, y, z, ..] = self.key.hash_one((a, b, c, d, e, f)).to_be_bytes();
                [a, b, c, x, y, z]
            }
        }
    }
}

/// The network mask of a prefix length.
pub(super) fn mask(prefix: u8) -> u32 {
    Ipv4Net::new(Ipv4Addr::UNSPECIFIED, prefix)
        .map_or(u32::MAX, |network| network.netmask().to_bits())
}

#[cfg(test)]
mod tests {
    use super::Addresses;

    fn known(subnets: &[&str]) -> Addresses {
        let mut addresses = Addresses::default();
        for subnet in subnets {
            let subnet: swarm_facts::host::Address = subnet.parse().unwrap();
            addresses.add_subnet(subnet.addr, subnet.prefix);
        }
        addresses
    }

    #[test]
    fn a_subnet_keeps_its_shape() {
        let addresses = known(&["192.0.2.0/24", "10.20.0.0/16"]);
        let replaced = |text: &str| addresses.replace_in(text);
        let (one, other, net) = (
            replaced("192.0.2.1"),
            replaced("192.0.2.77"),
            replaced("192.0.2.0/24"),
        );
        assert!(one.ends_with(".1") && other.ends_with(".77") && net.ends_with(".0/24"));
        let front = |text: &str| text.rsplit_once('.').unwrap().0.to_owned();
        assert_eq!((front(&one), front(&one)), (front(&other), front(&net)));
        assert!(replaced("10.20.7.9").ends_with(".7.9"));
        assert_eq!(replaced("10.0.0.0/8"), "10.0.0.0/8");
        assert_eq!(
            replaced("0.0.0.0/0 127.0.0.1 169.254.1.1 255.255.255.0"),
            "0.0.0.0/0 127.0.0.1 169.254.1.1 255.255.255.0"
        );
    }

    #[test]
    fn only_addresses_change() {
        let addresses = known(&["192.0.2.0/24"]);
        for text in [
            "20.10.24",
            "6.1.0-18-amd64",
            "at 04:05:06.123",
            "2026-11-23T04:05:06Z",
            "1.2.3.4.5",
            "v1.2.3.4x",
            "a1.2.3.4",
            "sha256:0123456789abcdef",
            "::1",
            "fd",
            "",
            "::",
            "level=info msg=\"x\"",
        ] {
            assert_eq!(addresses.replace_in(text), text);
        }
        let one = addresses.replace_in("192.0.2.1");
        for (text, expected) in [
            (
                "dial tcp 192.0.2.1:2377: refused",
                format!("dial tcp {one}:2377: refused"),
            ),
            ("[192.0.2.1]", format!("[{one}]")),
            ("to 192.0.2.1.", format!("to {one}.")),
            (
                "AdvertiseAddr:192.0.2.1 x",
                format!("AdvertiseAddr:{one} x"),
            ),
            ("192.0.2.1,192.0.2.1", format!("{one},{one}")),
            ("\"192.0.2.1/24\"", format!("\"{one}/24\"")),
        ] {
            assert_eq!(addresses.replace_in(text), expected);
        }
    }

    #[test]
    fn a_mac_goes_with_its_address() {
        let addresses = known(&[]);
        let container = addresses.replace_in("10.0.1.5");
        let octets: Vec<String> = container
            .split('.')
            .map(|it| format!("{:02x}", it.parse::<u8>().unwrap()))
            .collect();
        assert_eq!(
            addresses.replace_in("02:42:0a:00:01:05"),
            format!("02:42:{}", octets.join(":"))
        );
        let mac = addresses.replace_in("12:32:f9:ef:3b:e2");
        assert!(mac.starts_with("12:32:f9:") && mac.len() == 17);
        assert!(
            addresses
                .replace_in("fe80::1032:f9ff:feef:3be2")
                .starts_with("fe80::1032:f9ff:fe")
        );
        assert_ne!(
            addresses.replace_in("2001:db8:1234:5678::1"),
            "2001:db8:1234:5678::1"
        );
    }
}
