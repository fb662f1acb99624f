//! Tries the VIPs of an overlay, from a container on that overlay.

use super::follow::{Target, follow_connections};
use super::try_enter;
use crate::kernel::netlink;
use crate::workloads::netns::{connect_all, resolve_names};
use std::fs::{self, File};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use swarm_facts::balancer::{FollowedConnections, Sandbox};
use swarm_facts::container::Connect;
use swarm_facts::link::Outcome;
use swarm_facts::network::Network;

/// A VIP passes on all ports, and a task's kernel answers at a closed one. So no program takes part, and its port need not be known.
/// Each service gets one of these.
const UNUSED_PORTS: RangeInclusive<u16> = 2..=9;
const MAX_ATTEMPTS_PER_VIP: usize = 4;
/// How many containers are tried as the client.
const MAX_CLIENTS: usize = 3;
const MAX_CONNECTS: usize = 128;
const MAX_CONTAINER_NAMESPACES: usize = 256;

/// Connects to each VIP, and returns the connections that only the load balancer can have lost: the container reaches it, and it
/// reaches every task of that service. Either of them may have a firewall. The calling thread stays in another namespace.
pub(super) fn find_silent_vips(
    sandbox: &Sandbox,
    path: &Path,
    network: &Network,
) -> io::Result<Vec<Connect>> {
    let mut failed = find_failed_vips(sandbox, path, network)?;
    if failed.is_empty() || !try_enter(path).unwrap_or(false) {
        return Ok(Vec::new());
    }

    let tasks_behind = |connect: &Connect| {
        let server = network.servers.iter().find(|it| it.vip == connect.addr);
        server.map_or(&[][..], |server| &server.tasks)
    };
    let to_tasks = failed.iter().flat_map(tasks_behind).take(MAX_CONNECTS);
    let mut answered = connect_all(to_tasks.copied().map(at_unused_port).collect())?;
    answered.retain(is_answered);
    let has_answered = |task: &IpAddr| answered.iter().any(|connect| connect.addr == *task);
    failed.retain(|connect| tasks_behind(connect).iter().all(has_answered));
    Ok(failed)
}

/// The VIPs that fail from each container that was tried. One counts only if it reaches the load balancer's own address.
fn find_failed_vips(sandbox: &Sandbox, path: &Path, network: &Network) -> io::Result<Vec<Connect>> {
    let servers = &network.servers;
    let interfaces = sandbox.interfaces.iter();
    let own_addr = interfaces
        .flat_map(|interface| &interface.addresses)
        .map(|address| address.addr)
        .find(|addr| {
            network.subnet_of(*addr).is_some() && servers.iter().all(|it| it.vip != *addr)
        });
    // The load balancer picks a task for each connection.
    let vips = servers.iter().flat_map(|server| {
        std::iter::repeat_n(server.vip, server.tasks.len().min(MAX_ATTEMPTS_PER_VIP))
    });
    let mut vips = Vec::from_iter(vips.take(MAX_CONNECTS));
    let Some(own_addr) = own_addr.filter(|_| !vips.is_empty()) else {
        return Ok(Vec::new());
    };

    let mut failed = Vec::new();
    for _entered in enter_containers_on(network, path).take(MAX_CLIENTS) {
        let targets = vips.iter().copied().chain([own_addr]);
        let mut connects = connect_all(targets.map(at_unused_port).collect())?;
        if !connects.pop().as_ref().is_some_and(is_answered) {
            continue;
        }

        failed = connects;
        failed.retain(|connect| !is_answered(connect) && !connect.outcome.is_untested());
        failed.dedup_by_key(|connect| connect.addr);
        vips.retain(|vip| failed.iter().any(|connect| connect.addr == *vip));
        if vips.is_empty() {
            break;
        }
    }
    Ok(failed)
}

fn at_unused_port(addr: IpAddr) -> SocketAddr {
    SocketAddr::new(addr, *UNUSED_PORTS.start())
}

fn is_answered(connect: &Connect) -> bool {
    matches!(connect.outcome, Outcome::Open | Outcome::Refused { .. })
}

/// Follows connections to the services whose backends look wrong. The calling thread stays in the container's namespace.
pub(super) fn follow_doubtful_vips(
    sandbox: &Sandbox,
    path: &Path,
    network: &Network,
) -> io::Result<Vec<FollowedConnections>> {
    let servers = sandbox.doubtful_servers(network).into_iter();
    let targets = Vec::from_iter(servers.zip(UNUSED_PORTS).map(|(server, port)| Target {
        service: &server.service,
        addr: (server.vip, port).into(),
        backends: sandbox.possible_backends(network, server),
    }));
    let Some(client) = enter_containers_on(network, path).next() else {
        return Ok(Vec::new());
    };

    let mut followed = follow_connections(&targets, path, &File::open(client)?)?;
    // The maps keep no trace of a task that is stopping, but DNS no longer names it.
    if sandbox.maps.is_some() && !sandbox.differences(network).is_empty() {
        let names = Vec::from_iter(followed.iter().map(|own| format!("tasks.{}", own.service)));
        for (own, answer) in followed.iter_mut().zip(resolve_names(&names)?) {
            own.tasks_in_dns = answer.result.unwrap_or_default();
        }
    }
    Ok(followed)
}

/// Enters each container on the network in turn, and yields its namespace. These lie beside that of the load `balancer`, and the
/// engine names them with hex digits only.
fn enter_containers_on(network: &Network, balancer: &Path) -> impl Iterator<Item = PathBuf> {
    let directory = balancer.parent().and_then(|all| fs::read_dir(all).ok());
    let entries = directory.into_iter().flatten().flatten();
    let containers = entries.filter(|entry| {
        let name = entry.file_name();
        name.as_encoded_bytes().iter().all(u8::is_ascii_hexdigit)
    });
    containers
        .take(MAX_CONTAINER_NAMESPACES)
        .map(|entry| entry.path())
        .filter(|path| try_enter(path).unwrap_or(false) && has_address_on(network))
}

fn has_address_on(network: &Network) -> bool {
    let interfaces = netlink::list_interfaces().unwrap_or_default();
    let mut addresses = interfaces.iter().flat_map(|interface| &interface.addresses);
    addresses.any(|address| network.subnet_of(address.addr).is_some())
}
