use std::net::SocketAddr;
use swarm_facts::Host;
use swarm_model::remedies::rejoin::join_target;
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings};

check! {
    /// A manager listens on another address or port than the one that it advertises.
    ///
    /// ## Why it matters
    /// A manager accepts connections on `--listen-addr`, and the other nodes connect to `--advertise-addr`. With
    /// `--listen-addr 127.0.0.1` the manager itself works, and every join through it fails with "connection refused".
    ///
    /// ## How to fix it
    /// If this is the only manager, force a new cluster with `--listen-addr 0.0.0.0:2377`, which keeps the services. If
    /// there are other managers, demote this one, leave the swarm, and join again.
    ///
    /// ## When it is wrong
    /// This finding can be wrong when a proxy on this host forwards the advertised port to the other one.
    ///
    /// Source: moby `daemon/cluster/listen_addr.go`; Docker docs "swarm init, --listen-addr".
    "swarm/listen-addr-mismatch": Error, "a manager does not listen on its advertised address";
    healthy "the manager listens on its advertised address";
    needs Info, SwarmState, Interfaces, Nodes;
    explains ManagerPort;
    it infers;
    for each Host: run
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let state = host.swarm_state.get()?;
    let Some(saved) = &state.value else {
        return Ok(());
    };
    let (Ok(listen), Ok(advertised)) = (
        saved.listen_addr.parse::<SocketAddr>(),
        saved.advertise_addr.parse::<SocketAddr>(),
    ) else {
        return Ok(());
    };

    let listens_on_advertised_ip = listen.ip().is_unspecified() || listen.ip() == advertised.ip();
    if listens_on_advertised_ip && listen.port() == advertised.port() {
        return Ok(());
    }
    // `swarm/local-advertise-addr` reports a node that advertises a loopback address.
    if advertised.ip().is_loopback() {
        return Ok(());
    }

    let info = host.info.get()?;
    let interfaces = host.interfaces.get()?;
    // A worker does not listen on the manager port.
    if !info.swarm.control_available {
        return Ok(());
    }
    // Behind NAT the two addresses always differ, so a mismatch counts only if an interface has the advertised one.
    let is_local = interfaces
        .iter()
        .any(|interface| interface.holds(advertised.ip()));
    if !is_local {
        return Ok(());
    }

    let summary = format!("this manager advertises {advertised} but listens only on {listen}");
    let finding = out.report(
        host,
        summary,
        Evidence::value(
            state,
            format!("ListenAddr: {listen}, AdvertiseAddr: {advertised}"),
        ),
    );
    // A proxy on this host may forward the advertised port. Only a listener on loopback is reported with high confidence.
    if !listen.ip().is_loopback() {
        finding.confidence(Confidence::Medium);
    }

    let is_only_manager = info.swarm.managers.len() <= 1;
    let through = join_target(&host.name, ctx)
        .map_or_else(|| "MANAGER:2377".to_owned(), |addr| addr.to_string());
    let ip = advertised.ip();
    let port = advertised.port();
    finding.remedy(if is_only_manager {
        remedy!(
            "swarm/listen-after-new-cluster",
            host,
            shell_backup = swarm_model::remedies::BACKUP,
            ip,
            port
        )
    } else {
        remedy!(
            "swarm/listen-after-rejoin",
            host,
            ip,
            shell_through = through
        )
    });
    Ok(())
}
