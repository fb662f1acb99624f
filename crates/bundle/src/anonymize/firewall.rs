//! Replaces addresses in nftables rules, where they are raw bytes in registers and in the keys of sets.

use super::addresses::Addresses;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};
use swarm_facts::firewall::{Bytes, Expr, Family, Load, Net, Ruleset, Xt};

/// Replaces the addresses in a serialized ruleset, and removes its comments. Returns `None` if it cannot be parsed.
pub(super) fn anonymize_ruleset(content: &[u8], addresses: &Addresses) -> Option<Vec<u8>> {
    let mut ruleset: Ruleset = serde_json::from_str(str::from_utf8(content).ok()?).ok()?;
    for table in &mut ruleset.tables {
        let mut address_sets = BTreeSet::new();
        // The offsets of the source and destination addresses in an ARP or IPv4 header.
        let address_offsets = if table.family == Family::Arp {
            [14, 24]
        } else {
            [12, 16]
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
    }
    serde_json::to_vec_pretty(&ruleset).ok()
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
    let does_nat = exprs
        .iter()
        .any(|expr| matches!(expr, Expr::Redirect { .. } | Expr::Masquerade { .. }));

    for expr in exprs {
        match expr {
            // NAT takes the new address from a register.
            Expr::Constant { data, .. } if does_nat && data.0.len() == 4 => {
                replace_ipv4(data, addresses, u32::MAX)
            }
            // A load of an IPv4 address or of its first bytes. In IPv6 these offsets fall inside the source address, but that is
            // loaded with more than four bytes.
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
            if let Net {
                addr: IpAddr::V4(addr),
                mask: IpAddr::V4(mask),
            } = net
            {
                let changed = addresses.map_ipv4(*addr).to_bits() & mask.to_bits();
                *net = Net {
                    addr: Ipv4Addr::from_bits(changed).into(),
                    ..*net
                };
            }
        }
        Xt::SourceMac(address) => replace_mac(address, addresses),
        Xt::AddressRange { from, to, .. } => {
            for addr in [&mut *from, &mut *to] {
                if let IpAddr::V4(ipv4) = addr {
                    *addr = addresses.map_ipv4(*ipv4).into();
                }
            }
            if from > to {
                std::mem::swap(from, to);
            }
        }
        _ => {}
    }
}

fn replace_mac(data: &mut Bytes, addresses: &Addresses) {
    if let Ok(bytes) = <[u8; 6]>::try_from(data.0.as_slice()) {
        data.0 = addresses.map_mac(bytes).to_vec();
    }
}

/// Replaces the address at the start of `data`, which may be only its first bytes, or a key with further fields.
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
}
