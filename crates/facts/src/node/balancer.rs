//! The load balancers of a node: the network namespaces that hold its VIPs and its routing mesh.

pub mod maps;

use crate::firewall::{Expr, Field, Rule, Ruleset, Table, conditions};
use crate::net::link::Outcome;
use crate::net::network::{Network, VirtualServer};
use crate::node::container::Connect;
use crate::system::host::{ConntrackStats, Interface, Protocol};
use maps::{Maps, PortBackend};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};

/// A network namespace that the engine makes for load balancing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Sandbox {
    /// Its name, such as `ingress_sbox` or `lb_abcdef123`.
    pub name: String,
    /// `net.ipv4.ip_forward`.
    pub ip_forward: Option<bool>,
    /// `net.ipv4.vs.conn_reuse_mode`; none without IPVS.
    pub conn_reuse_mode: Option<u32>,
    /// The entries of its conntrack table.
    pub conntrack_count: Option<u64>,
    /// Its conntrack counters.
    pub conntrack: Option<ConntrackStats>,
    /// The backends in its IPVS table; none without IPVS, and in older bundles.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backends: Option<Vec<Backend>>,
    /// The maps with which the nftables backend balances; none with IPVS, with an unknown layout, and in older bundles.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub maps: Option<Maps>,
    /// Its interfaces; empty in older bundles.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub interfaces: Vec<Interface>,
    /// Whether it has an IPv4 default route; none in older bundles.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub has_default_route: Option<bool>,
    /// Its firewall rules and settings for IPVS; none without a virtual server, and in older bundles.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rules: Option<Rules>,
    /// Whether its IPVS table or its maps changed while it was examined.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub changing: bool,
    /// Connections from here to the published ports of tasks, as the routing mesh makes them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub connects: Vec<Connect>,
    /// Connections from the node through this load balancer: one result for each published port whose tasks all answer.
    /// On another overlay they come from a container, and only those to a VIP that has failed are kept.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub connects_through: Vec<Connect>,
    /// Connections that were followed through this load balancer, for the services whose tables look wrong.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub followed: Vec<FollowedConnections>,
    /// The VIPs on which no connection gave a verdict, as when the containers here or the service's tasks have their own firewall.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub untried_vips: Vec<IpAddr>,
}

/// Connections to one service through a load balancer, and where it sent their first packets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct FollowedConnections {
    /// The service's name.
    pub service: String,
    /// The VIP or the published port that was dialled.
    pub target: SocketAddr,
    /// How many connections were made. They end with the first one that gets no answer.
    pub count: usize,
    /// The outcome of the last one.
    pub last: Outcome,
    /// The addresses to which the load balancer passed them on.
    pub passed_to: BTreeSet<IpAddr>,
    /// The tasks that Docker's DNS named afterwards. It is asked only if a map of nftables lacks a task.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tasks_in_dns: Vec<IpAddr>,
}

impl FollowedConnections {
    /// Whether each connection was accepted or refused.
    pub fn is_answered(&self) -> bool {
        self.last.is_answered()
    }
}

/// A real server of IPVS.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
pub struct Backend {
    /// The firewall mark of the virtual server.
    pub mark: u32,
    /// The address.
    pub addr: IpAddr,
    /// The weight; 0 for a backend that gets no new connections.
    pub weight: u32,
}

/// What a load balancer needs besides its IPVS table.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Rules {
    /// The destinations whose packets get a firewall mark.
    pub marked_addrs: BTreeSet<IpAddr>,
    /// The TCP and UDP ports whose packets get a firewall mark.
    pub marked_ports: BTreeSet<(u16, Protocol)>,
    /// The SCTP ports whose packets get a firewall mark.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub marked_sctp_ports: BTreeSet<u16>,
    /// Whether a rule changes the source address, so that answers return through the load balancer.
    pub snat: bool,
    /// `net.ipv4.vs.conntrack`, without which that rule has no effect.
    pub conntrack: bool,
}

