use super::line_age::is_recent;
use swarm_facts::Host;
use swarm_facts::log::{Line, Program};
use swarm_model::phrase::counted;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Subject, freshness};

check! {
    /// The external CA of the swarm does not sign certificates.
    ///
    /// ## Why it matters
    /// With an external CA the managers cannot sign certificates themselves. No node can join, and the nodes drop out of the
    /// swarm one by one when their certificates expire.
    ///
    /// ## How to fix it
    /// Check the external CA server (cfssl): whether it runs, whether the managers reach its URL, and whether its certificate
    /// is valid. `docker swarm ca --rotate` without `--external-ca` returns to a CA in the managers.
    ///
    /// ## When it is wrong
    /// This finding can be wrong when the CA server was restarted in the last hour and answers again.
    ///
    /// Source: swarmkit `ca/external.go`, `ca/server.go`, `manager/controlapi/ca_rotation.go`.
    "swarm/external-ca-failing": Error, "the external CA does not sign certificates";
    healthy "no request to an external CA failed in the last hour";
    needs Info, EngineLog;
    explains Renewal;
    it measures;
    for each Host: run
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let info = host.info.get()?;
    // Only managers send requests to the external CA.
    if !info.swarm.control_available {
        return Ok(());
    }

    let log = host.log.get()?;
    let now = ctx.snapshot.taken;
    let failed: Vec<(&Line, &str)> = log
        .lines
        .iter()
        .filter(|line| line.program == Program::Engine)
        .filter(|line| is_recent(line, now, freshness::EVENT))
        .filter_map(|line| Some((line, request_error(line)?)))
        .collect();
    let Some((last, error)) = failed.last() else {
        return Ok(());
    };

    let requests = counted(failed.len(), "request");
    let summary = format!(
        "{requests} to the external CA failed in the last hour: {}",
        strip_operation(error)
    );
    out.report(Subject::Cluster, summary, Evidence::log(log, last))
        .with(Evidence::value(log, error))
        .remedy(remedy!("swarm/restore-external-ca", host));
    Ok(())
}

/// The error of a failed request: `failed to sign CSR` with the error of the external signer, or `external CA # 1 is
/// unreachable or invalid`.
fn request_error(line: &Line) -> Option<&str> {
    let error = line.fields.get("error").map(String::as_str)?;
    let is_failed_signing = line.message == "failed to sign CSR"
        && error.contains("unable to perform certificate signing request");
    let is_failed_ca_check = line.message.starts_with("external CA # ")
        && line.message.ends_with(" is unreachable or invalid");
    (is_failed_signing || is_failed_ca_check).then_some(error)
}

/// The part of the error after the name of the operation.
fn strip_operation(error: &str) -> &str {
    error
        .split_once("unable to perform certificate signing request: ")
        .map_or(error, |(_, cause)| cause)
}
