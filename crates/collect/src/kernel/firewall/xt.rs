//! Decodes iptables matches and targets (`xt_*.h` of the kernel).

use super::attributes::{decode_ip, decode_text};
use swarm_facts::firewall::{
    Bytes, Expr, Fib, Instruction, Number, Ports, Range16, Side, Step, Verdict, Xt,
};

/// The bits of `INVALID`, `ESTABLISHED`, `RELATED` and `NEW`, which are the same in every state mask.
const COMMON_STATES: u32 = 0x0f;
/// The bit of `UNTRACKED` in `-m state` and in [`Xt::State`]. `-m conntrack` has another bit for it.
const UNTRACKED_STATE: u32 = 0x40;
/// The flag of `-j CT --notrack`.
const XT_CT_NOTRACK: u8 = 1;

/// Decodes a match into one expression for each of its tests.
pub(super) fn decode_match(name: &str, revision: u32, info: &[u8], v6: bool) -> Vec<Expr> {
    decode_known_match(name, revision, info, v6).unwrap_or_else(|| {
        vec![Expr::Unknown {
            name: format!("-m {name}"),
            to: None,
        }]
    })
}

/// Returns `None` if the match is unknown or truncated, or uses an option that cannot be evaluated.
fn decode_known_match(name: &str, revision: u32, info: &[u8], v6: bool) -> Option<Vec<Expr>> {
    match (name, revision) {
        ("tcp", _) => decode_tcp(info),
        ("udp", _) => decode_udp(info),
        ("sctp", 0) => decode_sctp(info),
        ("multiport", 1) => decode_multiport(info),
        ("conntrack", 2 | 3) => decode_conntrack(info, revision),
        ("state", 0) => Some(vec![positive(Xt::State(
            u32_at(info, 0)? & (COMMON_STATES | UNTRACKED_STATE),
        ))]),
        ("mark", 1) => decode_mark(info, |value, mask| Xt::Mark { value, mask }),
        ("connmark", 1) => decode_mark(info, |value, mask| Xt::ConnectionMark { value, mask }),
        ("mac", 0) => decode_source_mac(info),
        ("pkttype", 0) => decode_packet_type(info),
        ("physdev", 0) => decode_physdev(info),
        ("addrtype", 1) => decode_address_types(info),
        ("iprange", 1) => decode_address_ranges(info, v6),
        ("u32", 0) => decode_u32(info),
        ("bpf", 0 | 1) => decode_bpf(info, revision),
        ("policy", 0) => decode_policy(info),
        ("owner", 1) => decode_owner(info),
        ("set", 1..=4) => decode_ipset(info, revision),
        ("rt" | "frag" | "hbh" | "dst", 0) if v6 => {
            Some(vec![positive(Xt::ExtensionHeader(name.to_owned()))])
        }
        ("comment", _) => Some(Vec::new()),
        _ => None,
    }
}

pub(super) fn decode_target(name: &str, revision: u32, info: &[u8], v6: bool) -> Vec<Expr> {
    let expr = match name {
        "REJECT" => Expr::Reject {
            with: describe_rejection(info, v6),
        },
        "LOG" | "NFLOG" | "AUDIT" | "TRACE" | "TCPMSS" | "CLASSIFY" | "CHECKSUM" | "DSCP"
        | "TOS" | "SET" => Expr::Aside {
            name: name.to_lowercase(),
        },
        "MARK" => Expr::SetMark { from: None },
        // CONNMARK copies one of the two marks to the other.
        "CONNMARK" => return vec![Expr::SetMark { from: None }, Expr::SetCtMark],
        "NOTRACK" => Expr::Notrack,
        "CT" if info.first().is_some_and(|flags| flags & XT_CT_NOTRACK != 0) => Expr::Notrack,
        "CT" => Expr::Aside {
            name: "ct".to_owned(),
        },
        "MASQUERADE" | "SNAT" => Expr::Masquerade {
            name: name.to_lowercase(),
        },
        "DNAT" if !v6 => {
            // As in nftables, the address is loaded into a register first.
            let mut exprs = Vec::new();
            if let Some(addr) = nat_address(info, revision) {
                exprs.push(Expr::Constant {
                    to: 1,
                    data: Bytes(addr.to_vec()),
                });
            }
            exprs.push(Expr::Redirect {
                name: name.to_lowercase(),
            });
            return exprs;
        }
        "DNAT" | "REDIRECT" | "NETMAP" | "TPROXY" | "SYNPROXY" => Expr::Redirect {
            name: name.to_lowercase(),
        },
        "NFQUEUE" => Expr::Verdict {
            verdict: Verdict::Queue,
        },
        _ => Expr::Unknown {
            name: format!("-j {name}"),
            to: None,
        },
    };
    vec![expr]
}

