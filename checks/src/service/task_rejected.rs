use super::tasks::missing_folder::{MissingFolders, report_avoided_node};
use super::tasks::port_holder::PortHolder;
use super::tasks::start_error::start_step;
use super::tasks::stuck_by_disk::add_stuck_task;
use std::collections::BTreeMap;
use swarm_catalogue::{ErrorClass, ErrorMatch, ErrorSource, When, has_error};
use swarm_facts::service::{Service, Task};
use swarm_facts::{NodeName, Sourced, TaskState};
use swarm_model::phrase::{because, join_names};
use swarm_model::tasks::task_slots::{is_superseded, lacks_image, nodes_of, wanted_slots};
use swarm_model::{
    CheckContext, CheckResult, Evidence, ExplanationDepth, Findings, Remedy, Subject, Target,
};

check! {
    /// Nodes cannot start a container for the service.
    ///
    /// ## Why it matters
    /// The task is rejected or fails before its program runs. A mounted path does not exist on the node, another
    /// program holds the host port, a network has no free address, the log driver or a device does not answer, or the
    /// command is not in the image. Swarm tries again every few seconds, on this node and on others.
    ///
    /// ## How to fix it
    /// Correct the problem that the error names, on the nodes listed. A task that was accepted while the disk was full stays stuck,
    /// and has to be replaced.
    ///
    /// ## When it is wrong
    /// The cause was removed after the snapshot: the next attempt starts the task. If swarm has moved the task away from a node
    /// that lacks a folder, a warning stays for an hour, even if you have copied the folder since.
    ///
    /// Source: moby `daemon/cluster/executor/container/controller.go`, `adapter.go`.
    "service/task-rejected": Error, "nodes cannot start a container for the service";
    healthy "nodes can start a container for every task";
    needs Services, Tasks, Nodes, Info, Sockets, Disk;
    shows Started;
    may rest on DiskSpace, Vxlan, Network, Chains;
    it measures;
    for each Cluster: run
}

/// The remedy has a step for at most this many nodes.
const MAX_REMEDY_NODES: usize = 3;

/// The tasks of a service that were refused for one reason.
struct Rejections<'a> {
    failure: ErrorMatch,
    tasks: Vec<&'a Task>,
}

/// A fault of the nodes themselves, which may stop several services.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct NodeFault {
    cause: String,
    nodes: Vec<NodeName>,
    commands: Vec<String>,
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let services = ctx.snapshot.services.get()?;
    let tasks = ctx.snapshot.tasks.get()?;
    // Without the list of nodes, the result is unknown rather than healthy.
    ctx.snapshot.nodes.get()?;

    let mut finding_indexes: BTreeMap<NodeFault, Vec<usize>> = BTreeMap::new();
    for service in services.iter() {
        // The most frequent cause makes the summary, and the others become evidence.
        let by_cause = group_rejections_by_cause(service, tasks, ctx);
        let Some((cause, main)) = by_cause.iter().max_by_key(|(_, group)| group.tasks.len()) else {
            // No task is rejected now, but swarm may have moved them away from a node that did reject them.
            report_avoided_node(service, tasks, ctx, out);
            continue;
        };

        // Remember the findings about a fault of the nodes, to link those that share it.
        if main.failure.is(ErrorClass::EachNode) {
            let fault = NodeFault {
                cause: cause.clone(),
                nodes: nodes_of(main.tasks.iter().copied(), ctx),
                commands: start_step(&main.failure, service, Target::AnyManager).commands(),
            };
            let next_index = out.found.len();
            finding_indexes.entry(fault).or_default().push(next_index);
        }

        let others = by_cause
            .iter()
            .filter(|(other, _)| *other != cause)
            .filter_map(|(_, group)| group.tasks.first().copied());
        report(service, &main.failure, &main.tasks, others, tasks, ctx, out);
    }

    for (fault, indexes) in finding_indexes {
        link_findings(&fault, &indexes, out);
    }
    Ok(())
}

