//! Reports required flows that the firewall of a node blocks or redirects.
//!
//! A flow is one kind of packet that the swarm needs, such as requests to 7946/tcp from one peer. A sample packet of each flow
//! is run through the rules. A rule that cannot be evaluated is blamed only if probes or overlay echoes (pings inside VXLAN)
//! were really lost. Each owner of rules (ufw, firewalld ...) gets one finding for each [`Effect`].

use super::remedy::{BlockingRule, firewall_remedy, nft_chain, with_whole_subnet};
use super::required_flow::{FlowKind, Port, RequiredFlow};
use std::collections::{BTreeMap, BTreeSet};
use swarm_facts::firewall::{Direction, Location, Outcome, Ruleset, evaluate};
use swarm_facts::host::{NeighbourState, Protocol};
use swarm_facts::link::{self, Peer};
use swarm_facts::swarm::{GOSSIP_PORT, MANAGER_PORT};
use swarm_facts::{Gap, Host, NodeName, Sourced};
use swarm_model::firewall::policy::has_conditions;
use swarm_model::firewall::rule_owner::{RuleOwner, render_rule};
use swarm_model::links::overlay_echo::echoes_by_node;
use swarm_model::links::reachability::{Reach, probes_by_peer};
use swarm_model::phrase::{counted, joined};
use swarm_model::remedies::forget_flows::forget_flows;
use swarm_model::remedy::shell_quote;
use swarm_model::vitals::{Channel, InferredFailure};
use swarm_model::{
    CheckContext, CheckResult, Confidence, Evidence, Finding, Findings, FirewallChange, Headline,
    Severity, Step, Subject, Target,
};

/// Selects the echoes of overlays without encryption, which travel as plain VXLAN.
const UNENCRYPTED: bool = false;

/// What rules do with a flow.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Effect {
    Block,
    /// The rule has a match that cannot be evaluated (a rate, a size, the TTL), and some overlay echoes were lost.
    BlockPart,
    /// The rule cannot be evaluated, and the peer answers ARP but no probe.
    ProbablyBlock,
    Redirect,
}

/// Everything that the rules of one owner block.
#[derive(Default)]
struct Blocked<'a> {
    rules: Vec<BlockingRule<'a>>,
    /// The blocked flows, each with the affected peers.
    flows: BTreeMap<(FlowKind, Port), BTreeSet<&'a Peer>>,
    rejects: bool,
    /// Lost echoes or probes, which confirm a rule that cannot be evaluated.
    lost_packets: Vec<Evidence>,
}

impl<'a> Blocked<'a> {
    /// Records that a rule stops `flow`.
    fn add(&mut self, flow: &'a RequiredFlow, hit: Hit<'a>) {
        self.rejects |= hit.rejects;
        // All flows of a peer share the same lost probes.
        if let Some(lost) = hit.lost_packets
            && !self.lost_packets.contains(&lost)
        {
            self.lost_packets.push(lost);
        }
        self.flows
            .entry((flow.kind, flow.port))
            .or_default()
            .insert(&flow.peer);

        let location = hit.location;
        let inbound = (flow.kind == FlowKind::InboundRequest).then_some((flow.port, flow.sender));
        let outbound = (flow.kind == FlowKind::OutboundRequest).then_some((flow.port, flow.sender));
        let known = self.rules.iter_mut().find(|known| {
            known.location.chain == location.chain && known.location.rule == location.rule
        });
        match known {
            Some(blocking) => {
                blocking.flows.insert((flow.kind, flow.port));
                blocking.peers.insert(flow.peer.addr);
                blocking.inbound.extend(inbound);
                blocking.outbound.extend(outbound);
            }
            None => self.rules.push(BlockingRule {
                location,
                flows: BTreeSet::from([(flow.kind, flow.port)]),
                peers: BTreeSet::from([flow.peer.addr]),
                inbound: inbound.into_iter().collect(),
                outbound: outbound.into_iter().collect(),
            }),
        }
    }
}

/// The rule or policy that stops one flow.
struct Hit<'a> {
    location: Location<'a>,
    effect: Effect,
    rejects: bool,
    lost_packets: Option<Evidence>,
}

