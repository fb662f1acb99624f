//! Interprets the probes of one peer: whether its host is up, its engine runs, and its ports are blocked.

use crate::links::gossip::gossip_members;
use crate::links::gossip::history::{GossipHistory, gossip_since_start};
use crate::{CheckContext, Findings};
use std::net::SocketAddr;
use swarm_facts::errno::EPERM;
use swarm_facts::host::Protocol;
use swarm_facts::join_progress::since_gossip_start;
use swarm_facts::link::{Attempt, Burst, Outcome, Peer, Probe};
use swarm_facts::overlay::Echo;
use swarm_facts::swarm::GOSSIP_PORT;
use swarm_facts::{Gap, Host, SignedDuration, Sourced};

/// How long a node that has returned to gossip may be missing from the peer lists of networks. It returns over UDP, but the others
/// learn its networks only from the exchange of state over TCP, every 30 s.
const SYNC_GRACE: SignedDuration = SignedDuration::from_secs(90);
/// How long gossip suspects a silent node before it gives the node up.
const MAX_SUSPICION: SignedDuration = SignedDuration::from_secs(10);

/// All probes of one peer.
pub struct Reach<'a> {
    pub peer: &'a Peer,
    pub probes: &'a [Probe],
}

/// Groups the probes by peer, keeping their order.
pub fn probes_by_peer(probes: &[Probe]) -> Vec<Reach<'_>> {
    probes
        .chunk_by(|probe, next| probe.peer == next.peer)
        .map(|probes| Reach {
            peer: &probes[0].peer,
            probes,
        })
        .collect()
}

pub(crate) fn tcp_connect(port: u16) -> Attempt {
    Attempt::Connect {
        protocol: Protocol::Tcp,
        port,
    }
}

impl<'a> Reach<'a> {
    /// The outcome of the TCP probe of a port; `None` if it was not probed, or the probe did not test it.
    pub fn tcp(&self, port: u16) -> Option<&'a Outcome> {
        let probe = self
            .probes
            .iter()
            .find(|probe| probe.attempt == tcp_connect(port))?;
        (!probe.outcome.is_untested()).then_some(&probe.outcome)
    }

    /// The outcome for its manager port; `None` for a worker.
    pub fn manager(&self) -> Option<&'a Outcome> {
        self.tcp(self.peer.manager_port?)
    }

    /// The outcome for its gossip port.
    pub fn gossip(&self) -> Option<&'a Outcome> {
        self.tcp(GOSSIP_PORT)
    }

    /// Whether the host answered any probe. A refused connection is an answer.
    pub fn host_answers(&self) -> bool {
        self.probes.iter().any(|probe| probe.outcome.is_answered())
    }

    /// Whether this outcome points to a firewall. Silence counts only if another probe shows that the host is up.
    pub fn is_blocked(&self, outcome: &Outcome) -> bool {
        match outcome {
            Outcome::NotSent { .. } => true,
            Outcome::Filtered | Outcome::Unreachable { .. } => self.host_answers(),
            Outcome::Open | Outcome::Refused { .. } => false,
        }
    }

    /// Whether any probe was lost.
    pub fn is_lossy(&self) -> bool {
        self.outcomes()
            .any(|outcome| matches!(outcome, Outcome::Filtered | Outcome::Unreachable { .. }))
    }

    /// Whether any of the peer's swarm ports is open.
    pub fn engine_answers(&self) -> bool {
        self.probes
            .iter()
            .any(|probe| probe.attempt != Attempt::Echo && probe.outcome == Outcome::Open)
    }

    /// Whether it refuses the gossip port and has no swarm port open, as a host does whose engine is stopped.
    pub fn looks_stopped(&self) -> bool {
        matches!(self.gossip(), Some(Outcome::Refused { .. })) && !self.engine_answers()
    }

    /// Whether the peer's manager completed a TLS handshake. In a healthy swarm, none is attempted.
    pub fn has_shaken_hands(&self) -> bool {
        self.probes.iter().any(|probe| probe.answered_by.is_some())
    }

    /// Whether the peer's manager port answers for another swarm than `own`.
    pub fn is_in_other_swarm(&self, own: Option<&str>) -> bool {
        self.probes.iter().any(|probe| probe.shows_other_swarm(own))
    }

    pub fn outcomes(&self) -> impl Iterator<Item = &'a Outcome> + '_ {
        self.probes.iter().map(|probe| &probe.outcome)
    }

    /// The burst of echoes on the underlay.
    pub fn burst(&self) -> Option<Burst> {
        self.probes.iter().find_map(|probe| probe.burst)
    }

    /// Every probe with its outcome, on one line.
    pub fn describe(&self) -> String {
        let outcomes: Vec<String> = self
            .probes
            .iter()
            .map(|probe| format!("{} {}", probe.attempt, probe.outcome))
            .collect();
        format!("{}: {}", self.peer.addr, outcomes.join(", "))
    }
}

/// Fails if a connection shows nothing about its port, because this node lacked the resources for it.
pub fn ensure_tested<T>(fact: &Sourced<T>, to: SocketAddr, outcome: &Outcome) -> Result<(), Gap> {
    if outcome.is_untested() {
        return Err(fact.undecidable(format!("the probe of {to} was {outcome}")));
    }
    Ok(())
}

/// Reports a gap for the first probe that failed to test its port. `port` selects the port of interest for each peer.
pub fn note_untested(
    host: &Host,
    probes: &Sourced<Vec<Probe>>,
    port: impl Fn(&Peer) -> Option<u16>,
    out: &mut Findings<'_>,
) {
    for probe in probes.iter() {
        if let Some(port) = port(&probe.peer)
            && probe.attempt == tcp_connect(port)
            && let Err(gap) = ensure_tested(probes, (probe.peer.addr, port).into(), &probe.outcome)
        {
            out.inconclusive(host, gap);
            return;
        }
    }
}

