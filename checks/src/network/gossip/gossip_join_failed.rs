use regex::Regex;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::LazyLock;
use swarm_catalogue::{ErrorClass, first_sign};
use swarm_facts::join_progress::since_gossip_start;
use swarm_facts::log::{Line, Log};
use swarm_facts::swarm::{GOSSIP_PORT, Node};
use swarm_facts::{Host, NodeName, SignedDuration, Sourced, Timestamp};
use swarm_model::links::gossip::gossip_keys::undecryptable_sender;
use swarm_model::links::gossip::gossip_members::{joined_addr, parse_gossip_event};
use swarm_model::links::open_port::{Direction, allow_port_commands, open_port, run_on_peer};
use swarm_model::links::reachability::probes_by_peer;
use swarm_model::{
    CheckContext, CheckResult, Confidence, Evidence, Finding, Findings, Flow, Remedy, Severity,
    Subject,
};

check! {
    /// The engine logs that gossip cannot reach another node, and no probe contradicts it.
    ///
    /// ## Why it matters
    /// A node that cannot join gossip is Ready in `docker node ls` and runs tasks, but does not resolve the names of
    /// tasks on other nodes, does not learn the peers of its overlays and does not forward published ports.
    ///
    /// ## How to fix it
    /// Look at the error in the log. `connection refused` means that no engine runs on the other node, or a firewall
    /// rejects the port. `i/o timeout` means that a firewall drops the packets, or the host is down. `no route to host`
    /// means that the network or a firewall rejects the packets. If the address is out of date, make the other node
    /// advertise its current one. If the keys differ, the node missed a key rotation. Restart its engine to get the current
    /// keys.
    ///
    /// ## When it is wrong
    /// If only the log is available, the port may have been opened after its last line. On the node itself, the
    /// address is probed, and an open port overrules the log.
    ///
    /// Source: moby `libnetwork/networkdb/cluster.go` (the lines), memberlist `memberlist.go`.
    "network/gossip-join-failed": Error, "gossip cannot reach another node";
    healthy "gossip reaches the other nodes";
    needs EngineLog, Probes, Nodes, Networks, Firewall;
    shows GossipJoin;
    it measures;
    for each Host: run
}

/// Gossip retries every minute and waits 10 s for each node. Lines older than two retries are history.
const MAX_LINE_AGE: SignedDuration = SignedDuration::from_secs(150);

/// The failures that the log has for one address.
struct Failure<'a> {
    /// The reason in the last line.
    reason: ErrorClass,
    times: u32,
    first: &'a Line,
    last: &'a Line,
    /// When the node left gossip, if that was after the last failure.
    left_at: Option<Timestamp>,
}

/// The reasons for which gossip fails.
const REASONS: [ErrorClass; 6] = [
    ErrorClass::Refused,
    ErrorClass::TimedOut,
    ErrorClass::NoRoute,
    ErrorClass::Reset,
    ErrorClass::NotSent,
    ErrorClass::OtherKeys,
];

/// Collects the logged failures by peer, and discards those that newer facts overrule. If several peers remain and all fail
/// for the same reason, this node gets one finding. Otherwise each link gets its own.
fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let log = host.log.get()?;
    let now = log.now(ctx.snapshot.taken);
    let probes = host.probes.get();

    // A message that cannot be decrypted is a fault only if a node of this swarm sent it, and only the probes show that.
    if let Err(gap) = &probes
        && log
            .lines
            .iter()
            .any(|line| undecryptable_sender(&line.message).is_some() && is_fresh(line, now))
    {
        out.inconclusive(host, gap.clone());
    }

    let failed = find_current_failures(host, log, now, ctx);

    // If probing failed, the findings are only warnings, because a probe might have shown that the port is open again.
    let severity = match &probes {
        Err(gap) if gap.why.is_inconclusive() => Severity::Warning,
        _ => Severity::Error,
    };
    if let [(_, first), (_, second), ..] = failed.as_slice()
        && failed
            .iter()
            .all(|(_, failure)| failure.reason == first.reason)
    {
        let names: Vec<_> = failed
            .iter()
            .map(|(addr, _)| ctx.name_of(*addr).0)
            .collect();
        report_common_failure(host, &names.join(", "), [first, second], log, out)
            .severity(severity);
        return Ok(());
    }

    for (addr, failure) in failed {
        report_link_failure(host, addr, &failure, log, ctx, out).severity(severity);
    }
    Ok(())
}

