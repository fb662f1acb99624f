//! Finds peers to which gossip passes over TCP but not over UDP.
//!
//! There are two sources: the complaints of memberlist, Docker's gossip library, in the engine's log, and a packet capture. A peer is
//! reported if the capture shows lost datagrams, or if the complaints keep coming and the capture does not contradict them.

use super::gossip_members::parse_gossip_event;
use crate::links::extent::{group_paths, subject_and_peers};
use crate::links::open_port::{Direction, open_in_network, open_port};
use crate::links::reachability::{Reach, probes_by_peer};
use crate::{CheckContext, Confidence, Evidence, Findings, Flow, Headline, Remedy, Subject};
use std::collections::BTreeMap;
use std::net::IpAddr;
use swarm_catalogue::{ErrorClass, match_signature};
use swarm_facts::gossip_capture::{Gossip, PeerCapture};
use swarm_facts::join_progress::since_gossip_start;
use swarm_facts::link::Outcome;
use swarm_facts::log::{Line, Log};
use swarm_facts::swarm::{GOSSIP_PORT, LocalState};
use swarm_facts::{Host, NodeName, SignedDuration, Sourced};

/// memberlist probes one node each second, so it repeats a complaint every 1 to 5 seconds in a small swarm, and less often in a
/// large one. Complaints count for [`ROUNDS`] rounds of probes, but at least for this long.
const MIN_COUNTING_WINDOW: SignedDuration = SignedDuration::from_secs(20);
const ROUNDS: i64 = 3;
/// How many lines of NetworkDB statistics to read. Each covers one network, which may have fewer nodes than the swarm.
const MAX_STATISTICS_LINES: usize = 50;
/// Complaints are over once they have paused for this many times their longest interval.
const MISSED_INTERVALS: i64 = 2;
/// How long a complaint may be late on a busy node.
const COMPLAINT_TOLERANCE: SignedDuration = SignedDuration::from_secs(2);

/// Evidence that datagrams are lost between this node and another.
#[derive(Default)]
struct UdpLoss<'a> {
    /// The complaints of the log, oldest first.
    lines: Vec<&'a Line>,
    /// The captured datagrams, and the verdict on them.
    captured: Option<(&'a PeerCapture, Gossip)>,
}

impl UdpLoss<'_> {
    fn is_single_complaint(&self) -> bool {
        self.captured.is_none() && self.lines.len() == 1
    }

    fn evidence(&self, host: &Host) -> Vec<Evidence> {
        let mut evidence = Vec::new();
        if let (Ok(capture), Some((captured, _))) = (host.gossip_capture.get(), self.captured) {
            evidence.push(Evidence::value(
                capture,
                describe_capture(captured, capture.listened_ms),
            ));
        }
        if let (Ok(log), Some(line)) = (host.log.get(), self.lines.last()) {
            evidence.push(Evidence::log(log, line));
        }
        evidence
    }
}

/// Reports the nodes to which TCP passes and UDP does not.
pub fn report_blocked_datagrams(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) {
    let log = host.log.get().ok();
    // memberlist also complains while a node leaves the swarm, so the log of a node that has left proves nothing.
    if host
        .info
        .get()
        .is_ok_and(|info| info.swarm.state == LocalState::Inactive)
    {
        return;
    }

    let probed_peers = probes_by_peer(host.probes.items());
    let logged_members = log.and_then(|log| members_by_log(log)).unwrap_or_default();
    let probed_members = probed_peers.len() + 1; // The peers and this node.
    let window_secs = counting_window_secs(logged_members.max(probed_members));
    let suspected_losses = find_losses(host, &probed_peers, window_secs, ctx);

    // A single complaint proves nothing. Report it as inconclusive, so that `--wait` runs again.
    let (uncertain, losses): (Vec<_>, Vec<_>) = suspected_losses
        .iter()
        .partition(|(_, loss)| loss.is_single_complaint());
    if let Some(log) = log {
        for (to, loss) in uncertain {
            let reason = "memberlist complained once, which a busy host may cause; run again";
            let gap = log.undecidable(format!("{reason}: {}", loss.lines[0].message));
            out.inconclusive(Subject::link(host, to.clone()), gap);
        }
    }

    let here = &host.name;
    let port = Flow::udp(GOSSIP_PORT);
    // With a single peer, nothing shows which end is at fault. The log may name more peers than were probed.
    let affects_all_peers = losses.len() > 1 && losses.len() >= probed_peers.len();
    for (&(to, loss), group) in group_paths(&losses, affects_all_peers) {
        let (subject, peers) = subject_and_peers(host, to, affects_all_peers);
        let (summary, remedy) = if affects_all_peers {
            (
                headline!(
                    "{port} is blocked between {} and {}, while {} reaches their {GOSSIP_PORT}/tcp",
                    here,
                    peers,
                    here
                ),
                open_port(here.clone(), port, Direction::In, host),
            )
        } else {
            (
                summarize_loss(here, to, loss, window_secs),
                open_path(host, to, loss),
            )
        };
        let mut ends = group.iter().map(|(to, _)| *to).chain([here]);
        let is_on_the_way = to != here && ends.all(|node| ctx.knows_firewall_of(node));
        let remedy = if is_on_the_way {
            open_in_network(port)
        } else {
            remedy
        };
        let evidence = group.iter().flat_map(|(_, loss)| loss.evidence(host));
        let Some(finding) = out.report_all(subject, summary, evidence) else {
            continue;
        };

        let confidence = if loss.captured.is_some() {
            Confidence::High
        } else {
            Confidence::Medium
        };
        finding.about(port).confidence(confidence).remedy(remedy);
        if affects_all_peers && !is_on_the_way {
            finding.suspect(format!("the firewall of {here} is the first suspect"));
        }
    }
}

