//! Predicts which tasks and plain containers stop, and whether they come back.
//!
//! A "plain" container is one that swarm does not manage. A [`Rescheduling`] is the simulated scheduler's result for one service.

use super::data::with_pin;
use super::simulated_state::StopReason;
use super::{Forecast, Impact, Loss, LossKind, MissingFacts, Rescheduling, SimulatedState, Site};
use swarm_facts::TaskState;
use swarm_facts::service::{Mount, RestartCondition, Service, name_and_tag};
use swarm_facts::workload::Part;
use swarm_model::ServiceChange;
use swarm_model::phrase::join_names;
use swarm_model::service_change::update_command;

pub(crate) fn add_losses(
    simulated: &SimulatedState<'_>,
    fates: &[Rescheduling<'_>],
    forecast: &mut Forecast,
) {
    for fate in fates {
        add_lost_tasks(fate, forecast);
        forecast.notes.extend(note_on_clean_exit(fate, simulated));
        // If the service is pinned for its data, its port stays in place too.
        if !forecast.suggests_pin_for(&fate.service.name)
            && let Some(loss) = moved_host_port(fate, simulated)
        {
            forecast.add(loss);
        }
        if simulated.replaces_tasks_of(&fate.service.name) {
            forecast.add_all(overlapping_tasks(fate.service));
        }
        if super::schedule::blocks_its_own_update(fate, simulated) {
            forecast.add(hanging_update(&fate.service.name));
        }
    }

    super::next_task::add_obstacles(simulated, fates, forecast);

    for site in simulated.restarted_sites() {
        let answer = plain_containers_lost(site, simulated, &mut forecast.notes);
        let name = &site.name;
        let summary_if_unknown = format!(
            "the containers on {name} could not be listed, so some may stay down or lose data"
        );
        forecast.add_or_doubt(answer, LossKind::Container, name, &summary_if_unknown);
    }

    for (site, impact) in simulated.plan {
        add_direct_losses(impact, site, simulated, forecast);
    }
}

fn add_direct_losses(
    impact: &Impact,
    site: &Site<'_>,
    simulated: &SimulatedState<'_>,
    forecast: &mut Forecast,
) {
    if let Some(summary) = why_unknown(impact, simulated) {
        forecast.add(Loss::unknown(LossKind::Task, &site.name, summary));
    }

    // With a manager's list of tasks, the simulated scheduler gives a definite answer instead.
    if let Impact::LimitedRestart(service) = impact
        && simulated.ctx.snapshot.tasks.peek().is_none()
    {
        let summary =
            format!("the restart policy of {service} may keep swarm from replacing its task");
        forecast.add(
            Loss::unknown(LossKind::Task, service, summary).wanting(swarm_model::Look::Manager),
        );
    }

    forecast.add_all(other_image(impact, simulated));
    if let Impact::StopContainer(name) = impact {
        forecast.add(Loss::new(
            LossKind::Task,
            name,
            format!("the container {name} stops"),
        ));
    }
}

/// A new task pulls its tag again. That is no loss if the plan gives the service another image anyway.
fn other_image(impact: &Impact, simulated: &SimulatedState<'_>) -> Option<Loss> {
    let loss = match impact {
        Impact::PullOtherImage(service) => {
            let summary = format!(
                "a new task of {service} would run another image, because its tag has moved in the registry"
            );
            Loss::new(LossKind::Start, service, summary)
        }
        Impact::PullUnknownImage { service, why } => {
            let summary = format!(
                "a new task of {service} may run another image, because its tag may have moved in the registry ({why})"
            );
            Loss::unknown(LossKind::Start, service, summary)
        }
        _ => return None,
    };

    let present = simulated.present_service(&loss.object);
    let keeps_tag =
        present.is_none_or(|it| !it.differs_in(Part::Image, simulated.service_after(it)));
    keeps_tag.then_some(loss)
}

/// Why the effect of an impact on the tasks cannot be worked out.
fn why_unknown(impact: &Impact, simulated: &SimulatedState<'_>) -> Option<String> {
    let snapshot = simulated.ctx.snapshot;
    let needs_manager_lists = match impact {
        Impact::Unknown(why) => return Some(why.clone()),
        Impact::UpdateService(update)
            if !simulated.updated.contains_key(update.service.as_str()) =>
        {
            return Some(format!(
                "the specification of {} could not be read",
                update.service
            ));
        }
        Impact::UpdateService(_)
        | Impact::SetAvailability { .. }
        | Impact::LabelNode { .. }
        | Impact::Demote(_)
        | Impact::Promote(_)
        | Impact::RemoveNode(_)
        | Impact::Move => true,
        // A worker cannot list the swarm's nodes, services and tasks, so the forecast uses its containers instead.
        Impact::RestartEngine => snapshot.nodes.peek().is_some(),
        _ => false,
    };

    let gap = snapshot
        .nodes
        .get()
        .and(snapshot.services.get())
        .and(snapshot.tasks.get())
        .err()?;
    needs_manager_lists.then(|| format!("the tasks of the swarm could not be listed ({})", gap.why))
}

/// The writable volume or folder that an old and a new task would use at once, because an update starts the new one first.
pub fn mount_shared_by_update(service: &Service) -> Option<&Mount> {
    let holds_data = |mount: &&Mount| match mount.kind.as_str() {
        "volume" => !mount.source.is_empty(),
        "bind" => !super::next_task::is_system_path(&mount.source),
        _ => false,
    };
    let mut writable = service.mounts.iter().filter(|mount| !mount.read_only);
    writable
        .find(holds_data)
        .filter(|_| service.update_config.start_first)
}

fn overlapping_tasks(service: &Service) -> Option<Loss> {
    let name = &service.name;
    let summary = format!(
        "two tasks of {name} would write to {} at once, because its updates start the new task first",
        mount_shared_by_update(service)?.source
    );
    let stop_first = update_command([ServiceChange::StopFirst], name).line();
    Some(Loss::new(LossKind::LocalData, name, summary).avoided_by([stop_first]))
}

fn hanging_update(service: &str) -> Loss {
    let summary = format!(
        "an update of {service} would hang, because it starts the new task first and no node has room for both"
    );
    Loss::new(LossKind::Start, service, summary).avoided_by([update_command(
        [ServiceChange::StopFirst],
        service,
    )
    .line()])
}

/// Clients reach a port in host mode at the address of one node, and swarm may choose another for the next task.
fn moved_host_port(fate: &Rescheduling<'_>, simulated: &SimulatedState<'_>) -> Option<Loss> {
    let service = fate.service;
    // Only a fixed port in host mode ties clients to one node.
    let port = service
        .ports
        .iter()
        .find(|port| !port.ingress && port.published != 0)?;
    // A pin to one node suits only a service with a single task.
    let [task] = fate.stopped[..] else {
        return None;
    };

    let is_free_to_stay =
        match simulated.stop_reason(task, simulated.present_service(&service.name)?)? {
            StopReason::EngineRestart => true,
            // An update that starts first needs another node, so its owner expects the move.
            StopReason::Update => !service.update_config.start_first,
            StopReason::Eviction => false,
        };
    let is_only_task =
        service.replicas == Some(1) && !service.job && task.state == TaskState::Running;
    if !is_free_to_stay || !is_only_task {
        return None;
    }

    let node = simulated.node_of(task)?;
    let eligible = simulated.eligible_nodes(service);
    let can_stay = eligible.iter().any(|other| other.id == node.id);
    // Only a choice between this node and another is a risk that a constraint can remove.
    if eligible.len() < 2 || !can_stay {
        return None;
    }

    let name = &service.name;
    let reason = format!(
        "{name} serves the host port {} on {}",
        port.published, node.name
    );
    let summary = format!("{reason}, and a new task may start on a node with another address");
    let loss = Loss::new(LossKind::Address, name, summary);
    Some(with_pin(loss, node, reason, simulated))
}

/// A server exits with 0 when dockerd stops it, and `on-failure` then leaves it down. That happens only in some restarts.
fn note_on_clean_exit(fate: &Rescheduling<'_>, simulated: &SimulatedState<'_>) -> Option<String> {
    let service = simulated.present_service(&fate.service.name)?;
    let mut reasons = fate
        .stopped
        .iter()
        .map(|task| simulated.stop_reason(task, service));
    let may_stay_down = service.restart == RestartCondition::OnFailure
        && !service.job
        && reasons.any(|reason| reason == Some(StopReason::EngineRestart));
    may_stay_down.then(|| {
        format!(
            "{} has the restart condition on-failure. If swarm leaves a task of it down, the doctor replaces its tasks.",
            service.name
        )
    })
}

fn add_lost_tasks(fate: &Rescheduling<'_>, forecast: &mut Forecast) {
    let name = &fate.service.name;
    if let Some(obstacle) = fate.stranded.first() {
        let remaining_tasks = fate.elsewhere + fate.moved.len();
        let summary = format!(
            "{name} would run {remaining_tasks} of {} tasks because {}",
            remaining_tasks + fate.stranded.len(),
            obstacle.reason(fate.service)
        );
        forecast.add(Loss::new(LossKind::Task, name, summary));
    }

    // A missing image counts as a loss only if the service has been running that image so far.
    let ran_this_image = fate.stopped.iter().any(|task| {
        task.state == TaskState::Running
            && name_and_tag(&task.image) == name_and_tag(&fate.service.image)
    });
    if ran_this_image && let Some(node) = fate.may_lack_image {
        let image_without_digest = fate.service.image.split('@').next().unwrap_or_default();
        let summary = format!(
            "{name} would move to {}, which may be unable to get its image {image_without_digest}",
            node.name
        );
        forecast.add(Loss::new(LossKind::Image, name, summary));
    }
}

fn plain_containers_lost(
    site: &Site<'_>,
    simulated: &SimulatedState<'_>,
    notes: &mut Vec<String>,
) -> Result<Vec<Loss>, MissingFacts> {
    let mut losses = Vec::new();
    let mut started_again = Vec::new();
    for container in &site.facts()?.inventory.get()?.plain {
        let name = &container.name;
        if container.has_chosen_port {
            let summary = format!(
                "the container {name} on {} may get another port, because the engine has chosen its present one",
                site.name
            );
            losses.push(Loss::new(LossKind::Address, name, summary));
        }

        let outcome = if container.is_auto_removed {
            "would be deleted because it was started with --rm"
        } else if let Some(source) = container.missing_sources.first() {
            &format!("would not get its files back, because {source} no longer exists")
        } else if container.is_paused {
            "is paused, and would lose its frozen processes"
        } else if container.is_attached && !container.anonymous_volumes.is_empty() {
            // A `docker run` in the foreground, as in a systemd unit, ends with dockerd and may then be run again.
            "has files in an anonymous volume, and the program that runs it may create it anew without them"
        } else if container.starts_with_engine {
            // dockerd starts the container again, so nothing is lost.
            continue;
        } else if simulated.has_impact_on(site, &Impact::StartContainers) {
            // The plan starts the container again, which needs only a note.
            started_again.push(name);
            continue;
        } else {
            "would stay stopped because no restart policy starts it with dockerd"
        };
        losses.push(Loss::new(
            LossKind::Container,
            name,
            format!("the container {name} on {} {outcome}", site.name),
        ));
    }

    if !started_again.is_empty() {
        notes.push(format!(
            "The doctor will start these containers again, because dockerd would not: {}.",
            join_names(&started_again)
        ));
    }
    Ok(losses)
}
