//! The engine runs, and refuses this user or has a certificate that the doctor rejects.

use swarm_facts::engine::EngineProcess;
use swarm_facts::{Gap, Host, Sourced};
use swarm_model::{Evidence, Findings, Severity};

/// The bits of a file mode without the file type.
const PERMISSION_BITS: u32 = 0o7777;

pub(super) fn report_denied(
    host: &Host,
    ping_failure: &Gap,
    engine: Option<&Sourced<EngineProcess>>,
    out: &mut Findings<'_>,
) {
    let summary =
        "most swarm checks are incomplete because this user has no permission to access the engine";
    let finding = out.report(host, summary, Evidence::gap(ping_failure));
    finding.severity(Severity::Warning);
    // The engine itself may work, so this finding must not explain the errors in its log.
    finding.links = swarm_model::conditions::CausalLinks::NONE;

    if let Some(engine) = engine
        && let Some(socket) = &engine.socket
    {
        let mode = socket.mode & PERMISSION_BITS;
        let shown = format!(
            "{}: mode {mode:o}, uid {}, gid {}",
            socket.path, socket.uid, socket.gid
        );
        finding.with(Evidence::value(engine, shown));
    }

    // If there are no facts about dockerd's process, the doctor runs in a container, which has no sudo.
    finding.remedy(if engine.is_some() {
        remedy!("engine/run-with-sudo", host)
    } else {
        remedy!("engine/run-as-root", host)
    });
}

/// How the TLS library begins its reason for rejecting the certificate of a server.
pub(super) const BAD_CERTIFICATE: &str = "invalid peer certificate: ";

/// dockerd answers over TLS, and its certificate is expired, of another CA, or has another name.
pub(super) fn report_rejected_certificate(
    host: &Host,
    ping_failure: &Gap,
    tls_error: &str,
    engine: Option<&Sourced<EngineProcess>>,
    out: &mut Findings<'_>,
) {
    let reason = tls_error
        .split_once(BAD_CERTIFICATE)
        .map_or(tls_error, |(_, reason)| reason);
    // This leaves "certificate expired" of "certificate expired: verification time 1795375264 (UNIX), but ...".
    let reason = reason.split(": verification time").next().unwrap_or(reason);

    let args = engine
        .and_then(|engine| engine.running())
        .map(|process| process.args.as_slice());
    let file = args
        .unwrap_or_default()
        .iter()
        .find_map(|arg| arg.strip_prefix("--tlscert="));
    let file = file.unwrap_or("/etc/docker/server-cert.pem");
    let remedy = if reason.contains("expired") {
        remedy!("engine/renew-api-certificate", host, file)
    } else {
        remedy!("engine/use-api-ca", host, file)
    };

    let summary =
        format!("the engine answers, but the TLS certificate of its API is rejected: {reason}");
    out.report(host, summary, Evidence::gap(ping_failure))
        .remedy(remedy);
}
