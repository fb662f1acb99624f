//! Reads the processes and connections of a task from `/proc`.

use super::cgroup::parse_field;
use crate::workloads::netns::Process;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use swarm_facts::usage::{Connections, Gauge, Processes, Resource};

/// The most kinds of processes, and the most peers, that are kept.
const MAX_KEPT: usize = 12;
const MAX_THREADS: usize = 512;

/// The state of a process that a signal has stopped, in a `stat` file.
const STOPPED: char = 'T';
const RUNNABLE: char = 'R';

fn read_proc_file(pid: u32, file: &str) -> String {
    fs::read_to_string(format!("/proc/{pid}/{file}")).unwrap_or_default()
}

/// In a `stat` file the state follows the name, which may itself contain parentheses.
fn parse_state(stat: &str) -> Option<char> {
    stat.rsplit_once(") ")?.1.chars().next()
}

pub(super) fn stopped_pids(pids: &[u32]) -> Vec<u32> {
    pids.iter()
        .copied()
        .filter(|pid| parse_state(&read_proc_file(*pid, "stat")) == Some(STOPPED))
        .collect()
}

pub(super) fn has_runnable_thread(pids: &[u32]) -> bool {
    let threads = pids
        .iter()
        .flat_map(|pid| fs::read_dir(format!("/proc/{pid}/task")))
        .flatten()
        .flatten();
    threads.take(MAX_THREADS).any(|thread| {
        fs::read_to_string(thread.path().join("stat"))
            .is_ok_and(|stat| parse_state(&stat) == Some(RUNNABLE))
    })
}

/// Measures the process that is closest to its limit of open files.
pub(super) fn measure_open_files(pids: &[u32]) -> Option<Gauge> {
    const MAX_PROCESSES: usize = 16;
    pids.iter()
        .take(MAX_PROCESSES)
        .filter_map(|pid| count_open_files(*pid))
        .min_by_key(|gauge| gauge.limit.saturating_sub(gauge.used))
}

/// Returns `None` if the kernel's table of descriptors is smaller than half of the limit, so that the process cannot be near it.
fn count_open_files(pid: u32) -> Option<Gauge> {
    let limit = parse_field(&read_proc_file(pid, "limits"), "Max open files")?;
    // A process that has fewer than its three standard streams has locked itself in, as the children of sshd do.
    if limit < 3 {
        return None;
    }
    let table_size = parse_field(&read_proc_file(pid, "status"), "FDSize:")?;
    if table_size * 2 < limit {
        return None;
    }

    let used = fs::read_dir(format!("/proc/{pid}/fd")).ok()?.count() as u64;
    Some(Gauge {
        resource: Resource::Files,
        used,
        limit,
        hits: 0,
    })
}

/// Measures `/dev/shm`, and each tmpfs that the service mounts.
pub(super) fn measure_tmpfs_mounts(process: &Process) -> Vec<Gauge> {
    let table = process.table("mountinfo");
    tmpfs_mount_points(&table)
        .into_iter()
        .take(MAX_KEPT)
        .filter_map(|point| measure_space(process, point))
        .collect()
}

pub(crate) fn tmpfs_mount_points(mountinfo: &str) -> BTreeSet<&str> {
    let mounts = mountinfo.lines().filter(|line| line.contains(" - tmpfs "));
    mounts.filter_map(writable_mount_point).collect()
}

/// Parses a line of `mountinfo`, such as `790 780 0:61 / /dev/shm rw,nosuid - tmpfs shm rw`. The lone `/` says that the whole
/// file system is mounted, and not a single file of it, as for a secret.
fn writable_mount_point(line: &str) -> Option<&str> {
    let [_, _, _, "/", point, options, ..] = line.split(' ').collect::<Vec<_>>()[..] else {
        return None;
    };
    let is_system = point == "/dev" || point.starts_with("/sys/") || point.starts_with("/proc/");
    (options.starts_with("rw") && !is_system).then_some(point)
}

