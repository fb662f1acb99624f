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
const MAX_CONNECTS: usize = 128;
const MAX_CONTAINER_NAMESPACES: usize = 256;

/// Connects to each VIP, and returns the connections that failed although every task of that service answers at its own
/// address. The calling thread stays in the container's namespace.
pub(super) fn find_silent_vips(path: &Path, network: &Network) -> io::Result<Vec<Connect>> {
    let port = *UNUSED_PORTS.start();
    let servers = network.servers.iter().filter(|it| !it.tasks.is_empty());
    // The load balancer picks a task for each connection.
    let to_vips = servers.flat_map(|server| {
        let attempts = server.tasks.len().min(MAX_ATTEMPTS_PER_VIP);
        std::iter::repeat_n(SocketAddr::new(server.vip, port), attempts)
    });
    let to_vips = Vec::from_iter(to_vips.take(MAX_CONNECTS));
    let has_entered = || {
        path.parent()
            .and_then(|all| find_container_on(network, all))
    };
    if to_vips.is_empty() || has_entered().is_none() {
        return Ok(Vec::new());
    }

    let mut failed = connect_all(to_vips)?;
    failed.retain(|connect| !is_answered(connect) && !connect.outcome.is_untested());
    failed.dedup_by_key(|connect| connect.addr);

    let tasks_behind = |connect: &Connect| {
        let server = network.servers.iter().find(|it| it.vip == connect.addr);
        server.map_or(&[][..], |server| &server.tasks)
    };
    let to_tasks = failed.iter().flat_map(tasks_behind).take(MAX_CONNECTS);
    let mut answered = connect_all(to_tasks.map(|task| (*task, port).into()).collect())?;
    answered.retain(is_answered);
    let has_answered = |task: &IpAddr| answered.iter().any(|connect| connect.addr == *task);
    failed.retain(|connect| tasks_behind(connect).iter().all(has_answered));
    Ok(failed)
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
    let Some(client) = path
        .parent()
        .and_then(|all| find_container_on(network, all))
    else {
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

/// The engine names the namespace of a container with hex digits only.
fn find_container_on(network: &Network, directory: &Path) -> Option<PathBuf> {
    let entries = fs::read_dir(directory).ok()?.flatten();
    let containers = entries.filter(|entry| {
        let name = entry.file_name();
        name.as_encoded_bytes().iter().all(u8::is_ascii_hexdigit)
    });
    let mut paths = containers
        .take(MAX_CONTAINER_NAMESPACES)
        .map(|entry| entry.path());
    paths.find(|path| try_enter(path).unwrap_or(false) && has_address_on(network))
}

fn has_address_on(network: &Network) -> bool {
    let interfaces = netlink::list_interfaces().unwrap_or_default();
    let mut addresses = interfaces.iter().flat_map(|interface| &interface.addresses);
    addresses.any(|address| network.subnet_of(address.addr).is_some())
}
