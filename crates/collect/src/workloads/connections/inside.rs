//! Reads and probes inside one container. The thread that does this must end afterwards: it stays in the namespace.

use super::directory::Directory;
use crate::kernel::sockets;
use crate::network::probe::tcp;
use crate::workloads::netns::{Process, resolve_names};
use crate::{io_gap, join_at_most};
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
/// The most dependencies of a proxy that are probed.
const MAX_BACKENDS: usize = 512;
/// The most connections that wait at once. Each takes two sockets, and a process usually may have 1,024.
const MAX_WAITING: usize = 224;
/// The most addresses of a name, and the most tasks behind it, that are probed.
const MAX_ADDRESSES: usize = 4;
const CONNECT_TIMEOUT: Duration = Duration::from_millis(600);

/// The addresses that did not answer a SYN of the container for a second or more, from `/proc/PID/net/tcp`.
fn unanswered_peers(table: &str) -> BTreeSet<SocketAddr> {
    table.lines().filter_map(parse_unanswered_syn).collect()
}

fn parse_unanswered_syn(line: &str) -> Option<SocketAddr> {
    const SYN_SENT: &str = "02";
    let fields: Vec<_> = line.split_whitespace().collect();
    let [_, _, remote, state, _, _, retransmits, ..] = fields[..] else {
        return None;
    };
    if state != SYN_SENT || retransmits == "00000000" {
        return None;
    }

    // The address is hexadecimal and in the host's byte order: on x86, `0201000A:1538` is 10.0.1.2:5432.
    let (addr, port) = remote.split_once(':')?;
    let addr = Ipv4Addr::from(u32::from_str_radix(addr, 16).ok()?.to_ne_bytes());
    let port = u16::from_str_radix(port, 16).ok()?;
    Some(SocketAddr::from((addr, port)))
}

/// Reads a file of the container. The text is empty if the file cannot be read.
pub(super) fn read_or_empty(process: &Process, path: &str) -> String {
    String::from_utf8_lossy(&process.file(path).ok().flatten().unwrap_or_default()).into_owned()
}

/// Enters the container's network namespace, and lists its listening sockets.
pub(super) fn list_listeners(process: &Process) -> Result<Vec<Listener>, GapReason> {
    process.enter()?;
    sockets::listeners_of(process.pid())
        .map_err(|error| io_gap(&error, "list the sockets of the container"))
}

/// The address from which the namespace of this thread reaches other hosts. Connecting a UDP socket sends nothing.
pub(super) fn outer_address() -> Option<IpAddr> {
    const FOR_DOCUMENTATION: Ipv4Addr = Ipv4Addr::new(203, 0, 113, 1);
    const DISCARD_PORT: u16 = 9;
    let socket = std::net::UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).ok()?;
    socket.connect((FOR_DOCUMENTATION, DISCARD_PORT)).ok()?;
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
pub(super) fn possible_addresses(
    host: &str,
    hosts: &HostsFile,
    directory: &Directory,
    attachments: &[Attachment],
) -> Vec<IpAddr> {
    let fixed = hosts
        .lines_for(host)
        .map(|line| line.addr)
        .filter(|addr| !addr.is_loopback());
    fixed
        .chain(directory.addresses(host, attachments))
        .collect()
}

/// Resolves the dependencies of the client and connects to them, as its program would.
pub(super) fn probe_dependencies(
    process: &Process,
    client: &mut Client,
    hosts: &HostsFile,
    directory: &Directory,
) -> Result<(), GapReason> {
    note_unanswered_syns(process, client, hosts, directory);

    let Client {
        dependencies,
        attachments,
        routing,
        ..
    } = client;
    // The number of probes is limited, so those that the user asked about come first, and then the confirmed ones.
    dependencies.sort_by_cached_key(|dependency| {
        (
            dependency.origin != Origin::Asked,
            !is_confirmed(dependency),
        )
    });
    // A setting that only looks like a host may be a secret, such as `admin:1234`, so it must not be recorded.
    dependencies.retain(|dependency| {
        is_confirmed(dependency)
            || is_backend(dependency, routing.as_ref())
            || directory.knows(&dependency.host, attachments)
    });

    let mut probed: Vec<&mut Dependency> = dependencies
        .iter_mut()
        .filter(|dependency| needs_probe(dependency, routing.as_ref(), directory, attachments))
        .filter(|dependency| directory.may_contact(dependency, attachments))
        .collect();
    // Only a proxy has a route table.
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
    client.listeners = list_listeners(process)?;
    Ok(())
}