fn report_link_failure<'f>(
    host: &Host,
    addr: IpAddr,
    failure: &Failure<'_>,
    log: &Sourced<Log>,
    ctx: &CheckContext<'_>,
    out: &'f mut Findings<'_>,
) -> &'f mut Finding {
    let peer = ctx.name_of(addr);
    let summary = headline!(
        "gossip on {} failed to reach {} on {GOSSIP_PORT}/tcp {}: {}",
        host.name,
        peer,
        failure.describe_times(),
        failure.reason.cause()
    );
    let subject = Subject::link(host, peer.clone());
    out.report(subject, summary, Evidence::log(log, failure.last))
        .about(Flow::tcp(GOSSIP_PORT))
        .confidence(Confidence::Medium)
        .remedy(remedy(peer, addr, failure.reason, host))
}

fn is_fresh(line: &Line, now: Timestamp) -> bool {
    line.at
        .is_none_or(|at| now.as_second() - at.as_second() <= MAX_LINE_AGE.as_secs())
}

/// The logged failures that nothing newer contradicts, ordered by address.
fn find_current_failures<'a>(
    host: &Host,
    log: &'a Sourced<Log>,
    now: Timestamp,
    ctx: &CheckContext<'_>,
) -> Vec<(IpAddr, Failure<'a>)> {
    let probes = host.probes.get();
    let probed = probes
        .as_ref()
        .map(|probes| probes_by_peer(&probes.value))
        .unwrap_or_default();
    let was_probed = |addr: IpAddr| {
        probed
            .iter()
            .any(|reach| reach.peer.addr == addr && reach.gossip().is_some())
    };
    let is_copied_log = log.ends.is_some();
    let logged_peers = if is_copied_log {
        peers_with_other_keys(log, now)
    } else {
        Vec::new()
    };

    let is_swarm_node = |addr: IpAddr| was_probed(addr) || logged_peers.contains(&addr);

    let mut failed = Vec::new();
    for (addr, failure) in collect_failures(log, is_swarm_node) {
        // A probe is newer than the log: either the port is open again, or another check reports it as blocked.
        // Only differing keys are still reported, because a probe cannot detect them.
        let keys_differ =
            failure.reason == ErrorClass::OtherKeys && failure.outlasts_key_rotation();
        if was_probed(addr) && !keys_differ {
            continue;
        }

        // The failure is over if the port has opened since, or if the peer's engine was merely stopped. A stop is accepted
        // as the explanation only in a run that has probed the peers, not from a log alone.
        let is_reopened = host
            .gossip_reopened
            .peek()
            .is_some_and(|open| open.contains(&addr));
        let has_stopped = probes.is_ok() && failure.is_of_stopped_engine();
        if is_reopened || has_stopped {
            continue;
        }

        if is_fresh(failure.last, now) && !is_former_address(addr, host, ctx) {
            failed.push((addr, failure));
        }
    }
    failed
}

