//! Reads and probes inside one container. The thread that does this must end afterwards: it stays in the namespace.

use super::directory::Directory;
use crate::netns::{Process, ask};
use crate::probe::tcp;
use crate::{join_at_most, sockets, why};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::{Duration, Instant};
use swarm_facts::GapReason;
use swarm_facts::connection::routes::RouteTable;
use swarm_facts::connection::{Client, Dependency, Error, Failure, Origin, Probe};
use swarm_facts::container::{Attachment, Connect, HostsFile};
use swarm_facts::host::Listener;

/// The most dependencies of a container that are probed, those with a failure first.
const MAX_PROBES: usize = 32;
/// The same for a proxy.
const MAX_BACKENDS: usize = 512;
/// The most connections that wait at once. Each takes two sockets, and a process usually may have 1,024.
const MAX_WAITING: usize = 224;
/// The most addresses of a name, and the most tasks behind it, that are probed.
const MAX_ADDRESSES: usize = 4;
/// Timeout of one connection.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(600);

/// The addresses that did not answer a SYN of the container for a second or more, from `/proc/PID/net/tcp`.
fn unanswered(table: &str) -> BTreeSet<SocketAddr> {
    const SYN_SENT: &str = "02";
    let waits = |line: &str| {
        let [_, _, remote, SYN_SENT, _, _, repeated, ..] =
            line.split_whitespace().collect::<Vec<_>>()[..]
        else {
            return None;
        };
        let (addr, port) = remote.split_once(':')?;
        if repeated == "00000000" {
            return None;
        }
        let addr = Ipv4Addr::from(u32::from_str_radix(addr, 16).ok()?.to_ne_bytes());
        Some(SocketAddr::from((
            addr,
            u16::from_str_radix(port, 16).ok()?,
        )))
    };
    table.lines().filter_map(waits).collect()
}

/// A file of the container; empty where it cannot be read.
pub(super) fn text(process: &Process, path: &str) -> String {
    String::from_utf8_lossy(&process.file(path).ok().flatten().unwrap_or_default()).into_owned()
}

/// The listening sockets of the container.
pub(super) fn listeners(process: &Process) -> Result<Vec<Listener>, GapReason> {
    process.enter()?;
    sockets::listeners_of(process.pid())
        .map_err(|error| why(&error, "list the sockets of the container"))
}

/// The address from which the namespace of this thread reaches other hosts. Connecting a UDP socket sends nothing.
pub(super) fn outer_address() -> Option<IpAddr> {
    const FOR_DOCUMENTATION: Ipv4Addr = Ipv4Addr::new(203, 0, 113, 1);
    let socket = std::net::UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).ok()?;
    socket.connect((FOR_DOCUMENTATION, 9)).ok()?;
    Some(socket.local_addr().ok()?.ip())
}

/// Whether a route leads to the dependency, and its host can only be inside the swarm or on its nodes.
pub(super) fn is_inner_backend(dependency: &Dependency, routing: Option<&RouteTable>) -> bool {
    let host = dependency.host.trim_start_matches("tasks.");
    let is_inner = match host.parse::<IpAddr>() {
        Ok(IpAddr::V4(addr)) => addr.is_private() || addr.is_loopback(),
        Ok(IpAddr::V6(addr)) => addr.is_loopback(),
        Err(_) => !host.contains('.') || host.ends_with(".docker.internal"),
    };
    is_inner && routing.is_some_and(|table| table.leading_to(dependency).next().is_some())
}

/// The addresses at which a program of the container may have tried a host.
pub(super) fn addresses(
    host: &str,
    hosts: &HostsFile,
    directory: &Directory,
    own: &[Attachment],
) -> Vec<IpAddr> {
    let fixed = hosts
        .lines_for(host)
        .map(|line| line.addr)
        .filter(|addr| !addr.is_loopback());
    fixed.chain(directory.addresses(host, own)).collect()
}

