//! After a reboot or an engine restart, the swarm needs some time to recover. This module postpones findings during that time.
//!
//! [`Settling::new`] looks for four kinds of recent event, and [`Settling::postpones`] matches each with the findings it can cause:
//!
//! - The managers are electing a leader, which looks like a lost quorum.
//! - An engine is still creating its bridges and rules, so some are missing.
//! - A node has just returned, so gossip, overlays and tasks have yet to catch up.
//! - A node has just joined, so the others do not know yet where to send its overlay packets.
//!
//! A postponed finding is replaced by a [`Gap`], which says why there is no answer yet.

use crate::engine_history::engine_starts;
use crate::links::gossip::history::{GossipHistory, gossip_since_start};
use crate::links::reachability::{Reach, probes_by_peer};
use crate::members::managers::old_entries;
use crate::{CheckContext, Condition, Finding, Subject};
use std::collections::BTreeMap;
use std::net::IpAddr;
use swarm_facts::link::Outcome;
use swarm_facts::log::{Level, Log, Program};
use swarm_facts::service::RestartCondition;
use swarm_facts::swarm::{LocalState, NodeState};
use swarm_facts::{Fact, Gap, GapReason, Host, NodeName, SignedDuration, Source, Timestamp};

/// How long a node may stay out of gossip. Workers try to rejoin a restarted manager once a minute.
const REJOIN_LIMIT: SignedDuration = SignedDuration::from_secs(90);
/// How long sessions, tasks and the tables of gossip may take once the node is back in gossip.
const SETTLE_LIMIT: SignedDuration = SignedDuration::from_secs(30);
/// How long the managers may go on listing the tasks that the node has lost.
const REPORT_LIMIT: SignedDuration = SignedDuration::from_secs(8);
/// How long an engine goes on creating bridges and rules after it has opened its API.
const SET_UP_LIMIT: SignedDuration = SignedDuration::from_secs(3);
/// How long the other nodes may take to learn the overlay addresses of a node that has joined.
const JOIN_LIMIT: SignedDuration = SignedDuration::from_secs(15);
/// Managers begin an election 10 to 20 s after they last heard from their leader.
const ELECTION_LIMIT: SignedDuration = SignedDuration::from_secs(30);
/// How long a restart is remembered, for tasks that start slowly.
const MAX_AGE: SignedDuration = SignedDuration::from_mins(5);

/// The conditions that a restart breaks for a while, without anything being wrong.
const RECOVERS_BY_ITSELF: &[Condition] = {
    use Condition::*;
    &[
        Quorum,
        Raft,
        Ready,
        Peer,
        Session,
        GossipPort,
        GossipJoin,
        Gossip,
        GossipHealth,
        IngressSandbox,
        Stopped,
        Discovery,
        Backends,
        Vip,
        Fdb,
        Overlay,
        Records,
        Replicas,
        Reach,
        Serving,
    ]
};

/// The conditions that an engine establishes in the kernel while it starts.
const SET_UP_BY_ENGINE: &[Condition] = {
    use Condition::*;
    &[
        Chains,
        Forwarding,
        Bridge,
        GossipPort,
        Ingress,
        IngressSandbox,
        MeshRules,
        Balancer,
        Vip,
        Devices,
        Overlay,
        Egress,
    ]
};

/// The return of a node to the swarm.
#[derive(Clone, Debug)]
pub struct Return {
    pub node: NodeName,
    /// When the node came back into gossip, or else when its engine started. `None` while gossip has yet to find it.
    pub at: Option<Timestamp>,
    source: Source,
}

/// The nodes that have just come back.
#[derive(Debug)]
pub struct Settling {
    /// The returns that each examined node has seen.
    pub returns: Vec<Return>,
    /// The reason to wait, if the managers are electing a leader.
    election: Option<Gap>,
    /// The reason to wait, if an examined node has only just joined.
    join: Option<Gap>,
    /// The engines that may still be creating bridges and rules.
    setting_up: Vec<Return>,
    now: Timestamp,
}