fn group_rejections_by_cause<'a>(
    service: &'a Service,
    tasks: &[Task],
    ctx: &CheckContext<'a>,
) -> BTreeMap<String, Rejections<'a>> {
    let mut by_cause = BTreeMap::new();
    for slot in wanted_slots(service, ctx) {
        let refused = slot.refused(ctx);
        for &task in &refused {
            // `service/image-unavailable` reports a missing image, also if that has since replaced the error of this task.
            if !lacks_image(task)
                && !has_error(ErrorClass::Cancelled, &task.error)
                && !is_superseded(task, &refused)
                && let Some(failure) = explain_rejection(task, service, tasks, ctx)
            {
                let group = by_cause.entry(failure.cause()).or_insert(Rejections {
                    failure,
                    tasks: Vec::new(),
                });
                group.tasks.push(task);
            }
        }
    }
    by_cause
}

fn explain_rejection(
    task: &Task,
    service: &Service,
    tasks: &[Task],
    ctx: &CheckContext<'_>,
) -> Option<ErrorMatch> {
    let failure = ctx.errors.find(ErrorSource::TaskStart, &task.error)?;

    // A task that runs on another node shows that the image works, unless its program may come from a mount on that node.
    let runs_elsewhere = service.mounts.is_empty() && twin_elsewhere(task, tasks).is_some();
    // `when` switches to a more specific entry of the catalogue if its condition holds.
    let failure = failure
        .when(When::RunsElsewhere, runs_elsewhere)
        .when(When::Snap, is_on_snap(task, ctx));
    let uses_other_device = has_other_device(service, &failure, &task.error);
    Some(failure.when(When::OtherDevice, uses_other_device))
}

/// One remedy helps all services that a fault stops, so the first finding becomes the cause of the others.
fn link_findings(fault: &NodeFault, indexes: &[usize], out: &mut Findings<'_>) {
    let [first, others @ ..] = indexes else {
        return;
    };
    if others.is_empty() {
        return;
    }

    out.found[*first]
        .restate(format!(
            "{} cannot start {} services{}",
            join_names(&fault.nodes),
            indexes.len(),
            because(&fault.cause)
        ))
        .may_omit_subject();
    for other in others {
        out.found[*other].needs = Some(out.found[*first].subject.clone());
    }
}

/// Whether the node mounts a volume from another path or server than the service names.
fn has_other_device(service: &Service, failure: &ErrorMatch, error: &str) -> bool {
    let mount = service
        .mounts
        .iter()
        .find(|mount| Some(mount.source.as_str()) == failure.value("volume"));
    let Some(options) = mount.map(|mount| &mount.options) else {
        return false;
    };

    // An NFS volume has options such as `device=:/data` and `o=addr=10.0.0.1,rw`.
    options
        .get("device")
        .is_some_and(|device| names_other_path(error, device))
        || options
            .get("o")
            .is_some_and(|options| names_other_server(error, options))
}

/// The error reads `mount DEVICE:TARGET, ...`, as in `mount :/data:/var/lib/docker/volumes/data/_data`. A device is compared
/// only if it is a local path or an NFS export, and not a CIFS share such as `//server/share`.
fn names_other_path(error: &str, device: &str) -> bool {
    let is_path = device.starts_with(['/', ':']) && !device.starts_with("//");
    let error_names_a_path = error.contains("mount ") && error.contains(":/");
    is_path && error_names_a_path && !error.contains(&format!("{device}:"))
}

fn names_other_server(error: &str, mount_options: &str) -> bool {
    let Some(option) = mount_options
        .split(',')
        .find(|option| option.starts_with("addr="))
    else {
        return false;
    };
    // The engine resolves a host name before it mounts, so only an address can be compared.
    let is_address = option["addr=".len()..].parse::<std::net::IpAddr>().is_ok();
    let names_this_server = error
        .split([',', ' '])
        .any(|word| word.trim_end_matches(':') == option);
    is_address && error.contains("addr=") && !names_this_server
}

/// Whether the node of the task was examined, and its engine is a snap.
fn is_on_snap(task: &Task, ctx: &CheckContext<'_>) -> bool {
    let mut engines = ctx
        .snapshot
        .hosts
        .iter()
        .filter_map(|host| host.info.get().ok());
    engines.any(|info| info.is_snap() && task.node.as_ref() == Some(&info.swarm.node_id))
}

/// A task with the same specification that runs on another node.
fn twin_elsewhere<'a>(task: &Task, tasks: &'a [Task]) -> Option<&'a Task> {
    let template = task.template.as_ref()?;
    let is_twin =
        |other: &&Task| other.service == task.service && other.template.as_ref() == Some(template);
    tasks
        .iter()
        .filter(is_twin)
        .find(|other| other.state == TaskState::Running && other.node != task.node)
}

