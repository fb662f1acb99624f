use std::ops::RangeInclusive;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Subject, Target};

check! {
    /// Node certificates are valid for less than a day or more than 400 days.
    ///
    /// ## Why it matters
    /// Nodes renew their certificate in the second half of its lifetime. If the lifetime is short, a node that is off for a
    /// weekend cannot return. If it is long, a stolen certificate stays usable.
    ///
    /// ## How to fix it
    /// Run `docker swarm update --cert-expiry 2160h` to restore the default of 90 days.
    ///
    /// ## When it is wrong
    /// You can ignore this finding if the value was chosen with this in mind.
    ///
    /// Source: swarmkit `ca/certificates.go`; Docker docs "docker swarm update".
    "posture/certificate-lifetime": Info, "node certificates are valid for an unusual time";
    healthy "node certificates are valid for a usual time";
    needs Swarm;
    for each Cluster: run
}

/// A day in seconds.
const DAY: u64 = 86_400;
/// The lifetimes that are not reported, in seconds.
const USUAL_LIFETIMES: RangeInclusive<u64> = DAY..=400 * DAY;

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let cluster = ctx.snapshot.cluster.get()?;
    let Some(seconds) = cluster.certificate_seconds else {
        return Ok(());
    };
    if !USUAL_LIFETIMES.contains(&seconds) {
        let summary = format!("node certificates are valid for {} h", seconds / 3600);
        let shown = format!("CAConfig.NodeCertExpiry: {seconds} s");
        out.report(Subject::Cluster, summary, Evidence::value(cluster, shown))
            .remedy(remedy!(
                "posture/set-certificate-lifetime",
                Target::AnyManager
            ));
    }
    Ok(())
}
