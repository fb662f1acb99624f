//! Settings of the network namespaces that the engine makes for load balancing: `ingress_sbox` and `lb_*`.

use crate::engine::settings;
use crate::kernel::firewall::Reader;
use crate::kernel::{counters, ipvs, netlink};
use crate::workloads::netns::connect_all;
use crate::{Artifact, ArtifactLocation, Session, io_gap, spawn_detached};
use nix::sched::{CloneFlags, setns};
use std::fs::{self, File};
use std::io::ErrorKind;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::Duration;
use swarm_facts::balancer::{Backend, Rules, Sandbox};
use swarm_facts::host::Protocol;
use swarm_facts::network::{MeshPort, Network};
use swarm_facts::{Fact, FactGroup, GapReason, artifact};
use swarm_os::proc_table;

/// The maximum number of namespaces that are entered.
const MAX_NAMESPACES: usize = 64;
/// The column of the netmask in `/proc/net/route`.
const MASK_COLUMN: usize = 7;
/// The time that the engine gets to write a change to an IPVS table.
const CATCH_UP: Duration = Duration::from_millis(600);
/// Limits the probes of published ports.
const MAX_CONNECTS: usize = 128;
const MAX_CONNECTS_PER_PORT: usize = 8;

pub(crate) async fn collect_sandboxes(session: &Session) -> Vec<Artifact> {
    let directory = settings::namespace_folder(session).await;
    let origin = format!("settings in the namespaces of {}", directory.display());
    let place = ArtifactLocation::of::<artifact::Sandboxes>(origin);
    if let Some(why) = session.off_node_gap() {
        return vec![place.unavailable(why)];
    }

    let networks = list_networks(session).await;
    let firewall = Reader::of(session).await;
    let may_have_namespaces = settings::may_have_namespaces(session).await;
    let read = spawn_detached(move || {
        read_sandboxes(&directory, firewall, &networks, may_have_namespaces)
    });
    match read.await {
        Ok(sandboxes) => vec![place.collected_as_json(&sandboxes)],
        Err(why) => vec![place.unavailable(why)],
    }
}

/// The calling thread stays in the last namespace that it enters.
fn read_sandboxes(
    directory: &Path,
    firewall: Reader,
    networks: &[Network],
    may_have_namespaces: bool,
) -> Result<Vec<Sandbox>, GapReason> {
    let mut sandboxes = Vec::new();
    let names = list_balancer_namespaces(directory)?;
    let listed = names.len();
    for (name, path) in names {
        if try_enter(&path)? {
            sandboxes.push((read_sandbox(name, firewall, networks)?, path));
        }
    }

    // A removed namespace leaves its file behind for a while. But if the engine has mounted namespaces and none of several
    // files can be entered, this process cannot see the engine's mounts.
    if may_have_namespaces && listed > 1 && sandboxes.is_empty() {
        let what = format!(
            "no namespace in {} can be entered from here",
            directory.display()
        );
        return Err(GapReason::Unreachable { what });
    }

    compare_again(&mut sandboxes, networks)?;
    Ok(sandboxes
        .into_iter()
        .map(|(sandbox, _)| sandbox)
        .collect::<Vec<_>>())
}

/// The namespaces of load balancers, sorted. Without the directory there are none.
fn list_balancer_namespaces(directory: &Path) -> Result<Vec<(String, PathBuf)>, GapReason> {
    let entries = match fs::read_dir(directory) {
        Ok(entries) => entries,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        Err(error) => return Err(io_gap(&error, &format!("read {}", directory.display()))),
    };

    let named = entries
        .flatten()
        .filter_map(|entry| Some((entry.file_name().into_string().ok()?, entry.path())));
    let mut names: Vec<_> = named
        .filter(|(name, _)| name == "ingress_sbox" || name.starts_with("lb_"))
        .collect();
    names.sort();
    names.truncate(MAX_NAMESPACES);
    Ok(names)
}

