//! Checks that run before this host joins a swarm.

mod already_a_member;
mod clock_skew;
mod gossip_port_blocked;
mod manager_unreachable;
mod not_a_manager;
mod not_a_swarm_manager_port;
mod own_address;
mod root_ca_unavailable;
mod token_malformed;
mod token_of_another_swarm;

use swarm_facts::join::{Join, Manager, Resolution, TlsAnswer, TlsHandshake};
use swarm_facts::link::Outcome;
use swarm_facts::{Gap, Host, NodeName, Sourced};
use swarm_model::links::open_port::{Direction, open_port};
use swarm_model::{BuiltIn, Remedy, Subject};

pub const CHECKS: &[&BuiltIn] = &[
    &already_a_member::CHECK,
    &token_malformed::CHECK,
    &own_address::CHECK,
    &manager_unreachable::CHECK,
    &not_a_manager::CHECK,
    &token_of_another_swarm::CHECK,
    &root_ca_unavailable::CHECK,
    &clock_skew::CHECK,
    &not_a_swarm_manager_port::CHECK,
    &gossip_port_blocked::CHECK,
];

/// The manager to join, if its hostname resolves.
fn manager(join: &Sourced<Join>) -> Result<&Manager, Gap> {
    match &join.found {
        Resolution::Resolved(manager) => Ok(manager),
        Resolution::Unresolved { .. } => {
            Err(not_applicable(join, "its hostname cannot be resolved"))
        }
    }
}

fn tls_answer(join: &Sourced<Join>) -> Result<&TlsAnswer, Gap> {
    match &manager(join)?.greeting {
        Some(TlsHandshake::Tls(answer)) => Ok(answer),
        _ => Err(not_applicable(join, "no manager answers there")),
    }
}

/// The gap that skips a check whose precondition is missing, such as an answer from the manager.
fn not_applicable(join: &Sourced<Join>, reason: &str) -> Gap {
    let reason = format!("{}: {reason}", join.target);
    join.not_applicable(reason)
}

/// The path from this host to the manager, by the name on the command line.
fn link_to_manager(host: &Host, join: &Join) -> Subject {
    let to = join
        .target
        .rsplit_once(':')
        .map_or(join.target.as_str(), |(to, _)| to);
    Subject::link(host, to.into())
}

/// Opens a port of the manager, on the host that blocks it.
fn unblock_port(host: &Host, manager: &Manager, outcome: &Outcome, port: u16) -> Remedy {
    let port = swarm_model::Flow::tcp(port);
    let is_blocked_locally = matches!(outcome, Outcome::NotSent { .. });
    if is_blocked_locally {
        open_port(host.name.clone(), port, Direction::Out, host)
    } else {
        let peer = NodeName(manager.addr.ip().to_string());
        open_port(peer, port, Direction::InOnPeer, host)
    }
}
