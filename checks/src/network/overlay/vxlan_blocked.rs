use std::collections::BTreeSet;
use swarm_facts::overlay::EchoPath;
use swarm_facts::swarm::DATA_PATH_PORT;
use swarm_facts::{Host, NodeName};
use swarm_model::links::open_port::{Direction, open_on_the_way, open_port};
use swarm_model::links::overlay_echo::{
    JOIN_GRACE, Joins, NodeEchoes, OverlayEcho, REJOIN_GRACE, by_node, data_path_addr,
    is_on_underlay, is_up, probed_overlays, underlay,
};
use swarm_model::links::reachability::{Reach, by_peer};
use swarm_model::remedies::forget_flows::forget_flows;
use swarm_model::{
    CheckContext, CheckResult, Confidence, Effect, Evidence, Finding, Findings, Flow, Remedy, Step,
    Subject, Target,
};

check! {
    /// Overlay packets do not pass between this node and another node, although the other host is reachable.
    ///
    /// ## Why it matters
    /// The packets of every overlay travel between nodes inside UDP, to port 4789 or to the port of `docker swarm init
    /// --data-path-port`. If a firewall drops them, all nodes are Ready, services start and names resolve, but tasks on
    /// different nodes cannot connect, and a published port answers only on nodes that run a task. No engine detects
    /// this and nothing is logged. The doctor sends an ICMP echo over the overlay, from this node's endpoint to an
    /// endpoint on the other node. The echo takes the same path as the packets of tasks, there and back.
    ///
    /// ## How to fix it
    /// Open the UDP port in both directions between all nodes: in the firewall of each host and in the cloud's security
    /// groups. Opening the port for TCP has no effect. Some hypervisors (VMware NSX) reserve 4789.
    ///
    /// Only a new swarm can have another port: all nodes leave, a manager runs `docker swarm init --data-path-port 7789`, and the
    /// stacks and secrets are deployed again.
    ///
    /// ## When it is wrong
    /// If the other node sends from an address that it does not advertise, this node drops its packets; run the doctor on
    /// that node as well. An echo covers both directions; which one is blocked is reported only if packets were captured.
    /// A node that joined gossip within the last ten seconds is reported as unknown. A node that had the address of another node
    /// may drop the echoes for up to five minutes, until its endpoint sends a packet; a run on that node sends one.
    ///
    /// Source: Docker docs "Use Swarm mode routing mesh" and `docker swarm init --data-path-port`.
    "network/vxlan-blocked": Error, "overlay packets do not pass between nodes";
    healthy "overlay packets pass between nodes";
    needs Overlays, Probes, SwarmState, Nodes, EngineLog, Info, Interfaces, Firewall;
    shows Overlay;
    it measures;
    for each Host: run
}

