use std::net::IpAddr;
use swarm_catalogue::engine_version::EngineVersion;
use swarm_facts::host::{Address, Interface, Route};
use swarm_facts::network::Network;
use swarm_facts::{Host, Sourced};
use swarm_model::links::reachability::probes_by_peer;
use swarm_model::networks::free_subnet::free_subnet;
use swarm_model::remedies::remove_network::{about_services, create_again_in_use, save_and_remove};
use swarm_model::{
    Change, CheckContext, CheckResult, Confidence, Evidence, Findings, Remedy, Severity, Step,
};

check! {
    /// The subnet of a Docker network overlaps a network of this host.
    ///
    /// ## Why it matters
    /// A container on an overlay treats every address in the overlay's subnet as a direct neighbour. It cannot reach hosts,
    /// databases or name servers that have such addresses. The kernel reports no conflict, because each overlay has its own
    /// network namespace. A bridge with an overlapping subnet hides those addresses from the whole host.
    ///
    /// ## How to fix it
    /// Re-create the network with a free subnet. This includes the ingress network; its default is 10.0.0.0/24. For a new
    /// swarm use `--default-addr-pool`; `default-address-pools` in daemon.json applies to bridge networks only.
    ///
    /// ## When it is wrong
    /// You can ignore this finding if no container on the network ever has to reach those addresses.
    ///
    /// Source: moby#27399, moby#31281; Docker docs "Manage swarm service networks".
    "network/subnet-overlap": Error, "the subnet of a Docker network overlaps another network";
    healthy "the subnets of the Docker networks overlap no other network";
    needs Networks, Interfaces, Routes, ResolvConf, Info, Nodes, Services, Version, EngineLog, Probes;
    explains LocalSubnet, Session, Egress;
    it infers;
    for each Host: run
}

/// A route or network that is wider than the subnet by more than this many bits is ignored: 10.0.0.0/8 may lead to a whole company.
const WIDER_BITS: u8 = 8;
/// Networks with these drivers share the subnet of the host's LAN on purpose, and add no route to the host. The engine lists a
/// config-only network, which holds the subnet for such a network of the swarm, with the driver `null`.
const LAN_DRIVERS: [&str; 3] = ["macvlan", "ipvlan", "null"];
/// How many overlaps a summary names. The evidence lists all of them.
const MAX_IN_SUMMARY: usize = 2;
/// The prefix length of a subnet that a remedy proposes.
const NEW_SUBNET_PREFIX: u8 = 24;

/// Something on the network of this host that lies in the subnet.
struct Overlap {
    description: String,
    /// Whether an address is surely in use.
    in_use: bool,
}

/// Compares each Docker subnet with the host's interfaces and routes, the other nodes, the name servers and docker_gwbridge.
fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let networks = host.networks.get()?;
    let interfaces = host.interfaces.get()?;
    let routes = host.routes.get()?;
    let resolv_conf = host.resolv_conf.get()?;
    let info = host.info.get()?;

    let host_interfaces: Vec<_> = interfaces
        .iter()
        .filter(|interface| !is_docker_bridge(interface, networks))
        .collect();
    let mut node_addrs = node_addresses(
        info.swarm.managers.iter().map(|manager| manager.addr.ip()),
        ctx,
    );
    // Since 28.0, the engine queries the name servers from the host, where no overlay hides them.
    let resolves_inside_containers =
        EngineVersion::of_host(host).is_none_or(|version| version < EngineVersion(28, 0, 0));
    let servers = resolv_conf
        .servers
        .iter()
        .filter_map(|server| server.parse().ok());
    let mut servers: Vec<_> = servers
        .map(|addr: IpAddr| (addr, format!("name server {addr}")))
        .collect();
    // Addresses of this host are judged by their interface.
    for list in [&mut node_addrs, &mut servers] {
        list.retain(|(addr, _)| !interfaces.iter().any(|interface| interface.holds(*addr)));
    }

    for network in networks.iter() {
        if LAN_DRIVERS.contains(&network.driver.as_str()) {
            continue;
        }

        for subnet in network.cidrs() {
            let mut overlaps = find_overlapping_links(&host_interfaces, routes, &subnet);
            overlaps.extend(find_covered_addresses(&node_addrs, &subnet));
            if resolves_inside_containers || network.driver != "overlay" {
                overlaps.extend(find_covered_addresses(&servers, &subnet));
            }
            overlaps.extend(overlap_with_gateway_bridge(networks, network, &subnet));

            if !overlaps.is_empty() {
                report(host, ctx, networks, network, &overlaps, out);
            }
        }
    }
    Ok(())
}

