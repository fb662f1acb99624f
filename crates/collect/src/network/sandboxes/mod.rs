//! Examines the network namespaces that the engine makes for load balancing: `ingress_sbox` and `lb_*`.

mod follow;
mod mesh_probe;
mod mesh_rules;
mod vip_probe;

use crate::engine::api::inspect_network_again;
use crate::engine::settings;
use crate::kernel::firewall::Reader;
use crate::kernel::{counters, ipvs, netlink};
use crate::{Artifact, ArtifactLocation, Session, io_gap, join_all, spawn_detached};
use mesh_probe::{MeshProbe, has_failed};
use mesh_rules::{count_mesh_rules, has_other_mesh_rules};
use nix::sched::{CloneFlags, setns};
use std::fs::{self, File};
use std::io::ErrorKind;
use std::panic::resume_unwind;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};
use swarm_facts::balancer::maps::Maps;
use swarm_facts::balancer::{Backend, Rules, Sandbox};
use swarm_facts::engine::Info;
use swarm_facts::firewall::Ruleset;
use swarm_facts::network::Network;
use swarm_facts::{Fact, FactGroup, GapReason, artifact};
use swarm_os::proc_table;
use tracing::debug;
use vip_probe::VipTrials;

/// The maximum number of namespaces that are entered.
const MAX_NAMESPACES: usize = 64;
/// The column of the netmask in `/proc/net/route`.
const MASK_COLUMN: usize = 7;
/// The most time that the engine gets to write a change to the table of a load balancer.
const MAX_CATCH_UP: Duration = Duration::from_secs(2);
/// How long a new load balancer may stay empty.
const SET_UP_TIME: Duration = Duration::from_secs(15);

pub(crate) async fn collect_sandboxes(session: &Session) -> Vec<Artifact> {
    let directory = settings::namespace_folder(session).await;
    let origin = format!("settings in the namespaces of {}", directory.display());
    let place = ArtifactLocation::of::<artifact::Sandboxes>(origin);
    if let Some(why) = session.off_node_gap() {
        return vec![place.unavailable(why)];
    }

    let networks = list_networks(session).await;
    // An engine that has listed its networks also answers this request.
    let uses_nftables = !networks.is_empty()
        && (session.fact::<artifact::Info>().await.peek()).is_some_and(Info::uses_nftables);
    let tables = TableReader {
        firewall: Reader::of(session).await,
        uses_nftables,
    };
    let may_have_namespaces = settings::may_have_namespaces(session).await;
    // A longer time limit stands for a slower node.
    let catch_up = (session.options.request_deadline * 3 / 10).min(MAX_CATCH_UP);
    let listed = networks.clone();
    let rules_before = count_mesh_rules(session, &networks).await;
    let read = spawn_detached(move || {
        read_sandboxes(&directory, tables, &listed, may_have_namespaces, catch_up)
    });
    let mut sandboxes = match read.await {
        Ok(sandboxes) => sandboxes,
        Err(why) => return vec![place.unavailable(why)],
    };

    if let Some(before) = rules_before
        && has_other_mesh_rules(before, tables.firewall).await
    {
        let is_ingress = |sandbox: &&mut Sandbox| {
            networks
                .iter()
                .any(|network| network.ingress && sandbox.serves(network))
        };
        sandboxes
            .iter_mut()
            .filter(is_ingress)
            .for_each(|sandbox| sandbox.changing = true);
    }

    let followed = sandboxes
        .iter_mut()
        .filter(|sandbox| !sandbox.followed.is_empty() || has_failed(sandbox));
    join_all(followed.map(|sandbox| confirm_tasks(session, sandbox, &networks))).await;
    vec![place.collected_as_json(&sandboxes)]
}

/// The engine listed its tasks before the tables were read. If it lists others now, a new task would be taken for a stale backend.
async fn confirm_tasks(session: &Session, sandbox: &mut Sandbox, networks: &[Network]) {
    let Some(before) = networks.iter().find(|network| sandbox.serves(network)) else {
        return;
    };
    let Some(now) = inspect_network_again(session, before).await else {
        sandbox.followed.clear();
        return;
    };
    let mut doubtful = sandbox.doubtful_servers(before);
    let is_silent = |vip| sandbox.connects_through.iter().any(|it| it.addr == vip);
    doubtful.extend(before.servers.iter().filter(|server| is_silent(server.vip)));
    sandbox.changing |= doubtful.iter().any(|server| !now.servers.contains(server));
}

