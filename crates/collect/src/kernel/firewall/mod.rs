//! Reads the firewall rules of this network namespace from the kernel. Nothing is changed, and no module is loaded.

pub(crate) mod attributes;
mod conntrack;
mod expressions;
mod firewalld;
mod ipsets;
mod legacy;
mod message;
mod sets;
mod tables;
#[cfg(test)]
mod tests;
mod uapi;
mod xt;

use crate::kernel::modules;
use crate::{Artifact, Session, io_gap};
use std::time::Duration;
use std::{io, thread};
use swarm_facts::firewall::{Expr, Family, Ruleset, Table, Verdict};
use swarm_facts::{FactGroup, GapReason, artifact};

pub(crate) use conntrack::collect_gossip_clients;
pub(crate) use firewalld::collect_firewalld;

/// The chains whose jump the engine removes and inserts again at the top whenever it creates a network
/// (libnetwork `arrangeUserFilterRule`).
const REINSERTED_CHAINS: [&str; 3] = ["DOCKER-USER", "DOCKER-FORWARD", "DOCKER-ISOLATION-STAGE-1"];
/// While such a jump is missing, the rules are read again after this pause. A busy host may need several attempts.
const PAUSE: Duration = Duration::from_millis(300);
const MAX_RETRIES: u32 = 3;

pub(crate) async fn collect_firewall(session: &Session) -> Vec<Artifact> {
    let origin = "netlink: nf_tables; getsockopt(2) of ip_tables and ip6_tables";
    let reader = Reader::of(session).await;
    // Rules that are older than the engine's list of published ports would seem to lack the newest port.
    if session.options.needs.contains(&FactGroup::Networks) {
        let networks = session.fact::<artifact::Networks>();
        let _ = tokio::time::timeout(session.options.deadline / 4, networks).await;
    }
    let read = move || read_settled_ruleset(reader.nf_tables).map_err(|error| firewall_gap(&error));
    session
        .collect_from_network::<artifact::Firewall>(origin, read)
        .await
}

/// Reads the rules of whichever network namespace the thread is in.
#[derive(Clone, Copy, Default)]
pub(crate) struct Reader {
    /// Whether to query nf_tables. An unloaded module has no rules, and a query would load it.
    nf_tables: bool,
}

impl Reader {
    pub(crate) async fn of(session: &Session) -> Self {
        Self {
            nf_tables: !modules::is_unloaded(session, "nf_tables").await,
        }
    }

    /// Returns `None` if the rules cannot be read.
    pub(crate) fn all(self) -> Option<Ruleset> {
        read_ruleset(self.nf_tables).ok()
    }

    /// Returns the tables that may drop packets, if there are any.
    pub(crate) fn filters(self) -> Option<Ruleset> {
        self.all()?.filters()
    }
}

/// The rules, after the engine has finished changing them.
fn read_settled_ruleset(nf_tables: bool) -> io::Result<Ruleset> {
    let mut rules = read_ruleset(nf_tables)?;
    for _ in 0..MAX_RETRIES {
        if !is_being_rearranged(&rules) {
            break;
        }
        thread::sleep(PAUSE);
        rules = read_ruleset(nf_tables)?;
    }
    Ok(rules)
}

/// Whether one of the [`REINSERTED_CHAINS`] chains exists without a jump to it.
fn is_being_rearranged(rules: &Ruleset) -> bool {
    rules
        .tables
        .iter()
        .filter(|table| table.family == Family::Ip)
        .any(|table| {
            let mut chains = table.chains.iter().map(|chain| chain.name.as_str());
            chains.any(|chain| REINSERTED_CHAINS.contains(&chain) && !has_jump_to(table, chain))
        })
}

fn has_jump_to(table: &Table, target: &str) -> bool {
    let rules = table.chains.iter().flat_map(|chain| &chain.rules);
    rules.flat_map(|rule| &rule.exprs).any(|expr| match expr {
        Expr::Verdict {
            verdict: Verdict::Jump(chain) | Verdict::Goto(chain),
        } => chain == target,
        _ => false,
    })
}

/// The rules of the network namespace of this thread.
fn read_ruleset(nf_tables: bool) -> io::Result<Ruleset> {
    if cfg!(target_endian = "big") {
        return Err(io::Error::new(
            io::ErrorKind::Unsupported,
            "rules are read on little-endian machines alone",
        ));
    }

    let mut tables = if nf_tables {
        tables::read_tables()?
    } else {
        Vec::new()
    };
    tables.extend(legacy::read_tables()?);
    // Without the ipsets, rules that refer to them are undetermined.
    let ipsets = ipsets::read_ipsets(&mut tables).unwrap_or_default();
    Ok(Ruleset { tables, ipsets })
}

fn firewall_gap(error: &io::Error) -> GapReason {
    match error.kind() {
        io::ErrorKind::InvalidData => GapReason::Malformed {
            line: 0,
            what: error.to_string(),
        },
        io::ErrorKind::Unsupported => GapReason::NotApplicable {
            reason: error.to_string(),
        },
        _ => io_gap(error, "read the packet filter's rules"),
    }
}