/// The IPv4 address of a NAT target, unless it has none or a range. Revision 0 is `struct nf_nat_ipv4_multi_range_compat`, and the
/// later ones begin like `struct nf_nat_range`.
fn nat_address(info: &[u8], revision: u32) -> Option<&[u8]> {
    const NF_NAT_RANGE_MAP_IPS: u32 = 1;
    let (flags, first, last) = if revision == 0 {
        (u32_at(info, 4)?, info.get(8..12)?, info.get(12..16)?)
    } else {
        (u32_at(info, 0)?, info.get(4..8)?, info.get(20..24)?)
    };
    let maps_addresses = flags & NF_NAT_RANGE_MAP_IPS != 0;
    (maps_addresses && first == last).then_some(first)
}

/// `enum ipt_reject_with` and `enum ip6t_reject_with`.
fn describe_rejection(info: &[u8], v6: bool) -> String {
    const V4: [&str; 9] = [
        "icmp net-unreachable",
        "icmp host-unreachable",
        "icmp prot-unreachable",
        "icmp port-unreachable",
        "icmp echo-reply",
        "icmp net-prohibited",
        "icmp host-prohibited",
        "tcp reset",
        "icmp admin-prohibited",
    ];
    const V6: [&str; 7] = [
        "icmpv6 no-route",
        "icmpv6 adm-prohibited",
        "icmpv6 not-neighbour",
        "icmpv6 addr-unreachable",
        "icmpv6 port-unreachable",
        "icmpv6 echo-reply",
        "tcp reset",
    ];
    let names: &[&str] = if v6 { &V6 } else { &V4 };
    let code = u32_at(info, 0).and_then(|code| names.get(code as usize));
    (*code.unwrap_or(&"icmp unreachable")).to_owned()
}

fn positive(ask: Xt) -> Expr {
    Expr::Match {
        ask,
        negated: false,
    }
}

fn negated_if(negated: bool, ask: Xt) -> Expr {
    Expr::Match { ask, negated }
}

fn port_range_at(info: &[u8], offset: usize) -> Option<Range16> {
    Some(Range16(u16_at(info, offset)?, u16_at(info, offset + 2)?))
}

fn u16_at(info: &[u8], offset: usize) -> Option<u16> {
    Some(u16::from_ne_bytes(
        info.get(offset..offset + 2)?.try_into().ok()?,
    ))
}

fn u32_at(info: &[u8], offset: usize) -> Option<u32> {
    Some(u32::from_ne_bytes(
        info.get(offset..offset + 4)?.try_into().ok()?,
    ))
}

/// `struct xt_tcp`: ports, option, mask and value of the flags, inversion bits.
fn decode_tcp(info: &[u8]) -> Option<Vec<Expr>> {
    const XT_TCP_INV_FLAGS: u8 = 4;
    let [option, mask, value, negated] = *info.get(8..12)? else {
        return None;
    };
    let mut tests = decode_ports(info, negated)?;
    // `--tcp-option` cannot be evaluated.
    if option != 0 {
        return None;
    }
    if mask != 0 {
        tests.push(negated_if(
            negated & XT_TCP_INV_FLAGS != 0,
            Xt::TcpFlags { mask, value },
        ));
    }
    Some(tests)
}

/// `struct xt_udp`: two port ranges, and the inversion bits.
fn decode_udp(info: &[u8]) -> Option<Vec<Expr>> {
    decode_ports(info, *info.get(8)?)
}

