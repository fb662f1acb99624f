use super::kernel_log::recent_kernel_lines;
use swarm_facts::{Gap, Host};
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, freshness};

check! {
    /// The connection tracking table of the kernel (conntrack) is full, and packets of new connections are dropped.
    ///
    /// ## Why it matters
    /// Each connection that passes the engine's firewall rules takes an entry: connections to published ports, between
    /// tasks, and gossip. While the table is full, new connections fail at random and established ones continue. This
    /// looks like a firewall or a bad cable.
    ///
    /// ## How to fix it
    /// Raise `nf_conntrack_max`, then find out what is opening so many connections.
    ///
    /// ## When it is wrong
    /// During a flood from outside, a larger table fills up as well.
    ///
    /// Source: Linux `Documentation/networking/nf_conntrack-sysctl.rst`.
    "host/conntrack-full": Error, "the conntrack table is full";
    healthy "the conntrack table has room";
    needs Sysctls, EngineLog;
    explains Session;
    it measures;
    for each Host: run
}

/// The kernel evicts entries early, so a table under pressure stays just below its limit.
const FULL_PERCENT: u64 = 98;
/// The remedy multiplies the limit by this factor, and raises it to at least `MIN_RECOMMENDED_LIMIT`.
const GROWTH_FACTOR: u64 = 4;
const MIN_RECOMMENDED_LIMIT: u64 = 262_144;

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let mut problem = find_full_table(host);
    if problem.is_none() {
        problem = find_logged_drop(host, ctx)?;
    }
    let Some((summary, evidence)) = problem else {
        // A quiet log alone does not show that the table has room, so the check passes only if the counters were read.
        host.sysctls.get()?;
        host.sandboxes.listed()?;
        return Ok(());
    };

    let finding = out.report(host, summary, evidence);
    if let Ok(stats) = host.kernel_stats.get()
        && let Some(conntrack) = stats.conntrack
        && conntrack.drop > 0
    {
        finding.with(Evidence::value(
            stats,
            format!("{} packets dropped since boot", conntrack.drop),
        ));
    }

    let larger = table_limit(host)
        .unwrap_or(0)
        .saturating_mul(GROWTH_FACTOR)
        .max(MIN_RECOMMENDED_LIMIT);
    finding.remedy(remedy!("host/raise-conntrack-max", host, larger));
    Ok(())
}

/// Describes a table that is full now. Each network namespace has its own table, and all have the same limit.
fn find_full_table(host: &Host) -> Option<(String, Evidence)> {
    let sysctls = host.sysctls.get().ok()?;
    let limit = table_limit(host)?;
    if let Some(count) = entry_count(host)
        && is_full(count, limit)
    {
        let used = describe_usage(count, limit);
        let summary =
            format!("new connections are dropped because the conntrack table is full ({used})");
        return Some((
            summary,
            Evidence::value(
                sysctls,
                format!("nf_conntrack_count, nf_conntrack_max: {used}"),
            ),
        ));
    }

    for sandbox in host.sandboxes.items() {
        if let Some(count) = sandbox.conntrack_count
            && is_full(count, limit)
        {
            let name = &sandbox.name;
            let used = describe_usage(count, limit);
            let summary = format!(
                "new connections through the namespace {name} are dropped because its conntrack table is full ({used})"
            );
            return Some((
                summary,
                Evidence::value(sysctls, format!("nf_conntrack_count in {name}: {used}")),
            ));
        }
    }
    None
}

/// Describes a recent overflow that the kernel has logged.
fn find_logged_drop(
    host: &Host,
    ctx: &CheckContext<'_>,
) -> Result<Option<(String, Evidence)>, Gap> {
    let log = host.log.get()?;
    let mut lines = recent_kernel_lines(log, ctx, freshness::RECENT);
    let Some(line) = lines.find(|line| line.message.contains("table full, dropping packet")) else {
        return Ok(None);
    };

    let current_usage = match (entry_count(host), table_limit(host)) {
        (Some(count), Some(limit)) => format!(" (now {})", describe_usage(count, limit)),
        _ if host.sysctls.get().is_ok() => " (now size unknown)".to_owned(),
        _ => String::new(),
    };
    let summary =
        format!("the kernel dropped packets because the conntrack table was full{current_usage}");
    Ok(Some((summary, Evidence::log(log, line))))
}

fn entry_count(host: &Host) -> Option<u64> {
    numeric_sysctl(host, "net.netfilter.nf_conntrack_count")
}

/// The size of a table, or `None` if it is unknown or unlimited.
fn table_limit(host: &Host) -> Option<u64> {
    numeric_sysctl(host, "net.netfilter.nf_conntrack_max").filter(|limit| *limit > 0)
}

fn numeric_sysctl(host: &Host, key: &str) -> Option<u64> {
    host.sysctls.get().ok()?.value(key)?.trim().parse().ok()
}

fn is_full(count: u64, limit: u64) -> bool {
    count.saturating_mul(100) >= limit.saturating_mul(FULL_PERCENT)
}

fn describe_usage(count: u64, limit: u64) -> String {
    format!("{count} of {limit} entries used")
}