impl Settling {
    /// Reads the logs of the examined nodes. It uses `peek`, so a check need not declare these facts.
    pub fn new(ctx: &CheckContext<'_>) -> Self {
        let now = ctx.snapshot.taken;
        let hosts = &ctx.snapshot.hosts;
        Self {
            returns: hosts
                .iter()
                .flat_map(|host| returns_seen_from(host, ctx))
                .filter(|returned| returned.is_within(MAX_AGE, now))
                .collect(),
            election: hosts.iter().find_map(|host| find_election(host, ctx)),
            join: hosts.iter().find_map(find_fresh_join),
            setting_up: hosts.iter().filter_map(find_unfinished_start).collect(),
            now,
        }
    }

    /// Whether nothing has happened that could postpone a cause.
    pub fn is_over(&self) -> bool {
        self.election.is_none()
            && self.join.is_none()
            && self.returns_within(SETTLE_LIMIT).next().is_none()
    }

    /// The reason why it is too early to call the services healthy.
    pub fn unfinished(&self, ctx: &CheckContext<'_>) -> Option<Gap> {
        let hosts = &ctx.snapshot.hosts;
        let services = ctx.snapshot.services.peek();
        let has_services = match services {
            Some(services) => !services.is_empty(),
            None => hosts
                .iter()
                .any(|host| has_tasks(host) || awaits_assignments(host)),
        };
        if !has_services {
            return None;
        }

        let lacks_probes = hosts
            .iter()
            .any(|host| matches!(&host.probes, Fact::Unseen(gap) if gap.why.is_inconclusive()));
        let limit = if lacks_probes {
            // Only the probes would show whether a node still waits for a peer.
            REJOIN_LIMIT
        } else if services.is_none() {
            // A worker does not know which tasks are still to come.
            SETTLE_LIMIT
        } else {
            REPORT_LIMIT
        };

        match self.returns_within(limit).next() {
            Some(returned) => Some(returned.gap()),
            None => node_unheard_by_leader(ctx),
        }
    }

    /// The reason to wait instead of reporting this root cause, if a recent restart can explain it.
    pub fn postpones(&self, cause: &Finding, ctx: &CheckContext<'_>) -> Option<Gap> {
        // A finding `shows` the conditions that it has seen to be broken, and `explains` those for whose failure it is itself the reason.
        let shows = cause.links.shows;
        if shows == [Condition::Quorum]
            && let Some(election) = &self.election
        {
            return Some(election.clone());
        }

        if shows == [Condition::Overlay]
            && let Some(join) = &self.join
        {
            return Some(join.clone());
        }

        let unfinished_start = self
            .setting_up
            .iter()
            .find(|returned| cause.subject == Subject::Node(returned.node.clone()));
        let broken: Vec<_> = cause.links.broken().collect();
        if let Some(returned) = unfinished_start
            && consists_of(&broken, SET_UP_BY_ENGINE)
        {
            return Some(returned.gap());
        }

        let returned = self.returns_within(SETTLE_LIMIT).next()?;
        // Waiting does not bring back the tasks of a service that is never restarted.
        if shows == [Condition::Replicas] && is_never_restarted(&cause.subject, ctx) {
            return None;
        }

        // The restart is not the whole explanation if the finding names a reason of its own, or if a peer is still down.
        let is_symptom = cause.links.explains.is_empty() && consists_of(shows, RECOVERS_BY_ITSELF);
        let all_answer = ctx.snapshot.hosts.iter().all(all_peers_answer);
        (is_symptom && all_answer).then(|| returned.gap())
    }

    /// Whether a node has only just come back, so that its ports and tables may be incomplete.
    pub fn awaits(&self, node: &NodeName) -> bool {
        self.returns_within(SETTLE_LIMIT)
            .any(|returned| returned.node == *node)
    }

    /// The nodes that have only just come back.
    pub fn awaited(&self) -> impl Iterator<Item = &NodeName> {
        self.returns_within(SETTLE_LIMIT)
            .map(|returned| &returned.node)
    }

    fn returns_within(&self, limit: SignedDuration) -> impl Iterator<Item = &Return> {
        // The log of an engine that is still setting up may not show yet that it is a member, so such an engine always counts.
        self.returns
            .iter()
            .filter(move |returned| returned.is_within(limit, self.now))
            .chain(&self.setting_up)
    }
}

