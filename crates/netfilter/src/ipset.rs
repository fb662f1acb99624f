//! ipsets, which iptables rules refer to by index.

use super::bits::Tristate;
use super::header::{Direction, Packet, Protocol};
use super::xt::{DESTINATION_PORT, SOURCE_PORT, matches_interface};
use serde::{Deserialize, Serialize};
use std::net::IpAddr;

/// An ipset.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IpSet {
    /// The index in the kernel.
    pub index: u16,
    /// The name.
    pub name: String,
    /// Whether the set holds IPv6 addresses. `None` if it holds no addresses.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub v6: Option<bool>,
    /// The parts of its keys.
    pub parts: Vec<Part>,
    /// Whether the set has more members than were read.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub cut: bool,
    /// The members.
    pub members: Vec<Member>,
}

/// A part of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Part {
    /// An address or a network.
    Addr,
    /// A port with its protocol.
    Port,
    /// A port of any protocol.
    AnyPort,
    /// An interface.
    Link,
    /// Another set.
    Set,
    /// Something else.
    Other,
}

/// A member of a set.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// For each part of the key, what it covers.
    pub reach: Vec<Reach>,
    /// An exception (`nomatch`).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub except: bool,
}

/// What one part of a member covers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Reach {
    /// A range of addresses.
    Addrs(IpAddr, IpAddr),
    /// A port, with the number of its protocol if it has one.
    Port(u16, Option<u8>),
    /// An interface, with a `+` at the end for a prefix.
    Link(String),
    /// The set of this name.
    Set(String),
    /// Unknown.
    Other,
}

/// Whether a packet is in a set. `sources` says for each part of the key whether it is taken from the source.
pub(super) fn find(sets: &[IpSet], index: u16, sources: &[bool], packet: &Packet) -> Tristate {
    match sets.iter().find(|set| set.index == index) {
        Some(set) => set.contains(sets, sources, packet),
        None => Tristate::Unknown,
    }
}

impl IpSet {
    fn is_list_of_sets(&self) -> bool {
        self.parts == [Part::Set]
    }

    fn contains(&self, sets: &[IpSet], sources: &[bool], packet: &Packet) -> Tristate {
        if self.is_list_of_sets() {
            return self.any_member_set_contains(sets, sources, packet);
        }
        let is_other_family = self
            .v6
            .is_some_and(|is_v6| is_v6 != packet.source.is_ipv6());
        // The kernel does not match if the rule gives fewer `src`/`dst` flags than the key has parts.
        let lacks_flags = sources.len() < self.parts.len();
        if is_other_family || lacks_flags {
            return Tristate::No;
        }

        let hits = self
            .members
            .iter()
            .map(|member| (member, member.contains(sources, packet)));
        let hits: Vec<_> = hits.filter(|(_, hit)| *hit != Tristate::No).collect();
        if hits.iter().any(|(member, _)| member.except) {
            return self.decide_by_smallest_network(&hits);
        }

        let found = Tristate::any(hits.iter().map(|(_, hit)| *hit));
        // One of the members that were not read may match.
        if self.cut && found == Tristate::No {
            Tristate::Unknown
        } else {
            found
        }
    }

    /// Evaluates a `list:set`, whose members are other sets.
    fn any_member_set_contains(
        &self,
        sets: &[IpSet],
        sources: &[bool],
        packet: &Packet,
    ) -> Tristate {
        // A member that was not read, or a `nomatch` member, could change the result.
        if self.cut || self.members.iter().any(|member| member.except) {
            return Tristate::Unknown;
        }

        let mut found = Tristate::No;
        for member in &self.members {
            // A list inside a list is skipped, so the recursion always ends.
            if let [Reach::Set(name)] = member.reach.as_slice()
                && let Some(set) = sets
                    .iter()
                    .find(|set| set.name == *name && !set.is_list_of_sets())
            {
                found = found.or(set.contains(sets, sources, packet));
            }
        }
        found
    }

    /// If a `nomatch` member covers the packet, the member with the smallest network decides.
    fn decide_by_smallest_network(&self, hits: &[(&Member, Tristate)]) -> Tristate {
        let address_parts = self.parts.iter().filter(|part| **part == Part::Addr);
        // Members are compared by the size of one network, so keys with two networks cannot be ranked.
        let has_several_networks = address_parts.count() > 1;
        let has_unknown_hit = hits.iter().any(|(_, hit)| *hit == Tristate::Unknown);
        // The smallest network may be in a member that was not read, or in one whose match is unknown.
        let may_miss_smallest = self.cut || has_unknown_hit;
        if has_several_networks || may_miss_smallest {
            return Tristate::Unknown;
        }

        let smallest = hits.iter().min_by_key(|(member, _)| member.size());
        smallest.map_or(Tristate::No, |(member, _)| Tristate::new(!member.except))
    }
}

