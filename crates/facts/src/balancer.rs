//! The load balancers of a node: the network namespaces that hold its VIPs and its routing mesh.

use crate::container::Connect;
use crate::firewall::{Expr, Field, Ruleset, conditions};
use crate::host::{ConntrackStats, Interface, Protocol};
use crate::network::{Network, VirtualServer};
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
    /// The same for SCTP.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub marked_sctp_ports: BTreeSet<u16>,
    /// Whether a rule changes the source address, so that answers return through the load balancer.
    pub snat: bool,
    /// `net.ipv4.vs.conntrack`, without which that rule has no effect.
    pub conntrack: bool,
}

impl Rules {
    /// From the firewall of the namespace.
    pub fn of(ruleset: &Ruleset, conntrack: bool) -> Self {
        let mut rules = Self {
            conntrack,
            ..Self::default()
        };
        for table in &ruleset.tables {
            for rule in table.chains.iter().flat_map(|chain| &chain.rules) {
                rules.snat |= rule
                    .exprs
                    .iter()
                    .any(|it| matches!(it, Expr::Masquerade { .. }));
                if !rule
                    .exprs
                    .iter()
                    .any(|it| matches!(it, Expr::SetMark { .. }))
                {
                    continue;
                }
                let (asked, _) = conditions(table, rule);
                let values = |field: Field| {
                    asked
                        .iter()
                        .filter(move |it| it.field == field)
                        .flat_map(|it| &it.values)
                };
                let addrs = values(Field::Destination)
                    .map(|it| it.trim_end_matches("/32").parse::<IpAddr>());
                rules.marked_addrs.extend(addrs.flatten());
                let is_for = |protocol: &str| values(Field::Protocol).any(|it| it == protocol);
                let ports = values(Field::DestinationPort).filter_map(|it| it.parse::<u16>().ok());
                if is_for("sctp") {
                    rules.marked_sctp_ports.extend(ports);
                } else {
                    let protocol = if is_for("udp") {
                        Protocol::Udp
                    } else {
                        Protocol::Tcp
                    };
                    rules
                        .marked_ports
                        .extend(ports.map(|port| (port, protocol)));
                }
            }
        }
        rules
    }
}

/// How the backends of one service differ from the tasks that the engine of the node knows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference<'a> {
    /// The service.
    pub server: &'a VirtualServer,
    /// Backends that get connections and are no task of it.
    pub stale: Vec<IpAddr>,
    /// Tasks that are no backend.
    pub missing: Vec<IpAddr>,
}

impl Sandbox {
    /// Whether it balances for the network. The engine removes that of an overlay after the last container there.
    pub fn serves(&self, network: &Network) -> bool {
        match self.name.strip_prefix("lb_") {
            Some(id) => network.id.as_str().starts_with(id) && network.endpoints.len() > 1,
            None => network.ingress,
        }
    }

    /// The backends of a service.
    pub fn backends_of(&self, server: &VirtualServer) -> impl Iterator<Item = &Backend> {
        self.backends
            .iter()
            .flatten()
            .filter(|it| it.mark == server.mark)
    }

    /// The services of its network whose backends are wrong; none without IPVS.
    pub fn differences<'a>(&self, network: &'a Network) -> Vec<Difference<'a>> {
        let Some(backends) = &self.backends else {
            return Vec::new();
        };
        // While its ports change, a service has tasks under two marks.
        let known: BTreeSet<IpAddr> = backends.iter().map(|backend| backend.addr).collect();
        let compare = |server: &'a VirtualServer| {
            let active = self
                .backends_of(server)
                .filter(|it| it.weight > 0)
                .map(|it| it.addr);
            let stale = active.filter(|addr| !server.tasks.contains(addr)).collect();
            let missing = server
                .tasks
                .iter()
                .copied()
                .filter(|addr| !known.contains(addr))
                .collect();
            Difference {
                server,
                stale,
                missing,
            }
        };
        network
            .servers
            .iter()
            .map(compare)
            .filter(|it| !it.stale.is_empty() || !it.missing.is_empty())
            .collect()
    }
}
