//! Decodes rule expressions from netlink attributes.

use super::attributes::Attributes;
use super::uapi::*;
use super::xt;
use swarm_facts::firewall::{Bytes, Expr, Fib, Load, Op, Verdict};

/// The expressions of a rule. An iptables match becomes one expression for each of its tests.
pub(super) fn decode_expressions(list: Attributes<'_>, v6: bool) -> Vec<Expr> {
    list.all()
        .flat_map(|(_, attributes)| decode_expression(Attributes(attributes), v6))
        .collect()
}

fn decode_expression(attributes: Attributes<'_>, v6: bool) -> Vec<Expr> {
    let name = attributes.text(NFTA_EXPR_NAME).unwrap_or_default();
    let data = attributes.nested(NFTA_EXPR_DATA).unwrap_or(Attributes(&[]));
    match name.as_str() {
        "match" => {
            let revision = data.u32(NFTA_MATCH_REV).unwrap_or(0);
            xt::decode_match(
                &data.text(NFTA_MATCH_NAME).unwrap_or_default(),
                revision,
                data.get(NFTA_MATCH_INFO).unwrap_or_default(),
                v6,
            )
        }
        "target" => xt::decode_target(
            &data.text(NFTA_TARGET_NAME).unwrap_or_default(),
            data.u32(NFTA_TARGET_REV).unwrap_or_default(),
            data.get(NFTA_TARGET_INFO).unwrap_or_default(),
            v6,
        ),
        name => vec![decode_native(name, data).unwrap_or_else(|| decode_unknown(name, data))],
    }
}

fn decode_unknown(name: &str, data: Attributes<'_>) -> Expr {
    // The number of the attribute `NFTA_*_DREG`, for expressions that write a register.
    let register_attribute = match name {
        "exthdr" | "numgen" | "osf" | "payload" | "meta" | "ct" | "rt" | "xfrm" | "fib" => Some(1),
        "hash" | "socket" | "tunnel" => Some(2),
        _ => None,
    };
    Expr::Unknown {
        name: name.to_owned(),
        to: register_attribute.and_then(|attribute| data.u32(attribute)),
    }
}

/// Decodes an expression of nftables itself. Returns `None` if it is unknown or incomplete.
fn decode_native(name: &str, data: Attributes<'_>) -> Option<Expr> {
    let constant = |number| decode_constant(data, number);
    Some(match name {
        "immediate" => match data.nested(NFTA_IMMEDIATE_DATA)?.nested(NFTA_DATA_VERDICT) {
            Some(attributes) => Expr::Verdict {
                verdict: decode_verdict(attributes)?,
            },
            None => Expr::Constant {
                to: data.u32(NFTA_IMMEDIATE_DREG)?,
                data: constant(NFTA_IMMEDIATE_DATA)?,
            },
        },
        "cmp" => {
            let ops = [Op::Eq, Op::Neq, Op::Lt, Op::Lte, Op::Gt, Op::Gte];
            let op = *ops.get(data.u32(NFTA_CMP_OP)? as usize)?;
            Expr::Compare {
                op,
                reg: data.u32(NFTA_CMP_SREG)?,
                data: constant(NFTA_CMP_DATA)?,
            }
        }
        "range" => Expr::Range {
            reg: data.u32(NFTA_RANGE_SREG)?,
            negated: data.u32(NFTA_RANGE_OP)? == NFT_RANGE_NEQ,
            from: constant(NFTA_RANGE_FROM_DATA)?,
            to: constant(NFTA_RANGE_TO_DATA)?,
        },
        // Only the form with a mask and an XOR is decoded; a shift stays unknown.
        "bitwise" if data.u32(NFTA_BITWISE_OP).unwrap_or(0) == NFT_BITWISE_BOOL => Expr::Bitwise {
            from: data.u32(NFTA_BITWISE_SREG)?,
            to: data.u32(NFTA_BITWISE_DREG)?,
            mask: constant(NFTA_BITWISE_MASK)?,
            xor: constant(NFTA_BITWISE_XOR)?,
        },
        "byteorder" => Expr::Byteorder {
            from: data.u32(NFTA_BYTEORDER_SREG)?,
            to: data.u32(NFTA_BYTEORDER_DREG)?,
            length: data.u32(NFTA_BYTEORDER_LEN)?,
            size: data.u32(NFTA_BYTEORDER_SIZE)?,
        },
        "lookup" => Expr::Lookup {
            set: data.text(NFTA_LOOKUP_SET)?,
            reg: data.u32(NFTA_LOOKUP_SREG)?,
            to: data.u32(NFTA_LOOKUP_DREG),
            negated: data.u32(NFTA_LOOKUP_FLAGS).unwrap_or(0) & NFT_LOOKUP_F_INV != 0,
        },
        // With a source register, the expression writes to the packet instead of loading from it.
        "payload" if data.get(NFTA_PAYLOAD_SREG).is_none() => decode_payload(data)?,
        "meta" => decode_meta(data)?,
        "ct" => decode_conntrack(data)?,
        // An update of a set that has expressions of its own, such as a rate limit, stays unknown.
        "dynset"
            if data.get(NFTA_DYNSET_EXPR).is_none()
                && data.get(NFTA_DYNSET_EXPRESSIONS).is_none() =>
        {
            Expr::Remember {
                set: data.text(NFTA_DYNSET_SET_NAME)?,
            }
        }
        "fib" => decode_fib(data)?,
        "reject" => Expr::Reject {
            with: describe_rejection(data.u32(NFTA_REJECT_TYPE)?, data.get(NFTA_REJECT_ICMP_CODE)),
        },
        "counter" | "log" | "last" | "flow_offload" | "dup" => Expr::Aside {
            name: name.to_owned(),
        },
        "objref" => match data.u32(NFTA_OBJREF_IMM_TYPE)? {
            NFT_OBJECT_COUNTER | NFT_OBJECT_CT_HELPER => Expr::Aside {
                name: "object".to_owned(),
            },
            _ => return None,
        },
        "notrack" => Expr::Notrack,
        "masq" => Expr::Masquerade {
            name: "masquerade".to_owned(),
        },
        "nat" if data.u32(NFTA_NAT_TYPE)? == NFT_NAT_SNAT => Expr::Masquerade {
            name: "snat".to_owned(),
        },
        "nat" => Expr::Redirect {
            name: "dnat".to_owned(),
        },
        "redir" => Expr::Redirect {
            name: "redirect".to_owned(),
        },
        "tproxy" | "synproxy" | "fwd" => Expr::Redirect {
            name: name.to_owned(),
        },
        "queue" => Expr::Verdict {
            verdict: Verdict::Queue,
        },
        _ => return None,
    })
}

