//! Tries the load balancer of the routing mesh with connections, whatever implements it.
//!
//! Each published port is tried twice: from the load balancer straight to each task, and from the node through the load balancer.
//! The second goes to its address on docker_gwbridge. At the node's own address, dockerd or docker-proxy could answer in its place.

use super::follow::{Target, follow_connections};
use super::try_enter;
use crate::network::probe::tcp;
use crate::workloads::netns::connect_all;
use crate::{io_gap, join_all};
use nix::sched::{CloneFlags, setns};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::time::{Duration, Instant};
use swarm_facts::GapReason;
use swarm_facts::balancer::{FollowedConnections, Sandbox};
use swarm_facts::container::Connect;
use swarm_facts::host::Protocol;
use swarm_facts::link::Outcome;
use swarm_facts::network::{MeshPort, Network};

/// Limits the connections to tasks.
const MAX_CONNECTS: usize = 128;
const MAX_CONNECTS_PER_PORT: usize = 8;
const MAX_FOLLOWED_PORTS: usize = 8;
/// The load balancer picks a task for each connection, so a port is tried several times, as long as that is quick.
const ATTEMPTS_THROUGH: usize = 8;
const TIME_FOR_ATTEMPTS: Duration = Duration::from_millis(20);
const CONNECT_TIMEOUT: Duration = Duration::from_millis(300);

pub(super) struct MeshProbe<'a> {
    /// The network namespace of the node.
    node: File,
    networks: &'a [Network],
    uses_nftables: bool,
}

impl<'a> MeshProbe<'a> {
    /// The calling thread has to be in the namespace of the node.
    pub(super) fn from_this_namespace(
        networks: &'a [Network],
        uses_nftables: bool,
    ) -> Result<Self, GapReason> {
        let node = File::open("/proc/thread-self/ns/net")
            .map_err(|error| io_gap(&error, "open the network namespace of the node"))?;
        Ok(Self {
            node,
            networks,
            uses_nftables,
        })
    }

    /// Makes the connections if this is the load balancer of the routing mesh, and stores their results in it.
    pub(super) fn run(&self, sandbox: &mut Sandbox, path: &Path) -> Result<(), GapReason> {
        let mut networks = self.networks.iter();
        let Some(ingress) = networks.find(|network| network.ingress && sandbox.serves(network))
        else {
            return Ok(());
        };
        if !try_enter(path)? {
            return Ok(());
        }
        let to_gap = |error: io::Error| io_gap(&error, "probe the published ports");
        sandbox.connects = connect_all(mesh_targets(sandbox, ingress)).map_err(to_gap)?;
        sandbox.connects_through = self.connect_through(sandbox).map_err(to_gap)?;
        Ok(())
    }

    /// Follows connections to one published port of each service whose backends look wrong.
    pub(super) fn follow_doubtful_ports(
        &self,
        sandbox: &Sandbox,
        path: &Path,
        ingress: &Network,
    ) -> io::Result<Vec<FollowedConnections>> {
        let Some(addr) = self.address_on_gateway_bridge(sandbox) else {
            return Ok(Vec::new());
        };
        let servers = sandbox.doubtful_servers(ingress).into_iter();
        let targets = servers.filter_map(|server| {
            let port = ingress.ports.iter().find(|port| {
                port.service == server.service
                    && is_tcp_port_of_service(port, sandbox, ingress)
                    && sandbox.expects_tcp_at(port.published)
            })?;
            Some(Target {
                service: &server.service,
                addr: (addr, port.published).into(),
                backends: sandbox.possible_backends(ingress, server),
            })
        });
        let targets = Vec::from_iter(targets.take(MAX_FOLLOWED_PORTS));
        follow_connections(&targets, path, &self.node)
    }

    fn connect_through(&self, sandbox: &Sandbox) -> io::Result<Vec<Connect>> {
        // An engine that needs IPVS has nothing to try on a kernel without it.
        let can_balance =
            self.uses_nftables || sandbox.maps.is_some() || sandbox.backends.is_some();
        let ports = ports_with_answering_tasks(&sandbox.connects);
        let Some(addr) = self.address_on_gateway_bridge(sandbox) else {
            return Ok(Vec::new());
        };
        if !can_balance || ports.is_empty() {
            return Ok(Vec::new());
        }

        setns(&self.node, CloneFlags::CLONE_NEWNET)?;
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()?;
        let attempts = ports.into_iter().map(|port| try_port((addr, port).into()));
        Ok(runtime.block_on(join_all(attempts)))
    }

    fn address_on_gateway_bridge(&self, sandbox: &Sandbox) -> Option<IpAddr> {
        let mut networks = self.networks.iter();
        let bridge = networks.find(|network| network.name == "docker_gwbridge")?;
        let interfaces = sandbox.interfaces.iter();
        interfaces
            .flat_map(|interface| &interface.addresses)
            .map(|address| address.addr)
            .find(|addr| addr.is_ipv4() && bridge.subnet_of(*addr).is_some())
    }
}