/// How many node names a summary lists.
const LISTED: usize = 5;

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let overlays = probed_overlays(host, out)?;
    let nodes = by_node(overlays);
    if !nodes.iter().any(NodeEchoes::is_silent) {
        return Ok(());
    }
    let probes = host.probes.get()?;
    let reaches = by_peer(probes);
    let separate = data_path_addr(host)?.is_some();
    let mut apart = BTreeSet::new();
    for node in &nodes {
        if separate || !is_on_underlay(host, node.node)? {
            apart.insert(node.node);
        }
    }
    // A host that is down has a separate finding, and so has an address that belongs to no node. Over a separate data
    // path network the VTEP addresses are unknown to the swarm; there an echo on the underlay is enough.
    let up = |node: &&NodeEchoes<'_>| match reach_of(&reaches, node) {
        Some(reach) => is_up(reach),
        None => apart.contains(&node.node) && (node.answers_on_underlay() || !node.is_silent()),
    };
    let up: Vec<&NodeEchoes<'_>> = nodes.iter().filter(up).collect();
    let joins = host
        .log
        .get()
        .ok()
        .map(|log| Joins::lately(log, ctx.snapshot.taken, JOIN_GRACE, REJOIN_GRACE));
    let mut silent = Vec::new();
    for node in up.iter().filter(|node| node.is_silent()) {
        let reach = reach_of(&reaches, node);
        let to = reach.map_or_else(
            || ctx.name_of(node.node),
            |reach| ctx.name_of_peer(reach.peer),
        );
        match joins
            .as_ref()
            .and_then(|joins| joins.too_early(reach.map(|_| node.node)))
        {
            Some(gap) => out.inconclusive(Subject::link(host, to), gap),
            None => silent.push((node, reach, to)),
        }
    }
    let names: Vec<NodeName> = silent.iter().map(|(_, _, to)| to.clone()).collect();
    let extent = match names.as_slice() {
        [] => return Ok(()),
        [one] => Extent::One(one),
        all if all.len() == up.len() => Extent::All,
        several => Extent::Several(several),
    };
    // The summary states a path only if it is the same for every silent node.
    let mut paths = silent.iter().map(|(node, ..)| node.path(false));
    let path = paths
        .next()
        .flatten()
        .filter(|first| paths.all(|other| other == Some(*first)));
    let mut reported: Option<&mut Finding> = None;
    for (node, reach, _) in silent {
        let Some(first) = node.echoes.first() else {
            continue;
        };
        let evidence = node
            .echoes
            .iter()
            .map(|echo| Evidence::value(overlays, echo.describe()))
            .chain(reach.map(|reach| Evidence::value(probes, reach.describe())));
        match reported.take() {
            Some(finding) => reported = Some(evidence.fold(finding, Finding::with)),
            None => {
                let proof = Evidence::value(overlays, first.describe());
                let finding = report(host, first, (extent, path), proof, out);
                // A rule of a node that was examined has its own finding, which comes first. What remains is the network.
                if path == Some(EchoPath::Lost)
                    && names.iter().all(|name| ctx.knows_firewall_of(name))
                {
                    finding.remedy(past_the_network(first, &names));
                }
                // A single silent endpoint may be at fault itself; two overlays or two nodes are not.
                let certain = names.len() > 1 || node.echoes.len() > 1;
                finding.confidence(if certain {
                    Confidence::High
                } else {
                    Confidence::Medium
                });
                finding.about(Flow::udp(first.plane.port));
                reported = Some(evidence.skip(1).fold(finding, Finding::with));
            }
        }
    }
    Ok(())
}

/// The probes of a node, if its VTEP address is one that the swarm lists.
fn reach_of<'r>(reaches: &'r [Reach<'r>], node: &NodeEchoes<'_>) -> Option<&'r Reach<'r>> {
    reaches.iter().find(|reach| reach.peer.addr == node.node)
}

