//! Addresses in firewall rules, where they are bytes in registers and keys of sets.

use super::addresses::Addresses;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};
use swarm_facts::firewall::{Bytes, Expr, Family, Load, Net, Ruleset, Xt};

/// The rules with other addresses; nothing where they cannot be read.
pub(super) fn replaced(content: &[u8], addresses: &Addresses) -> Option<Vec<u8>> {
    let mut ruleset: Ruleset = serde_json::from_str(str::from_utf8(content).ok()?).ok()?;
    for table in &mut ruleset.tables {
        let mut sets = BTreeSet::new();
        // Where IPv4 and ARP packets have the addresses of the sender and the receiver.
        let places = if table.family == Family::Arp {
            [14, 24]
        } else {
            [12, 16]
        };
        for rule in table.chains.iter_mut().flat_map(|chain| &mut chain.rules) {
            rule_replaced(&mut rule.exprs, places, addresses, &mut sets);
        }
        for set in table.sets.iter_mut().filter(|set| sets.contains(&set.name)) {
            for element in &mut set.elements {
                for key in [&mut element.key, &mut element.last].into_iter().flatten() {
                    bytes(key, addresses, u32::MAX);
                }
            }
        }
    }
    serde_json::to_vec_pretty(&ruleset).ok()
}

/// Which registers hold an address, with the bits of it that are left.
fn rule_replaced(
    exprs: &mut [Expr],
    places: [u32; 2],
    addresses: &Addresses,
    sets: &mut BTreeSet<String>,
) {
    let mut held: BTreeMap<u32, u32> = BTreeMap::new();
    let mut macs: BTreeSet<u32> = BTreeSet::new();
    let does_nat = exprs
        .iter()
        .any(|expr| matches!(expr, Expr::Redirect { .. } | Expr::Masquerade { .. }));
    for expr in exprs {
        match expr {
            // NAT takes the new address from a register.
            Expr::Constant { data, .. } if does_nat && data.0.len() == 4 => {
                bytes(data, addresses, u32::MAX)
            }
            // An address, or its first bytes. Of IPv6 the places of IPv4 are parts of its source, which is compared with more
            // than four bytes.
            Expr::Load {
                what:
                    Load::Network {
                        offset,
                        length: 1..=4,
                    },
                to,
            } if places.contains(offset) => {
                held.insert(*to, u32::MAX);
            }
            Expr::Load {
                what: Load::SourceMac,
                to,
            } => {
                held.remove(to);
                macs.insert(*to);
            }
            Expr::Load { to, .. } | Expr::Constant { to, .. } => {
                held.remove(to);
                macs.remove(to);
            }
            Expr::Bitwise { from, to, mask, .. } => {
                let kept = held.get(from).map(|_| number(mask));
                match kept {
                    Some(kept) => drop(held.insert(*to, kept)),
                    None => drop(held.remove(to)),
                }
            }
            Expr::Compare { reg, data, .. } if macs.contains(reg) => mac(data, addresses),
            Expr::Compare { reg, data, .. } => {
                if let Some(mask) = held.get(reg) {
                    bytes(data, addresses, *mask);
                }
            }
            Expr::Range { reg, from, to, .. } if held.contains_key(reg) => {
                bytes(from, addresses, u32::MAX);
                bytes(to, addresses, u32::MAX);
                if from.0 > to.0 {
                    std::mem::swap(from, to);
                }
            }
            Expr::Lookup { set, reg, .. } if held.contains_key(reg) => {
                sets.insert(set.clone());
            }
            Expr::Match { ask, .. } => asked(ask, addresses),
            _ => {}
        }
    }
}

fn asked(ask: &mut Xt, addresses: &Addresses) {
    match ask {
        Xt::Source(net) | Xt::Destination(net) => {
            if let Net {
                addr: IpAddr::V4(addr),
                mask: IpAddr::V4(mask),
            } = net
            {
                let changed = addresses.address(*addr).to_bits() & mask.to_bits();
                *net = Net {
                    addr: Ipv4Addr::from_bits(changed).into(),
                    ..*net
                };
            }
        }
        Xt::SourceMac(address) => mac(address, addresses),
        Xt::AddressRange { from, to, .. } => {
            for addr in [&mut *from, &mut *to] {
                if let IpAddr::V4(four) = addr {
                    *addr = addresses.address(*four).into();
                }
            }
            if from > to {
                std::mem::swap(from, to);
            }
        }
        _ => {}
    }
}

fn mac(data: &mut Bytes, addresses: &Addresses) {
    if let Ok(bytes) = <[u8; 6]>::try_from(data.0.as_slice()) {
        data.0 = addresses.mac(bytes).to_vec();
    }
}

/// An address, or its first bytes, with the bits that a mask leaves of it.
fn bytes(data: &mut Bytes, addresses: &Addresses, mask: u32) {
    // What is longer begins with an address: keys of several fields.
    let mut whole = [0; 4];
    let length = data.0.len().min(4);
    whole[..length].copy_from_slice(&data.0[..length]);
    let changed = addresses.address(whole.into()).to_bits() & mask;
    data.0[..length].copy_from_slice(&changed.to_be_bytes()[..length]);
}

fn number(mask: &Bytes) -> u32 {
    let mut whole = [0; 4];
    let length = mask.0.len().min(4);
    whole[..length].copy_from_slice(&mask.0[..length]);
    u32::from_be_bytes(whole)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_address_of_a_dnat_rule_is_replaced() {
        let (addr, mut addresses) = (Ipv4Addr::new(10, 20, 7, 9), Addresses::default());
        addresses.subnet(addr.into(), 16);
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
        rule_replaced(&mut exprs, [12, 16], &addresses, &mut BTreeSet::new());
        assert_ne!(exprs[0], constant(addr));
        assert_eq!(exprs[0], constant(addresses.address(addr)));
    }
}