/// The addresses of all known nodes, each with its description.
fn node_addresses(
    managers: impl Iterator<Item = IpAddr>,
    ctx: &CheckContext<'_>,
) -> Vec<(IpAddr, String)> {
    let mut node_addrs: Vec<(IpAddr, String)> = Vec::new();
    for node in ctx.snapshot.nodes.items() {
        node_addrs.extend(
            node.addr
                .map(|addr| (addr, format!("{} has {addr}", node.name))),
        );
    }
    for addr in managers {
        if !node_addrs.iter().any(|(other, _)| *other == addr) {
            node_addrs.push((addr, format!("a manager has {addr}")));
        }
    }
    node_addrs
}

/// Finds the networks of these interfaces, and the routes through them, that overlap the subnet.
fn find_overlapping_links(
    interfaces: &[&Interface],
    routes: &[Route],
    subnet: &Address,
) -> Vec<Overlap> {
    let mut overlaps = Vec::new();
    for interface in interfaces {
        for addr in &interface.addresses {
            overlaps.extend(overlap_with_interface(interface, addr, subnet));
        }
    }

    // Routes with a gateway lead to further networks, beyond those of the interfaces.
    for route in routes.iter().filter(|route| route.gateway.is_some()) {
        let uses_interface = interfaces
            .iter()
            .any(|interface| Some(&interface.name) == route.interface.as_ref());
        let destination = Address {
            addr: route.network,
            prefix: route.prefix,
        };
        let is_narrow_enough = destination.prefix.saturating_add(WIDER_BITS) >= subnet.prefix;
        if uses_interface && destination.overlaps(subnet) && is_narrow_enough {
            overlaps.push(Overlap {
                description: format!("route to {}/{}", destination.addr, destination.prefix),
                in_use: false,
            });
        }
    }
    overlaps
}

fn find_covered_addresses(addresses: &[(IpAddr, String)], subnet: &Address) -> Vec<Overlap> {
    addresses
        .iter()
        .filter(|(addr, _)| subnet.covers(*addr) && !addr.is_loopback())
        .map(|(_, description)| Overlap {
            description: description.clone(),
            in_use: true,
        })
        .collect()
}

/// The bridge by which every task on an overlay reaches the outside, if its subnet overlaps that of the overlay.
fn overlap_with_gateway_bridge(
    networks: &[Network],
    overlay: &Network,
    subnet: &Address,
) -> Option<Overlap> {
    let bridge = networks
        .iter()
        .find(|network| network.name == "docker_gwbridge")?;
    let cidr = bridge.subnets.iter().find(|text| {
        text.parse()
            .is_ok_and(|cidr: Address| cidr.overlaps(subnet))
    })?;
    let description = format!("docker_gwbridge has {cidr}");
    (overlay.driver == "overlay").then_some(Overlap {
        description,
        in_use: true,
    })
}

/// The overlap of an interface's network with the subnet. A much wider network (see [`WIDER_BITS`]) counts only if the
/// interface's own address lies in the subnet.
fn overlap_with_interface(
    interface: &Interface,
    addr: &Address,
    subnet: &Address,
) -> Option<Overlap> {
    let in_use = subnet.covers(addr.addr);
    let is_narrow_enough = addr.prefix.saturating_add(WIDER_BITS) >= subnet.prefix;
    let is_overlap =
        !addr.addr.is_loopback() && addr.overlaps(subnet) && (in_use || is_narrow_enough);
    is_overlap.then(|| Overlap {
        description: format!("{} has {}/{}", interface.name, addr.addr, addr.prefix),
        in_use,
    })
}

