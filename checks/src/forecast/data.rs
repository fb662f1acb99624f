//! Does each task come back with its data?

use super::{Fate, Forecast, Impact, Loss, LossKind, Outlook, Pin, Prevention, Site, StrandedData};
use swarm_facts::TaskState;
use swarm_facts::inventory::{DataMount, MountKind, TaskContainer};
use swarm_facts::service::{Service, Task};
use swarm_facts::swarm::{Node, NodeState};
use swarm_model::phrase::join_names;
use swarm_model::placement::has_to_run;
use swarm_model::service_change::update_command;
use swarm_model::tasks::local_data::{LocalData, holders, holders_before_outage};
use swarm_model::{ServiceChange, shell_quote};

pub(super) fn what_loses_its_data(
    outlook: &Outlook<'_>,
    fates: &[Fate<'_>],
    forecast: &mut Forecast,
) {
    for fate in fates {
        for task in &fate.stopped {
            if let Some(loss) = anonymous_volumes_of_task(task, fate.service, outlook) {
                forecast.add(loss);
            }
        }
    }

    // The managers may have given up a task that still runs, so the node's own list counts too.
    let has_lists = outlook.ctx.snapshot.services.peek().is_some()
        && outlook.ctx.snapshot.nodes.peek().is_some();
    for site in outlook.emptied() {
        for container in task_containers(site).unwrap_or_default() {
            let unplaced = if has_lists {
                None
            } else {
                data_with_unknown_placement(container, site)
            };
            for loss in anonymous_volumes(container, site, outlook)
                .into_iter()
                .chain(unplaced)
            {
                forecast.add(loss);
            }
        }
    }

    for service in outlook.services_in_reach() {
        let fate = fates.iter().find(|fate| fate.service.id == service.id);
        forecast
            .notes
            .extend(fate.and_then(|fate| stopped_stand_in(service, fate, outlook)));
        if gets_new_task(service, fate, outlook)
            && let Some(loss) = data_left_behind(service, outlook)
        {
            forecast.add(loss);
        }
    }

    for (_, impact) in outlook.plan {
        let Impact::ForceCluster(stranded) = impact else {
            continue;
        };
        for StrandedData {
            service,
            source,
            manager,
        } in stranded
        {
            let summary = format!(
                "{service} keeps {source} on the lost manager {manager}, and starts without that data unless it is pinned there"
            );
            forecast.add(Loss::new(LossKind::LocalData, service, summary));
        }
    }
}

fn task_containers<'a>(site: &Site<'a>) -> Option<&'a [TaskContainer]> {
    Some(&site.host?.inventory.peek()?.tasks)
}

/// Whether the plan makes the scheduler choose a node for the service.
fn gets_new_task(service: &Service, fate: Option<&Fate<'_>>, outlook: &Outlook<'_>) -> bool {
    let Some(wanted) = outlook.after(service).replicas.filter(|wanted| *wanted > 0) else {
        return false;
    };
    if let Some(fate) = fate {
        return !fate.moved.is_empty();
    }
    if service.job {
        return outlook.replaces_tasks_of(&service.name);
    }

    let was_eligible = |node: &&Node| matches!(outlook.ctx.node(&node.id), Ok(Some(before)) if has_to_run(service, before));
    let gains_node = !outlook.eligible_nodes(service).iter().all(was_eligible);
    let lacks_task = (outlook.ctx.state_of(service).running.len() as u64) < wanted;
    let is_updated = outlook.updated.contains_key(service.name.as_str());
    lacks_task && (gains_node || is_updated) || outlook.has(|impact| *impact == Impact::Move)
}

