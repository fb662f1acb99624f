//! How a node comes back into the swarm under a new address or with a new identity.
//!
//! The node leaves and joins again, and its old entry is removed from the node list. A manager is demoted first.

use super::init_flags::init_flags;
use super::with_retries;
use crate::data_root::data_root_of;
use crate::members::managers::lacks_leader;
use crate::remedy::shell_quote;
use crate::{Change, CheckContext, Command, Remedy, Step, Target};
use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use swarm_facts::only;
use swarm_facts::swarm::MANAGER_PORT;
use swarm_facts::{Host, NodeId, NodeName};

#[derive(Clone, Copy, PartialEq)]
enum Role {
    Manager,
    Worker,
}

/// The role as `docker swarm join-token` takes it.
pub fn role_name(is_manager: bool) -> &'static str {
    if is_manager { "manager" } else { "worker" }
}

/// Whether a host has to join as a manager to get its old role. Reads facts with `peek`, so a check need not declare them.
pub fn was_manager(host: &Host) -> bool {
    let certificate = host.certificate.peek().and_then(Option::as_ref);
    certificate.is_some_and(|certificate| certificate.unit == "swarm-manager")
        || host
            .info
            .peek()
            .is_some_and(|info| info.swarm.control_available)
}

/// Gives its role back to a manager that has joined as a worker, with this new ID.
pub fn promote_again(name: &NodeName, id: &str) -> Step {
    step!("shared/promote-again", Target::AnyManager, name, id)
}

/// The remedy for a node of either role that needs another address.
pub fn rejoin(node: &NodeName, new_addr: &str, ctx: &CheckContext<'_>) -> Remedy {
    let mut listed = ctx.snapshot.nodes.peek().into_iter().flatten();
    let is_manager = listed.any(|other| other.name == *node && other.wants_manager)
        || ctx
            .snapshot
            .hosts
            .iter()
            .any(|host| host.name == *node && was_manager(host));
    let remedy = if is_manager {
        rejoin_manager(node, new_addr, ctx)
    } else {
        rejoin_worker(node, new_addr, ctx)
    };
    // Only a person can fill in a placeholder.
    match new_addr.parse::<IpAddr>() {
        Ok(_) => remedy,
        Err(_) => remedy.needs_consent(),
    }
}

/// The remedy for a worker whose address changed.
pub fn rejoin_worker(node: &NodeName, new_addr: &str, ctx: &CheckContext<'_>) -> Remedy {
    remedy!("shared/rejoin-worker", node, new = new_addr).then(leave_and_join(
        node,
        new_addr,
        Role::Worker,
        ctx,
    ))
}

/// The remedy for a manager whose address changed.
pub fn rejoin_manager(node: &NodeName, new_addr: &str, ctx: &CheckContext<'_>) -> Remedy {
    if lacks_leader(ctx) {
        return rejoin_one_of_two(node, new_addr, ctx).unwrap_or_else(|| {
            remedy!("shared/get-leader-first", Target::OtherManager, name = node)
        });
    }
    let remaining_quorum = describe_quorum_without(node, ctx)
        .unwrap_or_else(|| "the swarm has one manager less".to_owned());

    // A promoted node that never got a raft log is no member of raft, and the managers refuse to demote it.
    let mut hosts = ctx.snapshot.hosts.iter().filter(|host| host.name == *node);
    let lacks_raft_log = hosts.any(|host| host.raft_log.get().is_ok_and(|log| log.value.is_none()));
    let demotion = if lacks_raft_log {
        None
    } else {
        Some(demote(node, ctx))
    };

    remedy!(
        "shared/rejoin-manager",
        node,
        new = new_addr,
        count = remaining_quorum
    )
    .then(demotion)
    .then(leave_and_join(node, new_addr, Role::Manager, ctx))
}

