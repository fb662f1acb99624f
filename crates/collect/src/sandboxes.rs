//! Settings of the network namespaces that the engine makes for load balancing: `ingress_sbox` and `lb_*`.

use super::firewall::Reader;
use super::netns::connect_all;
use super::{Artifact, ArtifactLocation, Session, files, kernel_stats, netlink, spawn_detached, why};
use nix::sched::{CloneFlags, setns};
use std::fs::{self, File};
use std::io::ErrorKind;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::thread;
use std::time::Duration;
use swarm_facts::balancer::{Backend, Rules, Sandbox};
use swarm_facts::host::Protocol;
use swarm_facts::network::Network;
use swarm_facts::{Fact, FactGroup, GapReason, artifact};

/// The maximum number of namespaces that are entered.
const MAX_NAMESPACES: usize = 64;
/// The column of the netmask in `/proc/net/route`.
const MASK: usize = 7;
/// The time that the engine gets to write a change to an IPVS table.
const CATCH_UP: Duration = Duration::from_millis(600);
/// The maximum number of connections to published ports, in all and for one port.
const CONNECTS: (usize, usize) = (128, 8);

pub(super) async fn sandboxes(session: &Session) -> Vec<Artifact> {
    let directory = files::exec_root(session).await.join("netns");
    let origin = format!("settings in the namespaces of {}", directory.display());
    let place = ArtifactLocation::of::<artifact::Sandboxes>(origin);
    if let Some(why) = session.elsewhere() {
        return vec![place.unavailable(why)];
    }
    let (networks, firewall) = (networks(session).await, Reader::of(session).await);
    // The thread ends in the last namespace that it entered.
    let all = spawn_detached(move || {
        let mut sandboxes = Vec::new();
        for (name, path) in names(&directory)? {
            if enter(&path)? {
                sandboxes.push((read(name, firewall, &networks)?, path));
            }
        }
        compare_again(&mut sandboxes, &networks)?;
        Ok(sandboxes.into_iter().map(|(sandbox, _)| sandbox).collect::<Vec<_>>())
    });
    vec![match all.await {
        Ok(sandboxes) => place.collected_as_json(&sandboxes),
        Err(why) => place.unavailable(why),
    }]
}

/// The namespaces of load balancers, sorted. Without the directory there are none.
fn names(directory: &Path) -> Result<Vec<(String, PathBuf)>, GapReason> {
    let entries = match fs::read_dir(directory) {
        Ok(entries) => entries,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        Err(error) => return Err(why(&error, &format!("read {}", directory.display()))),
    };
    let named =
        entries.flatten().filter_map(|entry| Some((entry.file_name().into_string().ok()?, entry.path())));
    let mut names: Vec<_> =
        named.filter(|(name, _)| name == "ingress_sbox" || name.starts_with("lb_")).collect();
    names.sort();
    names.truncate(MAX_NAMESPACES);
    Ok(names)
}

/// The networks of the engine, if it lists them in time.
async fn networks(session: &Session) -> Vec<Network> {
    if !session.options.needs.contains(&FactGroup::Networks) {
        return Vec::new();
    }
    match tokio::time::timeout(session.options.deadline, session.fact::<artifact::Networks>()).await {
        Ok(Fact::Seen(networks)) => networks.value.clone(),
        _ => Vec::new(),
    }
}

/// Whether this thread is in the namespace now. It may be gone, or be only the file of one that was removed.
fn enter(path: &Path) -> Result<bool, GapReason> {
    let namespace = match File::open(path) {
        Ok(namespace) => namespace,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(false),
        Err(error) => return Err(why(&error, &format!("open the network namespace {}", path.display()))),
    };
    match setns(namespace, CloneFlags::CLONE_NEWNET) {
        Ok(()) => Ok(true),
        Err(nix::Error::EINVAL) => Ok(false),
        Err(errno) => Err(why(&errno.into(), &format!("enter the network namespace {}", path.display()))),
    }
}

/// Reads the tables that differ from the engine's records a second time: a difference may be a change in progress.
fn compare_again(sandboxes: &mut [(Sandbox, PathBuf)], networks: &[Network]) -> Result<(), GapReason> {
    let differs = |sandbox: &Sandbox| {
        networks.iter().any(|network| sandbox.serves(network) && !sandbox.differences(network).is_empty())
    };
    let doubtful: Vec<_> = sandboxes.iter_mut().filter(|(sandbox, _)| differs(sandbox)).collect();
    if !doubtful.is_empty() {
        thread::sleep(CATCH_UP);
    }
    for (sandbox, path) in doubtful {
        sandbox.changing |= !enter(path)? || table() != sandbox.backends;
    }
    Ok(())
}

