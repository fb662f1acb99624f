use swarm_facts::Host;
use swarm_model::engine::regression_scope::report_concerns;
use swarm_model::{CheckContext, CheckResult, Findings};

check! {
    /// This version of the engine or of the kernel has a known regression that can hit this swarm.
    ///
    /// ## Why it matters
    /// Some releases broke a swarm feature that a later release fixed. This check lists the regressions that could still
    /// affect you. If another check finds the symptom, its finding names the version.
    ///
    /// ## How to fix it
    /// Upgrade to the version named, one node at a time: the managers, with the leader last, and then the workers.
    ///
    /// ## When it is wrong
    /// You can ignore this finding if a distribution applied the fix to its own build of the version.
    ///
    /// Source: the address in each row of `crates/model/src/engine/regressions.toml`.
    "posture/known-regression": Info, "this engine or kernel version has a regression that can hit this swarm";
    healthy "no known regression of this engine and kernel can hit this swarm";
    needs Version, Info, OsRelease, Networks, Services, Swarm;
    for each Host: run
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    // A certain regression strikes as soon as the nodes talk to each other. This check lists only those that might strike.
    report_concerns(|condition| !condition.is_certain(), host, ctx.snapshot, out)
}