/// Of two managers without a leader, neither can be demoted. Each has all that was committed, so the other one can go on alone.
fn rejoin_one_of_two(node: &NodeName, new_addr: &str, ctx: &CheckContext<'_>) -> Option<Remedy> {
    let id = examined_host(node, ctx)
        .and_then(Host::own_id)
        .unwrap_or_else(|| node.as_str().into());
    let infos = ctx
        .snapshot
        .hosts
        .iter()
        .filter_map(|host| host.info.peek());
    let listed = infos
        .flat_map(|info| &info.swarm.managers)
        .map(|manager| &manager.node_id);
    let others =
        BTreeSet::from_iter(listed.filter(|other| **other != id && !other.as_str().is_empty()));
    let survivor_id = only(others)?;

    let survivor = ctx
        .snapshot
        .hosts
        .iter()
        .find(|host| host.own_id().as_ref() == Some(survivor_id));
    let place = survivor.map_or(Target::OtherManager, Target::from);
    let through = survivor
        .and_then(|host| host.info.peek()?.swarm.node_addr)
        .map(|addr| SocketAddr::new(addr, MANAGER_PORT))
        .or_else(|| join_target(node, ctx));
    let mut force = Step::new(
        place.clone(),
        Change::ForceNewCluster {
            lost: vec![node.to_string()],
            flags: survivor.map(init_flags).unwrap_or_default(),
        },
    )
    .needs_consent();
    force.text = format!("once {node} has left: back up, then make this the only manager");
    let steps = [
        Step::new(node, Change::Leave { force: true }),
        force,
        step!("swarm/remove-departed-manager", place, name = node, id),
        Step::new(
            node,
            Change::Join {
                advertise: Some(new_addr.to_owned()),
                manager: true,
                through,
            },
        ),
    ];
    // The steps alternate between two nodes, and no part of them may be applied by itself.
    Some(
        remedy!("shared/rejoin-without-leader", node, new = new_addr)
            .then(steps)
            .needs_consent(),
    )
}

fn examined_host<'a>(node: &NodeName, ctx: &CheckContext<'a>) -> Option<&'a Host> {
    ctx.snapshot.hosts.iter().find(|host| host.name == *node)
}

fn is_engine_stopped(host: &Host) -> bool {
    let answers_api = host.info.get().is_ok();
    !answers_api
        && host
            .engine
            .get()
            .is_ok_and(|engine| engine.running().is_none())
}

fn leave_and_join(
    node: &NodeName,
    new_addr: &str,
    role: Role,
    ctx: &CheckContext<'_>,
) -> Vec<Step> {
    let is_manager = role == Role::Manager;
    let leave = match examined_host(node, ctx).filter(|host| is_engine_stopped(host)) {
        // `docker swarm leave` needs an engine, and with the old state it may not start.
        Some(host) => step!(
            "shared/leave-without-dockerd",
            host,
            swarm = format!("{}/swarm", data_root_of(host))
        ),
        None => Step::new(node.clone(), Change::Leave { force: is_manager }),
    };

    let through = join_target(node, ctx);
    let join = Step::new(
        node.clone(),
        Change::Join {
            advertise: Some(new_addr.to_owned()),
            manager: is_manager,
            through,
        },
    );
    vec![leave, join, remove_old_entry(node, ctx)]
}

/// The manager through which `node` can join: one that the node list shows as reachable, else one that `node` knows.
pub fn join_target(node: &NodeName, ctx: &CheckContext<'_>) -> Option<SocketAddr> {
    let addr =
        listed_manager(node, ctx).or_else(|| remembered_manager(examined_host(node, ctx)?))?;
    let is_usable = !addr.ip().is_loopback() && !addr.ip().is_unspecified();
    is_usable.then_some(addr)
}

/// The address of another manager: the leader, or else the reachable one with the lowest address.
fn listed_manager(node: &NodeName, ctx: &CheckContext<'_>) -> Option<SocketAddr> {
    let best = ctx
        .snapshot
        .nodes
        .items()
        .iter()
        .filter(|other| other.name != *node)
        .filter_map(|other| other.manager.as_ref())
        .filter(|manager| manager.addr.is_some() && (manager.leader || manager.reachable))
        .min_by_key(|manager| (!manager.leader, manager.addr))?;
    best.addr
}

