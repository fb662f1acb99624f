//! Reports required flows that the firewall of a node blocks or redirects.

use super::policy::{admits_single_hosts, banned_hosts};
use super::remedy::{BlockingRule, firewall_remedy, nft_chain};
use super::required_flow::{FlowKind, Port, RequiredFlow};
use super::rule_owner::{RuleOwner, render};
use std::collections::{BTreeMap, BTreeSet};
use swarm_facts::firewall::{Direction, Location, Outcome, Ruleset, conditions, evaluate};
use swarm_facts::host::Address;
use swarm_facts::host::{NeighbourState, Protocol};
use swarm_facts::link::{self, Peer};
use swarm_facts::swarm::{GOSSIP_PORT, MANAGER_PORT};
use swarm_facts::{Gap, Host, NodeName, Sourced};
use swarm_model::links::overlay_echo::{OverlayEcho, by_node};
use swarm_model::links::reachability::{Reach, by_peer};
use swarm_model::links::senders::Sender;
use swarm_model::phrase::{counted, joined};
use swarm_model::remedies::forget_flows::forget_flows;
use swarm_model::remedy::shell_quote;
use swarm_model::vitals::{Channel, Outage};
use swarm_model::{
    CheckContext, CheckResult, Confidence, Evidence, Finding, Findings, FirewallChange, Flow,
    Severity, Step, Subject, Target,
};

/// What rules do with a flow.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Effect {
    Block,
    /// They block packets by a match that cannot be evaluated, such as a rate, a size or the TTL, and echoes over the overlays were lost.
    BlockPart,
    /// They may block them, by something that the doctor does not know, and the peer answers ARP and no probe.
    BlockSilent,
    Redirect,
}

/// Everything that the rules of one owner block.
#[derive(Default)]
struct Blocked<'a> {
    rules: Vec<BlockingRule<'a>>,
    /// The blocked flows, each with the affected peers.
    flows: BTreeMap<(FlowKind, Port), BTreeSet<&'a Peer>>,
    rejects: bool,
    /// What was lost, where the rules block a part or may block all.
    lost: Vec<Evidence>,
}

/// Whether the rules list or ban single hosts. The remedy then admits the missing node and not its subnet.
fn tells_hosts_apart(flow: &RequiredFlow, flows: &[RequiredFlow], ruleset: &Ruleset) -> bool {
    let Sender::Subnet(addr, prefix) = flow.sender else {
        return false;
    };
    let subnet = Address { addr, prefix };
    let bans_neighbour =
        banned_hosts(ruleset, subnet).any(|host| flows.iter().all(|other| other.peer.addr != host));
    bans_neighbour || admits_single_hosts(ruleset, &flow.packet, subnet)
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
    let mut lists_hosts = BTreeMap::new();
    for flow in flows {
        let mut lost = None;
        let (location, rejected, effect) = match evaluate(&firewall.value, &flow.packet) {
            Outcome::Passes => continue,
            Outcome::Undetermined {
                location,
                depends_on,
                blocked_at,
            } => {
                let part = lost_echo(host, flow, ctx);
                let effect = if part.is_some() {
                    Effect::BlockPart
                } else {
                    Effect::BlockSilent
                };
                lost = blocked_at
                    .as_ref()
                    .and_then(|_| part.or_else(|| silent_peer(host, flow)));
                match blocked_at {
                    Some(location) if lost.is_some() => (location, false, effect),
                    _ => {
                        undetermined
                            .get_or_insert_with(|| unclear(firewall, flow, &location, &depends_on));
                        continue;
                    }
                }
            }
            Outcome::Blocked {
                location, rejected, ..
            } => (location, rejected.is_some(), Effect::Block),
            Outcome::Redirected { location, .. } => (location, false, Effect::Redirect),
        };
        let blocked = by_owner
            .entry((RuleOwner::on(host, &location), effect))
            .or_default();
        blocked.rejects |= rejected;
        // The probes of a peer are lost for each of its flows.
        let lost = lost.filter(|lost| !blocked.lost.contains(lost));
        blocked.lost.extend(lost);
        blocked
            .flows
            .entry((flow.kind, flow.port))
            .or_default()
            .insert(&flow.peer);
        let inbound = (flow.kind == FlowKind::InboundRequest).then(|| {
            let is_listed = *lists_hosts
                .entry((flow.port, flow.sender))
                .or_insert_with(|| tells_hosts_apart(flow, flows, firewall));
            (
                flow.port,
                if is_listed {
                    Sender::Node(flow.peer.addr)
                } else {
                    flow.sender
                },
            )
        });
        let same = |one: &&mut BlockingRule<'_>| {
            one.location.chain == location.chain && one.location.rule == location.rule
        };
        match blocked.rules.iter_mut().find(same) {
            Some(one) => {
                one.flows.insert((flow.kind, flow.port));
                one.peers.insert(flow.peer.addr);
                one.inbound.extend(inbound);
            }
            None => blocked.rules.push(BlockingRule {
                location,
                flows: BTreeSet::from([(flow.kind, flow.port)]),
                peers: BTreeSet::from([flow.peer.addr]),
                inbound: inbound.into_iter().collect(),
            }),
        }
    }
    let mut peers: BTreeMap<(FlowKind, Port), BTreeSet<&Peer>> = BTreeMap::new();
    for flow in flows {
        peers
            .entry((flow.kind, flow.port))
            .or_default()
            .insert(&flow.peer);
    }
    let all = peers.values().map(BTreeSet::len).max().unwrap_or(0);
    for (owner, blocked) in &by_owner {
        if let Some(finding) = report(host, ctx, firewall, owner, blocked, all, out) {
            finding.severity(severity);
        }
    }
    match undetermined {
        Some(gap) => Err(gap),
        // Only the overlays show whether ESP must pass.
        None => host.overlays.get().map(drop),
    }
}