impl Return {
    fn is_within(&self, limit: SignedDuration, now: Timestamp) -> bool {
        self.at.is_none_or(|at| now.duration_since(at) < limit)
    }

    fn gap(&self) -> Gap {
        let waits_for = if self.at.is_some() {
            "the swarm is still settling"
        } else {
            "gossip has yet to reconnect"
        };
        let what = format!(
            "the engine of {} has just started, and {waits_for}",
            self.node
        );
        Gap {
            source: self.source.clone(),
            why: GapReason::Starting { what },
        }
    }
}

fn consists_of(conditions: &[Condition], allowed: &[Condition]) -> bool {
    !conditions.is_empty()
        && conditions
            .iter()
            .all(|condition| allowed.contains(condition))
}

fn is_never_restarted(subject: &Subject, ctx: &CheckContext<'_>) -> bool {
    let Subject::Service(name) = subject else {
        return false;
    };
    ctx.resolve_service(name)
        .is_some_and(|service| service.restart == RestartCondition::None)
}

/// Whether the log can be trusted to show a recent start. An engine that logs only errors, as the snap does, leaves no trace of it.
fn shows_present_start(log: &Log, host: &Host) -> bool {
    let started = host
        .engine
        .peek()
        .and_then(|engine| engine.running()?.started);
    // An old or unknown start does not need to be in the log.
    let Some(started) = started.filter(|at| host.taken.duration_since(*at) < REJOIN_LIMIT) else {
        return true;
    };

    log.lines.iter().any(|line| {
        line.level == Level::Info && line.program == Program::Engine && line.at >= Some(started)
    })
}

/// Detects a restart without the log: dockerd has only just started, and a node that answers probes is not in its gossip yet.
fn unlogged_return(host: &Host) -> Option<Return> {
    let Fact::Seen(engine) = &host.engine else {
        return None;
    };
    let started = engine.running()?.started?;
    let ingress = host
        .networks
        .peek()?
        .iter()
        .find(|network| network.ingress)?;
    let answering_peers = probes_by_peer(host.probes.peek()?)
        .into_iter()
        .filter(|reach| answers_as_member(reach, host))
        .count();

    // The peers of a network include this node, so a complete list has one more entry than there are answering peers.
    let lacks_peer =
        answering_peers > 0 && ingress.peers.iter().flatten().count() <= answering_peers;
    (lacks_peer && host.taken.duration_since(started) < REJOIN_LIMIT).then(|| Return {
        node: host.name.clone(),
        at: None,
        source: engine.source.clone(),
    })
}

/// The last return of this node itself, and of each of its peers.
fn returns_seen_from(host: &Host, ctx: &CheckContext<'_>) -> Vec<Return> {
    // A manager opens its API only once it has a session, so a running dockerd counts even if it answers no ping.
    let is_engine_running = host.ping.peek().is_some()
        || host
            .engine
            .peek()
            .is_some_and(|engine| engine.running().is_some());
    if !is_engine_running {
        return Vec::new();
    }

    let log = match &host.log {
        Fact::Seen(log) if shows_present_start(log, host) => log,
        _ => return Vec::from_iter(unlogged_return(host)),
    };
    let is_out_of_swarm = host
        .info
        .peek()
        .is_some_and(|info| !matches!(info.swarm.state, LocalState::Active | LocalState::Pending));
    if is_out_of_swarm {
        return Vec::new();
    }

    let gossip = gossip_since_start(log);
    let mut peers = probes_by_peer(host.probes.peek().map_or(&[], Vec::as_slice));
    peers.retain(|reach| answers_as_member(reach, host));

    let mut returns = Vec::new();
    let mut add_return = |node, at| {
        returns.push(Return {
            node,
            at,
            source: log.source.clone(),
        })
    };
    if let Some(start) = engine_starts(log).pop()
        && start.as_member
    {
        add_return(
            host.name.clone(),
            rejoined_at(start.started, &peers, &gossip, ctx),
        );
    }
    for reach in &peers {
        if let Some(history) = gossip.get(&reach.peer.addr) {
            let is_rejoining =
                last_absence(reach, history, ctx).is_some_and(|since| may_still_rejoin(since, ctx));
            // An engine joins gossip under a new name with each start.
            let has_rejoined = history.had_other_name && history.left.is_none();
            if is_rejoining {
                add_return(ctx.name_of_peer(reach.peer), None);
            } else if has_rejoined {
                add_return(ctx.name_of_peer(reach.peer), history.joined);
            }
        }
    }
    returns
}

