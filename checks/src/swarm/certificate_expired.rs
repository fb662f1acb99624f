use swarm_catalogue::{ErrorClass, has_error};
use swarm_facts::swarm::{Certificate, LocalState};
use swarm_facts::{Gap, Host, Sourced};
use swarm_model::data_root::data_root_of;
use swarm_model::engine::copied_log::{component_error, is_copy};
use swarm_model::phrase::format_minute;
use swarm_model::remedies::init_flags::init_flags;
use swarm_model::remedies::rejoin::join_target;
use swarm_model::{Change, CheckContext, CheckResult, Evidence, Findings, Remedy, Step, Target};

check! {
    /// The certificate that identifies the node in the swarm is expired or not yet valid.
    ///
    /// ## Why it matters
    /// Nodes and managers use mutual TLS. A certificate lasts 90 days by default and expires when the node is off for
    /// longer. Every manager then rejects the node, and the node cannot renew the certificate. `docker node ls` on that
    /// node answers, misleadingly, that it is not a swarm manager. A certificate that is not yet valid means that the clock
    /// of this host is behind, or that the clock of the issuer was ahead.
    ///
    /// ## How to fix it
    /// Check the clock first.
    ///
    /// Then leave with `docker swarm leave --force`, join again with a fresh token, and remove the
    /// old entry on a manager. The only manager of a swarm accepts and renews its expired certificate with
    /// `docker swarm init --force-new-cluster`. Its engine refuses that command ("This node is not a swarm manager") until
    /// it was started without `swarm/docker-state.json`.
    ///
    /// ## When it is wrong
    /// Never, as long as the clock of this host is right.
    ///
    /// Source: moby#42660, swarmkit `ca/certificates.go`, moby `daemon/cluster/swarm.go` (`Init`).
    "swarm/certificate-expired": Error, "the node certificate is expired or not yet valid";
    healthy "the node certificate and the root CA certificate are valid";
    needs Certificates, Info, SwarmState, Nodes, EngineLog;
    explains Identity;
    it measures;
    for each Host: run
}

#[derive(Clone, Copy, PartialEq)]
enum CertificateKind {
    Node,
    RootCa,
}

/// Judges the dates of the two certificates. Without the certificates, the engine's error or a copied log decides.
fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let certificates = [
        (CertificateKind::Node, host.certificate.get()),
        (CertificateKind::RootCa, host.root_certificate.get()),
    ];
    let mut certificate_gap = None;
    let mut is_reported = false;
    for (kind, certificate) in certificates {
        match certificate {
            // A wrong clock affects both certificates; one finding is enough.
            Ok(_) if is_reported => {}
            Ok(file) => is_reported = report_if_invalid(kind, file, ctx, host, out),
            Err(gap) => certificate_gap = Some(gap),
        }
    }

    // Files copied off a node have no engine to ask. If they lack the node certificate too, only the log is left.
    if !is_reported
        && let Err(info_gap) = host.info.get()
        && is_copy(host, &info_gap)
        && host
            .certificate
            .get()
            .is_ok_and(|certificate| certificate.is_none())
    {
        return report_from_log(host, info_gap, out);
    }
    match certificate_gap {
        Some(certificate_gap) => report_from_engine(host, certificate_gap, ctx, out),
        None => Ok(()),
    }
}

/// Only root can read the certificates, but the engine tells every user why its swarm component does not run.
fn report_from_engine(
    host: &Host,
    certificate_gap: Gap,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let info = match host.info.get() {
        // Files copied off a node have no engine to ask, so the unreadable certificate is what the user has to know about.
        Err(info_gap) if is_copy(host, &info_gap) => return Err(certificate_gap),
        info => info?,
    };

    let error = &info.swarm.error;
    if has_error(ErrorClass::CertificateDates, error) {
        let summary = "the swarm component does not run because the node certificate is expired or not yet valid";
        out.report(
            host,
            summary,
            Evidence::value(info, format!("Swarm.Error: {error}")),
        )
        .remedy(if error.contains("not valid before") {
            set_clock(host)
        } else {
            renew(host, ctx)
        });
        return Ok(());
    }
    match info.swarm.state {
        // A host outside a swarm has no certificate that could expire.
        LocalState::Inactive => Ok(()),
        // A member has certificates, and their dates remain unknown.
        _ => Err(certificate_gap),
    }
}

