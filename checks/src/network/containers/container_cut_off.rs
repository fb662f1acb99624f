use std::net::IpAddr;
use swarm_facts::Host;
use swarm_facts::container::{Container, Netns};
use swarm_facts::host::{Interface, Route};
use swarm_facts::network::Network;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Headline, Subject, Target};

check! {
    /// The container of a running task has lost an interface, an address, a network or a route.
    ///
    /// ## Why it matters
    /// The engine configures the network of a container once, when it starts the container. If a program in the container or on the
    /// node changes it later, the task still counts as running, its name still resolves, and connections to it get no answer.
    ///
    /// ## How to fix it
    /// Replace the task, so that a new container gets a fresh network configuration. Then find out what changed the old
    /// one. Look for `docker network disconnect`, a privileged container, or a network manager on the node.
    ///
    /// ## When it is wrong
    /// This finding can be wrong if the program of the container configures its interfaces itself, as a VPN does.
    ///
    /// Source: moby `libnetwork/osl/interface_linux.go`, `libnetwork/sandbox.go`.
    "network/container-cut-off": Error, "a container of a task is cut off from a network";
    healthy "the containers of the tasks have their interfaces and routes";
    needs Containers, TaskNetns, Networks;
    explains Overlay, Reach;
    it infers;
    for each Host: run
}

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let containers = host.containers.get()?;
    let networks = host.networks.get()?;

    for container in containers.iter() {
        // A stopped container (pid 0), or one on the host network, has no interfaces or routes of its own.
        if container.pid == 0 || uses_host_network(container) {
            continue;
        }
        let Some(netns) = out.known(container, container.netns.get()) else {
            continue;
        };
        let Some(Damage { cause, shown }) = find_damage(container, netns, networks) else {
            continue;
        };

        let name = &container.name;
        let service = &container.service_name;
        let summary = headline!(
            "container {} on {} is cut off because {cause}",
            Headline::with_ids(name),
            host.name
        );
        out.report(
            Subject::Service(service.clone()),
            summary,
            Evidence::value(netns, shown),
        )
        .on_nodes([host.name.clone()])
        .remedy(remedy!(
            "network/reconnect-tasks",
            Target::AnyManager,
            service
        ));
    }
    Ok(())
}

fn uses_host_network(container: &Container) -> bool {
    container
        .attachments
        .iter()
        .any(|attachment| attachment.name == "host")
}

struct Damage {
    /// Completes the sentence "the container is cut off because ...".
    cause: String,
    /// The text of the evidence.
    shown: String,
}

/// Finds the first fault, looking at interfaces, then addresses, then routes.
fn find_damage(container: &Container, netns: &Netns, networks: &[Network]) -> Option<Damage> {
    if let Some(interface) = veths(netns).find(|veth| !veth.up) {
        let network = network_of(interface, container, networks).unwrap_or("its network");
        return Some(Damage {
            cause: format!("interface {} on {network} is down", interface.name),
            shown: format!("{} is down", interface.name),
        });
    }
    if let Some(interface) = veths(netns).find(|veth| veth.no_arp) {
        let name = &interface.name;
        let network = network_of(interface, container, networks).unwrap_or("its network");
        return Some(Damage {
            cause: format!("ARP is turned off for interface {name} on {network}"),
            shown: format!("{name} has the flag NOARP"),
        });
    }

    if let Some((addr, network)) = find_lost_address(container, netns) {
        return Some(Damage {
            cause: format!("it has lost its address {addr} on {network}"),
            shown: format!("no interface has {addr}"),
        });
    }
    if let Some(name) = find_gateway_without_address(container, netns) {
        return Some(Damage {
            cause: format!("interface {name} on docker_gwbridge has lost its address"),
            shown: format!("{name} has no address, and there is no default route"),
        });
    }
    if let Some((subnet, network)) = find_unrouted_subnet(container, netns) {
        return Some(Damage {
            cause: format!("it has no route to {subnet}, the subnet of {network}"),
            shown: format!("no route to {subnet}"),
        });
    }

    let has_only_loopback = netns
        .interfaces
        .iter()
        .all(|interface| interface.name == "lo");
    if container.attachments.is_empty() && has_only_loopback {
        return Some(Damage {
            cause: "it is connected to no network".to_owned(),
            shown: "no interface but lo".to_owned(),
        });
    }
    // A container that is only on internal networks is not on docker_gwbridge, and rightly has no default route.
    if lacks_default_route(netns)
        && netns
            .interfaces
            .iter()
            .any(|interface| is_on_gateway_bridge(interface, networks))
    {
        return Some(Damage {
            cause: "it has no default route to the outside".to_owned(),
            shown: "no default route".to_owned(),
        });
    }
    None
}

