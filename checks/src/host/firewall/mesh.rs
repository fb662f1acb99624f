//! Follows a packet from outside through the firewall to the load balancer of the routing mesh.
//!
//! Up to 29.7 the engine has a chain for these ports, and dockerd reserves them. Later engines publish them like the ports of a
//! container on docker_gwbridge, with docker-proxy. Evaluating a packet works for both, so chain names only identify a rule's owner.

use std::net::IpAddr;
use swarm_facts::firewall::{
    Expr, Family, Field, Location, Outcome, Rule, Ruleset, Table, conditions, evaluate,
    evaluate_before_routing,
};
use swarm_facts::{Gap, Host, Sourced};
use swarm_model::firewall::engine_rules::{is_engine_chain, is_left_to_engine};
use swarm_model::firewall::forwarding::{Forwarding, address_on_bridge};
use swarm_model::networks::gateway_bridge::working_gateway_bridge;
use swarm_model::networks::mesh_ports::{
    PROTOCOLS, PortHolder, PortInMesh, ProtocolCertainty, ingress_sandbox,
};

/// Why the engine's rules do not lead a packet to the load balancer.
pub(in crate::host) enum Obstacle<'a> {
    /// No rule redirects the port.
    NoRule,
    /// The chain with this name has the rule, and the packet does not get there.
    RuleNotReached(&'a str),
    /// A rule redirects it to another address.
    Diverted(Location<'a>, IpAddr),
    /// The packet is redirected, and then dropped because no rule of the engine accepts it first.
    Dropped(Location<'a>),
}

/// The way from the outside to the load balancer of one node.
pub(in crate::host) struct MeshPath<'a> {
    host: &'a Host,
    firewall: &'a Sourced<Ruleset>,
    /// The tables that can redirect. `host/forward-drop` reports what other tables drop before routing.
    nat: Ruleset,
    forwarding: Forwarding,
    balancer_addr: Option<IpAddr>,
}

impl<'a> MeshPath<'a> {
    /// Returns `None` if the host has no docker_gwbridge or no route to the outside.
    pub(in crate::host) fn of(host: &'a Host) -> Result<Option<Self>, Gap> {
        let Some(forwarding) = Forwarding::of(host)? else {
            return Ok(None);
        };

        let firewall = host.firewall.get()?;
        let tables = firewall
            .tables
            .iter()
            .filter(|table| does_nat(table))
            .cloned()
            .collect();
        let nat = Ruleset {
            tables,
            ipsets: firewall.ipsets.clone(),
        };
        Ok(Some(Self {
            host,
            firewall,
            nat,
            forwarding,
            balancer_addr: balancer_address(host)?,
        }))
    }

    /// Finds what stops the first packet to a port. If the protocol is unknown, the one that has a redirect rule is used.
    pub(in crate::host) fn obstacle(
        &self,
        port: &PortInMesh<'_>,
    ) -> Result<Option<Obstacle<'_>>, Gap> {
        let is_protocol_known = port.certainty != ProtocolCertainty::Assumed;
        if is_protocol_known {
            return self.follow_packet(port);
        }

        for protocol in PROTOCOLS {
            let obstacle = self.follow_packet(&PortInMesh { protocol, ..*port })?;
            if !matches!(obstacle, Some(Obstacle::NoRule)) {
                return Ok(obstacle);
            }
        }
        Ok(Some(Obstacle::NoRule))
    }

    /// Follows the packet in three steps: is it redirected, is the target the load balancer, and is it then forwarded?
    fn follow_packet(&self, port: &PortInMesh<'_>) -> Result<Option<Obstacle<'_>>, Gap> {
        let mut forwarded = self.forwarding.inward(port.protocol, port.published);
        forwarded.destination = self.balancer_addr.unwrap_or(forwarded.destination);
        let interfaces = self.host.interfaces.listed()?;
        // An uplink without an IPv4 address receives no packet that could be followed.
        let Some(arrival) = Forwarding::arrival(&forwarded, port.published, interfaces) else {
            return Ok(None);
        };

        let location = match evaluate_before_routing(&self.nat, &arrival) {
            Outcome::Redirected { location, .. } => location,
            // `host/forward-drop` reports a rule that blocks the packet before routing.
            Outcome::Blocked { .. } => return Ok(None),
            Outcome::Undetermined { depends_on, .. } => {
                let reason = format!("whether port {port} is redirected depends on {depends_on}");
                return Err(self.firewall.undecidable(reason));
            }
            Outcome::Passes => {
                // Nothing redirects the packet. The port still works if docker-proxy listens there and the firewall lets the packet in.
                let is_admitted =
                    !matches!(evaluate(self.firewall, &arrival), Outcome::Blocked { .. });
                if self.has_proxy(port)? && is_admitted {
                    return Ok(None);
                }
                return Ok(Some(
                    self.chain_with_rule(port)
                        .map_or(Obstacle::NoRule, Obstacle::RuleNotReached),
                ));
            }
        };

        if let Some(addr) = location.rule.and_then(|(_, rule)| rule.new_destination())
            && self.balancer_addr.is_some_and(|balancer| balancer != addr)
        {
            return Ok(Some(Obstacle::Diverted(location, addr)));
        }

        Ok(match evaluate(self.firewall, &forwarded) {
            Outcome::Blocked { location, .. } if is_left_to_engine(&location, self.firewall) => {
                Some(Obstacle::Dropped(location))
            }
            _ => None,
        })
    }

    /// Whether docker-proxy has the port. It serves the packets that no rule redirects.
    fn has_proxy(&self, port: &PortInMesh<'_>) -> Result<bool, Gap> {
        Ok(self.host.listeners.get()?.iter().any(|listener| {
            (listener.port, listener.protocol) == (port.published, port.protocol)
                && listener.addr.is_ipv4()
                && PortHolder::of(listener) == PortHolder::Proxy
        }))
    }

    fn chain_with_rule(&self, port: &PortInMesh<'_>) -> Option<&str> {
        for table in self
            .nat
            .tables
            .iter()
            .filter(|table| table.family == Family::Ip)
        {
            for chain in &table.chains {
                if is_engine_chain(table, &chain.name)
                    && chain.rules.iter().any(|rule| redirects(table, rule, port))
                {
                    return Some(&chain.name);
                }
            }
        }
        None
    }
}

/// The address of the load balancer on docker_gwbridge. It is not always the first address after the gateway.
pub(in crate::host) fn balancer_address(host: &Host) -> Result<Option<IpAddr>, Gap> {
    let Some((_, subnet)) = working_gateway_bridge(host)? else {
        return Ok(None);
    };
    Ok(ingress_sandbox(host).and_then(|sandbox| address_on_bridge(&sandbox.interfaces, subnet)))
}

fn does_nat(table: &Table) -> bool {
    table
        .chains
        .iter()
        .any(|chain| chain.base.as_ref().is_some_and(|base| base.nat))
}

fn redirects(table: &Table, rule: &Rule, port: &PortInMesh<'_>) -> bool {
    let (matches, _) = conditions(table, rule);
    let requires = |field: Field, value: String| {
        matches.iter().any(|condition| {
            condition.field == field && !condition.negated && condition.values.contains(&value)
        })
    };

    rule.exprs
        .iter()
        .any(|expr| matches!(expr, Expr::Redirect { .. }))
        && requires(Field::Protocol, port.protocol.to_string())
        && requires(Field::DestinationPort, port.published.to_string())
}
