//! The firewall rules that a start of dockerd removes or overtakes. It respects only those in DOCKER-USER.
//!
//! Source: moby `daemon/libnetwork/drivers/bridge/internal/iptabler/iptabler.go`; Docker docs "Docker with iptables".

use super::{Loss, LossKind, Site};
use crate::host::firewall::policy::named_in;
use crate::host::firewall::rule_owner::render;
use std::net::IpAddr;
use swarm_facts::firewall::{Chain, Expr, Field, Location, Rule, Table, Verdict, Xt};

/// The chain that dockerd empties when it starts.
const EMPTIED: &str = "DOCKER";

/// The first guard that would stop working when dockerd starts on this machine.
pub(super) fn lost_guard(site: &Site<'_>) -> Option<Loss> {
    let ruleset = site.host?.firewall.peek()?;

    for table in ruleset.tables.iter().filter(|table| table.name == "filter") {
        for chain in &table.chains {
            let rules = displaced_rules(chain);
            let Some(index) = rules.iter().position(|rule| is_guard(table, rule)) else {
                continue;
            };

            let location = Location {
                table,
                chain,
                rule: Some((index + 1, &rules[index])),
                path: vec![chain.name.as_str()],
            };
            let summary = format!(
                "after a restart of dockerd on {}, the rule `{}` would no longer guard containers, because it is not in DOCKER-USER",
                site.name,
                render(&location)
            );
            return Some(Loss::new(LossKind::Opening, &site.name, summary));
        }
    }
    None
}

/// The rules of a chain that dockerd deletes, or puts its own rules in front of.
fn displaced_rules(chain: &Chain) -> &[Rule] {
    match chain.name.as_str() {
        EMPTIED => &chain.rules,
        "FORWARD" => {
            // The jump to DOCKER-USER accepts nothing, so a rule right behind it works too.
            let first_of_engine = chain.rules.iter().position(|rule| {
                matches!(verdict(rule), Some(Verdict::Jump(to)) if to.starts_with("DOCKER") && to != "DOCKER-USER")
            });
            &chain.rules[..first_of_engine.unwrap_or(chain.rules.len())]
        }
        _ => &[],
    }
}

/// Whether a rule may stop packets for some ports or from some senders. The engine's own drops name only interfaces.
fn is_guard(table: &Table, rule: &Rule) -> bool {
    let names_original_port = rule.exprs.iter().any(|expr| {
        matches!(
            expr,
            Expr::Match {
                ask: Xt::FirstPorts { .. },
                ..
            }
        )
    });
    let is_selective = names_original_port
        || !named_in::<u16>(table, rule, &Field::DestinationPort).is_empty()
        || !named_in::<IpAddr>(table, rule, &Field::Source).is_empty();

    let may_stop = crate::host::firewall::remedy::turns_away(table, rule)
        || matches!(verdict(rule), Some(Verdict::Jump(to)) if !to.starts_with("DOCKER"));
    is_selective && may_stop
}

fn verdict(rule: &Rule) -> Option<&Verdict> {
    rule.exprs.iter().find_map(|expr| match expr {
        Expr::Verdict { verdict } => Some(verdict),
        _ => None,
    })
}
