use swarm_facts::Availability;
use swarm_facts::swarm::NodeState;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Target};

check! {
    /// A worker is Ready, and its availability is drain or pause.
    ///
    /// ## Why it matters
    /// The worker gets no tasks, so the other nodes carry its load. It is easy to forget to reactivate a node after
    /// maintenance.
    ///
    /// ## How to fix it
    /// Run `docker node update --availability active NODE`.
    ///
    /// ## When it is wrong
    /// You can ignore this finding if the node is kept free on purpose. Drained managers are not reported.
    ///
    /// Source: Docker docs "Drain a node on the swarm".
    "posture/node-unavailable": Info, "a node was left drained or paused";
    healthy "every node takes tasks";
    needs Nodes;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let nodes = ctx.snapshot.nodes.get()?;
    for node in nodes.iter() {
        let is_ready_worker = node.state == NodeState::Ready && node.manager.is_none();
        if !is_ready_worker || node.availability == Availability::Active {
            continue;
        }

        let summary = headline!(
            "{} is Ready, but its availability is {}",
            node.name,
            node.availability
        );
        let shown = format!("{}: Spec.Availability {}", node.name, node.availability);
        out.report(node, summary, Evidence::value(nodes, shown))
            .remedy(remedy!(
                "posture/activate-node",
                Target::AnyManager,
                node = node.name
            ));
    }
    Ok(())
}
