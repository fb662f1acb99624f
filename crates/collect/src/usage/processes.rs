//! What `/proc` says about the processes of a task.

use super::cgroup::field;
use crate::netns::Process;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::net::{IpAddr, Ipv6Addr};
use swarm_facts::usage::{Connections, Gauge, Processes, Resource};

/// The most kinds of processes, and the most peers, that are kept.
const MAX_KEPT: usize = 12;
const MAX_THREADS: usize = 512;

fn read(pid: u32, file: &str) -> String {
    fs::read_to_string(format!("/proc/{pid}/{file}")).unwrap_or_default()
}

/// The state in a file `stat`. It follows the name, which may contain anything.
fn state(stat: &str) -> Option<char> {
    stat.rsplit_once(") ")?.1.chars().next()
}

pub(super) fn stopped(pids: &[u32]) -> Vec<u32> {
    pids.iter()
        .copied()
        .filter(|pid| state(&read(*pid, "stat")) == Some('T'))
        .collect()
}

pub(super) fn any_runs(pids: &[u32]) -> bool {
    let threads = pids
        .iter()
        .flat_map(|pid| fs::read_dir(format!("/proc/{pid}/task")))
        .flatten()
        .flatten();
    threads.take(MAX_THREADS).any(|thread| {
        fs::read_to_string(thread.path().join("stat")).is_ok_and(|stat| state(&stat) == Some('R'))
    })
}

/// Descriptors are counted only where their table has grown to half of the limit.
pub(super) fn open_files(pids: &[u32]) -> Option<Gauge> {
    const MAX_PROCESSES: usize = 16;
    let gauge = |pid: &u32| {
        let limit = field(&read(*pid, "limits"), "Max open files")?;
        field(&read(*pid, "status"), "FDSize:").filter(|size| size * 2 >= limit)?;
        let used = fs::read_dir(format!("/proc/{pid}/fd")).ok()?.count() as u64;
        Some(Gauge {
            resource: Resource::Files,
            used,
            limit,
            hits: 0,
        })
    };
    pids.iter()
        .take(MAX_PROCESSES)
        .filter_map(gauge)
        .min_by_key(|gauge| gauge.limit.saturating_sub(gauge.used))
}

/// `/dev/shm`, and each tmpfs that the service mounts.
pub(super) fn spaces(process: &Process) -> Vec<Gauge> {
    let mut points = BTreeSet::new();
    let table = process.table("mountinfo");
    for line in table.lines().filter(|line| line.contains(" - tmpfs ")) {
        let [_, _, _, "/", point, options, ..] = line.split(' ').collect::<Vec<_>>()[..] else {
            continue;
        };
        if options.starts_with("rw")
            && point != "/dev"
            && !point.starts_with("/sys/")
            && !point.starts_with("/proc/")
        {
            points.insert(point);
        }
    }
    let gauge = |point: &str| {
        let stat = nix::sys::statvfs::fstatvfs(&process.folder(point.as_ref())?)
            .ok()
            .filter(|stat| stat.blocks() > 0)?;
        let [limit, free] =
            [stat.blocks(), stat.blocks_free()].map(|blocks| blocks * stat.fragment_size());
        Some(Gauge {
            resource: Resource::Space(point.to_owned()),
            used: limit - free,
            limit,
            hits: 0,
        })
    };
    points
        .into_iter()
        .take(MAX_KEPT)
        .filter_map(gauge)
        .collect()
}

pub(super) fn by_name(pids: &[u32]) -> Vec<Processes> {
    let named = pids.iter().filter_map(|pid| {
        let name = read(*pid, "comm").trim().to_owned();
        // A session of PostgreSQL says in its title whose it is and whether it waits: `postgres: ann shop 10.0.1.5(41234) SELECT waiting`.
        let title = if name == "postgres" {
            read(*pid, "cmdline")
        } else {
            String::new()
        };
        let words = title
            .split([' ', '\0'])
            .filter_map(|word| word.split('(').next())
            .filter(|word| !word.is_empty());
        let line = if title.starts_with("postgres: ") {
            words.take(8).collect::<Vec<_>>().join(" ")
        } else {
            name
        };
        Some((line, state(&read(*pid, "stat"))?))
    });
    most_frequent(named)
        .map(|((line, state), count)| Processes { line, state, count })
        .collect()
}

pub(super) fn connections(process: &Process) -> Vec<Connections> {
    const ESTABLISHED: &str = "01";
    const LISTEN: &str = "0A";
    let table = process.table("net/tcp") + &process.table("net/tcp6");
    let in_state = |wanted: &'static str| {
        table.lines().filter_map(move |line| {
            let [_, local, remote, state, ..] = line.split_whitespace().collect::<Vec<_>>()[..]
            else {
                return None;
            };
            (state == wanted).then(|| end(local).zip(end(remote)))?
        })
    };
    let served: BTreeSet<u16> = in_state(LISTEN).map(|((_, port), _)| port).collect();
    let ends = in_state(ESTABLISHED).map(|((_, own), (peer, its))| {
        if served.contains(&own) {
            (peer, own, true)
        } else {
            (peer, its, false)
        }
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

/// An address and a port. The kernel prints each four bytes of the address as a number.
fn end(text: &str) -> Option<(IpAddr, u16)> {
    let (addr, port) = text.split_once(':')?;
    let words = (0..addr.len())
        .step_by(8)
        .filter_map(|at| u32::from_str_radix(addr.get(at..at + 8)?, 16).ok());
    let bytes: Vec<u8> = words.flat_map(u32::to_ne_bytes).collect();
    let addr = match <[u8; 4]>::try_from(&bytes[..]) {
        Ok(four) => four.into(),
        Err(_) => Ipv6Addr::from(<[u8; 16]>::try_from(bytes).ok()?).to_canonical(),
    };
    Some((addr, u16::from_str_radix(port, 16).ok()?))
}

fn most_frequent<T: Ord>(items: impl Iterator<Item = T>) -> impl Iterator<Item = (T, usize)> {
    let mut counts = BTreeMap::new();
    items.for_each(|item| *counts.entry(item).or_default() += 1);
    let mut counts: Vec<(T, usize)> = counts.into_iter().collect();
    counts.sort_by_key(|(_, count)| Reverse(*count));
    counts.into_iter().take(MAX_KEPT)
}
