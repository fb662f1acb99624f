//! Replaces addresses in nftables rules, where they are raw bytes in registers and in the keys of sets, and in ipsets.

use super::addresses::Addresses;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use swarm_facts::firewall::{Bytes, Expr, Family, Load, Reach, Ruleset, Table, Xt};

/// The offsets of the source and the destination address in an IPv4 header.
const IPV4_ADDRESS_OFFSETS: [u32; 2] = [12, 16];
/// The offsets of the sender's and the target's IPv4 address in an ARP packet.
const ARP_ADDRESS_OFFSETS: [u32; 2] = [14, 24];

/// Replaces the addresses in a serialized ruleset, and removes its comments. Returns `None` if it cannot be parsed.
pub(super) fn anonymize_ruleset(content: &[u8], addresses: &Addresses) -> Option<Vec<u8>> {
    let mut ruleset: Ruleset = serde_json::from_str(str::from_utf8(content).ok()?).ok()?;
    for table in &mut ruleset.tables {
        let mut address_sets = BTreeSet::new();
        let address_offsets = if table.family == Family::Arp {
            ARP_ADDRESS_OFFSETS
        } else {
            IPV4_ADDRESS_OFFSETS
        };
        for rule in table.chains.iter_mut().flat_map(|chain| &mut chain.rules) {
            // A comment is free text, so it may have names that no pseudonym covers.
            rule.comment = None;
            anonymize_rule(
                &mut rule.exprs,
                address_offsets,
                addresses,
                &mut address_sets,
            );
        }

        for set in table
            .sets
            .iter_mut()
            .filter(|set| address_sets.contains(&set.name))
        {
            for element in &mut set.elements {
                for key in [&mut element.key, &mut element.last].into_iter().flatten() {
                    replace_ipv4(key, addresses, u32::MAX);
                }
            }
        }
        let may_see_ipv6 = !matches!(table.family, Family::Ip | Family::Arp);
        if may_see_ipv6 {
            anonymize_ipv6_in_table(table, addresses);
        }
    }

    for member in ruleset.ipsets.iter_mut().flat_map(|set| &mut set.members) {
        for reach in &mut member.reach {
            if let Reach::Addrs(first, last) = reach {
                replace_range(first, last, addresses);
            }
        }
    }
    serde_json::to_vec_pretty(&ruleset).ok()
}

fn anonymize_ipv6_in_table(table: &mut Table, addresses: &Addresses) {
    let mut address_sets = BTreeSet::new();
    for rule in table.chains.iter_mut().flat_map(|chain| &mut chain.rules) {
        anonymize_ipv6_in_rule(&mut rule.exprs, addresses, &mut address_sets);
    }

    let sets = table
        .sets
        .iter_mut()
        .filter(|set| address_sets.contains(&set.name));
    for element in sets.flat_map(|set| &mut set.elements) {
        for key in [&mut element.key, &mut element.last].into_iter().flatten() {
            replace_ipv6(key, addresses, u128::MAX);
        }
    }
}

/// Like [`anonymize_rule`], for the registers that hold an IPv6 address.
fn anonymize_ipv6_in_rule(
    exprs: &mut [Expr],
    addresses: &Addresses,
    address_sets: &mut BTreeSet<String>,
) {
    // The registers that hold an IPv6 address, each with the netmask that was applied to it.
    let mut registers: BTreeMap<u32, u128> = BTreeMap::new();
    let does_nat = does_nat(exprs);

    for expr in exprs {
        match expr {
            // NAT takes the new address from a register.
            Expr::Constant { data, .. } if does_nat && data.0.len() == 16 => {
                replace_ipv6(data, addresses, u128::MAX)
            }
            // A load of the source or destination address (offset 8 or 24 of the IPv6 header), or of its first bytes. Loads of
            // one or two bytes are skipped, because a pseudonym keeps those.
            Expr::Load {
                what:
                    Load::Network {
                        offset: 8 | 24,
                        length: 3..=16,
                    },
                to,
            } => {
                registers.insert(*to, u128::MAX);
            }
            Expr::Load { to, .. } | Expr::Constant { to, .. } => {
                registers.remove(to);
            }
            Expr::Bitwise { from, to, mask, .. } if registers.contains_key(from) => {
                registers.insert(*to, leading_u128(mask));
            }
            Expr::Bitwise { to, .. } => {
                registers.remove(to);
            }
            Expr::Compare { reg, data, .. } => {
                if let Some(mask) = registers.get(reg) {
                    replace_ipv6(data, addresses, *mask);
                }
            }
            Expr::Range { reg, from, to, .. } if registers.contains_key(reg) => {
                replace_ipv6(from, addresses, u128::MAX);
                replace_ipv6(to, addresses, u128::MAX);
                // Pseudonyms do not keep the order of addresses.
                if from.0 > to.0 {
                    std::mem::swap(from, to);
                }
            }
            Expr::Lookup { set, reg, .. } if registers.contains_key(reg) => {
                address_sets.insert(set.clone());
            }
            _ => {}
        }
    }
}

