//! The next attempt after a failed join.

use super::rejoin::{join_command, role_name};
use crate::KnownRemedy as _;
use crate::links::open_port::{Frontend, allow, node_ports};
use crate::members::join_failure::JoinFailure;
use crate::{Effect, Flow, Remedy, Step, Target};
use std::net::SocketAddr;
use swarm_catalogue::{Kind, Node};
use swarm_facts::Host;
use swarm_facts::swarm::{DATA_PATH_PORT, LocalState};

/// Removes the cause and prepares the next join. A copied log has no `state`.
pub fn retry_join(
    host: &Host,
    state: Option<&LocalState>,
    manager: Option<&str>,
    failure: &JoinFailure,
) -> Remedy {
    let address = manager.map(|addr| addr.rsplit_once(':').map_or(addr, |(addr, _)| addr));
    let on = match failure.error.row.on {
        Node::Manager => address.map_or(Target::Described("the manager"), |addr| {
            Target::Peer(addr.to_owned())
        }),
        Node::Node => host.into(),
    };
    let port = manager
        .and_then(|addr| addr.rsplit_once(':'))
        .and_then(|(_, port)| port.parse().ok());
    // A firewall that lacks the port of the managers usually lacks the others, too: the node would join, and reach no task.
    let others = || {
        node_ports(DATA_PATH_PORT)
            .into_iter()
            .flat_map(|port| allow(port, host))
    };
    let is_blocked = failure.error.is(Kind::BlockedPort);
    let first = if is_blocked {
        let commands = allow(Flow::tcp(port.unwrap_or(2377)), host)
            .into_iter()
            .chain(others());
        Step::manual(on, Effect::Configures, failure.error.remedy(), commands)
    } else {
        failure.error.step_on(on)
    };
    let leaves = matches!(state, Some(LocalState::Pending | LocalState::Error));
    // With another error the address that was dialled may be the mistake.
    let through = if is_blocked {
        manager.and_then(|addr| addr.parse().ok())
    } else {
        None
    };
    let mut steps = vec![first];
    if is_blocked && failure.error.row.on == Node::Manager && Frontend::find(host).is_some() {
        steps.push(step!("join/open-node-ports", host).running(others()));
    }
    steps.extend(join_again(host, leaves, through, failure.as_manager));
    let mut remedy = remedy!("join/fix-and-retry", Target::AnyManager).then(steps);
    if leaves {
        remedy.warn("Leaving stops the tasks of this node and deletes its swarm state.");
    }
    remedy
}

/// Joins once more. A host that `leaves` first still has the state of its failed join.
pub fn join_again(
    host: &Host,
    leaves: bool,
    through: Option<SocketAddr>,
    as_manager: bool,
) -> Vec<Step> {
    let role = role_name(as_manager);
    let join = step!("join/with-printed-token", host, role).running([join_command(None, through)]);
    leaves
        .then(|| step!("shared/end-failed-join", host))
        .into_iter()
        .chain([join])
        .collect()
}
