use swarm_facts::overlay::EchoPath;
use swarm_facts::swarm::DATA_PATH_PORT;
use swarm_facts::{Gap, Host, NodeName};
use swarm_model::links::open_port::{Direction, open_in_network, open_on_the_way, open_port};
use swarm_model::links::overlay_echo::{
    JOIN_GRACE, Joins, NodeEchoes, OverlayEcho, REJOIN_GRACE, data_path_addr, echoes_by_node,
    is_on_underlay, is_up, probed_overlays, underlay_interface,
};
use swarm_model::links::reachability::{Reach, probes_by_peer};
use swarm_model::remedies::forget_flows::forget_flows;
use swarm_model::{
    CheckContext, CheckResult, Confidence, Evidence, Finding, Findings, Flow, Headline, Remedy,
    Step, Subject, Target,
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
    /// Changing the port requires a new swarm. Make all nodes leave, run `docker swarm init --data-path-port 7789` on a
    /// manager, and deploy the stacks and secrets again.
    ///
    /// ## When it is wrong
    /// If the other node sends from an address that it does not advertise, this node drops its packets; run the doctor on
    /// that node as well. An echo covers both directions; which one is blocked is reported only if packets were captured. A
    /// node that joined gossip within the last ten seconds is reported as unknown. A node that had another node's address
    /// may drop the echoes for up to five minutes, until its endpoint sends a packet. Running the doctor on that node sends
    /// such a packet.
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
const MAX_LISTED: usize = 5;

/// A node whose host is up, but which answers no echo over an overlay.
struct SilentNode<'a> {
    /// One for each overlay that is shared with the node, so never empty.
    echoes: &'a [OverlayEcho<'a>],
    /// Where the echoes got lost, if packets were captured.
    path: Option<EchoPath>,
    /// The probes of the host, outside the overlays.
    host_probes: Option<&'a Reach<'a>>,
    name: NodeName,
}

/// Finds the nodes that are up but answer no ping (echo) inside VXLAN. They share one finding, whose wording and remedy depend
/// on whether one, some or all peers are silent, and on where a capture lost track of the packets.
fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let overlays = probed_overlays(host, out)?;
    let nodes = echoes_by_node(overlays);
    if !nodes.iter().any(NodeEchoes::is_silent) {
        return Ok(());
    }

    let probes = host.probes.get()?;
    let probed_peers = probes_by_peer(probes);
    let live_nodes = find_live_nodes(host, &nodes, &probed_peers)?;
    let silent = find_silent_nodes(host, &live_nodes, &probed_peers, ctx, out);
    let Some(first) = silent.first() else {
        return Ok(());
    };
    let echo = &first.echoes[0];

    let mut evidence = Vec::new();
    for node in &silent {
        evidence.extend(
            node.echoes
                .iter()
                .map(|echo| Evidence::value(overlays, echo.describe())),
        );
        evidence.extend(
            node.host_probes
                .map(|host_probes| Evidence::value(probes, host_probes.describe())),
        );
    }
    let first_evidence = evidence.remove(0);

    let names: Vec<NodeName> = silent.iter().map(|node| node.name.clone()).collect();
    let path = common_path(&silent);
    let blockage = Blockage { host, echo, path };
    let finding = match names.as_slice() {
        [peer] => blockage.report_one_peer(peer.clone(), first_evidence, out),
        peers if peers.len() == live_nodes.len() => blockage.report_all_peers(first_evidence, out),
        peers => blockage.report_some_peers(peers, first_evidence, out),
    };

    // A blocking rule on an examined node has its own finding. If every peer was examined, only the network remains.
    if path == Some(EchoPath::Lost) && names.iter().all(|name| ctx.knows_firewall_of(name)) {
        finding.remedy(open_port_in_network(echo, &names));
    }

    // A single silent endpoint may be broken itself. Silence on two overlays or two nodes points to the port.
    let is_confirmed = names.len() > 1 || first.echoes.len() > 1;
    let confidence = if is_confirmed {
        Confidence::High
    } else {
        Confidence::Medium
    };
    finding
        .confidence(confidence)
        .about(Flow::udp(echo.plane.port))
        .with_all(evidence);
    Ok(())
}

/// Leaves out hosts that are down and addresses that belong to no node, because other checks report those.
fn find_live_nodes<'a>(
    host: &Host,
    nodes: &'a [NodeEchoes<'a>],
    probed_peers: &[Reach<'_>],
) -> Result<Vec<&'a NodeEchoes<'a>>, Gap> {
    let has_data_path_addr = data_path_addr(host)?.is_some();

    let mut live = Vec::new();
    for node in nodes {
        let vxlan_addr = node.node;
        let is_on_separate_network = has_data_path_addr || !is_on_underlay(host, vxlan_addr)?;
        let is_live = match host_probes_of(probed_peers, node) {
            Some(host_probes) => is_up(host_probes),
            // Addresses on a separate data-path network are not probed, because the swarm does not list them.
            // Such a node counts as live if it answers an echo, outside the overlays or inside one.
            None if is_on_separate_network => {
                let answers_on_overlay = !node.is_silent();
                node.answers_on_underlay() || answers_on_overlay
            }
            // The address is on the nodes' own network, but the swarm lists no node with it.
            None => false,
        };
        if is_live {
            live.push(node);
        }
    }
    Ok(live)
}

