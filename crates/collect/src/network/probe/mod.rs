//! Probes of the other nodes, all at once.

mod icmp;
mod logged;
pub(crate) mod tcp;

pub(crate) use logged::collect_gossip_reopened;

use crate::network::join::manager::greet;
use crate::{Artifact, ArtifactLocation, Session};
use futures_util::FutureExt;
use futures_util::stream::{self, StreamExt};
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::{Duration, Instant};
use swarm_facts::host::Protocol;
use swarm_facts::join::TlsHandshake;
use swarm_facts::link::{Attempt, Outcome, Peer, Probe};
use swarm_facts::swarm::{GOSSIP_PORT, LocalState};
use swarm_facts::{Fact, FactGroup, artifact};
use tracing::debug;

/// The number of echoes in a burst to one node, both on the underlay and over an overlay.
pub(crate) const BURST_ECHOES: u32 = 10;
/// The time between two groups of echoes. It is short, because every run waits for the whole burst.
pub(crate) const BURST_INTERVAL: Duration = Duration::from_millis(1);
/// The number of concurrent probes, each with up to two sockets: a process usually may open 1024 files.
const AT_ONCE: usize = 384;

/// Chooses how many echoes each node gets at a time. All replies must fit into a socket's buffer, which holds about 200 packets by default.
pub(crate) fn burst_group_size(nodes: usize) -> u32 {
    const IN_FLIGHT: usize = 96;
    u32::try_from(IN_FLIGHT / nodes.max(1))
        .unwrap_or(1)
        .clamp(1, BURST_ECHOES)
}

pub(crate) async fn collect_probes(session: &Session) -> Vec<Artifact> {
    let place =
        ArtifactLocation::of::<artifact::Probes>("connections and ICMP echoes to the other nodes");
    if let Some(why) = session.off_node_gap() {
        return vec![place.unavailable(why)];
    }

    let peers = session.peers().await.to_vec();
    let deadline = session.options.probe_deadline;
    let (mut probes, is_working, in_gossip) = tokio::join!(
        probe_peers(peers, deadline, lossless_nodes(session)),
        is_working(session),
        gossip_members(session)
    );

    // A handshake costs time, so identify a manager only if the swarm shows signs of trouble.
    let is_gossip_known = !in_gossip.is_empty();
    let has_left_gossip = |addr| is_gossip_known && !in_gossip.contains(&addr);
    let doubtful = probes
        .iter_mut()
        .filter(|probe| !is_working || has_left_gossip(probe.peer.addr));
    stream::iter(doubtful)
        .for_each_concurrent(AT_ONCE, |probe| identify_manager(probe, deadline))
        .await;

    vec![place.collected_as_json(&probes)]
}

/// Whether the engine says in time that it is an active member, without an error.
async fn is_working(session: &Session) -> bool {
    let info = tokio::time::timeout(
        session.options.probe_deadline,
        session.fact::<artifact::Info>(),
    )
    .await;
    let Ok(Fact::Seen(info)) = info else {
        return false;
    };
    info.swarm.state == LocalState::Active && info.swarm.error.is_empty()
}

/// The nodes on the ingress network, if the run reads the networks anyway and the engine lists them in time.
async fn gossip_members(session: &Session) -> BTreeSet<IpAddr> {
    if !session.options.needs.contains(&FactGroup::Networks) {
        return BTreeSet::new();
    }
    let networks = tokio::time::timeout(
        session.options.probe_deadline,
        session.fact::<artifact::Networks>(),
    );
    let Ok(Fact::Seen(networks)) = networks.await else {
        return BTreeSet::new();
    };

    let mut members = BTreeSet::new();
    for network in networks.iter().filter(|network| network.ingress) {
        members.extend(network.peers.iter().flatten().map(|peer| peer.addr));
    }
    members
}

/// If the probe found a manager port open, notes the node ID and the swarm ID from the certificate at that port.
async fn identify_manager(probe: &mut Probe, deadline: Duration) {
    let Some(port) = probe.peer.manager_port else {
        return;
    };
    if probe.attempt == tcp_attempt(port)
        && probe.outcome == Outcome::Open
        && let TlsHandshake::Tls(answer) = greet((probe.peer.addr, port).into(), deadline / 2).await
        && let Some(certificate) = answer.certificate
    {
        probe.answered_by = Some(certificate.common_name.as_str().into());
        probe.answered_for = Some(certificate.organisation);
    }
}

