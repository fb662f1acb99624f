use swarm_facts::swarm::{Node, NodeState};
use swarm_model::members::node_entries::replacing_entry;
use swarm_model::phrase::{counted, joined};
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Subject, Target};

check! {
    /// The swarm has an even number of managers.
    ///
    /// ## Why it matters
    /// Raft needs a majority of the managers. An even number adds a host that can fail without adding fault tolerance. Two
    /// managers tolerate no failure, the same as one. Four tolerate one failure, the same as three.
    ///
    /// ## How to fix it
    /// Promote a worker, or demote a manager.
    ///
    /// ## When it is wrong
    /// You can ignore this finding during a planned replacement, between the promotion of the new manager and the demotion
    /// of the old one.
    ///
    /// Source: swarmkit `manager/state/raft/raft.go`, Docker docs "Administer and maintain a swarm".
    "swarm/even-managers": Warning, "the number of managers is even";
    healthy "the number of managers is odd";
    needs Nodes, Info;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let nodes = ctx.snapshot.nodes.get()?;
    let managers: Vec<_> = nodes.iter().filter(|node| node.manager.is_some()).collect();
    // A stale manager entry has to be removed first, and that changes the number of managers.
    if managers
        .iter()
        .any(|node| replacing_entry(node, nodes).is_some())
    {
        return Ok(());
    }
    let count = managers.len();
    if count == 0 || count % 2 == 1 {
        return Ok(());
    }

    let tolerated_failures = (count - 1) / 2;
    let failures = match tolerated_failures {
        0 => "no failure".to_owned(),
        more => counted(more, "failure"),
    };
    let summary = format!(
        "{count} managers tolerate {failures}, the same as {}",
        count - 1
    );
    let names = joined(managers.iter().map(|node| &node.name));

    let manager = Target::manager(ctx.manager());
    let remedy = match nodes.iter().find(|node| can_be_promoted(node, nodes)) {
        Some(worker) => remedy!("swarm/promote-worker", manager, worker = worker.name),
        None => remedy!("swarm/demote-or-add-manager", manager),
    };
    out.report(
        Subject::Cluster,
        summary,
        Evidence::value(nodes, format!("managers: {names}")),
    )
    .remedy(remedy);
    Ok(())
}

fn can_be_promoted(node: &Node, nodes: &[Node]) -> bool {
    // `docker node promote` refuses a hostname that two entries have.
    let is_unique = nodes.iter().filter(|other| other.name == node.name).count() == 1;
    node.manager.is_none() && node.state == NodeState::Ready && is_unique
}