/// How far back complaints count. A round of probes takes one second for each member.
fn counting_window_secs(members: usize) -> i64 {
    let round_secs = i64::try_from(members).unwrap_or(i64::MAX);
    round_secs
        .saturating_mul(ROUNDS)
        .max(MIN_COUNTING_WINDOW.as_secs())
}

/// Finds the peers whose datagrams are lost, according to the capture or the last `window_secs` of the log.
fn find_losses<'a>(
    host: &'a Host,
    probed_peers: &[Reach<'_>],
    window_secs: i64,
    ctx: &CheckContext<'_>,
) -> BTreeMap<NodeName, UdpLoss<'a>> {
    let mut losses: BTreeMap<NodeName, UdpLoss<'_>> = BTreeMap::new();
    if let Ok(log) = host.log.get() {
        for (member, lines) in ongoing_complaints(log, ctx, window_secs) {
            let peer = match addr_of(log, &member) {
                Some(addr) if is_ruled_out(addr, host, probed_peers) => continue,
                Some(addr) => ctx.name_of(addr),
                // The log has no address for this member, so its name in gossip has to do.
                None => member.as_str().into(),
            };
            losses.entry(peer).or_default().lines.extend(lines);
        }
    }

    if let Ok(capture) = host.gossip_capture.get() {
        for captured in capture
            .peers
            .iter()
            .filter_map(|peer| capture.with(peer.addr))
        {
            let verdict = capture.gossip(captured);
            if verdict != Gossip::NoProof && !is_ruled_out(captured.addr, host, probed_peers) {
                losses
                    .entry(ctx.name_of(captured.addr))
                    .or_default()
                    .captured = Some((captured, verdict));
            }
        }
    }
    losses
}

