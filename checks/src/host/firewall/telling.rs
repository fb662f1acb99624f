//! The rules that a reader of `show` needs, out of the hundreds that a node has.

use super::rule_owner::render;
use swarm_facts::firewall::{Expr, Family, Location, Ruleset, Verdict};

/// Policies and rules for IPv4 that drop, reject or translate, and after them the operator's own rules that accept.
pub fn telling_rules(rules: &Ruleset) -> Vec<String> {
    let (mut stopping, mut accepting) = (Vec::new(), Vec::new());
    for table in rules
        .tables
        .iter()
        .filter(|table| table.family != Family::Ip6 && !table.dormant)
    {
        for chain in &table.chains {
            let shown = |rule| {
                render(&Location {
                    table,
                    chain,
                    rule,
                    path: Vec::new(),
                })
            };
            let is_of_engine = chain.name.starts_with("DOCKER") && chain.name != "DOCKER-USER";
            stopping.extend(
                chain
                    .base
                    .iter()
                    .filter(|base| base.drops)
                    .map(|_| shown(None)),
            );
            for (number, rule) in (1..).zip(&chain.rules) {
                match rule.exprs.last() {
                    Some(Expr::Verdict { .. }) if is_of_engine => {}
                    Some(Expr::Verdict {
                        verdict: Verdict::Accept,
                    }) => accepting.push(shown(Some((number, rule)))),
                    Some(Expr::Verdict { verdict }) if *verdict != Verdict::Drop => {}
                    _ => stopping.push(shown(Some((number, rule)))),
                }
            }
        }
    }
    [stopping, accepting].concat()
}
