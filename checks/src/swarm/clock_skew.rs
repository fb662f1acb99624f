use std::net::IpAddr;
use swarm_facts::{Host, NodeName};
use swarm_model::{
    CheckContext, CheckResult, Confidence, Evidence, Findings, Headline, Severity, Subject,
};

check! {
    /// The clocks of the nodes differ.
    ///
    /// ## Why it matters
    /// Certificates are issued with a start time one hour in the past. A node whose clock is further behind than that
    /// rejects them, so it cannot join or renew its certificate. Smaller differences make logs of several nodes hard to
    /// compare and break applications that rely on synchronised clocks.
    ///
    /// ## How to fix it
    /// Enable a time service on every node (`timedatectl set-ntp true`, chrony), and check the node that differs.
    ///
    /// ## When it is wrong
    /// This finding can be wrong when a host answers ICMP timestamp requests in a time zone or format of its own, against
    /// RFC 792.
    ///
    /// Source: RFC 792 (timestamp messages), swarmkit `ca/certificates.go` (`CertBackdate`).
    "swarm/clock-skew": Warning, "the clocks of the nodes differ";
    healthy "the clocks of the nodes that answered differ by less than 5 s";
    needs Clocks, Nodes;
    shows Clock;
    it measures;
    for each Host: run
}

/// The difference in milliseconds that makes certificates invalid.
const MIN_ERROR_SKEW_MS: i64 = 3_600_000;
/// The clocks of the other nodes count as agreeing if they are within this many milliseconds of the first skewed one.
const MAX_SPREAD_MS: i64 = 2_000;

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let clocks = host.clocks.get()?;
    let answers: Vec<(IpAddr, i64)> = clocks
        .iter()
        .filter_map(|clock| Some((clock.addr, clock.ahead_ms?)))
        .collect();
    if answers.is_empty() {
        return Err(clocks.not_applicable("no other node answered an ICMP timestamp request"));
    }

    let skewed: Vec<_> = answers
        .iter()
        .filter(|(_, ahead_ms)| ahead_ms.abs() >= swarm_model::Thresholds::CLOCK_SKEW_MS)
        .collect();
    let Some((_, first_skew_ms)) = skewed.first() else {
        return Ok(());
    };

    let others_agree = answers
        .iter()
        .all(|(_, ahead_ms)| (ahead_ms - first_skew_ms).abs() <= MAX_SPREAD_MS);
    // If several other nodes agree with each other, the clock of this node is the wrong one. A single answer cannot show that.
    if answers.len() > 1 && others_agree {
        let this_node_ahead_ms = -first_skew_ms;
        let summary = headline!(
            "the clock of {} is {} the clocks of {} other nodes",
            host.name,
            describe_relation(this_node_ahead_ms),
            answers.len()
        );
        let shown = answers.iter().map(|(addr, ahead_ms)| {
            format!("{}: {}", ctx.name_of(*addr), describe_offset(*ahead_ms))
        });
        let evidence = Evidence::value(clocks, shown.collect::<Vec<_>>().join(", "));
        report(host.name.clone(), summary, evidence, *first_skew_ms, out);
        return Ok(());
    }

    for (addr, ahead_ms) in skewed {
        let name = ctx.name_of(*addr);
        let summary = headline!(
            "the clock of {} is {} the clock of {}",
            name,
            describe_relation(*ahead_ms),
            host.name
        );
        let evidence = Evidence::value(clocks, format!("{addr}: {}", describe_offset(*ahead_ms)));
        report(name, summary, evidence, *ahead_ms, out).also_affects(host);
    }
    Ok(())
}

fn report<'f>(
    node: NodeName,
    summary: Headline,
    evidence: Evidence,
    ahead_ms: i64,
    out: &'f mut Findings<'_>,
) -> &'f mut swarm_model::Finding {
    let finding = out.report(Subject::Node(node.clone()), summary, evidence);
    if ahead_ms.abs() >= MIN_ERROR_SKEW_MS {
        finding.severity(Severity::Error);
    }
    finding
        .confidence(Confidence::Medium)
        .remedy(remedy!("swarm/synchronise-clock", node.clone()))
}

/// Words an offset for the middle of a sentence, such as `90.0 s ahead of`.
fn describe_relation(ahead_ms: i64) -> String {
    let word = if ahead_ms < 0 { "behind" } else { "ahead of" };
    format!("{} {word}", format_seconds(ahead_ms))
}

fn describe_offset(ahead_ms: i64) -> String {
    let word = if ahead_ms < 0 { "behind" } else { "ahead" };
    format!("{} {word}", format_seconds(ahead_ms))
}

fn format_seconds(ms: i64) -> String {
    let tenths = ms.unsigned_abs() / 100;
    format!("{}.{} s", tenths / 10, tenths % 10)
}