fn decode_constant(data: Attributes<'_>, number: u16) -> Option<Bytes> {
    let value = data.nested(number)?.get(NFTA_DATA_VALUE)?;
    Some(Bytes(value.to_vec()))
}

fn decode_payload(data: Attributes<'_>) -> Option<Expr> {
    const MAC_BYTES: u32 = 6;
    let offset = data.u32(NFTA_PAYLOAD_OFFSET)?;
    let length = data.u32(NFTA_PAYLOAD_LEN)?;
    // An Ethernet header has the destination MAC address first, and then the source.
    let covers_source_mac = offset == MAC_BYTES && length == MAC_BYTES;
    let what = match data.u32(NFTA_PAYLOAD_BASE)? {
        NFT_PAYLOAD_LL_HEADER if covers_source_mac => Load::SourceMac,
        NFT_PAYLOAD_NETWORK_HEADER => Load::Network { offset, length },
        NFT_PAYLOAD_TRANSPORT_HEADER => Load::Transport { offset, length },
        _ => return None,
    };
    Some(Expr::Load {
        what,
        to: data.u32(NFTA_PAYLOAD_DREG)?,
    })
}

/// Decodes a lookup in the routing table, such as `fib saddr . iif oif missing` or `fib daddr type local`.
fn decode_fib(data: Attributes<'_>) -> Option<Expr> {
    let flags = data.u32(NFTA_FIB_FLAGS)?;
    let without_mark = flags & !NFTA_FIB_F_MARK;
    let tests_reverse_path =
        without_mark == (NFTA_FIB_F_SADDR | NFTA_FIB_F_IIF | NFTA_FIB_F_PRESENT);
    let loads_reverse_path = (without_mark & !NFTA_FIB_F_IIF) == NFTA_FIB_F_SADDR;

    let what = match data.u32(NFTA_FIB_RESULT)? {
        NFT_FIB_RESULT_OIF if tests_reverse_path => Load::ComesBack,
        NFT_FIB_RESULT_OIF if loads_reverse_path => Load::WayBack,
        NFT_FIB_RESULT_ADDRTYPE if flags == NFTA_FIB_F_SADDR => Load::AddressType(Fib::Source),
        NFT_FIB_RESULT_ADDRTYPE if flags == NFTA_FIB_F_DADDR => Load::AddressType(Fib::Destination),
        _ => return None,
    };
    Some(Expr::Load {
        what,
        to: data.u32(NFTA_FIB_DREG)?,
    })
}

