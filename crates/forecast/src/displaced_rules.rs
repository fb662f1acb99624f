//! When dockerd starts, it deletes or bypasses the firewall rules that guard containers, unless they are in DOCKER-USER.
//!
//! Source: moby `daemon/libnetwork/drivers/bridge/internal/iptabler/iptabler.go`; Docker docs "Docker with iptables".

use super::{Loss, LossKind, MissingFacts, Site};
use std::net::IpAddr;
use swarm_facts::firewall::{Chain, Expr, Field, Location, Rule, Table, Verdict, Xt, conditions};
use swarm_model::firewall::engine_rules::has_bridge_table;
use swarm_model::firewall::policy::values_in_rule;
use swarm_model::firewall::rule_owner::drops_or_rejects;
use swarm_model::firewall::rule_owner::render_rule;

/// Finds the first "guard", a user's rule that blocks some container traffic, that a start of dockerd would disable.
pub(crate) fn lost_guard(site: &Site<'_>) -> Result<Option<Loss>, MissingFacts> {
    let ruleset = site.facts()?.firewall.get()?;
    // The nftables backend leaves the chains of iptables alone.
    if has_bridge_table(ruleset) {
        return Ok(None);
    }

    for table in ruleset.tables.iter().filter(|table| table.name == "filter") {
        for chain in &table.chains {
            let rules = displaced_rules(chain);
            let Some(index) = rules.iter().position(|rule| is_guard(table, chain, rule)) else {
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
                render_rule(&location)
            );
            return Ok(Some(Loss::new(LossKind::Opening, &site.name, summary)));
        }
    }
    Ok(None)
}

/// The rules of a chain that dockerd deletes, or puts its own rules in front of.
fn displaced_rules(chain: &Chain) -> &[Rule] {
    match chain.name.as_str() {
        // dockerd leaves DOCKER-USER alone. DOCKER-INTERNAL and the isolation chains hold the engine's own drop rules,
        // which would be mistaken for guards.
        name if name == "DOCKER-USER"
            || name == "DOCKER-INTERNAL"
            || name.starts_with("DOCKER-ISOLATION") =>
        {
            &[]
        }
        name if name.starts_with("DOCKER") => &chain.rules,
        "FORWARD" => {
            // The rules above the engine's first jump decide first now, and dockerd puts its jumps back in front of them.
            // The jump to DOCKER-USER does not count, because it accepts nothing.
            let first_engine_jump = chain.rules.iter().position(|rule| {
                jump_target(rule).is_some_and(|to| to.starts_with("DOCKER") && to != "DOCKER-USER")
            });
            &chain.rules[..first_engine_jump.unwrap_or(chain.rules.len())]
        }
        _ => &[],
    }
}

/// Whether a rule may stop some packets on their way to or from containers.
fn is_guard(table: &Table, chain: &Chain, rule: &Rule) -> bool {
    // `FirstPorts` matches a port before DNAT, as `--ctorigdstport` does.
    let names_original_port = rule.exprs.iter().any(|expr| {
        matches!(
            expr,
            Expr::Match {
                ask: Xt::FirstPorts { .. },
                ..
            }
        )
    });
    let names_port_or_address = names_original_port
        || !values_in_rule::<u16>(table, rule, &Field::DestinationPort).is_empty()
        || !values_in_rule::<IpAddr>(table, rule, &Field::Source).is_empty()
        || !values_in_rule::<IpAddr>(table, rule, &Field::Destination).is_empty();

    // The engine's own drop rules name only interfaces, and never come before its jumps in FORWARD. So a rule is the user's
    // if it names a port or an address, or if it comes before those jumps.
    let is_above_engine =
        chain.name == "FORWARD" && displaced_rules(chain).len() < chain.rules.len();
    let (rule_conditions, _) = conditions(table, rule);
    let has_conditions = !rule_conditions.is_empty();
    let is_selective = names_port_or_address || (is_above_engine && has_conditions);

    let jumps_to_user_chain = jump_target(rule).is_some_and(|to| !to.starts_with("DOCKER"));
    (drops_or_rejects(table, rule) && is_selective)
        || (jumps_to_user_chain && names_port_or_address)
}

fn jump_target(rule: &Rule) -> Option<&str> {
    match verdict_of(rule)? {
        Verdict::Jump(chain) => Some(chain),
        _ => None,
    }
}

fn verdict_of(rule: &Rule) -> Option<&Verdict> {
    rule.exprs.iter().find_map(|expr| match expr {
        Expr::Verdict { verdict } => Some(verdict),
        _ => None,
    })
}