/// If several peers fail for the same reason, the cause is on this node.
fn report_common_failure<'f>(
    host: &Host,
    names: &str,
    [first, second]: [&Failure<'_>; 2],
    log: &Sourced<Log>,
    out: &'f mut Findings<'_>,
) -> &'f mut Finding {
    let here = &host.name;
    let summary = match first.reason {
        ErrorClass::OtherKeys => headline!(
            "{} cannot exchange task names and addresses with {names} because their gossip keys differ",
            here
        ),
        reason => {
            headline!(
                "gossip on {} cannot reach {names} on {GOSSIP_PORT}/tcp: {}",
                here,
                reason.cause()
            )
        }
    };

    let finding = out.report(host, summary, Evidence::log(log, first.last));
    // One line can name several peers, and is then quoted only once.
    if !std::ptr::eq(first.last, second.last) {
        finding.with(Evidence::log(log, second.last));
    }

    if first.reason == ErrorClass::OtherKeys {
        return finding
            .confidence(Confidence::Medium)
            .remedy(remedy!("network/refresh-gossip-keys", host));
    }
    let remedy = open_port(
        host.name.clone(),
        Flow::tcp(GOSSIP_PORT),
        Direction::Out,
        host,
    );
    finding
        .about(Flow::tcp(GOSSIP_PORT))
        .suspect(format!("check {}'s firewall and network", host.name))
        .confidence(Confidence::Medium)
        .remedy(remedy)
}

/// Whether no node has this address any more, and gossip knows every node at its current address.
fn is_former_address(addr: IpAddr, host: &Host, ctx: &CheckContext<'_>) -> bool {
    let (Ok(nodes), Ok(networks)) = (ctx.snapshot.nodes.get(), host.networks.get()) else {
        return false;
    };
    let peers = || {
        networks
            .iter()
            .flat_map(|network| network.peers.iter().flatten())
            .map(|peer| peer.addr)
    };
    let is_known = |node: &Node| {
        node.addresses()
            .any(|node_addr| peers().any(|peer| peer == node_addr))
    };
    nodes
        .iter()
        .all(|node| is_known(node) && node.addresses().all(|node_addr| node_addr != addr))
}

/// After a key rotation, a node may be behind for this long.
const KEY_ROTATION_GRACE: SignedDuration = SignedDuration::from_mins(1);

/// The nodes that joined gossip and now send messages with other keys, for longer than a rotation takes. A copied log comes
/// without probes, so only its lines show which senders are nodes of this swarm.
fn peers_with_other_keys(log: &Log, now: Timestamp) -> Vec<IpAddr> {
    let lines = since_gossip_start(log);
    // The ages of the first and the last undecryptable message from each sender.
    let mut ages: BTreeMap<IpAddr, (i64, i64)> = BTreeMap::new();
    for line in lines
        .iter()
        .filter(|line| line.age(now) <= MAX_LINE_AGE.as_secs())
    {
        if let Some(addr) = undecryptable_sender(&line.message) {
            let age = line.age(now);
            ages.entry(addr)
                .and_modify(|(_, last)| *last = age)
                .or_insert((age, age));
        }
    }

    let outlasts_rotation = |addr: &IpAddr| {
        ages.get(addr).is_some_and(|(first_age, last_age)| {
            first_age - last_age >= KEY_ROTATION_GRACE.as_secs()
        })
    };
    lines
        .iter()
        .filter_map(|line| joined_addr(&line.message))
        .filter(outlasts_rotation)
        .collect()
}

impl Failure<'_> {
    /// Whether connections were refused only in the seconds that gossip needs to notice a stopped engine. A worker cannot
    /// determine whether that node is still a member; managers report it as Down.
    fn is_of_stopped_engine(&self) -> bool {
        const MAX_DETECTION_DELAY: SignedDuration = SignedDuration::from_secs(30);
        let until_left = self
            .left_at
            .zip(self.first.at)
            .map(|(left, first)| left.duration_since(first).as_secs());
        self.reason == ErrorClass::Refused
            && until_left.is_some_and(|seconds| seconds <= MAX_DETECTION_DELAY.as_secs())
    }

    /// Whether the failures go on for longer than a rotation of the keys takes.
    fn outlasts_key_rotation(&self) -> bool {
        let seconds = |line: &Line| line.at.map(|at| at.as_second());
        seconds(self.last)
            .zip(seconds(self.first))
            .is_some_and(|(last, first)| last - first >= KEY_ROTATION_GRACE.as_secs())
    }

    /// The number of failures and their times.
    fn describe_times(&self) -> String {
        let at = |line: &Line| {
            line.at
                .map_or_else(|| "an unknown time".to_owned(), |at| format!("{at:.0}"))
        };
        match self.times {
            1 => format!("once, at {}", at(self.last)),
            times => format!(
                "{} since {}",
                swarm_model::phrase::times(times),
                at(self.first)
            ),
        }
    }
}

