use swarm_model::apps::workload::is_stateful;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Target};

check! {
    /// A program that keeps data is killed when it does not stop within 10 seconds.
    ///
    /// ## Why it matters
    /// Swarm sends SIGTERM, and then SIGKILL after the grace period. A database or NiFi node that is still flushing its
    /// data has to repair the data at the next start, or loses it.
    ///
    /// ## How to fix it
    /// Run `docker service update --stop-grace-period 1m SERVICE`.
    ///
    /// ## When it is wrong
    /// You can ignore this finding if the program stops within seconds.
    ///
    /// Source: Docker docs "docker service create", option `--stop-grace-period`; Apache NiFi docs "Administration",
    /// `nifi.flowcontroller.graceful.shutdown.period`.
    "posture/stop-grace-short": Info, "a database may be killed before it has stopped";
    healthy "databases have time to stop";
    needs Services;
    for each Cluster: run
}

/// The engine's default grace period. Only a longer one passes.
const DEFAULT_GRACE_SECONDS: u64 = 10;

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let services = ctx.snapshot.services.get()?;
    for service in services
        .iter()
        .filter(|service| is_stateful(&service.image))
    {
        let grace = service.stop_seconds();
        if grace > DEFAULT_GRACE_SECONDS {
            continue;
        }
        let summary = format!("{} has {grace} s to stop before it is killed", service.name);
        let shown = format!("StopGracePeriod: {grace} s");
        out.report(service, summary, Evidence::value(services, shown))
            .remedy(remedy!(
                "posture/raise-grace-period",
                Target::AnyManager,
                name = service.name
            ));
    }
    Ok(())
}