/// `struct xt_sctp_info`: destination and source ports, chunk types, and at its end which of them are tested and negated.
fn decode_sctp(info: &[u8]) -> Option<Vec<Expr>> {
    const SOURCE: u32 = 1;
    const DESTINATION: u32 = 2;
    const FLAGS_OFFSET: usize = 284;
    const INVERT_FLAGS_OFFSET: usize = 288;
    let tested = u32_at(info, FLAGS_OFFSET)?;
    let negated = u32_at(info, INVERT_FLAGS_OFFSET)?;
    let tests_chunk_types = tested & !(SOURCE | DESTINATION) != 0;
    if tests_chunk_types {
        return None;
    }

    let mut tests = Vec::new();
    if tested & SOURCE != 0 {
        tests.push(negated_if(
            negated & SOURCE != 0,
            Xt::SourcePorts(port_range_at(info, 4)?),
        ));
    }
    if tested & DESTINATION != 0 {
        tests.push(negated_if(
            negated & DESTINATION != 0,
            Xt::DestinationPorts(port_range_at(info, 0)?),
        ));
    }
    Some(tests)
}

/// The port ranges that `struct xt_tcp` and `struct xt_udp` start with.
fn decode_ports(info: &[u8], negated: u8) -> Option<Vec<Expr>> {
    const ALL_PORTS: Range16 = Range16(0, u16::MAX);
    const INVERT_SOURCE: u8 = 1;
    const INVERT_DESTINATION: u8 = 2;
    let source = port_range_at(info, 0)?;
    let destination = port_range_at(info, 4)?;
    let negates_source = negated & INVERT_SOURCE != 0;
    let negates_destination = negated & INVERT_DESTINATION != 0;

    let mut tests = Vec::new();
    if source != ALL_PORTS || negates_source {
        tests.push(negated_if(negates_source, Xt::SourcePorts(source)));
    }
    if destination != ALL_PORTS || negates_destination {
        tests.push(negated_if(
            negates_destination,
            Xt::DestinationPorts(destination),
        ));
    }
    Some(tests)
}

/// `struct xt_multiport_v1`: port side, count, 15 numbers, and for each whether the next one ends a range.
fn decode_multiport(info: &[u8]) -> Option<Vec<Expr>> {
    const PORTS_OFFSET: usize = 2;
    const RANGE_FLAGS_OFFSET: usize = 32;
    const INVERT_OFFSET: usize = 47;
    let [side, count] = *info.get(..2)? else {
        return None;
    };
    let side = match side {
        0 => Side::Source,
        1 => Side::Destination,
        _ => Side::Either,
    };

    let mut ranges = Vec::new();
    let port = |index: usize| u16_at(info, PORTS_OFFSET + 2 * index);
    let mut index = 0;
    while index < usize::from(count) {
        let first = port(index)?;
        let starts_range = *info.get(RANGE_FLAGS_OFFSET + index)? != 0;
        if starts_range {
            index += 1;
        }
        ranges.push(Range16(first, port(index)?));
        index += 1;
    }

    let negated = *info.get(INVERT_OFFSET)? != 0;
    Some(vec![negated_if(
        negated,
        Xt::Multiport(Ports { side, ranges }),
    )])
}

