//! Gossip over UDP: the complaints in the engine's log, and the captured datagrams.

use super::gossip_members::event;
use crate::links::extent::{ends, grouped};
use crate::links::open_port::{Direction, open_port};
use crate::links::reachability::{Reach, by_peer};
use crate::{CheckContext, Confidence, Evidence, Findings, Flow, Remedy, Subject};
use std::collections::BTreeMap;
use std::net::IpAddr;
use swarm_catalogue::{Kind, match_signature};
use swarm_facts::gossip_capture::{Gossip, PeerCapture};
use swarm_facts::join_progress::since_gossip_start;
use swarm_facts::link::Outcome;
use swarm_facts::log::{Line, Log};
use swarm_facts::swarm::{GOSSIP_PORT, LocalState};
use swarm_facts::{Host, NodeName, SignedDuration, Sourced};

/// memberlist probes one node each second, so that it repeats its complaint every 1 to 5 seconds in a small swarm, and
/// less often in a large one. Complaints of the last three rounds count, and of this much time at least.
const MIN_COUNTING_WINDOW: SignedDuration = SignedDuration::from_secs(20);
const ROUNDS: i64 = 3;
/// How many of the last statistics are read: there is one for each network, and each network has fewer nodes than the swarm.
const STATISTICS: usize = 50;
/// Complaints that stopped for longer than this many of their own longest intervals are over.
const MISSED_INTERVALS: i64 = 2;
/// How long a complaint may be late on a busy node.
const COMPLAINT_TOLERANCE: SignedDuration = SignedDuration::from_secs(2);

/// Evidence that datagrams are lost between this node and another.
#[derive(Default)]
struct Cut<'a> {
    /// The complaints of the log, oldest first.
    lines: Vec<&'a Line>,
    /// The captured datagrams, and the verdict on them.
    heard: Option<(&'a PeerCapture, Gossip)>,
}

impl Cut<'_> {
    fn evidence(&self, host: &Host) -> Vec<Evidence> {
        let mut evidence = Vec::new();
        if let (Ok(capture), Some((heard, _))) = (host.gossip_capture.get(), self.heard) {
            evidence.push(Evidence::value(
                capture,
                describe(heard, capture.listened_ms),
            ));
        }
        if let (Ok(log), Some(line)) = (host.log.get(), self.lines.last()) {
            evidence.push(Evidence::log(log, line));
        }
        evidence
    }
}

/// Reports the nodes to which TCP passes and UDP does not.
pub fn report(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) {
    let log = host.log.get().ok();
    // A node that left the swarm complains while it leaves.
    if host
        .info
        .get()
        .is_ok_and(|info| info.swarm.state == LocalState::Inactive)
    {
        return;
    }
    let reaches = by_peer(host.probes.items());
    let logged = log.and_then(|log| members_by_log(log)).unwrap_or_default();
    let members = i64::try_from(logged.max(reaches.len() + 1)).unwrap_or(i64::MAX);
    let recent = MIN_COUNTING_WINDOW
        .as_secs()
        .max(members.saturating_mul(ROUNDS));
    let cuts = cuts(host, &reaches, recent, ctx);
    let (once, cuts): (Vec<_>, Vec<_>) = cuts
        .iter()
        .partition(|(_, cut)| cut.heard.is_none() && cut.lines.len() == 1);
    // The gap leaves the question open, so that `--wait` runs again.
    for (to, cut) in once {
        let Some(log) = log else { break };
        let what = "memberlist complained once, which a busy host may cause; run again";
        out.inconclusive(
            Subject::link(host, to.clone()),
            log.undecidable(format!("{what}: {}", cut.lines[0].message)),
        );
    }
    let all = cuts.len() > 1 && cuts.len() >= reaches.len();

    for (&(to, cut), group) in grouped(&cuts, all) {
        let (subject, peers) = ends(host, to, all);
        let (here, port) = (&host.name, Flow::udp(GOSSIP_PORT));
        let (summary, remedy) = if all {
            (
                format!(
                    "{port} is blocked between {here} and {peers}, while {GOSSIP_PORT}/tcp is open"
                ),
                open_port(here.clone(), port, Direction::In, host),
            )
        } else {
            of_one_path(host, to, cut, recent)
        };
        let evidence = group.iter().flat_map(|(_, cut)| cut.evidence(host));
        let Some(finding) = out.report_all(subject, summary, evidence) else {
            continue;
        };
        let confidence = if cut.heard.is_some() {
            Confidence::High
        } else {
            Confidence::Medium
        };
        finding.about(port).confidence(confidence).remedy(remedy);
        if all {
            finding.suspect(format!("the firewall of {here} is the first suspect"));
        }
    }
}

/// The peers whose datagrams are lost, by the capture or by the log of the last `recent` seconds.
fn cuts<'a>(
    host: &'a Host,
    reaches: &[Reach<'_>],
    recent: i64,
    ctx: &CheckContext<'_>,
) -> BTreeMap<NodeName, Cut<'a>> {
    let mut cuts: BTreeMap<NodeName, Cut<'_>> = BTreeMap::new();
    if let Ok(log) = host.log.get() {
        for (member, lines) in complaints(log, ctx, recent) {
            let peer = match addr_of(log, &member) {
                Some(addr) if is_cleared(addr, host, reaches) => continue,
                Some(addr) => ctx.name_of(addr),
                None => member.as_str().into(),
            };
            cuts.entry(peer).or_default().lines.extend(lines);
        }
    }
    if let Ok(capture) = host.gossip_capture.get() {
        for heard in capture
            .peers
            .iter()
            .filter_map(|peer| capture.with(peer.addr))
        {
            let verdict = capture.gossip(heard);
            if verdict != Gossip::NoProof && !is_cleared(heard.addr, host, reaches) {
                cuts.entry(ctx.name_of(heard.addr)).or_default().heard = Some((heard, verdict));
            }
        }
    }
    cuts
}

