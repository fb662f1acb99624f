use swarm_model::members::node_entries::replacing_entry;
use swarm_model::phrase::joined;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Subject, Target};

check! {
    /// The swarm has more than seven managers.
    ///
    /// ## Why it matters
    /// Every change has to be confirmed by a majority of the managers. More than seven make writes and elections slower and
    /// add load on the leader, and the swarm already tolerates three failures with seven.
    ///
    /// ## How to fix it
    /// Demote managers until seven or five are left.
    ///
    /// ## When it is wrong
    /// You can ignore this finding during a planned replacement of managers.
    ///
    /// Source: Docker docs "Administer and maintain a swarm" (a maximum of seven managers).
    "swarm/too-many-managers": Warning, "the swarm has more than seven managers";
    healthy "the swarm has at most seven managers";
    needs Nodes;
    for each Cluster: run
}

/// The most managers that Docker recommends.
const MAX_MANAGERS: usize = 7;

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let nodes = ctx.snapshot.nodes.get()?;
    // An old entry that a rejoined node left behind does not count. `swarm/stale-manager-entry` reports it.
    let managers: Vec<_> = nodes
        .iter()
        .filter(|node| node.manager.is_some() && replacing_entry(node, nodes).is_none())
        .collect();
    if managers.len() <= MAX_MANAGERS {
        return Ok(());
    }

    let names = joined(managers.iter().map(|node| &node.name));
    let summary = format!(
        "the swarm has {} managers; Docker recommends at most {MAX_MANAGERS}",
        managers.len()
    );
    out.report(
        Subject::Cluster,
        summary,
        Evidence::value(nodes, format!("managers: {names}")),
    )
    .remedy(remedy!(
        "swarm/demote-managers",
        Target::AnyManager,
        count = managers.len() - MAX_MANAGERS
    ));
    Ok(())
}
