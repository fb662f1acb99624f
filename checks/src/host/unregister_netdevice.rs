use super::kernel_log::recent_kernel;
use swarm_facts::log::Line;
use swarm_facts::{Host, SignedDuration};
use swarm_model::freshness;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings};

check! {
    /// The kernel cannot remove the network interface of an ended container, and lets the engine wait.
    ///
    /// ## Why it matters
    /// While the kernel waits for the last reference to the interface it holds a lock that each new network namespace needs. No
    /// container starts or stops on the node, and dockerd hangs with the first one.
    ///
    /// ## How to fix it
    /// Reboot the node. The cause is a bug of the kernel: install its newest release before.
    ///
    /// ## When it is wrong
    /// When the kernel logs it for less than a minute: connections of the container end late. That is not reported.
    ///
    /// Source: Linux `net/core/dev.c` (`netdev_wait_allrefs_any`); moby#5618.
    "host/unregister-netdevice": Error, "the kernel cannot remove a network interface";
    healthy "the kernel removes network interfaces";
    needs EngineLog;
    explains DiskIo;
    it measures;
    for each Host: run
}

const MIN_WAIT: SignedDuration = SignedDuration::from_secs(60);

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let log = host.log.get()?;
    let waits = |line: &&Line| line.message.contains("unregister_netdevice: waiting for ");
    let lines: Vec<&Line> = recent_kernel(log, ctx, freshness::EVENT)
        .filter(waits)
        .collect();
    let (Some(last), Some(first)) = (lines.first(), lines.last()) else {
        return Ok(());
    };
    let Some((until, since)) = last.at.zip(first.at) else {
        return Ok(());
    };
    let lasts = until.duration_since(since);
    if log.now(ctx.snapshot.taken).duration_since(until) > freshness::CONTINUOUS
        || log.shows_less(lasts, MIN_WAIT)
    {
        return Ok(());
    }
    let node = &host.name;
    let interface = last
        .message
        .split("waiting for ")
        .nth(1)
        .and_then(|rest| rest.split(' ').next());
    let summary = format!(
        "containers cannot start or stop on {node} because the kernel has been trying to remove interface {} for {} min",
        interface.unwrap_or("of a container"),
        lasts.as_mins()
    );
    out.report(host, summary, Evidence::log(log, last))
        .counts_lines("no container starts or stops")
        .with(Evidence::log(log, first))
        .remedy(remedy!("host/update-kernel-reboot", host));
    Ok(())
}