/// Where TCP is blocked as well, the fault is not limited to UDP. A capture that shows gossip is newer than the log.
fn is_cleared(addr: IpAddr, host: &Host, reaches: &[Reach<'_>]) -> bool {
    let tcp = reaches
        .iter()
        .find(|reach| reach.peer.addr == addr)
        .and_then(Reach::gossip);
    if tcp.is_some_and(|outcome| *outcome != Outcome::Open) {
        return true;
    }
    let Ok(capture) = host.gossip_capture.get() else {
        return false;
    };
    capture
        .with(addr)
        .is_some_and(|heard| capture.gossip(heard) == Gossip::Proven)
}

/// The summary and the remedy for the path to one node.
fn of_one_path(host: &Host, to: &NodeName, cut: &Cut<'_>, recent: i64) -> (String, Remedy) {
    let (here, port) = (&host.name, Flow::udp(GOSSIP_PORT));
    let while_tcp = format!("while {GOSSIP_PORT}/tcp is open");
    let blocked = format!("{port} between {here} and {to} is blocked {while_tcp}");
    let unanswered = format!("datagrams from {here} get no reply");
    let verdict = cut.heard.map(|(_, verdict)| verdict);
    let summary = match verdict {
        None => format!(
            "{blocked} (memberlist logged it {} times in the last {recent} s)",
            cut.lines.len()
        ),
        Some(Gossip::Refused) => {
            format!("{port} from {here} to {to} is rejected with an ICMP error {while_tcp}")
        }
        Some(Gossip::DeafHere) => {
            format!("{blocked} (datagrams from {to} arrive, but {here} sends no reply)")
        }
        Some(Gossip::Deaf) => format!("{blocked} (datagrams from {to} arrive, but {unanswered})"),
        Some(_) => format!("{blocked} (no datagram from {to} arrives, and {unanswered})"),
    };
    let own = open_port(here.clone(), port, Direction::In, host);
    let theirs = open_port(to.clone(), port, Direction::InOnPeer, host);
    let remedy = match verdict {
        _ if to == here => own,
        Some(Gossip::DeafHere) => own,
        None => theirs,
        // A capture on one end does not show which end drops the packets.
        Some(_) => Remedy {
            title: format!("Open {port} between {here} and {to}").into(),
            ..theirs.then(own.steps)
        },
    };
    (summary, remedy)
}

/// The captured datagrams, on one line.
fn describe(heard: &PeerCapture, listened_ms: u64) -> String {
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
    } = heard;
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
    let peers = |line: &Line| {
        let rest = line
            .message
            .strip_prefix("NetworkDB stats ")?
            .split_once("netPeers:")?
            .1;
        rest.split(' ').next()?.parse().ok()
    };
    since_gossip_start(log)
        .iter()
        .rev()
        .filter_map(peers)
        .take(STATISTICS)
        .max()
}

/// memberlist's complaints that TCP passes and UDP does not, by member, where they go on.
fn complaints<'a>(
    log: &'a Sourced<Log>,
    ctx: &CheckContext<'_>,
    recent: i64,
) -> BTreeMap<String, Vec<&'a Line>> {
    let now = log.now(ctx.snapshot.taken).as_second();
    let fresh = |line: &&Line| line.at.is_none_or(|at| now - at.as_second() <= recent);
    let mut complaints: BTreeMap<String, Vec<&Line>> = BTreeMap::new();
    for line in since_gossip_start(log).iter().filter(fresh) {
        if let Some(member) = member_without_udp(&line.message) {
            complaints.entry(member).or_default().push(line);
        }
    }
    complaints.retain(|_, lines| {
        let times: Vec<i64> = lines
            .iter()
            .filter_map(|line| Some(line.at?.as_second()))
            .collect();
        goes_on(&times, now)
    });
    complaints
}

/// Whether the next complaint is not overdue: a fault that was fixed leaves its lines in the log.
fn goes_on(times: &[i64], now: i64) -> bool {
    let longest = times.windows(2).map(|pair| pair[1] - pair[0]).max();
    match (longest, times.last()) {
        (Some(longest), Some(last)) => {
            now - last <= longest * MISSED_INTERVALS + COMPLAINT_TOLERANCE.as_secs()
        }
        _ => true,
    }
}

/// The member that is reachable by TCP and not by UDP, if the line says so.
pub fn member_without_udp(message: &str) -> Option<String> {
    match_signature(Kind::WithoutUdp, message)?
        .value("member")
        .map(str::to_owned)
}

/// The address of a member. Gossip names members by 12 hex digits, and logs the address when one joins or leaves.
fn addr_of(log: &Log, member: &str) -> Option<IpAddr> {
    let mut events = log
        .lines
        .iter()
        .rev()
        .filter_map(|line| event(&line.message));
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
        assert!(goes_on(&[100, 102, 105], 107) && goes_on(&[100, 102, 105], 113));
        assert!(!goes_on(&[100, 102, 105], 114));
        assert!(goes_on(&[100], 119), "one line has no interval");
    }
}
