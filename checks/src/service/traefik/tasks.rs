//! Problems of Traefik's routes that only running tasks show.

use super::remedy::set_labels;
use std::collections::BTreeSet;
use swarm_facts::container::{Container, Netns};
use swarm_facts::host::Protocol;
use swarm_facts::service::Service;
use swarm_facts::{Gap, Sourced, TaskState};
use swarm_model::paths::listening::ListenerMismatch;
use swarm_model::paths::startup::time_to_open;
use swarm_model::phrase::join_names;
use swarm_model::placement::constrain;
use swarm_model::{
    CheckContext, CheckResult, Confidence, Evidence, Findings, ServiceChange, Step, Subject, Target,
};

/// Reports a Traefik that reads services from the socket of a worker.
pub(in crate::service) fn check_runs_on_manager(
    proxy: &Service,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let uses_local_socket = proxy
        .mounts
        .iter()
        .any(|mount| mount.source.ends_with("/run/docker.sock"));
    if !uses_local_socket {
        return Ok(());
    }

    let tasks = ctx.snapshot.tasks.get()?;
    let nodes = ctx.snapshot.nodes.get()?;
    let mut running = tasks.iter().filter(|task| {
        task.service == proxy.id
            && task.state == TaskState::Running
            && task.desired == TaskState::Running
    });
    let worker = running.find_map(|task| {
        nodes
            .iter()
            .find(|node| !node.wants_manager && task.node.as_ref() == Some(&node.id))
    });
    let Some(worker) = worker else { return Ok(()) };

    let name = &proxy.name;
    let node = &worker.name;
    let managers: Vec<_> = nodes.iter().filter(|node| node.wants_manager).collect();
    let changes = constrain(proxy, "node.role==manager".into(), &managers);
    let step = Step::update(
        name,
        "add the constraint and remove any that excludes managers",
        changes,
    );

    let summary = format!(
        "{name} runs Traefik on worker {node}, which cannot list services: that task has no routes from labels"
    );
    out.report(
        Subject::Service(name.clone()),
        summary,
        Evidence::value(tasks, format!("{name}: a task runs on {node}")),
    )
    .with(Evidence::value(nodes, format!("{node}: role worker")))
    .remedy(remedy!("service/proxy-on-managers", Target::AnyManager, name).then([step]));
    Ok(())
}

/// A task, and the TCP ports on which others can reach it.
struct OpenPorts<'a> {
    container: &'a Container,
    netns: &'a Sourced<Netns>,
    open: Vec<String>,
}

/// Returns `None` if any examined task listens on `port`, or if none listens at all.
fn find_other_ports<'a>(
    service: &Service,
    port: u16,
    ctx: &CheckContext<'a>,
) -> Result<Option<OpenPorts<'a>>, Gap> {
    let mut found = None;
    for host in &ctx.snapshot.hosts {
        for container in host
            .containers
            .get()?
            .iter()
            .filter(|container| container.service == service.id)
        {
            let netns = container.netns.get()?;
            if netns.listeners.iter().any(|listener| listener.port == port) {
                return Ok(None);
            }

            let reachable = netns.listeners.iter().filter(|listener| {
                listener.protocol == Protocol::Tcp && !listener.addr.is_loopback()
            });
            let open: BTreeSet<String> = reachable
                .map(|listener| listener.port.to_string())
                .collect();
            if !open.is_empty() {
                found = Some(OpenPorts {
                    container,
                    netns,
                    open: Vec::from_iter(open),
                });
            }
        }
    }
    Ok(found)
}

/// Reports a service whose tasks listen on another port than the one in its label.
pub(in crate::service) fn check_labelled_port(
    service: &Service,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let Some((label, port)) = service.traefik_port() else {
        return Ok(());
    };
    let Some(OpenPorts {
        container,
        netns,
        open,
    }) = find_other_ports(service, port, ctx)?
    else {
        return Ok(());
    };

    // A program that is still starting may open the labelled port after its other ports.
    let task = ctx
        .snapshot
        .tasks
        .get()?
        .iter()
        .find(|task| task.id == container.task);
    // The time depends only on the kind of mismatch, so the list of ports can stay empty.
    let listens_on_other_ports = ListenerMismatch::OtherPorts(Vec::new());
    let startup_time = time_to_open(&service.image, port, Some(&listens_on_other_ports));
    let has_finished_starting = task.is_some_and(|task| {
        task.state == TaskState::Running && ctx.age_of(task.since) >= startup_time
    });
    if !has_finished_starting {
        return Ok(());
    }

    let name = &service.name;
    let list = join_names(&open);
    let summary = format!(
        "Traefik connects to port {port} of {name}, and its task listens on {list} instead"
    );
    // The label can be corrected automatically only if the task listens on a single port.
    let change = match open.as_slice() {
        [only] => vec![ServiceChange::Label(label.to_owned(), only.clone())],
        _ => Vec::new(),
    };
    let label_evidence = Evidence::value(
        ctx.snapshot.services.get()?,
        format!("{name}: {label}={port}"),
    );

    let finding = out.report(Subject::Service(name.clone()), summary, label_evidence);
    let ports = Vec::from_iter(open.iter().filter_map(|port| port.parse().ok()));
    finding.add_clauses(crate::service::cause::port_setting(service, &ports));
    finding
        .with(Evidence::value(
            netns,
            format!("listening in {}: {list}", container.name),
        ))
        .confidence(Confidence::Medium)
        .remedy(set_labels(
            name,
            &format!("if the program has finished its start, set {label} to its port"),
            change,
        ));
    Ok(())
}