/// Whether the interface is the bridge of a Docker network.
fn is_docker_bridge(interface: &Interface, networks: &[Network]) -> bool {
    let subnets = networks
        .iter()
        .filter(|network| network.driver == "bridge")
        .flat_map(|network| &network.subnets);
    let mut subnets = subnets.filter_map(|subnet| subnet.parse::<Address>().ok());
    interface.kind == "bridge"
        && (is_overlay_bridge(&interface.name, networks)
            || subnets.any(|subnet| {
                interface
                    .addresses
                    .iter()
                    .any(|address| subnet.covers(address.addr))
            }))
}

/// Whether the interface is the bridge of an overlay, `ov-VNI-ID`: on kernels without namespaces for VXLAN (before 3.16) the
/// engine keeps it in the namespace of the host.
fn is_overlay_bridge(name: &str, networks: &[Network]) -> bool {
    let id = name
        .strip_prefix("ov-")
        .and_then(|rest| rest.split_once('-'))
        .map(|(_, id)| id);
    let overlays = || {
        networks
            .iter()
            .filter(|network| network.driver == "overlay")
    };
    id.is_some_and(|id| !id.is_empty() && overlays().any(|network| network.id.0.starts_with(id)))
}

fn report(
    host: &Host,
    ctx: &CheckContext<'_>,
    networks: &Sourced<Vec<Network>>,
    network: &Network,
    overlaps: &[Overlap],
    out: &mut Findings<'_>,
) {
    let descriptions: Vec<_> = overlaps
        .iter()
        .map(|overlap| overlap.description.as_str())
        .collect();
    let subnets = network.subnets.join(", ");
    let is_overlay = network.driver == "overlay";
    let (kind, affected) = if is_overlay {
        ("overlay", "attached containers")
    } else {
        ("bridge", host.name.as_str())
    };
    let is_latent = !is_overlay && covered_nodes_still_answer(network, host);
    let summary = if is_latent {
        format!(
            "the bridge network {} uses {subnets} like the network of {}; the other nodes still answer",
            network.name, host.name
        )
    } else {
        format!(
            "{affected} cannot reach the host's network ({}) because the {kind} network {} uses {subnets}",
            descriptions[..descriptions.len().min(MAX_IN_SUMMARY)].join(", "),
            network.name
        )
    };

    let shown = format!("{}: IPAM.Config has Subnet {subnets}", network.name);
    let finding = out.report(network, summary, Evidence::value(networks, shown));
    if !overlaps.iter().any(|overlap| overlap.in_use) {
        finding
            .severity(Severity::Warning)
            .confidence(Confidence::Medium);
    }
    if is_latent {
        finding.severity(Severity::Warning);
    }

    if let Ok(interfaces) = host.interfaces.get() {
        finding.with(Evidence::value(interfaces, descriptions.join(", ")));
    }
    // A bridge hides the addresses from the host itself. An overlay affects the host only if it covers a name server,
    // because the embedded DNS server sends its queries from inside the containers.
    if !is_overlay || holds_name_server(host, network) {
        finding.also_affects(host);
    }
    finding.remedy(
        re_create_ingress(host, ctx, networks, network)
            .unwrap_or_else(|| move_subnet(host, ctx, networks, network)),
    );
}

/// Whether all nodes in the subnet of a bridge answer. They can, because the kernel takes the older of two equal routes.
/// After a reboot, the bridge's route may be the older one.
fn covered_nodes_still_answer(bridge: &Network, host: &Host) -> bool {
    let mut peers = probes_by_peer(host.probes.items());
    peers.retain(|reach| bridge.subnet_of(reach.peer.addr).is_some());
    // If this host has a peer's address itself, the answer comes from its own engine and proves nothing.
    let is_own_address = |addr: IpAddr| {
        host.interfaces
            .items()
            .iter()
            .any(|interface| interface.holds(addr))
    };
    !peers.is_empty()
        && peers
            .iter()
            .all(|reach| reach.engine_answers() && !is_own_address(reach.peer.addr))
}