fn does_nat(exprs: &[Expr]) -> bool {
    exprs
        .iter()
        .any(|expr| matches!(expr, Expr::Redirect { .. } | Expr::Masquerade { .. }))
}

/// Tracks which registers hold an address, and replaces the constants that they are compared with.
///
/// Adds the names of the sets in which an address is looked up to `address_sets`.
fn anonymize_rule(
    exprs: &mut [Expr],
    address_offsets: [u32; 2],
    addresses: &Addresses,
    address_sets: &mut BTreeSet<String>,
) {
    // The registers that hold an IPv4 address, each with the netmask that was applied to it.
    let mut ip_registers: BTreeMap<u32, u32> = BTreeMap::new();
    let mut mac_registers: BTreeSet<u32> = BTreeSet::new();
    let does_nat = does_nat(exprs);

    for expr in exprs {
        match expr {
            // NAT takes the new address from a register.
            Expr::Constant { data, .. } if does_nat && data.0.len() == 4 => {
                replace_ipv4(data, addresses, u32::MAX)
            }
            // A load of an IPv4 address or of its first bytes. The limit of four bytes excludes IPv6, whose source address
            // covers the same offsets but is loaded with more bytes.
            Expr::Load {
                what:
                    Load::Network {
                        offset,
                        length: 1..=4,
                    },
                to,
            } if address_offsets.contains(offset) => {
                ip_registers.insert(*to, u32::MAX);
            }
            Expr::Load {
                what: Load::SourceMac,
                to,
            } => {
                ip_registers.remove(to);
                mac_registers.insert(*to);
            }
            // Anything else that is written to a register replaces the address in it.
            Expr::Load { to, .. } | Expr::Constant { to, .. } => {
                ip_registers.remove(to);
                mac_registers.remove(to);
            }
            Expr::Bitwise { from, to, mask, .. } => {
                if ip_registers.contains_key(from) {
                    ip_registers.insert(*to, leading_u32(mask));
                } else {
                    ip_registers.remove(to);
                }
            }
            Expr::Compare { reg, data, .. } if mac_registers.contains(reg) => {
                replace_mac(data, addresses)
            }
            Expr::Compare { reg, data, .. } => {
                if let Some(mask) = ip_registers.get(reg) {
                    replace_ipv4(data, addresses, *mask);
                }
            }
            Expr::Range { reg, from, to, .. } if ip_registers.contains_key(reg) => {
                replace_ipv4(from, addresses, u32::MAX);
                replace_ipv4(to, addresses, u32::MAX);
                // Pseudonyms do not keep the order of addresses.
                if from.0 > to.0 {
                    std::mem::swap(from, to);
                }
            }
            Expr::Lookup { set, reg, .. } if ip_registers.contains_key(reg) => {
                address_sets.insert(set.clone());
            }
            Expr::Match { ask, .. } => anonymize_match(ask, addresses),
            _ => {}
        }
    }
}

fn anonymize_match(ask: &mut Xt, addresses: &Addresses) {
    match ask {
        Xt::Source(net) | Xt::Destination(net) => {
            net.addr = with_bits(
                net.addr,
                mapped_bits(net.addr, addresses) & bits_of(net.mask),
            );
        }
        Xt::SourceMac(address) => replace_mac(address, addresses),
        Xt::AddressRange { from, to, .. } => replace_range(from, to, addresses),
        _ => {}
    }
}

/// A range that is a whole subnet stays a subnet of the same size.
fn replace_range(first: &mut IpAddr, last: &mut IpAddr, addresses: &Addresses) {
    // The ends of a subnet differ only in their lowest bits, which are all 0 in the first address and all 1 in the last.
    let host_bits = bits_of(*first) ^ bits_of(*last);
    let is_subnet =
        host_bits.trailing_ones() == host_bits.count_ones() && bits_of(*first) & host_bits == 0;
    let from = mapped_bits(*first, addresses);
    let to = mapped_bits(*last, addresses);

    let (from, to) = if is_subnet {
        (from & !host_bits, from | host_bits)
    } else {
        (from.min(to), from.max(to))
    };
    *first = with_bits(*first, from);
    *last = with_bits(*last, to);
}

fn mapped_bits(addr: IpAddr, addresses: &Addresses) -> u128 {
    match addr {
        IpAddr::V4(addr) => addresses.map_ipv4(addr).to_bits().into(),
        IpAddr::V6(addr) => addresses.map_ipv6(addr).to_bits(),
    }
}

fn bits_of(addr: IpAddr) -> u128 {
    match addr {
        IpAddr::V4(addr) => addr.to_bits().into(),
        IpAddr::V6(addr) => addr.to_bits(),
    }
}

