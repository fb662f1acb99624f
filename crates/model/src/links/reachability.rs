//! The probes of one peer, taken together.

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

/// How long the peers of networks may lack a node that returned to gossip. It returns over UDP, and its networks
/// follow with the exchange of state over TCP, every 30 s.
const SYNC_GRACE: SignedDuration = SignedDuration::from_secs(90);
/// How long gossip suspects a silent node before it gives the node up.
const MAX_SUSPICION: SignedDuration = SignedDuration::from_secs(10);

/// All probes of one peer.
pub struct Reach<'a> {
    /// The peer.
    pub peer: &'a Peer,
    /// Its probes.
    pub probes: &'a [Probe],
}

/// The probes by peer, in the order of the peers.
pub fn by_peer(probes: &[Probe]) -> Vec<Reach<'_>> {
    let of_one = probes.chunk_by(|one, next| one.peer == next.peer);
    of_one
        .filter_map(|probes| {
            Some(Reach {
                peer: &probes.first()?.peer,
                probes,
            })
        })
        .collect()
}

impl<'a> Reach<'a> {
    /// The outcome of the TCP probe of a port; `None` if it was not probed, or the probe did not test it.
    pub fn tcp(&self, port: u16) -> Option<&'a Outcome> {
        let wanted = Attempt::Connect {
            protocol: Protocol::Tcp,
            port,
        };
        let outcome = &self
            .probes
            .iter()
            .find(|probe| probe.attempt == wanted)?
            .outcome;
        (!outcome.is_untested()).then_some(outcome)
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
        self.probes
            .iter()
            .any(|probe| matches!(probe.outcome, Outcome::Open | Outcome::Refused { .. }))
    }

    /// Whether a firewall keeps a connection with this outcome from the peer: a host that is down answers no probe at all.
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

    /// Whether a swarm port of it is open.
    pub fn engine_answers(&self) -> bool {
        self.probes
            .iter()
            .any(|probe| probe.attempt != Attempt::Echo && probe.outcome == Outcome::Open)
    }

    /// Whether it refuses the gossip port and has no swarm port open, as a host does whose engine is stopped.
    pub fn looks_stopped(&self) -> bool {
        matches!(self.gossip(), Some(Outcome::Refused { .. })) && !self.engine_answers()
    }

    /// Whether its manager completed a TLS handshake. A healthy swarm is spared that attempt.
    pub fn has_shaken_hands(&self) -> bool {
        self.probes.iter().any(|probe| probe.answered_by.is_some())
    }

    /// Whether the peer's manager port answers for another swarm than `own`.
    pub fn is_in_other_swarm(&self, own: Option<&str>) -> bool {
        self.probes.iter().any(|probe| probe.shows_other_swarm(own))
    }

    /// The outcome of every probe.
    pub fn outcomes(&self) -> impl Iterator<Item = &'a Outcome> + '_ {
        self.probes.iter().map(|probe| &probe.outcome)
    }

    /// The burst of echoes on the underlay.
    pub fn burst(&self) -> Option<Burst> {
        self.probes.iter().find_map(|probe| probe.burst)
    }

    /// Every probe with its outcome, on one line.
    pub fn describe(&self) -> String {
        let one = |probe: &Probe| format!("{} {}", probe.attempt, probe.outcome);
        format!(
            "{}: {}",
            self.peer.addr,
            self.probes.iter().map(one).collect::<Vec<_>>().join(", ")
        )
    }
}

/// Fails if a connection shows nothing about its port, because this node lacked the resources for it.
pub fn tested<T>(seen: &Sourced<T>, to: SocketAddr, outcome: &Outcome) -> Result<(), Gap> {
    let gap = || seen.undecidable(format!("the probe of {to} was {outcome}"));
    if outcome.is_untested() {
        Err(gap())
    } else {
        Ok(())
    }
}

/// Makes the result unknown if the probe of a port did not test it. `port` selects the port of a peer.
pub fn note_untested(
    host: &Host,
    probes: &Sourced<Vec<Probe>>,
    port: impl Fn(&Peer) -> Option<u16>,
    out: &mut Findings<'_>,
) {
    let is_of = |probe: &Probe, port| {
        probe.attempt
            == Attempt::Connect {
                protocol: Protocol::Tcp,
                port,
            }
    };
    let mut wanted = probes
        .iter()
        .filter_map(|probe| Some((probe, port(&probe.peer).filter(|at| is_of(probe, *at))?)));
    out.known(
        host,
        wanted.try_for_each(|(it, at)| tested(probes, (it.peer.addr, at).into(), &it.outcome)),
    );
}

/// Whether the engine of a node runs although its gossip port refuses connections: another swarm port is open, or
/// gossip lists the node and gets its answers.
///
/// A worker has no other port, and the peers of networks may lack it while it is in gossip. The log decides then.
pub fn engine_runs(host: &Host, reach: &Reach<'_>, ctx: &CheckContext<'_>) -> Result<bool, Gap> {
    if !reach.engine_answers()
        && (is_suspected(host, reach, ctx) || has_just_booted(host, reach, ctx))
    {
        return Ok(false);
    }
    if reach.engine_answers() || is_in_gossip(host, reach)? {
        return Ok(true);
    }
    if reach.manager().is_some() {
        return Ok(false);
    }
    let networks = host.networks.get()?;
    let peers_unknown = networks
        .iter()
        .any(|network| network.ingress && network.peers.is_none());
    let logged = host.log.get().ok().and_then(|log| {
        let now = log.now(ctx.snapshot.taken);
        since_gossip_start(log).iter().rev().find_map(|line| {
            let event =
                gossip_members::event(&line.message).filter(|it| it.addr == reach.peer.addr)?;
            let recent = line
                .at
                .is_some_and(|at| now.duration_since(at).as_secs() <= SYNC_GRACE.as_secs());
            Some(event.joined && (recent || peers_unknown))
        })
    });
    if logged.is_none() && peers_unknown {
        return Err(
            networks.undecidable("the engine did not list the peers of the ingress network")
        );
    }
    Ok(logged == Some(true))
}

/// Whether the peer has only just stopped answering. Gossip goes on listing it for about 10 s.
fn is_suspected(host: &Host, reach: &Reach<'_>, ctx: &CheckContext<'_>) -> bool {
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
/// A firewall that rejects every port looks the same, but then gossip keeps the peer in spite of earlier refusals.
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
    if echoes.is_empty() || echoes.iter().any(|echo| **echo != Echo::Lost) {
        return false;
    }
    let gossip_port = SocketAddr::new(reach.peer.addr, GOSSIP_PORT);
    let Some(joined) = gossip_since_start(log)
        .get(&reach.peer.addr)
        .map(|history| history.joined)
    else {
        return false;
    };
    let was_refused_earlier = log.lines.iter().any(|line| {
        line.at > joined
            && line.age(ctx.snapshot.taken) > MAX_SUSPICION.as_secs()
            && line.dialled().is_some_and(|(to, _)| to == gossip_port)
    });
    !was_refused_earlier
}

/// Whether gossip still lists the peer. Some seconds after a node went down it does not.
pub fn is_in_gossip(host: &Host, reach: &Reach<'_>) -> Result<bool, Gap> {
    let networks = host.networks.get()?;
    let mut peers = networks
        .iter()
        .filter_map(|network| network.peers.as_ref())
        .flatten();
    Ok(peers.any(|peer| peer.addr == reach.peer.addr))
}

/// The outcome of a connection as a predicate of the port: `... is {text}`.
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