fn decode_meta(data: Attributes<'_>) -> Option<Expr> {
    let key = data.u32(NFTA_META_KEY)?;
    // With a source register, the expression sets the key instead of loading it.
    if let Some(from) = data.u32(NFTA_META_SREG) {
        if key == NFT_META_MARK {
            return Some(Expr::SetMark { from: Some(from) });
        }
        // Setting a priority or a trace has no effect on verdicts.
        return Some(Expr::Aside {
            name: "meta".to_owned(),
        });
    }

    let what = match key {
        NFT_META_PROTOCOL => Load::EtherType,
        NFT_META_MARK => Load::Mark,
        NFT_META_IIF => Load::Iif,
        NFT_META_OIF => Load::Oif,
        NFT_META_IIFNAME => Load::IifName,
        NFT_META_OIFNAME => Load::OifName,
        NFT_META_IIFTYPE => Load::LinkType,
        NFT_META_SKUID => Load::SocketUser,
        NFT_META_NFPROTO => Load::NfProto,
        NFT_META_L4PROTO => Load::L4Proto,
        NFT_META_PKTTYPE => Load::PacketType,
        _ => return None,
    };
    Some(Expr::Load {
        what,
        to: data.u32(NFTA_META_DREG)?,
    })
}

fn decode_conntrack(data: Attributes<'_>) -> Option<Expr> {
    // With a source register, the expression sets a key of the connection. Every key is treated as the mark.
    if data.get(NFTA_CT_SREG).is_some() {
        return Some(Expr::SetCtMark);
    }

    let what = match data.u32(NFTA_CT_KEY)? {
        NFT_CT_STATE => Load::CtState,
        NFT_CT_DIRECTION => Load::CtDirection,
        NFT_CT_STATUS => Load::CtStatus,
        NFT_CT_MARK => Load::CtMark,
        _ => return None,
    };
    Some(Expr::Load {
        what,
        to: data.u32(NFTA_CT_DREG)?,
    })
}

pub(super) fn decode_verdict(attributes: Attributes<'_>) -> Option<Verdict> {
    Some(match attributes.u32(NFTA_VERDICT_CODE)?.cast_signed() {
        libc::NF_DROP => Verdict::Drop,
        libc::NF_ACCEPT => Verdict::Accept,
        libc::NFT_CONTINUE => Verdict::Continue,
        libc::NFT_JUMP => Verdict::Jump(attributes.text(NFTA_VERDICT_CHAIN)?),
        libc::NFT_GOTO => Verdict::Goto(attributes.text(NFTA_VERDICT_CHAIN)?),
        libc::NFT_RETURN => Verdict::Return,
        code if code & libc::NF_VERDICT_MASK == libc::NF_QUEUE => Verdict::Queue,
        _ => return None,
    })
}

/// The kind of rejection, in nft syntax.
fn describe_rejection(kind: u32, code: Option<&[u8]>) -> String {
    let code = code.and_then(|code| code.first()).copied().unwrap_or(0);
    match kind {
        NFT_REJECT_TCP_RST => "tcp reset".to_owned(),
        NFT_REJECT_ICMPX_UNREACH => format!("icmpx {}", icmpx_code_name(code)),
        _ => format!("icmp {}", icmp_code_name(code)),
    }
}

fn icmpx_code_name(code: u8) -> &'static str {
    match code {
        0 => "no-route",
        1 => "port-unreachable",
        2 => "host-unreachable",
        3 => "admin-prohibited",
        _ => "unreachable",
    }
}

fn icmp_code_name(code: u8) -> &'static str {
    match code {
        0 => "net-unreachable",
        1 => "host-unreachable",
        2 => "prot-unreachable",
        3 => "port-unreachable",
        9 => "net-prohibited",
        10 => "host-prohibited",
        _ => "admin-prohibited",
    }
}

#[cfg(test)]
mod tests {
    use super::{Attributes, Expr, decode_unknown};

    #[test]
    fn an_unknown_expression_names_the_register_that_it_writes() {
        const ATTRIBUTE_LENGTH: u16 = 8;
        let mut data = Vec::new();
        for (attribute, value) in [(1_u16, 9_u32), (2, 10)] {
            data.extend(ATTRIBUTE_LENGTH.to_ne_bytes());
            data.extend(attribute.to_ne_bytes());
            data.extend(value.to_be_bytes());
        }

        for (name, to) in [("numgen", Some(9)), ("socket", Some(10)), ("quota", None)] {
            let expected = Expr::Unknown {
                name: name.to_owned(),
                to,
            };
            assert_eq!(decode_unknown(name, Attributes(&data)), expected);
        }
    }
}
