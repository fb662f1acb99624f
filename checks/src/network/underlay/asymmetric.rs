use std::net::IpAddr;
use swarm_facts::gossip_capture::{Gossip, GossipCapture, PeerCapture};
use swarm_facts::overlay::EchoPath;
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
        let traffic = match capture {
            Ok(capture) => find_one_way_gossip(capture, addr),
            Err(_) => None,
        };
        let echoes = nodes.iter().find(|node| node.node == addr);
        let echoes = echoes.filter(|node| node.is_silent() && has_one_way_overlay(node));
        let probes_lost = answers_no_probe(&reach);

        // If only one of gossip, overlays and probes fails, the check of that layer reports it.
        let layers = usize::from(traffic.is_some())
            + usize::from(echoes.is_some())
            + usize::from(probes_lost);
        if layers < 2 {
            continue;
        }

        let here = host.name.clone();
        let to = ctx.name_of_peer(reach.peer);
        let mut arriving = Vec::new();
        let mut evidence = Vec::new();
        if let Some((capture, traffic)) = traffic {
            arriving.push("gossip datagrams");
            evidence.push(quote_capture(capture, traffic, addr));
        }
        if let (Some(node), Ok(overlays)) = (echoes, &overlays) {
            arriving.push("overlay packets");
            evidence.extend(
                node.echoes
                    .iter()
                    .map(|echo| Evidence::value(overlays, echo.describe())),
            );
        }
        evidence.push(Evidence::value(probes, reach.describe()));

        let lost = if probes_lost {
            "no packet"
        } else {
            "no UDP packet"
        };
        let summary = format!(
            "the path between {here} and {to} works one way only ({} from {to} arrive, but {lost} from {here} is answered)",
            arriving.join(" and "),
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

    match (overlays, capture) {
        (Err(gap), _) => Err(gap),
        (_, Err(gap)) if !matches!(gap.why, GapReason::NotAsked { .. }) => Err(gap),
        _ => Ok(()),
    }
}

fn quote_capture(
    capture: &Sourced<GossipCapture>,
    traffic: &PeerCapture,
    addr: IpAddr,
) -> Evidence {
    let seconds = format!(
        "{}.{}",
        capture.listened_ms / 1000,
        capture.listened_ms % 1000 / 100
    );
    let shown = format!(
        "{GOSSIP_PORT}/udp with {addr}, captured for {seconds} s: {} received, {} sent ({} got no reply)",
        traffic.received, traffic.sent, traffic.unanswered
    );
    Evidence::value(capture, shown)
}

/// Whether no probe is answered, not even with a refusal.
fn answers_no_probe(reach: &Reach<'_>) -> bool {
    reach.gossip().is_some() && !reach.host_answers()
}

fn has_one_way_overlay(node: &NodeEchoes<'_>) -> bool {
    [false, true]
        .iter()
        .any(|encrypted| node.path(*encrypted) == Some(EchoPath::OneWay))
}

fn find_one_way_gossip(
    capture: &Sourced<GossipCapture>,
    addr: IpAddr,
) -> Option<(&Sourced<GossipCapture>, &PeerCapture)> {
    let traffic = capture.with(addr)?;
    (capture.gossip(traffic) == Gossip::Deaf).then_some((capture, traffic))
}