/// Older bundles do not record the default route, which then does not count as missing.
fn lacks_default_route(netns: &Netns) -> bool {
    netns.default_route == Some(false)
}

fn veths(netns: &Netns) -> impl Iterator<Item = &Interface> {
    netns
        .interfaces
        .iter()
        .filter(|interface| interface.kind == "veth")
}

fn has_ipv4(interface: &Interface) -> bool {
    interface
        .addresses
        .iter()
        .any(|address| address.addr.is_ipv4())
}

/// Finds an address that the engine assigned but no interface has, and the name of its network.
fn find_lost_address<'a>(container: &'a Container, netns: &Netns) -> Option<(IpAddr, &'a str)> {
    // If every veth still has some IPv4 address, a missing address was replaced and does not count as lost.
    if veths(netns).all(has_ipv4) {
        return None;
    }

    let interfaces = &netns.interfaces;
    let mut assigned = container
        .attachments
        .iter()
        .filter_map(|attachment| Some((attachment.addr?, attachment.name.as_str())));
    assigned.find(|(addr, _)| !interfaces.iter().any(|interface| interface.holds(*addr)))
}

/// Finds a subnet in which the container has an address but no direct route, and the name of its network.
fn find_unrouted_subnet<'a>(container: &'a Container, netns: &Netns) -> Option<(String, &'a str)> {
    let routes = netns.routes.as_ref()?;
    container.attachments.iter().find_map(|attachment| {
        let addr = attachment.addr.filter(IpAddr::is_ipv4)?;
        let interface = netns
            .interfaces
            .iter()
            .find(|interface| interface.holds(addr))?;
        let address = interface
            .addresses
            .iter()
            .find(|address| address.addr == addr)?;
        let is_direct = |route: &Route| {
            route.gateway.is_none() && route.interface.as_ref() == Some(&interface.name)
        };
        (!routes.iter().any(is_direct)).then(|| {
            (
                format!("{}/{}", address.network(), address.prefix),
                attachment.name.as_str(),
            )
        })
    })
}

/// Names the interface on docker_gwbridge if it has lost its address, and with it the default route. The engine does not
/// list docker_gwbridge among a container's networks, so its interface shows only as an extra veth.
fn find_gateway_without_address<'a>(container: &Container, netns: &'a Netns) -> Option<&'a str> {
    let has_extra_veth = veths(netns).count() > container.attachments.len();
    let is_cut_off = has_extra_veth && lacks_default_route(netns);
    let without_address = veths(netns).find(|veth| !has_ipv4(veth))?;
    is_cut_off.then_some(&without_address.name)
}

/// Identifies the network by the interface's address, which it keeps even while it is down.
fn network_of<'a>(
    interface: &Interface,
    container: &'a Container,
    networks: &'a [Network],
) -> Option<&'a str> {
    let attached = container
        .attachments
        .iter()
        .find(|attachment| attachment.addr.is_some_and(|addr| interface.holds(addr)));
    let by_subnet = || {
        networks
            .iter()
            .find(|network| is_on_network(interface, network))
            .map(|network| network.name.as_str())
    };
    attached
        .map(|attachment| attachment.name.as_str())
        .or_else(by_subnet)
}

/// The engine adds a default route for the interface on docker_gwbridge.
fn is_on_gateway_bridge(interface: &Interface, networks: &[Network]) -> bool {
    networks
        .iter()
        .any(|network| network.name == "docker_gwbridge" && is_on_network(interface, network))
}

fn is_on_network(interface: &Interface, network: &Network) -> bool {
    interface
        .addresses
        .iter()
        .any(|address| network.subnet_of(address.addr).is_some())
}