/// The networks of the engine, if it lists them in time.
async fn list_networks(session: &Session) -> Vec<Network> {
    if !session.options.needs.contains(&FactGroup::Networks) {
        return Vec::new();
    }
    match tokio::time::timeout(
        session.options.deadline,
        session.fact::<artifact::Networks>(),
    )
    .await
    {
        Ok(Fact::Seen(networks)) => networks.value.clone(),
        _ => Vec::new(),
    }
}

/// Returns `false` if the namespace is gone, or if only its file is left.
fn try_enter(path: &Path) -> Result<bool, GapReason> {
    let namespace = match File::open(path) {
        Ok(namespace) => namespace,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(false),
        Err(error) => {
            return Err(io_gap(
                &error,
                &format!("open the network namespace {}", path.display()),
            ));
        }
    };
    match setns(namespace, CloneFlags::CLONE_NEWNET) {
        Ok(()) => Ok(true),
        // No namespace is mounted on the file.
        Err(nix::Error::EINVAL) => Ok(false),
        Err(errno) => Err(io_gap(
            &errno.into(),
            &format!("enter the network namespace {}", path.display()),
        )),
    }
}

/// Reads the tables that differ from the engine's records a second time: a difference may be a change in progress.
fn compare_again(
    sandboxes: &mut [(Sandbox, PathBuf)],
    networks: &[Network],
) -> Result<(), GapReason> {
    let differs = |sandbox: &Sandbox| {
        networks
            .iter()
            .any(|network| sandbox.serves(network) && !sandbox.differences(network).is_empty())
    };
    let doubtful: Vec<_> = sandboxes
        .iter_mut()
        .filter(|(sandbox, _)| differs(sandbox))
        .collect();
    if !doubtful.is_empty() {
        thread::sleep(CATCH_UP);
    }
    for (sandbox, path) in doubtful {
        if !try_enter(path)? || read_ipvs_table()? != sandbox.backends {
            sandbox.changing = true;
        }
    }
    Ok(())
}

/// The settings of the namespace that this thread is in.
fn read_sandbox(
    name: String,
    firewall: Reader,
    networks: &[Network],
) -> Result<Sandbox, GapReason> {
    let value = |key: &str| fs::read_to_string(format!("/proc/sys/net/{key}")).ok();
    let number = |key: &str| value(key)?.trim().parse::<u64>().ok();
    let stats = proc_table::text("/proc/thread-self/net/stat/nf_conntrack").unwrap_or_default();
    let backends = read_ipvs_table()?;
    let has_backends = backends
        .as_ref()
        .is_some_and(|backends| !backends.is_empty());
    let ruleset = if has_backends { firewall.all() } else { None };

    // `vs/conntrack` counts as switched on unless it is known to be 0.
    let has_ipvs_conntrack = || number("ipv4/vs/conntrack") != Some(0);

    let mut sandbox = Sandbox {
        name,
        ip_forward: value("ipv4/ip_forward").map(|value| value.trim() != "0"),
        conn_reuse_mode: number("ipv4/vs/conn_reuse_mode")
            .and_then(|mode| u32::try_from(mode).ok()),
        conntrack_count: number("netfilter/nf_conntrack_count"),
        conntrack: counters::parse_conntrack(&stats),
        interfaces: netlink::list_interfaces().map_err(|error| netlink::to_gap(&error))?,
        has_default_route: has_default_route(),
        rules: ruleset.map(|ruleset| Rules::of(&ruleset, has_ipvs_conntrack())),
        // The engine adds a virtual server after its address and rules, and removes it before them.
        // So if the IPVS table is unchanged, the addresses and rules that were read in between match it.
        changing: read_ipvs_table()? != backends,
        backends,
        connects: Vec::new(),
    };

    if let Some(ingress) = networks
        .iter()
        .find(|network| network.ingress && sandbox.serves(network))
    {
        sandbox.connects = connect_all(mesh_targets(&sandbox, ingress))
            .map_err(|error| io_gap(&error, "probe the published ports"))?;
    }
    Ok(sandbox)
}

fn has_default_route() -> Option<bool> {
    let table = proc_table::text("/proc/thread-self/net/route").ok()?;
    Some(
        table
            .lines()
            .any(|route| route.split_whitespace().nth(MASK_COLUMN) == Some("00000000")),
    )
}