fn remembered_manager(host: &Host) -> Option<SocketAddr> {
    let reported = host
        .info
        .get()
        .into_iter()
        .flat_map(|info| &info.swarm.managers);
    let own_id = host.own_id();
    reported
        .chain(host.remembered_managers.items())
        .find(|manager| Some(&manager.node_id) != own_id.as_ref())
        .map(|manager| manager.addr)
}

/// The command to join through a manager, with placeholders for what is not known.
pub fn join_command(advertise: Option<&str>, through: Option<SocketAddr>) -> String {
    let advertise = advertise
        .map(|addr| format!(" --advertise-addr {addr}"))
        .unwrap_or_default();
    let manager = through.map_or_else(|| "MANAGER:2377".to_owned(), |addr| addr.to_string());
    format!("docker swarm join{advertise} --token TOKEN {manager}")
}

/// Demotes a manager. The step runs on an examined manager, if another one lists the node.
pub(crate) fn demote(node: &NodeName, ctx: &CheckContext<'_>) -> Step {
    let nodes = ctx.snapshot.nodes.items().iter();
    // A hostname that two managers have identifies neither.
    let listed = only(nodes.filter(|other| other.name == *node && other.manager.is_some()));
    let lister = ctx.snapshot.hosts.first().filter(|_| listed.is_some());
    let manager = lister.map(|host| &host.name).or(ctx.working_manager);
    let target = manager
        .filter(|name| *name != node)
        .map_or(Target::OtherManager, Target::from);
    let id = listed.map(|node| node.id.clone());
    let id = id.or_else(|| examined_host(node, ctx)?.own_id());

    Step::new(
        target,
        Change::Demote {
            name: node.to_string(),
            id: id.map(|id| id.to_string()),
        },
    )
}

/// The quorum of the managers without `node`, as a clause.
fn describe_quorum_without(node: &NodeName, ctx: &CheckContext<'_>) -> Option<String> {
    let nodes = ctx.snapshot.nodes.get().ok()?;
    let others: Vec<_> = nodes
        .iter()
        .filter(|other| other.name != *node)
        .filter_map(|other| Some((other, other.manager.as_ref()?)))
        .collect();
    let answering = others
        .iter()
        .filter(|(_, manager)| manager.leader || manager.reachable)
        .count();

    match others.as_slice() {
        [] => None,
        [(only, manager)] if manager.leader || manager.reachable => Some(format!(
            "{} is the only manager and tolerates no failure",
            only.name
        )),
        [(only, _)] => Some(format!(
            "{} is the only manager, and it is unreachable",
            only.name
        )),
        several => Some(format!(
            "{answering} of the {} other managers answer and {} are needed",
            several.len(),
            several.len() / 2 + 1
        )),
    }
}

/// Removes the entry that the node leaves behind in the node list.
pub fn remove_old_entry(node: &NodeName, ctx: &CheckContext<'_>) -> Step {
    let entries = ctx
        .snapshot
        .nodes
        .items()
        .iter()
        .filter(|other| other.name == *node);
    let id = examined_host(node, ctx)
        .and_then(Host::own_id)
        .or_else(|| Some(only(entries)?.id.clone()));
    let step = step!("shared/remove-old-entry", Target::AnyManager);
    match id {
        Some(id) => step.deciding([Change::RemoveNode {
            id: id.to_string(),
            manager: false,
            waits: true,
        }]),
        None => {
            let word = old_entry(None, node);
            step.with_commands([Command::Shell(with_retries(&format!(
                "docker node rm {word}"
            )))])
        }
    }
}

/// A shell word for the ID of a node's old entry. If the ID is unknown, it looks up the entry with that name that is down.
pub fn old_entry(id: Option<&NodeId>, node: &NodeName) -> String {
    if let Some(id) = id {
        return shell_quote(id.as_str());
    }

    let pattern = shell_quote(&format!(" {node} Down$"));
    format!(
        "\"$(docker node ls --format '{{{{.ID}}}} {{{{.Hostname}}}} {{{{.Status}}}}' | grep -m 1 {pattern} | cut -d ' ' -f 1)\""
    )
}