/// The nodes that no packet reaches.
#[derive(Clone, Copy)]
enum Extent<'a> {
    One(&'a NodeName),
    /// These, while others are reached.
    Several(&'a [NodeName]),
    All,
}

fn report<'f>(
    host: &Host,
    echo: &OverlayEcho<'_>,
    (extent, path): (Extent<'_>, Option<EchoPath>),
    first: Evidence,
    out: &'f mut Findings<'_>,
) -> &'f mut Finding {
    let port = echo.port();
    let custom = match echo.plane.port {
        DATA_PATH_PORT => String::new(),
        _ => format!(" (data-path port of this swarm, default {DATA_PATH_PORT})"),
    };
    let here = host.name.clone();
    // Packets are captured after the rules for outgoing packets and before those for incoming ones: where packets leave and
    // none arrives, the firewall of this node blocks nothing.
    let lost_on_the_way = path == Some(EchoPath::Lost);
    let not_sent = path == Some(EchoPath::NotSent);
    let mut remedy = open_port(here.clone(), port, Direction::In, host);
    let between = format!("{port} (VXLAN){custom} is blocked between {here} and");
    let to = match extent {
        Extent::All => {
            let why = match path {
                Some(EchoPath::NotSent) => format!(": packets from {here} do not leave it"),
                Some(EchoPath::ReplyDropped) => {
                    format!(": replies arrive at {here} and are dropped there")
                }
                Some(EchoPath::OneWay) => {
                    format!(
                        ": their packets arrive at {here}, and packets from {here} do not arrive there"
                    )
                }
                Some(EchoPath::Lost) => ": no packet comes back".to_owned(),
                None => String::new(),
            };
            let summary =
                format!("{between} every other node, although the hosts answer other probes{why}");
            let is_vmware = is_vmware(host);
            let reserved = if lost_on_the_way {
                reserved_port(echo, is_vmware)
            } else {
                None
            };
            let on_vmware = is_vmware && reserved.is_some();
            if lost_on_the_way || path == Some(EchoPath::OneWay) {
                remedy = open_on_the_way(&here, port);
                remedy.steps.extend(reserved);
            }
            if not_sent {
                remedy = let_out(&here, echo);
            }
            let finding = out
                .report(Subject::Node(here.clone()), summary, first)
                .remedy(remedy);
            if on_vmware {
                return finding.suspect(format!("VMware NSX may use {port}"));
            }
            return if why.is_empty() {
                finding.suspect(format!("the firewall of {here} is the first suspect"))
            } else {
                finding
            };
        }
        Extent::Several(nodes) => {
            let mut listed: Vec<_> = nodes.iter().take(LISTED).map(ToString::to_string).collect();
            if let more @ 1.. = nodes.len().saturating_sub(LISTED) {
                listed.push(format!("{more} more"));
            }
            let summary = format!(
                "{between} {}, but not to the other nodes",
                listed.join(", ")
            );
            remedy.title = format!("Open {port} between {here} and {}", listed.join(", ")).into();
            let text = "examine the other nodes over ssh, or run swarm-doctor on each. If it finds nothing there, check the network between them";
            let examine = ["sudo swarm-doctor run --all-nodes".to_owned()];
            remedy
                .steps
                .insert(0, Step::manual(host, Effect::Reads, text, examine));
            return out
                .report(Subject::Node(here), summary, first)
                .between(nodes.iter().cloned())
                .remedy(remedy)
                .suspect(
                    "these nodes block it, or the network is split into two halves".to_owned(),
                );
        }
        Extent::One(to) => to.clone(),
    };
    let why = match path {
        Some(EchoPath::NotSent) => format!(": packets from {here} do not leave it"),
        Some(EchoPath::ReplyDropped) => format!(": replies arrive at {here} and are dropped there"),
        Some(EchoPath::OneWay) => {
            format!(": packets from {to} arrive, but those from {here} are lost")
        }
        Some(EchoPath::Lost) => format!(": packets leave {here}, and none arrives from {to}"),
        None => String::new(),
    };
    let summary = format!("{between} {to}, although the host answers other probes{why}");
    if not_sent {
        let remedy = let_out(&here, echo);
        return out
            .report(Subject::Link { from: here, to }, summary, first)
            .remedy(remedy);
    }
    let mut steps = open_port(to.clone(), port, Direction::InOnPeer, host).steps;
    if lost_on_the_way {
        let reason = "if the port is open everywhere, an earlier rule or bridge network may have changed the addresses of open flows";
        steps.push(forget_flows(to.clone(), [echo.plane.port], reason));
        steps.extend(reserved_port(echo, is_vmware(host)));
    } else if path != Some(EchoPath::OneWay) {
        steps.append(&mut remedy.steps);
    }
    remedy.steps = steps;
    remedy.title = format!("Open {port} between {here} and {to}").into();
    out.report(Subject::Link { from: here, to }, summary, first)
        .remedy(remedy)
}

/// What to do where packets are lost before they reach the interface: no rule for incoming packets and no other node can be the cause.
fn let_out(here: &NodeName, echo: &OverlayEcho<'_>) -> Remedy {
    remedy!("network/allow-outgoing-vxlan", here, port = echo.port())
}

/// What to do where the packets are lost between the hosts.
fn past_the_network(echo: &OverlayEcho<'_>, others: &[NodeName]) -> Remedy {
    let reason = "an earlier rule or bridge network may have changed the addresses of open flows";
    let flows = others
        .iter()
        .take(LISTED)
        .map(|node| forget_flows(node.clone(), [echo.plane.port], reason));
    let other_port = step!("network/take-other-data-path-port", Target::AnyManager);
    remedy!(
        "network/open-port-in-network",
        Target::EachNode,
        port = echo.port()
    )
    .then(flows)
    .then((echo.plane.port == DATA_PATH_PORT).then_some(other_port))
}

fn is_vmware(host: &Host) -> bool {
    underlay(host)
        .ok()
        .flatten()
        .is_some_and(|interface| interface.driver == "vmxnet3")
}

/// What to do where the hypervisor uses the port itself. VMware NSX drops the packets of its guests to 4789/udp.
fn reserved_port(echo: &OverlayEcho<'_>, is_vmware: bool) -> Option<Step> {
    (echo.plane.port == DATA_PATH_PORT).then(|| {
        if is_vmware {
            step!("network/change-data-path-port", Target::AnyManager)
        } else {
            step!("network/suspect-data-path-port", Target::AnyManager)
        }
    })
}
