use swarm_facts::Host;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Target};

/// The first engine version that requires TLS ALPN of a manager.
const FIRST_MAJOR_REQUIRING_ALPN: u32 = 28;

check! {
    /// The manager selects no TLS ALPN protocol, and this engine requires one.
    ///
    /// ## Why it matters
    /// Managers up to engine 27 lose their list of ALPN protocols when their certificate is renewed or rotated while they run.
    /// Engines from 28 on then refuse to join through them: "cannot check peer: missing selected ALPN property". Members are
    /// not affected.
    ///
    /// ## How to fix it
    /// Restart the engine of that manager, or join through a manager that was started after its certificate was renewed.
    ///
    /// ## When it is wrong
    /// This finding can be wrong when a TLS-intercepting proxy is on the path.
    ///
    /// Source: swarmkit#3189, grpc-go 1.67.
    "join/not-a-swarm-manager-port": Error, "the manager selects no TLS ALPN protocol, and this engine requires one";
    healthy "the manager selects a TLS ALPN protocol";
    needs Join, Version;
    shows JoinTrust;
    it predicts;
    for each Host: run
}

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let join = host.join.get()?;
    if super::tls_answer(join)?.protocol.is_some() {
        return Ok(());
    }

    let version = host.version.get()?;
    let major = version
        .engine
        .split('.')
        .next()
        .and_then(|major| major.parse::<u32>().ok());
    if major.is_none_or(|major| major < FIRST_MAJOR_REQUIRING_ALPN) {
        return Ok(());
    }

    let summary = format!(
        "engine {} cannot join because the manager at {} selects no TLS ALPN protocol",
        version.engine, join.target
    );
    let address = super::manager(join)?.addr.ip().to_string();
    let evidence = Evidence::absent(
        join,
        "an ALPN protocol in the manager's answer; h2 was offered",
    );
    out.report(super::link_to_manager(host, join), summary, evidence)
        .with(Evidence::value(
            version,
            format!("engine {}", version.engine),
        ))
        .remedy(remedy!(
            "join/restart-manager",
            Target::Peer(address),
            target = join.target
        ));
    Ok(())
}
