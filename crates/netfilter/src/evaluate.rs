//! Follows a packet through the base chains of all tables, in the kernel's order.
//!
//! Parts of the packet may be unknown, so a rule may or may not match. Each base chain therefore gives one final end, and a list
//! of places where the packet's path may have ended earlier. The first chain in which all of these block the packet decides.
//! Otherwise the first chain that does not certainly accept it decides, and if there is none, the packet passes.

mod walk;

use super::header::{Direction, Flow, Packet};
use super::rule::PacketState;
use super::{Base, Chain, Expr, Family, Hook, Rule, Ruleset, Table};
use walk::{End, Ending, PossibleEnd, Walk};

/// The effect of the rules on a packet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome<'a> {
    /// All chains accept the packet.
    Passes,
    /// The packet is dropped or rejected.
    Blocked {
        /// The rule or policy.
        location: Location<'a>,
        /// The kind of rejection; none for a drop.
        rejected: Option<&'a str>,
        /// A rule before this one may have blocked it already.
        maybe_dropped_earlier: bool,
    },
    /// The outcome depends on something unknown.
    Undetermined {
        /// The rule or policy.
        location: Location<'a>,
        /// The unknown thing, in words.
        depends_on: String,
        /// The rule or policy that would block the packet, if one is known.
        blocked_at: Option<Location<'a>>,
    },
    /// A rule changes the packet's destination.
    Redirected {
        /// The rule.
        location: Location<'a>,
        /// The action, such as `redirect`.
        how: &'a str,
    },
}

/// A rule, or the policy of a chain.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Location<'a> {
    /// The table.
    pub table: &'a Table,
    /// The chain that the rule is in.
    pub chain: &'a Chain,
    /// The rule with its number in the chain, from 1; none for the policy.
    pub rule: Option<(usize, &'a Rule)>,
    /// The chains that the packet passed in this table, in order.
    pub path: Vec<&'a str>,
}

/// The maximum number of rules that are evaluated for one packet.
const RULE_LIMIT: usize = 200_000;

/// Evaluates all chains that a packet passes between the wire and a program.
pub fn evaluate<'a>(ruleset: &'a Ruleset, packet: &Packet) -> Outcome<'a> {
    follow_connection(ruleset, packet, None)
}

/// Like [`evaluate`], for a connection that was made to `original_port` before DNAT changed its destination port.
pub fn evaluate_after_dnat<'a>(
    ruleset: &'a Ruleset,
    packet: &Packet,
    original_port: u16,
) -> Outcome<'a> {
    follow_connection(ruleset, packet, Some(original_port))
}

fn follow_connection<'a>(
    ruleset: &'a Ruleset,
    packet: &Packet,
    original_port: Option<u16>,
) -> Outcome<'a> {
    let mut packet_state = PacketState::new(packet, &ruleset.ipsets);
    packet_state.original_port = original_port;

    // A rule may have excluded an earlier packet from connection tracking, which changes the state of this one.
    for earlier_packet in packet.earlier_packets() {
        let mut earlier_state = PacketState::new(&earlier_packet, &ruleset.ipsets);
        earlier_state.original_port = original_port;
        traverse_hooks(ruleset, &mut earlier_state, Layer::Ip);
        packet_state.continue_from(&earlier_state);
    }
    traverse_hooks(ruleset, &mut packet_state, Layer::Ip)
}

/// Evaluates the chains that a received packet passes until it is routed, or until a rule changes its destination.
pub fn evaluate_before_routing<'a>(ruleset: &'a Ruleset, packet: &Packet) -> Outcome<'a> {
    traverse_hooks(
        ruleset,
        &mut PacketState::new(packet, &ruleset.ipsets),
        Layer::BeforeRouting,
    )
}

