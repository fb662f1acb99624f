use std::net::IpAddr;
use swarm_facts::Host;
use swarm_facts::container::{Container, Netns};
use swarm_facts::host::{Interface, Route};
use swarm_facts::network::Network;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Subject, Target};

check! {
    /// The container of a running task has lost an interface, an address, a network or a route.
    ///
    /// ## Why it matters
    /// The engine configures the network of a container once, when it starts the container. If a program in the container or on the
    /// node changes it later, the task still counts as running, its name still resolves, and connections to it get no answer.
    ///
    /// ## How to fix it
    /// Replace the task: a new container gets a new network configuration. Then find what changed it: `docker network disconnect`, a
    /// privileged container, or a network manager of the node.
    ///
    /// ## When it is wrong
    /// If the program of the container configures its interfaces itself, as a VPN does.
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
    // A container on the network of the host has the interfaces and routes of the host.
    let on_host = |container: &Container| {
        container
            .attachments
            .iter()
            .any(|attachment| attachment.name == "host")
    };
    for container in containers
        .iter()
        .filter(|container| container.pid != 0 && !on_host(container))
    {
        let (name, service) = (&container.name, &container.service_name);
        let Some(netns) = out.known(container, container.netns.get()) else {
            continue;
        };
        let down = netns
            .interfaces
            .iter()
            .find(|interface| interface.kind == "veth" && !interface.up);
        let (state, shown) = if let Some(interface) = down {
            let on = network_of(interface, container, networks).unwrap_or("its network");
            (
                format!("interface {} on {on} is down", interface.name),
                format!("{} is down", interface.name),
            )
        } else if let Some(interface) = netns
            .interfaces
            .iter()
            .find(|one| one.kind == "veth" && one.no_arp)
        {
            let (name, on) = (
                &interface.name,
                network_of(interface, container, networks).unwrap_or("its network"),
            );
            (
                format!("ARP is turned off for interface {name} on {on}"),
                format!("{name} has the flag NOARP"),
            )
        } else if let Some((addr, on)) = lost_address(container, &netns.interfaces) {
            (
                format!("it has lost its address {addr} on {on}"),
                format!("no interface has {addr}"),
            )
        } else if let Some(bare) = bare_gateway(container, netns) {
            let state = format!("interface {bare} on docker_gwbridge has lost its address");
            (
                state,
                format!("{bare} has no address, and there is no default route"),
            )
        } else if let Some((network, on)) = unrouted(container, netns) {
            (
                format!("it has no route to {network}, the subnet of {on}"),
                format!("no route to {network}"),
            )
        } else if container.attachments.is_empty()
            && netns.interfaces.iter().all(|one| one.name == "lo")
        {
            (
                "it is connected to no network".to_owned(),
                "no interface but lo".to_owned(),
            )
        } else if netns.default_route == Some(false)
            && netns.interfaces.iter().any(|one| leads_out(one, networks))
        {
            (
                "it has no default route to the outside".to_owned(),
                "no default route".to_owned(),
            )
        } else {
            continue;
        };
        let summary = format!(
            "container {name} on {} is cut off because {state}",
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

/// An address that the engine assigned and the container lacks, with its network, where an interface is left without one.
fn lost_address<'a>(
    container: &'a Container,
    interfaces: &[Interface],
) -> Option<(IpAddr, &'a str)> {
    interfaces
        .iter()
        .find(|one| one.kind == "veth" && !one.addresses.iter().any(|own| own.addr.is_ipv4()))?;
    let mut assigned = container
        .attachments
        .iter()
        .filter_map(|attachment| Some((attachment.addr?, attachment.name.as_str())));
    assigned.find(|(addr, _)| !interfaces.iter().any(|one| one.holds(*addr)))
}

/// A subnet on which the container has an address and to which it has no direct route, with its network.
fn unrouted<'a>(container: &'a Container, netns: &Netns) -> Option<(String, &'a str)> {
    let routes = netns.routes.as_ref()?;
    container.attachments.iter().find_map(|attachment| {
        let addr = attachment.addr.filter(IpAddr::is_ipv4)?;
        let interface = netns.interfaces.iter().find(|one| one.holds(addr))?;
        let own = interface.addresses.iter().find(|own| own.addr == addr)?;
        let is_direct = |route: &Route| {
            route.gateway.is_none() && route.interface.as_ref() == Some(&interface.name)
        };
        (!routes.iter().any(is_direct)).then(|| {
            (
                format!("{}/{}", own.network(), own.prefix),
                attachment.name.as_str(),
            )
        })
    })
}

/// The interface to the outside, if it is left without an address. The engine does not list it among the networks.
fn bare_gateway<'a>(container: &Container, netns: &'a Netns) -> Option<&'a str> {
    let veths = || netns.interfaces.iter().filter(|one| one.kind == "veth");
    let is_cut_off =
        netns.default_route == Some(false) && veths().count() > container.attachments.len();
    let bare = veths().find(|one| !one.addresses.iter().any(|own| own.addr.is_ipv4()))?;
    is_cut_off.then_some(&bare.name)
}

/// The network of an interface by its address; one that is down keeps it.
fn network_of<'a>(
    interface: &Interface,
    container: &'a Container,
    networks: &'a [Network],
) -> Option<&'a str> {
    let attached = container
        .attachments
        .iter()
        .find(|attachment| attachment.addr.is_some_and(|addr| interface.holds(addr)));
    let gateway = || {
        networks
            .iter()
            .find(|network| is_on(interface, network))
            .map(|network| network.name.as_str())
    };
    attached.map(|it| it.name.as_str()).or_else(gateway)
}

/// Whether it is the interface on docker_gwbridge, for which the engine adds a default route.
fn leads_out(interface: &Interface, networks: &[Network]) -> bool {
    networks
        .iter()
        .any(|network| network.name == "docker_gwbridge" && is_on(interface, network))
}

fn is_on(interface: &Interface, network: &Network) -> bool {
    interface
        .addresses
        .iter()
        .any(|own| network.subnet_of(own.addr).is_some())
}
