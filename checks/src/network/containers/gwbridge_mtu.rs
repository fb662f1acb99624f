use swarm_facts::Host;
use swarm_facts::firewall::{Expr, Ruleset};
use swarm_facts::host::Route;
use swarm_model::networks::gateway_bridge::{GATEWAY, working_gateway_bridge};
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings, Severity};

check! {
    /// Tasks use a larger MTU than docker_gwbridge, or than the interface of the default route.
    ///
    /// ## Why it matters
    /// Tasks reach the outside through docker_gwbridge, with MTU 1500 by default, and servers answer with packets of that size.
    /// If they do not fit, the server has to receive an ICMP error, and many networks drop it. Then connections open, and TLS
    /// handshakes and downloads hang. This is common on OpenStack and behind a VPN. `mtu` in daemon.json does not apply here.
    ///
    /// ## How to fix it
    /// Give the bridge the MTU of its ports. If the default route has the smaller MTU, clamp the TCP MSS, or leave the swarm and
    /// create docker_gwbridge with `--opt com.docker.network.driver.mtu=SIZE`.
    ///
    /// ## When it is wrong
    /// This finding can be wrong if path MTU discovery works, or a router or a native nftables rule clamps the MSS. No
    /// packet is sent to the outside, so a smaller MTU of the default route has the severity info. Any iptables rule with
    /// the target TCPMSS counts as a remedy.
    ///
    /// Source: moby#41406, moby#22028, moby#20178.
    "network/gwbridge-mtu": Warning, "the MTU of tasks is too large for their path to the outside";
    healthy "the MTU of tasks fits docker_gwbridge and the default route";
    needs Interfaces, Routes, Firewall;
    for each Host: run
}

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let Some((bridge, _)) = working_gateway_bridge(host)? else {
        return Ok(());
    };
    let interfaces = host.interfaces.get()?;

    // The engine sets the MTU of the network on the veth pairs; before 25.0 it does not set that of the bridge.
    let task_veths = interfaces
        .iter()
        .filter(|interface| interface.running && interface.master == Some(bridge.index));
    let Some(task_veth) = task_veths.min_by_key(|interface| interface.mtu) else {
        return Ok(());
    };

    // Outgoing packets pass the bridge and then the interface of the default route, so the smaller MTU of the two counts.
    let uplink_name = default_route(host.routes.get()?).and_then(|route| route.interface.as_ref());
    let limiting_uplink = interfaces
        .iter()
        .find(|interface| Some(&interface.name) == uplink_name && interface.mtu <= bridge.mtu);
    let bottleneck = limiting_uplink.unwrap_or(bridge);
    if bottleneck.mtu >= task_veth.mtu {
        return Ok(());
    }
    // With a clamped MSS, servers send packets that fit in spite of the smaller MTU.
    if clamps_mss(&host.firewall.get()?.value) {
        return Ok(());
    }

    let summary = headline!(
        "TLS handshakes and large transfers may hang because {} on {} has MTU {}, but tasks use {} for outgoing traffic",
        bottleneck.name,
        host.name,
        bottleneck.mtu,
        task_veth.mtu
    );
    let sizes = format!(
        "{}: mtu {}; {}: mtu {} master {GATEWAY}",
        bottleneck.name, bottleneck.mtu, task_veth.name, task_veth.mtu
    );
    let finding = out.report(host, summary, Evidence::value(interfaces, sizes));
    if limiting_uplink.is_some() {
        // Path MTU discovery may cope with this, and no packet was sent to test it.
        finding
            .severity(Severity::Info)
            .confidence(Confidence::Medium)
            .remedy(remedy!("network/clamp-tcp-mss", host));
    } else {
        finding.remedy(remedy!(
            "network/set-bridge-mtu",
            host,
            gateway = GATEWAY,
            mtu = task_veth.mtu
        ));
    }
    Ok(())
}

/// The preferred IPv4 default route. VPN clients override the /0 route with `0.0.0.0/1` and `128.0.0.0/1`, so these count too.
fn default_route(routes: &[Route]) -> Option<&Route> {
    routes
        .iter()
        .filter(|route| route.prefix <= 1 && route.network.is_ipv4())
        .max_by_key(|route| (route.prefix, std::cmp::Reverse(route.metric)))
}

fn clamps_mss(firewall: &Ruleset) -> bool {
    let rules = firewall
        .tables
        .iter()
        .flat_map(|table| &table.chains)
        .flat_map(|chain| &chain.rules);
    rules
        .flat_map(|rule| &rule.exprs)
        .any(|expr| matches!(expr, Expr::Aside { name } if name == "tcpmss"))
}