impl Rules {
    /// Summarises the firewall of the namespace. `conntrack` is the value of `net.ipv4.vs.conntrack`.
    pub fn of(ruleset: &Ruleset, conntrack: bool) -> Self {
        let mut rules = Self {
            conntrack,
            ..Self::default()
        };
        for table in &ruleset.tables {
            for rule in table.chains.iter().flat_map(|chain| &chain.rules) {
                if rule
                    .exprs
                    .iter()
                    .any(|expr| matches!(expr, Expr::Masquerade { .. }))
                {
                    rules.snat = true;
                }
                if rule
                    .exprs
                    .iter()
                    .any(|expr| matches!(expr, Expr::SetMark { .. }))
                {
                    rules.add_marking_rule(table, rule);
                }
            }
        }
        rules
    }

    fn add_marking_rule(&mut self, table: &Table, rule: &Rule) {
        let (conditions, _) = conditions(table, rule);
        let values_of = |field: Field| {
            conditions
                .iter()
                .filter(move |condition| condition.field == field)
                .flat_map(|condition| &condition.values)
        };

        let addrs = values_of(Field::Destination)
            .filter_map(|addr| addr.trim_end_matches("/32").parse::<IpAddr>().ok());
        self.marked_addrs.extend(addrs);

        let ports = values_of(Field::DestinationPort).filter_map(|port| port.parse::<u16>().ok());
        if values_of(Field::Protocol).any(|name| name == "sctp") {
            self.marked_sctp_ports.extend(ports);
        } else if values_of(Field::Protocol).any(|name| name == "udp") {
            self.marked_ports
                .extend(ports.map(|port| (port, Protocol::Udp)));
        } else {
            self.marked_ports
                .extend(ports.map(|port| (port, Protocol::Tcp)));
        }
    }
}

/// How the backends of one service differ from the tasks that the engine of the node knows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference<'a> {
    /// The service.
    pub server: &'a VirtualServer,
    /// Backends that get connections although they are not tasks of the service.
    pub stale: Vec<IpAddr>,
    /// Tasks that are missing from the backends.
    pub missing: Vec<IpAddr>,
}

impl Sandbox {
    /// Whether a failed TCP connection to this published port would show a fault. The engine lists ports without their protocol, so
    /// for one that the tables have lost, a task has to accept TCP.
    pub fn expects_tcp_at(&self, port: u16) -> bool {
        let is_in_table = self
            .protocols_of(port)
            .is_none_or(|protocols| protocols.contains(&Some(Protocol::Tcp)));
        let mut to_tasks = self.connects.iter();
        is_in_table || to_tasks.any(|it| it.port == port && it.outcome == Outcome::Open)
    }

    /// Whether this is the network's load balancer. An overlay without containers counts as having none, because the engine removes
    /// its load balancer when the last container leaves.
    pub fn serves(&self, network: &Network) -> bool {
        match self.name.strip_prefix("lb_") {
            // The load balancer is an endpoint itself, so only a second endpoint shows a container.
            Some(id_prefix) => {
                network.id.as_str().starts_with(id_prefix) && network.endpoints.len() > 1
            }
            // The only other load balancer is `ingress_sbox`.
            None => network.ingress,
        }
    }

    /// The backends of a service in the IPVS table.
    pub fn backends_of(&self, server: &VirtualServer) -> impl Iterator<Item = &Backend> {
        self.backends
            .iter()
            .flatten()
            .filter(|backend| backend.mark == server.mark)
    }

    /// Whether IPVS balances anything here.
    pub fn has_ipvs_backends(&self) -> bool {
        self.backends.iter().flatten().next().is_some()
    }

    /// The addresses that get new connections for a service of its network.
    pub fn active_backends(&self, network: &Network, server: &VirtualServer) -> Vec<IpAddr> {
        let addrs: BTreeSet<IpAddr> = match &self.maps {
            None => {
                let active = self
                    .backends_of(server)
                    .filter(|backend| backend.weight > 0);
                active.map(|backend| backend.addr).collect()
            }
            Some(maps) if network.ingress => {
                let own = maps.ports.iter().filter(|backend| {
                    network.publishes(&server.service, backend.port)
                        && !is_of_other_publisher(backend, server, network)
                });
                own.map(|backend| backend.addr).collect()
            }
            Some(maps) => {
                let own = maps.vips.iter().filter(|backend| backend.vip == server.vip);
                own.map(|backend| backend.addr).collect()
            }
        };
        addrs.into_iter().collect()
    }

