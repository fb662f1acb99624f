use swarm_catalogue::{ErrorClass, has_error, match_signature};
use swarm_facts::Host;
use swarm_facts::log::{Line, Program};
use swarm_model::freshness;
use swarm_model::phrase::counted;
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings};

check! {
    /// AppArmor does not let the engine send signals to containers.
    ///
    /// ## Why it matters
    /// Containers do not receive SIGTERM when they are stopped. The engine waits for the grace period and then kills them,
    /// so databases do not shut down cleanly and every service update takes longer. If the engine itself is confined, as in
    /// a snap, the container runs on beside its replacement.
    ///
    /// ## How to fix it
    /// Upgrade the engine. Its `docker-default` profile has to accept signals from runc's AppArmor profile, which Ubuntu
    /// has shipped since 23.10. Until then unload the profile of runc.
    ///
    /// ## When it is wrong
    /// The engine may already have been upgraded. The check reports denials from the last hour.
    ///
    /// Source: moby#47749, moby#36809, canonical/docker-snap#272.
    "engine/stop-signal-denied": Error, "the engine may not send stop signals to containers";
    healthy "the engine may send signals to containers";
    needs EngineLog;
    explains Stopped;
    it measures;
    for each Host: run
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let log = host.log.get()?;
    let now = log.now(ctx.snapshot.taken);

    let mut denials: Vec<&Line> = Vec::new();
    let mut failed_stops: Vec<&Line> = Vec::new();
    for line in &log.lines {
        let is_recent = line
            .at
            .is_some_and(|at| now.duration_since(at) <= freshness::EVENT);
        if !is_recent {
            continue;
        }
        match line.program {
            Program::Kernel if has_error(ErrorClass::SignalDenied, &line.message) => {
                denials.push(line)
            }
            Program::Engine if is_denied_stop(line) => failed_stops.push(line),
            _ => {}
        }
    }
    let Some(last) = denials.last().or(failed_stops.last()) else {
        return Ok(());
    };

    // The kernel's line names the AppArmor profile of the sender as `peer`.
    let denial = match_signature(ErrorClass::SignalDenied, &last.message);
    let peer = denial.as_ref().and_then(|denial| denial.value("peer"));
    let signals = counted(
        if denials.is_empty() {
            failed_stops.len()
        } else {
            denials.len()
        },
        "signal",
    );
    let from_profile = peer
        .map(|peer| format!(" from the profile {peer}"))
        .unwrap_or_default();
    let node = &host.name;
    let summary = headline!(
        "containers do not stop properly because AppArmor on {} denied {signals}{from_profile} in the last hour",
        node
    );

    let finding = out.report(host, summary, Evidence::log(log, last));
    if denials.is_empty() {
        // Only the kernel's lines name AppArmor. The engine just logs "permission denied".
        finding.confidence(Confidence::Medium);
    } else if let Some(line) = failed_stops.last() {
        finding.with(Evidence::log(log, line));
    }

    let is_snap = peer.is_some_and(|peer| peer.starts_with("snap."));
    finding.remedy(if is_snap {
        remedy!("engine/replace-snap", host)
    } else {
        remedy!("engine/upgrade-apparmor-profile", host)
    });
    Ok(())
}

fn is_denied_stop(line: &Line) -> bool {
    line.error().contains("permission denied") && has_error(ErrorClass::StopFailed, &line.message)
}
