use swarm_facts::Host;
use swarm_facts::host::Interface;
use swarm_model::links::overlay_echo::{
    NodeEchoes, OverlayEcho, echoes_by_node, underlay_interface,
};
use swarm_model::phrase::joined;
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings};

check! {
    /// ICMP passes over the overlays of this node and TCP does not: the network interface computes wrong TCP checksums.
    ///
    /// ## Why it matters
    /// The kernel leaves the checksum of a TCP segment to the network interface (TX checksum offload). Some drivers
    /// compute it wrongly for a segment inside a VXLAN packet, and the other node drops it. `ping` between containers
    /// works, and every TCP connection to a task on another node hangs. Known drivers: vmxnet3 of VMware, and some
    /// versions of virtio_net, mlx5_core and hv_netvsc.
    ///
    /// ## How to fix it
    /// Switch TX checksum offload off with `ethtool -K`, and make the change permanent in the network configuration.
    /// Newer VMware hypervisors and drivers do not need it.
    ///
    /// ## When it is wrong
    /// This finding can be wrong if a firewall or a middlebox inspects VXLAN packets and drops TCP inside them.
    ///
    /// Source: moby#41775; coreos/fedora-coreos-tracker#1372; `ethtool(8)`.
    "network/tx-checksum-offload": Error, "wrong TX checksums of the network interface break TCP over the overlays";
    healthy "TCP passes over the overlays";
    needs Overlays, Interfaces, SwarmState, Info, Nodes;
    shows Payload;
    it measures;
    for each Host: run
}

/// Drivers with a known bug.
const KNOWN_DRIVERS: [&str; 1] = ["vmxnet3"];
/// The feature of the drivers that compute checksums of any protocol.
const GENERIC_OFFLOAD: &str = "tx-checksum-ip-generic";

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let overlays = host.overlays.get()?;
    let nodes = echoes_by_node(overlays);
    let tcp_probe_count = nodes.iter().flat_map(echoes_with_tcp_probe).count();
    if !nodes.is_empty() && tcp_probe_count == 0 {
        return Err(overlays.not_asked(
            "no TCP probe was sent over the overlays, and ICMP does not show wrong TCP checksums",
        ));
    }

    let probed: Vec<&NodeEchoes<'_>> = nodes.iter().filter(|node| has_clear_result(node)).collect();
    let echoes: Vec<&OverlayEcho<'_>> = probed
        .iter()
        .copied()
        .flat_map(echoes_with_tcp_probe)
        .collect();
    // A faulty interface breaks the path to every node. If only some paths fail, the cause is elsewhere.
    if echoes.is_empty() || !echoes.iter().all(|echo| echo.peer.drops_tcp_only()) {
        return Ok(());
    }

    let peer_names = joined(probed.iter().map(|node| ctx.name_of(node.node)));
    let evidence = echoes
        .iter()
        .map(|echo| Evidence::value(overlays, echo.describe()))
        .collect();
    report(host, &peer_names, evidence, out)
}

fn report(
    host: &Host,
    peer_names: &str,
    evidence: Vec<Evidence>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let interface = underlay_interface(host)?;
    let interfaces = host.interfaces.get()?;
    let device = interface.map_or("the interface", |interface| interface.name.as_str());
    let driver = interface
        .map(|interface| interface.driver.as_str())
        .filter(|driver| !driver.is_empty());
    let has_known_bug = driver.is_some_and(|driver| KNOWN_DRIVERS.contains(&driver));

    let driver_note = driver
        .map(|driver| format!(" (driver {driver})"))
        .unwrap_or_default();
    let reason = if has_known_bug {
        format!(": {device}{driver_note} computes wrong TCP checksums inside VXLAN packets")
    } else {
        String::new()
    };
    let summary = headline!(
        "overlay TCP from {} does not reach {peer_names}, but ICMP does{reason}",
        host.name
    );
    let Some(finding) = out.report_all(host, summary, evidence) else {
        return Ok(());
    };

    let offloads = interface.map(checksum_offloads).unwrap_or_default();
    if interface.is_some() {
        let driver = driver.unwrap_or("unknown");
        let offload_state = if offloads.is_empty() {
            "unknown".to_owned()
        } else {
            format!("{} on", offloads.join(", "))
        };
        finding.with(Evidence::value(
            interfaces,
            format!("{device}: driver {driver}, TX checksum offload {offload_state}"),
        ));
    }
    if has_known_bug {
        finding.confidence(Confidence::High);
    } else {
        let guess = format!("TX checksum offload of {device}{driver_note} is the first suspect");
        finding.confidence(Confidence::Medium).suspect(guess);
    }

    // The generic feature is assumed if the features are unknown. If the driver uses only other checksum features, `tx`
    // makes ethtool switch off all of them.
    let feature = if offloads.is_empty() || offloads.contains(&GENERIC_OFFLOAD) {
        GENERIC_OFFLOAD
    } else {
        "tx"
    };
    finding.remedy(remedy!(
        "network/disable-checksum-offload",
        host,
        device,
        shell_feature = feature
    ));
    Ok(())
}

/// The TX checksum features that are switched on.
fn checksum_offloads(interface: &Interface) -> Vec<&str> {
    interface
        .offloads
        .iter()
        .map(String::as_str)
        .filter(|name| name.starts_with("tx-checksum"))
        .collect()
}

fn echoes_with_tcp_probe<'n, 'a>(
    node: &'n NodeEchoes<'a>,
) -> impl Iterator<Item = &'n OverlayEcho<'a>> {
    node.echoes.iter().filter(|echo| echo.peer.tcp.is_some())
}

/// Whether TCP was probed and no echo was lost. Packet loss would explain a lost SYN as well.
fn has_clear_result(node: &NodeEchoes<'_>) -> bool {
    let is_lossless =
        |echo: &OverlayEcho<'_>| echo.peer.burst.is_some_and(|burst| burst.lost() == 0);
    echoes_with_tcp_probe(node).next().is_some() && echoes_with_tcp_probe(node).all(is_lossless)
}
