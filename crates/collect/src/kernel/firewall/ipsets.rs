//! Reads ipsets over netlink.

use super::attributes::{Attributes, decode_ip};
use super::message::Message;
use super::uapi::*;
use crate::kernel::netlink::dump;
use ipnet::IpNet;
use libc::NETLINK_NETFILTER;
use std::io;
use swarm_facts::firewall::{Expr, IpSet, Member, Part, Reach, Table, Xt};

/// `NFNL_SUBSYS_IPSET` with `IPSET_CMD_LIST`.
const LIST: u16 = 6 << 8 | 7;
/// The encoded attribute `IPSET_ATTR_PROTOCOL`: length 5, type 1, version 7 and padding. Version 7 is the first that reports set
/// indexes.
const PROTOCOL: [u8; 8] = [5, 0, 1, 0, 7, 0, 0, 0];
/// The maximum number of stored members of one set.
const MAX_MEMBERS: usize = 20_000;

/// Reads the ipsets, and fills their names into the rules that refer to them. A request would load the kernel module, so none is
/// sent unless such a rule exists.
pub(super) fn read_ipsets(tables: &mut [Table]) -> io::Result<Vec<IpSet>> {
    let rules = tables
        .iter_mut()
        .flat_map(|table| &mut table.chains)
        .flat_map(|chain| &mut chain.rules);
    let mut references = Vec::new();
    for expr in rules.flat_map(|rule| &mut rule.exprs) {
        if let Expr::Match {
            ask: Xt::Set { index, name, .. },
            ..
        } = expr
        {
            references.push((*index, name));
        }
    }
    if references.is_empty() {
        return Ok(Vec::new());
    }

    let sets = list_sets()?;
    for (index, name) in references {
        if let Some(set) = sets.iter().find(|set| set.index == index) {
            name.clone_from(&set.name);
        }
    }
    Ok(sets)
}

fn list_sets() -> io::Result<Vec<IpSet>> {
    let request = Message {
        kind: LIST,
        family: 0,
        generation: 0,
        attributes: PROTOCOL.to_vec(),
    };

    let mut sets: Vec<IpSet> = Vec::new();
    for message in dump(NETLINK_NETFILTER, request)? {
        let attributes = Attributes(&message.attributes);
        let Some(name) = attributes.text(IPSET_ATTR_SETNAME) else {
            continue;
        };

        // The first message of a set has its type, and the next ones have more members.
        if let Some(set) = decode_set_header(&name, attributes) {
            sets.push(set);
        }
        let Some(set) = sets.iter_mut().rfind(|set| set.name == name) else {
            continue;
        };
        for entry in attributes.list(IPSET_ATTR_ADT) {
            match decode_member(&set.parts, entry) {
                Some(member) if set.members.len() < MAX_MEMBERS => set.members.push(member),
                // The member cannot be decoded or the list is full. Either way, the stored set is incomplete.
                _ => set.cut = true,
            }
        }
    }
    Ok(sets)
}

fn u16_of(attributes: Attributes<'_>, number: u16) -> Option<u16> {
    Some(u16::from_be_bytes(attributes.get(number)?.try_into().ok()?))
}

fn u8_of(attributes: Attributes<'_>, number: u16) -> Option<u8> {
    attributes.get(number)?.first().copied()
}

/// Decodes one part of a type such as `hash:net,port`, in which `hash` is the method.
fn decode_part(method: &str, word: &str) -> Part {
    match word {
        "ip" | "net" => Part::Addr,
        // A bitmap stores a port without its protocol.
        "port" if method == "bitmap" => Part::AnyPort,
        "port" => Part::Port,
        "iface" => Part::Link,
        "set" => Part::Set,
        _ => Part::Other,
    }
}

fn decode_set_header(name: &str, attributes: Attributes<'_>) -> Option<IpSet> {
    let type_name = attributes.text(IPSET_ATTR_TYPENAME)?;
    let (method, parts) = type_name.split_once(':')?;
    Some(IpSet {
        index: u16_of(attributes, IPSET_ATTR_INDEX)?,
        name: name.to_owned(),
        v6: match u8_of(attributes, IPSET_ATTR_FAMILY) {
            Some(NFPROTO_IPV4) => Some(false),
            Some(NFPROTO_IPV6) => Some(true),
            _ => None,
        },
        parts: parts
            .split(',')
            .map(|word| decode_part(method, word))
            .collect(),
        // With a netmask, a packet's address is masked before the lookup, so the members alone do not decide a match.
        cut: attributes
            .nested(IPSET_ATTR_DATA)
            .is_some_and(|data| data.get(IPSET_ATTR_NETMASK).is_some()),
        members: Vec::new(),
    })
}

fn decode_member(parts: &[Part], entry: Attributes<'_>) -> Option<Member> {
    let flags = entry.u32(IPSET_ATTR_CADT_FLAGS).unwrap_or(0);
    // A type such as `hash:net,net` has two addresses, and each has its own attributes.
    let mut address_attributes = [
        (IPSET_ATTR_IP, IPSET_ATTR_IP_TO, IPSET_ATTR_CIDR),
        (IPSET_ATTR_IP2, IPSET_ATTR_IP2_TO, IPSET_ATTR_CIDR2),
    ]
    .into_iter();

    let mut reach = Vec::new();
    for part in parts {
        reach.push(match part {
            Part::Addr => {
                let (from, to, prefix) = address_attributes.next()?;
                decode_addresses(entry, from, to, prefix)?
            }
            Part::Port => Reach::Port(
                u16_of(entry, IPSET_ATTR_PORT)?,
                Some(u8_of(entry, IPSET_ATTR_PROTO)?),
            ),
            Part::AnyPort => Reach::Port(u16_of(entry, IPSET_ATTR_PORT)?, None),
            Part::Link if flags & IPSET_FLAG_PHYSDEV != 0 => Reach::Other,
            // iptables writes a prefix of interface names as `eth+`.
            Part::Link if flags & IPSET_FLAG_IFACE_WILDCARD != 0 => {
                Reach::Link(entry.text(IPSET_ATTR_IFACE)? + "+")
            }
            Part::Link => Reach::Link(entry.text(IPSET_ATTR_IFACE)?),
            Part::Set => Reach::Set(entry.text(IPSET_ATTR_NAME)?),
            Part::Other => Reach::Other,
        });
    }
    Some(Member {
        reach,
        except: flags & IPSET_FLAG_NOMATCH != 0,
    })
}

/// One address, a prefix, or a range.
fn decode_addresses(entry: Attributes<'_>, from: u16, to: u16, prefix: u16) -> Option<Reach> {
    let addr = |number| {
        entry
            .nested(number)
            .and_then(|addr| decode_ip(addr.all().next()?.1))
    };
    let first = addr(from)?;
    if let Some(last) = addr(to) {
        return Some(Reach::Addrs(first, last));
    }

    let network = match u8_of(entry, prefix) {
        Some(length) => IpNet::new(first, length).ok()?,
        None => IpNet::from(first),
    };
    Some(Reach::Addrs(network.network(), network.broadcast()))
}
