use swarm_facts::Host;
use swarm_facts::swarm::LocalState;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings};

check! {
    /// `network-diagnostic-port` is set in daemon.json.
    ///
    /// ## Why it matters
    /// The diagnostic server accepts HTTP requests without authentication. These can change the network database by
    /// joining, leaving or editing entries.
    ///
    /// ## How to fix it
    /// Remove the key, and reload the engine.
    ///
    /// ## When it is wrong
    /// You can ignore this finding while you use the port to debug a problem.
    ///
    /// Source: moby `libnetwork/diagnostic/server.go`; moby docs "Troubleshooting swarm networks".
    "posture/diagnostic-port": Warning, "the diagnostic server of gossip is on";
    healthy "the diagnostic server of gossip is off";
    needs DaemonJson, Info;
    for each Host: run
}

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    if host.info.get()?.swarm.state != LocalState::Active {
        return Ok(());
    }
    let file = host.daemon_json.get()?;
    let key = file
        .value
        .as_ref()
        .and_then(|file| file.key("network-diagnostic-port"));
    let port = key.and_then(|port| port.as_u64()).unwrap_or(0);
    if port != 0 {
        let summary = headline!(
            "the gossip diagnostic server on {} listens on port {port}",
            host.name
        );
        let shown = format!("\"network-diagnostic-port\": {port}");
        out.report(host, summary, Evidence::value(file, shown))
            .remedy(remedy!("posture/close-diagnostic-port", host));
    }
    Ok(())
}
