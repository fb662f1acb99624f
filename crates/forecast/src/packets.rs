//! Predicts which packets a firewall will let pass that it stops now.
//!
//! Sample packets go through the rules before and after the plan. Letting the swarm's own traffic pass between its nodes is the
//! purpose of a fix, so that is no loss, unless a rule singles a node out.
//!
//! Three impacts can cause such an "opening": a restart of dockerd, IP forwarding, and an edited rule. For edited rules, the
//! samples go to the host, from the host, from its containers and to its containers. A "stranger" is a host outside the swarm.

use super::displaced_rules::lost_guard;
use super::{Forecast, Impact, Loss, LossKind, MissingFacts, SimulatedState, Site};
use std::collections::BTreeSet;
use std::net::IpAddr;
use swarm_facts::firewall::{
    Direction, Expr, Fib, Field, Flow, Link, Load, Outcome, Packet, Protocol, Rule, Ruleset, Xt,
    evaluate, evaluate_after_dnat,
};
use swarm_facts::host::{Address, Interface};
use swarm_facts::swarm::{DATA_PATH_PORT, GOSSIP_PORT, MANAGER_PORT, Node};
use swarm_facts::{Gap, Host};
use swarm_model::firewall::forwarding::Forwarding;
use swarm_model::firewall::policy::{
    all_rules, banned_addresses, hosts_named, is_egress_policy, singles_out_traffic, stranger_in,
    values_in_rule,
};
use swarm_model::firewall::rule_owner::drops_or_rejects;
use swarm_model::links::local_addresses::{
    OUTSIDE, is_docker_bridge, is_routable, routable_address,
};
use swarm_model::networks::gateway_bridge;
use swarm_model::phrase::joined;

/// The most blocking rules to test. A ban list can have thousands.
const MAX_BANS: usize = 64;

/// The ports that are tried for a rule that names none.
pub(crate) const SAMPLE_PORTS: [u16; 2] = [SSH_PORT, 443];
const SSH_PORT: u16 = 22;

/// A documentation address, which stands for any host behind the default route of IPv6.
const OUTSIDE_V6: IpAddr = IpAddr::V6(std::net::Ipv6Addr::new(
    0x2001, 0xdb8, 0xffff, 0, 0, 0, 0, 1,
));

pub(crate) fn add_losses(simulated: &SimulatedState<'_>, forecast: &mut Forecast) {
    let mut starting = simulated.restarted_sites();
    let started = simulated.sites_with(|impact| *impact == Impact::StartEngine);
    starting.extend(started.into_iter().filter(|site| site.is_engine_down()));
    for site in starting {
        // A boot loads the rules from their files, which `preflight --reboot` compares separately.
        if simulated.has_impact_on(site, &Impact::Boot) {
            continue;
        }
        let name = &site.name;
        let summary_if_unknown =
            format!("a start of dockerd on {name} may displace firewall rules");
        forecast.add_or_doubt(
            lost_guard(site),
            LossKind::Opening,
            name,
            &summary_if_unknown,
        );
    }

    for site in simulated.sites_with(|impact| *impact == Impact::EnableForwarding) {
        let name = &site.name;
        let summary_if_unknown =
            format!("{name} may forward packets of other hosts between its networks");
        forecast.add_or_doubt(
            route_between_networks(site),
            LossKind::Opening,
            name,
            &summary_if_unknown,
        );
    }

    for site in simulated.sites_with(|impact| *impact == Impact::DisableForwarding) {
        let name = &site.name;
        let interfaces = site.host.and_then(|host| host.interfaces.peek());
        let is_network =
            |interface: &&Interface| is_uplink(interface) && routable_address(interface).is_some();
        if interfaces.is_none_or(|all| all.iter().filter(is_network).count() > 1) {
            let summary = format!(
                "{name} may route between its networks, as for a VPN, and then stops doing so"
            );
            forecast.add(Loss::unknown(LossKind::Stop, name, summary));
        }
    }

    for site in simulated.sites_with(|impact| matches!(impact, Impact::EditFirewall(_))) {
        let name = &site.name;
        let summary_if_unknown =
            format!("the new firewall rules of {name} may let more pass than the swarm needs");
        forecast.add_or_doubt(
            find_openings(site, simulated),
            LossKind::Opening,
            name,
            &summary_if_unknown,
        );
    }
}

