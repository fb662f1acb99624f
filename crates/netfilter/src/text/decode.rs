//! Turns the register operations of a rule back into conditions and actions.
//!
//! The kernel stores `tcp dport 80` as "load two bytes at offset 2 into a register, then compare it with 80". So the decoder
//! remembers which property each register holds, and names that property when the register is tested.

use super::values::{format_address, format_mac, little_endian, protocol_name, state_names};
use super::{Condition, Field};
use crate::registers::VERDICT_REGISTER;
use crate::{Bytes, Element, Expr, Fib, Load, Op, Rule, Side, Table, Xt};
use std::collections::BTreeMap;

/// `IFNAMSIZ`: the size of an interface name in the kernel.
const INTERFACE_NAME_BYTES: usize = 16;

/// The content of a register.
#[derive(Clone)]
struct Register {
    what: Load,
    mask: Option<Bytes>,
}

pub(super) struct Decoder<'a> {
    table: &'a Table,
    registers: BTreeMap<u32, Register>,
    conditions: Vec<Condition>,
    actions: Vec<String>,
}

impl Decoder<'_> {
    pub(super) fn decode(table: &Table, rule: &Rule) -> (Vec<Condition>, Vec<String>) {
        let mut decoder = Decoder {
            table,
            registers: BTreeMap::new(),
            conditions: Vec::new(),
            actions: Vec::new(),
        };
        for expr in &rule.exprs {
            decoder.decode_expr(expr);
        }
        (decoder.conditions, decoder.actions)
    }

    fn decode_expr(&mut self, expr: &Expr) {
        match expr {
            Expr::Load { what, to } => {
                let register = Register {
                    what: *what,
                    mask: None,
                };
                self.registers.insert(*to, register);
            }
            Expr::Bitwise { from, to, mask, .. } => {
                if let Some(mut register) = self.register(*from) {
                    register.mask = Some(mask.clone());
                    self.registers.insert(*to, register);
                }
            }
            Expr::Byteorder { from, to, .. } => {
                if let Some(register) = self.register(*from) {
                    self.registers.insert(*to, register);
                }
            }
            Expr::Compare { op, reg, data } => self.decode_comparison(*op, *reg, data),
            Expr::Range {
                negated,
                reg,
                from,
                to,
            } => match self.register(*reg) {
                Some(register) => {
                    let value = format!(
                        "{}-{}",
                        format_constant(&register, from),
                        format_constant(&register, to)
                    );
                    self.add_condition(field_of(register.what), *negated, vec![value]);
                }
                None => self.add_opaque_condition("a range"),
            },
            Expr::Lookup {
                set,
                reg,
                to,
                negated,
            } => self.decode_lookup(set, *reg, *to, *negated),
            Expr::Match { ask, negated } => self.decode_match(ask, *negated),
            Expr::Verdict { verdict } => self.actions.push(verdict.to_nft()),
            Expr::Reject { with } => {
                self.actions.push(if with.is_empty() {
                    "reject".to_owned()
                } else {
                    format!("reject with {with}")
                });
            }
            Expr::Unknown { name, .. } => self.add_opaque_condition(name),
            Expr::Aside { name } => self.actions.push(name.clone()),
            Expr::Masquerade { name } | Expr::Redirect { name } => self.actions.push(name.clone()),
            Expr::SetMark { .. } => self.actions.push("meta mark set".to_owned()),
            Expr::Remember { set } => self.actions.push(format!("add @{set}")),
            Expr::SetCtMark => self.actions.push("ct mark set".to_owned()),
            Expr::Notrack => self.actions.push("notrack".to_owned()),
            Expr::Constant { .. } => {}
        }
    }

    fn register(&self, register: u32) -> Option<Register> {
        self.registers.get(&register).cloned()
    }

    fn add_condition(&mut self, field: Field, negated: bool, values: Vec<String>) {
        self.conditions.push(Condition {
            field,
            negated,
            values,
        });
    }

    /// Adds a condition that cannot be decoded, and is only named.
    fn add_opaque_condition(&mut self, words: &str) {
        self.add_condition(Field::Other(words.to_owned()), false, Vec::new());
    }

    fn decode_comparison(&mut self, op: Op, reg: u32, data: &Bytes) {
        let Some(register) = self.register(reg) else {
            return self.add_opaque_condition("a comparison");
        };
        if register.what == Load::CtState
            && let Some(mask) = &register.mask
        {
            // `state & bits != 0` tests for any of several states, so `== 0` is the negated form.
            let negated = op == Op::Eq;
            return self.add_condition(Field::State, negated, state_names(little_endian(mask)));
        }

        let value = format_constant(&register, data);
        let sign = match op {
            Op::Eq | Op::Neq => "",
            Op::Lt => "< ",
            Op::Lte => "<= ",
            Op::Gt => "> ",
            Op::Gte => ">= ",
        };
        self.add_condition(
            field_of(register.what),
            op == Op::Neq,
            vec![format!("{sign}{value}")],
        );
    }

    fn decode_lookup(&mut self, name: &str, reg: u32, to: Option<u32>, negated: bool) {
        let register = self.register(reg);
        let set = self.table.sets.iter().find(|set| set.name == name);
        let (Some(register), Some(set)) = (register, set) else {
            return self.add_opaque_condition(&format!("@{name}"));
        };
        // Only a simple anonymous set is printed with its elements. Other sets and maps are shown by name.
        let is_concatenated = set.fields.len() > 1;
        let is_map = to.is_some();
        let is_inline = set.anonymous && !is_concatenated && !is_map;
        if !is_inline {
            let map = if to == Some(VERDICT_REGISTER) {
                "vmap "
            } else {
                ""
            };
            return self.add_condition(
                field_of(register.what),
                negated,
                vec![format!("{map}@{name}")],
            );
        }

        let values = set
            .elements
            .iter()
            .filter_map(|element| format_element(&register, element))
            .collect();
        self.add_condition(field_of(register.what), negated, values);
    }

    fn decode_match(&mut self, ask: &Xt, negated: bool) {
        let (field, values) = match ask {
            Xt::Source(net) => (Field::Source, vec![net.to_nft()]),
            Xt::Destination(net) => (Field::Destination, vec![net.to_nft()]),
            Xt::InInterface(name) => (Field::InInterface, vec![name.clone()]),
            Xt::OutInterface(name) => (Field::OutInterface, vec![name.clone()]),
            Xt::Protocol(number) => (Field::Protocol, vec![protocol_name(*number)]),
            Xt::Fragment => (Field::Other("a fragment".to_owned()), Vec::new()),
            Xt::SourcePorts(range) => (Field::SourcePort, vec![range.to_nft()]),
            Xt::DestinationPorts(range) => (Field::DestinationPort, vec![range.to_nft()]),
            Xt::TcpFlags { mask, value } => (
                Field::Other(format!("tcp flags & {mask:#x} == {value:#x}")),
                Vec::new(),
            ),
            Xt::Multiport(ports) => {
                let field = match ports.side {
                    Side::Source => Field::SourcePort,
                    Side::Destination => Field::DestinationPort,
                    Side::Either => Field::Other("port".to_owned()),
                };
                (
                    field,
                    ports.ranges.iter().map(|range| range.to_nft()).collect(),
                )
            }
            Xt::State(bits) => (Field::State, state_names(*bits)),
            Xt::Mark { value, mask } => (
                Field::Other(format!("meta mark & {mask:#x} == {value:#x}")),
                Vec::new(),
            ),
            Xt::ConnectionMark { value, mask } => (
                Field::Other(format!("ct mark & {mask:#x} == {value:#x}")),
                Vec::new(),
            ),
            Xt::Status(bits) => (Field::Other(format!("ct status & {bits:#x}")), Vec::new()),
            Xt::Reply => (
                Field::Other("ct direction".to_owned()),
                vec!["reply".to_owned()],
            ),
            Xt::FirstPorts { which, ports } => {
                let side = if *which == Fib::Source { "src" } else { "dst" };
                (
                    Field::Other(format!("ct original proto-{side}")),
                    vec![ports.to_nft()],
                )
            }
            Xt::SourceMac(mac) => (
                Field::Other("-m mac --mac-source".to_owned()),
                vec![format_mac(&mac.0)],
            ),
            Xt::PacketType(kind) => {
                let names = ["host", "broadcast", "multicast", "other"];
                let name = names
                    .get(usize::from(*kind))
                    .map_or_else(|| kind.to_string(), |name| (*name).to_owned());
                (Field::Other("meta pkttype".to_owned()), vec![name])
            }
            Xt::ExtensionHeader(name) => (Field::Other(format!("-m {name}")), Vec::new()),
            Xt::Bridged => (
                Field::Other("-m physdev --physdev-is-bridged".to_owned()),
                Vec::new(),
            ),
            Xt::AddressTypes { which, kinds } => {
                let which = address_keyword(*which);
                (
                    Field::Other(format!("fib {which} type {kinds:#x}")),
                    Vec::new(),
                )
            }
            Xt::Numbers(_) => (Field::Other("-m u32".to_owned()), Vec::new()),
            Xt::Program(_) => (Field::Other("-m bpf".to_owned()), Vec::new()),
            Xt::Clear => (Field::Other("-m policy --pol none".to_owned()), Vec::new()),
            Xt::Socket => (
                Field::Other("-m owner --socket-exists".to_owned()),
                Vec::new(),
            ),
            Xt::Owner { from, to } if from == to => (
                Field::Other("meta skuid".to_owned()),
                vec![from.to_string()],
            ),
            Xt::Owner { from, to } => (
                Field::Other("meta skuid".to_owned()),
                vec![format!("{from}-{to}")],
            ),
            Xt::Set { name, sources, .. } => {
                let ends = sources
                    .iter()
                    .map(|source| if *source { "src" } else { "dst" });
                (
                    Field::IpSet(ends.collect::<Vec<_>>().join(",")),
                    vec![name.clone()],
                )
            }
            Xt::AddressRange { which, from, to } => {
                let which = address_keyword(*which);
                (Field::Other(format!("ip {which} {from}-{to}")), Vec::new())
            }
        };
        self.add_condition(field, negated, values);
    }
}