/// The address with these bits, in the family of `addr`.
fn with_bits(addr: IpAddr, bits: u128) -> IpAddr {
    match addr {
        IpAddr::V4(_) => Ipv4Addr::from_bits(u32::try_from(bits).unwrap_or(u32::MAX)).into(),
        IpAddr::V6(_) => Ipv6Addr::from_bits(bits).into(),
    }
}

fn replace_mac(data: &mut Bytes, addresses: &Addresses) {
    if let Ok(bytes) = <[u8; 6]>::try_from(data.0.as_slice()) {
        data.0 = addresses.map_mac(bytes).to_vec();
    }
}

/// Replaces the address at the start of `data` with its pseudonym, masked with `mask`. `data` may be shorter than an
/// address if a rule compares only a prefix, or longer if it is a set key with further fields.
fn replace_ipv4(data: &mut Bytes, addresses: &Addresses, mask: u32) {
    let addr = Ipv4Addr::from_bits(leading_u32(data));
    let changed = addresses.map_ipv4(addr).to_bits() & mask;

    let length = data.0.len().min(4);
    data.0[..length].copy_from_slice(&changed.to_be_bytes()[..length]);
}

/// Reads the first four bytes, padded with zeros if there are fewer.
fn leading_u32(data: &Bytes) -> u32 {
    let mut padded = [0; 4];
    let length = data.0.len().min(4);
    padded[..length].copy_from_slice(&data.0[..length]);
    u32::from_be_bytes(padded)
}

/// Like [`replace_ipv4`], for an IPv6 address.
fn replace_ipv6(data: &mut Bytes, addresses: &Addresses, mask: u128) {
    let addr = Ipv6Addr::from_bits(leading_u128(data));
    let changed = addresses.map_ipv6(addr).to_bits() & mask;

    let length = data.0.len().min(16);
    data.0[..length].copy_from_slice(&changed.to_be_bytes()[..length]);
}

fn leading_u128(data: &Bytes) -> u128 {
    let mut padded = [0; 16];
    let length = data.0.len().min(16);
    padded[..length].copy_from_slice(&data.0[..length]);
    u128::from_be_bytes(padded)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_address_of_a_dnat_rule_is_replaced() {
        let (addr, mut addresses) = (Ipv4Addr::new(10, 20, 7, 9), Addresses::default());
        addresses.add_subnet(addr.into(), 16);
        let constant = |addr: Ipv4Addr| Expr::Constant {
            to: 1,
            data: Bytes(addr.octets().to_vec()),
        };
        let mut exprs = [
            constant(addr),
            Expr::Redirect {
                name: "dnat".into(),
            },
        ];
        anonymize_rule(&mut exprs, [12, 16], &addresses, &mut BTreeSet::new());
        assert_ne!(exprs[0], constant(addr));
        assert_eq!(exprs[0], constant(addresses.map_ipv4(addr)));
    }

    #[test]
    fn the_comment_of_a_rule_is_removed() {
        let ruleset = br#"{"tables": [{"family": "ip", "name": "filter", "chains": [
            {"name": "INPUT", "rules": [{"comment": "from ledger", "exprs": []}]}]}]}"#;
        let anonymized = anonymize_ruleset(ruleset, &Addresses::default()).unwrap();
        assert!(!String::from_utf8(anonymized).unwrap().contains("ledger"));
    }

    #[test]
    fn a_subnet_in_an_ipset_is_replaced_by_a_subnet() {
        let ruleset = br#"{"tables": [], "ipsets": [{"index": 0, "name": "peers", "parts": [],
            "members": [{"reach": [{"addrs": ["2001:db8:1:2::", "2001:db8:1:2::ff"]}]}]}]}"#;
        let addresses = Addresses::default();
        let anonymized = anonymize_ruleset(ruleset, &addresses).unwrap();
        let anonymized: Ruleset = serde_json::from_slice(&anonymized).unwrap();
        let first = addresses.map_ipv6("2001:db8:1:2::".parse().unwrap());
        let last = Ipv6Addr::from_bits(first.to_bits() | 0xff);
        assert_eq!(
            anonymized.ipsets[0].members[0].reach,
            [Reach::Addrs(first.into(), last.into())]
        );
    }

    #[test]
    fn the_ipv6_address_of_a_dnat_rule_is_replaced() {
        let addresses = Addresses::default();
        let addr = "2001:db8:1:2::9".parse().unwrap();
        let constant = |addr: Ipv6Addr| Expr::Constant {
            to: 1,
            data: Bytes(addr.octets().to_vec()),
        };
        let mut exprs = [
            constant(addr),
            Expr::Redirect {
                name: "dnat".into(),
            },
        ];
        anonymize_ipv6_in_rule(&mut exprs, &addresses, &mut BTreeSet::new());
        assert_eq!(exprs[0], constant(addresses.map_ipv6(addr)));
    }
}