pub(crate) fn is_uplink(interface: &Interface) -> bool {
    interface.up && interface.name != "lo" && !is_docker_bridge(interface)
}

/// A host with two networks may route between them, and one with a single network may have a rule that sends packets back into it.
fn route_between_networks(site: &Site<'_>) -> Result<Option<Loss>, MissingFacts> {
    let host = site.facts()?;
    let uplinks = host
        .interfaces
        .get()?
        .iter()
        .filter(|interface| is_uplink(interface));
    let networks = Vec::from_iter(
        uplinks
            .filter_map(routable_address)
            .filter(|local| local.addr.is_ipv4()),
    );
    let may_route = match networks[..] {
        [] => false,
        [only] => {
            let rules = all_rules(&host.firewall.get()?.value);
            let mut targets = rules.filter_map(|(_, rule)| rule.new_destination());
            targets.any(|target| only.covers(target) && target != only.addr)
        }
        _ => true,
    };
    let summary = format!(
        "{} would forward the packets of other hosts, as far as its firewall accepts them",
        site.name
    );
    Ok(may_route.then(|| Loss::new(LossKind::Opening, &site.name, summary)))
}

/// What the edited firewall lets pass beside the swarm's own traffic.
fn find_openings(
    site: &Site<'_>,
    simulated: &SimulatedState<'_>,
) -> Result<Vec<Loss>, MissingFacts> {
    let host = site.facts()?;
    let comparison = Comparison::new(host, site, simulated)?;

    let mut openings = Vec::new();
    for interface in host
        .interfaces
        .get()?
        .iter()
        .filter(|interface| is_uplink(interface))
    {
        for local in interface
            .addresses
            .iter()
            .filter(|local| is_routable(local.addr))
        {
            openings.extend(comparison.opening_to_host(interface, *local));
            openings.extend(comparison.opening_from_host(interface, *local));
            openings.extend(comparison.opening_to_node(interface, *local));
        }
    }

    if let Some(forwarding) = Forwarding::of(host)? {
        openings.extend(
            comparison
                .opening_from_containers(&forwarding)
                .or_else(|| comparison.opening_to_banned_host(&forwarding)),
        );
        if let Ok(Some((_, subnet))) = gateway_bridge::working_gateway_bridge(host) {
            openings.extend(comparison.opening_to_containers(&forwarding, subnet));
        }
    }

    let mut losses = Vec::new();
    for opening in openings {
        let summary = format!(
            "the firewall of {} would no longer keep {opening}",
            site.name
        );
        losses.push(Loss::new(LossKind::Opening, &site.name, summary));
    }
    Ok(losses)
}

/// The rules of one host before and after the plan.
///
/// Each `opening_*` method completes the sentence "the firewall would no longer keep ...".
struct Comparison<'a> {
    before: &'a Ruleset,
    after: Ruleset,
    /// The ports that the changed rules can concern.
    ports: BTreeSet<u16>,
    /// The ports that the changed rules match before DNAT.
    original_ports: BTreeSet<u16>,
    swarm_ports: BTreeSet<u16>,
    node_addrs: BTreeSet<IpAddr>,
}

impl<'a> Comparison<'a> {
    fn new(host: &'a Host, site: &Site<'_>, simulated: &SimulatedState<'_>) -> Result<Self, Gap> {
        let before = host.firewall.get()?;
        let mut after = before.value.clone();
        let mut ports = BTreeSet::new();
        let mut original_ports = BTreeSet::new();
        let mut node_addrs: BTreeSet<IpAddr> =
            simulated.nodes.iter().flat_map(Node::addresses).collect();
        node_addrs.extend(host.probes.listed()?.iter().map(|probe| probe.peer.addr));

        for impact in simulated.impacts_on(site) {
            let Impact::EditFirewall(edit) = impact else {
                continue;
            };
            let (table, rule) = edit
                .apply(before, &mut after)
                .ok_or_else(|| before.undecidable("where the rule goes"))?;
            let named_ports = values_in_rule(table, rule, &Field::DestinationPort);
            ports.extend(if named_ports.is_empty() {
                SAMPLE_PORTS.to_vec()
            } else {
                named_ports
            });
            original_ports.extend(original_port_in(rule));
            // The doctor's remedies name a single host only if it is a node, so an address in the rule counts as a node.
            for field in [Field::Source, Field::Destination] {
                node_addrs.extend(values_in_rule::<IpAddr>(table, rule, &field));
            }
        }

        Ok(Self {
            before,
            after,
            ports,
            original_ports,
            swarm_ports: swarm_ports(host, simulated)?,
            node_addrs,
        })
    }

