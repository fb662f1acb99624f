//! The path of a connection to a published port through the firewall of a node.

use super::engine_rules::has_chain;
use super::forwarding::{Forwarding, on_bridge};
use super::mesh::{balancer_address, is_left_to_engine};
use super::remedy::turns_away;
use super::rule_owner::render;
use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use swarm_facts::firewall::{
    Expr, Family, Field, Link, Load, Location, Outcome, Packet, Rule, Ruleset, Xt, evaluate,
    evaluate_after_dnat, evaluate_before_routing,
};
use swarm_facts::host::{Interface, Protocol};
use swarm_facts::{Gap, Host};
use swarm_model::CheckContext;
use swarm_model::networks::gateway_bridge::working;
use swarm_model::networks::mesh_ports::mesh_ports;

/// A published port, with its service.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::host) struct Published<'a> {
    pub(in crate::host) service: &'a str,
    pub(in crate::host) port: u16,
    pub(in crate::host) protocol: Protocol,
    /// The address and port of the task, where the port bypasses the routing mesh.
    task: Option<SocketAddr>,
    /// The address of the load balancer, where the port is in the routing mesh and the address is known.
    balancer: Option<IpAddr>,
}

impl Published<'_> {
    /// The port that forwarding rules see.
    pub(in crate::host) fn forwarded(&self) -> u16 {
        self.task.map_or(self.port, |task| task.port())
    }

    /// The port with its service, as a summary names it.
    pub(in crate::host) fn describe(&self) -> String {
        match self.protocol {
            Protocol::Tcp => format!("{} of {}", self.port, self.service),
            protocol => format!("{}/{protocol} of {}", self.port, self.service),
        }
    }

    /// Where connections from outside end. The error says what that depends on.
    pub(in crate::host) fn blocked<'a>(
        &self,
        host: &Host,
        forwarding: &Forwarding,
        rules: &'a Ruleset,
    ) -> Result<Option<Block<'a>>, String> {
        let interfaces = host
            .interfaces
            .listed()
            .map_err(|gap| gap.why.to_string())?;
        let mut outside = forwarding.inward(self.protocol, self.forwarded());
        outside.destination = self
            .task
            .map(|task| task.ip())
            .or(self.balancer)
            .unwrap_or(outside.destination);
        let Some(mut block) = self.follow(&outside, interfaces, rules)? else {
            return Ok(None);
        };
        // A neighbour on each network of the node, such as a VPN.
        let networks = interfaces
            .iter()
            .filter(|one| one.up && one.name != "lo" && one.kind != "bridge");
        let mut neighbours = networks
            .flat_map(|one| one.addresses.iter().map(move |own| (one, own)))
            .filter_map(|(one, own)| {
                let IpAddr::V4(addr) = own.addr else {
                    return None;
                };
                let link = Some(Link {
                    name: one.name.clone(),
                    index: one.index,
                });
                Some(Packet {
                    source: Ipv4Addr::from(addr.to_bits() ^ 1).into(),
                    link,
                    ..outside.clone()
                })
            });
        block.for_all = block.lacks_engine_rule
            || self.task.is_some()
                && !admits_some(&block.location)
                && neighbours
                    .all(|packet| matches!(self.follow(&packet, interfaces, rules), Ok(Some(_))));
        Ok(Some(block))
    }

    /// Follows a connection from the wire through DNAT to the bridge; `forwarded` is its first packet after DNAT.
    fn follow<'a>(
        &self,
        forwarded: &Packet,
        interfaces: &[Interface],
        rules: &'a Ruleset,
    ) -> Result<Option<Block<'a>>, String> {
        let block = |location, rejected: Option<&str>, lacks_engine_rule| {
            Ok(Some(Block {
                location,
                rejects: rejected.is_some(),
                lacks_engine_rule,
                for_all: false,
                diverts: false,
            }))
        };
        let arrival = Forwarding::arrival(forwarded, self.port, interfaces);
        let mut is_redirected = false;
        match arrival
            .as_ref()
            .map(|packet| (packet, evaluate_before_routing(rules, packet)))
        {
            Some((
                _,
                Outcome::Blocked {
                    location, rejected, ..
                },
            )) => {
                return block(location, rejected, false);
            }
            Some((_, Outcome::Redirected { location, .. }))
                if self.task.is_some() && !is_of_engine(&location) =>
            {
                return Ok(Some(Block {
                    location,
                    rejects: false,
                    lacks_engine_rule: false,
                    for_all: false,
                    diverts: true,
                }));
            }
            Some((_, Outcome::Redirected { .. })) => is_redirected = true,
            // Without its DNAT rule, docker-proxy serves the port like any program of the host.
            Some((packet, Outcome::Passes))
                if self.task.is_some() && has_chain(rules, "nat", "DOCKER") =>
            {
                return match evaluate(rules, packet) {
                    Outcome::Blocked {
                        location, rejected, ..
                    } => block(location, rejected, !has_dnat_rule(rules, self.port)),
                    _ => Ok(None),
                };
            }
            _ => {}
        }
        match evaluate_after_dnat(rules, forwarded, self.port) {
            Outcome::Blocked {
                location, rejected, ..
            } => {
                // The policy of another table says nothing about the engine's rules.
                let is_at_own_policy = location.rule.is_none() && location.chain.name == "FORWARD";
                let passed_ports = is_at_own_policy || location.path.contains(&"DOCKER");
                match self.task {
                    // The chain DOCKER accepts each port in host mode.
                    Some(_) if passed_ports => {
                        if is_redirected {
                            block(location, rejected, true)
                        } else {
                            Ok(None)
                        }
                    }
                    // `host/ingress-rules-missing` judges the engine's rules for the routing mesh.
                    None if is_left_to_engine(&location) => Ok(None),
                    _ => block(location, rejected, false),
                }
            }
            Outcome::Undetermined {
                location,
                depends_on,
                ..
            } => Err(format!(
                "whether port {} is forwarded depends on {depends_on} in {}",
                self.describe(),
                render(&location)
            )),
            Outcome::Passes | Outcome::Redirected { .. } => Ok(None),
        }
    }
}