/// If a log was copied without the certificate, the error of the swarm component is the only source.
fn report_from_log(host: &Host, info_gap: Gap, out: &mut Findings<'_>) -> CheckResult {
    let log = host.log.get()?;
    let Some((line, error)) = component_error(log) else {
        return Err(info_gap);
    };

    let summary = if error.contains("not valid after") {
        "the node certificate expired while dockerd was not running, and the swarm component does not start"
    } else if error.contains("not valid before") {
        "the clock of this host is behind the start of the node certificate, and the swarm component does not start"
    } else {
        return Ok(());
    };
    out.report(host, summary, Evidence::log(log, line))
        .remedy(remedy!("swarm/renew-certificate-there", host));
    Ok(())
}

/// Reports a certificate that is not valid now. Returns whether it did.
fn report_if_invalid(
    kind: CertificateKind,
    file: &Sourced<Option<Certificate>>,
    ctx: &CheckContext<'_>,
    host: &Host,
    out: &mut Findings<'_>,
) -> bool {
    let Some(certificate) = &file.value else {
        return false;
    };

    let now = ctx.snapshot.taken;
    let name = match kind {
        CertificateKind::RootCa => "root CA",
        CertificateKind::Node => "node",
    };
    let summary = if certificate.not_after < now {
        format!(
            "the {name} certificate expired at {}",
            format_minute(certificate.not_after)
        )
    } else if certificate.not_before > now {
        format!(
            "the {name} certificate is not valid before {}",
            format_minute(certificate.not_before)
        )
    } else {
        return false;
    };

    let shown = format!(
        "valid from {} to {}; the clock of this host shows {}",
        format_minute(certificate.not_before),
        format_minute(certificate.not_after),
        format_minute(now)
    );
    let finding = out.report(host, summary, Evidence::value(file, shown));
    if let Ok(info) = host.info.get()
        && !info.swarm.error.is_empty()
    {
        finding.with(Evidence::value(
            info,
            format!("Swarm.Error: {}", info.swarm.error),
        ));
    }
    finding.remedy(if certificate.not_before > now {
        set_clock(host)
    } else if kind == CertificateKind::RootCa {
        remedy!("swarm/rotate-expired-root-ca", host)
    } else {
        renew(host, ctx)
    });
    true
}

/// For a certificate that is not valid yet by this clock.
fn set_clock(host: &Host) -> Remedy {
    remedy!("swarm/set-clock", host)
}

/// Replaces an expired certificate. The only manager renews its own, and any other node has to leave and join again.
fn renew(host: &Host, ctx: &CheckContext<'_>) -> Remedy {
    let node = host.name.clone();
    let is_manager = host.certified_manager().unwrap_or(false);
    let knows_no_other_manager = host
        .remembered_managers
        .get()
        .is_ok_and(|managers| managers.len() <= 1);
    if is_manager && knows_no_other_manager {
        return remedy!("swarm/renew-only-manager", host).then([Step::new(
            node,
            Change::RenewCertificate {
                root: data_root_of(host),
                flags: init_flags(host),
            },
        )]);
    }

    let shell_old = swarm_model::remedies::rejoin::old_entry(host.own_id().as_ref(), &node);
    let (remedy, remove_old_entry) = if is_manager {
        let replace = step!(
            "swarm/replace-manager-entry",
            Target::AnyManager,
            shell_old,
            name = node
        );
        (remedy!("swarm/rejoin-expired-manager", host), replace)
    } else {
        let remove = step!("swarm/remove-worker-entry", Target::AnyManager, shell_old);
        (remedy!("swarm/rejoin-expired-worker", host), remove)
    };
    remedy.then([
        Step::new(node.clone(), Change::Leave { force: true }),
        Step::new(
            &node,
            Change::Join {
                through: join_target(&node, ctx),
                advertise: None,
                manager: false,
            },
        ),
        remove_old_entry,
    ])
}
