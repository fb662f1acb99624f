//! Predicts whether a new task would start like the running one, whose image, folder or version may be gone by now.

use super::data::runs_steadily;
use super::{Forecast, Loss, LossKind, MissingFacts, Rescheduling, SimulatedState, Site};
use std::path::Path;
use swarm_facts::container::{Attachment, Container};
use swarm_facts::inventory::{DataMount, ImageState, MountKind, TaskContainer};
use swarm_facts::service::{Service, Task};
use swarm_facts::workload::Part;
use swarm_facts::{Host, TaskState, UpdateState};
use swarm_model::networks::gateway_bridge::GATEWAY;

/// Paths that are assumed to exist on every node, and never to be renamed.
const SYSTEM_PATHS: [&str; 9] = [
    "/dev",
    "/etc/localtime",
    "/etc/timezone",
    "/proc",
    "/run",
    "/sys",
    "/var/lib/docker",
    "/var/log",
    "/var/run",
];

/// Checks the services whose tasks stop (`fates`), and then each examined container that the plan replaces.
pub(crate) fn add_obstacles(
    simulated: &SimulatedState<'_>,
    fates: &[Rescheduling<'_>],
    forecast: &mut Forecast,
) {
    for fate in fates {
        forecast.add_all(unfinished_update(fate, simulated));
        forecast.add_all(
            fate.stopped
                .iter()
                .find_map(|task| bind_source_on_unexamined_node(task, fate, simulated)),
        );

        let name = &fate.service.name;
        for task in &fate.stopped {
            let answer = network_added_by_hand(task, fate, simulated);
            let summary_if_unknown =
                format!("a new task of {name} may lack a network that was connected by hand");
            forecast.add_or_doubt(answer, LossKind::Decision, name, &summary_if_unknown);
        }
    }

    for host in &simulated.ctx.snapshot.hosts {
        // Without an inventory, the other parts of the forecast already report the containers as unknown.
        let Some(inventory) = host.inventory.peek() else {
            continue;
        };
        let stops_all_tasks = simulated
            .emptied_sites()
            .iter()
            .any(|site| site.name == host.name);

        for container in &inventory.tasks {
            if stops_all_tasks || simulated.replaces_tasks_of(&container.service) {
                add_container_changes(container, host, simulated, forecast);
            }
        }
    }
}

fn add_container_changes(
    container: &TaskContainer,
    host: &Host,
    simulated: &SimulatedState<'_>,
    forecast: &mut Forecast,
) {
    let change = match describe_change_since_start(container, simulated) {
        Some(change) => Ok(Some(change)),
        None => describe_replaced_file(container, host),
    };

    let name = &container.service;
    let subject = format!("a new task of {name} on {}", host.name);
    let to_loss = |change: String| Loss::new(LossKind::Start, name, format!("{subject} {change}"));
    let answer = change.map(|change| change.map(to_loss));
    let summary_if_unknown = format!("{subject} may get a newer version of a mounted file");
    forecast.add_or_doubt(answer, LossKind::Start, name, &summary_if_unknown);
}

/// During a paused or failing update, swarm replaces a stopped task of the old version with one of the new version,
/// which has not worked so far.
fn unfinished_update(fate: &Rescheduling<'_>, simulated: &SimulatedState<'_>) -> Option<Loss> {
    let name = &fate.service.name;
    let present = simulated.present_service(name)?;
    let is_failed_new_version = |task: &Task| {
        task.unplaced_template == present.unplaced_template
            && matches!(task.state, TaskState::Failed | TaskState::Rejected)
    };
    let is_unfinished = match present.update_state() {
        UpdateState::Paused | UpdateState::RollbackPaused => true,
        UpdateState::Updating => simulated.ctx.tasks_of(present).any(is_failed_new_version),
        _ => false,
    };
    let stops_old_version = fate.stopped.iter().any(|task| {
        task.state == TaskState::Running && task.unplaced_template != present.unplaced_template
    });
    // A plan that replaces the tasks anyway supersedes the unfinished update.
    if !is_unfinished || !stops_old_version || simulated.replaces_tasks_of(name) {
        return None;
    }

    let summary = format!(
        "the last update of {name} has not finished, and a task of the earlier version would stop for good"
    );
    Some(Loss::new(LossKind::Start, name, summary))
}

/// A running task keeps its bound folder even if that was renamed or deleted, but a new task could not start.
/// Only the task's own node shows whether the folder still exists.
fn bind_source_on_unexamined_node(
    task: &Task,
    fate: &Rescheduling<'_>,
    simulated: &SimulatedState<'_>,
) -> Option<Loss> {
    let name = &fate.service.name;
    let node = simulated.node_of(task)?;
    let is_examined = Site::of_node(node, simulated.ctx).host.is_some();
    // On an examined node the container itself is checked. A service that does not run steadily has no working start to lose.
    if is_examined
        || task.state != TaskState::Running
        || !runs_steadily(simulated.present_service(name)?, simulated)
    {
        return None;
    }

    let mut mounts = fate.service.mounts.iter();
    let mount = mounts.find(|mount| mount.kind == "bind" && !is_system_path(&mount.source))?;

    let summary = format!(
        "a new task of {name} starts only if {} still exists on {}, which was not examined",
        mount.source, node.name
    );
    let wanted = swarm_model::Look::Node(node.name.clone());
    Some(Loss::unknown(LossKind::Start, name, summary).wanting(wanted))
}

pub(crate) fn is_system_path(path: &str) -> bool {
    let is_below = |folder| Path::new(path).starts_with(folder);
    path == "/" || SYSTEM_PATHS.iter().any(is_below)
}

/// `docker network connect` changes one container, and the next task gets only the networks of its service.
fn network_added_by_hand(
    task: &Task,
    fate: &Rescheduling<'_>,
    simulated: &SimulatedState<'_>,
) -> Result<Option<Loss>, MissingFacts> {
    let name = &fate.service.name;
    let (Some(present), Some(node_id)) = (simulated.present_service(name), &task.node) else {
        return Ok(None);
    };
    // A task of an earlier version has the networks of that version, which would be mistaken for ones added by hand.
    if task.unplaced_template != present.unplaced_template {
        return Ok(None);
    }

    // Only the containers of examined nodes count. The manual states this limit.
    let node = simulated.ctx.node(node_id)?;
    let Some(host) = node.and_then(|node| Site::of_node(node, simulated.ctx).host) else {
        return Ok(None);
    };
    let mut containers = host.containers.get()?.iter();
    let Some(container) =
        containers.find(|container| Some(&container.id) == task.container.as_ref())
    else {
        return Ok(None);
    };

    let Some(added) = find_extra_attachment(container, present, fate.service, host)? else {
        return Ok(None);
    };

    let summary = format!(
        "a new task of {name} would lack the network {}, which was connected to its container by hand",
        added.name
    );
    Ok(Some(Loss::new(LossKind::Decision, name, summary)))
}

/// Finds a network of the container that its service has neither before nor after the plan.
fn find_extra_attachment<'a>(
    container: &'a Container,
    before: &Service,
    after: &Service,
    host: &Host,
) -> Result<Option<&'a Attachment>, MissingFacts> {
    let networks = host.networks.get()?;
    for attachment in &container.attachments {
        let network = networks
            .iter()
            .find(|network| network.id == attachment.network);
        let is_automatic = ["bridge", "host", "none", GATEWAY].contains(&attachment.name.as_str())
            || network.is_some_and(|network| network.ingress);
        let is_specified = before
            .networks
            .iter()
            .chain(&after.networks)
            .any(|wanted| *wanted == attachment.name || wanted == attachment.network.as_str());

        // A local network has a different ID on the node than in the service, so only the count can show an extra one.
        let is_overlay = network.is_some_and(|network| network.driver == "overlay");
        let may_be_specified = !is_overlay && container.attachments.len() <= before.networks.len();

        if !is_automatic && !is_specified && !may_be_specified {
            return Ok(Some(attachment));
        }
    }
    Ok(None)
}