/// Where the firewall stops connections to a published port.
pub(in crate::host) struct Block<'a> {
    pub(in crate::host) location: Location<'a>,
    pub(in crate::host) rejects: bool,
    /// The rule sends the packet elsewhere, before the engine's own rule sees it.
    pub(in crate::host) diverts: bool,
    /// The packet gets there because a rule that the engine writes for the port is missing.
    pub(in crate::host) lacks_engine_rule: bool,
    /// No client gets through. A port of the routing mesh may be closed on purpose on some nodes, and open on others.
    pub(in crate::host) for_all: bool,
}

impl Block<'_> {
    /// Whether one finding covers both.
    pub(in crate::host) fn is_like(&self, other: &Self) -> bool {
        let (own, its) = (&self.location, &other.location);
        own.rule == its.rule
            && own.chain == its.chain
            && self.lacks_engine_rule == other.lacks_engine_rule
    }
}

/// Whether the engine has written its rule for the port. A rule of another program may keep packets from getting there.
fn has_dnat_rule(rules: &Ruleset, port: u16) -> bool {
    let mut tables = rules
        .tables
        .iter()
        .filter(|table| table.name == "nat" && table.family == Family::Ip);
    tables.any(|table| {
        let of_engine = table.chains.iter().filter(|chain| chain.name == "DOCKER");
        let mut written = of_engine.flat_map(|chain| &chain.rules);
        written.any(|rule| {
            super::policy::named_in::<u16>(table, rule, &Field::DestinationPort).contains(&port)
        })
    })
}

/// The engine has chains of its own in iptables, and a table of its own in nftables.
fn is_of_engine(location: &Location<'_>) -> bool {
    location.chain.name.starts_with("DOCKER") || location.table.name.starts_with("docker")
}

/// Whether a rule on the way looks at the client, as a list of allowed addresses does. Another rule that drops admits no one.
pub(super) fn admits_some(location: &Location<'_>) -> bool {
    let passed = location
        .table
        .chains
        .iter()
        .filter(|chain| location.path.contains(&chain.name.as_str()));
    let is_blocking = |rule: &Rule| location.rule.is_some_and(|(_, blocking)| blocking == rule);
    let deciding = passed
        .flat_map(|chain| &chain.rules)
        .filter(|rule| is_blocking(rule) || !turns_away(location.table, rule));
    deciding
        .flat_map(|rule| &rule.exprs)
        .any(|expr| match expr {
            Expr::Load {
                what: Load::Network { offset, .. },
                ..
            } => *offset == SOURCE_ADDRESS,
            Expr::Match { ask, .. } => matches!(
                ask,
                Xt::Source(_) | Xt::Set { .. } | Xt::AddressRange { .. }
            ),
            _ => false,
        })
}

/// The offset of the source address in an IPv4 header.
const SOURCE_ADDRESS: u32 = 12;

/// The published ports. Of those in host mode, only the TCP ports are known.
pub(in crate::host) fn published_ports<'a>(
    host: &'a Host,
    ctx: &'a CheckContext<'_>,
) -> Result<BTreeSet<Published<'a>>, Gap> {
    let balancer = balancer_address(host)?;
    let ports = mesh_ports(host, ctx.snapshot.services.items())?
        .into_iter()
        .map(|port| Published {
            service: port.service,
            port: port.published,
            protocol: port.protocol,
            task: None,
            balancer,
        });
    let mut ports: BTreeSet<_> = ports.collect();
    let Some((_, subnet)) = working(host)? else {
        return Ok(ports);
    };
    let containers = host.containers.listed()?.iter();
    for container in containers.filter(|container| !container.ports.is_empty()) {
        let netns = container.netns.get().ok();
        let Some(addr) = netns.and_then(|netns| on_bridge(&netns.interfaces, subnet)) else {
            continue;
        };
        ports.extend(container.ports.iter().map(|port| Published {
            service: &container.service_name,
            port: port.published,
            protocol: Protocol::Tcp,
            task: Some(SocketAddr::new(addr, port.target)),
            balancer: None,
        }));
    }
    for plain in host.clients.peek().into_iter().flatten() {
        let Some(addr) = plain.outer_address.filter(|addr| subnet.covers(*addr)) else {
            continue;
        };
        ports.extend(plain.published.iter().map(|(port, inside)| Published {
            service: &plain.name,
            port: *port,
            protocol: Protocol::Tcp,
            task: Some(SocketAddr::new(addr, *inside)),
            balancer: None,
        }));
    }
    Ok(ports)
}