    /// Whether the packet is more likely to pass after the plan.
    fn opens(&self, packet: &Packet) -> bool {
        if chance_to_pass(&evaluate(&self.after, packet))
            > chance_to_pass(&evaluate(self.before, packet))
        {
            return true;
        }
        // A rule with `--ctorigdstport` matches only a redirected packet that arrived at that port.
        packet.redirected
            && self
                .original_ports
                .iter()
                .any(|port| self.opens_after_dnat(packet, *port))
    }

    fn opens_after_dnat(&self, packet: &Packet, original_port: u16) -> bool {
        let before = evaluate_after_dnat(self.before, packet, original_port);
        let after = evaluate_after_dnat(&self.after, packet, original_port);
        chance_to_pass(&after) > chance_to_pass(&before)
    }

    /// Lists all ports that open for packets like `sample`, such as "22/tcp and 22/udp".
    fn opened_ports(&self, sample: &Packet) -> Option<String> {
        self.opened_ports_except_swarm(sample, |_| false)
    }

    /// Like `opened_ports`, but leaves out a port of the swarm if `is_intended` accepts its packet.
    fn opened_ports_except_swarm(
        &self,
        sample: &Packet,
        is_intended: impl Fn(&Packet) -> bool,
    ) -> Option<String> {
        let mut opened = Vec::new();
        for &port in &self.ports {
            for protocol in [Protocol::Tcp, Protocol::Udp] {
                let packet = Packet {
                    protocol,
                    destination_port: Some(port),
                    ..sample.clone()
                };
                if !self.opens(&packet) {
                    continue;
                }
                let is_swarm_traffic = self.swarm_ports.contains(&port) && is_intended(&packet);
                if !is_swarm_traffic {
                    opened.push(format!("{port}/{protocol}"));
                }
            }
        }
        (!opened.is_empty()).then(|| joined(opened))
    }

    /// Tries three senders in turn: a host outside the subnet, a neighbour in the subnet, and each host that a rule names.
    fn opening_to_host(&self, interface: &Interface, local: Address) -> Option<String> {
        let packet_from = |source| sample_packet(Direction::In, interface, source, local.addr);
        if !local.covers(outside_address(local))
            && let Some(ports) = self.opened_ports(&packet_from(outside_address(local)))
        {
            return Some(format!("strangers from {ports}"));
        }

        let named_hosts = hosts_named(self.before, &Field::Source, local);
        let known_hosts = &named_hosts | &self.node_addrs;
        let neighbour = stranger_in(local, &known_hosts)?;
        if let Some(ports) = self.opened_ports(&packet_from(neighbour)) {
            return Some(format!(
                "the other hosts of {}/{} from {ports}",
                local.network(),
                local.prefix
            ));
        }

        let mut others = named_hosts.difference(&self.node_addrs);
        others.find_map(|&addr| {
            let ports = self
                .opened_ports(&packet_from(addr))
                .filter(|_| addr != local.addr)?;
            Some(format!("{addr} from {ports}"))
        })
    }

    /// A node is meant to get the ports of the swarm and no others, and not even those if somebody has shut it out.
    fn opening_to_node(&self, interface: &Interface, local: Address) -> Option<String> {
        let banned = &banned_addresses(self.before, &Field::Source)
            | &banned_addresses(self.before, &Field::Destination);
        let known_hosts = &hosts_named(self.before, &Field::Source, local) | &self.node_addrs;
        let neighbour = stranger_in(local, &known_hosts);
        let nodes = self.node_addrs.iter().copied();

        for node in
            nodes.filter(|node| *node != local.addr && node.is_ipv4() == local.addr.is_ipv4())
        {
            // A ban of the node's subnet also stops its neighbour.
            let strangers = [
                neighbour.filter(|_| local.covers(node)),
                Some(outside_address(local)),
            ];
            let incoming = sample_packet(Direction::In, interface, node, local.addr);
            if let Some(ports) = self.opened_ports_except_swarm(&incoming, |_| true) {
                return Some(format!("{node} from {ports}"));
            }

            let outgoing = sample_packet(Direction::Out, interface, local.addr, node);
            let is_ban = |packet: &Packet| {
                self.opens(packet)
                    && (banned.contains(&node)
                        || self.may_ban_by_hardware()
                        || strangers
                            .iter()
                            .flatten()
                            .any(|stranger| self.singles_out(node, *stranger, packet)))
            };
            if [incoming, outgoing]
                .iter()
                .flat_map(|sample| self.swarm_packets(sample))
                .any(|packet| is_ban(&packet))
            {
                return Some(format!(
                    "out the node {node}, which a rule singles out, perhaps on purpose"
                ));
            }
        }
        None
    }

