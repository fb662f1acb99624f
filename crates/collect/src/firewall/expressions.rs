//! Decodes rule expressions from netlink attributes.

use super::attributes::Attributes;
use super::uapi::*;
use super::xt;
use swarm_facts::firewall::{Bytes, Expr, Fib, Load, Op, Verdict};

/// The expressions of a rule. An iptables match becomes one expression for each of its tests.
pub(super) fn expressions(list: Attributes<'_>, v6: bool) -> Vec<Expr> {
    list.all()
        .flat_map(|(_, one)| expression(Attributes(one), v6))
        .collect()
}

fn expression(one: Attributes<'_>, v6: bool) -> Vec<Expr> {
    let name = one.text(NFTA_EXPR_NAME).unwrap_or_default();
    let data = one.nested(NFTA_EXPR_DATA).unwrap_or(Attributes(&[]));
    match name.as_str() {
        "match" => {
            let revision = data.u32(NFTA_MATCH_REV).unwrap_or(0);
            xt::matched(
                &data.text(NFTA_MATCH_NAME).unwrap_or_default(),
                revision,
                data.get(NFTA_MATCH_INFO).unwrap_or_default(),
                v6,
            )
        }
        "target" => xt::target(
            &data.text(NFTA_TARGET_NAME).unwrap_or_default(),
            data.u32(NFTA_TARGET_REV).unwrap_or_default(),
            data.get(NFTA_TARGET_INFO).unwrap_or_default(),
            v6,
        ),
        name => vec![native(name, data).unwrap_or_else(|| unknown(name, data))],
    }
}

fn unknown(name: &str, data: Attributes<'_>) -> Expr {
    // Most expressions that write a register name it in their first attribute.
    const FIRST_ATTRIBUTE: u16 = 1;
    let writes = [
        "exthdr", "hash", "numgen", "osf", "payload", "meta", "ct", "rt", "socket", "tunnel",
        "xfrm", "fib",
    ];
    let to = if writes.contains(&name) {
        data.u32(FIRST_ATTRIBUTE)
    } else {
        None
    };
    Expr::Unknown {
        name: name.to_owned(),
        to,
    }
}

fn native(name: &str, data: Attributes<'_>) -> Option<Expr> {
    let constant = |number| {
        data.nested(number)
            .and_then(|value| value.get(NFTA_DATA_VALUE))
            .map(|bytes| Bytes(bytes.to_vec()))
    };
    Some(match name {
        "immediate" => match data.nested(NFTA_IMMEDIATE_DATA)?.nested(NFTA_DATA_VERDICT) {
            Some(attributes) => Expr::Verdict {
                verdict: verdict(attributes)?,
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
        "payload" if data.get(NFTA_PAYLOAD_SREG).is_none() => {
            let (offset, length) = (data.u32(NFTA_PAYLOAD_OFFSET)?, data.u32(NFTA_PAYLOAD_LEN)?);
            let what = match data.u32(NFTA_PAYLOAD_BASE)? {
                NFT_PAYLOAD_LL_HEADER if (offset, length) == (6, 6) => Load::SourceMac,
                NFT_PAYLOAD_NETWORK_HEADER => Load::Network { offset, length },
                NFT_PAYLOAD_TRANSPORT_HEADER => Load::Transport { offset, length },
                _ => return None,
            };
            Expr::Load {
                what,
                to: data.u32(NFTA_PAYLOAD_DREG)?,
            }
        }
        "meta" => return meta(data),
        "ct" => return ct(data),
        "dynset"
            if data.get(NFTA_DYNSET_EXPR).is_none()
                && data.get(NFTA_DYNSET_EXPRESSIONS).is_none() =>
        {
            Expr::Remember {
                set: data.text(NFTA_DYNSET_SET_NAME)?,
            }
        }
        "fib" => {
            match (
                data.u32(NFTA_FIB_RESULT)?,
                data.u32(NFTA_FIB_FLAGS)? & !NFTA_FIB_F_MARK,
            ) {
                (NFT_FIB_RESULT_OIF, flags)
                    if flags == NFTA_FIB_F_SADDR | NFTA_FIB_F_IIF | NFTA_FIB_F_PRESENT =>
                {
                    return Some(Expr::Load {
                        what: Load::ComesBack,
                        to: data.u32(NFTA_FIB_DREG)?,
                    });
                }
                (NFT_FIB_RESULT_OIF, flags) if flags & !NFTA_FIB_F_IIF == NFTA_FIB_F_SADDR => {
                    return Some(Expr::Load {
                        what: Load::WayBack,
                        to: data.u32(NFTA_FIB_DREG)?,
                    });
                }
                _ => {}
            }
            let which = match data.u32(NFTA_FIB_FLAGS)? {
                NFTA_FIB_F_SADDR => Fib::Source,
                NFTA_FIB_F_DADDR => Fib::Destination,
                _ => return None,
            };
            (data.u32(NFTA_FIB_RESULT)? == NFT_FIB_RESULT_ADDRTYPE).then_some(())?;
            Expr::Load {
                what: Load::AddressType(which),
                to: data.u32(NFTA_FIB_DREG)?,
            }
        }
        "reject" => Expr::Reject {
            with: reject(data.u32(NFTA_REJECT_TYPE)?, data.get(NFTA_REJECT_ICMP_CODE)),
        },
        "counter" | "log" | "last" | "flow_offload" | "dup" => Expr::Aside {
            name: name.to_owned(),
        },
        "objref" => [NFT_OBJECT_COUNTER, NFT_OBJECT_CT_HELPER]
            .contains(&data.u32(NFTA_OBJREF_IMM_TYPE)?)
            .then(|| Expr::Aside {
                name: "object".to_owned(),
            })?,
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

fn meta(data: Attributes<'_>) -> Option<Expr> {
    let key = data.u32(NFTA_META_KEY)?;
    if let Some(from) = data.u32(NFTA_META_SREG) {
        // Priorities and traces have no effect on verdicts.
        let aside = || Expr::Aside {
            name: "meta".to_owned(),
        };
        return Some(if key == NFT_META_MARK {
            Expr::SetMark { from: Some(from) }
        } else {
            aside()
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

fn ct(data: Attributes<'_>) -> Option<Expr> {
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

/// Decodes a verdict.
pub(super) fn verdict(attributes: Attributes<'_>) -> Option<Verdict> {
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
fn reject(kind: u32, code: Option<&[u8]>) -> String {
    let code = code.and_then(|code| code.first()).copied().unwrap_or(0);
    match (kind, code) {
        (NFT_REJECT_TCP_RST, _) => "tcp reset".to_owned(),
        (NFT_REJECT_ICMPX_UNREACH, code) => {
            let names = [
                "no-route",
                "port-unreachable",
                "host-unreachable",
                "admin-prohibited",
            ];
            format!(
                "icmpx {}",
                names
                    .get(usize::from(code))
                    .copied()
                    .unwrap_or("unreachable")
            )
        }
        (_, code) => {
            let names = [
                "net-unreachable",
                "host-unreachable",
                "prot-unreachable",
                "port-unreachable",
            ];
            let name = names.get(usize::from(code)).copied();
            format!(
                "icmp {}",
                name.unwrap_or(match code {
                    9 => "net-prohibited",
                    10 => "host-prohibited",
                    _ => "admin-prohibited",
                })
            )
        }
    }
}