/// Whether the engine of a node runs although its gossip port refuses connections: another swarm port is open, or
/// gossip lists the node and gets its answers.
pub fn engine_runs(host: &Host, reach: &Reach<'_>, ctx: &CheckContext<'_>) -> Result<bool, Gap> {
    if reach.engine_answers() {
        return Ok(true);
    }
    // Gossip goes on listing a node for a while after it has gone, so these cases come first.
    if has_just_gone_silent(host, reach, ctx) || has_just_booted(host, reach, ctx) {
        return Ok(false);
    }
    if is_in_gossip(host, reach)? {
        return Ok(true);
    }
    // A manager would have answered on its manager port.
    if reach.manager().is_some() {
        return Ok(false);
    }

    worker_runs_by_gossip_log(host, reach, ctx)
}

/// Whether the log shows that a worker's engine runs. A worker has no port to try besides the gossip port, and may be in gossip
/// before the networks list it as a peer.
fn worker_runs_by_gossip_log(
    host: &Host,
    reach: &Reach<'_>,
    ctx: &CheckContext<'_>,
) -> Result<bool, Gap> {
    let networks = host.networks.get()?;
    let peers_unknown = networks
        .iter()
        .any(|network| network.ingress && network.peers.is_none());
    if let Ok(log) = host.log.get() {
        let now = log.now(ctx.snapshot.taken);
        // The last event about the peer decides. After a join that is no longer recent, the networks would list the peer, so an
        // old join counts only if their lists are unknown.
        for line in since_gossip_start(log).iter().rev() {
            if let Some(event) = gossip_members::parse_gossip_event(&line.message)
                && event.addr == reach.peer.addr
            {
                let is_recent = line
                    .at
                    .is_some_and(|at| now.duration_since(at).as_secs() <= SYNC_GRACE.as_secs());
                return Ok(event.joined && (is_recent || peers_unknown));
            }
        }
    }

    if peers_unknown {
        return Err(
            networks.undecidable("the engine did not list the peers of the ingress network")
        );
    }
    Ok(false)
}

/// Whether the peer has only just stopped answering. Gossip goes on listing it for about 10 s.
fn has_just_gone_silent(host: &Host, reach: &Reach<'_>, ctx: &CheckContext<'_>) -> bool {
    let Ok(log) = host.log.get() else {
        return false;
    };

    let gone = gossip_since_start(log)
        .get(&reach.peer.addr)
        .and_then(GossipHistory::gone_since);
    gone.is_some_and(|at| {
        ctx.snapshot.taken.duration_since(at).as_secs() <= MAX_SUSPICION.as_secs()
    })
}

/// Whether the peer is back from a reboot that gossip has not noticed yet: its host answers, and all its overlays are gone.
///
/// A firewall that rejects every port looks the same. In that case the log has older failed connections to the peer's gossip port,
/// and gossip has kept the peer all the same.
fn has_just_booted(host: &Host, reach: &Reach<'_>, ctx: &CheckContext<'_>) -> bool {
    let (Ok(overlays), Ok(log)) = (host.overlays.get(), host.log.get()) else {
        return false;
    };

    let probed = overlays
        .iter()
        .flat_map(|overlay| &overlay.data_plane)
        .flat_map(|plane| &plane.peers);
    let echoes: Vec<&Echo> = probed
        .filter(|peer| peer.node == reach.peer.addr)
        .map(|peer| &peer.small)
        .collect();
    let are_overlays_gone = !echoes.is_empty() && echoes.iter().all(|echo| **echo == Echo::Lost);
    if !are_overlays_gone {
        return false;
    }

    let gossip_port = SocketAddr::new(reach.peer.addr, GOSSIP_PORT);
    // A peer that has not been in gossip since this engine started has no reboot that gossip could have missed.
    let Some(joined_at) = gossip_since_start(log)
        .get(&reach.peer.addr)
        .map(|history| history.joined)
    else {
        return false;
    };
    let was_refused_earlier = log.lines.iter().any(|line| {
        line.at > joined_at
            && line.age(ctx.snapshot.taken) > MAX_SUSPICION.as_secs()
            && line.dialled().is_some_and(|(to, _)| to == gossip_port)
    });
    !was_refused_earlier
}

/// Whether gossip still lists the peer. It drops a node some seconds after the node goes down.
pub fn is_in_gossip(host: &Host, reach: &Reach<'_>) -> Result<bool, Gap> {
    let networks = host.networks.get()?;
    let mut peers = networks
        .iter()
        .filter_map(|network| network.peers.as_ref())
        .flatten();
    Ok(peers.any(|peer| peer.addr == reach.peer.addr))
}

/// Describes an outcome so that it completes the sentence "the port is ...".
pub fn describe_outcome(outcome: &Outcome) -> &'static str {
    match outcome {
        Outcome::Open => "open",
        Outcome::Refused { .. } => {
            "refused because nothing listens on the port or a firewall rejects it"
        }
        Outcome::Filtered => "dropped, although the host answers other probes",
        Outcome::Unreachable { .. } => {
            "rejected on the path with an ICMP error, as firewalls do (icmp-host-prohibited)"
        }
        Outcome::NotSent { errno: EPERM } => "blocked by a firewall rule of this node (EPERM)",
        Outcome::NotSent { .. } => "blocked because this node's kernel refuses to send packets",
    }
}
