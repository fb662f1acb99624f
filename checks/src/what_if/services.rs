//! Predicts what the services lose when a node is drained or rebooted.
//!
//! Each hazard picks one kind of loss from the forecast, and adds a remedy. The losses come from a [`Rescheduling`], which says how many
//! tasks of a service move, find no node (`stranded`) or run `elsewhere`, or from the inventory of a node's containers.

use super::{Hazard, Prediction, examined_host, meta};
use swarm_facts::swarm::Node;
use swarm_forecast::{Loss, LossKind, Obstacle, Rescheduling, SimulatedState, fates};
use swarm_model::ServiceChange;
use swarm_model::UpdateOption;
use swarm_model::tasks::local_data::{LocalData, data_holders};
use swarm_model::{
    CheckContext, CheckResult, Evidence, Findings, Remedy, Severity, Step, Subject, Target,
};

pub(super) static NO_NODE: Hazard = Hazard {
    meta: meta(
        "change/no-node-left",
        Severity::Error,
        [
            "tasks would have no node",
            "each task gets another node",
            "A task of the node fits on no other one: by its constraints, platform, reservations, host ports or \
             maximum of replicas per node. It then waits until the node accepts tasks again. A drain also counts as \
             a restart: with the restart condition none, or with no restart attempt left, swarm does not replace the \
             task, even when the node is back.",
        ],
    ),
    run: |prediction, ctx, out| {
        report_services(
            prediction,
            ctx,
            out,
            Some(LossKind::Task),
            advise_on_placement,
        )
    },
};

pub(super) static IMAGE: Hazard = Hazard {
    meta: meta(
        "change/image-missing",
        Severity::Warning,
        [
            "a task would move to a node that may not have its image",
            "the image of each task that moves is in a registry or on another node",
            "Swarm does not copy images between nodes. The image has no digest, so no registry was seen to have it \
             when the service was deployed, and no task has used it on the next node. Or that node has already failed \
             to pull it. An image that was copied there and has not been used yet is not seen.",
        ],
    ),
    run: |prediction, ctx, out| {
        report_services(prediction, ctx, out, Some(LossKind::Image), advise_on_image)
    },
};

pub(super) static INTERRUPTION: Hazard = Hazard {
    meta: meta(
        "change/service-interrupted",
        Severity::Warning,
        [
            "a service would run no task for a moment",
            "each service that moves has a task on another node",
            "Swarm stops the tasks of a drained node first, and then starts their replacements. A service without a \
             task on another node does not answer meanwhile.",
        ],
    ),
    run: |prediction, ctx, out| {
        let required_loss = None;
        report_services(prediction, ctx, out, required_loss, advise_on_interruption)?;
        report_inventory(prediction, ctx, out, LossKind::Start, remedy_for_start)
    },
};

pub(super) static CONTAINER: Hazard = Hazard {
    meta: meta(
        "change/container-stays-down",
        Severity::Warning,
        [
            "a plain container would not come back",
            "no plain container is known to stay down",
            "Swarm replaces only tasks. After a reboot, dockerd starts another container only if its restart policy is \
             always or unless-stopped. A container that was started with --rm is deleted.",
        ],
    ),
    run: |prediction, ctx, out| {
        report_inventory(
            prediction,
            ctx,
            out,
            LossKind::Container,
            remedy_for_container,
        )
    },
};

/// Reports the losses that the containers of an examined node show.
pub(super) fn report_inventory(
    prediction: &Prediction<'_>,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
    kind: LossKind,
    remedy: fn(&Loss, &Node) -> Remedy,
) -> CheckResult {
    for node in prediction.change.nodes(ctx)? {
        // Only an examined node has an inventory.
        let host = examined_host(node, ctx);
        let Some(Ok(inventory)) = host.map(|host| host.inventory.get()) else {
            continue;
        };

        for loss in prediction
            .change
            .losses(node, ctx)
            .iter()
            .filter(|loss| loss.kind == kind)
        {
            let shown =
                Evidence::value(inventory, format!("{} runs on {}", loss.object, node.name));
            out.report(Subject::workload(&loss.object), loss.summary.clone(), shown)
                .remedy(remedy(loss, node));
        }
    }
    Ok(())
}

