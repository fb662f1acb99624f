//! Distinguishes a firewall that was closed on purpose from one that blocks the swarm by accident.
//!
//! An allow list is recognised by its effect: a packet from an address in the rules passes, and one from a stranger does not.

use super::forwarding::Forwarding;
use super::rule_owner::RuleOwner;
use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use swarm_facts::firewall::{
    Field, Flow, Location, Outcome, Packet, Protocol, Reach, Rule, Ruleset, Table, conditions,
    evaluate,
};
use swarm_facts::host::Address;

/// The most addresses or rules that are tried. A list of bans can have thousands.
const MAX_TRIALS: usize = 64;

/// How many members of sets are tried as destinations of a rule that names no address.
const MAX_SET_MEMBERS: usize = MAX_TRIALS / 8;

/// How far from the end of a subnet an unused address is looked for.
const MAX_OFFSET_FROM_END: u32 = 256;

/// The addresses or ports that a rule compares with a field. A subnet or a range gives its first value.
pub fn values_in_rule<T: std::str::FromStr>(table: &Table, rule: &Rule, field: &Field) -> Vec<T> {
    let (matches, _) = conditions(table, rule);
    let values = matches
        .iter()
        .filter(|condition| condition.field == *field)
        .flat_map(|condition| &condition.values);
    values
        .filter_map(|value| value.split(['/', '-']).next()?.parse().ok())
        .collect()
}

pub fn all_rules(ruleset: &Ruleset) -> impl Iterator<Item = (&Table, &Rule)> {
    ruleset.tables.iter().flat_map(|table| {
        table
            .chains
            .iter()
            .flat_map(|chain| &chain.rules)
            .map(move |rule| (table, rule))
    })
}

/// The addresses in all nftables sets and ipsets. A range gives its first address.
fn set_members(ruleset: &Ruleset) -> impl Iterator<Item = IpAddr> {
    let elements = ruleset
        .tables
        .iter()
        .flat_map(|table| &table.sets)
        .flat_map(|set| &set.elements);
    let nft_members = elements.filter_map(|element| {
        let key = element.key.as_ref()?.0.as_slice();
        <[u8; 4]>::try_from(key)
            .map(IpAddr::from)
            .or_else(|_| <[u8; 16]>::try_from(key).map(IpAddr::from))
            .ok()
    });

    let ipset_parts = ruleset
        .ipsets
        .iter()
        .flat_map(|set| &set.members)
        .flat_map(|member| &member.reach);
    nft_members.chain(ipset_parts.filter_map(|part| match part {
        Reach::Addrs(first, _) => Some(*first),
        _ => None,
    }))
}

/// The hosts of a subnet that the rules or their sets name in a field.
pub fn hosts_named(ruleset: &Ruleset, field: &Field, subnet: Address) -> BTreeSet<IpAddr> {
    let named = all_rules(ruleset).flat_map(|(table, rule)| values_in_rule(table, rule, field));
    let hosts: BTreeSet<IpAddr> = named
        .chain(set_members(ruleset))
        .filter(|addr| subnet.covers(*addr))
        .collect();
    hosts.into_iter().take(MAX_TRIALS).collect()
}

/// The addresses that dropping rules name in a field.
pub fn banned_addresses(ruleset: &Ruleset, field: &Field) -> BTreeSet<IpAddr> {
    let bans =
        all_rules(ruleset).filter(|(table, rule)| super::rule_owner::drops_or_rejects(table, rule));
    bans.flat_map(|(table, rule)| values_in_rule(table, rule, field))
        .collect()
}

/// Picks an address near the end of the subnet that belongs to no known host.
pub fn stranger_in(subnet: Address, known: &BTreeSet<IpAddr>) -> Option<IpAddr> {
    // Offset 0 would be the broadcast address.
    (1..=MAX_OFFSET_FROM_END)
        .filter_map(|offset| address_before_end(subnet, offset))
        .find(|addr| subnet.covers(*addr) && *addr != subnet.addr && !known.contains(addr))
}

fn address_before_end(subnet: Address, offset: u32) -> Option<IpAddr> {
    let prefix = u32::from(subnet.prefix);
    match subnet.addr {
        IpAddr::V4(addr) => {
            let last = addr.to_bits() | u32::MAX.checked_shr(prefix)?;
            Some(Ipv4Addr::from(last.checked_sub(offset)?).into())
        }
        IpAddr::V6(addr) => {
            let last = addr.to_bits() | u128::MAX.checked_shr(prefix)?;
            Some(Ipv6Addr::from(last.checked_sub(offset.into())?).into())
        }
    }
}