fn holds_name_server(host: &Host, network: &Network) -> bool {
    let servers = host
        .resolv_conf
        .get()
        .map(|conf| conf.servers.as_slice())
        .unwrap_or_default();
    let subnets: Vec<Address> = network.cidrs().collect();
    let mut servers = servers
        .iter()
        .filter_map(|server| server.parse::<IpAddr>().ok());
    servers.any(|server| subnets.iter().any(|subnet| subnet.covers(server)))
}

/// Re-creates the ingress network with another subnet, if this is a manager that lists the publishing services.
fn re_create_ingress(
    host: &Host,
    ctx: &CheckContext<'_>,
    networks: &Sourced<Vec<Network>>,
    network: &Network,
) -> Option<Remedy> {
    let services = ctx.snapshot.services.get().ok()?;
    if !network.ingress {
        return None;
    }
    let is_manager = host
        .info
        .get()
        .is_ok_and(|info| info.swarm.control_available);
    if !is_manager {
        return None;
    }

    let mut published = Vec::new();
    for service in services.iter() {
        let ports: Vec<_> = service
            .ports
            .iter()
            .filter(|port| port.ingress)
            .cloned()
            .collect();
        if !ports.is_empty() {
            published.push((service.name.clone(), ports));
        }
    }
    let names: Vec<_> = published.iter().map(|(name, _)| name.as_str()).collect();
    let impact = if names.is_empty() {
        "no service publishes a port through it".to_owned()
    } else {
        format!(
            "the published ports of {} do not answer meanwhile, and the tasks restart twice",
            names.join(", ")
        )
    };

    Some(
        remedy!(
            "network/move-ingress-subnet",
            host,
            network = network.name,
            impact
        )
        .then([Step::new(
            host.name.clone(),
            Change::RecreateIngress {
                network: network.name.clone(),
                subnet: unused_subnet(host, networks),
                published,
            },
        )]),
    )
}

fn move_subnet(
    host: &Host,
    ctx: &CheckContext<'_>,
    networks: &Sourced<Vec<Network>>,
    network: &Network,
) -> Remedy {
    let name = &network.name;
    let free = unused_subnet(host, networks);

    if network.driver == "overlay" {
        remedy!(
            "network/move-overlay-subnet",
            host,
            network = name,
            services = about_services(ctx)
        )
        .with_commands(create_again_in_use(
            &[Network {
                subnets: vec![free],
                ..network.clone()
            }],
            ctx,
        ))
    } else if name == "docker_gwbridge" {
        remedy!(
            "network/move-gwbridge-subnet",
            host,
            shell_remove = save_and_remove(name),
            free
        )
    } else if name == "bridge" {
        remedy!("network/move-docker0-subnet", host, network = name)
    } else {
        remedy!(
            "network/move-local-subnet",
            host,
            network = name,
            shell_remove = save_and_remove(name),
            free
        )
    }
}

/// A subnet that no interface, route or network of this host uses.
fn unused_subnet(host: &Host, networks: &[Network]) -> String {
    let mut taken: Vec<Address> = Vec::new();
    if let Ok(interfaces) = host.interfaces.get() {
        taken.extend(interfaces.iter().flat_map(|interface| &interface.addresses));
    }
    if let Ok(routes) = host.routes.get() {
        // The default route covers every subnet, so it is left out.
        for route in routes.iter().filter(|route| route.prefix > 0) {
            taken.push(Address {
                addr: route.network,
                prefix: route.prefix,
            });
        }
    }
    free_subnet(networks, &taken, NEW_SUBNET_PREFIX)
}
