use swarm_catalogue::engine_version::EngineVersion;
use swarm_facts::Timestamp;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Subject, Target};

check! {
    /// Nodes run an engine release that is not maintained any more.
    ///
    /// ## Why it matters
    /// Known vulnerabilities of the engine, runc and containerd stay open, and fixes for swarm go to newer releases only.
    ///
    /// ## How to fix it
    /// Drain, upgrade and reactivate one node at a time: the managers, with the leader last, and then the workers.
    ///
    /// ## When it is wrong
    /// You can ignore this finding if a distribution maintains the package. Versions of Debian (`+dfsg`) are not reported.
    ///
    /// Source: moby `project/BRANCHES-AND-TAGS.md`; endoflife.date "Docker Engine".
    "posture/engine-end-of-life": Info, "the engine gets no security updates";
    healthy "the engine gets security updates";
    needs Nodes;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let nodes = ctx.snapshot.nodes.get()?;
    let old: Vec<String> = nodes
        .iter()
        .filter(|node| is_end_of_life(&node.engine, ctx.snapshot.taken))
        .map(|node| format!("{}: {}", node.name, node.engine))
        .collect();
    if old.is_empty() {
        return Ok(());
    }

    let summary = format!(
        "{} of {} nodes run an engine release that no longer gets updates",
        old.len(),
        nodes.len()
    );
    out.report(
        Subject::Cluster,
        summary,
        Evidence::value(nodes, old.join(", ")),
    )
    .remedy(remedy!("posture/upgrade-engines", Target::AnyManager));
    Ok(())
}

/// Apart from 25.0, older releases get no updates.
const OLDEST_MAINTAINED: EngineVersion = EngineVersion(29, 0, 0);
/// The end of 2026-12-04, the last day of the long-term support of 25.0.
const END_OF_25: Timestamp = Timestamp::constant(1_796_428_800, 0);

fn is_end_of_life(engine: &str, now: Timestamp) -> bool {
    // Debian maintains its own builds, which have versions such as `20.10.24+dfsg1`.
    if engine.contains("dfsg") {
        return false;
    }
    let Some(version) = EngineVersion::parse(engine) else {
        return false;
    };

    let EngineVersion(major, ..) = version;
    let has_long_term_support = major == 25 && now < END_OF_25;
    version < OLDEST_MAINTAINED && !has_long_term_support
}