/// Resolves the dependencies of the client and connects to them, as its program would.
pub(super) fn probe(
    process: &Process,
    client: &mut Client,
    hosts: &HostsFile,
    directory: &Directory,
) -> Result<(), GapReason> {
    let Client {
        dependencies,
        attachments,
        routing,
        ..
    } = client;
    let addresses = |host: &str| addresses(host, hosts, directory, attachments);
    for addr in unanswered(&process.tcp_table())
        .into_iter()
        .take(MAX_ADDRESSES)
    {
        let failure = Failure::new(Error::Unanswered, format!("a socket in SYN_SENT to {addr}"));
        let is_it = |dependency: &&mut Dependency| {
            dependency.port == Some(addr.port())
                && (dependency.host == addr.ip().to_string()
                    || addresses(&dependency.host).contains(&addr.ip()))
        };
        match dependencies.iter_mut().find(is_it) {
            Some(known) => drop(known.failure.get_or_insert(failure)),
            None => dependencies.push(Dependency {
                failure: Some(failure),
                ..Dependency::new(&addr.ip().to_string(), Some(addr.port()), Origin::Socket)
            }),
        }
    }
    let is_tried = |dependency: &Dependency| {
        dependency.failure.is_some() || dependency.origin == Origin::Asked || dependency.is_polled()
    };
    dependencies.sort_by_cached_key(|dependency| {
        (dependency.origin != Origin::Asked, !is_tried(dependency))
    });
    // What only looks like a host may be a secret, such as `admin:1234`.
    let is_backend = |dependency: &Dependency| {
        is_inner_backend(dependency, routing.as_ref()) || dependency.is_inner_database()
    };
    dependencies.retain(|dependency| {
        is_tried(dependency)
            || is_backend(dependency)
            || directory.knows(&dependency.host, attachments)
    });
    let is_probed = |dependency: &&mut Dependency| {
        // The name of a service without tasks would be passed on to the DNS servers of the node.
        is_tried(dependency)
            || !directory.tasks(&dependency.host, attachments).is_empty()
            || is_backend(dependency) && !directory.knows(&dependency.host, attachments)
    };
    let mut probed: Vec<&mut Dependency> = dependencies
        .iter_mut()
        .filter(is_probed)
        .filter(|dependency| directory.may_contact(dependency, attachments))
        .collect();
    match routing {
        Some(table) if probed.len() > MAX_BACKENDS => {
            let what = format!(
                "the proxy has {} backends, and a run tries {MAX_BACKENDS}",
                probed.len()
            );
            table.unread = Some(GapReason::Undecidable { what });
            probed.truncate(MAX_BACKENDS);
        }
        Some(_) => {}
        None => probed.truncate(MAX_PROBES),
    }
    if probed.is_empty() {
        return Ok(());
    }
    connect_to(probed, process, hosts, directory, attachments)?;
    // A socket may have been opened during the probes.
    client.listeners = listeners(process)?;
    Ok(())
}

/// Gives each dependency a probe from inside the container.
pub(super) fn connect_to(
    probed: Vec<&mut Dependency>,
    process: &Process,
    hosts: &HostsFile,
    directory: &Directory,
    attachments: &[Attachment],
) -> Result<(), GapReason> {
    let has_embedded_dns = text(process, "etc/resolv.conf").contains("127.0.0.11");
    process.enter()?;
    let failed = |error: io::Error| why(&error, "probe from the network namespace");
    let fixed = |host: &str| match host.parse() {
        Ok(addr) => vec![addr],
        Err(_) => hosts
            .lines_for(host)
            .map(|line| line.addr)
            .collect::<Vec<IpAddr>>(),
    };
    let names: BTreeSet<String> = probed
        .iter()
        .map(|it| it.host.clone())
        .filter(|host| fixed(host).is_empty())
        .collect();
    let mut answers = BTreeMap::new();
    // Other DNS servers are not asked, and know no service.
    if has_embedded_dns {
        for names in Vec::from_iter(names).chunks(MAX_WAITING) {
            answers.extend(
                ask(names)
                    .map_err(failed)?
                    .into_iter()
                    .map(|answer| (answer.name, answer.result)),
            );
        }
    }
    let mut planned = Vec::new();
    for dependency in probed {
        let in_file = Some(fixed(&dependency.host)).filter(|addrs| !addrs.is_empty());
        let Some(resolved) = in_file
            .map(Ok)
            .or_else(|| answers.get(&dependency.host).cloned())
        else {
            continue;
        };
        let own = resolved.iter().flatten().copied().take(MAX_ADDRESSES);
        let tasks = directory
            .tasks(&dependency.host, attachments)
            .into_iter()
            .take(MAX_ADDRESSES);
        let targets: BTreeSet<SocketAddr> = own
            .chain(tasks)
            .filter_map(|addr| Some(SocketAddr::new(addr, dependency.port?)))
            .collect();
        planned.push((dependency, resolved, targets));
    }

    // Many routes may lead to one server.
    let all: BTreeSet<SocketAddr> = planned
        .iter()
        .flat_map(|(.., targets)| targets)
        .copied()
        .collect();
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(failed)?;
    let connects = all
        .into_iter()
        .map(async |target| (target, connect(target).await));
    let outcomes = BTreeMap::from_iter(runtime.block_on(join_at_most(MAX_WAITING, connects)));
    for (dependency, resolved, targets) in planned {
        let connects = targets
            .iter()
            .filter_map(|target| outcomes.get(target).cloned())
            .collect();
        let from_hosts_file = hosts.lines_for(&dependency.host).next().is_some();
        dependency.probe = Some(Probe {
            connects,
            resolved,
            from_hosts_file,
        });
    }
    Ok(())
}

async fn connect(target: SocketAddr) -> Connect {
    let began = Instant::now();
    let outcome = tcp::connect_despite_loss(target, CONNECT_TIMEOUT).await;
    let took_us = u64::try_from(began.elapsed().as_micros()).unwrap_or(u64::MAX);
    Connect {
        addr: target.ip(),
        port: target.port(),
        outcome,
        took_us,
    }
}

#[cfg(test)]
mod tests {
    #[test]
    #[cfg(target_endian = "little")]
    fn only_a_syn_that_was_repeated_counts() {
        let table = "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt\n\
            0: 0501000A:A001 0201000A:1538 02 00000001:00000000 01:00000120 00000002 0\n\
            1: 0501000A:A002 0301000A:0050 02 00000001:00000000 01:00000020 00000000 0\n\
            2: 0501000A:A003 0401000A:0050 01 00000001:00000000 01:00000020 00000003 0\n";
        assert_eq!(
            super::unanswered(table),
            ["10.0.1.2:5432".parse().unwrap()].into()
        );
    }
}
