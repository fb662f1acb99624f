//! The load balancers of a node, whatever implements them.

use crate::networks::backend::Balancing;
use crate::phrase::{counted, join_names};
use std::fmt;
use std::net::IpAddr;
use swarm_facts::balancer::{Difference, FollowedConnections, Sandbox};
use swarm_facts::container::{Connect, Netns};
use swarm_facts::link::Outcome;
use swarm_facts::network::{Network, VirtualServer};
use swarm_facts::{Gap, Host};

/// The load balancer of one network on one node.
#[derive(Clone, Copy)]
pub struct LoadBalancer<'a> {
    pub host: &'a Host,
    pub network: &'a Network,
    pub sandbox: &'a Sandbox,
    pub balancing: Balancing,
}

impl<'a> LoadBalancer<'a> {
    /// The load balancers of a host whose tables did not change while they were examined.
    pub fn steady(host: &'a Host) -> Result<Vec<Self>, Gap> {
        let sandboxes = host.sandboxes.get()?;
        let networks = host.networks.get()?;
        Ok(Self::list(host, sandboxes, networks, Balancing::of(host)?))
    }

    /// Like [`Self::steady`], for a caller that shows them if they happen to be known, and does not need them.
    pub fn seen_on(host: &'a Host) -> Vec<Self> {
        let (Some(sandboxes), Some(networks)) = (host.sandboxes.peek(), host.networks.peek())
        else {
            return Vec::new();
        };
        let balancing = Balancing::seen_on(host).unwrap_or(Balancing::Ipvs);
        Self::list(host, sandboxes, networks, balancing)
    }

    fn list(
        host: &'a Host,
        sandboxes: &'a [Sandbox],
        networks: &'a [Network],
        balancing: Balancing,
    ) -> Vec<Self> {
        let balancers = steady_balancers(sandboxes, networks).map(|(sandbox, network)| Self {
            host,
            network,
            sandbox,
            balancing,
        });
        balancers.collect()
    }

    /// Whether its table is known. An empty IPVS table says nothing about an engine that uses nftables.
    fn has_known_table(&self) -> bool {
        match self.balancing {
            Balancing::Ipvs => self.sandbox.backends.is_some(),
            Balancing::Nftables => self.sandbox.maps.is_some(),
        }
    }

    /// Whether nftables is known to lack the rule that consults its map, as after a flush of the namespace.
    pub fn lacks_redirect(&self) -> bool {
        let Some(maps) = &self.sandbox.maps else {
            return false;
        };
        let redirects = if self.network.ingress {
            maps.redirects_ports
        } else {
            maps.redirects_vips
        };
        self.balancing == Balancing::Nftables && !redirects
    }

    /// Where it sends new connections for a service. Returns `None` if its table is unknown.
    pub fn backends(&self, server: &VirtualServer) -> Option<Vec<IpAddr>> {
        self.has_known_table()
            .then(|| self.sandbox.active_backends(self.network, server))
    }

    /// Whether its table sends new connections to this task.
    pub fn sends_connections_to(&self, task: IpAddr) -> bool {
        let mut servers = self.network.servers.iter();
        servers.any(|server| self.backends(server).is_some_and(|all| all.contains(&task)))
    }