/// A node that has only just joined gossip cannot answer yet, so it is recorded as inconclusive instead.
fn find_silent_nodes<'a>(
    host: &Host,
    nodes: &[&'a NodeEchoes<'a>],
    probed_peers: &'a [Reach<'a>],
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> Vec<SilentNode<'a>> {
    let joins = host
        .log
        .get()
        .ok()
        .map(|log| Joins::lately(log, ctx.snapshot.taken, JOIN_GRACE, REJOIN_GRACE));

    let over_encrypted_overlays = false;
    let mut silent = Vec::new();
    for node in nodes.iter().filter(|node| node.is_silent()) {
        let vxlan_addr = node.node;
        let host_probes = host_probes_of(probed_peers, node);
        let name = match host_probes {
            Some(host_probes) => ctx.name_of_peer(host_probes.peer),
            None => ctx.name_of(vxlan_addr),
        };
        // Only an address that the swarm lists is probed. For any other node, the advertised address is unknown.
        let advertised_addr = host_probes.is_some().then_some(vxlan_addr);
        match joins
            .as_ref()
            .and_then(|joins| joins.too_early(advertised_addr))
        {
            Some(gap) => out.inconclusive(Subject::link(host, name), gap),
            None => silent.push(SilentNode {
                echoes: &node.echoes,
                path: node.path(over_encrypted_overlays),
                host_probes,
                name,
            }),
        }
    }
    silent
}

/// Where the echoes got lost, if that is the same for every silent node.
fn common_path(silent: &[SilentNode<'_>]) -> Option<EchoPath> {
    let path = silent.first()?.path?;
    silent
        .iter()
        .all(|node| node.path == Some(path))
        .then_some(path)
}

/// The probes of a node, if the swarm lists the address at which that node receives VXLAN packets.
fn host_probes_of<'r>(
    probed_peers: &'r [Reach<'r>],
    node: &NodeEchoes<'_>,
) -> Option<&'r Reach<'r>> {
    let vxlan_addr = node.node;
    probed_peers
        .iter()
        .find(|host_probes| host_probes.peer.addr == vxlan_addr)
}

/// What is known about the blocked port.
struct Blockage<'a> {
    host: &'a Host,
    echo: &'a OverlayEcho<'a>,
    /// Packets are captured after the outgoing rules and before the incoming ones. So if packets leave and none arrives,
    /// this node's firewall is not the cause.
    path: Option<EchoPath>,
}

