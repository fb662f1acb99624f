//! Whether the packets of containers leave the node with its own address.

use swarm_facts::firewall::{Chain, Expr, Field, Hook, Rule, Ruleset, Table, conditions};
use swarm_facts::host::Address;
use swarm_facts::network::Network;
use swarm_model::firewall::engine_rules::{BRIDGE_TABLE, reachable_chains, tables};
use swarm_model::networks::gateway_bridge::GATEWAY;

/// Returns the IPv4 subnet of docker_gwbridge if it should be masqueraded but no rule does that.
pub(in crate::host) fn subnet_without_nat(
    networks: &[Network],
    rules: &Ruleset,
) -> Option<Address> {
    let bridge = networks
        .iter()
        .find(|network| network.name == GATEWAY && network.masqueraded)?;
    let mut subnets = bridge.cidrs();
    let subnet = subnets.find(|subnet| subnet.addr.is_ipv4())?;
    (!has_source_nat(&subnet, GATEWAY, rules)).then_some(subnet)
}

/// Whether a rule may give the packets of a bridge's subnet the address of the node.
pub(super) fn has_source_nat(subnet: &Address, bridge: &str, rules: &Ruleset) -> bool {
    let is_postrouting = |chain: &Chain| {
        let base = chain.base.as_ref();
        base.is_some_and(|base| base.hook == Hook::Postrouting)
    };
    let mut nat_tables = tables(rules, "nat").chain(tables(rules, BRIDGE_TABLE));
    nat_tables.any(|table| {
        let chains = reachable_chains(table, is_postrouting).into_iter();
        let mut own_rules = chains.flat_map(|chain| &chain.rules);
        own_rules.any(|rule| changes_source(rule) && may_match(table, rule, subnet, bridge))
    })
}

/// An unknown target counts too, because it may do source NAT.
fn changes_source(rule: &Rule) -> bool {
    rule.exprs
        .iter()
        .any(|expr| matches!(expr, Expr::Masquerade { .. } | Expr::Unknown { .. }))
}

/// Whether a packet from the subnet that leaves the node may match the rule. Negated conditions, such as
/// `! -o docker_gwbridge`, and conditions on other fields are assumed to hold.
fn may_match(table: &Table, rule: &Rule, subnet: &Address, bridge: &str) -> bool {
    let (matches, _) = conditions(table, rule);
    matches
        .iter()
        .filter(|condition| !condition.negated)
        .all(|condition| match condition.field {
            Field::Source => condition
                .values
                .iter()
                .any(|value| may_cover(value, subnet)),
            // A rule that matches only packets into the bridge is for connections from the node itself, so it does not count.
            Field::OutInterface => condition.values.iter().any(|name| name != bridge),
            // A rule for some destinations leaves all others without NAT.
            Field::Destination => condition.values.iter().any(|value| value.ends_with("/0")),
            _ => true,
        })
}

/// Whether a rule's source overlaps the subnet. A source that is neither a prefix nor an address, such as a named set, is
/// assumed to overlap it.
fn may_cover(value: &str, subnet: &Address) -> bool {
    let as_single_address = || value.parse().ok().map(|addr| Address { addr, prefix: 32 });
    value
        .parse()
        .ok()
        .or_else(as_single_address)
        .is_none_or(|source: Address| source.overlaps(subnet))
}