    /// How many addresses get connections for a service, or should get them.
    pub fn possible_backends(&self, network: &Network, server: &VirtualServer) -> usize {
        let mut addrs = BTreeSet::from_iter(self.active_backends(network, server));
        addrs.extend(&server.tasks);
        addrs.len()
    }

    /// The services of its network whose backends differ from their tasks; none if its table is unknown. With nftables, a task
    /// that is stopping is among the missing ones.
    pub fn differences<'a>(&self, network: &'a Network) -> Vec<Difference<'a>> {
        // While a service's ports change, its tasks are under two marks or ports, so a backend under any of them counts.
        let all_backends: BTreeSet<IpAddr> = match (&self.maps, &self.backends) {
            (Some(maps), _) if network.ingress => {
                maps.ports.iter().map(|backend| backend.addr).collect()
            }
            (Some(maps), _) => maps.vips.iter().map(|backend| backend.addr).collect(),
            (None, Some(backends)) => backends.iter().map(|backend| backend.addr).collect(),
            (None, None) => return Vec::new(),
        };

        let mut differences = Vec::new();
        for server in &network.servers {
            let mut stale = self.active_backends(network, server);
            stale.retain(|addr| !server.tasks.contains(addr));
            let mut missing = server.tasks.clone();
            missing.retain(|addr| !all_backends.contains(addr));
            if !stale.is_empty() || !missing.is_empty() {
                differences.push(Difference {
                    server,
                    stale,
                    missing,
                });
            }
        }
        differences
    }

    /// The services of its network whose backends, rules or VIP look wrong, so that connections have to show whether they work.
    pub fn doubtful_servers<'a>(&self, network: &'a Network) -> Vec<&'a VirtualServer> {
        let differences = self.differences(network);
        let is_doubtful = |server: &&VirtualServer| {
            differences.iter().any(|other| other.server == *server)
                || (!network.ingress && !server.tasks.is_empty() && self.lacks_part_of_vip(server))
        };
        network.servers.iter().filter(is_doubtful).collect()
    }

    fn lacks_part_of_vip(&self, server: &VirtualServer) -> bool {
        let has_rules = match (&self.maps, &self.rules) {
            (Some(maps), _) => maps.redirects_vips && maps.snat,
            (None, Some(rules)) => {
                rules.marked_addrs.contains(&server.vip) && rules.snat && rules.conntrack
            }
            (None, None) => return false,
        };
        let mut interfaces = self.interfaces.iter();
        !has_rules || !interfaces.any(|interface| interface.holds(server.vip))
    }

    /// The protocols for which it has set up a published port; `None` in the list is SCTP. Returns `None` if its rules are unknown.
    pub fn protocols_of(&self, port: u16) -> Option<BTreeSet<Option<Protocol>>> {
        if let Some(maps) = &self.maps {
            let backends = maps.ports.iter().filter(|backend| backend.port == port);
            return Some(backends.map(|backend| backend.protocol).collect());
        }

        let rules = self.rules.as_ref()?;
        let marked = rules.marked_ports.iter().filter(|(own, _)| *own == port);
        let mut protocols: BTreeSet<_> = marked.map(|(_, protocol)| Some(*protocol)).collect();
        if rules.marked_sctp_ports.contains(&port) {
            protocols.insert(None);
        }
        Some(protocols)
    }
}

/// Two services may publish one port number with different protocols, which the engine's records leave out.
fn is_of_other_publisher(backend: &PortBackend, server: &VirtualServer, network: &Network) -> bool {
    network.servers.iter().any(|other| {
        other.service != server.service
            && other.tasks.contains(&backend.addr)
            && network.publishes(&other.service, backend.port)
    })
}