    /// The services whose backends differ from their tasks. A task that may be stopping does not count as missing.
    pub fn differences(&self) -> Vec<Difference<'a>> {
        if !self.has_known_table() || self.lacks_redirect() {
            return Vec::new();
        }
        let mut differences = self.sandbox.differences(self.network);
        differences.retain_mut(|difference| {
            difference.missing.retain(|task| self.is_in_service(*task));
            !difference.missing.is_empty() || !difference.stale.is_empty()
        });
        differences
    }

    /// Whether a task is known to be meant to get connections.
    ///
    /// The engine lists a stopping task like any other. IPVS keeps it with the weight 0, but nftables drops it from the maps, where
    /// it then looks lost. So with nftables, another map or Docker's DNS has to show that the task is still in use.
    pub fn is_in_service(&self, task: IpAddr) -> bool {
        match self.balancing {
            Balancing::Ipvs => {
                let backends = self.sandbox.backends.iter().flatten();
                let mut entries = backends.filter(|backend| backend.addr == task).peekable();
                entries.peek().is_none() || entries.any(|backend| backend.weight > 0)
            }
            Balancing::Nftables => self.is_used_on_any_network(task),
        }
    }

    fn is_used_on_any_network(&self, task: IpAddr) -> bool {
        let mut records = self.network.records.iter().flatten();
        let Some(own_record) = records.find(|record| record.addr == task) else {
            return false;
        };
        let sandboxes = self.host.sandboxes.items();
        let is_in_dns = |addr: IpAddr| {
            let mut followed = sandboxes.iter().flat_map(|sandbox| &sandbox.followed);
            followed.any(|own| own.tasks_in_dns.contains(&addr))
        };

        let balancers = steady_balancers(sandboxes, self.host.networks.items());
        for (sandbox, network) in balancers {
            let mut records = network.records.iter().flatten();
            let Some(record) = records.find(|record| record.name == own_record.name) else {
                continue;
            };
            let maps = sandbox.maps.as_ref();
            if maps.is_some_and(|maps| maps.has_backend(record.addr)) || is_in_dns(record.addr) {
                return true;
            }
        }
        false
    }

    /// What the connections through it to a service showed.
    pub fn trial(&self, server: &VirtualServer) -> ConnectionTest<'a> {
        let is_meaningful = |followed: &FollowedConnections| {
            !self.network.ingress || self.sandbox.expects_tcp_at(followed.target.port())
        };
        let mut followed = self.sandbox.followed.iter();
        match followed.find(|own| own.service == server.service && is_meaningful(own)) {
            Some(followed) => self.judge_followed(followed, server),
            None => self.judge_handshakes(server),
        }
    }

    /// The services whose VIP was neither seen to answer nor to fail.
    pub fn untried_vips(&self) -> impl Iterator<Item = &'a VirtualServer> {
        let servers = self.network.servers.iter();
        servers.filter(|server| {
            self.sandbox.untried_vips.contains(&server.vip)
                && matches!(self.trial(server), ConnectionTest::NotMade)
        })
    }

    fn judge_followed(
        &self,
        followed: &'a FollowedConnections,
        server: &VirtualServer,
    ) -> ConnectionTest<'a> {
        let passed_to = &followed.passed_to;
        let reaches_stranger = passed_to.iter().any(|addr| !server.tasks.contains(addr));
        let differences = self.differences();
        let mut missing = differences
            .iter()
            .filter(|difference| difference.server == server)
            .flat_map(|difference| &difference.missing);
        let leaves_task_out = missing.any(|task| !passed_to.contains(task));

        if !followed.is_answered() || passed_to.is_empty() || reaches_stranger || leaves_task_out {
            ConnectionTest::Failed(Failure::Followed(followed))
        } else {
            ConnectionTest::Passed
        }
    }

    fn judge_handshakes(&self, server: &VirtualServer) -> ConnectionTest<'a> {
        let mut attempts: Vec<&Connect> = if self.network.ingress {
            let attempts = self.sandbox.connects_through.iter();
            attempts
                .filter(|connect| self.network.publishes(&server.service, connect.port))
                .collect()
        } else {
            let attempts = self.task_namespaces().flat_map(|netns| &netns.connects);
            attempts
                .filter(|connect| connect.addr == server.vip)
                .collect()
        };
        attempts.retain(|connect| !connect.outcome.is_untested());

        match attempts.iter().find(|own| own.outcome != Outcome::Open) {
            Some(failed) => ConnectionTest::Failed(Failure::Handshake(failed)),
            None if attempts.is_empty() => ConnectionTest::NotMade,
            None => ConnectionTest::Passed,
        }
    }

    fn task_namespaces(&self) -> impl Iterator<Item = &'a Netns> + use<'a> {
        let containers = self.host.containers.peek().into_iter().flatten();
        containers.filter_map(|container| container.netns.peek())
    }
}

/// The result of connections to one service through a load balancer.
#[derive(Clone, Copy)]
pub enum ConnectionTest<'a> {
    Passed,
    /// One of them failed, or they did not reach exactly the tasks of the service.
    Failed(Failure<'a>),
    NotMade,
}

#[derive(Clone, Copy)]
pub enum Failure<'a> {
    Followed(&'a FollowedConnections),
    Handshake(&'a Connect),
}

impl fmt::Display for Failure<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let followed = match self {
            Self::Handshake(Connect {
                addr,
                port,
                outcome,
                ..
            }) => return write!(f, "a connection to {addr}:{port}/tcp: {outcome}"),
            Self::Followed(followed) => followed,
        };

        let connections = counted(followed.count, "connection");
        write!(f, "{connections} to {}: ", followed.target.ip())?;
        if followed.passed_to.is_empty() {
            f.write_str("none was passed on")?;
        } else {
            let addrs = Vec::from_iter(&followed.passed_to);
            write!(f, "passed on to {}", join_names(&addrs))?;
        }
        if !followed.is_answered() {
            write!(f, "; the last one: {}", followed.last)?;
        }
        Ok(())
    }
}

fn steady_balancers<'a>(
    sandboxes: &'a [Sandbox],
    networks: &'a [Network],
) -> impl Iterator<Item = (&'a Sandbox, &'a Network)> {
    let steady = sandboxes.iter().filter(|sandbox| !sandbox.changing);
    steady.filter_map(|sandbox| {
        let network = networks.iter().find(|network| sandbox.serves(network))?;
        Some((sandbox, network))
    })
}

/// Whether the port of a refused connection is simply unused: no task accepts it, and the task that refused it accepts another port.
pub fn is_unused(sandbox: &Sandbox, refused: &Connect) -> bool {
    let accepted: Vec<&Connect> = sandbox
        .connects
        .iter()
        .filter(|connect| connect.outcome == Outcome::Open)
        .collect();

    let is_port_served = accepted.iter().any(|connect| connect.port == refused.port);
    let is_task_up = accepted.iter().any(|connect| connect.addr == refused.addr);
    is_task_up && !is_port_served
}