fn measure_space(process: &Process, point: &str) -> Option<Gauge> {
    let stat = nix::sys::statvfs::fstatvfs(&process.folder(point.as_ref())?)
        .ok()
        // A tmpfs without a size limit reports zero blocks.
        .filter(|stat| stat.blocks() > 0)?;
    let limit = stat.blocks() * stat.fragment_size();
    let free = stat.blocks_free() * stat.fragment_size();
    Some(Gauge {
        resource: Resource::Space(point.to_owned()),
        used: limit - free,
        limit,
        hits: 0,
    })
}

pub(super) fn count_by_name(pids: &[u32]) -> Vec<Processes> {
    let named = pids.iter().filter_map(|&pid| {
        Some((
            describe_process(pid),
            parse_state(&read_proc_file(pid, "stat"))?,
        ))
    });
    most_frequent(named)
        .map(|((line, state), count)| Processes { line, state, count })
        .collect()
}

/// Returns the process's name, or the title of a PostgreSQL session. The title shows its user and whether it waits:
/// `postgres: ann shop 10.0.1.5(41234) SELECT waiting`.
fn describe_process(pid: u32) -> String {
    const MAX_TITLE_WORDS: usize = 8;
    let name = read_proc_file(pid, "comm").trim().to_owned();
    if name != "postgres" {
        return name;
    }
    let title = read_proc_file(pid, "cmdline");
    if !title.starts_with("postgres: ") {
        return name;
    }

    // Drop the client's port, so that similar sessions are counted together.
    let words = title
        .split([' ', '\0'])
        .filter_map(|word| word.split('(').next())
        .filter(|word| !word.is_empty());
    words.take(MAX_TITLE_WORDS).collect::<Vec<_>>().join(" ")
}

pub(super) fn count_connections(process: &Process) -> Vec<Connections> {
    const ESTABLISHED: &str = "01";
    const LISTEN: &str = "0A";
    let table = process.table("net/tcp") + &process.table("net/tcp6");
    let served: BTreeSet<u16> = table
        .lines()
        .filter_map(|line| parse_socket(line, LISTEN))
        .map(|socket| socket.local.port())
        .collect();

    let established = table
        .lines()
        .filter_map(|line| parse_socket(line, ESTABLISHED));
    let ends = established.map(|socket| {
        let is_inbound = served.contains(&socket.local.port());
        let server = if is_inbound {
            socket.local
        } else {
            socket.remote
        };
        (socket.remote.ip(), server.port(), is_inbound)
    });
    most_frequent(ends)
        .map(|((peer, port, is_inbound), count)| Connections {
            peer,
            port,
            is_inbound,
            count,
        })
        .collect()
}

struct TcpSocket {
    local: SocketAddr,
    remote: SocketAddr,
}

fn parse_socket(line: &str, wanted_state: &str) -> Option<TcpSocket> {
    let [_, local, remote, state, ..] = line.split_whitespace().collect::<Vec<_>>()[..] else {
        return None;
    };
    if state != wanted_state {
        return None;
    }
    Some(TcpSocket {
        local: parse_socket_addr(local)?,
        remote: parse_socket_addr(remote)?,
    })
}

/// The kernel prints an address as hexadecimal 32-bit words in host byte order: on x86, `0100007F:0050` is 127.0.0.1:80.
fn parse_socket_addr(text: &str) -> Option<SocketAddr> {
    let (addr, port) = text.split_once(':')?;
    let words = (0..addr.len())
        .step_by(8)
        .filter_map(|offset| u32::from_str_radix(addr.get(offset..offset + 8)?, 16).ok());
    let bytes: Vec<u8> = words.flat_map(u32::to_ne_bytes).collect();
    let addr = match <[u8; 4]>::try_from(&bytes[..]) {
        Ok(octets) => IpAddr::from(octets),
        Err(_) => Ipv6Addr::from(<[u8; 16]>::try_from(bytes).ok()?).to_canonical(),
    };
    Some(SocketAddr::new(addr, u16::from_str_radix(port, 16).ok()?))
}

fn most_frequent<T: Ord>(items: impl Iterator<Item = T>) -> impl Iterator<Item = (T, usize)> {
    let mut counts = BTreeMap::new();
    for item in items {
        *counts.entry(item).or_default() += 1;
    }
    let mut counts: Vec<(T, usize)> = counts.into_iter().collect();
    counts.sort_by_key(|(_, count)| Reverse(*count));
    counts.into_iter().take(MAX_KEPT)
}