/// An echo over an overlay that got no answer, if the flow carries it and no other node answers all echoes: then the fault is
/// here.
fn lost_echo(host: &Host, flow: &RequiredFlow, ctx: &CheckContext<'_>) -> Option<Evidence> {
    let overlays = host.overlays.get().ok()?;
    let nodes = by_node(overlays);
    let carried = |echo: &&OverlayEcho<'_>| {
        flow.port
            == Port {
                number: echo.plane.port,
                protocol: Protocol::Udp,
            }
            && echo.is_lossy(ctx.thresholds)
    };
    let of_peer = nodes.iter().find(|node| node.node == flow.peer.addr)?;
    let echo = of_peer.over(false).find(carried)?;
    let everywhere = nodes
        .iter()
        .all(|node| node.over(false).any(|echo| echo.is_lossy(ctx.thresholds)));
    everywhere.then(|| Evidence::value(overlays, echo.describe()))
}

/// Whether an echo over VXLAN was answered. Only that proves that the rules let some packets pass.
fn echo_passes(host: &Host) -> bool {
    host.overlays
        .get()
        .is_ok_and(|overlays| by_node(overlays).iter().any(|node| node.answers(false)))
}

/// The probes of a peer that answered none of them, although it answers ARP: its packets arrive, and are dropped here.
fn silent_peer(host: &Host, flow: &RequiredFlow) -> Option<Evidence> {
    // Of the TCP ports only those of the swarm are probed.
    if flow.port.protocol == Protocol::Tcp
        && ![MANAGER_PORT, GOSSIP_PORT].contains(&flow.port.number)
    {
        return None;
    }
    let (probes, neighbours) = (host.probes.get().ok()?, host.neighbours.get().ok()?);
    let reach = by_peer(probes)
        .into_iter()
        .find(|reach| reach.peer.addr == flow.peer.addr)?;
    let answers_arp = neighbours
        .iter()
        .any(|entry| entry.addr == flow.peer.addr && entry.state == NeighbourState::Reachable);
    (answers_arp && !reach.host_answers()).then(|| Evidence::value(probes, reach.describe()))
}

/// Why the outcome for a packet cannot be determined.
fn unclear(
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
    let what = format!(
        "whether {} {direction} {} passes depends on {depends_on} in {}",
        flow.port,
        flow.peer.addr,
        render(location)
    );
    firewall.undecidable(what)
}

fn report<'out>(
    host: &Host,
    ctx: &CheckContext<'_>,
    firewall: &Sourced<Ruleset>,
    (owner, effect): &(RuleOwner, Effect),
    blocked: &Blocked<'_>,
    all: usize,
    out: &'out mut Findings<'_>,
) -> Option<&'out mut Finding> {
    let [first, more @ ..] = blocked.rules.as_slice() else {
        return None;
    };
    let summary = format!(
        "{} on {} {} {}: {}{}",
        owner.name(),
        host.name,
        match (effect, blocked.rejects) {
            (Effect::Redirect, _) => "redirects",
            (Effect::BlockPart, _) if echo_passes(host) => "drops part of the traffic to",
            (Effect::BlockPart, _) => "drops all or part of the traffic to",
            (Effect::Block | Effect::BlockSilent, true) => "rejects",
            (Effect::Block | Effect::BlockSilent, false) => "drops",
        },
        blocked_flows(ctx, blocked, all),
        reason(owner, &first.location),
        match more.len() {
            0 => String::new(),
            more => format!(", and {}", counted(more, "more rule")),
        }
    );
    let shown = |one: &BlockingRule<'_>| {
        let mut kinds: BTreeMap<&str, Vec<String>> = BTreeMap::new();
        for (kind, port) in &one.flows {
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
            format!("{}: {}", kinds.join("; "), render(&one.location)),
        )
    };
    let finding = out.report(host, summary, shown(first));
    finding.with_all(more.iter().map(shown));
    if matches!(effect, Effect::BlockPart | Effect::BlockSilent) {
        blocked
            .lost
            .iter()
            .cloned()
            .fold(&mut *finding, Finding::with)
            .confidence(Confidence::Medium);
    }
    let peers: BTreeSet<NodeName> = blocked
        .flows
        .values()
        .flatten()
        .map(|peer| ctx.name_of_peer(peer))
        .collect();
    // An echo over an overlay passes the rules of both nodes. No probe from here passes this node's rules for the other ports.
    let is_data = |port: &Port| {
        port.protocol == swarm_facts::host::Protocol::Udp && port.number == host.data_path_port()
    };
    if matches!(effect, Effect::Block) && blocked.flows.keys().all(|(_, port)| is_data(port)) {
        finding
            .outages
            .extend(peers.iter().map(|peer| Outage::Link {
                node: host.name.clone(),
                peers: vec![peer.clone()],
                channel: Channel::Overlay,
            }));
    }
    finding
        .also_affects_all(peers.iter().cloned().map(Subject::Node))
        .between(peers);
    for (_, Port { number, protocol }) in blocked.flows.keys() {
        finding.about(Flow {
            protocol: *protocol,
            port: *number,
        });
    }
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
            .then(end_redirect(blocked, node))
    } else {
        let own = firewall_remedy(owner, &blocked.rules, &firewall.value).step(node);
        remedy
            .then([own])
            .then(on_other_nodes(host, owner, blocked))
    });
    Some(finding)
}

