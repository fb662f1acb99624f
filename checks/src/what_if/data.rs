//! Predicts which data a drain or a reboot separates from its service.
//!
//! The specification of a service names its volumes and folders. Only the node itself shows the anonymous volumes of a task,
//! and whether a folder is on shared storage.

use super::services::{Advice, pin_option, report_inventory, report_services, update_step};
use super::{Change, Hazard, Prediction, examined_host, meta};
use swarm_facts::inventory::TaskContainer;
use swarm_facts::service::{Mount, Task};
use swarm_facts::swarm::Node;
use swarm_facts::{Gap, GapReason, NodeName};
use swarm_forecast::{
    Forecast, Impact, Loss, LossKind, Rescheduling, SimulatedState, Site, fates, has_program,
};
use swarm_model::tasks::local_data::{LocalData, data_holders};
use swarm_model::{
    CheckContext, CheckResult, Evidence, Findings, Remedy, Severity, Subject, Target,
};

pub(super) static DATA: Hazard = Hazard {
    meta: meta(
        "change/data-left-behind",
        Severity::Error,
        [
            "a task would move away from its data",
            "no task that moves has data on the node",
            "A local volume does not move with its task. On the next node the task gets an empty volume of that name, \
             or an old one, and starts as if nothing had happened. The same goes for a mounted folder, unless it is on \
             shared storage. No new task gets the files of an anonymous volume or of the container itself, which only the \
             node can see.",
        ],
    ),
    run: check_data,
};

fn check_data(
    prediction: &Prediction<'_>,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    if ctx.snapshot.nodes.peek().is_none() {
        report_without_manager(prediction.change, ctx, out);
    }
    report_services(prediction, ctx, out, Some(LossKind::LocalData), advise)?;
    report_inventory(
        prediction,
        ctx,
        out,
        LossKind::AnonymousVolume,
        |loss, node| remedy_for_anonymous_volume(loss, &node.name),
    )?;

    for node in prediction.change.nodes(ctx)? {
        report_holdings(prediction.change, node, ctx, out)?;
        if let Err(gap) = ensure_tasks_seen(prediction.change, node, ctx) {
            out.inconclusive(Subject::Node(node.name.clone()), gap);
            if examined_host(node, ctx).is_none() {
                out.wants(swarm_model::Look::Node(node.name.clone()));
            }
        }
    }
    Ok(())
}

/// Reports what the tasks of a node hold outside any volume.
fn report_holdings(
    change: &Change,
    node: &Node,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let tasks = ctx.snapshot.tasks.get()?;
    for loss in change.losses(node, ctx) {
        let name = &loss.object;
        let remedy = match loss.kind {
            _ if loss.is_unknown => continue,
            LossKind::OwnFiles => {
                remedy!("what-if/copy-files", &node.name, name).with_commands(loss.commands)
            }
            LossKind::Memory => remedy!("what-if/save-memory", &node.name, name),
            LossKind::Rerun => remedy!("what-if/finish-work", &node.name, name),
            _ => continue,
        };
        let shown = Evidence::value(tasks, format!("{name} runs on {}", node.name));
        out.report(Subject::workload(name), loss.summary, shown)
            .remedy(remedy);
    }
    Ok(())
}

/// Fails if the change stops a task whose container was not seen.
pub(super) fn ensure_tasks_seen(
    change: &Change,
    node: &Node,
    ctx: &CheckContext<'_>,
) -> Result<(), Gap> {
    let tasks = ctx.snapshot.tasks.get()?;
    ctx.snapshot.services.get()?;

    let plan = change.plan(node, ctx);
    let simulated = SimulatedState::new(&plan, ctx);
    let fates = fates(&simulated);
    let mut stopped = fates.iter().flat_map(|fate| &fate.stopped);
    let is_unseen = |task: &&Task| {
        has_program(task) && container(task, node, ctx).is_none_or(|seen| seen.own_files.is_none())
    };
    if !stopped.any(is_unseen) {
        return Ok(());
    }

    let name = &node.name;
    let how = match examined_host(node, ctx).map(|host| host.inventory.get()) {
        None => format!("{name} was not examined"),
        Some(Ok(seen)) if seen.tasks.iter().any(|task| task.own_files.is_none()) => {
            "their own files could not be listed. That needs root on the node, and overlay storage"
                .into()
        }
        Some(Ok(_)) => "a task has started since the containers were listed, so try again".into(),
        Some(Err(gap)) if matches!(gap.why, GapReason::NotAsked { .. }) => {
            format!("the facts of {name} lack the list of its containers")
        }
        Some(Err(gap)) => gap.why.to_string(),
    };
    Err(tasks.undecidable(format!(
        "the tasks on {name} may hold files that a drain would lose: {how}"
    )))
}