/// `struct xt_conntrack_mtinfo{2,3}`, without addresses and times.
fn decode_conntrack(info: &[u8], revision: u32) -> Option<Vec<Expr>> {
    const STATE: u16 = 1;
    const PROTOCOL: u16 = 1 << 1;
    const STATUS: u16 = 1 << 6;
    const SOURCE_PORT: u16 = 1 << 8;
    const DESTINATION_PORT: u16 = 1 << 9;
    const DIRECTION: u16 = 1 << 12;
    const WRITTEN_AS_STATE: u16 = 1 << 13;

    // These fields follow eight addresses and two times.
    const PROTOCOL_OFFSET: usize = 136;
    const SOURCE_PORT_OFFSET: usize = 138;
    const DESTINATION_PORT_OFFSET: usize = 140;
    const MATCH_FLAGS_OFFSET: usize = 146;
    const INVERT_FLAGS_OFFSET: usize = 148;
    const STATE_OFFSET: usize = 150;
    const STATUS_OFFSET: usize = 152;
    const LAST_SOURCE_PORT_OFFSET: usize = 154;
    const LAST_DESTINATION_PORT_OFFSET: usize = 156;

    // `WRITTEN_AS_STATE` tests nothing. It only records that the rule was written as `-m state`.
    let tested = u16_at(info, MATCH_FLAGS_OFFSET)? & !WRITTEN_AS_STATE;
    let negated = u16_at(info, INVERT_FLAGS_OFFSET)?;
    let mut tests = Vec::new();
    for bit in (0..16)
        .map(|bit| 1_u16 << bit)
        .filter(|bit| tested & bit != 0)
    {
        let ask = match bit {
            STATE => decode_states(u16_at(info, STATE_OFFSET)?),
            PROTOCOL => Xt::Protocol(u8::try_from(u16_at(info, PROTOCOL_OFFSET)?).ok()?),
            STATUS => Xt::Status(u16_at(info, STATUS_OFFSET)?.into()),
            SOURCE_PORT => Xt::FirstPorts {
                which: Fib::Source,
                ports: conntrack_ports(
                    info,
                    revision,
                    SOURCE_PORT_OFFSET,
                    LAST_SOURCE_PORT_OFFSET,
                )?,
            },
            DESTINATION_PORT => Xt::FirstPorts {
                which: Fib::Destination,
                ports: conntrack_ports(
                    info,
                    revision,
                    DESTINATION_PORT_OFFSET,
                    LAST_DESTINATION_PORT_OFFSET,
                )?,
            },
            DIRECTION => Xt::Reply,
            _ => return None,
        };
        let is_inverted = negated & bit != 0;
        // The kernel tests for the original direction, which is the opposite of `Xt::Reply`.
        let is_negated = if bit == DIRECTION {
            !is_inverted
        } else {
            is_inverted
        };
        tests.push(negated_if(is_negated, ask));
    }
    Some(tests)
}

/// Translates conntrack's state mask. Its lowest four bits are the same as in [`Xt::State`].
fn decode_states(mask: u16) -> Xt {
    const SNAT: u16 = 1 << 6;
    const DNAT: u16 = 1 << 7;
    const UNTRACKED: u16 = 1 << 8;

    let mut states = u32::from(mask) & COMMON_STATES;
    for (bit, state) in [
        (UNTRACKED, UNTRACKED_STATE),
        (SNAT, Xt::SNAT),
        (DNAT, Xt::DNAT),
    ] {
        if mask & bit != 0 {
            states += state;
        }
    }
    Xt::State(states)
}

fn conntrack_ports(
    info: &[u8],
    revision: u32,
    low_offset: usize,
    high_offset: usize,
) -> Option<Range16> {
    let low = u16_at(info, low_offset)?;
    if revision > 2 {
        return Some(Range16(low, u16_at(info, high_offset)?));
    }
    // Revision 2 has a single port, in network byte order.
    let port = u16::from_be(low);
    Some(Range16(port, port))
}

/// `struct xt_mac_info`: the address, two bytes of padding, and the inversion flag.
fn decode_source_mac(info: &[u8]) -> Option<Vec<Expr>> {
    let mac = Bytes(info.get(..6)?.to_vec());
    Some(vec![negated_if(u32_at(info, 8)? != 0, Xt::SourceMac(mac))])
}

/// `struct xt_pkttype_info`: the packet type and the inversion flag.
fn decode_packet_type(info: &[u8]) -> Option<Vec<Expr>> {
    let kind = u8::try_from(u32_at(info, 0)?).ok()?;
    Some(vec![negated_if(
        u32_at(info, 4)? != 0,
        Xt::PacketType(kind),
    )])
}

/// `struct xt_physdev_info`, if it tests only whether the packet is bridged.
fn decode_physdev(info: &[u8]) -> Option<Vec<Expr>> {
    const BRIDGED: u8 = 4;
    // These fields follow two interface names and their masks.
    let [negated, tested] = *info.get(64..66)? else {
        return None;
    };
    (tested == BRIDGED).then(|| vec![negated_if(negated & BRIDGED != 0, Xt::Bridged)])
}

/// `struct xt_mark_mtinfo1` and `struct xt_connmark_mtinfo1`: the value, the mask and the inversion flag.
fn decode_mark(info: &[u8], to_test: fn(u32, u32) -> Xt) -> Option<Vec<Expr>> {
    let value = u32_at(info, 0)?;
    let mask = u32_at(info, 4)?;
    Some(vec![negated_if(*info.get(8)? != 0, to_test(value, mask))])
}

