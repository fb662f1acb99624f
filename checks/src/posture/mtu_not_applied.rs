use swarm_facts::Host;
use swarm_facts::swarm::LocalState;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings};

check! {
    /// daemon.json of a swarm node sets `mtu`.
    ///
    /// ## Why it matters
    /// The key applies to the network `bridge` only. Overlay networks keep an MTU of 1450, and docker_gwbridge keeps 1500.
    /// So large packets are still lost on a path with a smaller MTU.
    ///
    /// ## How to fix it
    /// Create each overlay, the ingress network and docker_gwbridge with `--opt com.docker.network.driver.mtu=SIZE`.
    ///
    /// ## When it is wrong
    /// You can ignore this finding if the overlays were created with the option.
    ///
    /// Source: moby `daemon/daemon_unix.go`, `initBridgeDriver`; Docker docs "Overlay network driver".
    "posture/mtu-not-applied": Info, "the MTU in daemon.json does not apply to overlays";
    healthy "no MTU in daemon.json is meant for overlays";
    needs DaemonJson, Info;
    for each Host: run
}

/// Only an MTU below this one shows that the path is narrower than Docker's networks assume.
const DEFAULT_MTU: u64 = 1500;

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    if host.info.get()?.swarm.state != LocalState::Active {
        return Ok(());
    }
    let file = host.daemon_json.get()?;
    let mtu = file
        .value
        .as_ref()
        .and_then(|file| file.key("mtu")?.as_u64());
    if let Some(mtu) = mtu.filter(|mtu| *mtu < DEFAULT_MTU) {
        let summary = headline!(
            "\"mtu\": {mtu} on {} does not apply to overlay networks",
            host.name
        );
        out.report(
            host,
            summary,
            Evidence::value(file, format!("\"mtu\": {mtu}")),
        )
        .remedy(remedy!("posture/set-mtu-overlay", host, mtu));
    }
    Ok(())
}
