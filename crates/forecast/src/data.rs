//! Predicts whether each task comes back with its data.
//!
//! An anonymous volume is lost whenever its task is replaced. A named volume or a bound folder ("local data") is left behind
//! if the new task starts on another node. A "pin", which is a constraint on the node with the data, prevents that.
//!
//! The [`SimulatedState`] holds the swarm before and after the plan, and a [`Rescheduling`] says which tasks of one service stop or move.

use super::anonymous_volumes;
use super::likely_holder::pin_by_volumes;
use super::{
    Forecast, Impact, Loss, LossKind, Pin, Prevention, Rescheduling, SimulatedState, Site,
    StrandedData,
};
use swarm_facts::TaskState;
use swarm_facts::inventory::{MountKind, TaskContainer};
use swarm_facts::service::Service;
use swarm_facts::swarm::{Node, NodeState};
use swarm_model::ServiceChange;
use swarm_model::phrase::join_names;
use swarm_model::placement::{has_to_run, satisfies_constraints};
use swarm_model::service_change::update_command;
use swarm_model::tasks::local_data::{
    LocalData, data_holders, holders_before_outage, may_have_run, nodes_with_copies, rejoined_entry,
};
use swarm_model::tasks::state::Phase;

pub(crate) fn add_losses(
    simulated: &SimulatedState<'_>,
    fates: &[Rescheduling<'_>],
    forecast: &mut Forecast,
) {
    for fate in fates {
        for task in &fate.stopped {
            forecast.add_all(anonymous_volumes::lost_with_task(
                task,
                fate.service,
                simulated,
            ));
        }
    }

    add_container_losses(simulated, forecast);

    for service in simulated.affected_services() {
        let fate = fates.iter().find(|fate| fate.service.id == service.id);
        if let Some(fate) = fate {
            forecast
                .notes
                .extend(note_on_data_since_outage(service, fate, simulated));
        }
        forecast.add_all(anonymous_volumes::lost_with_ended_task(service, simulated));
        if gets_new_task(service, fate, simulated) {
            forecast.add_all(data_left_behind(service, simulated));
        }
    }

    for (_, impact) in simulated.plan {
        if let Impact::ForceCluster(stranded) = impact {
            forecast.add_all(stranded.iter().map(data_on_lost_manager));
        }
    }
}

/// The managers may have given up a task that still runs, so the node's own list of containers counts too.
fn add_container_losses(simulated: &SimulatedState<'_>, forecast: &mut Forecast) {
    let knows_placement = simulated.ctx.snapshot.services.peek().is_some()
        && simulated.ctx.snapshot.nodes.peek().is_some();
    // Without the managers' lists, as on a worker, it is unknown whether a service is pinned to this node.
    for site in simulated.emptied_sites() {
        for container in task_containers(site).unwrap_or_default() {
            forecast.add_all(anonymous_volumes::lost_with_container(
                container, site, simulated,
            ));
            if !knows_placement {
                forecast.add_all(data_with_unknown_placement(container, site));
            }
        }
    }
}

fn data_on_lost_manager(stranded: &StrandedData) -> Loss {
    let StrandedData {
        service,
        source,
        manager,
    } = stranded;
    let summary = format!(
        "{service} keeps {source} on the lost manager {manager}, and starts without that data unless it is pinned there"
    );
    Loss::new(LossKind::LocalData, service, summary)
}

pub(crate) fn task_containers<'a>(site: &Site<'a>) -> Option<&'a [TaskContainer]> {
    Some(&site.host?.inventory.peek()?.tasks)
}