impl Member {
    fn contains(&self, sources: &[bool], packet: &Packet) -> Tristate {
        let parts = self.reach.iter().zip(sources);
        Tristate::all(parts.map(|(reach, source)| reach.contains(*source, packet)))
    }

    /// The width of the member's address range.
    fn size(&self) -> u128 {
        self.reach.iter().find_map(Reach::width).unwrap_or_default()
    }
}

impl Reach {
    fn width(&self) -> Option<u128> {
        match self {
            Self::Addrs(IpAddr::V4(from), IpAddr::V4(to)) => {
                Some(to.to_bits().saturating_sub(from.to_bits()).into())
            }
            Self::Addrs(IpAddr::V6(from), IpAddr::V6(to)) => {
                Some(to.to_bits().saturating_sub(from.to_bits()))
            }
            _ => None,
        }
    }

    fn contains(&self, source: bool, packet: &Packet) -> Tristate {
        match self {
            Self::Addrs(from, to) => {
                let addr = if source {
                    packet.source
                } else {
                    packet.destination
                };
                Tristate::new(*from <= addr && addr <= *to && from.is_ipv4() == addr.is_ipv4())
            }
            // ESP has no ports.
            Self::Port(..) if packet.protocol == Protocol::Esp => Tristate::No,
            Self::Port(port, protocol) => {
                let actual = packet.load(if source {
                    SOURCE_PORT
                } else {
                    DESTINATION_PORT
                });
                let is_same_protocol = protocol.is_none_or(|number| number == packet.number());
                actual
                    .equals(&port.to_be_bytes())
                    .and(Tristate::new(is_same_protocol))
            }
            Self::Link(name) => {
                let side = if source {
                    Direction::In
                } else {
                    Direction::Out
                };
                matches_interface(name, &packet.interface_name(side))
            }
            Self::Set(_) | Self::Other => Tristate::Unknown,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Protocol;

    fn packet(from: [u8; 4], port: u16) -> Packet {
        Packet::first(
            Direction::In,
            Protocol::Udp,
            from.into(),
            [192, 0, 2, 1].into(),
            Some(port),
        )
    }

    fn set(parts: &[Part], members: Vec<(Vec<Reach>, bool)>) -> IpSet {
        let member = |(reach, except)| Member { reach, except };
        let members = members.into_iter().map(member).collect();
        IpSet {
            index: 3,
            name: "s".into(),
            v6: Some(false),
            parts: parts.into(),
            cut: false,
            members,
        }
    }

    fn net(from: [u8; 4], to: [u8; 4]) -> Reach {
        Reach::Addrs(from.into(), to.into())
    }

    #[test]
    fn the_smallest_network_decides_and_a_port_has_its_protocol() {
        let nets = set(
            &[Part::Addr],
            vec![
                (vec![net([192, 0, 2, 0], [192, 0, 2, 255])], false),
                (vec![net([192, 0, 2, 64], [192, 0, 2, 127])], true),
            ],
        );
        let holds = |set: &IpSet, packet: &Packet, sources: &[bool]| {
            find(std::slice::from_ref(set), 3, sources, packet)
        };
        assert_eq!(
            holds(&nets, &packet([192, 0, 2, 2], 7946), &[true]),
            Tristate::Yes
        );
        assert_eq!(
            holds(&nets, &packet([192, 0, 2, 66], 7946), &[true]),
            Tristate::No
        );
        assert_eq!(
            holds(&nets, &packet([203, 0, 113, 1], 7946), &[true]),
            Tristate::No
        );
        let ports = |protocol| {
            set(
                &[Part::Addr, Part::Port],
                vec![(
                    vec![
                        net([192, 0, 2, 2], [192, 0, 2, 2]),
                        Reach::Port(7946, protocol),
                    ],
                    false,
                )],
            )
        };
        assert_eq!(
            holds(
                &ports(Some(17)),
                &packet([192, 0, 2, 2], 7946),
                &[true, false]
            ),
            Tristate::Yes
        );
        assert_eq!(
            holds(
                &ports(Some(6)),
                &packet([192, 0, 2, 2], 7946),
                &[true, false]
            ),
            Tristate::No
        );
        assert_eq!(
            holds(
                &ports(Some(17)),
                &packet([192, 0, 2, 2], 7946),
                &[true, true]
            ),
            Tristate::No
        );
        let cut = IpSet { cut: true, ..nets };
        assert_eq!(
            holds(&cut, &packet([203, 0, 113, 1], 7946), &[true]),
            Tristate::Unknown
        );
        assert_eq!(
            find(&[], 3, &[true], &packet([192, 0, 2, 2], 1)),
            Tristate::Unknown
        );
    }
}
