use super::missing_folder::{MissingFolders, report_avoided_node};
use super::port_holder::Holder;
use super::start_error::start_step;
use super::stuck_by_disk::add_stuck_task;
use std::collections::BTreeMap;
use swarm_catalogue::{ErrorMatch, ErrorSource, Kind, When};
use swarm_facts::service::{Service, Task};
use swarm_facts::{NodeName, Sourced, TaskState};
use swarm_model::phrase::{because, join_names};
use swarm_model::remedies::roll_back::or_roll_back;
use swarm_model::tasks::task_slots::{is_superseded, lacks_image, nodes_of, slots};
use swarm_model::{CheckContext, CheckResult, Depth, Evidence, Findings, Remedy, Subject, Target};

check! {
    /// Nodes cannot start a container for the service.
    ///
    /// ## Why it matters
    /// The task is rejected or fails before its program runs. A mounted path does not exist on the node, another
    /// program holds the host port, a network has no free address, the log driver or a device does not answer, or the
    /// command is not in the image. Swarm tries again every few seconds, on this node and on others.
    ///
    /// ## How to fix it
    /// Fix on the nodes named what the error says. A task that was accepted while the disk was full stays stuck, and has to be replaced.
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

/// The most nodes that get a step of the remedy.
const NODES: usize = 3;

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let services = ctx.snapshot.services.get()?;
    let tasks = ctx.snapshot.tasks.get()?;
    ctx.snapshot.nodes.get()?;
    // The positions of the findings for each fault of the nodes themselves.
    let mut of_nodes: BTreeMap<_, Vec<usize>> = BTreeMap::new();
    for service in services.iter() {
        let slots = slots(service, ctx);
        let refused = slots.iter().flat_map(|slot| {
            let all = slot.refused(ctx);
            all.clone()
                .into_iter()
                .filter(move |task| !lacks_image(task) && !is_superseded(task, &all))
        });
        let mut by_state: BTreeMap<String, (ErrorMatch, Vec<&Task>)> = BTreeMap::new();
        for task in refused {
            let Some(failure) = ctx.errors.find(ErrorSource::TaskStart, &task.error) else {
                continue;
            };
            // A mount may be what has the program on the other nodes.
            let is_local = service.mounts.is_empty() && twin_elsewhere(task, tasks).is_some();
            let failure = failure
                .when(When::RunsElsewhere, is_local)
                .when(When::Snap, is_on_snap(task, ctx));
            let is_changed = has_other_device(service, &failure, &task.error);
            let failure = failure.when(When::OtherDevice, is_changed);
            by_state
                .entry(failure.cause())
                .or_insert_with(|| (failure, Vec::new()))
                .1
                .push(task);
        }
        // The most frequent reason makes the summary; the others are evidence.
        let Some((state, (failure, most))) =
            by_state.iter().max_by_key(|(_, (_, tasks))| tasks.len())
        else {
            report_avoided_node(service, tasks, ctx, out);
            continue;
        };
        if failure.is(Kind::EachNode) {
            let nodes = nodes_of(most.iter().copied(), ctx);
            let commands = start_step(failure, service, Target::AnyManager).commands();
            of_nodes
                .entry((state.clone(), nodes, commands))
                .or_default()
                .push(out.found.len());
        }
        let others = by_state.iter().filter(|(other, _)| *other != state);
        let others = others.filter_map(|(_, (_, tasks))| tasks.first().copied());
        report(service, failure, most, others, tasks, ctx, out);
    }
    for ((state, nodes, _), positions) in of_nodes {
        if let [first, others @ ..] = &positions[..]
            && !others.is_empty()
        {
            // One remedy helps all of them, so the first finding stands as the cause of the others.
            out.found[*first].summary = format!(
                "{} cannot start {} services{}",
                join_names(&nodes),
                positions.len(),
                because(&state)
            );
            for other in others {
                out.found[*other].needs = Some(out.found[*first].subject.clone());
            }
        }
    }
    Ok(())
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
    let server = options
        .get("o")
        .and_then(|all| all.split(',').find(|it| it.starts_with("addr=")));
    // The engine resolves a name before it mounts.
    let is_address = |it: &&str| {
        it["addr=".len()..].parse::<std::net::IpAddr>().is_ok() && error.contains("addr=")
    };
    let device = options
        .get("device")
        .filter(|it| it.starts_with(['/', ':']) && error.contains("mount "));
    device.is_some_and(|device| {
        !device.starts_with("//") && !error.contains(&format!("{device}:")) && error.contains(":/")
    }) || server
        .filter(is_address)
        .is_some_and(|server| !error.contains(server))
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
    let nodes = nodes_of(refused.iter().copied(), ctx);
    let place = if nodes.is_empty() {
        "the nodes".to_owned()
    } else {
        join_names(&nodes)
    };
    let holder = failure
        .value("port")
        .and_then(|port| Holder::find(port.parse().ok()?, &nodes, ctx));
    let state = holder
        .as_ref()
        .map_or_else(|| failure.cause(), Holder::state);
    let is_quoted = failure.claim("error").is_some();
    let why = if is_quoted {
        format!(": {state}")
    } else {
        because(&state)
    };
    let summary = format!("{place} cannot start {}{why}", service.name);
    let shown = |task: &Task| {
        Evidence::value(
            tasks,
            format!(
                "task {}: {} while {}: {}",
                task.id, task.state, task.message, task.error
            ),
        )
    };
    let Some(first) = refused.first() else { return };
    let finding = out.report(
        Subject::Service(service.name.clone()),
        summary,
        shown(first),
    );
    for other in others {
        finding.with(shown(other));
    }
    finding.on_nodes(nodes.iter().cloned()).known_error(failure);
    finding.depth = if is_quoted {
        Depth::Symptom
    } else {
        Depth::Meaning
    };
    let of_node = ctx
        .errors
        .matching(ErrorSource::TaskStart, &first.error)
        .filter(|row| row.condition.is_some());
    finding.rests_on_those_of(of_node.take(1));
    let twin_nodes = nodes_of(twin_elsewhere(first, tasks), ctx);
    match holder {
        Some(holder) => finding
            .with(holder.evidence())
            .remedy(holder.remedy(service)),
        None => finding.remedy(or_roll_back(
            remedy(failure, service, &nodes, twin_nodes.first()),
            service,
            ctx,
        )),
    };
    add_stuck_task(finding, service, refused, tasks, ctx);
}

fn remedy(
    failure: &ErrorMatch,
    service: &Service,
    nodes: &[NodeName],
    twin_node: Option<&NodeName>,
) -> Remedy {
    let nodes = &nodes[..nodes
        .len()
        .min(if failure.is(Kind::EachNode) { NODES } else { 1 })];
    let mut steps = match MissingFolders::find(failure, service) {
        Some(folders) => folders.steps(nodes, twin_node),
        None => nodes
            .iter()
            .map(|node| start_step(failure, service, node.into()))
            .collect(),
    };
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