/// Opens the ports on the other nodes too, where a default closes them here: the hosts of a swarm are usually set up alike, and
/// this firewall hides theirs.
fn on_other_nodes(host: &Host, owner: &RuleOwner, blocked: &Blocked<'_>) -> Option<Step> {
    let is_for_all = |location: &Location<'_>| {
        location
            .rule
            .is_none_or(|(_, rule)| conditions(location.table, rule).0.is_empty())
    };
    let is_default = matches!(owner, RuleOwner::Firewalld { panic: false, .. })
        || blocked.rules.iter().any(|rule| is_for_all(&rule.location));
    let inbound = blocked
        .flows
        .keys()
        .filter(|(kind, _)| *kind == FlowKind::InboundRequest)
        .map(|(_, port)| port);
    let ports: Vec<_> = inbound
        .filter(|it| it.number == GOSSIP_PORT || it.protocol == Protocol::Udp)
        .collect();
    let probes = (is_default && !ports.is_empty()).then(|| host.probes.get().ok())??;
    // An open port there shows another firewall.
    let may_be_closed = |reach: &Reach<'_>| {
        ports.iter().all(|port| {
            port.protocol != Protocol::Tcp || reach.tcp(port.number) != Some(&link::Outcome::Open)
        })
    };
    by_peer(probes)
        .iter()
        .any(may_be_closed)
        .then(|| step!("host/open-on-other-nodes", Target::EachOtherNode))
}

/// A redirect comes before every rule that could accept the packet.
fn remove_redirect(blocking: &BlockingRule<'_>, node: NodeName) -> Step {
    let Location {
        table, chain, rule, ..
    } = &blocking.location;
    let (name, chain) = (shell_quote(&table.name), shell_quote(&chain.name));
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
    step!("host/review-rule", node.clone()).running(std::iter::once(list).chain(delete))
}

/// What ends the redirect of the UDP flows that are open.
fn end_redirect(blocked: &Blocked<'_>, node: NodeName) -> Option<Step> {
    let udp = blocked
        .flows
        .keys()
        .filter(|(_, port)| port.protocol == Protocol::Udp);
    let ports: BTreeSet<u16> = udp.map(|(_, port)| port.number).collect();
    let reason = "open flows keep the redirect as long as packets come";
    (!ports.is_empty()).then(|| forget_flows(node, ports, reason))
}

/// What is blocked, and for which peers: `7946/udp from every other node, 2377/tcp to node1`.
fn blocked_flows(ctx: &CheckContext<'_>, blocked: &Blocked<'_>, all: usize) -> String {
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
            many if many.len() > 1 && peers.len() == all => "every other node".to_owned(),
            many => many.join(", "),
        };
        format!("{} {names}", phrase(kind, &ports.join(", ")))
    });
    phrases.collect::<Vec<_>>().join("; ")
}

fn phrase(kind: FlowKind, ports: &str) -> String {
    match kind {
        FlowKind::InboundRequest => format!("{ports} from"),
        FlowKind::OutboundRequest => format!("{ports} to"),
        FlowKind::OutboundReply => format!("replies from {ports} to"),
        FlowKind::InboundReply => format!("replies to {ports} from"),
    }
}

/// The rule or policy that decides, in the terms of its owner.
fn reason(owner: &RuleOwner, location: &Location<'_>) -> String {
    match (owner, location.rule) {
        (RuleOwner::Firewalld { panic: true, .. }, _) => "firewalld is in panic mode".to_owned(),
        (
            RuleOwner::Firewalld {
                zone: Some(zone), ..
            },
            Some(_),
        ) if location.chain.name.ends_with("_deny") => {
            format!("a rich rule of zone {zone} blocks it, {}", render(location))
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
                render(location)
            )
        }
        _ => render(location),
    }
}