    /// Whether a rule drops by a MAC address. Our samples have none, so it may be that of any node.
    fn may_ban_by_hardware(&self) -> bool {
        let may_be_mac = |expr: &Expr| {
            matches!(
                expr,
                Expr::Match {
                    ask: Xt::SourceMac(_),
                    ..
                } | Expr::Load {
                    what: Load::SourceMac,
                    ..
                }
            )
        };
        all_rules(self.before)
            .any(|(table, rule)| rule.exprs.iter().any(may_be_mac) && drops_or_rejects(table, rule))
    }

    /// The requests to each port of the swarm, and the answers from it.
    fn swarm_packets(&self, sample: &Packet) -> Vec<Packet> {
        let mut packets = Vec::new();
        for &port in &self.swarm_ports {
            for protocol in [Protocol::Tcp, Protocol::Udp] {
                packets.push(Packet {
                    protocol,
                    destination_port: Some(port),
                    ..sample.clone()
                });
                packets.push(Packet {
                    protocol,
                    flow: Flow::Answer,
                    source_port: Some(port),
                    ..sample.clone()
                });
            }
        }
        packets
    }

    /// Whether the packet is stopped by something that would not stop the same packet of a stranger.
    fn singles_out(&self, node: IpAddr, stranger: IpAddr, packet: &Packet) -> bool {
        let swap = |addr| if addr == node { stranger } else { addr };
        let of_stranger = Packet {
            source: swap(packet.source),
            destination: swap(packet.destination),
            ..packet.clone()
        };
        let outcome = evaluate(self.before, packet);
        outcome != evaluate(self.before, &of_stranger) || self.hides_ban(packet, &of_stranger)
    }

    /// The new rule goes before the one that stops both packets, and so also before a ban that comes after that one.
    fn hides_ban(&self, packet: &Packet, of_stranger: &Packet) -> bool {
        let mut rules = self.before.clone();
        for _ in 0..MAX_BANS {
            let outcome = evaluate(&rules, packet);
            let is_same_for_both = outcome == evaluate(&rules, of_stranger);
            let location = match outcome {
                Outcome::Passes | Outcome::Redirected { .. } => return false,
                Outcome::Undetermined { .. } => return !is_same_for_both,
                Outcome::Blocked { location, .. } => location,
            };
            let Some((_, rule)) = location.rule else {
                return false;
            };
            if !is_same_for_both {
                return true;
            }

            let blocking = rule.clone();
            for chain in rules.tables.iter_mut().flat_map(|table| &mut table.chains) {
                chain.rules.retain(|rule| *rule != blocking);
            }
        }
        true
    }

    fn opening_from_host(&self, interface: &Interface, local: Address) -> Option<String> {
        let outgoing = sample_packet(
            Direction::Out,
            interface,
            local.addr,
            outside_address(local),
        );
        // Outgoing packets to a port of the swarm always count as intended.
        let ports = self.opened_ports_except_swarm(&outgoing, |_| true)?;
        Some(format!("the host from connecting to {ports} elsewhere"))
    }

    /// Containers reach the outside by default, so lifting a block is a loss only if the block was deliberate.
    fn opening_from_containers(&self, forwarding: &Forwarding) -> Option<String> {
        let [packet, ..] = forwarding.outward();
        let is_deliberate = match evaluate(self.before, &packet) {
            Outcome::Blocked { location, .. } => {
                singles_out_traffic(&location)
                    || is_egress_policy(self.before, forwarding, &location)
            }
            // If the rules cannot be evaluated, they may hold a deliberate block. A packet that passes already opens nothing below.
            _ => true,
        };
        if !is_deliberate || self.opened_ports(&packet).is_none() {
            return None;
        }
        Some("containers from connecting to any outside host".to_owned())
    }

