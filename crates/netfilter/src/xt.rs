//! The evaluation of iptables matches for one packet.

use super::bits::{Bits, Tristate};
use super::expr::{Fib, Load, Net, Range16, Side, Xt};
use super::header::{DESTINATION_NAT, Direction, Flow, SOURCE_NAT};
use super::rule::PacketState;
use super::{bpf, ipset};
use crate::Protocol;
use std::net::IpAddr;

pub(super) fn evaluate_match(xt: &Xt, packet_state: &PacketState<'_>) -> Tristate {
    let packet = packet_state.packet;
    match xt {
        Xt::Source(net) => Tristate::new(net.covers(packet.source)),
        Xt::Destination(net) => Tristate::new(net.covers(packet.destination)),
        Xt::InInterface(name) => matches_interface(name, &packet.interface_name(Direction::In)),
        Xt::OutInterface(name) => matches_interface(name, &packet.interface_name(Direction::Out)),
        // Protocol 0 is `-p all`.
        Xt::Protocol(number) => Tristate::new(*number == 0 || *number == packet.number()),
        // No evaluated packet is a fragment.
        Xt::Fragment => Tristate::No,
        Xt::SourcePorts(range) => range.contains(&packet.load(SOURCE_PORT)),
        Xt::DestinationPorts(range) => range.contains(&packet.load(DESTINATION_PORT)),
        Xt::TcpFlags { .. } if packet.protocol != Protocol::Tcp => Tristate::No,
        Xt::TcpFlags { mask, value } => packet
            .load(TCP_FLAGS)
            .masked(&[*mask], &[0])
            .equals(&[*value]),
        Xt::Multiport(ports) => {
            let any = |side: Load| is_in_any_range(&packet.load(side), &ports.ranges);
            match ports.side {
                Side::Source => any(SOURCE_PORT),
                Side::Destination => any(DESTINATION_PORT),
                Side::Either => any(SOURCE_PORT).or(any(DESTINATION_PORT)),
            }
        }
        Xt::State(states) => matches_state(*states, packet_state),
        Xt::Mark { value, mask } => masked_equals(&packet_state.load(Load::Mark), *mask, *value),
        Xt::ConnectionMark { value, mask } => {
            masked_equals(&packet_state.load(Load::CtMark), *mask, *value)
        }
        Xt::Status(bits) => has_any_bit(&packet_state.load(Load::CtStatus), *bits),
        Xt::Reply if packet_state.is_tracked() => Tristate::new(packet.flow == Flow::Answer),
        Xt::FirstPorts { which, ports } if packet_state.is_tracked() => {
            ports.contains(&port_of_first_packet(*which, packet_state))
        }
        Xt::Reply | Xt::FirstPorts { .. } => Tristate::Unknown,
        Xt::SourceMac(mac) => packet.load(Load::SourceMac).equals(&mac.0),
        Xt::PacketType(kind) => packet.load(Load::PacketType).equals(&[*kind]),
        // Local packets are routed, not bridged, and have no IPv6 extension headers.
        Xt::Bridged | Xt::ExtensionHeader(_) => Tristate::No,
        Xt::AddressTypes { which, kinds } => {
            // `kinds` has one bit for each type of address.
            Tristate::new(u32::from(*kinds) & (1 << packet.address_type(*which)) != 0)
        }
        Xt::Numbers(tests) => Tristate::all(tests.iter().map(|test| test.matches(packet))),
        Xt::Program(program) => bpf::run(program, packet),
        // `-m policy --pol none`.
        // No evaluated packet has been decrypted, and ESP packets are evaluated in encrypted form.
        Xt::Clear => Tristate::Yes,
        Xt::Owner { from, to } => match packet.owner {
            Some(user) => Tristate::new((*from..=*to).contains(&user)),
            None => Tristate::Unknown,
        },
        // A packet whose owner is known comes from a local socket.
        Xt::Socket if packet.owner.is_some() => Tristate::Yes,
        Xt::Socket => Tristate::Unknown,
        Xt::Set { index, sources, .. } => ipset::find(packet_state.ipsets, *index, sources, packet),
        Xt::AddressRange { which, from, to } => {
            let addr = match which {
                Fib::Source => packet.source,
                Fib::Destination => packet.destination,
            };
            Tristate::new(*from <= addr && addr <= *to && from.is_ipv4() == addr.is_ipv4())
        }
    }
}