fn may_still_rejoin(since: Timestamp, ctx: &CheckContext<'_>) -> bool {
    ctx.snapshot.taken.duration_since(since) < REJOIN_LIMIT
}

/// When a restarted engine had found its peers in gossip again. Returns `None` if it is still waiting for one.
fn rejoined_at(
    started: Timestamp,
    peers: &[Reach<'_>],
    gossip: &BTreeMap<IpAddr, GossipHistory<'_>>,
    ctx: &CheckContext<'_>,
) -> Option<Timestamp> {
    let joins: Vec<Timestamp> = peers
        .iter()
        .filter_map(|reach| gossip.get(&reach.peer.addr)?.joined)
        .collect();
    if joins.len() < peers.len() && may_still_rejoin(started, ctx) {
        return None;
    }

    let last_join = joins
        .into_iter()
        .filter(|joined| joined.duration_since(started) < REJOIN_LIMIT)
        .max();
    Some(last_join.unwrap_or(started))
}

/// When a peer that answers now was seen to be down, if it is not back in gossip yet.
fn last_absence(
    reach: &Reach<'_>,
    history: &GossipHistory<'_>,
    ctx: &CheckContext<'_>,
) -> Option<Timestamp> {
    // A peer whose gossip port is not open yet is a manager that is still starting. After a quick reboot gossip may not have given
    // it up, so `gone_since` also counts the time since it fell silent.
    if reach.gossip() != Some(&Outcome::Open) {
        return history.gone_since();
    }

    // A hung engine also drops out of gossip with its ports open. So require a failed connection or a new session.
    let new_session_at = new_session(reach, history.left?, ctx);
    history.last_failed_dial.max(new_session_at)
}

/// When the managers listed a peer as Ready again, if that was after it left gossip.
fn new_session(reach: &Reach<'_>, left: Timestamp, ctx: &CheckContext<'_>) -> Option<Timestamp> {
    let mut ready = ctx
        .snapshot
        .nodes
        .peek()?
        .iter()
        .filter(|node| node.state == NodeState::Ready);
    let updated = ready
        .find(|node| reach.peer.node_id.as_ref() == Some(&node.id))?
        .updated?;
    (updated > left && ctx.snapshot.taken.duration_since(updated) < REPORT_LIMIT).then_some(updated)
}

/// Detects an engine that has only just finished its start. The kernel's state may have been read before that, and the API after it.
fn find_unfinished_start(host: &Host) -> Option<Return> {
    // Only an engine that answers a ping has opened its API.
    let (Fact::Seen(log), Some(_)) = (&host.log, host.ping.peek()) else {
        return None;
    };
    let engine = host.engine.peek()?;
    let started = engine
        .running()
        .map_or(engine.booted, |dockerd| dockerd.started)?;
    let ready_at = log
        .lines
        .iter()
        .rfind(|line| line.is_engine_ready())
        .and_then(|line| line.at);

    let is_fresh = match ready_at.filter(|at| *at >= started) {
        Some(at) => host.taken.duration_since(at) < SET_UP_LIMIT,
        // The engine has not logged yet that it is ready, so a recent start is taken to be still going on.
        None => host.taken.duration_since(started) < REJOIN_LIMIT,
    };
    is_fresh.then(|| Return {
        node: host.name.clone(),
        at: Some(host.taken),
        source: log.source.clone(),
    })
}

fn find_fresh_join(host: &Host) -> Option<Gap> {
    let Fact::Seen(log) = &host.log else {
        return None;
    };
    let mut recent = log.within(host.taken, JOIN_LIMIT.as_secs());
    recent.find(|line| line.is_gossip_start())?;
    Some(log.starting(format!(
        "{} has just joined, and the other nodes may not know its overlay addresses yet",
        host.name
    )))
}

/// A node that a new leader has not heard from yet. Its tasks are listed as they were before.
fn node_unheard_by_leader(ctx: &CheckContext<'_>) -> Option<Gap> {
    let Fact::Seen(nodes) = &ctx.snapshot.nodes else {
        return None;
    };
    let is_recent = |at| ctx.snapshot.taken.duration_since(at) < REJOIN_LIMIT;
    let node = nodes
        .iter()
        .find(|node| node.state == NodeState::Unknown && node.updated.is_some_and(is_recent))?;
    Some(nodes.starting(format!(
        "the leader is new, and has not heard from {} yet",
        node.name
    )))
}

/// The election that follows when a manager has just gone, and a majority still answers.
fn find_election(host: &Host, ctx: &CheckContext<'_>) -> Option<Gap> {
    // If the nodes could be listed, there is a leader.
    let (Fact::Seen(log), Fact::Unseen(_)) = (&host.log, &ctx.snapshot.nodes) else {
        return None;
    };
    let is_manager = host.certificate.peek()?.as_ref()?.unit == "swarm-manager";
    if !is_manager {
        return None;
    }

    let now = ctx.snapshot.taken;
    let gossip = gossip_since_start(log);
    // The log may have been read just before gossip noticed that a manager is gone. The failed session is logged earlier.
    let session_just_ended = log
        .within(now, ELECTION_LIMIT.as_secs())
        .find(|line| line.message == "agent: session failed")
        .is_some_and(|first| first.age(now) < REPORT_LIMIT.as_secs());

    let mut other_managers = probes_by_peer(host.probes.peek()?);
    other_managers.retain(|reach| reach.peer.manager_port.is_some());
    let (just_gone, remaining): (Vec<_>, Vec<_>) = other_managers.iter().partition(|reach| {
        match gossip
            .get(&reach.peer.addr)
            .and_then(GossipHistory::gone_since)
        {
            Some(gone) => now.duration_since(gone) < ELECTION_LIMIT,
            None => session_just_ended && !reach.engine_answers(),
        }
    });

    // The kernel accepts connections for a hung engine too, so only a handshake shows that a manager can vote.
    let other_voters = remaining
        .iter()
        .filter(|reach| answers_as_member(reach, host) && reach.has_shaken_hands());
    // Both counts include this manager, and raft also counts the old entry of a manager that has joined again under a new ID.
    // Without a majority, no election can succeed.
    let voters = 1 + other_voters.count();
    let members = 1 + other_managers.len() + old_entries(host).len();
    if voters * 2 <= members {
        return None;
    }

    let manager = ctx.name_of_peer(just_gone.first()?.peer);
    Some(log.starting(format!(
        "manager {manager} has just gone, and the others are electing a leader"
    )))
}

fn all_peers_answer(host: &Host) -> bool {
    probes_by_peer(host.probes.items())
        .iter()
        .all(|reach| answers_as_member(reach, host))
}

/// Whether the engine of a peer answers for this swarm.
fn answers_as_member(reach: &Reach<'_>, host: &Host) -> bool {
    if reach.is_in_other_swarm(host.swarm_id()) {
        return false;
    }

    match (reach.manager(), reach.gossip()) {
        // `None` is a peer whose manager port was not probed, such as a worker.
        (None | Some(Outcome::Open), Some(Outcome::Open)) => true,
        // A manager opens its own port first, and the gossip port only once it has a session.
        (Some(Outcome::Open), Some(Outcome::Refused { .. })) => true,
        _ => false,
    }
}

/// Whether a member has not even got its ingress network from the managers.
fn awaits_assignments(host: &Host) -> bool {
    host.info
        .peek()
        .is_some_and(|info| info.swarm.state == LocalState::Active)
        && host
            .networks
            .peek()
            .is_some_and(|networks| !networks.iter().any(|network| network.ingress))
}

/// Whether a worker runs tasks, has just lost some, or has the network for one.
fn has_tasks(host: &Host) -> bool {
    let mut networks = host.networks.peek().into_iter().flatten();
    host.containers
        .peek()
        .is_some_and(|containers| !containers.is_empty())
        || host.apps.peek().is_some_and(|apps| !apps.exited.is_empty())
        || networks.any(|network| network.driver == "overlay" && !network.ingress)
}