/// Evaluates the firewall for each flow, and reports the rules that block or redirect one.
pub(in crate::host) fn report_blocked(
    host: &Host,
    ctx: &CheckContext<'_>,
    flows: &[RequiredFlow],
    severity: Severity,
    out: &mut Findings<'_>,
) -> CheckResult {
    if flows.is_empty() {
        return Ok(());
    }
    let firewall = host.firewall.get()?;

    let mut by_owner: BTreeMap<(RuleOwner, Effect), Blocked<'_>> = BTreeMap::new();
    let mut undetermined = None;
    for flow in flows {
        match find_hit(host, flow, firewall, ctx) {
            Ok(None) => {}
            Ok(Some(hit)) => {
                let owner = RuleOwner::on(host, &hit.location);
                by_owner
                    .entry((owner, hit.effect))
                    .or_default()
                    .add(flow, hit);
            }
            Err(UndecidedRule {
                location,
                depends_on,
            }) => {
                undetermined.get_or_insert_with(|| {
                    undetermined_gap(firewall, flow, &location, &depends_on)
                });
            }
        }
    }

    let peer_count = count_peers(flows);
    for (owner, blocked) in &by_owner {
        if let Some(finding) = report(host, ctx, firewall, owner, blocked, peer_count, out) {
            finding.severity(severity);
        }
    }

    match undetermined {
        Some(gap) => Err(gap),
        None => {
            // Only the overlays show whether ESP must pass, so the check cannot pass without them.
            host.overlays.get()?;
            Ok(())
        }
    }
}

/// A rule that may stop a flow, depending on a match that cannot be evaluated.
struct UndecidedRule<'a> {
    location: Location<'a>,
    depends_on: String,
}

/// Finds the rule that stops `flow`. Returns `None` if the flow passes.
fn find_hit<'a>(
    host: &Host,
    flow: &'a RequiredFlow,
    ruleset: &'a Ruleset,
    ctx: &CheckContext<'_>,
) -> Result<Option<Hit<'a>>, UndecidedRule<'a>> {
    let hit = match evaluate(ruleset, &flow.packet) {
        Outcome::Passes => return Ok(None),
        Outcome::Blocked {
            location, rejected, ..
        } => Hit {
            location,
            effect: Effect::Block,
            rejects: rejected.is_some(),
            lost_packets: None,
        },
        Outcome::Redirected { location, .. } => Hit {
            location,
            effect: Effect::Redirect,
            rejects: false,
            lost_packets: None,
        },
        Outcome::Undetermined {
            location,
            depends_on,
            blocked_at,
        } => confirm_by_lost_packets(host, flow, blocked_at, ctx).ok_or(UndecidedRule {
            location,
            depends_on,
        })?,
    };
    Ok(Some(hit))
}

/// The largest number of peers that any one kind of flow has. A summary calls that many peers "every other node".
fn count_peers(flows: &[RequiredFlow]) -> usize {
    let mut peers: BTreeMap<(FlowKind, Port), BTreeSet<&Peer>> = BTreeMap::new();
    for flow in flows {
        peers
            .entry((flow.kind, flow.port))
            .or_default()
            .insert(&flow.peer);
    }
    peers.values().map(BTreeSet::len).max().unwrap_or(0)
}

/// Blames a rule that cannot be evaluated, if packets of the flow were really lost. `suspect` is the rule that would block them.
fn confirm_by_lost_packets<'a>(
    host: &Host,
    flow: &RequiredFlow,
    suspect: Option<Location<'a>>,
    ctx: &CheckContext<'_>,
) -> Option<Hit<'a>> {
    let echo = find_lost_echo(host, flow, ctx);
    let location = suspect?;
    let (effect, lost) = match echo {
        Some(echo) => (Effect::BlockPart, echo),
        None => (Effect::ProbablyBlock, find_lost_probes(host, flow)?),
    };
    Some(Hit {
        location,
        effect,
        rejects: false,
        lost_packets: Some(lost),
    })
}

