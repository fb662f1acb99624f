use swarm_catalogue::engine_version::EngineVersion;
use swarm_catalogue::programs::PROGRAMS;
use swarm_facts::Sourced;
use swarm_facts::swarm::Node;
use swarm_model::{
    CheckContext, CheckResult, Confidence, Evidence, Findings, Severity, Subject, Target,
};

check! {
    /// The engine versions of the nodes are far apart.
    ///
    /// ## Why it matters
    /// Each engine release is tested with the previous and the next one. With a larger gap, joins fail, because engines
    /// from 28 on require ALPN and managers before 28 omit it once their certificate has been renewed. Encrypted overlay
    /// networks may not connect (the SPI mismatch in 29.0 to 29.2.0), and services can use options that old nodes do not
    /// know. If the leader is older than 20.10, `docker service ls` fails on newer managers with "unknown method
    /// ListServiceStatuses".
    ///
    /// ## How to fix it
    /// Upgrade the oldest nodes, one release and one node at a time: the managers, with the leader last, and then the workers.
    ///
    /// ## When it is wrong
    /// You can ignore this finding during an upgrade.
    ///
    /// Source: swarmkit#3189, moby#51798, docker/cli#2875; Docker docs "Upgrade a swarm".
    "engine/version-skew": Warning, "the engine versions of the nodes are far apart";
    healthy "the engine versions of the nodes are close";
    needs Nodes;
    it predicts;
    for each Cluster: run
}

/// Managers are reported if they are this many releases apart.
const MANAGER_SKEW_LIMIT: usize = 3;
/// Any two nodes are reported if they are this many releases apart.
const NODE_SKEW_LIMIT: usize = 4;

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let nodes = ctx.snapshot.nodes.get()?;
    let node_versions: Vec<(&Node, EngineVersion)> = nodes
        .iter()
        .filter_map(|node| Some((node, EngineVersion::parse(&node.engine)?)))
        .collect();
    let managers: Vec<_> = node_versions
        .iter()
        .filter(|(node, _)| node.manager.is_some())
        .copied()
        .collect();

    if let Some((leader, newer)) = older_leader(&managers) {
        report_older_leader(leader, newer, nodes, out);
        return Ok(());
    }

    let (role, pair) = match (
        find_skew(&managers, MANAGER_SKEW_LIMIT),
        find_skew(&node_versions, NODE_SKEW_LIMIT),
    ) {
        (Some(pair), _) => ("managers", pair),
        (None, Some(pair)) => ("nodes", pair),
        (None, None) => return Ok(()),
    };

    let ((oldest, old), (newest, new)) = pair;
    let summary = format!(
        "{role} run engines from {old} ({}) to {new} ({})",
        oldest.name, newest.name
    );
    let shown = node_versions
        .iter()
        .map(|(node, version)| format!("{}: {version}", node.name))
        .collect::<Vec<_>>();
    out.report(
        Subject::Cluster,
        summary,
        Evidence::value(nodes, shown.join(", ")),
    )
    .confidence(Confidence::High)
    .remedy(remedy!("engine/upgrade-oldest", Target::from(&oldest.name)));
    Ok(())
}

type NodeVersion<'a> = (&'a Node, EngineVersion);

/// The first version that asks the leader for the number of tasks.
const FIRST_WITH_TASK_COUNTS: EngineVersion = EngineVersion(20, 10, 0);

/// Finds a leader that is too old to count tasks, and a newer manager that would ask it to.
fn older_leader<'a>(managers: &[NodeVersion<'a>]) -> Option<(NodeVersion<'a>, NodeVersion<'a>)> {
    let leader = managers
        .iter()
        .find(|(node, _)| node.is_leader())
        .filter(|(_, version)| *version < FIRST_WITH_TASK_COUNTS)?;
    let newer = managers
        .iter()
        .find(|(_, version)| *version >= FIRST_WITH_TASK_COUNTS)?;
    Some((*leader, *newer))
}

fn report_older_leader(
    (leader, old): NodeVersion<'_>,
    (newer, new): NodeVersion<'_>,
    nodes: &Sourced<Vec<Node>>,
    out: &mut Findings<'_>,
) {
    let summary = format!(
        "docker service ls fails on {} (engine {new}) because the leader {} runs engine {old}, which does not support the request",
        newer.name, leader.name
    );
    let shown = format!(
        "{}: leader, engine {old}; {}: engine {new}",
        leader.name, newer.name
    );
    out.report(Subject::Cluster, summary, Evidence::value(nodes, shown))
        .severity(Severity::Error)
        .remedy(remedy!("engine/upgrade-leader", Target::from(&leader.name)));
}

/// The node with the oldest and the one with the newest engine, if they are at least `limit` releases apart.
fn find_skew<'a>(
    nodes: &[NodeVersion<'a>],
    limit: usize,
) -> Option<(NodeVersion<'a>, NodeVersion<'a>)> {
    let &(oldest, old_version) = nodes.iter().min_by_key(|(_, version)| *version)?;
    let &(newest, new_version) = nodes.iter().max_by_key(|(_, version)| *version)?;
    let distance = release_index(new_version)?.saturating_sub(release_index(old_version)?);
    (distance >= limit).then_some(((oldest, old_version), (newest, new_version)))
}

/// The position of a version among the releases.
fn release_index(version: EngineVersion) -> Option<usize> {
    PROGRAMS
        .engine_releases
        .iter()
        .rposition(|first| version >= *first)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_releases_between_versions() {
        let of = |text: &str| release_index(EngineVersion::parse(text).unwrap()).unwrap();
        assert_eq!(of("20.10.24") - of("19.03.15"), 1);
        assert_eq!(of("23.0.6") - of("20.10.24"), 1);
        assert_eq!(of("26.1.5"), of("26.0.0"));
        assert_eq!(of("29.3.0") - of("20.10.5"), 7);
    }
}
