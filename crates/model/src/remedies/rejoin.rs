//! How a node comes back into the swarm under a new address or with a new identity.

use super::retried;
use crate::data_root::root;
use crate::remedy::shell_quote;
use crate::{CheckContext, Remedy, Step, Target};
use std::net::{IpAddr, SocketAddr};
use swarm_facts::only;
use swarm_facts::{Host, NodeId, NodeName};

/// The role as `docker swarm join-token` takes it.
pub fn role_name(is_manager: bool) -> &'static str {
    if is_manager { "manager" } else { "worker" }
}

/// Whether a host has to join as a manager to get its old role. Only a remedy depends on it, so it is no need of a check.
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
pub fn rejoin(node: &NodeName, new: &str, ctx: &CheckContext<'_>) -> Remedy {
    let mut listed = ctx.snapshot.nodes.peek().into_iter().flatten();
    let is_manager = listed.any(|other| other.name == *node && other.wants_manager)
        || ctx
            .snapshot
            .hosts
            .iter()
            .any(|host| host.name == *node && was_manager(host));
    if is_manager {
        rejoin_manager(node, new, ctx)
    } else {
        rejoin_worker(node, new, ctx)
    }
}

/// The remedy for a worker whose address changed.
pub fn rejoin_worker(node: &NodeName, new: &str, ctx: &CheckContext<'_>) -> Remedy {
    remedy!("shared/rejoin-worker", node, new).then(leave_and_join(node, new, false, ctx))
}

/// The remedy for a manager whose address changed.
pub fn rejoin_manager(node: &NodeName, new: &str, ctx: &CheckContext<'_>) -> Remedy {
    let count =
        quorum_without(node, ctx).unwrap_or_else(|| "the swarm has one manager less".to_owned());
    // A promoted node that never got a raft log is no member of raft, and the managers refuse to demote it.
    let mut own = ctx.snapshot.hosts.iter().filter(|host| host.name == *node);
    let is_in_raft = !own.any(|host| host.raft_log.get().is_ok_and(|log| log.value.is_none()));
    let demotion = is_in_raft.then(|| demote(node, ctx));
    remedy!("shared/rejoin-manager", node, new, count).then(
        demotion
            .into_iter()
            .chain(leave_and_join(node, new, true, ctx)),
    )
}

fn leave_and_join(node: &NodeName, new: &str, manager: bool, ctx: &CheckContext<'_>) -> Vec<Step> {
    let is_stopped = |host: &&Host| {
        host.info.get().is_err()
            && host
                .engine
                .get()
                .is_ok_and(|engine| engine.running().is_none())
    };
    let leave = match ctx
        .snapshot
        .hosts
        .iter()
        .find(|host| host.name == *node)
        .filter(is_stopped)
    {
        // `docker swarm leave` needs an engine, and with the old state it may not start.
        Some(host) => step!(
            "shared/leave-without-dockerd",
            host,
            swarm = format!("{}/swarm", root(host))
        ),
        None => Step::Leave {
            node: node.clone().into(),
            force: manager,
        },
    };
    let through = join_target(node, ctx);
    let join = Step::Join {
        node: node.clone().into(),
        advertise: Some(new.to_owned()),
        manager,
        through,
    };
    vec![leave, join, remove_old_entry(node, ctx)]
}

