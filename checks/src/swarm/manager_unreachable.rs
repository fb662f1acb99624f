use swarm_facts::swarm::Node;
use swarm_model::members::managers::Managers;
use swarm_model::members::moved_manager::unlisted_caller;
use swarm_model::members::node_entries::replacing_entry;
use swarm_model::{CheckContext, CheckResult, Evidence, Finding, Findings, Step, Target};

check! {
    /// The leader does not reach a manager.
    ///
    /// ## Why it matters
    /// Raft writes nothing without a majority of the managers. The swarm works as long as enough managers are reachable.
    /// The finding states how many more failures it tolerates before no service can be changed or rescheduled. A manager
    /// that is permanently lost and was never removed still counts in the majority.
    ///
    /// ## How to fix it
    /// Bring the manager's host and engine back up, and make sure that port 2377 is open in both directions.
    ///
    /// If it is permanently lost, demote and remove it while
    /// there is a quorum, and promote another node. Do not use `--force-new-cluster` while there is a leader.
    ///
    /// ## When it is wrong
    /// This finding can be wrong for a few seconds while the manager's engine restarts.
    ///
    /// Source: swarmkit `manager/state/raft/raft.go`, Docker docs "Administer and maintain a swarm".
    "swarm/manager-unreachable": Error, "the leader does not reach a manager";
    healthy "the leader reaches every manager";
    needs Nodes, Probes, Networks, Sockets, Interfaces, Info;
    shows Raft;
    it measures;
    for each Node: run
}

fn run(node: &Node, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let Some(manager) = &node.manager else {
        return Ok(());
    };
    let nodes = ctx.snapshot.nodes.get()?;
    if manager.reachable || manager.leader {
        return Ok(());
    }
    // `swarm/stale-manager-entry` reports an entry that a rejoined node left behind.
    if replacing_entry(node, nodes).is_some() {
        return Ok(());
    }

    let managers = nodes.iter().filter(|node| node.manager.is_some()).count();
    let reachable = nodes
        .iter()
        .filter_map(|node| node.manager.as_ref())
        .filter(|manager| manager.reachable || manager.leader)
        .count();
    let needed = managers / 2 + 1;
    let margin = match reachable.checked_sub(needed) {
        None => "the swarm has no quorum".to_owned(),
        Some(0) => "one more failure will leave the swarm without a leader".to_owned(),
        Some(1) => "only one more failure is tolerated".to_owned(),
        Some(more) => format!("only {more} more failures are tolerated"),
    };
    let summary = headline!(
        "the leader cannot reach {}, so {margin} ({reachable} of {managers} managers are reachable and {needed} are needed)",
        node.name
    );

    let raft_addr = manager
        .addr
        .map(|addr| addr.to_string())
        .unwrap_or_default();
    let shown = format!(
        "{} {}: Status.State: {}; ManagerStatus: {raft_addr}, unreachable",
        node.name,
        node.id,
        node.state.as_str()
    );
    let finding = out.report(node, summary, Evidence::value(nodes, shown));
    let advice = add_probe_results(finding, node, ctx);

    let mut steps = vec![advice];
    // Replacing a manager needs a quorum.
    if reachable >= needed {
        steps.push(step!(
            "swarm/replace-lost-manager",
            ctx.manager()
                .filter(|name| *name != node.name)
                .map_or(Target::RemainingManager, Target::Node),
            id = node.id
        ));
    }
    finding.remedy(remedy!("swarm/restore-manager", &node.name).then(steps));
    Ok(())
}

/// Adds what each examined host saw when it probed the manager. Returns the step that fits the last host's result.
fn add_probe_results(finding: &mut Finding, node: &Node, ctx: &CheckContext<'_>) -> Step {
    let mut advice = step!("swarm/check-host", &node.name);
    for host in &ctx.snapshot.hosts {
        // Only the probe of one manager is read below, so it does not matter whether this host really has a vote.
        let own_votes = 1;
        let Ok(managers) = Managers::seen_from(host, own_votes) else {
            continue;
        };
        let Some(probed) = managers
            .others
            .iter()
            .find(|other| other.id.as_ref() == Some(&node.id))
        else {
            continue;
        };

        if let Ok(probes) = host.probes.get() {
            finding.with(Evidence::value(
                probes,
                format!("from {}: {}", host.name, probed.standing.story()),
            ));
        }
        advice = probed.standing.advice(&node.name);

        // A host that is connected to this one's manager port but is in no node entry may be the missing manager at a new
        // address. Only a run on that node can confirm that.
        if let Ok(Some(caller)) = unlisted_caller(host, ctx) {
            let shown = format!(
                "{} is connected to 2377/tcp of {} and is no listed node",
                caller.value, host.name
            );
            finding.with(Evidence::value(&caller, shown));
            finding.suspect(format!("it may have moved to {}", caller.value));
            if let Some(raft_addr) = node.manager.as_ref().and_then(|manager| manager.addr) {
                finding.has_moved(&node.name, raft_addr.ip(), Some(caller.value));
            }
            advice = step!("swarm/compare-raft-address", &node.name);
        }
    }
    advice
}
