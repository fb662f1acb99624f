use std::net::IpAddr;
use swarm_facts::gossip_capture::{Gossip, GossipCapture, PeerCapture};
use swarm_facts::link::Probe;
use swarm_facts::overlay::{EchoPath, Overlay};
use swarm_facts::swarm::GOSSIP_PORT;
use swarm_facts::{GapReason, Host, Sourced};
use swarm_model::links::open_port::run_on_peer;
use swarm_model::links::overlay_echo::{NodeEchoes, echoes_by_node};
use swarm_model::links::reachability::{Reach, probes_by_peer};
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Subject};

check! {
    /// Packets from another node arrive at this node, and packets from this node do not arrive there.
    ///
    /// ## Why it matters
    /// If a path works in only one direction, one end sees a dead node and the other sees a healthy one. Other nodes relay
    /// the gossip, and connections hang. If a node does not answer at all, the doctor captures its packets before they
    /// reach this node's firewall.
    ///
    /// ## How to fix it
    /// Check the other node's firewall and security group first, because that node drops this node's packets. Then check
    /// the path to it. With asymmetric routes, a router or firewall that sees only one direction of a connection drops the
    /// connection. So does the other host's reverse path filter.
    ///
    /// ## When it is wrong
    /// The other node's engine may have been stopped by a signal, while its kernel still sends packets.
    ///
    /// Source: Linux `Documentation/networking/ip-sysctl.rst` (rp_filter); memberlist `state.go`.
    "network/asymmetric": Error, "packets pass between two nodes in one direction only";
    healthy "packets pass between the nodes in both directions";
    needs Probes, Overlays, GossipCapture;
    explains GossipPort, DataPort, Ready, Leader;
    it measures;
    for each Host: run
}

/// Selects the kind of overlay in the methods of [`NodeEchoes`].
const ENCRYPTED: bool = true;
const PLAIN: bool = false;

/// The signs, in three layers, that packets from this node do not reach a peer.
struct Symptoms<'a> {
    /// The peer's gossip arrives, and this node's gets no reply.
    gossip: Option<(&'a Sourced<GossipCapture>, &'a PeerCapture)>,
    /// The peer's overlay packets arrive, and this node's pings (echoes) get no reply.
    overlay: Option<(&'a Sourced<Vec<Overlay>>, &'a NodeEchoes<'a>)>,
    probes_lost: bool,
}

impl Symptoms<'_> {
    fn failed_layers(&self) -> usize {
        usize::from(self.gossip.is_some())
            + usize::from(self.overlay.is_some())
            + usize::from(self.probes_lost)
    }
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let probes = host.probes.get()?;
    let overlays = host.overlays.get();
    let capture = host.gossip_capture.get();
    let nodes = overlays
        .as_ref()
        .map(|overlays| echoes_by_node(overlays))
        .unwrap_or_default();

    for reach in probes_by_peer(probes) {
        let addr = reach.peer.addr;
        let gossip = match capture {
            Ok(capture) => find_one_way_gossip(capture, addr),
            Err(_) => None,
        };
        let echoes = nodes.iter().find(|node| node.node == addr);
        let echoes = echoes.filter(|node| node.is_silent() && has_one_way_overlay(node));
        let symptoms = Symptoms {
            gossip,
            overlay: overlays.as_ref().ok().copied().zip(echoes),
            probes_lost: answers_no_probe(&reach),
        };

        // If only one of gossip, overlays and probes fails, the check of that layer reports it.
        if symptoms.failed_layers() >= 2 {
            report(host, &reach, &symptoms, probes, ctx, out);
        }
    }

    // The check passes only if the overlays were read, and the capture too if one was attempted.
    overlays?;
    match capture {
        Err(gap) if !matches!(gap.why, GapReason::NotAsked { .. }) => Err(gap),
        _ => Ok(()),
    }
}

fn report(
    host: &Host,
    reach: &Reach<'_>,
    symptoms: &Symptoms<'_>,
    probes: &Sourced<Vec<Probe>>,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) {
    let addr = reach.peer.addr;
    let here = host.name.clone();
    let to = ctx.name_of_peer(reach.peer);

    let mut arriving = Vec::new();
    let mut evidence = Vec::new();
    if let Some((capture, traffic)) = symptoms.gossip {
        arriving.push("gossip datagrams");
        evidence.push(quote_capture(capture, traffic, addr));
    }
    if let Some((overlays, node)) = symptoms.overlay {
        arriving.push("overlay packets");
        evidence.extend(
            node.echoes
                .iter()
                .map(|echo| Evidence::value(overlays, echo.describe())),
        );
    }
    evidence.push(Evidence::value(probes, reach.describe()));

    let lost = if symptoms.probes_lost {
        "no packet"
    } else {
        "no UDP packet"
    };
    let summary = headline!(
        "the path between {} and {} works one way only ({} from {} arrive, but {lost} from {} is answered)",
        here,
        to,
        arriving.join(" and "),
        to,
        here
    );
    let link = Subject::Link {
        from: here.clone(),
        to: to.clone(),
    };
    let first = evidence.remove(0);
    out.report(link, summary, first).with_all(evidence).remedy(
        remedy!("network/allow-packets-from-node", host, here, to).then([
            run_on_peer(to.clone()),
            step!("network/find-incoming-drop", to),
            step!("network/compare-return-route", here, addr),
        ]),
    );
}

fn quote_capture(
    capture: &Sourced<GossipCapture>,
    traffic: &PeerCapture,
    addr: IpAddr,
) -> Evidence {
    let whole_seconds = capture.listened_ms / 1000;
    let tenths = capture.listened_ms % 1000 / 100;
    let seconds = format!("{whole_seconds}.{tenths}");
    let shown = format!(
        "{GOSSIP_PORT}/udp with {addr}, captured for {seconds} s: {} received, {} sent ({} got no reply)",
        traffic.received, traffic.sent, traffic.unanswered
    );
    Evidence::value(capture, shown)
}

/// Whether no probe is answered, not even with a refusal.
fn answers_no_probe(reach: &Reach<'_>) -> bool {
    let was_probed = reach.gossip().is_some();
    was_probed && !reach.host_answers()
}

fn has_one_way_overlay(node: &NodeEchoes<'_>) -> bool {
    node.path(PLAIN) == Some(EchoPath::OneWay) || node.path(ENCRYPTED) == Some(EchoPath::OneWay)
}

/// The captured traffic with a peer whose datagrams arrive, but which never answers those of this node (`Gossip::Deaf`).
fn find_one_way_gossip(
    capture: &Sourced<GossipCapture>,
    addr: IpAddr,
) -> Option<(&Sourced<GossipCapture>, &PeerCapture)> {
    let traffic = capture.with(addr)?;
    (capture.gossip(traffic) == Gossip::Deaf).then_some((capture, traffic))
}
