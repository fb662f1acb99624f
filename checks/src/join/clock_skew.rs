use swarm_facts::join::RootCa;
use swarm_facts::swarm::Certificate;
use swarm_facts::{Host, Timestamp};
use swarm_model::phrase::format_minute;
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings};

check! {
    /// The certificates of the manager are not valid by the clock of this host.
    ///
    /// ## Why it matters
    /// The join fails with "certificate has expired or is not yet valid". A node certificate is valid from one hour before
    /// it was issued, and the root CA certificate of a new swarm from some minutes before. If this host's clock is further
    /// behind than that, every join fails.
    ///
    /// ## How to fix it
    /// Set the clock of this host and keep it synchronised. If the clock of the manager is wrong, or its certificate is
    /// expired, fix it there.
    ///
    /// ## When it is wrong
    /// The swarm's certificates may really have expired. In that case, the problem is on the manager.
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

    let mut first_problem = None;
    let mut evidence = Vec::new();
    for (name, certificate) in [("root CA", root), ("manager", answer.certificate.as_ref())] {
        if let Some(certificate) = certificate
            && let Some(problem) = find_validity_problem(certificate, now)
        {
            first_problem.get_or_insert(format!(
                "by this host's clock, the {name} certificate {problem}"
            ));
            evidence.push(Evidence::value(
                join,
                describe_validity(name, certificate, now),
            ));
        }
    }

    let Some(summary) = first_problem else {
        return Ok(());
    };
    let Some(finding) = out.report_all(host, summary, evidence) else {
        return Ok(());
    };
    finding.confidence(Confidence::Medium);
    finding.remedy(remedy!("join/set-clock", host));
    Ok(())
}

fn describe_validity(name: &str, certificate: &Certificate, now: Timestamp) -> String {
    let from = format_minute(certificate.not_before);
    let to = format_minute(certificate.not_after);
    format!(
        "the {name} certificate is valid from {from} to {to}; the clock of this host shows {}",
        format_minute(now)
    )
}

fn find_validity_problem(certificate: &Certificate, now: Timestamp) -> Option<String> {
    if certificate.not_before > now {
        Some(format!(
            "is not valid before {}",
            format_minute(certificate.not_before)
        ))
    } else if certificate.not_after < now {
        Some(format!(
            "expired at {}",
            format_minute(certificate.not_after)
        ))
    } else {
        None
    }
}
