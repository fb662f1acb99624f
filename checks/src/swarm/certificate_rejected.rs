use super::line_age::seconds_ago;
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use swarm_catalogue::engine_version::EngineVersion;
use swarm_facts::log::{Line, Log, split_at_part};
use swarm_facts::swarm::{Node, NodeState};
use swarm_facts::{Host, SignedDuration, Timestamp};
use swarm_model::engine::copied_log::is_copy;
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings, Subject, Target};

check! {
    /// A host connects to this manager and rejects its certificate.
    ///
    /// ## Why it matters
    /// The host has a different root CA from this swarm. Either it belongs to an earlier swarm that was re-created here, or
    /// the root CA was rotated while the host was off. It keeps retrying, and receives no task. A wrong clock on the host
    /// has the same effect, because the certificate is not valid by that clock.
    ///
    /// ## How to fix it
    /// Check the host's clock. If the clock is right, make the host leave its swarm and join with a current token.
    ///
    /// ## When it is wrong
    /// This finding can be wrong when the host belongs to another swarm on purpose and knows a wrong address of a manager.
    /// Engines from 23.0 do not log the rejection, so the check is skipped on them. Run the doctor on the host that cannot
    /// connect instead.
    ///
    /// Source: grpc-go `server.go`; Go `crypto/tls`, alert 42.
    "swarm/certificate-rejected": Warning, "a host rejects the certificate of this manager";
    healthy "no host rejects the certificate of this manager";
    needs EngineLog, Nodes, Version;
    shows Trust;
    for each Host: run
}

/// How far back lines are counted.
const COUNTING_WINDOW: SignedDuration = SignedDuration::from_mins(5);
/// A node pauses at most 8 s between two attempts, so after this long without a rejection it has stopped rejecting.
const MAX_RETRY_INTERVAL: SignedDuration = SignedDuration::from_secs(20);
/// The renewal of a certificate can explain fewer rejections than this.
const MIN_REJECTIONS: u32 = 3;
/// The first major version of the engine that no longer logs rejections.
const FIRST_SILENT_MAJOR: u16 = 23;

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let nodes = match ctx.snapshot.nodes.get() {
        Ok(nodes) => Some(nodes.as_slice()),
        // Files copied off a node have no node list. Only managers log rejections, so the log is enough.
        Err(gap) if is_copy(host, &gap) => None,
        Err(gap) => return Err(gap),
    };

    let log = host.log.get()?;
    let now = log.now(ctx.snapshot.taken);
    let by_peer = count_rejections(log, now);
    // If the engine does not log rejections, finding none must not count as healthy.
    if by_peer.is_empty()
        && EngineVersion::of_host(host).is_some_and(|version| version.0 >= FIRST_SILENT_MAJOR)
    {
        return Err(log
            .not_applicable("engines from 23.0 do not log that a host rejects their certificate"));
    }

    for (addr, (times, line)) in by_peer
        .into_iter()
        .filter(|(_, (times, _))| *times >= MIN_REJECTIONS)
    {
        let node = nodes
            .unwrap_or_default()
            .iter()
            .find(|node| node.addresses().any(|listed| listed == addr));
        let has_stopped = seconds_ago(line, now) > MAX_RETRY_INTERVAL.as_secs_f64();
        if has_stopped && node.is_some_and(|node| has_connected_since(node, line, log)) {
            // The node has accepted the certificate since, so the problem is over.
            continue;
        }

        let who = match (node, nodes) {
            (Some(node), _) => format!("{} ({addr})", node.name),
            (None, Some(_)) => format!("{addr}, which is not in this swarm,"),
            (None, None) => addr.to_string(),
        };
        let summary = format!(
            "{who} rejected this manager's certificate {times} times because that node's root CA differs or its clock is wrong"
        );
        let target = match node {
            Some(node) => node.name.clone().into(),
            None => Target::Peer(addr.to_string()),
        };
        out.report(Subject::Cluster, summary, Evidence::log(log, line))
            .confidence(Confidence::Medium)
            .remedy(remedy!("swarm/check-clock-and-rejoin", target, addr));
    }
    Ok(())
}

/// The number of recent rejections by each host, with the last line.
fn count_rejections(log: &Log, now: Timestamp) -> BTreeMap<IpAddr, (u32, &Line)> {
    let mut by_peer = BTreeMap::new();
    for line in &log.lines {
        if seconds_ago(line, now) <= COUNTING_WINDOW.as_secs_f64()
            && let Some(peer) = parse_rejecting_peer(&line.message)
        {
            let (times, last) = by_peer.entry(peer).or_insert((0, line));
            *times += line.repeated.max(1);
            *last = line;
        }
    }
    by_peer
}

/// A node that had a session after the rejection has accepted the certificate, even if it is down now.
fn has_connected_since(node: &Node, line: &Line, log: &Log) -> bool {
    let id = node.id.as_str();
    let registered = format!("worker {id} was successfully registered");
    node.state == NodeState::Ready
        || log
            .lines
            .iter()
            .any(|later| later.at > line.at && later.message == registered)
}

/// The host that ended the handshake: `grpc: Server.Serve failed to complete security handshake from "192.0.2.5:45918": remote
/// error: tls: bad certificate`. Newer versions of Go send `unknown certificate authority`.
fn parse_rejecting_peer(message: &str) -> Option<IpAddr> {
    let (_, rest) = split_at_part(message, "failed to complete security handshake from ")?;
    let (addr, error) = rest
        .trim_start_matches(['\\', '"'])
        .split_once(['\\', '"'])?;
    // `remote error` means that the other host sent the TLS alert, rather than this manager.
    let rejected = error.contains("remote error") && error.contains("certificate");
    if !rejected {
        return None;
    }
    Some(addr.parse::<SocketAddr>().ok()?.ip())
}

#[cfg(test)]
mod tests {
    use super::parse_rejecting_peer;

    #[test]
    fn finds_the_host_that_rejects_a_certificate() {
        let line = |error: &str| {
            format!(
                "2026/11/22 19:20:58 grpc: Server.Serve failed to complete security handshake from \"192.0.2.5:45918\": {error}"
            )
        };
        assert_eq!(
            parse_rejecting_peer(&line("remote error: tls: bad certificate")),
            Some([192, 0, 2, 5].into())
        );
        assert_eq!(parse_rejecting_peer(&line("EOF")), None);
        assert_eq!(
            parse_rejecting_peer(&line(
                "tls: first record does not look like a TLS handshake"
            )),
            None
        );
    }
}
