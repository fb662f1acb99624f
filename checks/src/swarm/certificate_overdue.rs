use swarm_facts::Host;
use swarm_facts::log::{Level, Line};
use swarm_facts::swarm::LocalState;
use swarm_model::phrase::format_minute;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings};

check! {
    /// The renewal of the node certificate is overdue.
    ///
    /// ## Why it matters
    /// A node requests a new certificate at a random moment between 50 and 80 % of the lifetime of the present one, by
    /// default 90 days. If the certificate is older than that, the requests are failing. Once the certificate has expired,
    /// the node drops out of the swarm at the next start of its engine.
    ///
    /// ## How to fix it
    /// Find out why the managers issue no certificate: whether the node reaches the leader, whether there is a leader, and
    /// whether an external CA answers. A restart of the engine requests one immediately.
    ///
    /// ## When it is wrong
    /// An engine that was off for a long time needs a few minutes after it starts to renew its certificate.
    ///
    /// Source: swarmkit `ca/renewer.go`.
    "swarm/certificate-overdue": Warning, "the renewal of the node certificate is overdue";
    healthy "the node certificate was renewed in time";
    needs Certificates, Info, EngineLog;
    shows Renewal;
    for each Host: run
}

/// The share of the lifetime after which every node has requested a new certificate.
const RENEWAL_DEADLINE: f64 = 0.8;

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let now = ctx.snapshot.taken;
    let certificate_file = host.certificate.get()?;
    let Some(certificate) = &certificate_file.value else {
        return Ok(());
    };

    let lifetime = certificate
        .not_after
        .duration_since(certificate.not_before)
        .as_secs_f64();
    let age = now.duration_since(certificate.not_before).as_secs_f64();
    let is_overdue = lifetime > 0.0 && age > lifetime * RENEWAL_DEADLINE;
    if !is_overdue {
        return Ok(());
    }
    // `swarm/certificate-expired` reports a certificate that has already expired.
    if now > certificate.not_after {
        return Ok(());
    }
    // An engine that does not run renews nothing, and an engine in no swarm has nothing to renew.
    if host.info.get()?.swarm.state != LocalState::Active {
        return Ok(());
    }

    let summary = format!(
        "the node certificate has used {:.0} % of its lifetime and expires at {}, but should have been renewed by 80 %",
        100.0 * age / lifetime,
        format_minute(certificate.not_after)
    );
    let shown = format!(
        "valid from {} to {}",
        format_minute(certificate.not_before),
        format_minute(certificate.not_after)
    );
    let finding = out.report(host, summary, Evidence::value(certificate_file, shown));
    if let Ok(log) = host.log.get()
        && let Some(line) = log.lines.iter().rfind(|line| is_renewal_error(line))
    {
        finding.with(Evidence::log(log, line));
    }
    finding.remedy(remedy!("swarm/restart-to-renew", host));
    Ok(())
}

fn is_renewal_error(line: &Line) -> bool {
    line.level >= Level::Error
        && line.message.contains("renew")
        && line.message.contains("certificate")
}