/// Whether other facts rule out that only UDP is blocked to this peer.
fn is_ruled_out(addr: IpAddr, host: &Host, probed_peers: &[Reach<'_>]) -> bool {
    // If TCP is blocked as well, the fault is not limited to UDP.
    let tcp = probed_peers
        .iter()
        .find(|reach| reach.peer.addr == addr)
        .and_then(Reach::gossip);
    if tcp.is_some_and(|outcome| *outcome != Outcome::Open) {
        return true;
    }

    // The capture is newer than the log, so gossip in the capture overrules earlier complaints.
    let Ok(capture) = host.gossip_capture.get() else {
        return false;
    };
    capture
        .with(addr)
        .is_some_and(|captured| capture.gossip(captured) == Gossip::Proven)
}

fn summarize_loss(
    here: &NodeName,
    to: &NodeName,
    loss: &UdpLoss<'_>,
    window_secs: i64,
) -> Headline {
    let port = Flow::udp(GOSSIP_PORT);
    let while_tcp = format!("while {GOSSIP_PORT}/tcp is open");
    let blocked = headline!("{port} between {} and {} is blocked {while_tcp}", here, to);
    let unanswered = headline!("datagrams from {} get no reply", here);

    match loss.captured.map(|(_, verdict)| verdict) {
        None => headline!(
            "{} (memberlist logged it {} times in the last {window_secs} s)",
            blocked,
            loss.lines.len()
        ),
        Some(Gossip::Refused) => {
            headline!(
                "{port} from {} to {} is rejected with an ICMP error {while_tcp}",
                here,
                to
            )
        }
        Some(Gossip::DeafHere) => {
            headline!(
                "{} (datagrams from {} arrive, but {} sends no reply)",
                blocked,
                to,
                here
            )
        }
        Some(Gossip::Deaf) => headline!(
            "{} (datagrams from {} arrive, but {})",
            blocked,
            to,
            unanswered
        ),
        Some(_) => headline!(
            "{} (no datagram from {} arrives, and {})",
            blocked,
            to,
            unanswered
        ),
    }
}

fn open_path(host: &Host, to: &NodeName, loss: &UdpLoss<'_>) -> Remedy {
    let here = &host.name;
    let port = Flow::udp(GOSSIP_PORT);
    let open_here = open_port(here.clone(), port, Direction::In, host);
    // If the peer has this node's own name, there is no other firewall to name.
    if to == here {
        return open_here;
    }

    let open_on_peer = open_port(to.clone(), port, Direction::InOnPeer, host);
    match loss.captured {
        Some((_, Gossip::DeafHere)) => open_here,
        None => open_on_peer,
        // A capture on one end does not show which end drops the packets.
        Some(_) => Remedy {
            title: format!("Open {port} between {here} and {to}").into(),
            ..open_on_peer.then(open_here.steps)
        },
    }
}

fn describe_capture(captured: &PeerCapture, listened_ms: u64) -> String {
    let PeerCapture {
        addr,
        received,
        sent,
        answers,
        answered,
        unanswered,
        ignored,
        refused,
        ..
    } = captured;
    let refused = if *refused {
        ", ICMP port unreachable received"
    } else {
        ""
    };
    format!(
        "{GOSSIP_PORT}/udp with {addr}, captured for {}.{} s: {received} received ({answers} replies; {ignored} got no reply), \
         {sent} sent ({answered} replies; {unanswered} got no reply){refused}",
        listened_ms / 1000,
        listened_ms % 1000 / 100,
    )
}

/// How many nodes gossip knew when it last logged its statistics, which it does every five minutes: `NetworkDB stats
/// node1(3a5f0c2b7d11) - netID:... leaving:false netPeers:30 entries:212 ...`.
fn members_by_log(log: &Log) -> Option<usize> {
    since_gossip_start(log)
        .iter()
        .rev()
        .filter_map(parse_net_peers)
        .take(MAX_STATISTICS_LINES)
        .max()
}

fn parse_net_peers(line: &Line) -> Option<usize> {
    let statistics = line.message.strip_prefix("NetworkDB stats ")?;
    let (_, rest) = statistics.split_once("netPeers:")?;
    rest.split(' ').next()?.parse().ok()
}

/// memberlist's ongoing complaints that TCP passes and UDP does not, by member.
fn ongoing_complaints<'a>(
    log: &'a Sourced<Log>,
    ctx: &CheckContext<'_>,
    window_secs: i64,
) -> BTreeMap<String, Vec<&'a Line>> {
    let now = log.now(ctx.snapshot.taken).as_second();
    let is_in_window = |line: &&Line| line.at.is_none_or(|at| now - at.as_second() <= window_secs);

    let mut complaints: BTreeMap<String, Vec<&Line>> = BTreeMap::new();
    for line in since_gossip_start(log).iter().filter(is_in_window) {
        if let Some(member) = member_without_udp(&line.message) {
            complaints.entry(member).or_default().push(line);
        }
    }

    complaints.retain(|_, lines| {
        let times: Vec<i64> = lines
            .iter()
            .filter_map(|line| Some(line.at?.as_second()))
            .collect();
        is_ongoing(&times, now)
    });
    complaints
}

/// Whether the complaints are still coming. A fault that was fixed leaves its lines in the log, so their timing has to decide.
fn is_ongoing(times: &[i64], now: i64) -> bool {
    let longest_interval = times.windows(2).map(|pair| pair[1] - pair[0]).max();
    match (longest_interval, times.last()) {
        (Some(longest_interval), Some(last)) => {
            now - last <= longest_interval * MISSED_INTERVALS + COMPLAINT_TOLERANCE.as_secs()
        }
        // Fewer than two complaints have no interval to go by.
        _ => true,
    }
}

/// The member that is reachable by TCP and not by UDP, if the line says so.
pub fn member_without_udp(message: &str) -> Option<String> {
    match_signature(ErrorClass::WithoutUdp, message)?
        .value("member")
        .map(str::to_owned)
}

/// The address of a member. Gossip names members by 12 hex digits, and logs the address when one joins or leaves.
fn addr_of(log: &Log, member: &str) -> Option<IpAddr> {
    let mut events = log
        .lines
        .iter()
        .rev()
        .filter_map(|line| parse_gossip_event(&line.message));
    events
        .find(|event| event.member == member)
        .map(|event| event.addr)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_the_complaint_of_every_version() {
        let lines = [
            "memberlist: Was able to reach node2-5f via TCP but not UDP, network may be misconfigured and not allowing bidirectional UDP",
            "memberlist: Was able to connect to node2-5f but other probes failed, network may be misconfigured",
            "memberlist: Was able to connect to node2-5f over TCP but UDP probes failed, network may be misconfigured",
        ];
        for line in lines {
            assert_eq!(
                member_without_udp(line).as_deref(),
                Some("node2-5f"),
                "{line}"
            );
        }
        assert_eq!(
            member_without_udp("memberlist: Suspect node2-5f has failed, no acks received"),
            None
        );
    }

    #[test]
    fn complaints_that_stopped_are_over() {
        assert!(is_ongoing(&[100, 102, 105], 107) && is_ongoing(&[100, 102, 105], 113));
        assert!(!is_ongoing(&[100, 102, 105], 114));
        assert!(is_ongoing(&[100], 119), "one line has no interval");
    }
}
