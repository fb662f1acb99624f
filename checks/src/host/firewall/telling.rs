//! Selects the firewall rules that `show` prints, out of the hundreds that a node has.

use swarm_facts::firewall::{Expr, Family, Location, Ruleset, Verdict};
use swarm_model::firewall::engine_rules::is_engine_chain;
use swarm_model::firewall::rule_owner::render_rule;

/// Policies and rules for IPv4 that drop, reject or translate, and after them the operator's own rules that accept.
pub fn notable_rules(rules: &Ruleset) -> Vec<String> {
    let mut stopping_rules = Vec::new();
    let mut accepting_rules = Vec::new();
    for table in rules
        .tables
        .iter()
        .filter(|table| table.family != Family::Ip6 && !table.dormant)
    {
        for chain in &table.chains {
            let render = |rule| {
                render_rule(&Location {
                    table,
                    chain,
                    rule,
                    path: Vec::new(),
                })
            };
            if chain.base.as_ref().is_some_and(|base| base.drops) {
                let chain_policy = render(None);
                stopping_rules.push(chain_policy);
            }

            let is_in_engine_chain = is_engine_chain(table, &chain.name);
            for (number, rule) in (1..).zip(&chain.rules) {
                match rule.exprs.last() {
                    // Of the engine's own rules, those that merely accept, drop or jump are left out.
                    Some(Expr::Verdict { .. }) if is_in_engine_chain => {}
                    Some(Expr::Verdict {
                        verdict: Verdict::Accept,
                    }) => accepting_rules.push(render(Some((number, rule)))),
                    Some(Expr::Lookup { .. }) if is_in_engine_chain => {}
                    // Jumps and returns decide nothing by themselves.
                    Some(Expr::Verdict { verdict }) if *verdict != Verdict::Drop => {}
                    _ => stopping_rules.push(render(Some((number, rule)))),
                }
            }
        }
    }
    [stopping_rules, accepting_rules].concat()
}
