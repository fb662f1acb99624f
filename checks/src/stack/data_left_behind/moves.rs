//! Has the forecast say what the new tasks of a release would lack.

use super::super::{Updated, constraints_of, quote_stack_line, subject_of, surroundings};
use super::{disposable_label, mark_as_disposable};
use std::collections::{BTreeMap, BTreeSet};
use swarm_facts::inventory::{MountKind, TaskContainer};
use swarm_facts::plan::Tasks;
use swarm_facts::stack::Stack;
use swarm_facts::workload::Part;
use swarm_facts::{NodeName, Sourced};
use swarm_forecast::{Forecast, Impact, Loss, LossKind, ServiceUpdate, Site, SpecEdit};
use swarm_model::phrase::join_names;
use swarm_model::placement::satisfies_constraints;
use swarm_model::tasks::disposable::is_disposable;
use swarm_model::tasks::local_data::{LocalData, data_holders};
use swarm_model::{CheckContext, Evidence, Findings, ServiceChange, Severity, Subject, Target};

pub(super) fn report_moves<'a>(
    stack: &Sourced<Stack>,
    updated: &[Updated<'a>],
    ctx: &CheckContext<'a>,
    out: &mut Findings<'_>,
) {
    let known = surroundings(stack)
        .into_iter()
        .flat_map(|it| &it.image_volumes);
    let image_volumes = BTreeMap::from_iter(known.map(|(service, paths)| (service, paths)));
    let replaced = updated
        .iter()
        .filter(|it| matches!(it.plan.tasks, Tasks::Restart | Tasks::MayMove));
    let replaced = BTreeMap::from_iter(replaced.map(|it| (&it.running.name, it)));
    let plan = Vec::from_iter(replaced.iter().map(|(name, service)| {
        let update = ServiceUpdate {
            service: (*name).clone(),
            edit: SpecEdit::Settings(placement_changes(service)),
            replaces_tasks: service.plan.tasks == Tasks::Restart,
            image_volumes: image_volumes.get(name).map(|paths| (*paths).clone()),
        };
        (
            Site::named(&NodeName::default(), ctx),
            Impact::UpdateService(update),
        )
    }));

    let mut unseen = BTreeSet::new();
    for loss in Forecast::of_data(&plan, ctx).losses {
        let Some(service) = replaced.get(&loss.object) else {
            continue;
        };
        if loss.kind == LossKind::LocalData {
            report_local_data(stack, service, loss, ctx, out);
            continue;
        }

        let containers = seen_containers(&loss.object, ctx);
        let mounts = containers.iter().flat_map(|container| &container.mounts);
        let seen = mounts
            .filter(|mount| mount.kind == MountKind::Anonymous)
            .map(|mount| &mount.target);
        let declared = image_volumes
            .get(&loss.object)
            .into_iter()
            .copied()
            .flatten();
        let is_mounted =
            |path: &&String| service.running.mounts.iter().any(|it| it.target == **path);
        let paths = Vec::from_iter(seen.chain(declared.filter(|path| !is_mounted(path))));
        let label = disposable_label(service.in_file);
        let kept = paths.iter().find(|path| !is_disposable(label, path));
        if label == Some("true") || (kept.is_none() && !paths.is_empty()) {
            continue;
        }

        // Only root on the node sees whether the volume has any file.
        let has_files = !loss.is_unknown && containers.iter().all(|it| it.own_files.is_some());
        match kept.filter(|_| has_files) {
            Some(path) => {
                let (name, line) = (&service.running.name, service.in_file.name.line);
                let remedy = remedy!("stack/name-volume", Target::AnyManager, name)
                    .with_commands(loss.commands);
                out.report(
                    subject_of(service.in_file),
                    loss.summary,
                    quote_stack_line(stack, line),
                )
                .remedy(remedy.then([mark_as_disposable(service.in_file, path)]));
            }
            None => {
                unseen.insert(&service.running.name);
            }
        }
    }

    if !unseen.is_empty() {
        let names = join_names(&Vec::from_iter(unseen));
        let summary = format!(
            "new tasks of {names} start without any files in anonymous volumes, and those were not seen"
        );
        let shown = Evidence::value(stack, format!("the plan replaces the tasks of {names}"));
        out.report(Subject::Cluster, summary, shown)
            .severity(Severity::Warning)
            .remedy(remedy!(
                "stack/look-for-volumes",
                Target::Described("the nodes of those tasks")
            ));
    }
}

