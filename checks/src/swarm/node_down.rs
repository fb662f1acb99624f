use swarm_facts::link::{Attempt, Outcome, Probe};
use swarm_facts::swarm::{Node, NodeState};
use swarm_facts::{Availability, Host, NodeName, Sourced};
use swarm_model::members::node_entries::{is_promoted, replacing_entry};
use swarm_model::phrase::joined;
use swarm_model::remedies::remove_node::remove_node;
use swarm_model::{
    CheckContext, CheckResult, Evidence, Finding, Findings, Severity, Step, Subject, Target,
};

check! {
    /// The managers receive no heartbeat from a node.
    ///
    /// ## Why it matters
    /// The node's tasks start on other nodes if they have room. If the node is a manager, the swarm has lost fault
    /// tolerance. A drained node has no tasks and is probably off for maintenance, so it is a warning.
    ///
    /// ## How to fix it
    /// Run swarm-doctor on that node: it checks the host, the engine, the path to port 2377 of the managers, and the certificate.
    /// If the engine of the node runs and no other finding explains it, restart the engine.
    ///
    /// Remove an entry that a rejoined node left behind with `docker node rm`.
    ///
    /// ## When it is wrong
    /// You can ignore this finding when the node was switched off or left the swarm on purpose. Remove its entry then.
    /// While a host joins, its entry has no hostname for some seconds.
    ///
    /// Source: swarmkit `manager/dispatcher/dispatcher.go`: a node is down after three missed heartbeats; `ca/server.go`: the entry
    /// of a node begins with its certificate; moby#34827, moby#39411.
    "swarm/node-down": Error, "the managers receive no heartbeat from the node";
    healthy "the managers receive heartbeats from every node";
    needs Nodes, Probes, Interfaces, Info;
    shows Ready;
    it measures;
    for each Node: run
}

/// Tells four cases apart, in order: a join that never finished, an entry that a rejoined node left behind,
/// an engine that runs without a session, and a node that is simply down.
fn run(node: &Node, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let nodes = ctx.snapshot.nodes.get()?;
    if never_connected(node) {
        report_unfinished_join(node, Evidence::value(nodes, "no Description.Hostname"), out);
        return Ok(());
    }
    if node.state != NodeState::Down {
        return Ok(());
    }
    // `swarm/promotion-stalled` reports a node that is down since its promotion.
    if is_promoted(node, nodes) {
        return Ok(());
    }

    let shown = format!(
        "{} {}: Status.State: down; Status.Message: {}",
        node.name, node.id, node.message
    );
    let evidence = Evidence::value(nodes, shown);
    if let Some(new_entry) = replacing_entry(node, nodes) {
        // Only a worker's old entry is reported here, because `swarm/stale-manager-entry` reports that of a manager.
        if node.manager.is_none() {
            report_stale_entry(node, new_entry, nodes, evidence, ctx, out);
        }
        return Ok(());
    }

    let role = if node.manager.is_some() {
        "manager"
    } else {
        "worker"
    };
    if let Some(host) = find_examined_host(node, ctx) {
        report_without_session(role, host, evidence, out)
            .also_affects_all(manager_to_blame(nodes, ctx).map(Subject::Node));
        return Ok(());
    }

    let message = if node.message.is_empty() {
        "no heartbeat"
    } else {
        &node.message
    };
    let (state, severity) = match node.availability {
        Availability::Drain => ("drained and down", Severity::Warning),
        _ => ("down", Severity::Error),
    };
    let summary = headline!("{role} {} is {state}: {message}", node.name);
    let finding = out.report(Subject::Node(node.name.clone()), summary, evidence);
    finding.severity(severity);
    // Naming the manager lets one of its own problems explain this finding.
    if let Some(manager) = manager_to_blame(nodes, ctx) {
        finding.also_affects(Subject::Node(manager));
    }
    let steps = add_probe_results(finding, node, ctx);
    finding.remedy(remedy!("swarm/restore-or-remove-node", &node.name).then(steps));
    Ok(())
}

/// Reports the entry that a worker left behind when it joined again.
fn report_stale_entry(
    node: &Node,
    new_entry: &Node,
    nodes: &Sourced<Vec<Node>>,
    evidence: Evidence,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) {
    let subject = Subject::Node(node.name.clone());
    let summary = headline!(
        "{} is listed twice: entry {} is ready, entry {} is down and stale",
        node.name,
        new_entry.id,
        node.id
    );
    // Only a manager lists nodes, so the host that was examined is one.
    let examined_manager = ctx
        .snapshot
        .hosts
        .first()
        .map_or(Target::AnyManager, |host| Target::Node(host.name.clone()));

    let labels = lost_labels(node, new_entry);
    let finding = out
        .report(subject, summary, evidence)
        .severity(Severity::Warning)
        .of_object(&node.id);
    if !labels.is_empty() {
        let shown = format!(
            "labels of {} that {} lacks: {}",
            node.id,
            new_entry.id,
            labels.join(", ")
        );
        finding.with(Evidence::value(nodes, shown));
    }

    // No step copies the labels here, because `forecast` adds those commands to any removal that would lose them.
    let mut steps = vec![remove_node(examined_manager, node, new_entry)];
    steps.extend(read_logs_by_task(node, ctx));
    finding.remedy(remedy!("swarm/remove-stale-entry", &node.name).then(steps));
}