/// The source or destination port with which the connection began, before any DNAT.
fn port_of_first_packet(which: Fib, packet_state: &PacketState<'_>) -> Bits {
    if let (Fib::Destination, Some(port)) = (which, packet_state.original_port) {
        return Bits::known(port.to_be_bytes());
    }

    // A reply has the ports of the first packet swapped.
    let packet = packet_state.packet;
    packet.load(match (which, packet.flow) {
        (Fib::Source, Flow::Answer) => DESTINATION_PORT,
        (Fib::Destination, Flow::Answer) => SOURCE_PORT,
        (Fib::Source, _) => SOURCE_PORT,
        (Fib::Destination, _) => DESTINATION_PORT,
    })
}

fn is_in_any_range(port: &Bits, ranges: &[Range16]) -> Tristate {
    Tristate::any(ranges.iter().map(|range| range.contains(port)))
}

/// iptables treats SNAT and DNAT as states, but the kernel keeps them in the status of the connection.
fn matches_state(states: u32, packet_state: &PacketState<'_>) -> Tristate {
    /// The bits of the real states, which lie below `Xt::SNAT` and `Xt::DNAT`.
    const KERNEL_STATES: u32 = 0xffff;

    let mut status = 0;
    if states & Xt::SNAT != 0 {
        status |= SOURCE_NAT;
    }
    if states & Xt::DNAT != 0 {
        status |= DESTINATION_NAT;
    }

    let has_state = has_any_bit(&packet_state.load(Load::CtState), states & KERNEL_STATES);
    let has_status = has_any_bit(&packet_state.load(Load::CtStatus), status);
    has_state.or(has_status)
}

fn masked_equals(bits: &Bits, mask: u32, value: u32) -> Tristate {
    bits.masked(&mask.to_le_bytes(), &[0; 4])
        .equals(&value.to_le_bytes())
}

fn has_any_bit(bits: &Bits, mask: u32) -> Tristate {
    masked_equals(bits, mask, 0).negated()
}

/// Names the thing that an unknown result of this match depends on.
pub(super) fn doubt(xt: &Xt) -> Option<String> {
    Some(match xt {
        Xt::Set { name, .. } => format!("the ipset {name}"),
        Xt::Owner { .. } | Xt::Socket => "the user that owns the socket".to_owned(),
        Xt::Numbers(_) | Xt::Program(_) => "payload bytes that differ between packets".to_owned(),
        _ => return None,
    })
}

pub(super) const SOURCE_PORT: Load = Load::Transport {
    offset: 0,
    length: 2,
};
pub(super) const DESTINATION_PORT: Load = Load::Transport {
    offset: 2,
    length: 2,
};
const TCP_FLAGS: Load = Load::Transport {
    offset: 13,
    length: 1,
};

/// A `+` at the end of the pattern matches any suffix. Otherwise the name's terminating zero must match too.
pub(super) fn matches_interface(pattern: &str, name: &Bits) -> Tristate {
    match pattern.strip_suffix('+') {
        Some(prefix) => name.equals(prefix.as_bytes()),
        None => name.equals(&[pattern.as_bytes(), &[0]].concat()),
    }
}

impl Range16 {
    fn contains(self, port: &Bits) -> Tristate {
        port.within(&self.0.to_be_bytes(), &self.1.to_be_bytes())
    }
}

impl Net {
    /// Whether the network contains an address.
    pub fn covers(&self, addr: IpAddr) -> bool {
        match (self.addr, self.mask, addr) {
            (IpAddr::V4(net), IpAddr::V4(mask), IpAddr::V4(addr)) => {
                net.to_bits() == addr.to_bits() & mask.to_bits()
            }
            (IpAddr::V6(net), IpAddr::V6(mask), IpAddr::V6(addr)) => {
                net.to_bits() == addr.to_bits() & mask.to_bits()
            }
            _ => false,
        }
    }
}