/// Whether the plan makes the scheduler choose a node for the service.
fn gets_new_task(
    service: &Service,
    fate: Option<&Rescheduling<'_>>,
    simulated: &SimulatedState<'_>,
) -> bool {
    // A global service has no replica count and its tasks never move. A service that is scaled to 0 gets no task.
    let Some(wanted) = simulated
        .service_after(service)
        .replicas
        .filter(|wanted| *wanted > 0)
    else {
        return false;
    };
    // A service has a fate only if the plan stops one of its tasks.
    if let Some(fate) = fate {
        return !fate.moved.is_empty();
    }
    // A job runs again only if the plan replaces its tasks.
    if service.job {
        return simulated.replaces_tasks_of(&service.name);
    }

    // No task stops, but a missing one may start on a node that becomes eligible, or after an update.
    let gains_node = simulated
        .eligible_nodes(service)
        .iter()
        .any(|node| !was_eligible(node, service, simulated));
    let lacks_task = (simulated.ctx.state_of(service).running.len() as u64) < wanted;
    let is_updated = simulated.updated.contains_key(service.name.as_str());
    // Moving the only manager to a new address brings its workers back, so any service may get a task there.
    let brings_workers_back = simulated.has_impact(|impact| *impact == Impact::Move);
    (lacks_task && (gains_node || is_updated)) || brings_workers_back
}

fn was_eligible(node: &Node, service: &Service, simulated: &SimulatedState<'_>) -> bool {
    let before = simulated.ctx.node(&node.id).ok().flatten();
    before.is_some_and(|before| has_to_run(service, before))
}

/// Finds the first way in which a new task of the service may start without its local data.
fn data_left_behind(service: &Service, simulated: &SimulatedState<'_>) -> Option<Loss> {
    let used_data = LocalData::used_by(service)?;

    dropped_mount(service, simulated)
        .or_else(|| copies_on_two_nodes(service, simulated))
        .or_else(|| start_away_from_data(service, used_data, simulated))
}

fn is_among(node: &Node, nodes: &[&Node]) -> bool {
    nodes.iter().any(|other| other.id == node.id)
}

/// Compares the nodes that hold the data with the nodes that the scheduler can choose after the plan.
fn start_away_from_data(
    service: &Service,
    used_data: LocalData<'_>,
    simulated: &SimulatedState<'_>,
) -> Option<Loss> {
    let name = &service.name;
    let after = simulated.service_after(service);

    let eligible = simulated.eligible_nodes(service);
    let holders = holders_for_plan(service, simulated);
    if holders.is_empty() {
        return data_on_unknown_node(service, simulated);
    }

    let must_move = !holders.iter().all(|holder| is_among(holder, &eligible));
    // `kept_by` leaves out read-only bind mounts. A node without such a path rejects the task, which matters only if the task
    // cannot return to its old node.
    let data = if must_move {
        used_data
    } else {
        LocalData::kept_by(service)?
    };

    // While a node's tasks are stopped, its replica can start next to another replica, and use the volume of that one.
    let may_share_node = after.placement.max_replicas != 1 && !simulated.emptied_sites().is_empty();
    // With a source such as `data-{{.Task.Slot}}`, each replica has its own volume, which exists only on its own node.
    let has_volume_per_slot = data.source().contains(".Task.Slot");
    let may_swap_slots = eligible.len() > 1 && (may_share_node || has_volume_per_slot);
    let may_move = may_swap_slots || !eligible.iter().all(|node| is_among(node, &holders));
    let data_is_at_risk = must_move || may_move;
    let can_start_somewhere = !eligible.is_empty();
    if !can_start_somewhere || !data_is_at_risk {
        return None;
    }

    let names: Vec<_> = holders.iter().map(|node| &node.name).collect();
    let reason = format!("{name} keeps {data} on {}", join_names(&names));
    let verb = if must_move { "would" } else { "may" };
    let loss = Loss::new(
        LossKind::LocalData,
        name,
        format!("{reason}, and a new task {verb} start elsewhere without that data"),
    );

    // Adding a pin is an update, which would run a job again. With several replicas, a pin would tie all of them to one node.
    let pin_helps = !must_move && holders.len() == 1 && after.replicas == Some(1) && !service.job;
    if !pin_helps {
        return Some(loss);
    }
    Some(with_pin(loss, holders[0], reason, simulated))
}