fn remedy_for_container(loss: &Loss, node: &Node) -> Remedy {
    remedy!("what-if/keep-container", &node.name, name = loss.object)
}

fn remedy_for_start(loss: &Loss, _: &Node) -> Remedy {
    remedy!(
        "what-if/check-start",
        Target::AnyManager,
        name = loss.object
    )
}

/// What the change would do to one service, and the remedy that prevents that.
pub(super) struct Advice {
    pub(super) summary: String,
    /// If false, the finding is only a warning. Otherwise it has the severity of its hazard.
    pub(super) is_severe: bool,
    pub(super) remedy: Remedy,
}

/// Reports each service whose tasks stop. With a `required_loss`, only those for which the forecast has such a loss.
pub(super) fn report_services(
    prediction: &Prediction<'_>,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
    required_loss: Option<LossKind>,
    advise: for<'a> fn(&Rescheduling<'a>, &Node, &CheckContext<'a>) -> Option<Advice>,
) -> CheckResult {
    let tasks = ctx.snapshot.tasks.get()?;
    // Without the services the forecast is empty, which must not pass for a safe change.
    ctx.snapshot.services.get()?;

    for node in prediction.change.nodes(ctx)? {
        let plan = prediction.change.plan(node, ctx);
        let losses = prediction.change.losses(node, ctx);
        for fate in fates(&SimulatedState::new(&plan, ctx)) {
            let name = &fate.service.name;
            let has_loss = required_loss.is_none_or(|kind| {
                losses
                    .iter()
                    .any(|loss| loss.kind == kind && loss.object == *name)
            });
            if !has_loss {
                continue;
            }
            let Some(Advice {
                summary,
                is_severe,
                remedy,
            }) = advise(&fate, node, ctx)
            else {
                continue;
            };

            let on_node = fate.moved.len() + fate.stranded.len();
            let shown = format!(
                "tasks of {name}: {on_node} on {}, {} on other nodes",
                node.name, fate.elsewhere
            );
            let finding = out.report(
                Subject::Service(name.clone()),
                summary,
                Evidence::value(tasks, shown),
            );
            finding.remedy(remedy);
            if !is_severe {
                finding.severity(Severity::Warning);
            }
        }
    }
    Ok(())
}

pub(super) fn update_step(
    fate: &Rescheduling<'_>,
    text: &str,
    changes: impl IntoIterator<Item = ServiceChange>,
) -> Step {
    Step::update_by_hand(&fate.service.name, text, changes)
}

fn advise_on_placement<'a>(
    fate: &Rescheduling<'a>,
    node: &Node,
    ctx: &CheckContext<'a>,
) -> Option<Advice> {
    let service = fate.service;
    // `stranded` has one obstacle for each task that finds no node. The advice is about the first one.
    let obstacle = fate.stranded.first()?;
    let make_room = |text, options: Option<ServiceChange>| {
        remedy!(
            "what-if/make-room",
            Target::AnyManager,
            service = service.name
        )
        .then([update_step(fate, text, options)])
    };

    let remedy = match obstacle {
        Obstacle::NoOtherNode | Obstacle::Paused => {
            make_room("add a node, or set one active", None)
        }
        Obstacle::Constraints => make_room(
            "give another node what the constraints require, and the data of the service",
            None,
        ),
        Obstacle::Platform => make_room("build the image for their platform", None),
        Obstacle::MaxReplicas => {
            let max_per_node = service
                .placement
                .max_replicas
                .saturating_add(fate.stranded.len() as u64);
            make_room(
                "allow more tasks on one node",
                Some(UpdateOption::ReplicasMaxPerNode.with(max_per_node)),
            )
        }
        Obstacle::HostPort(_) => make_room("add a node", None),
        Obstacle::Reservations => make_room("reserve less, or add a node", None),
        Obstacle::NotRestarted => allow_restart(fate, node, ServiceChange::RestartAny, ctx),
        Obstacle::AttemptsUsedUp => {
            allow_restart(fate, node, ServiceChange::AttemptsUnlimited, ctx)
        }
        Obstacle::Global => make_room("let it run on a second node", None),
    };
    Some(fewer_tasks(fate, node, &obstacle.reason(service), remedy))
}

