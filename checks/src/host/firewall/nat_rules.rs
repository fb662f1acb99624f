//! Writes dockerd's NAT rules again after a flush, so that dockerd need not restart.
//!
//! Each rule is spelled as dockerd spells it, or dockerd would not delete it with its container or network.
//!
//! Source: moby `daemon/libnetwork/drivers/bridge/internal/iptabler`, and `service_linux.go` for the routing mesh.

use super::remedy::split_arguments;
use super::source_nat::has_source_nat;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use swarm_catalogue::engine_version::EngineVersion;
use swarm_facts::firewall::{Condition, Field, Ruleset, Table, conditions};
use swarm_facts::host::Protocol;
use swarm_facts::network::Network;
use swarm_facts::{Host, only};
use swarm_model::firewall::engine_rules::{jumps, tables};
use swarm_model::firewall::forwarding::address_on_bridge;
use swarm_model::firewall::rule_owner::RuleOwner;
use swarm_model::networks::gateway_bridge::GATEWAY;
use swarm_model::networks::mesh_ports::{ProtocolCertainty, ingress_sandbox, mesh_ports};
use swarm_model::{CheckContext, FirewallChange};

const DOCKER: &str = "DOCKER";
const INGRESS: &str = "DOCKER-INGRESS";
const TO_THIS_NODE: &str = "-m addrtype --dst-type LOCAL";
/// From this release on, the packets of a bridge no longer skip the DNAT rules.
const VERSION_WITHOUT_RETURN: EngineVersion = EngineVersion(29, 0, 0);

/// The rules that the nat table lacks. `None` if the facts do not give all of them, so that only dockerd can write them.
pub(in crate::host) fn missing_nat_rules(
    host: &Host,
    ctx: &CheckContext<'_>,
) -> Option<Vec<FirewallChange>> {
    let rules = host.firewall.peek()?;
    let networks = host.networks.peek()?.iter();
    let bridges = Vec::from_iter(networks.filter(|net| net.bridge.is_some() && !net.internal));
    // The rules for IPv6 are in a table of their own, and depend on more settings.
    let is_plain = |network: &&Network| {
        !network.has_custom_nat && network.cidrs().all(|subnet| subnet.addr.is_ipv4())
    };
    if !uses_proxies(host)? || !bridges.iter().all(is_plain) {
        return None;
    }

    let mut nat = MissingRules {
        rules,
        table: only(tables(rules, "nat").filter(|table| has_chain(table, DOCKER)))?,
        changes: Vec::new(),
    };
    nat.add_bridges(&bridges, EngineVersion::of_host(host)?);
    for port in host.inventory.get().ok()?.ports.as_ref()? {
        let listening = SocketAddr::new(port.addr, port.port);
        nat.add_port(port.protocol, listening, port.target?, &bridges)?;
    }
    nat.add_jump("PREROUTING", DOCKER, "");
    nat.add_jump("OUTPUT", DOCKER, "! -d 127.0.0.0/8");
    nat.add_mesh(host, &bridges, ctx)?;
    (!nat.changes.is_empty()).then_some(nat.changes)
}

/// Without docker-proxy, the engine has other rules.
fn uses_proxies(host: &Host) -> Option<bool> {
    const OPTION: &str = "userland-proxy";

    let file = host.daemon_json.peek()?.as_ref();
    let in_file = file.and_then(|file| file.key(OPTION)?.as_bool());
    let as_flag = host.engine.peek()?.running()?.switched_on(OPTION);
    Some(as_flag.or(in_file).unwrap_or(true))
}

fn has_chain(table: &Table, name: &str) -> bool {
    table.chains.iter().any(|chain| chain.name == name)
}

struct MissingRules<'a> {
    rules: &'a Ruleset,
    /// The nat table with dockerd's chains.
    table: &'a Table,
    changes: Vec<FirewallChange>,
}

