//! The path of a connection to a published port through the firewall of a node.

use super::mesh::balancer_address;
use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use swarm_facts::firewall::{
    Expr, Family, Field, Link, Load, Location, Outcome, Packet, Rule, Ruleset, Xt, evaluate,
    evaluate_after_dnat, evaluate_before_routing,
};
use swarm_facts::host::{Interface, Protocol};
use swarm_facts::{Gap, Host};
use swarm_model::CheckContext;
use swarm_model::firewall::engine_rules::{
    has_bridge_table, has_chain, is_engine_chain, is_engine_rule, is_engine_table,
    is_left_to_engine,
};
use swarm_model::firewall::forwarding::{Forwarding, address_on_bridge};
use swarm_model::firewall::rule_owner::drops_or_rejects;
use swarm_model::firewall::rule_owner::render_rule;
use swarm_model::networks::gateway_bridge::{working_bridge, working_gateway_bridge};
use swarm_model::networks::mesh_ports::mesh_ports;

const DEFAULT_BRIDGE: &str = "docker0";

/// A published port, with its service.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::host) struct Published<'a> {
    pub(in crate::host) service: &'a str,
    pub(in crate::host) port: u16,
    pub(in crate::host) protocol: Protocol,
    /// The address and port of the task, if the port bypasses the routing mesh.
    task_addr: Option<SocketAddr>,
    /// The address of the load balancer, if the port is in the routing mesh and the address is known.
    balancer_addr: Option<IpAddr>,
    /// The name and index of the task's bridge, if that is not docker_gwbridge.
    bridge: Option<(&'a str, u32)>,
}

impl Published<'_> {
    /// The port that forwarding rules see.
    pub(in crate::host) fn forwarded(&self) -> u16 {
        self.task_addr.map_or(self.port, |addr| addr.port())
    }

    /// The port with its service, as a summary names it.
    pub(in crate::host) fn describe(&self) -> String {
        match self.protocol {
            Protocol::Tcp => format!("{} of {}", self.port, self.service),
            protocol => format!("{}/{protocol} of {}", self.port, self.service),
        }
    }

    /// Finds the rule that stops connections from outside. If the rules cannot be evaluated, the error says why.
    pub(in crate::host) fn find_block<'a>(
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
        outside.destination = self.target().unwrap_or(outside.destination);
        if let Some((name, index)) = self.bridge {
            let name = name.to_owned();
            outside.onward = Some(Link { name, index });
        }
        let Some(mut block) = self.follow(&outside, interfaces, rules)? else {
            return Ok(None);
        };

        let stops_all_neighbours = || {
            packets_from_neighbours(&outside, interfaces)
                .iter()
                .all(|packet| matches!(self.follow(packet, interfaces, rules), Ok(Some(_))))
        };
        let is_host_mode = self.task_addr.is_some();
        // The iptables backend sets this policy, and makes exceptions for its ports. After a switch to nftables only the policy is left.
        let is_left_over = has_bridge_table(rules) && is_forward_policy(&block.location);
        // A port may be meant for some clients only, such as those of an allow list or a VPN.
        block.stops_all_clients = block.lacks_engine_rule
            || ((is_host_mode || is_left_over || self.is_opened_for_input(&block))
                && !filters_by_client(&block.location)
                && stops_all_neighbours());
        Ok(Some(block))
    }

    /// Whether only a chain's policy stops the port, while an input rule of the same table opens it. The operator then wants the
    /// port open, and has not thought of forwarding.
    fn is_opened_for_input(&self, block: &Block<'_>) -> bool {
        let table = block.location.table;
        let own_rules = table
            .chains
            .iter()
            .filter(|chain| !is_engine_chain(table, &chain.name))
            .flat_map(|chain| &chain.rules);
        let mut accepting = own_rules.filter(|rule| !drops_or_rejects(table, rule));
        block.location.rule.is_none()
            && accepting.any(|rule| {
                swarm_model::firewall::policy::values_in_rule::<u16>(
                    table,
                    rule,
                    &Field::DestinationPort,
                )
                .contains(&self.port)
            })
    }

    /// Follows a connection from the wire through DNAT to the bridge; `forwarded` is its first packet after DNAT.
    fn follow<'a>(
        &self,
        forwarded: &Packet,
        interfaces: &[Interface],
        rules: &'a Ruleset,
    ) -> Result<Option<Block<'a>>, String> {
        let is_host_mode = self.task_addr.is_some();

        // With iptables, `host/ingress-rules-missing` finds a rule that takes a port from the routing mesh.
        let is_redirect_judged_here =
            is_host_mode || (has_bridge_table(rules) && self.balancer_addr.is_some());

        let mut is_redirected = false;
        if let Some(arrival) = Forwarding::arrival(forwarded, self.port, interfaces) {
            match evaluate_before_routing(rules, &arrival) {
                Outcome::Blocked {
                    location, rejected, ..
                } => return Ok(Some(Block::new(location, rejected))),
                // A rule of another program takes the packet away before the engine's DNAT rule sees it.
                Outcome::Redirected { location, .. }
                    if is_redirect_judged_here
                        && !is_engine_rule(&location)
                        && !self.is_target_of(&location) =>
                {
                    return Ok(Some(Block {
                        diverts: true,
                        ..Block::new(location, None)
                    }));
                }
                Outcome::Redirected { .. } => is_redirected = true,
                // The engine writes NAT rules, yet none of them has redirected the packet.
                Outcome::Passes if is_host_mode && has_engine_nat(rules) => {
                    return Ok(self.follow_to_proxy(&arrival, rules));
                }
                _ => {}
            }
        }

        match evaluate_after_dnat(rules, forwarded, self.port) {
            Outcome::Blocked {
                location, rejected, ..
            } => {
                if is_host_mode && has_passed_port_rules(&location, rules) {
                    // The engine should accept each host-mode port. If a redirected packet gets past it, that rule is missing.
                    let block = Block {
                        lacks_engine_rule: true,
                        ..Block::new(location, rejected)
                    };
                    Ok(is_redirected.then_some(block))
                } else if !is_host_mode && is_left_to_engine(&location, rules) {
                    // `host/ingress-rules-missing` judges the engine's rules for the routing mesh.
                    Ok(None)
                } else {
                    Ok(Some(Block::new(location, rejected)))
                }
            }
            Outcome::Undetermined {
                location,
                depends_on,
                ..
            } => Err(format!(
                "whether port {} is forwarded depends on {depends_on} in {}",
                self.describe(),
                render_rule(&location)
            )),
            Outcome::Passes | Outcome::Redirected { .. } => Ok(None),
        }
    }

    /// The address to which the engine sends connections: that of the task, or of the load balancer.
    fn target(&self) -> Option<IpAddr> {
        self.task_addr.map(|addr| addr.ip()).or(self.balancer_addr)
    }

    /// Whether a rule sends the packet to the target, whoever has written it.
    fn is_target_of(&self, location: &Location<'_>) -> bool {
        let target = location.rule.and_then(|(_, rule)| rule.new_destination());
        target.is_some() && target == self.target()
    }

    /// Without a DNAT rule, docker-proxy serves the port like any program on the host.
    fn follow_to_proxy<'a>(&self, arrival: &Packet, rules: &'a Ruleset) -> Option<Block<'a>> {
        let Outcome::Blocked {
            location, rejected, ..
        } = evaluate(rules, arrival)
        else {
            return None;
        };
        Some(Block {
            lacks_engine_rule: !has_dnat_rule(rules, self.port),
            ..Block::new(location, rejected)
        })
    }
}