fn report<'a>(
    service: &Service,
    failure: &ErrorMatch,
    refused: &[&Task],
    others: impl Iterator<Item = &'a Task>,
    tasks: &Sourced<Vec<Task>>,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) {
    let Some(first) = refused.first() else { return };
    let nodes = nodes_of(refused.iter().copied(), ctx);
    let holder = failure
        .value("port")
        .and_then(|port| PortHolder::find(port.parse().ok()?, &nodes, ctx));

    let summary = summarize(service, failure, &nodes, holder.as_ref());
    let finding = out.report(
        Subject::Service(service.name.clone()),
        summary,
        task_evidence(first, tasks),
    );
    for other in others {
        finding.with(task_evidence(other, tasks));
    }
    finding.on_nodes(nodes.iter().cloned()).known_error(failure);

    finding.depth = if only_quotes_error(failure) {
        ExplanationDepth::Symptom
    } else {
        ExplanationDepth::Meaning
    };

    // If the error points to a fault of the node, such as a full disk, a finding about that fault may be the cause of this one.
    let node_faults = ctx
        .errors
        .matching(ErrorSource::TaskStart, &first.error)
        .filter(|row| row.condition.is_some());
    finding.rests_on_those_of(node_faults.take(1));

    let twin_nodes = nodes_of(twin_elsewhere(first, tasks), ctx);
    match holder {
        Some(holder) => finding
            .with(holder.evidence())
            .remedy(holder.remedy(service)),
        None => finding.remedy(remedy_for_failure(
            failure,
            service,
            &nodes,
            twin_nodes.first(),
        )),
    };
    add_stuck_task(finding, service, refused, tasks, ctx);
}

/// Whether the catalogue has no explanation, and its entry only repeats the engine's error.
fn only_quotes_error(failure: &ErrorMatch) -> bool {
    failure.claim("error").is_some()
}

fn summarize(
    service: &Service,
    failure: &ErrorMatch,
    nodes: &[NodeName],
    holder: Option<&PortHolder<'_>>,
) -> String {
    let place = if nodes.is_empty() {
        "the nodes".to_owned()
    } else {
        join_names(nodes)
    };
    let cause = holder.map_or_else(|| failure.cause(), PortHolder::describe);
    let why = if only_quotes_error(failure) {
        format!(": {cause}")
    } else {
        because(&cause)
    };
    format!("{place} cannot start {}{why}", service.name)
}

fn task_evidence(task: &Task, tasks: &Sourced<Vec<Task>>) -> Evidence {
    let text = format!(
        "task {}: {} while {}: {}",
        task.id, task.state, task.message, task.error
    );
    Evidence::value(tasks, text)
}

fn remedy_for_failure(
    failure: &ErrorMatch,
    service: &Service,
    nodes: &[NodeName],
    twin_node: Option<&NodeName>,
) -> Remedy {
    // A fault of the nodes has to be mended on each of them. Any other fault needs only one step.
    let max_nodes = if failure.is(ErrorClass::EachNode) {
        MAX_REMEDY_NODES
    } else {
        1
    };
    let nodes = &nodes[..nodes.len().min(max_nodes)];

    let mut steps = match MissingFolders::find(failure, service) {
        Some(folders) => folders.steps(nodes, twin_node),
        None => nodes
            .iter()
            .map(|node| start_step(failure, service, node.into()))
            .collect(),
    };
    // The nodes of the tasks are unknown, so give the step without naming one.
    if steps.is_empty() {
        steps.push(start_step(failure, service, Target::AnyManager));
    }

    remedy!(
        "service/let-start",
        Target::AnyManager,
        service = service.name
    )
    .then(steps)
}

#[cfg(test)]
mod tests {
    use super::names_other_server;

    #[test]
    fn an_address_is_compared_as_a_whole() {
        let error = "mount :/data:/var/lib/docker/volumes/data/_data, data: addr=10.0.0.12: connection refused";

        assert!(names_other_server(error, "addr=10.0.0.1,rw"));
        assert!(!names_other_server(error, "addr=10.0.0.12,rw"));
    }
}