fn passes(ruleset: &Ruleset, packet: &Packet) -> bool {
    evaluate(ruleset, packet) == Outcome::Passes
}

/// Whether the rules that block the connections of containers to the outside were written to do so.
pub fn is_egress_policy(
    ruleset: &Ruleset,
    forwarding: &Forwarding,
    blocking: &Location<'_>,
) -> bool {
    // Programs such as tailscaled add rules that the operator did not choose.
    if matches!(
        RuleOwner::of(blocking),
        RuleOwner::Tailscale | RuleOwner::Ban(_) | RuleOwner::Firewalld { panic: true, .. }
    ) {
        return false;
    }

    let [outgoing, ..] = forwarding.outward();
    // This is a container's reply to a client of a published port. If it passes while new connections are singled out,
    // the rules let containers answer but not connect.
    let reply = Packet {
        flow: Flow::Answer,
        source_port: outgoing.destination_port,
        destination_port: None,
        redirected: true,
        ..outgoing.clone()
    };
    let may_only_answer = passes(ruleset, &reply) && singles_out_traffic(blocking);
    may_only_answer || allows_some_destination(ruleset, &outgoing, blocking)
}

/// Whether a rule blocks by interface, address or port. One that blocks everything may be older than Docker on this host.
pub fn singles_out_traffic(blocking: &Location<'_>) -> bool {
    // Without a rule, the chain's policy blocks, and that applies to all traffic.
    let Some((_, blocking_rule)) = blocking.rule else {
        return false;
    };
    let table = blocking.table;
    let is_for_containers = blocking.path.last() == Some(&"DOCKER-USER");
    if is_for_containers || has_conditions(table, blocking_rule) {
        return true;
    }

    // The condition may also be on the jump to the rule's chain.
    table
        .chains
        .iter()
        .flat_map(|chain| &chain.rules)
        .any(|rule| jumps_to(table, rule, &blocking.chain.name) && has_conditions(table, rule))
}

pub fn has_conditions(table: &Table, rule: &Rule) -> bool {
    let (matches, _) = conditions(table, rule);
    !matches.is_empty()
}

/// Whether the rule has an action such as `jump CHAIN` or `goto CHAIN`.
fn jumps_to(table: &Table, rule: &Rule, chain: &str) -> bool {
    let (_, actions) = conditions(table, rule);
    actions
        .iter()
        .filter_map(|action| action.split_once(' '))
        .any(|(_, target)| target == chain)
}

/// Tries the destinations and ports that the rules on the packet's path name. If one passes, the rules are an allow list.
fn allows_some_destination(ruleset: &Ruleset, outgoing: &Packet, blocking: &Location<'_>) -> bool {
    let trials = named_destinations(ruleset, outgoing, blocking)
        .into_iter()
        .filter(|(addr, _)| addr.is_ipv4())
        .take(MAX_TRIALS);
    for (destination, destination_port) in trials {
        for protocol in [Protocol::Tcp, Protocol::Udp] {
            let packet = Packet {
                protocol,
                destination,
                destination_port,
                ..outgoing.clone()
            };
            if passes(ruleset, &packet) {
                return true;
            }
        }
    }
    false
}

/// The address and port of each rule on the path. A rule without an address may use a set, so it gets a few set members.
fn named_destinations(
    ruleset: &Ruleset,
    outgoing: &Packet,
    blocking: &Location<'_>,
) -> BTreeSet<(IpAddr, Option<u16>)> {
    let mut fallbacks: Vec<IpAddr> = set_members(ruleset).take(MAX_SET_MEMBERS).collect();
    fallbacks.push(outgoing.destination);
    let chains_on_path = blocking
        .table
        .chains
        .iter()
        .filter(|chain| blocking.path.contains(&chain.name.as_str()));

    let mut destinations = BTreeSet::new();
    for rule in chains_on_path.flat_map(|chain| &chain.rules) {
        let port = values_in_rule(blocking.table, rule, &Field::DestinationPort)
            .pop()
            .or(outgoing.destination_port);
        if let Some(addr) = values_in_rule(blocking.table, rule, &Field::Destination).pop() {
            destinations.insert((addr, port));
        } else {
            destinations.extend(fallbacks.iter().map(|addr| (*addr, port)));
        }
    }
    destinations
}
