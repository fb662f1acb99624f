use swarm_facts::Host;
use swarm_facts::join::RootCa;
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings, Target};

check! {
    /// The manager does not return the root CA of its swarm.
    ///
    /// ## Why it matters
    /// A join starts by requesting the root CA. If there is no answer, it fails with "failed to retrieve remote root CA
    /// certificate". A locked manager does not answer this request, and neither does a proxy in the manager's place.
    ///
    /// ## How to fix it
    /// Run swarm-doctor on the manager first, or join through another manager.
    ///
    /// ## When it is wrong
    /// This finding can be wrong during an election, which takes seconds.
    ///
    /// Source: swarmkit `ca/certificates.go` (`GetRemoteCA`), `ca/server.go`.
    "join/root-ca-unavailable": Error, "the manager does not return its root CA";
    healthy "the manager returns its root CA";
    needs Join;
    shows JoinTrust;
    it measures;
    for each Host: run
}

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let join = host.join.get()?;
    let RootCa::Unavailable { what } = &super::tls_answer(join)?.root_ca else {
        return Ok(());
    };

    let address = super::manager(join)?.addr.ip().to_string();
    let summary = format!(
        "the manager at {} does not return its root CA: {what}",
        join.target
    );
    out.report(
        super::link_to_manager(host, join),
        summary,
        Evidence::value(join, what),
    )
    .confidence(Confidence::Medium)
    .remedy(remedy!(
        "join/examine-manager",
        Target::Peer(address),
        target = join.target
    ));
    Ok(())
}