fn address_keyword(which: Fib) -> &'static str {
    match which {
        Fib::Source => "saddr",
        Fib::Destination => "daddr",
    }
}

/// The IPv4 header has the protocol at offset 9, and the addresses at 12 and 16. The IPv6 header has its addresses at 8 and 24.
/// The transport header has the ports at 0 and 2, and the flags of TCP at 13.
fn field_of(what: Load) -> Field {
    match what {
        Load::NfProto | Load::EtherType => Field::Family,
        Load::L4Proto
        | Load::Network {
            offset: 9,
            length: 1,
        } => Field::Protocol,
        Load::Network { offset: 12, .. }
        | Load::Network {
            offset: 8,
            length: 16,
        } => Field::Source,
        Load::Network {
            offset: 16 | 24, ..
        } => Field::Destination,
        Load::Transport {
            offset: 0,
            length: 2,
        } => Field::SourcePort,
        Load::Transport {
            offset: 2,
            length: 2,
        } => Field::DestinationPort,
        Load::IifName => Field::InInterface,
        Load::OifName => Field::OutInterface,
        // The interface is shown by its index, which nft accepts too.
        Load::Iif => Field::Other("iif".to_owned()),
        Load::Oif => Field::Other("oif".to_owned()),
        Load::SourceMac => Field::Other("ether saddr".to_owned()),
        Load::LinkType => Field::Other("meta iiftype".to_owned()),
        Load::CtState => Field::State,
        Load::CtStatus => Field::Other("ct status".to_owned()),
        Load::CtDirection => Field::Other("ct direction".to_owned()),
        Load::Mark => Field::Other("meta mark".to_owned()),
        Load::CtMark => Field::Other("ct mark".to_owned()),
        Load::PacketType => Field::Other("meta pkttype".to_owned()),
        Load::AddressType(Fib::Source) => Field::Other("fib saddr type".to_owned()),
        Load::AddressType(Fib::Destination) => Field::Other("fib daddr type".to_owned()),
        Load::SocketUser => Field::Other("meta skuid".to_owned()),
        Load::ComesBack | Load::WayBack => Field::Other("fib saddr . iif oif".to_owned()),
        Load::Network { offset, length } => {
            Field::Other(format!("@nh,{},{}", bits(offset), bits(length)))
        }
        Load::Transport {
            offset: 13,
            length: 1,
        } => Field::Other("tcp flags".to_owned()),
        Load::Transport { offset, length } => {
            Field::Other(format!("@th,{},{}", bits(offset), bits(length)))
        }
    }
}