/// Records each socket that hangs in `SYN_SENT` as a failure of its dependency, or as a new dependency.
fn note_unanswered_syns(
    process: &Process,
    client: &mut Client,
    hosts: &HostsFile,
    directory: &Directory,
) {
    for addr in unanswered_peers(&process.tcp_table_if_retransmitted())
        .into_iter()
        .take(MAX_ADDRESSES)
    {
        let failure = Failure::new(Error::Unanswered, format!("a socket in SYN_SENT to {addr}"));
        let host = addr.ip().to_string();
        let known = client
            .dependencies
            .iter_mut()
            .filter(|dependency| dependency.port == Some(addr.port()))
            .find(|dependency| {
                dependency.host == host
                    || possible_addresses(&dependency.host, hosts, directory, &client.attachments)
                        .contains(&addr.ip())
            });

        if let Some(dependency) = known {
            dependency.failure.get_or_insert(failure);
        } else {
            client.dependencies.push(Dependency {
                failure: Some(failure),
                ..Dependency::new(&host, Some(addr.port()), Origin::Socket)
            });
        }
    }
}

/// Whether the container is known to connect to the dependency, or the user has asked about it.
fn is_confirmed(dependency: &Dependency) -> bool {
    dependency.failure.is_some() || dependency.origin == Origin::Asked || dependency.is_polled()
}

fn is_backend(dependency: &Dependency, routing: Option<&RouteTable>) -> bool {
    is_inner_backend(dependency, routing) || dependency.is_inner_database()
}

fn needs_probe(
    dependency: &Dependency,
    routing: Option<&RouteTable>,
    directory: &Directory,
    attachments: &[Attachment],
) -> bool {
    let has_tasks = || !directory.tasks(&dependency.host, attachments).is_empty();
    if is_confirmed(dependency) || has_tasks() {
        return true;
    }
    // Skip a known service without tasks, because the engine would pass its name on to the node's DNS servers.
    is_backend(dependency, routing) && !directory.knows(&dependency.host, attachments)
}

/// Gives each dependency a probe from inside the container.
pub(super) fn connect_to(
    probed: Vec<&mut Dependency>,
    process: &Process,
    hosts: &HostsFile,
    directory: &Directory,
    attachments: &[Attachment],
) -> Result<(), GapReason> {
    const EMBEDDED_DNS: &str = "127.0.0.11";
    let has_embedded_dns = read_or_empty(process, "etc/resolv.conf").contains(EMBEDDED_DNS);
    process.enter()?;

    // Only the embedded DNS server knows services, so no other server is asked.
    let answers = if has_embedded_dns {
        look_up_hosts(&probed, hosts).map_err(probe_gap)?
    } else {
        DnsAnswers::new()
    };

    let mut planned = Vec::new();
    for dependency in probed {
        let fixed = resolve_without_dns(&dependency.host, hosts);
        let resolved = if !fixed.is_empty() {
            Ok(fixed)
        } else if let Some(answer) = answers.get(&dependency.host) {
            answer.clone()
        } else {
            // The name was not looked up, so there is nothing to report.
            continue;
        };
        let direct = resolved.iter().flatten().copied().take(MAX_ADDRESSES);
        let tasks = directory
            .tasks(&dependency.host, attachments)
            .into_iter()
            .take(MAX_ADDRESSES);
        let targets: BTreeSet<SocketAddr> = direct
            .chain(tasks)
            .filter_map(|addr| Some(SocketAddr::new(addr, dependency.port?)))
            .collect();
        planned.push((dependency, resolved, targets));
    }

    // Many routes may lead to one server, so connect to each address only once.
    let unique_targets: BTreeSet<SocketAddr> = planned
        .iter()
        .flat_map(|(.., targets)| targets)
        .copied()
        .collect();
    let outcomes = connect_all(unique_targets).map_err(probe_gap)?;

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

type DnsAnswers = BTreeMap<String, Result<Vec<IpAddr>, String>>;

fn look_up_hosts(dependencies: &[&mut Dependency], hosts: &HostsFile) -> io::Result<DnsAnswers> {
    let names: BTreeSet<String> = dependencies
        .iter()
        .map(|dependency| dependency.host.clone())
        .filter(|host| resolve_without_dns(host, hosts).is_empty())
        .collect();

    let mut answers = DnsAnswers::new();
    for batch in Vec::from_iter(names).chunks(MAX_WAITING) {
        for answer in resolve_names(batch)? {
            answers.insert(answer.name, answer.result);
        }
    }
    Ok(answers)
}

fn probe_gap(error: io::Error) -> GapReason {
    io_gap(&error, "probe from the network namespace")
}

fn resolve_without_dns(host: &str, hosts: &HostsFile) -> Vec<IpAddr> {
    match host.parse() {
        Ok(addr) => vec![addr],
        Err(_) => hosts.lines_for(host).map(|line| line.addr).collect(),
    }
}

fn connect_all(targets: BTreeSet<SocketAddr>) -> io::Result<BTreeMap<SocketAddr, Connect>> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    let connects = targets
        .into_iter()
        .map(async |target| (target, connect(target).await));
    Ok(BTreeMap::from_iter(
        runtime.block_on(join_at_most(MAX_WAITING, connects)),
    ))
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
            super::unanswered_peers(table),
            ["10.0.1.2:5432".parse().unwrap()].into()
        );
    }
}
