use std::net::{IpAddr, SocketAddr};
use swarm_facts::Host;
use swarm_facts::swarm::LocalState;
use swarm_model::links::local_addresses::uplink_without_address;
use swarm_model::remedies::restore_address::restore_address;
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings};

check! {
    /// The node's data path address (`--data-path-addr`) is on no interface.
    ///
    /// ## Why it matters
    /// The other nodes send VXLAN packets to this address. Without an interface that has it, no overlay packet reaches the
    /// node, while `docker node ls` shows it as Ready.
    ///
    /// ## How to fix it
    /// Add the address to its interface again. To use another address, leave and join again with `--data-path-addr`.
    ///
    /// ## When it is wrong
    /// This finding can be wrong when a 1:1 NAT forwards the address to this host.
    ///
    /// Source: moby `daemon/cluster/listen_addr.go` (`resolveDataPathAddr` saves the address and does not check it again).
    "swarm/data-path-addr-missing": Error, "the data path address is on no interface";
    healthy "the data path address is on an interface of the node";
    needs SwarmState, Info, Interfaces;
    explains DataPort;
    it infers;
    for each Host: run
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let state = host.swarm_state.get()?;
    let Some(saved) = &state.value else {
        return Ok(());
    };
    // The field is empty if the node joined without `--data-path-addr`.
    let Ok(addr) = saved.data_path_addr.parse::<IpAddr>() else {
        return Ok(());
    };

    let info = host.info.get()?;
    let advertised = saved
        .advertise_addr
        .parse::<SocketAddr>()
        .map(|addr| addr.ip())
        .ok();
    if info.swarm.state != LocalState::Active {
        return Ok(());
    }
    // If the data path address is also the advertised one, `swarm/stale-advertise-addr` reports it.
    if advertised == Some(addr) {
        return Ok(());
    }
    // `0.0.0.0` names no particular address, so no interface has to have it.
    if addr.is_unspecified() {
        return Ok(());
    }
    let interfaces = host.interfaces.get()?;
    if interfaces.iter().any(|interface| interface.holds(addr)) {
        return Ok(());
    }

    // Guess which interface has lost the address, so that the remedy can add it there.
    let on_same_network = interfaces.iter().find(|interface| {
        interface
            .addresses
            .iter()
            .any(|address| address.covers(addr))
    });
    let device = on_same_network
        .or_else(|| uplink_without_address(interfaces))
        .map(|interface| interface.name.as_str());
    let summary = format!(
        "overlay traffic cannot reach this node because no interface has its data path address {addr}"
    );
    let mut own_addresses = Vec::new();
    for interface in interfaces.iter().filter(|interface| interface.name != "lo") {
        for address in &interface.addresses {
            own_addresses.push(format!(
                "{} {}/{}",
                interface.name, address.addr, address.prefix
            ));
        }
    }

    let finding = out
        .report(
            host,
            summary,
            Evidence::value(state, format!("DataPathAddr: {addr}")),
        )
        .with(Evidence::value(interfaces, own_addresses.join(", ")));
    // If no interface fits the address, it may belong to a 1:1 NAT instead.
    if device.is_none() {
        finding.confidence(Confidence::Medium);
    }
    finding.remedy(restore_address(host, addr, device, ctx));
    Ok(())
}
