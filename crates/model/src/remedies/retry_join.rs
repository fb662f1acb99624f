//! The next attempt after a failed join.

use super::rejoin::role_name;
use crate::KnownRemedy as _;
use crate::links::open_port::{Frontend, allow_port_commands, node_ports};
use crate::members::join_failure::JoinFailure;
use crate::{Change, Effect, Flow, Remedy, Step, Target};
use std::net::SocketAddr;
use swarm_catalogue::{ErrorClass, Node as RemedyPlace};
use swarm_facts::Host;
use swarm_facts::swarm::{DATA_PATH_PORT, LocalState, MANAGER_PORT};

/// Removes the cause and prepares the next join. `state` is `None` if only a log file was examined.
pub fn retry_join(
    host: &Host,
    state: Option<&LocalState>,
    manager: Option<&str>,
    failure: &JoinFailure,
) -> Remedy {
    let is_blocked = failure.error.is(ErrorClass::BlockedPort);
    let target = node_with_cause(host, manager, failure);
    let mut steps = if is_blocked {
        open_ports(host, target, manager, failure)
    } else {
        vec![failure.error.step_on(target)]
    };

    // Suggest the same manager only after a blocked port. After any other error, its address may itself be the mistake.
    let manager_addr = if is_blocked {
        manager.and_then(|addr| addr.parse().ok())
    } else {
        None
    };
    let must_leave = matches!(state, Some(LocalState::Pending | LocalState::Error));
    steps.extend(join_again(
        host,
        must_leave,
        manager_addr,
        failure.as_manager,
    ));

    let mut remedy = remedy!("join/fix-and-retry", Target::AnyManager).then(steps);
    if must_leave {
        remedy.warn("Leaving stops the tasks of this node and deletes its swarm state.");
    }
    remedy
}

fn node_with_cause(host: &Host, manager: Option<&str>, failure: &JoinFailure) -> Target {
    match (failure.error.row.on, manager) {
        // The cause is on the node that logged the error, which is the joining host.
        (RemedyPlace::Node, _) => host.into(),
        (RemedyPlace::Manager, None) => Target::Described("the manager"),
        (RemedyPlace::Manager, Some(addr)) => {
            let without_port = addr.rsplit_once(':').map_or(addr, |(name, _)| name);
            Target::Peer(without_port.to_owned())
        }
    }
}

/// Opens the swarm's ports on `target`, which may be the manager. Only the joining `host` was examined, so the commands suit its
/// firewall: the other nodes usually have the same one.
fn open_ports(
    host: &Host,
    target: Target,
    manager: Option<&str>,
    failure: &JoinFailure,
) -> Vec<Step> {
    let manager_port = manager
        .and_then(|addr| addr.rsplit_once(':'))
        .and_then(|(_, port)| port.parse().ok())
        .unwrap_or(MANAGER_PORT);
    // A firewall that lacks the manager port usually lacks the others too. The node would then join, but reach no task.
    let node_port_commands: Vec<String> = node_ports(DATA_PATH_PORT)
        .into_iter()
        .flat_map(|port| allow_port_commands(port, host))
        .collect();
    let mut commands = allow_port_commands(Flow::tcp(manager_port), host);
    commands.extend_from_slice(&node_port_commands);

    let mut steps = vec![Step::manual(
        target,
        Effect::Configures,
        failure.error.remedy(),
        commands,
    )];
    // The first step runs on the manager. If the joining node has ufw or firewalld too, it needs its own ports opened.
    if failure.error.row.on == RemedyPlace::Manager && Frontend::find(host).is_some() {
        steps.push(step!("join/open-node-ports", host).with_commands(node_port_commands));
    }
    steps
}

/// Joins once more. A host `must_leave` first if it still has the state of its failed join.
pub fn join_again(
    host: &Host,
    must_leave: bool,
    manager_addr: Option<SocketAddr>,
    as_manager: bool,
) -> Vec<Step> {
    let role = role_name(as_manager);
    let join = step!("join/with-printed-token", host, role).with_commands([Change::Join {
        advertise: None,
        manager: as_manager,
        through: manager_addr,
    }]);
    if must_leave {
        vec![step!("shared/end-failed-join", host), join]
    } else {
        vec![join]
    }
}