fn container<'a>(task: &Task, node: &Node, ctx: &CheckContext<'a>) -> Option<&'a TaskContainer> {
    let containers = &examined_host(node, ctx)?.inventory.peek()?.tasks;
    containers
        .iter()
        .find(|container| task.container.as_ref() == Some(&container.id))
}

/// A worker cannot tell where its tasks would go. But their anonymous volumes are lost wherever that is.
fn report_without_manager(change: &Change, ctx: &CheckContext<'_>, out: &mut Findings<'_>) {
    let (Change::Drain(id) | Change::Reboot(id)) = change else {
        return;
    };
    let mut hosts = ctx.snapshot.hosts.iter();
    let Some(host) = hosts.find(|host| host.own_id().as_ref() == Some(id)) else {
        return;
    };
    let Ok(inventory) = host.inventory.get() else {
        return;
    };

    // Like a drain, a restart ends all tasks of the node, and its forecast needs no node list.
    let plan = [(Site::named(&host.name, ctx), Impact::RestartEngine)];
    let mut losses = Forecast::new(&plan, ctx, &[]).losses;
    losses.retain(|loss| loss.kind == LossKind::AnonymousVolume);
    for loss in losses {
        let shown = Evidence::value(inventory, format!("{} runs on {}", loss.object, host.name));
        out.report(Subject::workload(&loss.object), loss.summary.clone(), shown)
            .remedy(remedy_for_anonymous_volume(&loss, &host.name));
    }
}

fn remedy_for_anonymous_volume(loss: &Loss, node: &NodeName) -> Remedy {
    remedy!("what-if/name-volume", node, name = loss.object).with_commands(loss.commands.clone())
}

fn advise<'a>(fate: &Rescheduling<'a>, node: &Node, ctx: &CheckContext<'a>) -> Option<Advice> {
    let name = &fate.service.name;
    let from = &node.name;
    let to = &fate.moved.first()?.name;
    let (is_lost, data) = fate
        .service
        .mounts
        .iter()
        .filter_map(|mount| {
            let data = LocalData::behind(mount)?;
            Some((is_left_behind(mount, data, fate, node, ctx), data))
        })
        .max()?;

    // A task that keeps crashing may be on this node by chance.
    let holders = data_holders(fate.service, ctx);
    let is_holder = holders.iter().any(|holder| holder.id == node.id);
    let summary = match data {
        _ if !is_holder => format!("{name} would move to {to}, and may start there without {data}"),
        LocalData::Volume(volume) => {
            format!("{name} would move to {to}, and its local volume {volume} would stay on {from}")
        }
        LocalData::Path(path) if is_lost => {
            format!("{name} would move to {to}, and its files in {path} would stay on {from}")
        }
        LocalData::Path(path) => {
            format!("{name} would move to {to}, which needs the same content in {path} as {from}")
        }
    };

    let pin = pin_option(fate, node, ctx);
    let (remedy, text) = match pin {
        Some(_) => (
            remedy!("what-if/pin-to-data", Target::AnyManager, name, from),
            format!("move the data to shared storage, or pin the service to {from}"),
        ),
        None if !is_holder => (
            remedy!("what-if/find-data", Target::AnyManager, name, from),
            "pin the service to the node that has its data".into(),
        ),
        None => (
            remedy!("what-if/replicate-data", Target::AnyManager, name, from),
            "make sure that a new replica gets its data from the others, or move the data to shared storage"
                .into(),
        ),
    };
    Some(Advice {
        summary,
        is_severe: is_lost,
        remedy: remedy.then([update_step(fate, &text, pin)]),
    })
}

/// Whether a task would start on another node without what is behind this mount.
fn is_left_behind(
    mount: &Mount,
    data: LocalData<'_>,
    fate: &Rescheduling<'_>,
    node: &Node,
    ctx: &CheckContext<'_>,
) -> bool {
    if matches!(data, LocalData::Volume(_)) {
        return true;
    }

    let target = mount.target.trim_end_matches('/');
    let is_shared = fate
        .stopped
        .iter()
        .filter_map(|task| container(task, node, ctx))
        .flat_map(|container| &container.mounts)
        .any(|seen| seen.target == target && seen.is_shared);
    // The service has written nothing to a read-only folder, and a node without it rejects the task.
    !mount.read_only && !is_shared
}
