use std::collections::BTreeMap;
use swarm_facts::swarm::{Node, NodeState};
use swarm_model::phrase::joined;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Headline, Subject};

check! {
    /// Two nodes of the swarm have the same hostname.
    ///
    /// ## Why it matters
    /// Commands that take a hostname fail with "node name is ambiguous". A constraint on `node.hostname` matches both nodes,
    /// and logs and reports do not show which of them they mean.
    ///
    /// ## How to fix it
    /// Set a unique hostname on one of the hosts, and restart its engine.
    ///
    /// ## When it is wrong
    /// This finding is never wrong while both nodes are ready. If one entry is down and the other is ready, the first is
    /// stale, and node-down reports it.
    ///
    /// Source: swarmkit `manager/controlapi/node.go`, docker/cli `node is ambiguous`.
    "swarm/duplicate-hostname": Warning, "two nodes have the same hostname";
    healthy "every ready node has a unique hostname";
    needs Nodes;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let nodes = ctx.snapshot.nodes.get()?;
    let mut by_name: BTreeMap<&str, Vec<&Node>> = BTreeMap::new();
    for node in nodes.iter().filter(|node| node.state == NodeState::Ready) {
        by_name.entry(node.name.as_str()).or_default().push(node);
    }

    for (name, mut duplicates) in by_name
        .into_iter()
        .filter(|(_, duplicates)| duplicates.len() > 1)
    {
        duplicates.sort_by_key(|node| &node.id);
        let list = joined(duplicates.iter().map(|node| describe_node(node)));
        let summary = headline!(
            "{} ready nodes have the hostname {}: {list}",
            duplicates.len(),
            Headline::name(name)
        );
        let shown = format!("Description.Hostname: {name} for {list}");

        // The hostname is ambiguous, so the remedy names the node to rename by its ID.
        let last_id = duplicates
            .last()
            .map_or("NODE-ID", |node| node.id.as_str())
            .to_owned();
        out.report(
            Subject::Node(name.into()),
            summary,
            Evidence::value(nodes, shown),
        )
        .remedy(remedy!(
            "swarm/set-unique-hostname",
            swarm_facts::NodeName(last_id),
            name
        ));
    }
    Ok(())
}

fn describe_node(node: &Node) -> String {
    match node.addr {
        Some(addr) => format!("{} ({addr})", node.id),
        None => node.id.to_string(),
    }
}
