use swarm_facts::host::{Address, Interface};
use swarm_facts::network::Network;
use swarm_facts::swarm::LocalState;
use swarm_facts::{Host, Sourced};
use swarm_model::networks::gateway_bridge::GATEWAY;
use swarm_model::remedies::unmanage::unmanage;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Severity, Step};

check! {
    /// A bridge of the engine has lost its gateway address, or systemd-networkd manages it.
    ///
    /// ## Why it matters
    /// Containers use the address of the bridge as their gateway. systemd-networkd, NetworkManager or cloud-init can remove it when a
    /// configuration file matches the bridge, for example a `.network` file that matches all names. Without the address of
    /// docker_gwbridge, tasks reach nothing outside and published ports do not answer on this node.
    ///
    /// ## How to fix it
    /// Restart the engine, which adds the address again, and exclude the interfaces of Docker: a `.network` file with `[Match]
    /// Name=docker* br-* veth*` and `[Link] Unmanaged=yes`, or `unmanaged-devices=interface-name:docker*;veth*;br-*` in
    /// NetworkManager.
    ///
    /// ## When it is wrong
    /// This finding can be wrong when the network is internal, or its gateway was disabled on purpose.
    ///
    /// Source: systemd.network(5), `Unmanaged=`; moby `libnetwork/drivers/bridge/setup_ipv4_linux.go`.
    "host/bridge-address-missing": Error, "a bridge of the engine has no gateway address";
    healthy "the bridges of the engine have their gateway addresses";
    needs Networks, Interfaces, Info;
    shows Bridge;
    it infers;
    for each Host: run
}

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let networks = host.networks.get()?;
    let interfaces = host.interfaces.get()?;
    if host.info.get()?.swarm.state != LocalState::Active {
        return Ok(());
    }

    // Only this bridge matters to the swarm; others may have no gateway on purpose.
    let Some(network) = networks.iter().find(|network| network.name == GATEWAY) else {
        return Ok(());
    };
    let Some(bridge) = interfaces
        .iter()
        .find(|interface| interface.name == GATEWAY && interface.up)
    else {
        return Ok(());
    };
    let subnets: Vec<Address> = network.cidrs().collect();
    let has_address = bridge
        .addresses
        .iter()
        .any(|address| subnets.iter().any(|subnet| subnet.covers(address.addr)));

    // Without a subnet, it is unknown which address the bridge should have.
    if !has_address && !subnets.is_empty() {
        report_missing_address(host, network, bridge, interfaces, out);
    } else if let Some(file) = &bridge.network_file {
        let summary = headline!(
            "systemd-networkd on {} manages {GATEWAY} ({file}), so a reload can remove the bridge's address or disable forwarding",
            host.name
        );
        let shown = format!("{GATEWAY}: NETWORK_FILE={file}");
        out.report(host, summary, Evidence::value(interfaces, shown))
            .severity(Severity::Warning)
            .remedy(
                remedy!("host/unmanage-bridge", host, gateway = GATEWAY)
                    .then([unmanage(&host.name, bridge)]),
            );
    }
    Ok(())
}

fn report_missing_address(
    host: &Host,
    network: &Network,
    bridge: &Interface,
    interfaces: &Sourced<Vec<Interface>>,
    out: &mut Findings<'_>,
) {
    let summary = headline!(
        "outgoing task traffic and published ports fail because {GATEWAY} on {} has no address in {}",
        host.name,
        network.subnets.join(", ")
    );
    let finding = out.report(
        host,
        summary,
        Evidence::absent(
            interfaces,
            format!("no address of {} on {GATEWAY}", network.subnets.join(", ")),
        ),
    );
    for foreign in bridge
        .addresses
        .iter()
        .filter(|address| address.addr.is_ipv4())
    {
        let shown = format!("{GATEWAY} has {}/{}", foreign.addr, foreign.prefix);
        finding.with(Evidence::value(interfaces, shown));
    }

    let mut steps = vec![Step::restart_engine(host.name.clone())];
    if let Some(file) = &bridge.network_file {
        finding.with(Evidence::value(
            interfaces,
            format!("systemd-networkd manages {GATEWAY} by {file}"),
        ));
        steps.insert(0, unmanage(&host.name, bridge));
    }
    finding.remedy(remedy!("host/restore-bridge-address", host, gateway = GATEWAY).then(steps));
}