/// No task shows where the data is. That does no harm only if the service has been confined to the node that it gets next.
fn data_on_unknown_node(service: &Service, simulated: &SimulatedState<'_>) -> Option<Loss> {
    let name = &service.name;
    let data = LocalData::kept_by(service)?;
    let ctx = simulated.ctx;

    let eligible = simulated.eligible_nodes(service);
    let possible_holders: Vec<&Node> = ctx
        .snapshot
        .nodes
        .items()
        .iter()
        .filter(|node| satisfies_constraints(&service.placement.constraints, node))
        .map(|node| rejoined_entry(node, ctx).unwrap_or(node))
        .collect();
    let may_miss_data = match eligible[..] {
        [] => false,
        [next] => possible_holders.iter().any(|holder| holder.id != next.id),
        _ => true,
    };
    if may_miss_data && may_have_run(service, ctx) {
        let hint = match data {
            LocalData::Volume(_) => ". `docker volume inspect` on each node shows the oldest copy",
            LocalData::Path(_) => "",
        };
        let summary = format!(
            "{name} may start without {data}, because no task shows which node has that data{hint}"
        );
        let doubt = Loss::unknown(LossKind::LocalData, name, summary);
        return Some(pin_by_volumes(doubt, service, &possible_holders, simulated));
    }

    // The data may be older than the service, and only a removed constraint suggests that the task moves away from it.
    let summary = format!(
        "without the constraint, {name} may start on a node where {} is empty",
        data.source()
    );
    loses_constraint(service, simulated.service_after(service))
        .then(|| Loss::new(LossKind::LocalData, name, summary))
}

/// Records that pinning the service to `node` prevents the loss, unless that may keep the service away from its data.
pub(crate) fn with_pin(
    loss: Loss,
    node: &Node,
    reason: String,
    simulated: &SimulatedState<'_>,
) -> Loss {
    if let Some(service) = simulated.present_service(&loss.object)
        && LocalData::kept_by(service).is_some()
        && !is_among(node, &holders_for_plan(service, simulated))
    {
        return loss;
    }

    let service = loss.object.clone();
    let constraint = pin_constraint(node, simulated);
    let command = update_command([ServiceChange::Constraint(constraint.clone())], &service).line();
    let pin = Pin {
        service,
        constraint,
        reason,
    };
    loss.avoided_by([command])
        .prevented_by(Prevention::Pin(pin))
}

/// Whether the plan removes a constraint. Replacing one `node.id==` with another does not count, because a node gets a new ID
/// when it rejoins.
fn loses_constraint(before: &Service, after: &Service) -> bool {
    let is_by_id = |constraint: &String| constraint.replace(' ', "").starts_with("node.id==");
    let is_kept = |old: &String| {
        after
            .placement
            .constraints
            .iter()
            .any(|new| new == old || (is_by_id(new) && is_by_id(old)))
    };
    !before.placement.constraints.iter().all(is_kept)
}

/// Whether the plan removes a constraint, and leaves the scheduler a choice of nodes.
fn is_unpinned(service: &Service, simulated: &SimulatedState<'_>) -> bool {
    loses_constraint(service, simulated.service_after(service))
        && simulated.eligible_nodes(service).len() > 1
}

/// Whether the service has a running task and is not just recovering from a crash.
pub(crate) fn runs_steadily(service: &Service, simulated: &SimulatedState<'_>) -> bool {
    let state = simulated.ctx.state_of(service);
    !state.running.is_empty() && state.phase != Phase::AfterCrash
}