/// Adds what the examined hosts saw when they probed the node, and returns the steps that fit.
fn add_probe_results(finding: &mut Finding, node: &Node, ctx: &CheckContext<'_>) -> Vec<Step> {
    let mut steps = vec![step!("swarm/check-host", &node.name)];
    for host in &ctx.snapshot.hosts {
        let Ok(probes) = host.probes.get() else {
            continue;
        };
        let probes_of_node: Vec<_> = probes
            .iter()
            .filter(|probe| probe.peer.node_id.as_ref() == Some(&node.id))
            .collect();
        if probes_of_node.is_empty() {
            continue;
        }
        let shown = joined(
            probes_of_node
                .iter()
                .map(|probe| format!("{} {}", probe.attempt, probe.outcome)),
        );
        finding.with(Evidence::value(
            probes,
            format!("from {}: {shown}", host.name),
        ));

        // An accepted connection shows that the engine runs and lacks only its session. A refused one shows that the host is up,
        // and its engine is stopped or has left the swarm.
        if probes_of_node.iter().copied().any(is_accepted) {
            steps = vec![step!("swarm/check-session", &node.name)];
        } else if probes_of_node.iter().copied().any(is_refused) {
            let manager = Target::manager(ctx.manager().filter(|name| *name != node.name));
            let remove = step!("swarm/remove-departed-node", manager, id = node.id);
            steps = vec![step!("swarm/start-stopped-engine", &node.name), remove];
        }
    }
    steps
}

fn is_accepted(probe: &Probe) -> bool {
    matches!(probe.attempt, Attempt::Connect { .. }) && probe.outcome == Outcome::Open
}

fn is_refused(probe: &Probe) -> bool {
    matches!(probe.attempt, Attempt::Connect { .. })
        && matches!(probe.outcome, Outcome::Refused { .. })
}

/// If a task ran on the node that is `gone`, returns a step that shows how to read its service's logs task by task.
/// `docker service logs` asks the node of each old task, even after that node was removed (moby#37336).
fn read_logs_by_task(gone: &Node, ctx: &CheckContext<'_>) -> Option<Step> {
    let task = ctx
        .snapshot
        .tasks
        .peek()?
        .iter()
        .find(|task| task.node.as_ref() == Some(&gone.id))?;
    let service = ctx
        .snapshot
        .services
        .peek()?
        .iter()
        .find(|service| service.id == task.service)?;
    Some(step!(
        "swarm/read-logs-by-task",
        Target::AnyManager,
        service = service.name
    ))
}

/// Whether a worker received its certificate but never began a session. `swarm/manager-unreachable` covers managers.
fn never_connected(node: &Node) -> bool {
    // A node reports its hostname in its first session. Until then, its ID stands in as its name.
    node.name.as_str() == node.id.as_str()
        && node.state != NodeState::Ready
        && node.manager.is_none()
}

fn report_unfinished_join(node: &Node, evidence: Evidence, out: &mut Findings<'_>) {
    let summary = headline!(
        "node {} received its certificate but never connected to the managers, so its join did not complete",
        node.name
    );
    out.report(node, summary, evidence)
        .severity(Severity::Warning)
        .remedy(remedy!(
            "swarm/complete-join",
            Target::Described("the host that joined last"),
            id = node.id
        ));
}

/// The node's host, if it was examined and its engine answers.
fn find_examined_host<'a>(node: &Node, ctx: &'a CheckContext<'_>) -> Option<&'a Host> {
    let answers = |host: &&Host| {
        host.info
            .get()
            .is_ok_and(|info| info.swarm.node_id == node.id)
    };
    ctx.snapshot.hosts.iter().find(answers)
}

/// Reports a node whose engine runs, but whose agent has no session with the managers. This can happen even on the leader.
fn report_without_session<'f>(
    role: &str,
    host: &Host,
    evidence: Evidence,
    out: &'f mut Findings<'_>,
) -> &'f mut Finding {
    let node = &host.name;
    let summary = headline!(
        "{role} {} is listed as down while its engine runs: its agent has no session",
        node
    );
    out.report(Subject::Node(node.clone()), summary, evidence)
        .remedy(remedy!("swarm/restart-agent", host))
}

/// The labels of the stale entry that the present entry does not have, as `key=value`.
fn lost_labels(old: &Node, new_entry: &Node) -> Vec<String> {
    let lost = old
        .labels
        .iter()
        .filter(|(key, _)| !new_entry.labels.contains_key(*key));
    lost.map(|(key, value)| format!("{key}={value}")).collect()
}

/// Names the examined manager if it is the likely cause: all other nodes are workers and down, and either they all accept
/// connections or the manager has lost the address that they dial.
fn manager_to_blame(nodes: &[Node], ctx: &CheckContext<'_>) -> Option<NodeName> {
    let (host, manager) = ctx.snapshot.hosts.iter().find_map(|host| {
        let node = ctx.node_of(host).ok()??;
        node.manager.is_some().then_some((host, node))
    })?;
    let others = || nodes.iter().filter(|node| node.id != manager.id);
    if !others().all(|node| node.state == NodeState::Down && node.manager.is_none()) {
        return None;
    }

    let probes = host.probes.get().ok()?;
    let answers = |node: &Node| {
        probes
            .iter()
            .any(|probe| probe.peer.node_id.as_ref() == Some(&node.id) && is_accepted(probe))
    };
    // With a single worker, the fault may be on either side.
    let has_several_workers = nodes.len() > 2;
    let all_workers_answer = has_several_workers && others().all(answers);
    (all_workers_answer || has_lost_address(host)).then(|| host.name.clone())
}

fn has_lost_address(host: &Host) -> bool {
    let advertised = host.info.get().ok().and_then(|info| info.swarm.node_addr);
    match (advertised, host.interfaces.get()) {
        (Some(addr), Ok(interfaces)) => !interfaces.iter().any(|interface| interface.holds(addr)),
        _ => false,
    }
}
