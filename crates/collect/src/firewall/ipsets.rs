//! Reads ipsets over netlink.

use super::attributes::{Attributes, ip};
use super::message::Message;
use super::uapi::*;
use crate::netlink::dump;
use ipnet::IpNet;
use netlink_sys::protocols::NETLINK_NETFILTER;
use std::io;
use swarm_facts::firewall::{Expr, IpSet, Member, Part, Reach, Table, Xt};

/// `NFNL_SUBSYS_IPSET` with `IPSET_CMD_LIST`.
const LIST: u16 = 6 << 8 | 7;
/// `IPSET_ATTR_PROTOCOL`, with the first version that reports set indexes.
const PROTOCOL: [u8; 8] = [5, 0, 1, 0, 7, 0, 0, 0];
/// The maximum number of stored members of one set.
const MAX_MEMBERS: usize = 20_000;

/// The ipsets, if any rule refers to one; their names are put into the rules. Without such a rule nothing is requested,
/// because a request loads the module.
pub(super) fn ipsets(tables: &mut [Table]) -> io::Result<Vec<IpSet>> {
    let rules = tables
        .iter_mut()
        .flat_map(|table| &mut table.chains)
        .flat_map(|chain| &mut chain.rules);
    let mut asked: Vec<&mut Xt> = rules
        .flat_map(|rule| &mut rule.exprs)
        .filter_map(|expr| match expr {
            Expr::Match {
                ask: ask @ Xt::Set { .. },
                ..
            } => Some(ask),
            _ => None,
        })
        .collect();
    if asked.is_empty() {
        return Ok(Vec::new());
    }
    let question = Message {
        kind: LIST,
        family: 0,
        generation: 0,
        attributes: PROTOCOL.to_vec(),
    };
    let mut sets: Vec<IpSet> = Vec::new();
    for message in dump(NETLINK_NETFILTER, question)? {
        let attributes = Attributes(&message.attributes);
        let Some(name) = attributes.text(IPSET_ATTR_SETNAME) else {
            continue;
        };
        // The first message of a set has its type, and the next ones have more members.
        if let Some(set) = head(&name, attributes) {
            sets.push(set);
        }
        let Some(set) = sets.iter_mut().rfind(|set| set.name == name) else {
            continue;
        };
        let members = attributes
            .nested(IPSET_ATTR_ADT)
            .into_iter()
            .flat_map(Attributes::all);
        for (_, one) in members {
            match member(&set.parts, Attributes(one)) {
                Some(member) if set.members.len() < MAX_MEMBERS => set.members.push(member),
                _ => set.cut = true,
            }
        }
    }
    for ask in &mut asked {
        if let Xt::Set { index, name, .. } = ask
            && let Some(set) = sets.iter().find(|set| set.index == *index)
        {
            name.clone_from(&set.name);
        }
    }
    Ok(sets)
}

fn u16_of(attributes: Attributes<'_>, number: u16) -> Option<u16> {
    Some(u16::from_be_bytes(attributes.get(number)?.try_into().ok()?))
}

fn byte(attributes: Attributes<'_>, number: u16) -> Option<u8> {
    attributes.get(number)?.first().copied()
}

/// The type of a set, such as `hash:net,port`.
fn head(name: &str, attributes: Attributes<'_>) -> Option<IpSet> {
    let (method, parts) = attributes
        .text(IPSET_ATTR_TYPENAME)?
        .split_once(':')
        .map(|(a, b)| (a.to_owned(), b.to_owned()))?;
    let part = |word: &str| match word {
        "ip" | "net" => Part::Addr,
        "port" if method == "bitmap" => Part::AnyPort,
        "port" => Part::Port,
        "iface" => Part::Link,
        "set" => Part::Set,
        _ => Part::Other,
    };
    Some(IpSet {
        index: u16_of(attributes, IPSET_ATTR_INDEX)?,
        name: name.to_owned(),
        v6: match byte(attributes, IPSET_ATTR_FAMILY) {
            Some(NFPROTO_IPV4) => Some(false),
            Some(NFPROTO_IPV6) => Some(true),
            _ => None,
        },
        parts: parts.split(',').map(part).collect(),
        // The address of a packet is masked before the lookup.
        cut: attributes
            .nested(IPSET_ATTR_DATA)
            .is_some_and(|data| data.get(IPSET_ATTR_NETMASK).is_some()),
        members: Vec::new(),
    })
}

fn member(parts: &[Part], one: Attributes<'_>) -> Option<Member> {
    let flags = one.u32(IPSET_ATTR_CADT_FLAGS).unwrap_or(0);
    let mut addrs = [
        (IPSET_ATTR_IP, IPSET_ATTR_IP_TO, IPSET_ATTR_CIDR),
        (IPSET_ATTR_IP2, IPSET_ATTR_IP2_TO, IPSET_ATTR_CIDR2),
    ]
    .into_iter();
    let reach = parts.iter().map(|part| {
        Some(match part {
            Part::Addr => {
                let (from, to, prefix) = addrs.next()?;
                span(one, from, to, prefix)?
            }
            Part::Port => Reach::Port(
                u16_of(one, IPSET_ATTR_PORT)?,
                Some(byte(one, IPSET_ATTR_PROTO)?),
            ),
            Part::AnyPort => Reach::Port(u16_of(one, IPSET_ATTR_PORT)?, None),
            Part::Link if flags & IPSET_FLAG_PHYSDEV != 0 => Reach::Other,
            Part::Link if flags & IPSET_FLAG_IFACE_WILDCARD != 0 => {
                Reach::Link(one.text(IPSET_ATTR_IFACE)? + "+")
            }
            Part::Link => Reach::Link(one.text(IPSET_ATTR_IFACE)?),
            Part::Set => Reach::Set(one.text(IPSET_ATTR_NAME)?),
            Part::Other => Reach::Other,
        })
    });
    Some(Member {
        reach: reach.collect::<Option<_>>()?,
        except: flags & IPSET_FLAG_NOMATCH != 0,
    })
}

/// One address, a prefix, or a range.
fn span(one: Attributes<'_>, from: u16, to: u16, prefix: u16) -> Option<Reach> {
    let addr = |number| one.nested(number).and_then(|addr| ip(addr.all().next()?.1));
    let first = addr(from)?;
    if let Some(last) = addr(to) {
        return Some(Reach::Addrs(first, last));
    }
    let network = match byte(one, prefix) {
        Some(length) => IpNet::new(first, length).ok()?,
        None => IpNet::from(first),
    };
    Some(Reach::Addrs(network.network(), network.broadcast()))
}