fn data_left_behind(service: &Service, outlook: &Outlook<'_>) -> Option<Loss> {
    let name = &service.name;
    let after = outlook.after(service);
    let used = LocalData::used_by(service)?;

    let eligible = outlook.eligible_nodes(service);
    let holders = holders_for_plan(service, outlook);
    if holders.is_empty() {
        let loses_constraint = service
            .placement
            .constraints
            .iter()
            .any(|old| !after.placement.constraints.contains(old));
        let summary = format!(
            "without the constraint, {name} may start on a node where {} is empty",
            LocalData::kept_by(service)?.source()
        );
        return loses_constraint.then(|| Loss::new(LossKind::LocalData, name, summary));
    }

    let is_among = |node: &Node, nodes: &[&Node]| nodes.iter().any(|other| other.id == node.id);
    let must_move = !holders.iter().all(|holder| is_among(holder, &eligible));
    let data = if must_move {
        used
    } else {
        LocalData::kept_by(service)?
    };
    // While one node is away, its replica can join another one on that node's volume.
    let may_share_node = after.placement.max_replicas != 1 && !outlook.emptied().is_empty();
    let may_swap_slots =
        eligible.len() > 1 && (may_share_node || data.source().contains(".Task.Slot"));
    let may_move = may_swap_slots || !eligible.iter().all(|node| is_among(node, &holders));
    if eligible.is_empty() || !must_move && !may_move {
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

    // Any update runs a job again, and a constraint holds for all replicas.
    if must_move || holders.len() > 1 || after.replicas != Some(1) || service.job {
        return Some(loss);
    }
    let constraint = pin_constraint(holders[0], outlook);
    let command = update_command(ServiceChange::Constraint(constraint.clone()).flag(), name);
    Some(
        loss.avoided_by([command])
            .prevented_by(Prevention::Pin(Pin {
                service: name.clone(),
                constraint,
                reason,
            })),
    )
}

/// A move brings back the workers that the outage has cut off, and their data with them.
fn holders_for_plan<'a>(service: &'a Service, outlook: &Outlook<'a>) -> Vec<&'a Node> {
    if outlook.has(|impact| *impact == Impact::Move) {
        let earlier = holders_before_outage(service, outlook.ctx);
        if !earlier.is_empty() {
            return earlier;
        }
    }
    holders(service, outlook.ctx)
}

/// A sentence on the copy that swarm has started during the outage, if the plan returns to the earlier one.
fn stopped_stand_in(service: &Service, fate: &Fate<'_>, outlook: &Outlook<'_>) -> Option<String> {
    let data = LocalData::kept_by(service)?;
    let stand_in = *holders(service, outlook.ctx).first()?;
    let original = *holders_for_plan(service, outlook).first()?;
    let returns =
        original.id != stand_in.id && fate.moved.iter().all(|node| node.id == original.id);
    returns.then(|| {
        format!(
            "{} has run on {} since the outage. What it wrote to {data} there stays behind.",
            service.name, stand_in.name
        )
    })
}

/// A hostname outlasts a rejoin, but only the ID tells two nodes of one name apart.
fn pin_constraint(holder: &Node, outlook: &Outlook<'_>) -> String {
    let is_namesake = |node: &Node| {
        node.id != holder.id
            && node.state != NodeState::Down
            && node
                .name
                .as_str()
                .eq_ignore_ascii_case(holder.name.as_str())
    };
    if outlook.nodes.iter().any(is_namesake) {
        format!("node.id=={}", holder.id)
    } else {
        format!("node.hostname=={}", holder.name)
    }
}

fn data_with_unknown_placement(container: &TaskContainer, site: &Site<'_>) -> Option<Loss> {
    let data = container.mounts.iter().find_map(|mount| match mount.kind {
        MountKind::Volume => Some(LocalData::Volume(&mount.source)),
        MountKind::Bind => LocalData::in_folder(&mount.source),
        MountKind::Anonymous => None,
    })?;
    let hint = if site.is_manager() {
        ""
    } else {
        ". With --all-nodes, --fix checks that and pins it"
    };
    let summary = format!(
        "{} keeps {data} on {}, and may start elsewhere without that data unless it is pinned{hint}",
        container.service, site.name
    );
    (!container.is_global).then(|| Loss::new(LossKind::LocalData, &container.service, summary))
}

fn anonymous_volumes_of_task(
    task: &Task,
    service: &Service,
    outlook: &Outlook<'_>,
) -> Option<Loss> {
    // A task that has not come up yet has only what its image has brought.
    if task.state != TaskState::Running {
        return None;
    }
    let site = Site::of_node(outlook.ctx.node(task.node.as_ref()?).ok()??, outlook.ctx);
    if let Some(containers) = task_containers(&site) {
        let container = containers
            .iter()
            .find(|container| Some(&container.id) == task.container.as_ref())?;
        return anonymous_volumes(container, &site, outlook);
    }

    let name = &service.name;
    let present = outlook.present_service(name)?;
    let declared = outlook
        .updates()
        .filter(|update| update.service == *name)
        .find_map(|update| update.image_volumes.as_ref());
    let is_mounted = |path: &String| {
        present
            .mounts
            .iter()
            .any(|mount| mount.target.trim_end_matches('/') == path.trim_end_matches('/'))
    };
    let has_none = declared.is_some_and(|paths| paths.iter().all(is_mounted))
        && !present
            .mounts
            .iter()
            .any(|mount| mount.kind == "volume" && mount.source.is_empty());

    let hint = if site.host.is_none() {
        ". Add --all-nodes to look there"
    } else {
        ""
    };
    let summary = format!(
        "{name} may have files in an anonymous volume on {}, which a new task would not get{hint}",
        site.name
    );
    (!has_none).then(|| Loss::unknown(LossKind::AnonymousVolume, name, summary))
}

fn anonymous_volumes(
    container: &TaskContainer,
    site: &Site<'_>,
    outlook: &Outlook<'_>,
) -> Option<Loss> {
    let volumes: Vec<&DataMount> = container
        .mounts
        .iter()
        .filter(|mount| mount.kind == MountKind::Anonymous)
        .collect();
    if volumes.is_empty() {
        return None;
    }

    let service = &container.service;
    let paths: Vec<_> = volumes.iter().map(|volume| &volume.target).collect();
    let summary = format!(
        "{service} keeps {} in an anonymous volume on {}, and a new task would start without those files",
        join_names(&paths),
        site.name
    );
    let loss = Loss::new(LossKind::AnonymousVolume, service, summary);

    // Replicas would all get the copy of this one.
    let has_replicas = container.is_global
        || outlook
            .present_service(service)
            .is_some_and(|listed| listed.replicas != Some(1));
    Some(if has_replicas {
        loss
    } else {
        loss.avoided_by(move_to_named_volumes(container, &volumes, site, outlook))
    })
}

/// The commands that copy anonymous volumes into named ones. Stopping the task instead of pausing it could delete them.
fn move_to_named_volumes(
    container: &TaskContainer,
    volumes: &[&DataMount],
    site: &Site<'_>,
    outlook: &Outlook<'_>,
) -> Vec<String> {
    let id = shell_quote(&format!("{:.12}", container.id.as_str()));
    let mut commands = vec![format!(
        "docker pause {id}  # on {}",
        shell_quote(site.name.as_str())
    )];
    let mut options = Vec::new();

    for volume in volumes {
        let named = format!(
            "{}{}",
            container.service,
            volume
                .target
                .replace(|letter: char| !letter.is_ascii_alphanumeric(), "-")
        );
        let folder = format!(
            "$(docker volume inspect -f '{{{{.Mountpoint}}}}' \"$(docker volume create {})\")",
            shell_quote(&named)
        );
        let old_folder = format!(
            "$(docker volume inspect -f '{{{{.Mountpoint}}}}' {})",
            shell_quote(&volume.source)
        );
        commands.push(format!("cp -aT \"{old_folder}\" \"{folder}\""));
        options.push(format!(
            "--mount-add {}",
            shell_quote(&format!("source={named},target={}", volume.target))
        ));
    }

    let constraint = site.node.map_or_else(
        || format!("node.hostname=={}", site.name),
        |node| pin_constraint(node, outlook),
    );
    options.push(ServiceChange::Constraint(constraint).flag());
    commands.push(format!(
        "{}  # on a manager",
        update_command(options.join(" "), &container.service)
    ));
    commands
}
