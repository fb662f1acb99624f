//! The load balancers of a node: the network namespaces that hold its VIPs and its routing mesh.

use crate::firewall::{Expr, Field, Rule, Ruleset, Table, conditions};
use crate::net::network::{Network, VirtualServer};
use crate::node::container::Connect;
use crate::system::host::{ConntrackStats, Interface, Protocol};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::net::IpAddr;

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
    /// Its interfaces; empty in older bundles.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub interfaces: Vec<Interface>,
    /// Whether it has an IPv4 default route; none in older bundles.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub has_default_route: Option<bool>,
    /// Its firewall rules and settings for IPVS; none without a virtual server, and in older bundles.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rules: Option<Rules>,
    /// Whether its IPVS table changed while it was examined.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub changing: bool,
    /// Connections from here to the published ports of tasks, as the routing mesh makes them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub connects: Vec<Connect>,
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

    /// The backends of a service.
    pub fn backends_of(&self, server: &VirtualServer) -> impl Iterator<Item = &Backend> {
        self.backends
            .iter()
            .flatten()
            .filter(|backend| backend.mark == server.mark)
    }

    /// The services of its network whose backends are wrong; none without IPVS.
    pub fn differences<'a>(&self, network: &'a Network) -> Vec<Difference<'a>> {
        let Some(backends) = &self.backends else {
            return Vec::new();
        };
        // While a service's ports change, its tasks are under two marks, so a backend under any mark counts.
        let under_any_mark: BTreeSet<IpAddr> =
            backends.iter().map(|backend| backend.addr).collect();

        let mut differences = Vec::new();
        for server in &network.servers {
            let active = self
                .backends_of(server)
                .filter(|backend| backend.weight > 0)
                .map(|backend| backend.addr);
            let stale: Vec<_> = active.filter(|addr| !server.tasks.contains(addr)).collect();
            let missing: Vec<_> = server
                .tasks
                .iter()
                .copied()
                .filter(|addr| !under_any_mark.contains(addr))
                .collect();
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
}
