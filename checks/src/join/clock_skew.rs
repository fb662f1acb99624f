use swarm_facts::join::RootCa;
use swarm_facts::swarm::Certificate;
use swarm_facts::{Host, Timestamp};
use swarm_model::phrase::minute;
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings};

check! {
    /// The certificates of the manager are not valid by the clock of this host.
    ///
    /// ## Why it matters
    /// The join fails with "certificate has expired or is not yet valid". A node certificate is valid from one hour before it
    /// was issued, and the root CA certificate of a new swarm from some minutes before. A clock that is behind by more makes
    /// every join fail.
    ///
    /// ## How to fix it
    /// Set the clock of this host and keep it synchronised. If the clock of the manager is wrong, or its certificate is
    /// expired, fix it there.
    ///
    /// ## When it is wrong
    /// When the certificates of the swarm are expired, which is a problem of the manager.
    ///
    /// Source: swarmkit `ca/certificates.go`, for-linux#400.
    "join/clock-skew": Error, "the manager's certificates are not valid by the clock of this host";
    healthy "the manager's certificates are valid by the clock of this host";
    needs Join;
    shows JoinTrust;
    it predicts;
    for each Host: run
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let join = host.join.get()?;
    let answer = super::tls_answer(join)?;
    let root = match &answer.root_ca {
        RootCa::Returned { certificate, .. } => certificate.as_ref(),
        RootCa::Unavailable { .. } => None,
    };
    let now = ctx.snapshot.taken;
    let of = [("root CA", root), ("manager", answer.certificate.as_ref())];
    let invalid = of
        .into_iter()
        .filter_map(|(name, one)| Some((name, one?, problem(one?, now)?)));
    let invalid: Vec<(&str, &Certificate, String)> = invalid.collect();
    let Some((name, _, problem)) = invalid.first() else {
        return Ok(());
    };
    let summary = format!("by this host's clock, the {name} certificate {problem}");
    let shown = |name: &str, one: &Certificate| {
        let (from, to) = (minute(one.not_before), minute(one.not_after));
        format!(
            "the {name} certificate is valid from {from} to {to}; the clock of this host shows {}",
            minute(now)
        )
    };
    let evidence = invalid
        .iter()
        .map(|(name, one, _)| Evidence::value(join, shown(name, one)));
    let Some(finding) = out.report_all(host, summary, evidence) else {
        return Ok(());
    };
    finding.confidence(Confidence::Medium);
    finding.remedy(remedy!("join/set-clock", host));
    Ok(())
}

fn problem(certificate: &Certificate, now: Timestamp) -> Option<String> {
    if certificate.not_before > now {
        Some(format!(
            "is not valid before {}",
            minute(certificate.not_before)
        ))
    } else if certificate.not_after < now {
        Some(format!("expired at {}", minute(certificate.not_after)))
    } else {
        None
    }
}