/// Finds a lost overlay echo that this flow carries. Echoes must be lost to every node, or the fault may be the peer's.
fn find_lost_echo(host: &Host, flow: &RequiredFlow, ctx: &CheckContext<'_>) -> Option<Evidence> {
    let overlays = host.overlays.get().ok()?;
    let nodes = echoes_by_node(overlays);
    let peer_echoes = nodes.iter().find(|node| node.node == flow.peer.addr)?;
    let echo = peer_echoes
        .over(UNENCRYPTED)
        .find(|echo| flow.port == Port::udp(echo.plane.port) && echo.is_lossy(ctx.thresholds))?;

    let is_lossy_everywhere = nodes.iter().all(|node| {
        node.over(UNENCRYPTED)
            .any(|echo| echo.is_lossy(ctx.thresholds))
    });
    is_lossy_everywhere.then(|| Evidence::value(overlays, echo.describe()))
}

/// Whether an echo over VXLAN was answered. Only that proves that the rules let some packets pass.
fn echo_passes(host: &Host) -> bool {
    host.overlays.get().is_ok_and(|overlays| {
        echoes_by_node(overlays)
            .iter()
            .any(|node| node.answers(UNENCRYPTED))
    })
}

/// A peer that answers ARP but no probe is connected, so its packets are probably dropped here.
fn find_lost_probes(host: &Host, flow: &RequiredFlow) -> Option<Evidence> {
    // Of the TCP ports only those of the swarm are probed.
    if flow.port.protocol == Protocol::Tcp
        && ![MANAGER_PORT, GOSSIP_PORT].contains(&flow.port.number)
    {
        return None;
    }

    let probes = host.probes.get().ok()?;
    let neighbours = host.neighbours.get().ok()?;
    let reach = probes_by_peer(probes)
        .into_iter()
        .find(|reach| reach.peer.addr == flow.peer.addr)?;
    let answers_arp = neighbours
        .iter()
        .any(|entry| entry.addr == flow.peer.addr && entry.state == NeighbourState::Reachable);
    (answers_arp && !reach.host_answers()).then(|| Evidence::value(probes, reach.describe()))
}

/// Why the outcome for a packet cannot be determined.
fn undetermined_gap(
    firewall: &Sourced<Ruleset>,
    flow: &RequiredFlow,
    location: &Location<'_>,
    depends_on: &str,
) -> Gap {
    let direction = if flow.kind.direction() == Direction::In {
        "from"
    } else {
        "to"
    };
    let reason = format!(
        "whether {} {direction} {} passes depends on {depends_on} in {}",
        flow.port,
        flow.peer.addr,
        render_rule(location)
    );
    firewall.undecidable(reason)
}

fn report<'out>(
    host: &Host,
    ctx: &CheckContext<'_>,
    firewall: &Sourced<Ruleset>,
    (owner, effect): &(RuleOwner, Effect),
    blocked: &Blocked<'_>,
    peer_count: usize,
    out: &'out mut Findings<'_>,
) -> Option<&'out mut Finding> {
    let [first, more @ ..] = blocked.rules.as_slice() else {
        return None;
    };

    let verb = match (effect, blocked.rejects) {
        (Effect::Redirect, _) => "redirects",
        (Effect::BlockPart, _) if echo_passes(host) => "drops part of the traffic to",
        (Effect::BlockPart, _) => "drops all or part of the traffic to",
        (Effect::Block | Effect::ProbablyBlock, true) => "rejects",
        (Effect::Block | Effect::ProbablyBlock, false) => "drops",
    };
    let more_rules = match more.len() {
        0 => String::new(),
        more => format!(", and {}", counted(more, "more rule")),
    };
    let summary = headline!(
        "{} on {} {verb} {}: {}{more_rules}",
        owner.name(),
        host.name,
        describe_blocked_flows(ctx, blocked, peer_count),
        Headline::with_ids(&describe_rule(owner, &first.location))
    );

    let finding = out.report(host, summary, quote_rule(first, firewall));
    finding.with_all(more.iter().map(|rule| quote_rule(rule, firewall)));
    if matches!(effect, Effect::BlockPart | Effect::ProbablyBlock) {
        finding
            .with_all(blocked.lost_packets.iter().cloned())
            .confidence(Confidence::Medium);
    }
    add_affected_links(finding, host, *effect, blocked, ctx);

    let node = host.name.clone();
    let ports: BTreeSet<String> = blocked
        .flows
        .keys()
        .map(|(_, port)| port.to_string())
        .collect();
    let ports = joined(ports);
    let remedy = match owner {
        RuleOwner::Ban(_) => remedy!("host/lift-ban", host, program = owner.name()),
        _ => remedy!("host/open-ports", host, ports),
    };
    finding.remedy(if *effect == Effect::Redirect {
        remedy
            .then([remove_redirect(first, node.clone())])
            .then(forget_redirected_flows(blocked, node))
    } else {
        let open = |rules: &[BlockingRule<'_>]| {
            let change = firewall_remedy(owner, rules, &firewall.value).step(node.clone());
            let elsewhere = step_for_other_nodes(host, owner, blocked);
            remedy.clone().then([change]).then(elsewhere)
        };
        let mut to_nodes = open(&blocked.rules);
        if let Some((subnet, rules)) = with_whole_subnet(&blocked.rules, host) {
            let doubt = format!("only you know whether each host of {subnet} may reach {ports}");
            to_nodes.offer(
                format!("let in all of {subnet}, so that new nodes can join"),
                open(&rules).guessing(subnet, doubt),
            );
        }
        to_nodes
    });
    Some(finding)
}

