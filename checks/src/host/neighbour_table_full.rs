use super::kernel_log::{contains, recent_kernel_lines};
use swarm_catalogue::{ErrorClass, has_error};
use swarm_facts::log::Log;
use swarm_facts::{Host, SignedDuration, Sourced};
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Severity, Step};

check! {
    /// The neighbour (ARP) table of the kernel is full.
    ///
    /// ## Why it matters
    /// All network namespaces of a host share one neighbour table, and each task on another node takes one entry per overlay
    /// network. While the table is full, connections to single tasks or nodes fail at random with "no route to host" or "no
    /// buffer space available". The engine raises the limits when it creates its first overlay network. A later
    /// `sysctl --system` can lower them again.
    ///
    /// ## How to fix it
    /// Set `net.ipv4.neigh.default.gc_thresh1`, `2` and `3` to 8192, 49152 and 65536 in /etc/sysctl.d. The settings exist only in
    /// the initial network namespace: in a container set them on its host.
    ///
    /// ## When it is wrong
    /// This finding can be wrong when something scans a large network from this host.
    ///
    /// Source: Linux `net/core/neighbour.c`; moby `libnetwork/drivers/overlay/ostweaks_linux.go`; libnetwork#1522, #1789.
    "host/neighbour-table-full": Error, "the neighbour table of the kernel is full";
    healthy "the neighbour table of the kernel has room";
    needs Sysctls, EngineLog;
    it measures;
    for each Host: run
}

/// How long a log line counts as current.
const MAX_LINE_AGE: SignedDuration = SignedDuration::from_mins(30);
/// The table is almost full at nine tenths of its limit.
const ALMOST_FULL_TENTHS: u64 = 9;
/// The limits that the engine sets.
const LIMITS: [(&str, u64); 3] = [
    ("gc_thresh1", 8192),
    ("gc_thresh2", 49152),
    ("gc_thresh3", 65536),
];

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let sysctls = host.sysctls.get();
    // gc_thresh3 is the hard limit for the number of entries.
    let limit = read_limit(host, "gc_thresh3").filter(|limit| *limit > 0);
    let stats = host.kernel_stats.get().ok();
    let entries = stats
        .and_then(|stats| stats.neighbours)
        .map(|table| table.entries);
    let size = describe_size(host, entries, limit);

    let log = host.log.get();
    let mut logged = match &log {
        Ok(log) => find_logged_overflows(log, ctx),
        Err(_) => Vec::new(),
    };

    let finding = if !logged.is_empty() {
        let summary = format!(
            "connections to nodes and tasks fail because the kernel's neighbour table overflowed ({size})"
        );
        out.report(host, summary, logged.remove(0)).with_all(logged)
    } else if is_almost_full(entries, limit)
        && let Some(stats) = stats
    {
        let summary = format!("the kernel's neighbour table is almost full ({size})");
        let finding = out.report(host, summary, Evidence::value(stats, &size));
        finding.severity(Severity::Warning)
    } else {
        // The check passes only if both sources were read.
        log?;
        sysctls?;
        return Ok(());
    };

    if let (Some(limit), Ok(sysctls)) = (limit, &sysctls) {
        finding.with(Evidence::value(
            sysctls,
            format!("net.ipv4.neigh.default.gc_thresh3 = {limit}"),
        ));
    }
    finding.remedy(remedy!("host/raise-neighbour-limits", host).then(steps_to_raise_limits(host)));
    Ok(())
}

fn is_almost_full(entries: Option<u64>, limit: Option<u64>) -> bool {
    let (Some(entries), Some(limit)) = (entries, limit) else {
        return false;
    };
    entries.saturating_mul(10) >= limit.saturating_mul(ALMOST_FULL_TENTHS)
}

fn describe_size(host: &Host, entries: Option<u64>, limit: Option<u64>) -> String {
    match (entries, limit) {
        (Some(entries), Some(limit)) => format!("{entries} of {limit} entries used"),
        (None, Some(limit)) => format!("gc_thresh3 is {limit}"),
        (_, None) if host.sysctls.get().is_ok() => {
            "its size is not visible in this network namespace".to_owned()
        }
        (_, None) => "its size is unknown".to_owned(),
    }
}

fn read_limit(host: &Host, name: &str) -> Option<u64> {
    let value = host
        .sysctls
        .get()
        .ok()?
        .value(&format!("net.ipv4.neigh.default.{name}"))?;
    value.trim().parse::<u64>().ok()
}

/// Quotes the last recent overflow that the kernel logged, and the last entry that the engine could not add.
fn find_logged_overflows(log: &Sourced<Log>, ctx: &CheckContext<'_>) -> Vec<Evidence> {
    let overflow = recent_kernel_lines(log, ctx, MAX_LINE_AGE)
        .find(|line| has_error(ErrorClass::NeighboursFull, &line.message));
    let now = log.now(ctx.snapshot.taken);
    let refused = log.lines.iter().rfind(|line| {
        line.at
            .is_some_and(|at| now.duration_since(at) < MAX_LINE_AGE)
            && contains(line, "could not add neighbor entry")
            && contains(line, "no buffer space available")
    });
    overflow
        .into_iter()
        .chain(refused)
        .map(|line| Evidence::log(log, line))
        .collect()
}

fn steps_to_raise_limits(host: &Host) -> Vec<Step> {
    let mut steps = Vec::new();
    // The hard limit, gc_thresh3, is raised first.
    for (name, wanted) in LIMITS.iter().rev() {
        if let Some(current) = read_limit(host, name) {
            // A table that is full with the limits of the engine needs larger ones.
            let to = if current < *wanted {
                *wanted
            } else {
                current.saturating_mul(2)
            };
            steps.push(Step::set_sysctl(
                host,
                &format!("net.ipv4.neigh.default.{name}"),
                to,
            ));
        }
    }

    // The limits are not visible inside a container, so they have to be set on its host.
    if steps.is_empty() {
        let commands = LIMITS
            .iter()
            .rev()
            .map(|(name, to)| format!("sysctl -w net.ipv4.neigh.default.{name}={to}"));
        steps.push(step!("host/set-neighbour-limits-on-host", host).with_commands(commands));
    }
    steps
}