/// `struct xt_addrtype_info_v1`: the types of the source, those of the destination, and flags.
fn decode_address_types(info: &[u8]) -> Option<Vec<Expr>> {
    const INVERT_SOURCE: u32 = 1;
    const INVERT_DESTINATION: u32 = 2;
    let flags = u32_at(info, 4)?;
    let is_limited_to_interface = flags & !(INVERT_SOURCE | INVERT_DESTINATION) != 0;
    if is_limited_to_interface {
        return None;
    }

    let mut tests = Vec::new();
    for (which, offset, invert_bit) in [
        (Fib::Source, 0, INVERT_SOURCE),
        (Fib::Destination, 2, INVERT_DESTINATION),
    ] {
        let kinds = u16_at(info, offset)?;
        if kinds != 0 {
            tests.push(negated_if(
                flags & invert_bit != 0,
                Xt::AddressTypes { which, kinds },
            ));
        }
    }
    Some(tests)
}

/// `struct xt_iprange_mtinfo`: the first and last address of the source and of the destination, in 16 bytes each, and flags.
fn decode_address_ranges(info: &[u8], v6: bool) -> Option<Vec<Expr>> {
    let flags = *info.get(64)?;
    let length = if v6 { 16 } else { 4 };
    let address_at = |offset: usize| decode_ip(info.get(offset..offset + length)?);

    let mut tests = Vec::new();
    for (which, offset, test_bit, invert_bit) in [
        (Fib::Source, 0, 0x01, 0x10),
        (Fib::Destination, 32, 0x02, 0x20),
    ] {
        if flags & test_bit != 0 {
            let range = Xt::AddressRange {
                which,
                from: address_at(offset)?,
                to: address_at(offset + 16)?,
            };
            tests.push(negated_if(flags & invert_bit != 0, range));
        }
    }
    Some(tests)
}

/// The name of an interface with its mask: a mask shorter than the name means a prefix.
pub(super) fn decode_interface(name: &[u8], mask: &[u8]) -> Option<String> {
    let mask_length = mask.iter().take_while(|byte| **byte != 0).count();
    if mask_length == 0 {
        return None;
    }
    let full = decode_text(name);
    match full.get(..mask_length) {
        Some(start) => Some(format!("{start}+")),
        None => Some(full),
    }
}

/// `struct xt_u32`: eleven tests of 180 bytes each, the number of tests in use, and the inversion flag.
fn decode_u32(info: &[u8]) -> Option<Vec<Expr>> {
    const TEST_BYTES: usize = 180;
    let [tests, negated] = *info.get(11 * TEST_BYTES..11 * TEST_BYTES + 2)? else {
        return None;
    };

    let mut numbers = Vec::new();
    for index in 0..usize::from(tests) {
        numbers.push(decode_u32_test(
            info.get(index * TEST_BYTES..(index + 1) * TEST_BYTES)?,
        )?);
    }
    Some(vec![negated_if(negated != 0, Xt::Numbers(numbers))])
}

/// `struct xt_u32_test`: eleven steps and eleven value ranges of 8 bytes each, and how many of each are in use.
fn decode_u32_test(test: &[u8]) -> Option<Number> {
    const RANGES_OFFSET: usize = 11 * 8;
    const COUNTS_OFFSET: usize = 2 * RANGES_OFFSET;
    let [step_count, range_count] = *test.get(COUNTS_OFFSET..COUNTS_OFFSET + 2)? else {
        return None;
    };

    let mut way = Vec::new();
    for index in 0..usize::from(step_count) {
        // A step has a number of four bytes, and then its operator.
        let step = match test.get(8 * index + 4)? {
            0 => Step::And,
            1 => Step::Up,
            2 => Step::Down,
            _ => Step::At,
        };
        way.push((step, u32_at(test, 8 * index)?));
    }

    let mut ranges = Vec::new();
    for index in 0..usize::from(range_count) {
        let offset = RANGES_OFFSET + 8 * index;
        ranges.push((u32_at(test, offset)?, u32_at(test, offset + 4)?));
    }
    Some(Number { way, ranges })
}