/// Copies a packet as if it came from a neighbour on each of the node's networks, such as a VPN.
fn packets_from_neighbours(outside: &Packet, interfaces: &[Interface]) -> Vec<Packet> {
    let networks = interfaces
        .iter()
        .filter(|interface| interface.up && interface.name != "lo" && interface.kind != "bridge");

    let mut packets = Vec::new();
    for interface in networks {
        for address in &interface.addresses {
            if let IpAddr::V4(addr) = address.addr {
                let link = Some(Link {
                    name: interface.name.clone(),
                    index: interface.index,
                });
                packets.push(Packet {
                    // Flipping the last bit gives an adjacent address.
                    source: Ipv4Addr::from(addr.to_bits() ^ 1).into(),
                    link,
                    ..outside.clone()
                });
            }
        }
    }
    packets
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
    pub(in crate::host) stops_all_clients: bool,
}

impl<'a> Block<'a> {
    fn new(location: Location<'a>, rejected: Option<&str>) -> Self {
        Self {
            location,
            rejects: rejected.is_some(),
            diverts: false,
            lacks_engine_rule: false,
            stops_all_clients: false,
        }
    }

    /// Whether both blocks have the same cause, so that one finding covers them.
    pub(in crate::host) fn has_same_cause(&self, other: &Self) -> bool {
        self.location.rule == other.location.rule
            && self.location.chain == other.location.chain
            && self.lacks_engine_rule == other.lacks_engine_rule
    }
}

