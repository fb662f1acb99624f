use swarm_catalogue::{Kind, shows};
use swarm_facts::swarm::{Certificate, LocalState};
use swarm_facts::{Gap, Host, Sourced};
use swarm_model::data_root::root;
use swarm_model::engine::copied_log::{component_error, is_copy};
use swarm_model::phrase::minute;
use swarm_model::remedies::init_flags::init_flags;
use swarm_model::remedies::rejoin::join_target;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Remedy, Step, Target};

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

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let read = [
        (false, host.certificate.get()),
        (true, host.root_certificate.get()),
    ];
    let (mut gap, mut found) = (None, false);
    for (is_root, certificate) in read {
        match certificate {
            // A wrong clock affects both certificates; one finding is enough.
            Ok(seen) => found = found || judge(is_root, seen, ctx, host, out),
            Err(why) => gap = Some(why),
        }
    }
    if !found
        && let Err(asked) = host.info.get()
        && is_copy(host, &asked)
        && host
            .certificate
            .get()
            .is_ok_and(|certificate| certificate.is_none())
    {
        return of_copy(host, asked, out);
    }
    let Some(gap) = gap else { return Ok(()) };
    // Only root can read the files. The engine reports to every user why its swarm component does not run.
    let info = match host.info.get() {
        Err(asked) if is_copy(host, &asked) => return Err(gap),
        info => info?,
    };
    let error = &info.swarm.error;
    if shows(Kind::CertificateDates, error) {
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
        LocalState::Inactive => Ok(()),
        _ => Err(gap),
    }
}

/// Of a log that was copied without the certificate only the error of the swarm component is known.
fn of_copy(host: &Host, gap: Gap, out: &mut Findings<'_>) -> CheckResult {
    let log = host.log.get()?;
    let Some((line, error)) = component_error(log) else {
        return Err(gap);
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

fn judge(
    is_root: bool,
    seen: &Sourced<Option<Certificate>>,
    ctx: &CheckContext<'_>,
    host: &Host,
    out: &mut Findings<'_>,
) -> bool {
    let Some(certificate) = &seen.value else {
        return false;
    };
    let (now, name) = (ctx.snapshot.taken, if is_root { "root CA" } else { "node" });
    let summary = if certificate.not_after < now {
        format!(
            "the {name} certificate expired at {}",
            minute(certificate.not_after)
        )
    } else if certificate.not_before > now {
        format!(
            "the {name} certificate is not valid before {}",
            minute(certificate.not_before)
        )
    } else {
        return false;
    };
    let shown = format!(
        "valid from {} to {}; the clock of this host shows {}",
        minute(certificate.not_before),
        minute(certificate.not_after),
        minute(now)
    );
    let finding = out.report(host, summary, Evidence::value(seen, shown));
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
    } else if is_root {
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

/// Replaces an expired certificate.
fn renew(host: &Host, ctx: &CheckContext<'_>) -> Remedy {
    let node = host.name.clone();
    let is_manager = host.certified_manager().unwrap_or(false);
    let is_alone = host
        .remembered_managers
        .get()
        .is_ok_and(|managers| managers.len() <= 1);
    if is_manager && is_alone {
        return remedy!("swarm/renew-only-manager", host).then([Step::RenewCertificate {
            node: node.into(),
            root: root(host),
            flags: init_flags(host),
        }]);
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
        Step::Leave {
            node: node.clone().into(),
            force: true,
        },
        Step::Join {
            through: join_target(&node, ctx),
            node: node.into(),
            advertise: None,
            manager: false,
        },
        remove_old_entry,
    ])
}