/// Completes "a new task ..." if an editor has replaced a mounted file. The running container still sees the old content.
fn describe_replaced_file(
    container: &TaskContainer,
    host: &Host,
) -> Result<Option<String>, MissingFacts> {
    let is_users_path =
        |mount: &DataMount| mount.kind == MountKind::Bind && !is_system_path(&mount.source);
    if !container.mounts.iter().any(is_users_path) {
        return Ok(None);
    }

    let mut clients = host.clients.get()?.iter();
    let client = clients.find(|client| client.container == container.id);
    let path = client.and_then(|client| client.replaced_mounts.first());
    Ok(path
        .map(|path| format!("would get a version of {path} that the running one has never read")))
}

/// Completes "a new task ..." if a mount source or the image has changed since the container started.
/// A mount or an image that the plan itself replaces does not count.
fn describe_change_since_start(
    container: &TaskContainer,
    simulated: &SimulatedState<'_>,
) -> Option<String> {
    let before = simulated.present_service(&container.service);
    let after = before.map(|service| simulated.service_after(service));

    let mut missing = container.missing_sources.iter();
    // If the service is unknown, as on a worker, it is assumed to keep its mounts.
    if let Some(source) =
        missing.find(|source| after.is_none_or(|service| mounts_source(service, source)))
    {
        return Some(format!(
            "could not start, because {source} no longer exists"
        ));
    }

    if let Some((before, after)) = before.zip(after)
        && before.differs_in(Part::Image, after)
    {
        return None;
    }
    match container.image {
        ImageState::Same => None,
        ImageState::Replaced => Some("would run another image, because its tag has moved".into()),
        ImageState::Removed => {
            Some("may not start, because the tag of its image was removed there".into())
        }
    }
}

fn mounts_source(service: &Service, source: &str) -> bool {
    service
        .mounts
        .iter()
        .any(|mount| mount.source.trim_end_matches('/') == source.trim_end_matches('/'))
}