impl Blockage<'_> {
    fn describe_block(&self, peers: Headline) -> Headline {
        let Self { host, echo, .. } = *self;
        let port = echo.port();
        let custom = match echo.plane.port {
            DATA_PATH_PORT => String::new(),
            _ => format!(" (data-path port of this swarm, default {DATA_PATH_PORT})"),
        };
        let here = &host.name;
        headline!(
            "{port} (VXLAN){custom} is blocked between {} and {}",
            here,
            peers
        )
    }

    fn report_all_peers<'f>(
        &self,
        evidence: Evidence,
        out: &'f mut Findings<'_>,
    ) -> &'f mut Finding {
        let Self { host, echo, path } = *self;
        let port = echo.port();
        let here = host.name.clone();
        let blocked = self.describe_block("every other node".into());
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
        let summary = headline!("{}, although the hosts answer other probes{why}", blocked);

        let open_here = open_port(here.clone(), port, Direction::In, host);
        let is_vmware = is_vmware(host);
        let remedy = match path {
            Some(EchoPath::NotSent) => allow_outgoing_packets(&here, echo),
            Some(EchoPath::OneWay) => open_on_the_way(&here, port),
            Some(EchoPath::Lost) => {
                let mut remedy = open_on_the_way(&here, port);
                remedy.steps.extend(step_to_change_port(echo, is_vmware));
                remedy
            }
            Some(EchoPath::ReplyDropped) | None => open_here,
        };

        let finding = out
            .report(Subject::Node(here.clone()), summary, evidence)
            .remedy(remedy);
        match path {
            Some(EchoPath::Lost) if is_vmware && echo.plane.port == DATA_PATH_PORT => {
                finding.suspect(format!("VMware NSX may use {port}"))
            }
            Some(_) => finding,
            None => finding.suspect(format!("the firewall of {here} is the first suspect")),
        }
    }

    fn report_some_peers<'f>(
        &self,
        nodes: &[NodeName],
        evidence: Evidence,
        out: &'f mut Findings<'_>,
    ) -> &'f mut Finding {
        let Self { host, echo, .. } = *self;
        let port = echo.port();
        let here = host.name.clone();
        let mut listed: Vec<_> = nodes
            .iter()
            .take(MAX_LISTED)
            .map(ToString::to_string)
            .collect();
        if let more @ 1.. = nodes.len().saturating_sub(MAX_LISTED) {
            listed.push(format!("{more} more"));
        }
        let blocked = self.describe_block(listed.join(", ").into());
        let summary = headline!("{}, but not to the other nodes", blocked);

        let mut remedy = open_port(here.clone(), port, Direction::In, host);
        remedy.title = format!("Open {port} between {here} and {}", listed.join(", ")).into();
        remedy
            .steps
            .insert(0, step!("shared/examine-other-nodes", host));

        out.report(Subject::Node(here), summary, evidence)
            .between(nodes.iter().cloned())
            .remedy(remedy)
            .suspect("these nodes block it, or the network is split into two halves".to_owned())
    }

    fn report_one_peer<'f>(
        &self,
        to: NodeName,
        evidence: Evidence,
        out: &'f mut Findings<'_>,
    ) -> &'f mut Finding {
        let here = self.host.name.clone();
        let blocked = self.describe_block(Headline::name(&to));
        let why = match self.path {
            Some(EchoPath::NotSent) => format!(": packets from {here} do not leave it"),
            Some(EchoPath::ReplyDropped) => {
                format!(": replies arrive at {here} and are dropped there")
            }
            Some(EchoPath::OneWay) => {
                format!(": packets from {to} arrive, but those from {here} are lost")
            }
            Some(EchoPath::Lost) => format!(": packets leave {here}, and none arrives from {to}"),
            None => String::new(),
        };
        let summary = headline!("{}, although the host answers other probes{why}", blocked);

        let remedy = self.open_port_to_peer(&to);
        out.report(Subject::Link { from: here, to }, summary, evidence)
            .remedy(remedy)
    }

    fn open_port_to_peer(&self, to: &NodeName) -> Remedy {
        let Self { host, echo, path } = *self;
        let port = echo.port();
        let here = host.name.clone();
        let mut remedy = open_port(here.clone(), port, Direction::In, host);
        if path == Some(EchoPath::NotSent) {
            return allow_outgoing_packets(&here, echo);
        }

        // The steps on the peer come first. They replace the steps of `remedy`, which open the port on this node.
        let mut steps = open_port(to.clone(), port, Direction::InOnPeer, host).steps;
        if path == Some(EchoPath::Lost) {
            let reason = "if the port is open everywhere, an earlier rule or bridge network may have changed the addresses of open flows";
            steps.push(forget_flows(to.clone(), [echo.plane.port], reason));
            steps.extend(step_to_change_port(echo, is_vmware(host)));
        } else if path != Some(EchoPath::OneWay) {
            // The capture does not rule out this node's firewall, so open the port here too.
            steps.append(&mut remedy.steps);
        }
        remedy.steps = steps;
        remedy.title = format!("Open {port} between {here} and {to}").into();
        remedy
    }
}

/// Packets that never reach the interface can only be blocked by this node's outgoing rules.
fn allow_outgoing_packets(here: &NodeName, echo: &OverlayEcho<'_>) -> Remedy {
    remedy!("network/allow-outgoing-vxlan", here, port = echo.port())
}

/// The remedy for packets that are lost between the hosts.
fn open_port_in_network(echo: &OverlayEcho<'_>, others: &[NodeName]) -> Remedy {
    let reason = "an earlier rule or bridge network may have changed the addresses of open flows";
    let flows = others
        .iter()
        .take(MAX_LISTED)
        .map(|node| forget_flows(node.clone(), [echo.plane.port], reason));
    let other_port = step!("network/take-other-data-path-port", Target::AnyManager);
    open_in_network(echo.port())
        .then(flows)
        .then((echo.plane.port == DATA_PATH_PORT).then_some(other_port))
}

/// Whether the node is a VMware guest: `vmxnet3` is the driver of VMware's virtual network card.
fn is_vmware(host: &Host) -> bool {
    underlay_interface(host)
        .ok()
        .flatten()
        .is_some_and(|interface| interface.driver == "vmxnet3")
}

/// The hypervisor may use the default port itself: VMware NSX drops its guests' packets to 4789/udp.
fn step_to_change_port(echo: &OverlayEcho<'_>, is_vmware: bool) -> Option<Step> {
    (echo.plane.port == DATA_PATH_PORT).then(|| {
        if is_vmware {
            step!("network/change-data-path-port", Target::AnyManager)
        } else {
            step!("network/suspect-data-path-port", Target::AnyManager)
        }
    })
}