/// Whether the engine has written its rule for the port. A rule of another program may keep packets from getting there.
fn has_dnat_rule(rules: &Ruleset, port: u16) -> bool {
    let mut tables = rules.tables.iter().filter(|table| {
        (table.name == "nat" || is_engine_table(table)) && table.family == Family::Ip
    });
    tables.any(|table| {
        let engine_chains = table
            .chains
            .iter()
            .filter(|chain| is_engine_chain(table, &chain.name));
        let mut engine_rules = engine_chains.flat_map(|chain| &chain.rules);
        engine_rules.any(|rule| {
            rule.new_destination().is_some()
                && swarm_model::firewall::policy::values_in_rule::<u16>(
                    table,
                    rule,
                    &Field::DestinationPort,
                )
                .contains(&port)
        })
    })
}

/// Whether the engine has a place for its NAT rules, with either backend.
fn has_engine_nat(rules: &Ruleset) -> bool {
    has_chain(rules, "nat", "DOCKER") || has_bridge_table(rules)
}

/// Whether a blocked packet has got past the place where the engine accepts those for published ports.
fn has_passed_port_rules(location: &Location<'_>, rules: &Ruleset) -> bool {
    if has_bridge_table(rules) {
        return is_engine_table(location.table);
    }
    // The policy of FORWARD comes after the engine's rules. That of another chain does not show this.
    is_forward_policy(location) || location.path.contains(&"DOCKER")
}

fn is_forward_policy(location: &Location<'_>) -> bool {
    location.rule.is_none() && location.chain.name == "FORWARD"
}

/// Whether a rule on the packet's path matches the client's address, as an allow list does. Of the dropping rules, only the one
/// that blocks this packet counts.
pub(super) fn filters_by_client(location: &Location<'_>) -> bool {
    let chains_on_path = location
        .table
        .chains
        .iter()
        .filter(|chain| location.path.contains(&chain.name.as_str()));
    let is_blocking = |rule: &Rule| location.rule.is_some_and(|(_, blocking)| blocking == rule);
    let deciding = chains_on_path
        .flat_map(|chain| &chain.rules)
        .filter(|rule| is_blocking(rule) || !drops_or_rejects(location.table, rule));

    deciding
        .flat_map(|rule| &rule.exprs)
        .any(|expr| match expr {
            Expr::Load {
                what: Load::Network { offset, .. },
                ..
            } => *offset == SOURCE_ADDRESS_OFFSET,
            Expr::Match { ask, .. } => matches!(
                ask,
                Xt::Source(_) | Xt::Set { .. } | Xt::AddressRange { .. }
            ),
            _ => false,
        })
}

/// The offset of the source address in an IPv4 header.
const SOURCE_ADDRESS_OFFSET: u32 = 12;

/// The published ports. Of those in host mode, only the TCP ports are known.
pub(in crate::host) fn published_ports<'a>(
    host: &'a Host,
    ctx: &'a CheckContext<'_>,
) -> Result<BTreeSet<Published<'a>>, Gap> {
    let balancer_addr = balancer_address(host)?;
    let ports = mesh_ports(host, ctx.snapshot.services.items())?
        .into_iter()
        .map(|port| Published {
            service: port.service,
            port: port.published,
            protocol: port.protocol,
            task_addr: None,
            balancer_addr,
            bridge: None,
        });
    let mut ports: BTreeSet<_> = ports.collect();

    let Some((_, subnet)) = working_gateway_bridge(host)? else {
        return Ok(ports);
    };
    // A task without an overlay is on the default bridge.
    let default_bridge = working_bridge(host, DEFAULT_BRIDGE)?;
    let containers = host.containers.listed()?.iter();
    for container in containers.filter(|container| !container.ports.is_empty()) {
        let Ok(netns) = container.netns.get() else {
            continue;
        };
        let on_gateway = address_on_bridge(&netns.interfaces, subnet).map(|addr| (addr, None));
        let on_default_bridge = || {
            let (bridge, subnet) = default_bridge?;
            let addr = address_on_bridge(&netns.interfaces, subnet)?;
            Some((addr, Some((bridge.name.as_str(), bridge.index))))
        };
        let Some((addr, bridge)) = on_gateway.or_else(on_default_bridge) else {
            continue;
        };
        ports.extend(container.ports.iter().map(|port| Published {
            service: &container.service_name,
            port: port.published,
            protocol: Protocol::Tcp,
            task_addr: Some(SocketAddr::new(addr, port.target)),
            balancer_addr: None,
            bridge,
        }));
    }

    // A standalone container belongs to the swarm only if it is on an overlay.
    for standalone in host.clients.peek().into_iter().flatten() {
        let Some(addr) = standalone.outer_address.filter(|addr| subnet.covers(*addr)) else {
            continue;
        };
        ports.extend(standalone.published.iter().map(|(port, inside)| Published {
            service: &standalone.name,
            port: *port,
            protocol: Protocol::Tcp,
            task_addr: Some(SocketAddr::new(addr, *inside)),
            balancer_addr: None,
            bridge: None,
        }));
    }
    Ok(ports)
}