fn remedy(peer: NodeName, addr: IpAddr, reason: ErrorClass, host: &Host) -> Remedy {
    let port = Flow::tcp(GOSSIP_PORT);
    match reason {
        ErrorClass::NotSent => open_port(host.name.clone(), port, Direction::Out, host),
        ErrorClass::TimedOut | ErrorClass::NoRoute => {
            open_port(peer, port, Direction::InOnPeer, host)
        }
        ErrorClass::OtherKeys => remedy!("network/restore-gossip-keys", &peer, port).then([
            run_on_peer(peer.clone()),
            step!("network/restart-for-keys", peer),
        ]),
        _ => {
            let check = step!("network/check-gossip-peer", &peer, addr, port = GOSSIP_PORT)
                .with_commands(allow_port_commands(port, host));
            remedy!("network/restore-gossip", &peer, port).then([run_on_peer(peer), check])
        }
    }
}

/// The failures by address since gossip last started, without the addresses that were reached later. A message that cannot
/// be decrypted counts as a failure only if `is_peer` accepts its sender.
fn collect_failures(
    log: &Sourced<Log>,
    is_peer: impl Fn(IpAddr) -> bool,
) -> BTreeMap<IpAddr, Failure<'_>> {
    let mut failed: BTreeMap<IpAddr, Failure<'_>> = BTreeMap::new();
    for line in since_gossip_start(log) {
        if let Some(event) = parse_gossip_event(&line.message) {
            if event.joined {
                failed.remove(&event.addr);
            } else if let Some(failure) = failed.get_mut(&event.addr) {
                failure.left_at = line.at;
            }
        }
        // A ping that waits for its answer has a connection: the port is open, and the peer is slow.
        if line.message.contains(" ping: ") && line.message.contains("read tcp") {
            continue;
        }

        let texts = std::iter::once(&line.message).chain(line.fields.values());
        // Messages from another swarm cannot be decrypted either, but `swarm/foreign-gossip` reports those.
        let other_keys = undecryptable_sender(&line.message).filter(|addr| is_peer(*addr));
        let found = texts
            .flat_map(|text| parse_failures(text))
            .chain(other_keys.map(|addr| (addr, ErrorClass::OtherKeys)));
        for (addr, reason) in found {
            let failure = failed.entry(addr).or_insert(Failure {
                reason,
                times: 0,
                first: line,
                last: line,
                left_at: None,
            });
            failure.times = failure.times.saturating_add(line.repeated);
            failure.reason = reason;
            failure.last = line;
            failure.left_at = None;
        }
    }
    failed
}

/// How the lines of every version name the address that was not reached: `dial tcp 192.0.2.1:7946:
/// getsockopt: connection refused`, `write udp 192.0.2.2:7946->192.0.2.1:7946: sendto: operation not permitted`, and
/// `Failed to join 192.0.2.1: Remote state is encrypted ...`.
static FAILURE: LazyLock<Regex> = LazyLock::new(|| {
    let forms = r"(?x)
        (?: (?:dial|read|write)\ (?:tcp|udp)\ (?:\S*->)? \[? (?<addr>[0-9a-fA-F:.]+?) \]? :7946
          | [Ff]ailed\ to\ join\ \[? (?<joined>[0-9a-fA-F:.]+?) \]? (?: :7946)? )
        :\ (?<reason>[^\n]*)";
    #[expect(
        clippy::expect_used,
        reason = "a constant pattern that a test compiles"
    )]
    Regex::new(forms).expect("the pattern compiles")
});