impl MissingRules<'_> {
    fn add_bridges(&mut self, bridges: &[&Network], version: EngineVersion) {
        for network in bridges.iter().filter(|network| network.masqueraded) {
            let bridge = network.bridge.as_deref().unwrap_or_default();
            for subnet in network.cidrs() {
                if !has_source_nat(&subnet, bridge, self.rules) {
                    let source = format!("{}/{}", subnet.network(), subnet.prefix);
                    // Somebody's rule for a single destination stays in front.
                    self.append(
                        "POSTROUTING",
                        &format!("-s {source} ! -o {bridge} -j MASQUERADE"),
                    );
                }
            }
            if version < VERSION_WITHOUT_RETURN
                && !self.has_rule(DOCKER, &[(Field::InInterface, bridge)])
            {
                self.insert(DOCKER, &format!("-i {bridge} -j RETURN"));
            }
        }
    }

    fn add_port(
        &mut self,
        protocol: Protocol,
        listening: SocketAddr,
        target: SocketAddr,
        bridges: &[&Network],
    ) -> Option<()> {
        let mut networks = bridges.iter();
        let network = networks.find(|network| network.subnet_of(target.ip()).is_some())?;
        let bridge = network.bridge.as_ref()?;

        if !self.has_port(DOCKER, protocol, listening) {
            let destination = match listening.ip() {
                addr if addr.is_unspecified() => String::new(),
                addr => format!("-d {addr}"),
            };
            let redirect = redirect(protocol, listening.port(), target);
            self.append(DOCKER, &format!("{destination} ! -i {bridge} {redirect}"));
        }
        Some(())
    }

    /// Up to 29.7 the routing mesh has a chain of its own. Later, its ports are like those of a container.
    fn add_mesh(
        &mut self,
        host: &Host,
        bridges: &[&Network],
        ctx: &CheckContext<'_>,
    ) -> Option<()> {
        let ports = mesh_ports(host, ctx.known_services()).ok()?;
        let has_own_chain = has_chain(self.table, INGRESS);
        for port in &ports {
            if port.certainty == ProtocolCertainty::Assumed {
                return None;
            }
            let listening = SocketAddr::new(Ipv4Addr::UNSPECIFIED.into(), port.published);
            let target = SocketAddr::new(balancer_address(host, bridges)?, port.published);
            if !has_own_chain {
                self.add_port(port.protocol, listening, target, bridges)?;
            } else if !self.has_port(INGRESS, port.protocol, listening) {
                self.insert(INGRESS, &redirect(port.protocol, port.published, target));
            }
        }

        if has_own_chain {
            self.add_jump("PREROUTING", INGRESS, "");
            self.add_jump("OUTPUT", INGRESS, "");
        }
        if (has_own_chain || !ports.is_empty())
            && !self.has_rule("POSTROUTING", &[(Field::OutInterface, GATEWAY)])
        {
            let rule = format!("-o {GATEWAY} -m addrtype --src-type LOCAL -j MASQUERADE");
            self.insert("POSTROUTING", &rule);
        }
        Some(())
    }

    fn add_jump(&mut self, from: &'static str, to: &str, condition: &str) {
        if !jumps(self.rules, "nat", from, &[to]) {
            let rule = format!("{condition} {TO_THIS_NODE} -j {to}");
            self.add(from, &rule, to == INGRESS);
        }
    }

    fn has_port(&self, chain: &str, protocol: Protocol, listening: SocketAddr) -> bool {
        let (protocol, addr) = (protocol.to_string(), listening.ip().to_string());
        let port = listening.port().to_string();
        let mut wanted = vec![
            (Field::Protocol, &*protocol),
            (Field::DestinationPort, &port),
        ];
        if !listening.ip().is_unspecified() {
            wanted.push((Field::Destination, &addr));
        }
        self.has_rule(chain, &wanted)
    }

    /// Whether a rule of the chain requires all these values.
    fn has_rule(&self, name: &str, wanted: &[(Field, &str)]) -> bool {
        let chains = self.table.chains.iter().filter(|chain| chain.name == name);
        chains.flat_map(|chain| &chain.rules).any(|rule| {
            let (matches, _) = conditions(self.table, rule);
            wanted.iter().all(|(field, value)| {
                let requires_it = |condition: &Condition| {
                    condition.field == *field && !condition.negated && condition.values == [*value]
                };
                matches.iter().any(requires_it)
            })
        })
    }

    fn insert(&mut self, chain: &'static str, rule: &str) {
        self.add(chain, rule, true);
    }

    fn append(&mut self, chain: &'static str, rule: &str) {
        self.add(chain, rule, false);
    }

    fn add(&mut self, chain: &'static str, rule: &str, first: bool) {
        let owner = RuleOwner::Iptables {
            v6: false,
            legacy: self.table.legacy,
        };
        let change = FirewallChange::EngineNat {
            program: owner.program(self.rules).into(),
            chain: chain.into(),
            rule: split_arguments(rule),
            first,
        };
        if !self.changes.contains(&change) {
            self.changes.push(change);
        }
    }
}

fn redirect(protocol: Protocol, port: u16, target: SocketAddr) -> String {
    format!("-p {protocol} --dport {port} -j DNAT --to-destination {target}")
}

fn balancer_address(host: &Host, bridges: &[&Network]) -> Option<IpAddr> {
    let gateway = bridges.iter().find(|network| network.name == GATEWAY)?;
    let subnet = gateway.cidrs().find(|subnet| subnet.addr.is_ipv4())?;
    address_on_bridge(&ingress_sandbox(host)?.interfaces, subnet)
}