/// Lists the addresses to which the routing mesh delivers TCP. It uses the published port, which a rule in the task translates.
fn mesh_targets(sandbox: &Sandbox, ingress: &Network) -> Vec<SocketAddr> {
    let mut ports: Vec<_> = ingress
        .ports
        .iter()
        .filter(|port| is_tcp_port_of_service(port, sandbox, ingress))
        .collect();
    ports.dedup_by_key(|port| port.published);

    let mut targets = Vec::new();
    for port in ports {
        let tasks = ingress
            .servers
            .iter()
            .filter(|server| server.service == port.service)
            .flat_map(|server| &server.tasks);
        for addr in tasks.take(MAX_CONNECTS_PER_PORT) {
            targets.push(SocketAddr::new(*addr, port.published));
        }
    }
    targets.truncate(MAX_CONNECTS);
    targets
}

fn is_tcp_port_of_service(port: &MeshPort, sandbox: &Sandbox, ingress: &Network) -> bool {
    // The firewall marks each published port with its protocol. If the rules are unknown, TCP is assumed.
    let is_tcp = sandbox.rules.as_ref().is_none_or(|rules| {
        rules
            .marked_ports
            .contains(&(port.published, Protocol::Tcp))
    });
    // The engine lists the ports without a protocol, so if two services share a number, it is unknown which one has it for TCP.
    is_tcp
        && ingress
            .ports
            .iter()
            .filter(|other| other.published == port.published)
            .all(|other| other.service == port.service)
}

/// The IPVS table of the namespace that this thread is in; `None` without IPVS.
fn read_ipvs_table() -> Result<Option<Vec<Backend>>, GapReason> {
    ipvs::list_backends().map_err(|error| io_gap(&error, "read the IPVS table"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use swarm_facts::network::VirtualServer;

    #[test]
    fn only_ports_that_a_service_certainly_has_for_tcp_are_probed() {
        use Protocol::{Tcp, Udp};
        let port = |(service, published): (&str, u16)| MeshPort {
            service: service.into(),
            published,
            target: 80,
        };
        let server = |(service, host): (&str, u8)| VirtualServer {
            service: service.into(),
            vip: [10, 0, 0, 2].into(),
            mark: host.into(),
            tasks: vec![[10, 0, 0, host].into()],
        };
        let ingress = Network {
            ports: [
                ("dns", 53),
                ("dns", 53),
                ("dns", 443),
                ("dns", 514),
                ("web", 443),
            ]
            .map(port)
            .into(),
            servers: [("dns", 5), ("web", 6)].map(server).into(),
            ..Network::default()
        };
        let marked_ports = [(53, Tcp), (53, Udp), (443, Tcp), (443, Udp), (514, Udp)].into();
        let sandbox = Sandbox {
            rules: Some(Rules {
                marked_ports,
                ..Rules::default()
            }),
            ..Sandbox::default()
        };
        assert_eq!(
            mesh_targets(&sandbox, &ingress),
            [SocketAddr::from(([10, 0, 0, 5], 53))]
        );
    }

    #[test]
    fn only_namespaces_of_load_balancers_are_read() {
        let directory = tempfile::tempdir().unwrap();
        for name in ["lb_b", "lb_a", "ingress_sbox", "1-abc", "default"] {
            fs::write(directory.path().join(name), "").unwrap();
        }
        let names: Vec<_> = list_balancer_namespaces(directory.path())
            .unwrap()
            .into_iter()
            .map(|(name, _)| name)
            .collect();
        assert_eq!(names, ["ingress_sbox", "lb_a", "lb_b"]);
        assert!(
            list_balancer_namespaces(&directory.path().join("none"))
                .unwrap()
                .is_empty()
        );
        // A file that is no namespace is what a removed one leaves.
        let plain = directory.path().join("lb_a");
        assert_eq!(
            std::thread::spawn(move || try_enter(&plain))
                .join()
                .unwrap(),
            Ok(false)
        );
    }
}