fn quote_rule(blocking: &BlockingRule<'_>, firewall: &Sourced<Ruleset>) -> Evidence {
    let mut kinds: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for (kind, port) in &blocking.flows {
        kinds
            .entry(kind.as_str())
            .or_default()
            .push(port.to_string());
    }
    let kinds: Vec<_> = kinds
        .into_iter()
        .map(|(kind, ports)| format!("{} {kind}", ports.join(", ")))
        .collect();
    Evidence::value(
        firewall,
        format!("{}: {}", kinds.join("; "), render_rule(&blocking.location)),
    )
}

fn add_affected_links(
    finding: &mut Finding,
    host: &Host,
    effect: Effect,
    blocked: &Blocked<'_>,
    ctx: &CheckContext<'_>,
) {
    let peers: BTreeSet<NodeName> = blocked
        .flows
        .values()
        .flatten()
        .map(|peer| ctx.name_of_peer(peer))
        .collect();

    // An outage is recorded only for the VXLAN port, where a measurement can confirm it: an overlay echo passes the rules of
    // both nodes. For the other ports, the probes of this node do not pass its own inbound rules.
    let is_data_port =
        |port: &Port| port.protocol == Protocol::Udp && port.number == host.data_path_port();
    if matches!(effect, Effect::Block) && blocked.flows.keys().all(|(_, port)| is_data_port(port)) {
        finding
            .outages
            .extend(peers.iter().map(|peer| InferredFailure::Link {
                node: host.name.clone(),
                peers: vec![peer.clone()],
                channel: Channel::Overlay,
            }));
    }

    finding
        .also_affects_all(peers.iter().cloned().map(Subject::Node))
        .between(peers);
    for (_, port) in blocked.flows.keys() {
        finding.about(port.flow());
    }
}

/// If a default policy closes the ports here, suggests opening them on the other nodes too. The hosts of a swarm are usually
/// set up alike, and as long as this firewall blocks the ports, a block on another node does not show.
fn step_for_other_nodes(host: &Host, owner: &RuleOwner, blocked: &Blocked<'_>) -> Option<Step> {
    let is_unconditional = |location: &Location<'_>| {
        location
            .rule
            .is_none_or(|(_, rule)| !has_conditions(location.table, rule))
    };
    // A zone of firewalld closes every port that it does not list.
    let is_closed_by_default = matches!(owner, RuleOwner::Firewalld { panic: false, .. })
        || blocked
            .rules
            .iter()
            .any(|rule| is_unconditional(&rule.location));

    let inbound = blocked
        .flows
        .keys()
        .filter(|(kind, _)| *kind == FlowKind::InboundRequest)
        .map(|(_, port)| port);
    // Gossip and VXLAN are needed on every node, whereas the manager port is needed only on managers.
    let ports: Vec<_> = inbound
        .filter(|port| port.number == GOSSIP_PORT || port.protocol == Protocol::Udp)
        .collect();
    if !is_closed_by_default || ports.is_empty() {
        return None;
    }

    let probes = host.probes.get().ok()?;
    // A peer with an open port must have a different firewall.
    let may_be_closed = |reach: &Reach<'_>| {
        ports.iter().all(|port| {
            port.protocol != Protocol::Tcp || reach.tcp(port.number) != Some(&link::Outcome::Open)
        })
    };
    probes_by_peer(probes)
        .iter()
        .any(may_be_closed)
        .then(|| step!("host/open-on-other-nodes", Target::EachOtherNode))
}