/// The manager through which `node` can join: one that the node list shows as reachable, else one that `node` knows.
pub fn join_target(node: &NodeName, ctx: &CheckContext<'_>) -> Option<SocketAddr> {
    let usable = |addr: IpAddr| !addr.is_loopback() && !addr.is_unspecified();
    let listed = ctx.snapshot.nodes.get().ok().and_then(|nodes| {
        let mut managers: Vec<_> = nodes
            .iter()
            .filter(|other| other.name != *node)
            .filter_map(|other| other.manager.as_ref())
            .filter(|manager| manager.leader || manager.reachable)
            .filter_map(|manager| Some((!manager.leader, manager.addr?)))
            .collect();
        managers.sort();
        managers.first().map(|(_, addr)| *addr)
    });
    let known = || {
        let host = ctx.snapshot.hosts.iter().find(|host| host.name == *node)?;
        let info = host.info.get().ok();
        let own = host.own_id();
        let engine = info.iter().flat_map(|info| info.swarm.managers.iter());
        let saved = host.remembered_managers.get().ok();
        let file = saved.iter().flat_map(|managers| managers.iter());
        engine
            .chain(file)
            .find(|manager| Some(&manager.node_id) != own.as_ref())
            .map(|manager| manager.addr)
    };
    listed.or_else(known).filter(|addr| usable(addr.ip()))
}

/// The command to join through a manager, with placeholders for what is not known.
pub fn join_command(advertise: Option<&str>, through: Option<SocketAddr>) -> String {
    let advertise = advertise
        .map(|addr| format!(" --advertise-addr {addr}"))
        .unwrap_or_default();
    let manager = through.map_or_else(|| "MANAGER:2377".to_owned(), |addr| addr.to_string());
    format!("docker swarm join{advertise} --token TOKEN {manager}")
}

/// Demotes a manager from another one: from the manager that was examined, where it lists the nodes.
pub(crate) fn demote(node: &NodeName, ctx: &CheckContext<'_>) -> Step {
    let listed = ctx.snapshot.nodes.get().ok().and_then(|nodes| {
        let managers = nodes
            .iter()
            .filter(|other| other.name == *node && other.manager.is_some());
        // A hostname that two managers have identifies neither.
        only(managers)
    });
    let here = ctx
        .snapshot
        .hosts
        .first()
        .map(|host: &Host| host.name.clone());
    let here = here.filter(|here| listed.is_some() && here != node);
    Step::DemoteManager {
        node: here.map_or(Target::OtherManager, Target::Node),
        name: node.clone(),
        id: listed.map(|node| node.id.to_string()),
    }
}

/// The quorum of the managers without `node`, as a clause.
fn quorum_without(node: &NodeName, ctx: &CheckContext<'_>) -> Option<String> {
    let nodes = ctx.snapshot.nodes.get().ok()?;
    let others: Vec<_> = nodes
        .iter()
        .filter(|other| other.name != *node)
        .filter_map(|other| Some((other, other.manager.as_ref()?)))
        .collect();
    let present = others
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
        all => Some(format!(
            "{present} of the {} other managers answer and {} are needed",
            all.len(),
            all.len() / 2 + 1
        )),
    }
}

/// Removes the entry that the node leaves behind in the node list.
pub fn remove_old_entry(node: &NodeName, ctx: &CheckContext<'_>) -> Step {
    let listed = ctx.snapshot.nodes.get().ok();
    let ids = listed
        .iter()
        .flat_map(|nodes| nodes.iter())
        .filter(|other| other.name == *node);
    let own = || {
        ctx.snapshot
            .hosts
            .iter()
            .find(|host| host.name == *node)?
            .own_id()
    };
    let id = own().or_else(|| Some(only(ids)?.id.clone()));
    let id = old_entry(id.as_ref(), node);
    // The managers take some seconds to notice that it is down.
    let commands = vec![retried(&format!("docker node rm {id}"))];
    step!("shared/remove-old-entry", Target::AnyManager).running(commands)
}

/// The word of a command for the entry that a node had before it joined again: its id, else the entry with its name that is down.
pub fn old_entry(id: Option<&NodeId>, node: &NodeName) -> String {
    let down = || {
        let line = shell_quote(&format!(" {node} Down$"));
        format!(
            "\"$(docker node ls --format '{{{{.ID}}}} {{{{.Hostname}}}} {{{{.Status}}}}' | grep -m 1 {line} | cut -d ' ' -f 1)\""
        )
    };
    id.map_or_else(down, |id| shell_quote(id.as_str()))
}
