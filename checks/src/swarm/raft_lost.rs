use swarm_facts::{Host, SignedDuration, Timestamp};
use swarm_model::phrase::format_second;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings};

/// How long a certificate is valid before it was issued.
const CERTIFICATE_BACKDATING: SignedDuration = SignedDuration::from_hours(1);
/// How long after the certificate a new swarm may be created: certificate dates are rounded to minutes.
const ISSUE_TIME_TOLERANCE: SignedDuration = SignedDuration::from_mins(1);
/// How long after the certificate file was written a new swarm may be created.
const FILE_TIME_TOLERANCE: SignedDuration = SignedDuration::from_secs(10);

check! {
    /// The only manager lost its raft log and created an empty swarm without an error.
    ///
    /// ## Why it matters
    /// A manager that finds its certificates but no raft log starts an empty swarm with the old ID. It becomes the leader
    /// and shows no error, but all nodes, services, networks and secrets are gone. Because it no longer knows the other
    /// nodes, their sessions fail with "node not found".
    ///
    /// ## How to fix it
    /// Restore `swarm/raft` from a backup with the engine stopped. Without a backup, let the workers leave and join again, and
    /// deploy the stacks again.
    ///
    /// ## When it is wrong
    /// This finding can be wrong when a swarm was created with certificates that were copied there beforehand.
    ///
    /// Source: swarmkit `manager/state/raft/storage.go` (`loadAndStart`), `manager/manager.go` (`becomeLeader`).
    "swarm/raft-lost": Error, "the only manager lost the raft log of its swarm";
    healthy "the raft log is as old as the swarm";
    needs Info, Swarm, Certificates;
    shows Membership;
    it measures;
    for each Host: run
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let info = host.info.get()?;
    // A worker has no raft log.
    if !info.swarm.control_available {
        return Ok(());
    }
    // If there were other managers, this one would have received the records from them.
    if info.swarm.managers.len() > 1 {
        return Ok(());
    }

    let cluster = ctx.snapshot.cluster.get()?;
    let certificate = host.certificate.get()?;
    let (Some(created), Some(node_certificate)) = (cluster.created, &certificate.value) else {
        return Ok(());
    };

    // A swarm that is younger than its manager's certificate must have been created a second time.
    // Either the time of the certificate's file or its issue time can show that.
    let issued = issue_time(node_certificate.not_before);
    let certified_at = match node_certificate.written {
        Some(written) if precedes(written, created, FILE_TIME_TOLERANCE) => written,
        _ if precedes(issued, created, ISSUE_TIME_TOLERANCE) => issued,
        _ => return Ok(()),
    };

    let summary = format!(
        "this manager's raft log was lost: it created an empty swarm at {}, although its certificate is from {}",
        format_second(created),
        format_second(certified_at)
    );
    out.report(
        host,
        summary,
        Evidence::value(cluster, format!("CreatedAt: {created}")),
    )
    .with(Evidence::value(
        certificate,
        format!(
            "of node {}, issued {}, written {}",
            node_certificate.common_name,
            format_second(issued),
            node_certificate
                .written
                .map_or_else(|| "unknown".into(), format_second)
        ),
    ))
    .with(Evidence::value(
        info,
        format!("Managers: 1, Nodes: {}", info.swarm.node_count),
    ))
    .remedy(remedy!("swarm/restore-raft", host));
    Ok(())
}

fn issue_time(valid_from: Timestamp) -> Timestamp {
    let second = valid_from
        .as_second()
        .saturating_add(CERTIFICATE_BACKDATING.as_secs());
    Timestamp::from_second(second).unwrap_or(Timestamp::MAX)
}

/// Whether `earlier` is more than `tolerance` before `later`.
fn precedes(earlier: Timestamp, later: Timestamp, tolerance: SignedDuration) -> bool {
    later.duration_since(earlier).as_secs() > tolerance.as_secs()
}