/// Evaluates the chains of the family bridge for a packet that the host receives from an unknown port of a bridge
/// ([`Direction::In`]), or sends to one ([`Direction::Out`]).
pub fn evaluate_on_bridge<'a>(
    ruleset: &'a Ruleset,
    packet: &Packet,
    direction: Direction,
) -> Outcome<'a> {
    let frame = Packet {
        direction,
        link: None,
        onward: None,
        ..packet.clone()
    };
    traverse_hooks(
        ruleset,
        &mut PacketState::new(&frame, &ruleset.ipsets),
        Layer::Bridge,
    )
}

/// Which tables see a packet.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Layer {
    Bridge,
    Ip,
    /// The IP tables, up to the routing decision.
    BeforeRouting,
}

fn traverse_hooks<'a>(
    ruleset: &'a Ruleset,
    packet_state: &mut PacketState<'_>,
    layer: Layer,
) -> Outcome<'a> {
    let packet = packet_state.packet;
    let base_chains = hooks(packet)
        .iter()
        .filter(|hook| layer != Layer::BeforeRouting || **hook <= Hook::Prerouting)
        .flat_map(|hook| base_chains_at(ruleset, packet, *hook, layer));

    // The first outcome other than a certain pass. It stands unless a later chain certainly blocks the packet.
    let mut tentative = None;
    let mut rules_left = RULE_LIMIT;
    for base_chain in base_chains {
        packet_state.enter(base_chain.base);
        // If the order of the legacy and nftables chains is unknown, the other one may or may not have set the mark by now.
        if base_chain.has_unknown_order && ruleset.tables.iter().any(sets_marks) {
            packet_state.forget_mark();
        }

        let can_filter = base_chain.base.drops || !base_chain.chain.rules.is_empty();
        if can_filter && is_after_snat(packet, base_chain.base) {
            // The rules cannot be evaluated without the new source address.
            tentative.get_or_insert_with(|| base_chain.undetermined_after_snat());
            continue;
        }

        let walk = Walk::new(packet_state, base_chain.table, &mut rules_left);
        let (end, earlier_ends) = walk.run(base_chain.chain, base_chain.base);
        if end.blocks() && earlier_ends.iter().all(|earlier| earlier.end.blocks()) {
            let maybe_dropped_earlier =
                tentative.is_some() || base_chain.has_unknown_order || !earlier_ends.is_empty();
            return end.outcome_after(maybe_dropped_earlier);
        }

        // After a redirect, the later chains see a different packet.
        let certainly_redirects =
            matches!(end.kind, Ending::Redirect(_)) && earlier_ends.is_empty();
        if layer == Layer::BeforeRouting && certainly_redirects {
            return tentative.unwrap_or_else(|| end.outcome());
        }

        // If every possible end accepts the packet, it does not matter which one is reached.
        let certainly_passes =
            end.accepts() && earlier_ends.iter().all(|earlier| earlier.end.accepts());
        if !certainly_passes && tentative.is_none() {
            tentative = Some(combine_ends(end, earlier_ends));
        }
    }
    tentative.unwrap_or(Outcome::Passes)
}

/// The outcome of a chain that neither certainly accepts nor certainly blocks the packet.
///
/// It is undetermined at the first of the earlier ends that can change the result. Without one, the final end decides.
fn combine_ends<'a>(end: End<'a>, earlier_ends: Vec<PossibleEnd<'a>>) -> Outcome<'a> {
    let blocked_at = earlier_ends
        .iter()
        .map(|earlier| &earlier.end)
        .chain([&end])
        .find(|end| end.blocks())
        .map(|end| end.location.clone());

    for earlier in earlier_ends {
        let both_accept = earlier.end.accepts() && end.accepts();
        if !both_accept {
            return Outcome::Undetermined {
                location: earlier.end.location,
                depends_on: earlier.depends_on,
                blocked_at,
            };
        }
    }
    end.outcome()
}

