//! Reads the firewall rules of this network namespace from the kernel. Nothing is changed, and no module is loaded.

pub(super) mod attributes;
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

use super::{Artifact, Session, modules, why};
use std::time::Duration;
use std::{io, thread};
use swarm_facts::firewall::{Expr, Family, Ruleset, Table, Verdict};
use swarm_facts::{GapReason, artifact};

pub(super) use conntrack::gossip_clients;
pub(super) use firewalld::firewalld;

/// The chains whose jump the engine removes and inserts again at the top whenever it creates a network
/// (libnetwork `arrangeUserFilterRule`).
const IN_FRONT: [&str; 3] = ["DOCKER-USER", "DOCKER-FORWARD", "DOCKER-ISOLATION-STAGE-1"];
/// The maximum duration of that on a busy host, and the interval of the checks.
const PAUSE: Duration = Duration::from_millis(300);
const LOOKS: u32 = 3;

pub(super) async fn firewall(session: &Session) -> Vec<Artifact> {
    let origin = "netlink: nf_tables; getsockopt(2) of ip_tables and ip6_tables";
    let reader = Reader::of(session).await;
    let read = move || settled(reader.nf_tables).map_err(|error| gap(&error));
    session.read_here::<artifact::Firewall>(origin, read).await
}

/// Reads the rules of whichever network namespace the thread is in.
#[derive(Clone, Copy, Default)]
pub(super) struct Reader {
    /// Without the module there are no rules, and a question would load it.
    nf_tables: bool,
}

impl Reader {
    pub(super) async fn of(session: &Session) -> Self {
        Self {
            nf_tables: !modules::is_unloaded(session, "nf_tables").await,
        }
    }

    /// All tables, where they can be read.
    pub(super) fn all(self) -> Option<Ruleset> {
        ruleset(self.nf_tables).ok()
    }

    /// The tables that may drop packets, where there are any.
    pub(super) fn filters(self) -> Option<Ruleset> {
        self.all()?.filters()
    }
}

/// The rules, after the engine has finished changing them.
fn settled(nf_tables: bool) -> io::Result<Ruleset> {
    let mut rules = ruleset(nf_tables)?;
    for _ in 0..LOOKS {
        if !is_moving(&rules) {
            break;
        }
        thread::sleep(PAUSE);
        rules = ruleset(nf_tables)?;
    }
    Ok(rules)
}

/// Whether one of these chains exists without a jump to it.
fn is_moving(rules: &Ruleset) -> bool {
    let leads = |table: &Table, to: &str| {
        let jump = |expr: &Expr| matches!(expr, Expr::Verdict { verdict: Verdict::Jump(chain) | Verdict::Goto(chain) } if chain == to);
        table
            .chains
            .iter()
            .flat_map(|chain| &chain.rules)
            .any(|rule| rule.exprs.iter().any(jump))
    };
    rules
        .tables
        .iter()
        .filter(|table| table.family == Family::Ip)
        .any(|table| {
            let mut chains = table.chains.iter().map(|chain| chain.name.as_str());
            chains.any(|chain| IN_FRONT.contains(&chain) && !leads(table, chain))
        })
}

/// The rules of the network namespace of this thread.
fn ruleset(nf_tables: bool) -> io::Result<Ruleset> {
    if cfg!(target_endian = "big") {
        return Err(io::Error::new(
            io::ErrorKind::Unsupported,
            "rules are read on little-endian machines alone",
        ));
    }
    let mut tables = if nf_tables {
        tables::tables()?
    } else {
        Vec::new()
    };
    tables.extend(legacy::tables()?);
    // Without the ipsets, rules that refer to them are undetermined.
    let ipsets = ipsets::ipsets(&mut tables).unwrap_or_default();
    Ok(Ruleset { tables, ipsets })
}

fn gap(error: &io::Error) -> GapReason {
    match error.kind() {
        io::ErrorKind::InvalidData => GapReason::Malformed {
            line: 0,
            what: error.to_string(),
        },
        io::ErrorKind::Unsupported => GapReason::NotApplicable {
            reason: error.to_string(),
        },
        _ => why(error, "read the packet filter's rules"),
    }
}