fn fewer_tasks(fate: &Rescheduling<'_>, node: &Node, reason: &str, remedy: Remedy) -> Advice {
    let name = &fate.service.name;
    let running_count = fate.elsewhere + fate.moved.len();
    let total_count = running_count + fate.stranded.len();
    let summary = format!(
        "without {}, {name} would run {running_count} of {total_count} tasks because {reason}",
        node.name
    );
    Advice {
        summary,
        is_severe: running_count == 0,
        remedy,
    }
}

/// Changing the restart policy replaces the tasks, so a service with local data has to be pinned in the same update.
fn allow_restart<'a>(
    fate: &Rescheduling<'a>,
    node: &Node,
    change: ServiceChange,
    ctx: &CheckContext<'a>,
) -> Remedy {
    let (text, options) = match (
        LocalData::used_by(fate.service),
        pin_option(fate, node, ctx),
    ) {
        (None, _) => ("change the restart policy before the drain", vec![change]),
        (Some(_), Some(pin)) => (
            "change the restart policy, and keep the service with its data",
            vec![change, pin],
        ),
        (Some(_), None) => (
            "move its data to shared storage, and then change the restart policy",
            Vec::new(),
        ),
    };

    remedy!(
        "what-if/allow-replacement",
        Target::AnyManager,
        service = fate.service.name,
        node_name = node.name
    )
    .then([update_step(fate, text, options)])
}

/// The option that pins the service to this node, if its data is there. A constraint holds for all replicas, so it is offered
/// only if all of them are on the node already.
pub(super) fn pin_option<'a>(
    fate: &Rescheduling<'a>,
    node: &Node,
    ctx: &CheckContext<'a>,
) -> Option<ServiceChange> {
    let on_node = (fate.moved.len() + fate.stranded.len()) as u64;
    let has_data = matches!(data_holders(fate.service, ctx)[..], [holder] if holder.id == node.id);
    let constraint = ServiceChange::Constraint(format!("node.hostname=={}", node.name));
    (has_data && fate.service.replicas == Some(on_node)).then_some(constraint)
}

fn advise_on_image(fate: &Rescheduling<'_>, node: &Node, _: &CheckContext<'_>) -> Option<Advice> {
    let service = fate.service;
    // `may_lack_image` is the node that a task would move to without being sure to get its image.
    let to = &fate.may_lack_image?.name;
    // Drop the digest from `NAME:TAG@sha256:...`.
    let image = service.image.split('@').next().unwrap_or_default();
    Some(Advice {
        summary: format!(
            "{} would move to {to}, which may be unable to get its image {image}",
            service.name
        ),
        is_severe: false,
        remedy: remedy!(
            "what-if/distribute-image",
            to,
            image,
            node_name = node.name,
            reference = service.image
        ),
    })
}

fn advise_on_interruption(
    fate: &Rescheduling<'_>,
    node: &Node,
    _: &CheckContext<'_>,
) -> Option<Advice> {
    let name = &fate.service.name;
    let from = &node.name;
    let to = &fate.moved.first()?.name;
    // A task on another node keeps the service up. A service with local data is skipped too, because the remedy starts a
    // second task, which would not have the data of the first.
    if fate.elsewhere > 0 || LocalData::used_by(fate.service).is_some() {
        return None;
    }

    let not_here = ServiceChange::Constraint(format!("node.id!={}", node.id));
    let step = update_step(
        fate,
        "if two of its tasks may run at once, start the new one first; remove the constraint afterwards",
        [UpdateOption::UpdateOrder.with("start-first"), not_here],
    );
    Some(Advice {
        summary: format!(
            "{name} would be down until its task has started on {to}, because it runs only on {from}"
        ),
        is_severe: true,
        remedy: remedy!("what-if/move-without-gap", Target::AnyManager, name).then([step]),
    })
}
