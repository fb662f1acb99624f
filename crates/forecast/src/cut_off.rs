//! Predicts what swarm stops when a node is cut off from the managers, or comes back.
//!
//! The managers replace the tasks of such a node, which knows nothing of that. Its old tasks go on serving until it is back.

use super::data::{pin_constraint, task_containers};
use super::holdings::list_some;
use super::published_ports::may_drop;
use super::{Forecast, Impact, Loss, LossKind, SimulatedState, Site};
use std::collections::BTreeSet;
use swarm_facts::inventory::{MountKind, TaskContainer};
use swarm_facts::service::{Service, Task};
use swarm_facts::swarm::{MANAGER_PORT, Node, NodeState};
use swarm_facts::{SignedDuration, TaskState};
use swarm_model::ServiceChange;
use swarm_model::service_change::update_command;
use swarm_model::tasks::local_data::LocalData;

pub(crate) fn add_losses(simulated: &SimulatedState<'_>, forecast: &mut Forecast) {
    for (site, impact) in simulated.plan {
        if may_disconnect(impact, site) {
            forecast.add_all(given_up(site, simulated));
        }
    }

    for site in simulated.sites_with(|impact| matches!(impact, Impact::AwaitTask(_))) {
        forecast.add_all(kept_out(site, simulated));
    }

    for site in simulated.sites_with(|_| true) {
        let ports = manager_ports(site);
        let reconnects = |impact: &Impact| match impact {
            Impact::EditFirewall(edit) => ports.iter().any(|port| edit.may_open(*port)),
            _ => matches!(impact, Impact::AddAddress { .. }),
        };
        if !simulated.impacts_on(site).any(reconnects) {
            continue;
        }
        if simulated.ctx.snapshot.tasks.peek().is_none() {
            let tasks = task_containers(site).unwrap_or_default().iter();
            forecast.add_all(tasks.filter_map(|task| possibly_replaced(task, site)));
            continue;
        }
        for service in simulated.ctx.known_services() {
            let tasks = simulated.ctx.tasks_of(service);
            forecast.add_all(tasks.filter_map(|task| replaced(task, service, site, simulated)));
        }
        let nodes = simulated.ctx.snapshot.nodes.items().iter();
        forecast.add_all(nodes.filter_map(|node| forgotten(node, site, simulated)));
    }
}

fn may_disconnect(impact: &Impact, site: &Site<'_>) -> bool {
    match impact {
        Impact::RemoveAddress => true,
        // The firewall may pass only the sessions that exist.
        Impact::RestartEngine => {
            let rules = site.host.and_then(|host| host.firewall.peek());
            let may_be_closed =
                |port: &u16| rules.is_some_and(|rules| may_drop(rules, Some(*port)));
            site.is_manager() && manager_ports(site).iter().any(may_be_closed)
        }
        Impact::ClosePorts(ports) => manager_ports(site).iter().any(|port| ports.contains(port)),
        _ => false,
    }
}

fn manager_ports(site: &Site<'_>) -> BTreeSet<u16> {
    let mut ports = BTreeSet::from([MANAGER_PORT]);
    if let Some(host) = site.host {
        let reported = host
            .info
            .peek()
            .map_or(&[][..], |info| &info.swarm.managers);
        let managers = reported.iter().chain(host.remembered_managers.items());
        ports.extend(managers.map(|manager| manager.addr.port()));
    }
    ports
}

/// The managers only know how far the task had come when they last heard of its node.
fn may_run(task: &Task) -> bool {
    use TaskState::{Accepted, Assigned, Preparing, Ready, Running, Starting};

    matches!(
        task.state,
        Assigned | Accepted | Preparing | Ready | Starting | Running
    )
}

/// A manager that comes back behind a closed port gives up the other nodes.
fn kept_out(site: &Site<'_>, simulated: &SimulatedState<'_>) -> Option<Loss> {
    let rules = site.host.and_then(|host| host.firewall.peek());
    let may_be_closed = |port: &u16| rules.is_none_or(|rules| may_drop(rules, Some(*port)));
    if !manager_ports(site).iter().any(may_be_closed) {
        return None;
    }

    let services = simulated
        .impacts_on(site)
        .filter_map(|impact| match impact {
            Impact::AwaitTask(service) => Some(service.as_str()),
            _ => None,
        });
    let summary = format!(
        "if the firewall of {} keeps the other nodes out, swarm replaces their tasks of {} soon after this",
        site.name,
        list_some(services.collect())
    );
    Some(Loss::unknown(LossKind::ReplacedTask, &site.name, summary))
}

/// The tasks that swarm replaces if `site` loses its connections to the other nodes.
fn given_up(site: &Site<'_>, simulated: &SimulatedState<'_>) -> Option<Loss> {
    let (ctx, name) = (simulated.ctx, &site.name);
    let mut services = BTreeSet::new();
    if ctx.snapshot.tasks.peek().is_some() {
        let managers = ctx
            .snapshot
            .nodes
            .items()
            .iter()
            .filter(|node| node.manager.is_some());
        let is_only_manager = site.is_manager() && managers.count() == 1;
        let is_at_risk = |task: &Task| {
            let is_here = site
                .node
                .is_some_and(|node| task.node.as_ref() == Some(&node.id));
            may_run(task)
                && if is_here {
                    !is_only_manager
                } else {
                    site.is_manager()
                }
        };
        let at_risk = ctx
            .known_services()
            .iter()
            .filter(|service| ctx.tasks_of(service).any(is_at_risk));
        services.extend(at_risk.map(|service| service.name.as_str()));
    } else {
        let tasks = task_containers(site).unwrap_or_default().iter();
        services.extend(tasks.map(|task| task.service.as_str()));
    }
    if services.is_empty() {
        return None;
    }

    let summary = format!(
        "{name} may lose its connection to other nodes. Swarm then replaces tasks of {}, and the new ones start without their memory and local files",
        list_some(services)
    );
    Some(Loss::unknown(LossKind::ReplacedTask, name, summary))
}

