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
use swarm_facts::network::Network;

/// A VIP passes on all ports, and a task's kernel answers at a closed one. So no program takes part, and its port need not be known.
/// Each service gets one of these.
const UNUSED_PORTS: RangeInclusive<u16> = 2..=9;
const MAX_ATTEMPTS_PER_VIP: usize = 4;
/// How many containers are tried as the client.
const MAX_CLIENTS: usize = 3;
const MAX_CONNECTS: usize = 128;
const MAX_CONTAINER_NAMESPACES: usize = 256;

/// What connections to the VIPs of an overlay have shown.
#[derive(Default)]
pub(super) struct VipTrials {
    pub(super) answered: Vec<IpAddr>,
    /// One connection for each VIP that stayed silent.
    pub(super) failed: Vec<Connect>,
}

impl VipTrials {
    /// The VIPs with tasks that are neither seen to answer nor to fail.
    pub(super) fn untried(&self, network: &Network) -> Vec<IpAddr> {
        let has_failed = |vip: &IpAddr| self.failed.iter().any(|connect| connect.addr == *vip);
        let servers = network.servers.iter();
        servers
            .filter(|server| !server.tasks.is_empty())
            .map(|server| server.vip)
            .filter(|vip| !self.answered.contains(vip) && !has_failed(vip))
            .collect()
    }
}

/// Connects to each VIP. A failure counts only if nothing but the load balancer can have lost the connection: the container reaches
/// it, and it reaches every task of that service. Either of them may have a firewall. The calling thread stays in another namespace.
pub(super) fn try_vips(sandbox: &Sandbox, path: &Path, network: &Network) -> io::Result<VipTrials> {
    let mut trials = try_from_containers(sandbox, path, network)?;
    if trials.failed.is_empty() {
        return Ok(trials);
    }
    if !try_enter(path).unwrap_or(false) {
        return Ok(VipTrials::default());
    }

    let tasks_behind = |connect: &Connect| {
        let server = network.servers.iter().find(|it| it.vip == connect.addr);
        server.map_or(&[][..], |server| &server.tasks)
    };
    let to_tasks = trials
        .failed
        .iter()
        .flat_map(tasks_behind)
        .take(MAX_CONNECTS);
    let mut answered = connect_all(to_tasks.copied().map(at_unused_port).collect())?;
    answered.retain(is_answered);
    let has_answered = |task: &IpAddr| answered.iter().any(|connect| connect.addr == *task);
    trials
        .failed
        .retain(|connect| tasks_behind(connect).iter().all(has_answered));
    Ok(trials)
}

/// A VIP has failed if it fails from each container that was tried. One counts only if it reaches the load balancer's own address.
fn try_from_containers(sandbox: &Sandbox, path: &Path, network: &Network) -> io::Result<VipTrials> {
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
    let mut trials = VipTrials::default();
    let Some(own_addr) = own_addr.filter(|_| !vips.is_empty()) else {
        return Ok(trials);
    };

    for _entered in enter_containers_on(network, path).take(MAX_CLIENTS) {
        let targets = vips.iter().copied().chain([own_addr]);
        let mut connects = connect_all(targets.map(at_unused_port).collect())?;
        if !connects.pop().as_ref().is_some_and(is_answered) {
            continue;
        }

        connects.retain(|connect| !connect.outcome.is_untested());
        let (answered, mut failed): (Vec<_>, Vec<_>) = connects.into_iter().partition(is_answered);
        failed.dedup_by_key(|connect| connect.addr);
        let has_failed = |vip: &IpAddr| failed.iter().any(|connect| connect.addr == *vip);
        let answered = answered.iter().map(|connect| connect.addr);
        trials
            .answered
            .extend(answered.filter(|vip| !has_failed(vip)));
        vips.retain(has_failed);
        trials.failed = failed;
        if vips.is_empty() {
            break;
        }
    }
    Ok(trials)
}

fn at_unused_port(addr: IpAddr) -> SocketAddr {
    SocketAddr::new(addr, *UNUSED_PORTS.start())
}

fn is_answered(connect: &Connect) -> bool {
    connect.outcome.is_answered()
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
