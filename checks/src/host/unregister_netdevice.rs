use super::kernel_log::recent_kernel_lines;
use swarm_facts::log::Line;
use swarm_facts::{Host, SignedDuration};
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, freshness};

check! {
    /// The engine is blocked because the kernel cannot remove a stopped container's network interface.
    ///
    /// ## Why it matters
    /// While the kernel waits for the last reference to the interface it holds a lock that each new network namespace
    /// needs. No container can start or stop on the node, and dockerd hangs on the first attempt.
    ///
    /// ## How to fix it
    /// Reboot the node. This is a kernel bug, so upgrade the kernel before rebooting.
    ///
    /// ## When it is wrong
    /// The kernel may log this briefly while the container's last connections close. Waits of less than a minute are not reported.
    ///
    /// Source: Linux `net/core/dev.c` (`netdev_wait_allrefs_any`); moby#5618.
    "host/unregister-netdevice": Error, "the kernel cannot remove a network interface";
    healthy "the kernel removes network interfaces";
    needs EngineLog;
    explains DiskIo;
    it measures;
    for each Host: run
}

/// A shorter wait is normal while the last connections of a container close.
const MIN_WAIT: SignedDuration = SignedDuration::from_secs(60);

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let log = host.log.get()?;
    let lines: Vec<&Line> = recent_kernel_lines(log, ctx, freshness::EVENT)
        .filter(|line| line.message.contains("unregister_netdevice: waiting for "))
        .collect();
    let (Some(newest), Some(oldest)) = (lines.first(), lines.last()) else {
        return Ok(());
    };
    let Some((until, since)) = newest.at.zip(oldest.at) else {
        return Ok(());
    };

    let duration = until.duration_since(since);
    // The kernel repeats the line for as long as it waits, so the wait is over when the lines stop.
    let is_over = log.now(ctx.snapshot.taken).duration_since(until) > freshness::CONTINUOUS;
    if is_over || log.shows_less(duration, MIN_WAIT) {
        return Ok(());
    }

    let node = &host.name;
    // The line reads `unregister_netdevice: waiting for eth0 to become free`.
    let interface = newest
        .message
        .split("waiting for ")
        .nth(1)
        .and_then(|rest| rest.split(' ').next());
    let summary = headline!(
        "containers cannot start or stop on {} because the kernel has been trying to remove interface {} for {} min",
        node,
        interface.unwrap_or("of a container"),
        duration.as_mins()
    );
    out.report(host, summary, Evidence::log(log, newest))
        .counts_lines("no container starts or stops")
        .with(Evidence::log(log, oldest))
        .remedy(remedy!("host/update-kernel-reboot", host));
    Ok(())
}