/// A worker does not know whether the managers have given it up.
fn possibly_replaced(task: &TaskContainer, site: &Site<'_>) -> Option<Loss> {
    let (name, node) = (&task.service, &site.name);
    // Without a leader, nobody replaces a task.
    if site.is_manager() {
        return None;
    }
    let held = left_by_container(task).unwrap_or_else(|| lost_with_container(task));
    let summary = format!(
        "if the managers have given {node} up, swarm stops the task of {name} there as soon as {node} is back. That task holds {held}"
    );
    Some(Loss::unknown(LossKind::ReplacedTask, name, summary))
}

fn lost_with_container(task: &TaskContainer) -> String {
    let mut mounts = task.mounts.iter();
    let anonymous = mounts.find(|mount| mount.kind == MountKind::Anonymous);
    let file = anonymous
        .map(|mount| &mount.target)
        .or_else(|| task.own_files.as_ref()?.first());
    file.map_or("what is only in its memory", String::as_str)
        .to_owned()
}

fn left_by_container(task: &TaskContainer) -> Option<String> {
    let mut mounts = task.mounts.iter().filter(|_| !task.is_global);
    let data = mounts.find_map(|mount| match mount.kind {
        MountKind::Volume => Some(LocalData::Volume(&mount.source)),
        MountKind::Bind => LocalData::in_folder(&mount.source, &mount.target),
        MountKind::Anonymous => None,
    });
    data.map(|data| data.to_string())
}

/// A node that is down may run tasks that no service lists: those of a removed service, and any after swarm has dropped them.
///
/// Source: swarmkit `manager/dispatcher/dispatcher.go`, `defaultNodeDownPeriod`.
fn forgotten(node: &Node, changed: &Site<'_>, simulated: &SimulatedState<'_>) -> Option<Loss> {
    const DROPPED_AFTER: SignedDuration = SignedDuration::from_hours(24);

    let (ctx, name) = (simulated.ctx, &node.name);
    if node.state != NodeState::Down || !(changed.is_manager() || changed.name == *name) {
        return None;
    }
    let is_unlisted = |task: &Task| {
        task.node.as_ref() == Some(&node.id)
            && may_run(task)
            && ctx
                .known_services()
                .iter()
                .all(|service| service.id != task.service)
    };
    let is_long_down = node
        .updated
        .is_some_and(|since| ctx.snapshot.taken.duration_since(since) >= DROPPED_AFTER);
    if !is_long_down && !ctx.snapshot.tasks.items().iter().any(is_unlisted) {
        return None;
    }

    let site = Site::of_node(node, ctx);
    if task_containers(&site).is_some_and(<[_]>::is_empty) {
        return None;
    }
    let summary = format!(
        "{name} may still run tasks that the managers have dropped, and stops them as soon as it is back"
    );
    Some(Loss::unknown(LossKind::ReplacedTask, name, summary).wanting(site.missing_look()))
}

/// `changed` is the machine that the plan changes. A manager may bring back any node, and a worker only itself.
fn replaced(
    task: &Task,
    service: &Service,
    changed: &Site<'_>,
    simulated: &SimulatedState<'_>,
) -> Option<Loss> {
    let node = simulated.node_of(task)?;
    let is_given_up = may_run(task) && node.state == NodeState::Down;
    if !is_given_up || !(changed.is_manager() || changed.name == node.name) {
        return None;
    }

    let name = &service.name;
    let event = format!(
        "swarm has replaced the task of {name} on {}, which may still serve, and stops it as soon as that node is back",
        node.name
    );
    let stays_on_node = service.replicas.is_none() || simulated.eligible_nodes(service).is_empty();
    if !stays_on_node && let Some(data) = LocalData::kept_by(service) {
        let pin = ServiceChange::Constraint(pin_constraint(node, simulated));
        let command = (service.replicas == Some(1)).then(|| update_command([pin], name).line());
        let summary = format!("{event}. The new task does not have {data} from there");
        return Some(
            Loss::new(LossKind::LocalData, name, summary).avoided_by(Vec::from_iter(command)),
        );
    }

    let site = Site::of_node(node, simulated.ctx);
    let held = match task_containers(&site) {
        Some(containers) => {
            let mut containers = containers.iter();
            lost_with_container(containers.find(|own| Some(&own.id) == task.container.as_ref())?)
        }
        None => {
            let summary = format!("{event}. It may hold data in memory or outside its volumes");
            return Some(
                Loss::unknown(LossKind::ReplacedTask, name, summary).wanting(site.missing_look()),
            );
        }
    };
    Some(Loss::new(
        LossKind::ReplacedTask,
        name,
        format!("{event}. It holds {held}"),
    ))
}
