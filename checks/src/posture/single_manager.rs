use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Subject, Target, shell_quote};

check! {
    /// The swarm has several nodes and one manager.
    ///
    /// ## Why it matters
    /// When the manager is lost, nothing can be deployed, moved or repaired. When its disk is lost too, the swarm, its
    /// services, secrets and networks are gone, unless `/var/lib/docker/swarm` was saved.
    ///
    /// ## How to fix it
    /// Promote two workers, so that three managers tolerate the loss of one. Until then run `swarm-doctor backup`
    /// regularly, and keep the unlock key.
    ///
    /// ## When it is wrong
    /// You can ignore this finding if the swarm can be created again from stack files and the interruption does not matter.
    ///
    /// Source: Docker docs "Administer and maintain a swarm of Docker Engines".
    "posture/single-manager": Warning, "the swarm has one manager";
    healthy "the swarm has several managers";
    needs Nodes;
    for each Cluster: run
}

/// Promoting this many workers gives the swarm three managers.
const WORKERS_TO_PROMOTE: usize = 2;

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let nodes = ctx.snapshot.nodes.get()?;
    let managers: Vec<_> = nodes.iter().filter(|node| node.manager.is_some()).collect();
    let [manager] = managers[..] else {
        return Ok(());
    };
    let has_workers = nodes.len() > 1;
    if !has_workers {
        return Ok(());
    }

    let summary = format!(
        "{} is the only manager among {} nodes",
        manager.name,
        nodes.len()
    );
    let workers: Vec<String> = nodes
        .iter()
        .filter(|node| node.manager.is_none())
        .take(WORKERS_TO_PROMOTE)
        .map(|node| shell_quote(node.name.as_str()))
        .collect();

    // Two managers are worse than one, because the loss of either ends the quorum.
    let remedy = if workers.len() < WORKERS_TO_PROMOTE {
        remedy!("posture/add-third-node", Target::AnyManager)
    } else {
        remedy!(
            "posture/have-three-managers",
            Target::AnyManager,
            shell_workers = workers.join(" ")
        )
    };

    let evidence = Evidence::value(nodes, format!("managers: {}", manager.name));
    out.report(Subject::Cluster, summary, evidence)
        .remedy(remedy);
    Ok(())
}