fn hooks(packet: &Packet) -> &'static [Hook] {
    match (packet.direction, packet.flow) {
        (Direction::In, _) => &[Hook::Ingress, Hook::Prerouting, Hook::Input],
        (Direction::Out, _) => &[Hook::Output, Hook::Postrouting, Hook::Egress],
        // A reply or a redirected packet may have had another address before routing, so the earlier hooks are left out.
        (Direction::Forward, flow) if flow == Flow::Answer || packet.redirected => {
            &[Hook::Forward, Hook::Postrouting, Hook::Egress]
        }
        (Direction::Forward, _) => &[
            Hook::Ingress,
            Hook::Prerouting,
            Hook::Forward,
            Hook::Postrouting,
            Hook::Egress,
        ],
    }
}

/// Whether a forwarded packet may have another source address in this chain, because SNAT (`NF_IP_PRI_NAT_SRC`) comes
/// before it.
fn is_after_snat(packet: &Packet, base: &Base) -> bool {
    const NAT_SRC: i32 = 100;
    let is_later_chain =
        base.hook == Hook::Egress || (base.hook == Hook::Postrouting && base.priority >= NAT_SRC);
    packet.direction == Direction::Forward && is_later_chain && !base.nat
}

/// A base chain that a packet passes.
struct BaseChain<'a> {
    table: &'a Table,
    chain: &'a Chain,
    base: &'a Base,
    /// Legacy iptables and nftables both have a chain here, and their order is unknown.
    has_unknown_order: bool,
}

impl<'a> BaseChain<'a> {
    fn undetermined_after_snat(&self) -> Outcome<'a> {
        Outcome::Undetermined {
            location: Location {
                table: self.table,
                chain: self.chain,
                rule: None,
                path: Vec::new(),
            },
            depends_on: "its source address after SNAT".to_owned(),
            blocked_at: None,
        }
    }
}

/// The base chains that a packet passes at a hook, in order.
fn base_chains_at<'a>(
    ruleset: &'a Ruleset,
    packet: &Packet,
    hook: Hook,
    layer: Layer,
) -> Vec<BaseChain<'a>> {
    let mut chains = Vec::new();
    for table in ruleset
        .tables
        .iter()
        .filter(|table| table_sees(table, packet, layer))
    {
        for chain in &table.chains {
            if let Some(base) = &chain.base
                && base.hook == hook
                && chain_sees(base, packet)
            {
                chains.push((table, chain, base));
            }
        }
    }

    // Of two with the same priority, the kernel evaluates the newer one first.
    chains.reverse();
    chains.sort_by_key(|(_, _, base)| base.priority);

    let mut base_chains = Vec::new();
    for &(table, chain, base) in &chains {
        let has_unknown_order = chains.iter().any(|(other_table, _, other_base)| {
            other_base.priority == base.priority && other_table.legacy != table.legacy
        });
        base_chains.push(BaseChain {
            table,
            chain,
            base,
            has_unknown_order,
        });
    }
    base_chains
}

fn table_sees(table: &Table, packet: &Packet, layer: Layer) -> bool {
    if table.dormant {
        return false;
    }
    if layer == Layer::Bridge {
        return table.family == Family::Bridge;
    }
    match table.family {
        Family::Arp | Family::Bridge => false,
        Family::Inet | Family::Netdev => true,
        Family::Ip => packet.source.is_ipv4(),
        Family::Ip6 => packet.source.is_ipv6(),
    }
}

fn chain_sees(base: &Base, packet: &Packet) -> bool {
    // A NAT chain sees only the first packet of a connection.
    if base.nat && packet.flow != Flow::New {
        return false;
    }

    // An ingress or egress chain is bound to certain devices. If the packet's interface is unknown, it may be one of them.
    let side = if base.hook == Hook::Egress {
        Direction::Out
    } else {
        Direction::In
    };
    match packet.link(side) {
        Some(link) => base.devices.is_empty() || base.devices.contains(&link.name),
        None => true,
    }
}

fn sets_marks(table: &Table) -> bool {
    let rules = table.chains.iter().flat_map(|chain| &chain.rules);
    rules
        .flat_map(|rule| &rule.exprs)
        .any(|expr| matches!(expr, Expr::SetMark { .. }))
}
