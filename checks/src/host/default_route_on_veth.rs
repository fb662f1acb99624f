use swarm_facts::Host;
use swarm_facts::host::Route;
use swarm_model::remedies::unmanage::unmanage;
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings};

check! {
    /// The default route of the node leads into the veth interface of a container.
    ///
    /// ## Why it matters
    /// ConnMan and dhcpcd mistake each new veth interface for a NIC. They get no DHCP answer there, and add an address in
    /// 169.254.0.0/16 and a default route. About a minute after a task starts, the node loses registries, DNS servers and
    /// nodes in other subnets.
    ///
    /// ## How to fix it
    /// Delete the route, and exclude Docker's interfaces from the network manager.
    ///
    /// ## When it is wrong
    /// This finding can be wrong if another default route has the same metric and comes first; `ip route` shows the order.
    ///
    /// Source: connman.conf(5), `NetworkInterfaceBlacklist`; dhcpcd.conf(5), `denyinterfaces`.
    "host/default-route-on-veth": Error, "the default route leads into a container";
    healthy "the default route leads into no container";
    needs Routes, Interfaces;
    explains Egress;
    it infers;
    for each Host: run
}

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let routes = host.routes.get()?;
    let interfaces = host.interfaces.get()?;
    let preferred = preferred_default_routes(routes);

    // A container's veth has a bridge as its master. If the node is itself a system container, its uplink is a veth without one.
    let mut ports = interfaces
        .iter()
        .filter(|interface| interface.kind == "veth" && interface.master.is_some());
    let is_used = |name: &str| {
        preferred
            .iter()
            .any(|route| route.interface.as_deref() == Some(name))
    };
    let Some(veth) = ports.find(|port| is_used(&port.name)) else {
        return Ok(());
    };

    let summary = headline!(
        "{} cannot reach other subnets because its default route points to {}, a container's interface",
        host.name,
        veth.name
    );
    out.report(
        host,
        summary,
        Evidence::value(routes, format!("default dev {}", veth.name)),
    )
    // Among several routes with the same metric, another one may come first.
    .confidence(if preferred.len() == 1 {
        Confidence::High
    } else {
        Confidence::Medium
    })
    .remedy(
        remedy!("host/delete-default-route", host, veth = veth.name)
            .then([unmanage(&host.name, veth)]),
    );
    Ok(())
}

/// The IPv4 default routes with the lowest metric.
fn preferred_default_routes(routes: &[Route]) -> Vec<&Route> {
    let defaults = routes
        .iter()
        .filter(|route| route.prefix == 0 && route.network.is_ipv4());
    let lowest = defaults.clone().map(|route| route.metric).min();
    defaults
        .filter(|route| Some(route.metric) == lowest)
        .collect()
}
