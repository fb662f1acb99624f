//! Which firewall rules the engine keeps.

use swarm_facts::firewall::{Expr, Family, Ruleset, Table, Verdict};
use swarm_facts::{Gap, Host};

/// Where the engine keeps its rules.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::host) enum RuleBackend {
    /// iptables, which is the default.
    Iptables,
    /// nftables (`"firewall-backend": "nftables"`).
    Nftables,
    /// The engine writes no rules (`"iptables": false`).
    Disabled,
}

/// Reads the backend from dockerd's flags and from daemon.json.
pub(in crate::host) fn rule_backend(host: &Host) -> Result<RuleBackend, Gap> {
    let engine = host.engine.get()?;
    let file_options = host.daemon_options()?;
    // A flag takes precedence over the file. A JSON value such as `false` becomes its text.
    let option = |name: &str| {
        if let Some(flag) = engine.running().and_then(|process| process.flag(name)) {
            return Some(flag.to_owned());
        }
        let value = file_options?.get(name)?;
        Some(
            value
                .as_str()
                .map_or_else(|| value.to_string(), str::to_owned),
        )
    };

    // These are the spellings of false in a flag of a Go program.
    let is_disabled = option("iptables")
        .is_some_and(|value| matches!(value.to_lowercase().as_str(), "false" | "f" | "0"));
    Ok(if is_disabled {
        RuleBackend::Disabled
    } else if option("firewall-backend").as_deref() == Some("nftables") {
        RuleBackend::Nftables
    } else {
        RuleBackend::Iptables
    })
}

/// Whether a table of this name has the chain.
pub(in crate::host) fn has_chain(rules: &Ruleset, table: &str, chain: &str) -> bool {
    tables(rules, table).any(|table| table.chains.iter().any(|candidate| candidate.name == chain))
}

/// Whether a rule of a chain jumps to one of these chains.
pub(in crate::host) fn jumps(rules: &Ruleset, table: &str, from: &str, to: &[&str]) -> bool {
    let is_jump = |expr: &Expr| match expr {
        Expr::Verdict {
            verdict: Verdict::Jump(chain) | Verdict::Goto(chain),
        } => to.contains(&chain.as_str()),
        _ => false,
    };
    tables(rules, table)
        .flat_map(|table| &table.chains)
        .filter(|chain| chain.name == from)
        .flat_map(|chain| &chain.rules)
        .any(|rule| rule.exprs.iter().any(is_jump))
}

/// The IPv4 tables of this name in both iptables backends.
pub(in crate::host) fn tables<'a>(
    rules: &'a Ruleset,
    name: &'a str,
) -> impl Iterator<Item = &'a Table> {
    rules
        .tables
        .iter()
        .filter(move |table| table.family == Family::Ip && table.name == name)
}
