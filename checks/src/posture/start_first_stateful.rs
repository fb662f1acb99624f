use swarm_facts::service::Mount;
use swarm_model::apps::workload::is_stateful;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Target};

check! {
    /// A service with a volume starts the new task of an update before the old one stops.
    ///
    /// ## Why it matters
    /// The old and the new task open the same data. Either a lock keeps the new task from starting, or both write to the
    /// data.
    ///
    /// ## How to fix it
    /// Run `docker service update --update-order stop-first SERVICE`.
    ///
    /// ## When it is wrong
    /// You can ignore this finding if the program is made for several writers on one volume.
    ///
    /// Source: Docker docs "docker service update", option `--update-order`.
    "posture/start-first-stateful": Warning, "an update runs two copies of a database on one volume";
    healthy "updates of databases stop the old task first";
    needs Services;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let services = ctx.snapshot.services.get()?;
    for service in services.iter() {
        if !service.update_config.start_first || !is_stateful(&service.image) {
            continue;
        }
        let Some(mount) = service.mounts.iter().find(|mount| is_shared_data(mount)) else {
            continue;
        };

        let summary = format!(
            "updates of {} start the new task while the old one uses {}",
            service.name, mount.source
        );
        let shown = format!("UpdateConfig.Order: start-first; mount {}", mount.source);
        out.report(service, summary, Evidence::value(services, shown))
            .remedy(remedy!(
                "posture/stop-first",
                Target::AnyManager,
                name = service.name
            ));
    }
    Ok(())
}

/// Whether the old and the new task can both write to the mount. A mount without a source is a tmpfs or an anonymous volume,
/// of which each task gets its own.
fn is_shared_data(mount: &Mount) -> bool {
    !mount.source.is_empty() && !mount.read_only
}