/// The calling thread stays in the last namespace that it enters.
fn read_sandboxes(
    directory: &Path,
    tables: TableReader,
    networks: &[Network],
    may_have_namespaces: bool,
    catch_up: Duration,
) -> Result<Vec<Sandbox>, GapReason> {
    let probe = MeshProbe::from_this_namespace(networks, tables.uses_nftables)?;
    let mut sandboxes = Vec::new();
    let names = list_balancer_namespaces(directory)?;
    let listed = names.len();
    for (name, path) in names {
        if try_enter(&path)? {
            let mut sandbox = read_sandbox(name, tables)?;
            sandbox.changing |= has_no_vip(&sandbox, networks) && is_new(&path);
            sandboxes.push((sandbox, path));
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

    let first_look = Instant::now();
    try_balancers(sandboxes.iter_mut(), networks, &probe)?;
    // A difference from the engine's records, or a failed connection, may be a change in progress.
    let needs_second_look =
        |sandbox: &Sandbox| doubtful_network(sandbox, networks).is_some() || has_failed(sandbox);
    if sandboxes
        .iter()
        .any(|(sandbox, _)| needs_second_look(sandbox))
    {
        follow_doubtful_services(&mut sandboxes, networks, &probe);
        thread::sleep(catch_up.saturating_sub(first_look.elapsed()));
        look_again(&mut sandboxes, tables, networks, &probe)?;
    }

    Ok(sandboxes
        .into_iter()
        .map(|(sandbox, _)| sandbox)
        .collect::<Vec<_>>())
}

/// The engine makes a load balancer for a node's first task on an overlay, and fills it only when that task starts.
fn has_no_vip(sandbox: &Sandbox, networks: &[Network]) -> bool {
    let is_held = |vip| sandbox.interfaces.iter().any(|it| it.holds(vip));
    let mut overlays = networks.iter().filter(|network| !network.ingress);
    overlays.any(|it| sandbox.serves(it) && !it.servers.iter().any(|server| is_held(server.vip)))
}

/// The file of a namespace has the time at which it was mounted.
fn is_new(namespace: &Path) -> bool {
    let made = fs::metadata(namespace).and_then(|metadata| metadata.modified());
    made.is_ok_and(|made| made.elapsed().is_ok_and(|age| age < SET_UP_TIME))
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

/// Connects through each load balancer. Each gets a thread, so that their timeouts run at once.
fn try_balancers<'s>(
    sandboxes: impl Iterator<Item = &'s mut (Sandbox, PathBuf)>,
    networks: &[Network],
    probe: &MeshProbe<'_>,
) -> Result<(), GapReason> {
    let try_balancer = |sandbox: &mut Sandbox, path: &Path| {
        let has_table = sandbox.maps.is_some() || sandbox.backends.is_some();
        match networks.iter().find(|network| sandbox.serves(network)) {
            Some(network) if network.ingress => probe.run(sandbox, path)?,
            // With direct server return, the answer does not pass the load balancer.
            Some(network) if network.dsr => {
                sandbox.untried_vips = VipTrials::default().untried(network);
            }
            Some(network) if has_table => {
                let trials = vip_probe::try_vips(sandbox, path, network)
                    .map_err(|error| io_gap(&error, "probe the VIPs"))?;
                sandbox.untried_vips = trials.untried(network);
                sandbox.connects_through = trials.failed;
            }
            _ => {}
        }
        Ok(())
    };
    thread::scope(|scope| {
        let threads = sandboxes.map(|(it, path)| scope.spawn(|| try_balancer(it, path)));
        let mut threads = Vec::from_iter(threads).into_iter();
        threads.try_for_each(|thread| thread.join().unwrap_or_else(|panic| resume_unwind(panic)))
    })
}

/// The network of a load balancer whose tables look wrong.
fn doubtful_network<'a>(sandbox: &Sandbox, networks: &'a [Network]) -> Option<&'a Network> {
    let network = networks.iter().find(|network| sandbox.serves(network))?;
    (!sandbox.doubtful_servers(network).is_empty()).then_some(network)
}

/// Each load balancer gets a thread, so that their timeouts run at once.
fn follow_doubtful_services(
    sandboxes: &mut [(Sandbox, PathBuf)],
    networks: &[Network],
    probe: &MeshProbe<'_>,
) {
    thread::scope(|scope| {
        for (sandbox, path) in sandboxes {
            // With direct server return, a packet keeps the VIP as its destination.
            let Some(network) = doubtful_network(sandbox, networks).filter(|own| !own.dsr) else {
                continue;
            };
            scope.spawn(move || {
                let followed = if network.ingress {
                    probe.follow_doubtful_ports(sandbox, path, network)
                } else {
                    vip_probe::follow_doubtful_vips(sandbox, path, network)
                };
                match followed {
                    Ok(followed) => sandbox.followed = followed,
                    Err(error) => debug!("follow connections through {}: {error}", sandbox.name),
                }
            });
        }
    });
}