/// A redirect applies before any rule that could accept the packet, so it has to be deleted.
fn remove_redirect(blocking: &BlockingRule<'_>, node: NodeName) -> Step {
    let Location {
        table, chain, rule, ..
    } = &blocking.location;
    let name = shell_quote(&table.name);
    let chain = shell_quote(&chain.name);
    let list = if table.legacy {
        format!("iptables-legacy -t {name} -S {chain}")
    } else {
        format!("nft -a list chain {} {name} {chain}", table.family)
    };
    let delete = rule.map(|(number, rule)| {
        if table.legacy {
            format!("iptables-legacy -t {name} -D {chain} {number}")
        } else {
            FirewallChange::NftDelete {
                chain: nft_chain(&blocking.location),
                handle: rule.handle,
            }
            .command()
        }
    });
    step!("host/review-rule", node.clone()).with_commands(std::iter::once(list).chain(delete))
}

fn forget_redirected_flows(blocked: &Blocked<'_>, node: NodeName) -> Option<Step> {
    let udp = blocked
        .flows
        .keys()
        .filter(|(_, port)| port.protocol == Protocol::Udp);
    let ports: BTreeSet<u16> = udp.map(|(_, port)| port.number).collect();
    let reason = "open flows keep the redirect as long as packets come";
    (!ports.is_empty()).then(|| forget_flows(node, ports, reason))
}

/// What is blocked, and for which peers: `7946/udp from every other node, 2377/tcp to node1`.
fn describe_blocked_flows(
    ctx: &CheckContext<'_>,
    blocked: &Blocked<'_>,
    peer_count: usize,
) -> String {
    // Ports that are blocked in the same direction and for the same peers share a phrase.
    let mut parts: Vec<(FlowKind, Vec<String>, &BTreeSet<&Peer>)> = Vec::new();
    for ((kind, port), peers) in &blocked.flows {
        match parts
            .iter_mut()
            .find(|(other, _, others)| other == kind && *others == peers)
        {
            Some((_, ports, _)) => ports.push(port.to_string()),
            None => parts.push((*kind, vec![port.to_string()], peers)),
        }
    }

    let phrases = parts.into_iter().map(|(kind, ports, peers)| {
        let names: BTreeSet<NodeName> = peers.iter().map(|peer| ctx.name_of_peer(peer)).collect();
        let names: Vec<_> = names.iter().map(NodeName::as_str).collect();
        let names = match names.as_slice() {
            many if many.len() > 1 && peers.len() == peer_count => "every other node".to_owned(),
            many => many.join(", "),
        };
        format!("{} {names}", describe_direction(kind, &ports.join(", ")))
    });
    phrases.collect::<Vec<_>>().join("; ")
}

fn describe_direction(kind: FlowKind, ports: &str) -> String {
    match kind {
        FlowKind::InboundRequest => format!("{ports} from"),
        FlowKind::OutboundRequest => format!("{ports} to"),
        FlowKind::OutboundReply => format!("replies from {ports} to"),
        FlowKind::InboundReply => format!("replies to {ports} from"),
    }
}

/// The rule or policy that decides, in the terms of its owner.
fn describe_rule(owner: &RuleOwner, location: &Location<'_>) -> String {
    // A location without a rule is the policy of its chain. firewalld keeps blocking rich rules in chains such as
    // `filter_IN_public_deny`.
    match (owner, location.rule) {
        (RuleOwner::Firewalld { panic: true, .. }, _) => "firewalld is in panic mode".to_owned(),
        (
            RuleOwner::Firewalld {
                zone: Some(zone), ..
            },
            Some(_),
        ) if location.chain.name.ends_with("_deny") => {
            format!(
                "a rich rule of zone {zone} blocks it, {}",
                render_rule(location)
            )
        }
        (
            RuleOwner::Firewalld {
                zone: Some(zone), ..
            },
            _,
        ) => {
            format!("zone {zone} does not open the port")
        }
        (RuleOwner::Ufw, None) => {
            format!(
                "no ufw rule allows it, and the default is {}",
                render_rule(location)
            )
        }
        _ => render_rule(location),
    }
}