fn bits(bytes: u32) -> u64 {
    u64::from(bytes) * 8
}

/// Formats a constant as a value of the property that it is compared with.
fn format_constant(register: &Register, data: &Bytes) -> String {
    let bytes = data.0.as_slice();
    match (field_of(register.what), bytes) {
        // The family is an `NFPROTO_*` number or an ethertype.
        (Field::Family, [2] | [0x08, 0x00]) => "ipv4".to_owned(),
        (Field::Family, [10] | [0x86, 0xdd]) => "ipv6".to_owned(),
        (Field::Protocol, [number]) => protocol_name(*number),
        (Field::SourcePort | Field::DestinationPort, [high, low]) => {
            u16::from_be_bytes([*high, *low]).to_string()
        }
        (Field::Source | Field::Destination, bytes) => {
            format_address(bytes, register.mask.as_ref())
        }
        _ if matches!(register.what, Load::Iif | Load::Oif) => little_endian(data).to_string(),
        (Field::InInterface | Field::OutInterface, bytes) => {
            let name = String::from_utf8_lossy(bytes);
            match name.split_once('\0') {
                Some((name, _)) => name.to_owned(),
                // Without a terminating zero it is a prefix.
                None if bytes.len() < INTERFACE_NAME_BYTES => format!("{name}+"),
                None => name.into_owned(),
            }
        }
        _ if register.what == Load::SourceMac => format_mac(bytes),
        (Field::State, _) => state_names(little_endian(data)).join(","),
        _ => {
            let digits: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
            format!("0x{digits}")
        }
    }
}

/// Formats an element as one value, a network or a range. Returns `None` for the catch-all element, which has no key.
fn format_element(register: &Register, element: &Element) -> Option<String> {
    let first = element.key.as_ref()?;
    let from = format_constant(register, first);
    let Some(last) = element.last.as_ref().filter(|last| *last != first) else {
        return Some(from);
    };

    Some(match prefix_length(first, last) {
        Some(length) => format!("{from}/{length}"),
        None => format!("{from}-{}", format_constant(register, last)),
    })
}

/// The prefix length of a range that is exactly one IPv4 network.
fn prefix_length(first: &Bytes, last: &Bytes) -> Option<u32> {
    let first = u32::from_be_bytes(first.0.as_slice().try_into().ok()?);
    let last = u32::from_be_bytes(last.0.as_slice().try_into().ok()?);

    let host_mask = first ^ last;
    let has_only_low_bits = host_mask & host_mask.wrapping_add(1) == 0;
    let is_aligned = first & host_mask == 0;
    (has_only_low_bits && is_aligned).then_some(host_mask.leading_zeros())
}