/// Repeats failed connections, and notes which tables have changed. All tables are read, because a task in one of them is the
/// evidence that it is missing from another.
fn look_again(
    sandboxes: &mut [(Sandbox, PathBuf)],
    tables: TableReader,
    networks: &[Network],
    probe: &MeshProbe<'_>,
) -> Result<(), GapReason> {
    let failed = sandboxes.iter_mut().filter(|(it, _)| has_failed(it));
    try_balancers(failed, networks, probe)?;
    for (sandbox, path) in sandboxes {
        if !try_enter(path)? || tables.read()?.differ_from(sandbox) {
            sandbox.changing = true;
        }
    }
    Ok(())
}

/// Reads the tables of whichever namespace the thread is in.
#[derive(Clone, Copy)]
struct TableReader {
    firewall: Reader,
    uses_nftables: bool,
}

/// What decides where a load balancer sends connections.
struct Tables {
    /// `None` without IPVS.
    ipvs: Option<Vec<Backend>>,
    maps: Option<Maps>,
    /// The rules that lead packets to IPVS, if that has backends.
    ipvs_rules: Option<Ruleset>,
}

impl TableReader {
    fn read(self) -> Result<Tables, GapReason> {
        let ipvs = read_ipvs_table()?;
        let ruleset = self.firewall.all();
        let has_ipvs_backends = ipvs.iter().flatten().next().is_some();
        let (maps, ipvs_rules) = match ruleset {
            _ if has_ipvs_backends => (None, ruleset),
            Some(ruleset) if self.uses_nftables => (Maps::of_nftables_engine(&ruleset), None),
            Some(ruleset) => (Maps::of(&ruleset), None),
            None => (None, None),
        };
        Ok(Tables {
            ipvs,
            maps,
            ipvs_rules,
        })
    }
}

impl Tables {
    fn differ_from(&self, sandbox: &Sandbox) -> bool {
        self.ipvs != sandbox.backends || self.maps != sandbox.maps
    }
}

fn read_ipvs_table() -> Result<Option<Vec<Backend>>, GapReason> {
    ipvs::list_backends().map_err(|error| io_gap(&error, "read the IPVS table"))
}

/// The settings of the namespace that this thread is in.
fn read_sandbox(name: String, reader: TableReader) -> Result<Sandbox, GapReason> {
    let value = |key: &str| fs::read_to_string(format!("/proc/sys/net/{key}")).ok();
    let number = |key: &str| value(key)?.trim().parse::<u64>().ok();
    let stats = proc_table::text("/proc/thread-self/net/stat/nf_conntrack").unwrap_or_default();
    let tables = reader.read()?;

    // `vs/conntrack` counts as switched on unless it is known to be 0.
    let has_ipvs_conntrack = || number("ipv4/vs/conntrack") != Some(0);
    let ipvs_rules = tables.ipvs_rules.as_ref();

    let mut sandbox = Sandbox {
        name,
        ip_forward: value("ipv4/ip_forward").map(|value| value.trim() != "0"),
        conn_reuse_mode: number("ipv4/vs/conn_reuse_mode")
            .and_then(|mode| u32::try_from(mode).ok()),
        conntrack_count: number("netfilter/nf_conntrack_count"),
        conntrack: counters::parse_conntrack(&stats),
        interfaces: netlink::list_interfaces().map_err(|error| netlink::to_gap(&error))?,
        has_default_route: has_default_route(),
        rules: ipvs_rules.map(|ruleset| Rules::of(ruleset, has_ipvs_conntrack())),
        backends: tables.ipvs,
        maps: tables.maps,
        ..Sandbox::default()
    };
    // The engine adds a service to the table after its address and rules, and removes it before them.
    // So if the table is unchanged, the addresses and rules that were read in between match it.
    sandbox.changing = match sandbox.maps {
        Some(_) => reader.read()?.differ_from(&sandbox),
        None => read_ipvs_table()? != sandbox.backends,
    };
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_namespace_is_new_for_a_short_time() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let now = std::time::SystemTime::now();
        for (age, expected) in [(SET_UP_TIME / 15, true), (SET_UP_TIME * 2, false)] {
            file.as_file().set_modified(now - age).unwrap();
            assert_eq!(is_new(file.path()), expected);
        }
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