/// The changes that decide where tasks run. Those of mounts are judged apart.
fn placement_changes(service: &Updated<'_>) -> Vec<ServiceChange> {
    let old = service.running.placement.constraints.iter().cloned();
    let new = constraints_of(service.in_file).into_iter();
    let replicas = service
        .running
        .replicas
        .map(|_| service.in_file.replicas.value);
    let constraints = old
        .map(ServiceChange::ConstraintGone)
        .chain(new.map(ServiceChange::Constraint));
    constraints
        .chain(replicas.map(ServiceChange::Replicas))
        .collect()
}

fn seen_containers<'a>(service: &str, ctx: &CheckContext<'a>) -> Vec<&'a TaskContainer> {
    let inventories = ctx
        .snapshot
        .hosts
        .iter()
        .filter_map(|host| host.inventory.peek());
    let containers = inventories.flat_map(|inventory| &inventory.tasks);
    containers
        .filter(|container| container.service == service)
        .collect()
}

fn report_local_data<'a>(
    stack: &Sourced<Stack>,
    service: &Updated<'a>,
    loss: Loss,
    ctx: &CheckContext<'a>,
    out: &mut Findings<'_>,
) {
    let Updated {
        in_file, running, ..
    } = service;
    let label = disposable_label(in_file);
    let mounts = running
        .mounts
        .iter()
        .filter(|it| !it.read_only && !is_disposable(label, &it.target));
    let data = mounts.filter_map(|mount| Some((LocalData::behind(mount)?, &mount.target)));
    let volumes = BTreeSet::from_iter(data.clone().filter_map(|(data, _)| match data {
        LocalData::Volume(volume) => Some(volume),
        LocalData::Path(_) => None,
    }));
    let Some((data, path)) = data.clone().max() else {
        return;
    };

    let holders = data_holders(running, ctx);
    let name = &in_file.name.value;
    let remedy = match holders[..] {
        [holder] => remedy!(
            "stack/pin-to-data",
            Target::AnyManager,
            name,
            holder = holder.name
        ),
        _ => remedy!("stack/keep-nodes-of-data", Target::AnyManager, name),
    };
    let copy = match holders[..] {
        [holder] if !volumes.is_empty() => {
            let names = join_names(&Vec::from_iter(&volumes));
            let step = step!(
                "stack/copy-to-node",
                &holder.name,
                service = running.name,
                names
            );
            let copies = volumes
                .iter()
                .flat_map(|volume| step!("stack/copy-one-volume", &holder.name, volume).commands());
            Some(step.with_commands(copies))
        }
        _ => None,
    };

    let line = in_file
        .constraints
        .first()
        .map_or(in_file.name.line, |it| it.line);
    let finding = out.report(
        subject_of(in_file),
        loss.summary,
        quote_stack_line(stack, line),
    );
    // A folder may be shared storage, and each of several replicas already has data of its own.
    let has_own_copies = running.replicas > Some(1) && !data.source().contains(".Task.Slot");
    let is_moved = service.plan.changes.iter().any(|it| {
        it.part == Part::Placement && it.path.last().is_some_and(|key| key == "constraints")
    });
    // No task has to show the node with the data if the old constraints rule out each new one.
    let placements = [&running.placement.constraints, &constraints_of(in_file)];
    let mut nodes = ctx.snapshot.nodes.items().iter();
    // The return to the node from before the last update is the repair of such a move.
    let is_return = service
        .plan
        .changes
        .iter()
        .any(|it| it.part == Part::Placement && it.undoes_update);
    let may_stay = nodes.any(|node| placements.iter().all(|it| satisfies_constraints(it, node)));
    if (loss.is_unknown && may_stay)
        || (is_return && !may_stay)
        || matches!(data, LocalData::Path(_))
        || (has_own_copies && !is_moved)
    {
        finding.severity(Severity::Warning);
    }
    finding.remedy(remedy.then(copy).then([mark_as_disposable(in_file, path)]));
}
