use swarm_facts::service::Service;
use swarm_facts::{NodeId, TaskState};
use swarm_model::phrase::join_names;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings};

check! {
    /// A node runs tasks without the memory limits of their services, because its kernel cannot enforce them.
    ///
    /// ## Why it matters
    /// The engine drops the limit and starts the task, while `docker service inspect` still shows it. One task can then use up the
    /// memory of the node. Raspberry Pi OS boots with the memory controller turned off.
    ///
    /// ## How to fix it
    /// Add `cgroup_enable=memory` to the kernel command line, and reboot. On Raspberry Pi OS it is in /boot/firmware/cmdline.txt.
    ///
    /// ## When it is wrong
    /// The programs limit their memory themselves. Only a manager knows the limits, so a worker is judged only with `--all-nodes`.
    ///
    /// Source: moby `daemon/daemon_unix.go`, `verifyPlatformContainerResources`.
    "host/memory-limits-ignored": Warning, "a node ignores the memory limits of its tasks";
    healthy "the examined nodes enforce the memory limits of their tasks";
    needs Info, Services, Tasks;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    for host in &ctx.snapshot.hosts {
        let Some(info) = out
            .known(host, host.info.get())
            .filter(|info| info.ignores_memory_limits)
        else {
            continue;
        };

        let services = ctx.snapshot.services.get()?;
        // Without the task list, no service would seem to run on this node.
        ctx.snapshot.tasks.get()?;
        let names: Vec<&str> = services
            .iter()
            .filter(|service| {
                service.limits.memory_bytes > 0 && runs_on(service, &info.swarm.node_id, ctx)
            })
            .map(|service| service.name.as_str())
            .collect();
        if names.is_empty() {
            continue;
        }

        let summary = headline!(
            "{} ignores memory limits because the memory controller of its kernel is off",
            host.name
        );
        out.report(host, summary, Evidence::value(info, "MemoryLimit: false"))
            .with(Evidence::value(
                services,
                format!("a memory limit is set for {}", join_names(&names)),
            ))
            .remedy(remedy!("host/enable-memory-controller", host));
    }
    Ok(())
}

fn runs_on(service: &Service, node: &NodeId, ctx: &CheckContext<'_>) -> bool {
    ctx.tasks_of(service)
        .any(|task| task.state == TaskState::Running && task.node.as_ref() == Some(node))
}