    /// A new rule that accepts all traffic of containers can come before a rule that bans a single destination.
    fn opening_to_banned_host(&self, forwarding: &Forwarding) -> Option<String> {
        let [outgoing, ..] = forwarding.outward();
        let bans = all_rules(self.before).filter(|(table, rule)| drops_or_rejects(table, rule));

        for (table, rule) in bans.take(MAX_BANS) {
            let destination = values_in_rule::<IpAddr>(table, rule, &Field::Destination).pop();
            let port = values_in_rule::<u16>(table, rule, &Field::DestinationPort).pop();
            let tcp = Packet {
                destination: destination.unwrap_or(outgoing.destination),
                destination_port: port.or(outgoing.destination_port),
                ..outgoing.clone()
            };
            let udp = Packet {
                protocol: Protocol::Udp,
                ..tcp.clone()
            };

            let bans_specific_target = tcp != outgoing;
            // The sample packet has an IPv4 source, so it cannot test the ban of an IPv6 address.
            if bans_specific_target
                && tcp.destination.is_ipv4()
                && (self.escapes_ban(&tcp, rule) || self.escapes_ban(&udp, rule))
            {
                return Some(match destination {
                    Some(addr) => format!("containers from {addr}"),
                    None => format!("containers from port {} of other hosts", port?),
                });
            }
        }
        None
    }

    /// Whether `ban` is the rule that blocks the packet now, and the plan opens a way for the packet.
    fn escapes_ban(&self, packet: &Packet, ban: &Rule) -> bool {
        let Outcome::Blocked { location, .. } = evaluate(self.before, packet) else {
            return false;
        };
        location.rule.is_some_and(|(_, blocking)| blocking == ban) && self.opens(packet)
    }

    fn opening_to_containers(&self, forwarding: &Forwarding, subnet: Address) -> Option<String> {
        // The port 0 is a placeholder, which `opened_ports` replaces with each port that it tries.
        let to_mesh = forwarding.inward(Protocol::Tcp, 0);
        let mut containers = hosts_named(self.before, &Field::Destination, subnet);
        containers.insert(to_mesh.destination);

        for destination in containers {
            let packet = Packet {
                destination,
                ..to_mesh.clone()
            };
            if let Some(ports) = self.opened_ports(&packet) {
                return Some(format!("strangers from {ports} of containers"));
            }
        }
        None
    }
}

fn swarm_ports(host: &Host, simulated: &SimulatedState<'_>) -> Result<BTreeSet<u16>, Gap> {
    let mut ports = BTreeSet::from([
        MANAGER_PORT,
        GOSSIP_PORT,
        DATA_PATH_PORT,
        host.data_path_port(),
    ]);
    for manager in host.remembered_managers.listed()? {
        ports.insert(manager.addr.port());
    }
    if let Some(cluster) = simulated.ctx.snapshot.cluster.peek() {
        ports.insert(cluster.data_path_port);
    }
    Ok(ports)
}

/// Ranks outcomes by how likely the packet is to pass.
pub(crate) fn chance_to_pass(outcome: &Outcome<'_>) -> u8 {
    match outcome {
        Outcome::Blocked { .. } => 0,
        Outcome::Undetermined { .. } => 1,
        Outcome::Passes | Outcome::Redirected { .. } => 2,
    }
}

/// The port of `--ctorigdstport`.
pub(crate) fn original_port_in(rule: &Rule) -> Option<u16> {
    rule.exprs.iter().find_map(|expr| match expr {
        Expr::Match {
            ask:
                Xt::FirstPorts {
                    which: Fib::Destination,
                    ports,
                },
            ..
        } => Some(ports.0),
        _ => None,
    })
}

pub(crate) fn outside_address(local: Address) -> IpAddr {
    if local.addr.is_ipv4() {
        OUTSIDE
    } else {
        OUTSIDE_V6
    }
}

pub(crate) fn sample_packet(
    direction: Direction,
    interface: &Interface,
    source: IpAddr,
    destination: IpAddr,
) -> Packet {
    Packet {
        link: Some(link_of(interface)),
        ..Packet::first(direction, Protocol::Tcp, source, destination, None)
    }
}

fn link_of(interface: &Interface) -> Link {
    Link {
        name: interface.name.clone(),
        index: interface.index,
    }
}