/// Whether a connection through this load balancer has failed.
pub(super) fn has_failed(sandbox: &Sandbox) -> bool {
    let mut attempts = sandbox.connects_through.iter();
    attempts.any(|connect| connect.outcome != Outcome::Open)
}

/// Only at these ports is a failure the fault of the load balancer.
fn ports_with_answering_tasks(to_tasks: &[Connect]) -> Vec<u16> {
    let mut all_answer = BTreeMap::new();
    for connect in to_tasks {
        *all_answer.entry(connect.port).or_insert(true) &= connect.outcome == Outcome::Open;
    }
    all_answer.retain(|_, all_answer| *all_answer);
    all_answer.into_keys().collect()
}

/// Returns the first failure, or else a success. The connections are made one at a time, so that they fit into any backlog.
async fn try_port(target: SocketAddr) -> Connect {
    let began = Instant::now();
    let mut outcome = Outcome::Open;
    for _ in 0..ATTEMPTS_THROUGH {
        outcome = tcp::connect_despite_loss(target, CONNECT_TIMEOUT).await;
        if outcome != Outcome::Open || began.elapsed() > TIME_FOR_ATTEMPTS {
            break;
        }
    }
    Connect {
        addr: target.ip(),
        port: target.port(),
        outcome,
        took_us: u64::try_from(began.elapsed().as_micros()).unwrap_or(u64::MAX),
    }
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
        let servers = ingress.servers.iter();
        let tasks = servers
            .filter(|server| server.service == port.service)
            .flat_map(|server| &server.tasks);
        let serving = tasks_with_port(port.published, tasks.copied().collect(), sandbox);
        for addr in serving.iter().take(MAX_CONNECTS_PER_PORT) {
            targets.push(SocketAddr::new(*addr, port.published));
        }
    }
    targets.truncate(MAX_CONNECTS);
    targets
}

/// While an update changes the ports of a service, its old and its new tasks have different ones.
fn tasks_with_port(port: u16, mut tasks: Vec<IpAddr>, sandbox: &Sandbox) -> Vec<IpAddr> {
    if let Some(maps) = &sandbox.maps {
        let backends = Vec::from_iter(maps.ports.iter().filter(|backend| backend.port == port));
        // A port that the map has lost is tried at all tasks.
        tasks.retain(|task| backends.is_empty() || backends.iter().any(|it| it.addr == *task));
        return tasks;
    }

    // IPVS has a mark for each set of ports, and it is not known which is whose.
    let backends = sandbox.backends.iter().flatten();
    let own = backends.filter(|backend| backend.weight > 0 && tasks.contains(&backend.addr));
    if BTreeSet::from_iter(own.map(|backend| backend.mark)).len() > 1 {
        tasks.clear();
    }
    tasks
}

fn is_tcp_port_of_service(port: &MeshPort, sandbox: &Sandbox, ingress: &Network) -> bool {
    // The load balancer has each published port with its protocol. If it has lost the port, or its rules are unknown, TCP is assumed.
    let protocols = sandbox.protocols_of(port.published).unwrap_or_default();
    let is_tcp = protocols.is_empty() || protocols.contains(&Some(Protocol::Tcp));
    // The engine lists the ports without a protocol, so if two services share a number, it is unknown which one has it for TCP.
    is_tcp
        && ingress
            .ports
            .iter()
            .filter(|other| other.published == port.published)
            .all(|other| other.service == port.service)
}

#[cfg(test)]
mod tests {
    use super::*;
    use swarm_facts::balancer::Rules;
    use swarm_facts::balancer::maps::{Maps, PortBackend};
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
    fn an_old_task_is_not_tried_at_a_port_that_an_update_adds() {
        let [old, new] = [5, 6].map(|host| IpAddr::from([10, 0, 0, host]));
        let backend = |(port, addr)| PortBackend {
            port,
            protocol: Some(Protocol::Tcp),
            addr,
        };
        let maps = Maps {
            ports: [(80, old), (80, new), (81, new)].map(backend).into(),
            ..Maps::default()
        };
        let sandbox = Sandbox {
            maps: Some(maps),
            ..Sandbox::default()
        };
        let tried = |port| tasks_with_port(port, vec![old, new], &sandbox);
        assert_eq!(
            [80, 81, 82].map(tried),
            [vec![old, new], vec![new], vec![old, new]]
        );
    }

    #[test]
    fn a_port_with_a_failing_task_is_not_tried_through_the_load_balancer() {
        let connect = |(port, outcome)| Connect {
            addr: [10, 0, 0, 5].into(),
            port,
            outcome,
            took_us: 0,
        };
        let to_tasks = [
            (80, Outcome::Filtered),
            (80, Outcome::Open),
            (443, Outcome::Open),
        ];
        assert_eq!(ports_with_answering_tasks(&to_tasks.map(connect)), [443]);
    }
}