/// `struct xt_bpf_info` and `struct xt_bpf_info_v1`, if they contain the program.
fn decode_bpf(info: &[u8], revision: u32) -> Option<Vec<Expr>> {
    const XT_BPF_MODE_BYTECODE: u16 = 0;
    // Revision 1 begins with a mode. In its other modes, the rule only refers to a program that is loaded elsewhere.
    let (count, program_offset) = match revision {
        0 => (u16_at(info, 0)?, 4),
        _ if u16_at(info, 0)? == XT_BPF_MODE_BYTECODE => (u16_at(info, 2)?, 8),
        _ => return None,
    };

    let mut program = Vec::new();
    for index in 0..usize::from(count) {
        let offset = program_offset + 8 * index;
        let bytes = info.get(offset..offset + 8)?;
        program.push(Instruction {
            code: u16_at(bytes, 0)?,
            holds: bytes[2],
            fails: bytes[3],
            k: u32_at(bytes, 4)?,
        });
    }
    Some(vec![positive(Xt::Program(program))])
}

/// `struct xt_policy_info`. Any IPsec policy counts as a match, whatever details the rule asks for.
fn decode_policy(info: &[u8]) -> Option<Vec<Expr>> {
    const NONE: u16 = 4;
    // These fields follow four policy elements of 76 bytes each.
    let flags_and_count = info.get(304..308)?;
    let wants_ipsec = u16_at(flags_and_count, 0)? & NONE == 0;
    Some(vec![negated_if(wants_ipsec, Xt::Clear)])
}

/// `struct xt_owner_match_info`, without groups.
fn decode_owner(info: &[u8]) -> Option<Vec<Expr>> {
    const USER: u8 = 1;
    const SOCKET: u8 = 4;
    // These fields follow the range of users and the range of groups.
    let [tested, negated] = *info.get(16..18)? else {
        return None;
    };
    let tests_groups = tested & !(USER | SOCKET) != 0;
    if tests_groups {
        return None;
    }

    let mut tests = Vec::new();
    if tested & USER != 0 {
        let users = Xt::Owner {
            from: u32_at(info, 0)?,
            to: u32_at(info, 4)?,
        };
        tests.push(negated_if(negated & USER != 0, users));
    }
    if tested & SOCKET != 0 {
        tests.push(negated_if(negated & SOCKET != 0, Xt::Socket));
    }
    Some(tests)
}

/// `struct xt_set_info_match_v1`, `_v3` and `_v4`: set index, number of key parts, direction of each part; without
/// counters and exceptions.
fn decode_ipset(info: &[u8], revision: u32) -> Option<Vec<Expr>> {
    const NEGATED: u8 = 1;
    const MAX_PARTS: u8 = 3;
    /// `NEGATED`, and one bit for each part that is set if the part is taken from the packet's source.
    const KNOWN_FLAGS: u8 = 0x0f;
    /// The option `--return-nomatch`.
    const RETURN_NOMATCH: u32 = 1 << 7;
    const OPTIONS_OFFSET: usize = 40;
    let index = u16_at(info, 0)?;
    let [parts, flags] = *info.get(2..4)? else {
        return None;
    };

    // The operators that compare the packet counter and the byte counter. An operator of 0 means no comparison.
    let counter_offsets: &[usize] = match revision {
        3 => &[8, 24],
        4 => &[16, 32],
        _ => &[],
    };
    let tests_counters = counter_offsets
        .iter()
        .any(|offset| info.get(*offset).is_none_or(|kind| *kind != 0));
    let options = if revision > 2 {
        u32_at(info, OPTIONS_OFFSET)?
    } else {
        0
    };
    let has_unknown_form = parts > MAX_PARTS || flags & !KNOWN_FLAGS != 0;
    if has_unknown_form || tests_counters || options & RETURN_NOMATCH != 0 {
        return None;
    }

    let sources = (1..=parts).map(|part| flags & (1 << part) != 0).collect();
    let set = Xt::Set {
        index,
        // The kernel gives only the index here. `read_ipsets` fills in the name.
        name: String::new(),
        sources,
    };
    Some(vec![negated_if(flags & NEGATED != 0, set)])
}