/// A rollback can take away a volume that the service has been writing to.
fn dropped_mount(service: &Service, simulated: &SimulatedState<'_>) -> Option<Loss> {
    let data = LocalData::kept_by(service)?;
    let is_kept = simulated
        .service_after(service)
        .mounts
        .iter()
        .any(|mount| LocalData::behind(mount) == Some(data));
    // Only a running task of the present version can have written to the mount.
    let has_used_mount = simulated.ctx.tasks_of(service).any(|task| {
        task.state == TaskState::Running && task.unplaced_template == service.unplaced_template
    });

    if is_kept || !has_used_mount || !runs_steadily(service, simulated) {
        return None;
    }

    let summary = format!("{} would no longer mount {data}", service.name);
    Some(Loss::new(LossKind::LocalData, &service.name, summary))
}

/// If the removed constraint had moved the service, only the user knows which copy of its data is the right one.
fn copies_on_two_nodes(service: &Service, simulated: &SimulatedState<'_>) -> Option<Loss> {
    let data = LocalData::kept_by(service)?;
    let copies = nodes_with_copies(service, simulated.ctx);
    let nodes: Vec<_> = copies.iter().map(|node| &node.name).collect();
    if !is_unpinned(service, simulated) || nodes.len() <= 1 || !runs_steadily(service, simulated) {
        return None;
    }

    let summary = format!(
        "{} has copies of {data} on {}, and a new task may start with the wrong one",
        service.name,
        join_names(&nodes)
    );
    Some(Loss::new(LossKind::LocalData, &service.name, summary))
}

/// The nodes with the service's data. Moving the manager brings back the workers that the outage cut off,
/// so for such a plan these are the nodes that held the data before the outage.
fn holders_for_plan<'a>(service: &'a Service, simulated: &SimulatedState<'a>) -> Vec<&'a Node> {
    if simulated.has_impact(|impact| *impact == Impact::Move) {
        let earlier = holders_before_outage(service, simulated.ctx);
        if !earlier.is_empty() {
            return earlier;
        }
    }
    data_holders(service, simulated.ctx)
}

/// If the service returns to its original node, the data that it wrote elsewhere during the outage stays behind.
fn note_on_data_since_outage(
    service: &Service,
    fate: &Rescheduling<'_>,
    simulated: &SimulatedState<'_>,
) -> Option<String> {
    let data = LocalData::kept_by(service)?;
    let stand_in = *data_holders(service, simulated.ctx).first()?;
    let original = *holders_for_plan(service, simulated).first()?;
    let returns_to_original =
        original.id != stand_in.id && fate.moved.iter().all(|node| node.id == original.id);
    returns_to_original.then(|| {
        format!(
            "{} has run on {} since the outage. What it wrote to {data} there stays behind.",
            service.name, stand_in.name
        )
    })
}

/// A hostname outlasts a rejoin, but only the ID tells two nodes of one name apart.
pub(crate) fn pin_constraint(holder: &Node, simulated: &SimulatedState<'_>) -> String {
    let is_namesake = |node: &Node| {
        node.id != holder.id
            && node.state != NodeState::Down
            && node
                .name
                .as_str()
                .eq_ignore_ascii_case(holder.name.as_str())
    };
    if simulated.nodes.iter().any(is_namesake) {
        format!("node.id=={}", holder.id)
    } else {
        format!("node.hostname=={}", holder.name)
    }
}

fn data_with_unknown_placement(container: &TaskContainer, site: &Site<'_>) -> Option<Loss> {
    // The task of a global service comes back on its own node.
    if container.is_global {
        return None;
    }
    let data = container.mounts.iter().find_map(|mount| match mount.kind {
        MountKind::Volume => Some(LocalData::Volume(&mount.source)),
        MountKind::Bind => LocalData::in_folder(&mount.source, &mount.target),
        MountKind::Anonymous => None,
    })?;

    let wanted = (!site.is_manager()).then_some(swarm_model::Look::Manager);
    let summary = format!(
        "{} keeps {data} on {}, and may start elsewhere without that data unless it is pinned",
        container.service, site.name
    );
    Some(Loss::new(LossKind::LocalData, &container.service, summary).wanting(wanted))
}
