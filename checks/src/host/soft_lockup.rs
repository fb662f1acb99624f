use super::kernel_log::recent_kernel_lines;
use swarm_catalogue::{ErrorClass, has_error};
use swarm_facts::Host;
use swarm_facts::log::Line;
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings, freshness};

check! {
    /// CPUs of this node stall for many seconds at a time.
    ///
    /// ## Why it matters
    /// A CPU that stalls for 20 s or more sends no heartbeats. Managers lose the leader role, and nodes go Down and come
    /// back. On a virtual machine, a stall means that the hypervisor did not schedule the CPU.
    ///
    /// ## How to fix it
    /// On a virtual machine, check whether the host has too many virtual CPUs or too little memory. Also look for
    /// snapshots, backups and live migrations at the time of the log lines. On physical hardware, update the kernel and
    /// firmware.
    ///
    /// ## When it is wrong
    /// This finding can be wrong when a single pause of the virtual machine caused the lines. One line is not reported.
    ///
    /// Source: Linux `kernel/watchdog.c`, `kernel/rcu/tree_stall.h`.
    "host/soft-lockup": Warning, "processors of the node stand still";
    healthy "the processors of the node run";
    needs EngineLog;
    explains Resources;
    for each Host: run
}

/// A single line may come from one pause of a virtual machine.
const MIN_LINES: usize = 2;
/// The shortest stall that the kernel reports. It is assumed if no line gives a duration.
const MIN_STALL_SECS: u32 = 20;
/// How many lines are quoted in addition to the newest one.
const MAX_OLDER_SHOWN: usize = 2;

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let log = host.log.get()?;
    let lines: Vec<&Line> = recent_kernel_lines(log, ctx, freshness::EVENT)
        .filter(|line| has_error(ErrorClass::CpuStuck, &line.message))
        .collect();
    let [newest, older @ ..] = lines.as_slice() else {
        return Ok(());
    };
    if log.shows_less(lines.len(), MIN_LINES) {
        return Ok(());
    }

    let node = &host.name;
    let longest = lines
        .iter()
        .filter_map(|line| parse_stall_seconds(&line.message))
        .max()
        .unwrap_or(MIN_STALL_SECS);
    let summary = headline!(
        "CPUs on {} stalled {} in the last hour, for up to {longest} s (soft lockup)",
        node,
        swarm_model::phrase::times(lines.len())
    );

    // For a single line, `explain` prints the check's title and a gist instead of this summary. Here the title is enough.
    let no_gist = "";
    let finding = out
        .report(host, summary, Evidence::log(log, newest))
        .counts_lines(no_gist);
    finding.with_all(
        older
            .iter()
            .take(MAX_OLDER_SHOWN)
            .map(|line| Evidence::log(log, line)),
    );
    finding
        .confidence(Confidence::Medium)
        .remedy(remedy!("host/end-soft-lockups", host));
    Ok(())
}

/// Reads the duration from `CPU#3 stuck for 23s!`.
fn parse_stall_seconds(message: &str) -> Option<u32> {
    message
        .split("stuck for ")
        .nth(1)?
        .split('s')
        .next()?
        .parse()
        .ok()
}