/// The addresses that a line reports as not reached, with the reason.
fn parse_failures(text: &str) -> impl Iterator<Item = (IpAddr, ErrorClass)> {
    // A cheap test spares most lines the regex. "ailed" matches both "Failed" and "failed".
    let may_match = text.contains(":7946: ") || text.contains("ailed to join ");
    let mut found = Vec::new();
    if may_match {
        found.extend(
            FAILURE
                .captures_iter(text)
                .filter_map(|captures| parse_failure(&captures)),
        );
    }
    found.into_iter()
}

fn parse_failure(found: &regex::Captures<'_>) -> Option<(IpAddr, ErrorClass)> {
    let addr = found
        .name("addr")
        .or_else(|| found.name("joined"))?
        .as_str()
        .parse()
        .ok()?;
    // `Failed to join` is followed by the error of the socket, if there is one.
    let reason = found.name("reason")?.as_str();
    let (kind, _) = first_sign(&REASONS, reason)?;
    Some((addr, kind))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failures_in(text: &str) -> Vec<(String, ErrorClass)> {
        parse_failures(text)
            .map(|(addr, reason)| (addr.to_string(), reason))
            .collect()
    }

    #[test]
    fn reads_the_lines_of_every_version() {
        let first = |addr: &str, reason| vec![(addr.to_owned(), reason)];
        let lines = [
            (
                "Failed to join memberlist [172.20.10.3] on retry: 1 error(s) occurred:\n\n* Failed to join 172.20.10.3: dial tcp 172.20.10.3:7946: getsockopt: connection refused",
                first("172.20.10.3", ErrorClass::Refused),
            ),
            (
                "could not join node to memberlist: 1 error occurred:\n\t* failed to join 192.0.2.1: dial tcp 192.0.2.1:7946: i/o timeout\n\n",
                first("192.0.2.1", ErrorClass::TimedOut),
            ),
            (
                "memberlist: Push/Pull with 5f0c failed: dial tcp 192.0.2.1:7946: connect: no route to host",
                first("192.0.2.1", ErrorClass::NoRoute),
            ),
            (
                "bulk sync to node 5f0c failed: failed to send a TCP message during bulk sync: dial tcp [2001:db8::1]:7946: i/o timeout",
                first("2001:db8::1", ErrorClass::TimedOut),
            ),
            (
                "Failed to send gossip to 192.0.2.1: write udp [::]:7946->192.0.2.1:7946: sendto: operation not permitted",
                first("192.0.2.1", ErrorClass::NotSent),
            ),
            (
                "memberlist: Push/Pull with 5f0c failed: read tcp 192.0.2.2:49152->192.0.2.1:7946: read: connection reset by peer",
                first("192.0.2.1", ErrorClass::Reset),
            ),
            (
                "Failed to join 192.0.2.1: Remote state is encrypted and encryption is not configured",
                first("192.0.2.1", ErrorClass::OtherKeys),
            ),
            (
                "dial tcp 192.0.2.1:2377: connect: connection refused",
                vec![],
            ),
            ("Failed to join network: i/o timeout", vec![]),
            (
                "memberlist: Push/Pull with 5f0c failed: dial tcp 192.0.2.1:7946: something else",
                vec![],
            ),
        ];
        for (line, expected) in lines {
            assert_eq!(failures_in(line), expected, "{line}");
        }
        let both = "2 errors occurred:\n\t* Failed to join 192.0.2.1: dial tcp 192.0.2.1:7946: i/o timeout\n\t* Failed to join 192.0.2.2: dial tcp 192.0.2.2:7946: connect: connection refused\n\n";
        assert_eq!(
            failures_in(both),
            [
                ("192.0.2.1".into(), ErrorClass::TimedOut),
                ("192.0.2.2".into(), ErrorClass::Refused)
            ]
        );
    }
}