/// The nodes that answered a whole burst over an overlay in time. That burst has tested their underlay, too.
async fn lossless_nodes(session: &Session) -> BTreeSet<IpAddr> {
    if !session.options.needs.contains(&FactGroup::Overlays) {
        return BTreeSet::new();
    }
    let overlays = tokio::time::timeout(
        session.options.deadline / 4,
        session.fact::<artifact::Overlays>(),
    );
    let Ok(Fact::Seen(overlays)) = overlays.await else {
        return BTreeSet::new();
    };

    let peers = overlays
        .iter()
        .flat_map(|overlay| &overlay.data_plane)
        .flat_map(|plane| &plane.peers);
    peers
        .filter(|peer| {
            peer.burst
                .is_some_and(|burst| burst.lost() == 0 && !burst.is_slow())
        })
        .map(|peer| peer.node)
        .collect::<BTreeSet<_>>()
}

/// Runs all probes of these peers, each within `deadline`. Peers that are known to be lossless get no burst.
async fn probe_peers(
    peers: Vec<Peer>,
    deadline: Duration,
    lossless: impl Future<Output = BTreeSet<IpAddr>>,
) -> Vec<Probe> {
    let lossless = lossless.shared();
    let echoes = icmp::Echoes::default();
    let group_size = burst_group_size(peers.len());

    let attempts = peers.iter().flat_map(|peer| {
        attempts_for(peer)
            .into_iter()
            .map(move |attempt| (peer, attempt))
    });
    let mut probes: Vec<_> = stream::iter(attempts)
        .map(|(peer, attempt)| {
            run_attempt(
                peer.clone(),
                attempt,
                &echoes,
                deadline,
                group_size,
                lossless.clone(),
            )
        })
        .buffer_unordered(AT_ONCE)
        .collect()
        .await;
    probes.sort_by(|a, b| (&a.peer, a.attempt).cmp(&(&b.peer, b.attempt)));
    probes
}

async fn run_attempt(
    peer: Peer,
    attempt: Attempt,
    echoes: &icmp::Echoes,
    deadline: Duration,
    group_size: u32,
    lossless: impl Future<Output = BTreeSet<IpAddr>>,
) -> Probe {
    let began = Instant::now();
    let outcome = match attempt {
        Attempt::Echo => echoes.echo(peer.addr, deadline).await,
        Attempt::Connect { port, .. } => {
            tcp::connect_despite_loss((peer.addr, port).into(), deadline).await
        }
    };
    let took_us = u64::try_from(began.elapsed().as_micros()).unwrap_or(u64::MAX);

    let answers_echo = attempt == Attempt::Echo && outcome == Outcome::Open;
    let burst = if answers_echo && !lossless.await.contains(&peer.addr) {
        echoes.burst(peer.addr, took_us, group_size).await
    } else {
        None
    };

    debug!(took = ?Duration::from_micros(took_us), "probe node {}, {attempt}: {outcome}", peer.addr);
    Probe {
        peer,
        attempt,
        outcome,
        took_us,
        burst,
        answered_by: None,
        answered_for: None,
    }
}

fn attempts_for(peer: &Peer) -> Vec<Attempt> {
    let mut attempts = vec![Attempt::Echo];
    attempts.extend(peer.manager_port.map(tcp_attempt));
    attempts.push(tcp_attempt(GOSSIP_PORT));
    attempts
}

fn tcp_attempt(port: u16) -> Attempt {
    Attempt::Connect {
        protocol: Protocol::Tcp,
        port,
    }
}

pub(crate) fn classify_errno(errno: i32) -> Outcome {
    match errno {
        libc::ECONNREFUSED | libc::ECONNRESET => Outcome::Refused { errno },
        libc::ETIMEDOUT => Outcome::Filtered,
        libc::EHOSTUNREACH
        | libc::ENETUNREACH
        | libc::EACCES
        | libc::EHOSTDOWN
        | libc::ENETDOWN
        | libc::ENONET => Outcome::Unreachable { errno },
        errno => Outcome::NotSent { errno },
    }
}

#[cfg(test)]
mod tests;
#[cfg(test)]
pub(crate) use tests::in_new_namespace;