/// The settings of the namespace that this thread is in.
fn read(name: String, firewall: Reader, networks: &[Network]) -> Result<Sandbox, GapReason> {
    let value = |key: &str| fs::read_to_string(format!("/proc/sys/net/{key}")).ok();
    let number = |key: &str| value(key)?.trim().parse::<u64>().ok();
    let stats = fs::read_to_string("/proc/thread-self/net/stat/nf_conntrack").unwrap_or_default();
    let backends = table();
    let ruleset = backends.as_ref().filter(|all| !all.is_empty()).and_then(|_| firewall.all());
    let mut sandbox = Sandbox {
        name,
        ip_forward: value("ipv4/ip_forward").map(|value| value.trim() != "0"),
        conn_reuse_mode: number("ipv4/vs/conn_reuse_mode").and_then(|mode| u32::try_from(mode).ok()),
        conntrack_count: number("netfilter/nf_conntrack_count"),
        conntrack: kernel_stats::conntrack(&stats),
        interfaces: netlink::links().map_err(|error| netlink::gap(&error))?,
        has_default_route: fs::read_to_string("/proc/thread-self/net/route")
            .ok()
            .map(|table| table.lines().any(|route| route.split_whitespace().nth(MASK) == Some("00000000"))),
        rules: ruleset.map(|ruleset| Rules::of(&ruleset, number("ipv4/vs/conntrack") != Some(0))),
        // The engine adds a virtual server after its address and its rules, and removes it before them.
        changing: table() != backends,
        backends,
        connects: Vec::new(),
    };
    if let Some(ingress) = networks.iter().find(|network| network.ingress && sandbox.serves(network)) {
        sandbox.connects = connect_all(published(&sandbox, ingress))
            .map_err(|error| why(&error, "probe the published ports"))?;
    }
    Ok(sandbox)
}

/// Where the routing mesh delivers TCP: to the published port of a task, which a rule in the task turns into its target port.
fn published(sandbox: &Sandbox, ingress: &Network) -> Vec<SocketAddr> {
    let is_tcp =
        |port| sandbox.rules.as_ref().is_none_or(|it| it.marked_ports.contains(&(port, Protocol::Tcp)));
    let ports = ingress.ports.iter().filter(|port| is_tcp(port.published));
    let targets = ports.flat_map(|port| {
        let tasks = ingress.servers.iter().filter(|it| it.service == port.service).flat_map(|it| &it.tasks);
        tasks.take(CONNECTS.1).map(|addr| SocketAddr::new(*addr, port.published))
    });
    targets.take(CONNECTS.0).collect()
}

/// The IPVS table of the namespace that this thread is in.
fn table() -> Option<Vec<Backend>> {
    fs::read_to_string("/proc/thread-self/net/ip_vs").ok().map(|table| backends(&table))
}

/// The real servers of the virtual servers by firewall mark, which is how the engine balances.
fn backends(table: &str) -> Vec<Backend> {
    let mut mark = None;
    let mut backends = Vec::new();
    for line in table.lines() {
        let words: Vec<&str> = line.split_whitespace().collect();
        match words[..] {
            ["FWM", number, ..] => mark = u32::from_str_radix(number, 16).ok(),
            ["->", server, _, weight, ..] => {
                let addr = server.split_once(':').and_then(|(addr, _)| u32::from_str_radix(addr, 16).ok());
                if let (Some(mark), Some(addr), Ok(weight)) = (mark, addr, weight.parse()) {
                    backends.push(Backend { mark, addr: Ipv4Addr::from(addr).into(), weight });
                }
            }
            _ => mark = None,
        }
    }
    backends.sort();
    backends
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_the_backends_of_firewall_marks() {
        let table = "IP Virtual Server version 1.2.1 (size=4096)\n\
                     Prot LocalAddress:Port Scheduler Flags\n\
                     \u{20} -> RemoteAddress:Port Forward Weight ActiveConn InActConn\n\
                     FWM  00000100 rr\n\
                     \u{20} -> 0A000106:0000      Masq    1      0          0\n\
                     \u{20} -> 0A000105:0000      Masq    0      2          0\n\
                     TCP  0A000102:0050 rr\n\
                     \u{20} -> 0A000107:0050      Masq    1      0          0\n";
        let backend = |addr: &str, weight| Backend { mark: 256, addr: addr.parse().unwrap(), weight };
        assert_eq!(backends(table), [backend("10.0.1.5", 0), backend("10.0.1.6", 1)]);
        assert!(backends("").is_empty());
    }

    #[test]
    fn only_namespaces_of_load_balancers_are_read() {
        let directory = tempfile::tempdir().unwrap();
        for name in ["lb_b", "lb_a", "ingress_sbox", "1-abc", "default"] {
            fs::write(directory.path().join(name), "").unwrap();
        }
        let names: Vec<_> = names(directory.path()).unwrap().into_iter().map(|(name, _)| name).collect();
        assert_eq!(names, ["ingress_sbox", "lb_a", "lb_b"]);
        assert!(super::names(&directory.path().join("none")).unwrap().is_empty());
        // A file that is no namespace is what a removed one leaves.
        let plain = directory.path().join("lb_a");
        assert_eq!(std::thread::spawn(move || enter(&plain)).join().unwrap(), Ok(false));
    }
}
