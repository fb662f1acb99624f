//! The firewall rules of a host, and their effect on a packet.
//!
//! nftables (written by nft, firewalld, ufw or `iptables-nft`) and legacy iptables use one model. Values are kept as in the
//! kernel: as bytes, little-endian where the kernel uses host byte order.
//!
//! A [`Ruleset`] has [`Table`]s of [`Chain`]s of [`Rule`]s. Start at [`evaluate()`], which follows a [`Packet`] through them and
//! returns an [`Outcome`]. Parts of a packet may be unknown, so the outcome can be undetermined. [`Rule::as_nft`] and
//! [`Rule::as_iptables`] print a rule.

#![warn(missing_docs)]

mod bits;
mod bpf;
mod bytes;
mod evaluate;
mod expr;
mod header;
mod ipset;
mod registers;
mod rule;
mod set;
mod text;
mod xt;

use serde::{Deserialize, Serialize};
use std::fmt;
use std::net::IpAddr;

pub use bpf::{Instruction, Number, Step};
pub use bytes::Bytes;
pub use evaluate::{
    Location, Outcome, evaluate, evaluate_after_dnat, evaluate_before_routing, evaluate_on_bridge,
};
pub use expr::{Expr, Fib, Load, Net, Op, Ports, Range16, Side, Xt};
pub use header::{Direction, Flow, Link, Packet, Protocol};
pub use ipset::{IpSet, Member, Part, Reach};
pub use set::{Element, Set};
pub use text::{Condition, Field, conditions};

/// All firewall rules of one network namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ruleset {
    /// The tables, in kernel order.
    pub tables: Vec<Table>,
    /// The ipsets, if iptables rules refer to any.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ipsets: Vec<IpSet>,
}

impl Ruleset {
    /// Keeps only the tables that may drop a packet. Returns `None` if there is no such table.
    #[must_use]
    pub fn filters(mut self) -> Option<Self> {
        self.tables
            .retain(|table| table.chains.iter().any(Chain::can_drop));
        (!self.tables.is_empty()).then_some(self)
    }
}

/// A table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Table {
    /// The address family.
    pub family: Family,
    /// The name.
    pub name: String,
    /// Whether the table belongs to legacy iptables.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub legacy: bool,
    /// Whether the table is disabled (`flags dormant`).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub dormant: bool,
    /// The chains.
    pub chains: Vec<Chain>,
    /// The sets and maps.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sets: Vec<Set>,
}

/// The address family of a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Family {
    /// IPv4 and IPv6.
    Inet,
    /// IPv4.
    Ip,
    /// IPv6.
    Ip6,
    /// All packets of single devices (`netdev`).
    Netdev,
    /// ARP packets; no IP packet passes its chains.
    Arp,
    /// Frames on the ports of bridges, also the tables of ebtables-nft.
    Bridge,
}

impl fmt::Display for Family {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Inet => "inet",
            Self::Ip => "ip",
            Self::Ip6 => "ip6",
            Self::Netdev => "netdev",
            Self::Arp => "arp",
            Self::Bridge => "bridge",
        })
    }
}

/// A chain of rules.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Chain {
    /// The name.
    pub name: String,
    /// The hook; a chain without one is only reached by jumps.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub base: Option<Base>,
    /// The rules, in order.
    pub rules: Vec<Rule>,
}

impl Chain {
    /// Whether this is a base chain that filters: it is not for NAT, and has a rule or the policy drop.
    fn can_drop(&self) -> bool {
        let Some(base) = &self.base else {
            return false;
        };
        !base.nat && (base.drops || !self.rules.is_empty())
    }
}

/// The hook of a base chain.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Base {
    /// The hook.
    pub hook: Hook,
    /// The priority; lower ones come first.
    pub priority: i32,
    /// `type nat`: it sees only the first packet of a connection.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub nat: bool,
    /// Whether its policy is drop.
    pub drops: bool,
    /// The devices it is bound to, if any.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub devices: Vec<String>,
}

/// A hook of the kernel.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Hook {
    /// At the device, before all others.
    Ingress,
    /// All received packets.
    Prerouting,
    /// Packets for this host.
    Input,
    /// Forwarded packets.
    Forward,
    /// Packets from this host.
    Output,
    /// All sent packets.
    Postrouting,
    /// At the device, after all others.
    Egress,
}

impl Hook {
    /// The nft keyword.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Ingress => "ingress",
            Self::Prerouting => "prerouting",
            Self::Input => "input",
            Self::Forward => "forward",
            Self::Output => "output",
            Self::Postrouting => "postrouting",
            Self::Egress => "egress",
        }
    }
}

/// A rule.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rule {
    /// The nft handle; 0 in legacy iptables.
    #[serde(default)]
    pub handle: u64,
    /// The comment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub comment: Option<String>,
    /// The expressions, in order.
    pub exprs: Vec<Expr>,
}

impl Rule {
    /// The IPv4 address to which the rule redirects packets, if it has one fixed address.
    pub fn new_destination(&self) -> Option<IpAddr> {
        let dnat = self
            .exprs
            .iter()
            .position(|expr| matches!(expr, Expr::Redirect { name } if name == "dnat"))?;

        // DNAT takes the address from a register, which is loaded right before it.
        let constants = self.exprs[..dnat]
            .iter()
            .rev()
            .map_while(|expr| match expr {
                Expr::Constant { data, .. } => Some(data.0.as_slice()),
                _ => None,
            });
        // Only a constant of four bytes is an IPv4 address. A range of addresses has two of them.
        let addrs: Vec<[u8; 4]> = constants.filter_map(|data| data.try_into().ok()).collect();
        match addrs[..] {
            [addr] => Some(addr.into()),
            _ => None,
        }
    }
}

/// The verdict of a rule or of an element of a verdict map.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Verdict {
    /// Accept: continue with the next base chain.
    Accept,
    /// Drop.
    Drop,
    /// Continue in another chain, and return.
    Jump(String),
    /// Continue in another chain, and return to the caller of this one.
    Goto(String),
    /// Return to the calling chain.
    Return,
    /// Continue with the next rule.
    Continue,
    /// Pass to a userspace program.
    Queue,
}
