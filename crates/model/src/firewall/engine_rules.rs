//! Which firewall rules the engine keeps.

use swarm_facts::firewall::{Chain, Expr, Family, Location, Ruleset, Table, Verdict};

/// The table in which the nftables backend keeps the rules of its bridges and published ports.
pub const BRIDGE_TABLE: &str = "docker-bridges";

/// Whether this is a table of the nftables backend, which shares none with other programs.
pub fn is_engine_table(table: &Table) -> bool {
    table.name.starts_with("docker-")
}

/// Whether the rules are those of the nftables backend. Any chains of the engine in iptables are then left over.
pub fn has_bridge_table(rules: &Ruleset) -> bool {
    tables(rules, BRIDGE_TABLE).next().is_some()
}

/// Whether the engine writes the rules of this chain.
pub fn is_engine_chain(table: &Table, chain: &str) -> bool {
    is_engine_table(table) || (chain.starts_with("DOCKER") && chain != "DOCKER-USER")
}

/// Whether the engine has written the rule at this location.
pub fn is_engine_rule(location: &Location<'_>) -> bool {
    is_engine_chain(location.table, &location.chain.name)
}

/// Whether the engine's own rules should have accepted a packet that was dropped here, by a policy or within one of its chains.
pub fn is_left_to_engine(location: &Location<'_>, rules: &Ruleset) -> bool {
    let table = location.table;
    if has_bridge_table(rules) {
        // An accept in one table does not overrule a drop in another.
        return is_engine_table(table);
    }

    let is_own = |chain: &str| is_engine_chain(table, chain);
    let has_engine_chains = table.chains.iter().any(|chain| is_own(&chain.name));
    has_engine_chains && (location.rule.is_none() || location.path.iter().copied().any(is_own))
}

/// The chains of a table that a packet can get to from one of these, by a jump or through a map of verdicts.
pub fn reachable_chains(table: &Table, is_start: impl Fn(&Chain) -> bool) -> Vec<&Chain> {
    let (mut reached, mut others): (Vec<&Chain>, Vec<&Chain>) =
        table.chains.iter().partition(|chain| is_start(chain));
    let mut next = 0;
    while let Some(chain) = reached.get(next) {
        let exprs = chain.rules.iter().flat_map(|rule| &rule.exprs);
        let targets = Vec::from_iter(exprs.flat_map(|expr| jump_targets(table, expr)));
        reached.extend(others.extract_if(.., |other| targets.contains(&other.name.as_str())));
        next += 1;
    }
    reached
}

fn jump_targets<'a>(table: &'a Table, expr: &'a Expr) -> Vec<&'a str> {
    let verdicts = match expr {
        Expr::Verdict { verdict } => vec![verdict],
        Expr::Lookup { set: name, .. } => {
            let sets = table.sets.iter().filter(|set| set.name == *name);
            let elements = sets.flat_map(|set| &set.elements);
            elements
                .filter_map(|element| element.verdict.as_ref())
                .collect()
        }
        _ => Vec::new(),
    };
    let targets = verdicts.into_iter().filter_map(|verdict| match verdict {
        Verdict::Jump(chain) | Verdict::Goto(chain) => Some(chain.as_str()),
        _ => None,
    });
    targets.collect()
}

/// Whether a table of this name has the chain.
pub fn has_chain(rules: &Ruleset, table: &str, chain: &str) -> bool {
    tables(rules, table).any(|table| table.chains.iter().any(|candidate| candidate.name == chain))
}

/// Whether a rule of a chain jumps to one of these chains.
pub fn jumps(rules: &Ruleset, table: &str, from: &str, to: &[&str]) -> bool {
    tables(rules, table).any(|table| {
        let chains = table.chains.iter().filter(|chain| chain.name == from);
        let exprs = chains
            .flat_map(|chain| &chain.rules)
            .flat_map(|rule| &rule.exprs);
        exprs
            .flat_map(|expr| jump_targets(table, expr))
            .any(|target| to.contains(&target))
    })
}

/// The IPv4 tables of this name in both iptables backends.
pub fn tables<'a>(rules: &'a Ruleset, name: &'a str) -> impl Iterator<Item = &'a Table> {
    rules
        .tables
        .iter()
        .filter(move |table| table.family == Family::Ip && table.name == name)
}
