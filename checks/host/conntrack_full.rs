use super::kernel_log::recent_kernel;
use facts::Host;
use facts::log::Line;
use model::freshness;
use model::{Evidence, Findings, Judged, View};

check! {
    /// The connection tracking table of the kernel (conntrack) is full, and packets of new connections are dropped.
    ///
    /// ## Why it matters
    /// Each connection that passes the engine's firewall rules takes an entry: connections to published ports, between
    /// tasks, and gossip. While the table is full, new connections fail at random and established ones continue. This
    /// looks like a firewall or a bad cable.
    ///
    /// ## How to fix it
    /// Raise `nf_conntrack_max`, and find out what opens so many connections.
    ///
    /// ## When it is wrong
    /// During a flood from outside, a larger table fills up as well.
    ///
    /// Source: Linux `Documentation/networking/nf_conntrack-sysctl.rst`.
    "host/conntrack-full": Error, "the conntrack table is full";
    healthy "the conntrack table has room";
    needs Sysctls, EngineLog;
    explains Session;
    for each Host: run
}

fn run(host: &Host, view: &View<'_>, out: &mut Findings<'_>) -> Judged {
    let sysctls = host.sysctls.get();
    let number = |key: &str| sysctls.as_ref().ok()?.value(key)?.trim().parse::<u64>().ok();
    let count = number("net.netfilter.nf_conntrack_count");
    let limit = number("net.netfilter.nf_conntrack_max").filter(|limit| *limit > 0);
    let is_full = |count: u64, limit: u64| count.saturating_mul(100) >= limit.saturating_mul(98);
    let full = count.zip(limit).is_some_and(|(count, limit)| is_full(count, limit));
    // Each network namespace has a separate table, with the same limit.
    let sandboxes = host.sandboxes.items().iter();
    let full_sandbox = sandboxes
        .filter_map(|it| Some((&it.name, it.conntrack_count?, limit?)))
        .find(|(_, count, limit)| is_full(*count, *limit));
    let log = host.log.get();
    let drops = |line: &&Line| line.message.contains("table full, dropping packet");
    let logged =
        log.as_ref().ok().and_then(|log| recent_kernel(log, view, freshness::RECENT.as_mins()).find(drops));
    let used = match (count, limit) {
        (Some(count), Some(limit)) => format!("{count} of {limit} entries used"),
        _ => "size unknown".to_owned(),
    };
    let (summary, first) = match (&sysctls, full_sandbox, logged, &log) {
        (Ok(sysctls), ..) if full => (
            format!("new connections are dropped because the conntrack table is full ({used})"),
            Evidence::value(sysctls, format!("nf_conntrack_count, nf_conntrack_max: {used}")),
        ),
        (Ok(sysctls), Some((name, count, limit)), ..) => {
            let used = format!("{count} of {limit} entries used");
            let summary = format!(
                "new connections through the namespace {name} are dropped because its conntrack table is full ({used})"
            );
            (summary, Evidence::value(sysctls, format!("nf_conntrack_count in {name}: {used}")))
        }
        (.., Some(line), Ok(log)) => {
            let now = if sysctls.is_ok() { format!(" (now {used})") } else { String::new() };
            (
                format!("the kernel dropped packets because the conntrack table was full{now}"),
                Evidence::log(log, line),
            )
        }
        (.., None, Err(gap)) | (Err(gap), ..) => return Err(gap.clone()),
        _ => return Ok(()),
    };
    let finding = out.report(host, summary, first);
    if let Ok(stats) = host.kernel_stats.get()
        && let Some(conntrack) = stats.conntrack
        && conntrack.drop > 0
    {
        finding.with(Evidence::value(stats, format!("{} packets dropped since boot", conntrack.drop)));
    }
    let larger = limit.map_or(262_144, |limit| limit.saturating_mul(4).max(262_144));
    finding.remedy(remedy!("host/raise-conntrack-max", host, larger));
    Ok(())
}
