use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use swarm_catalogue::engine_version::EngineVersion;
use swarm_facts::log::{Line, split_at_part};
use swarm_facts::swarm::NodeState;
use swarm_facts::{Host, SignedDuration};
use swarm_model::engine::copied_log::is_copy;
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings, Subject, Target};

check! {
    /// A host connects to this manager and rejects its certificate.
    ///
    /// ## Why it matters
    /// The host has another root CA than this swarm: it is a member of an earlier swarm that was re-created here, or the root
    /// CA was rotated while the host was off. It tries again permanently, and receives no task. A wrong clock on the host has
    /// the same effect, because the certificate is not valid by it.
    ///
    /// ## How to fix it
    /// Compare the clock of the host. If it is right, leave the swarm there and join with a present token.
    ///
    /// ## When it is wrong
    /// When the host belongs to another swarm on purpose and knows a wrong address of a manager. Engines from 23.0 do not log
    /// the rejection, so the check is skipped there: run the doctor on the host that does not connect.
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
/// After this long without a rejection, a node that is ready accepts the certificate: it pauses at most 8 s between two
/// attempts.
const MAX_RETRY_INTERVAL: SignedDuration = SignedDuration::from_secs(20);
/// The number of rejections that a renewed certificate does not explain.
const ENOUGH: u32 = 3;

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let nodes = match ctx.snapshot.nodes.get() {
        Ok(nodes) => Some(nodes.as_slice()),
        // Only managers write these lines, so the log of a copy is enough.
        Err(gap) if is_copy(host, &gap) => None,
        Err(gap) => return Err(gap),
    };
    let log = host.log.get()?;
    let now = log.now(ctx.snapshot.taken);
    let ago = |line: &Line| line.at.map(|at| now.duration_since(at).as_secs_f64());
    let recent =
        |line: &&Line| ago(line).is_some_and(|seconds| seconds <= COUNTING_WINDOW.as_secs_f64());
    let mut by_peer: BTreeMap<IpAddr, (u32, &Line)> = BTreeMap::new();
    for line in log.lines.iter().filter(recent) {
        let Some(peer) = peer(&line.message) else {
            continue;
        };
        let entry = by_peer.entry(peer).or_insert((0, line));
        *entry = (entry.0 + line.repeated.max(1), line);
    }
    if by_peer.is_empty() && EngineVersion::of_host(host).is_some_and(|version| version.0 >= 23) {
        return Err(log
            .not_applicable("engines from 23.0 do not log that a host rejects their certificate"));
    }
    for (addr, (times, line)) in by_peer
        .into_iter()
        .filter(|(_, (times, _))| *times >= ENOUGH)
    {
        let node = nodes
            .into_iter()
            .flatten()
            .find(|node| node.addresses().any(|own| own == addr));
        let accepts = ago(line).is_some_and(|seconds| seconds > MAX_RETRY_INTERVAL.as_secs_f64());
        // A node that had a session since then is down for another reason.
        let had_session = |id: &str| {
            let registered = format!("worker {id} was successfully registered");
            log.lines
                .iter()
                .any(|later| later.at > line.at && later.message == registered)
        };
        if accepts
            && node
                .is_some_and(|node| node.state == NodeState::Ready || had_session(node.id.as_str()))
        {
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
        let target = || {
            node.map_or_else(
                || Target::Peer(addr.to_string()),
                |node| node.name.clone().into(),
            )
        };
        out.report(Subject::Cluster, summary, Evidence::log(log, line))
            .confidence(Confidence::Medium)
            .remedy(remedy!("swarm/check-clock-and-rejoin", target(), addr));
    }
    Ok(())
}

/// The host that ended the handshake: `grpc: Server.Serve failed to complete security handshake from "192.0.2.5:45918": remote
/// error: tls: bad certificate`. Newer versions of Go send `unknown certificate authority`.
fn peer(message: &str) -> Option<IpAddr> {
    let (_, rest) = split_at_part(message, "failed to complete security handshake from ")?;
    let (addr, error) = rest
        .trim_start_matches(['\\', '"'])
        .split_once(['\\', '"'])?;
    let rejected = error.contains("remote error") && error.contains("certificate");
    if !rejected {
        return None;
    }
    Some(addr.parse::<SocketAddr>().ok()?.ip())
}

#[cfg(test)]
mod tests {
    use super::peer;

    #[test]
    fn finds_the_host_that_rejects_a_certificate() {
        let line = |error: &str| {
            format!(
                "2026/11/22 19:20:58 grpc: Server.Serve failed to complete security handshake from \"192.0.2.5:45918\": {error}"
            )
        };
        assert_eq!(
            peer(&line("remote error: tls: bad certificate")),
            Some([192, 0, 2, 5].into())
        );
        assert_eq!(peer(&line("EOF")), None);
        assert_eq!(
            peer(&line(
                "tls: first record does not look like a TLS handshake"
            )),
            None
        );
    }
}
