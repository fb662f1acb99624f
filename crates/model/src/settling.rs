//! The time after a reboot or a restart of an engine, in which the swarm mends itself and no verdict holds yet.

use crate::engine_history::engine_starts;
use crate::links::gossip::history::{GossipHistory, gossip_since_start};
use crate::links::reachability::{Reach, by_peer};
use crate::members::managers::old_entries;
use crate::{CheckContext, Condition, Finding, Subject};
use swarm_facts::link::Outcome;
use swarm_facts::log::{Level, Program};
use swarm_facts::service::RestartCondition;
use swarm_facts::swarm::{LocalState, NodeState};
use swarm_facts::{Fact, Gap, GapReason, Host, NodeName, SignedDuration, Source, Timestamp};

/// How long a node may stay out of gossip. Workers try to rejoin a restarted manager once a minute.
const REJOIN_LIMIT: SignedDuration = SignedDuration::from_secs(90);
/// How long sessions, tasks and the tables of gossip may take from there.
const SETTLE_LIMIT: SignedDuration = SignedDuration::from_secs(30);
/// How long the managers may go on listing the tasks that the node has lost.
const REPORT_LIMIT: SignedDuration = SignedDuration::from_secs(8);
/// How long an engine goes on creating bridges and rules after it has opened its API.
const SET_UP_LIMIT: SignedDuration = SignedDuration::from_secs(3);
/// Managers begin an election 10 to 20 s after they last heard from their leader.
const ELECTION_LIMIT: SignedDuration = SignedDuration::from_secs(30);
/// How long a restart is remembered, for tasks that start slowly.
const MAX_AGE: SignedDuration = SignedDuration::from_mins(5);

/// What a restart breaks for a while, without anything being wrong.
const MENDS_ITSELF: &[Condition] = {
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

/// What an engine sets up in the kernel while it starts.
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
    /// The node.
    pub node: NodeName,
    /// When it came back into gossip, or else when its engine started; `None` while gossip still has to find it.
    pub at: Option<Timestamp>,
    source: Source,
}

/// The nodes that have just come back.
#[derive(Debug)]
pub struct Settling {
    /// As each examined node saw them.
    pub returns: Vec<Return>,
    election: Option<Gap>,
    setting_up: Vec<Return>,
    now: Timestamp,
}

impl Settling {
    /// Reads the logs of the examined nodes. They only postpone a verdict, so no check lists them among its needs for this.
    pub fn new(ctx: &CheckContext<'_>) -> Self {
        let now = ctx.snapshot.taken;
        let mut returns: Vec<Return> = ctx
            .snapshot
            .hosts
            .iter()
            .flat_map(|host| seen_from(host, ctx))
            .collect();
        returns.retain(|back| back.at.is_none_or(|at| now.duration_since(at) < MAX_AGE));
        let election = ctx
            .snapshot
            .hosts
            .iter()
            .find_map(|host| election(host, ctx));
        let setting_up = ctx.snapshot.hosts.iter().filter_map(setting_up).collect();
        Self {
            returns,
            election,
            setting_up,
            now,
        }
    }

    /// Whether nothing has happened that could postpone a cause.
    pub fn is_over(&self) -> bool {
        self.election.is_none()
            && self.setting_up.is_empty()
            && self.within(SETTLE_LIMIT).next().is_none()
    }

    /// The reason why it is too early to call the services healthy.
    pub fn unfinished(&self, ctx: &CheckContext<'_>) -> Option<Gap> {
        let snapshot = ctx.snapshot;
        let (has_services, limit) = match snapshot.services.peek() {
            Some(services) => (!services.is_empty(), REPORT_LIMIT),
            // A worker does not know which tasks are still to come.
            None => (
                snapshot
                    .hosts
                    .iter()
                    .any(|host| has_tasks(host) || awaits_assignments(host)),
                SETTLE_LIMIT,
            ),
        };
        if !has_services {
            return None;
        }
        // Only the probes show whether a node still waits for a peer.
        let is_unprobed =
            |host: &Host| matches!(&host.probes, Fact::Unseen(gap) if gap.why.is_inconclusive());
        let limit = if snapshot.hosts.iter().any(is_unprobed) {
            REJOIN_LIMIT.max(limit)
        } else {
            limit
        };
        self.within(limit)
            .chain(&self.setting_up)
            .next()
            .map(Return::gap)
            .or_else(|| awaited_node(ctx))
    }

    /// The reason to wait instead of reporting this root cause: it names no reason of its own, and every node answers again.
    pub fn postpones(&self, cause: &Finding, ctx: &CheckContext<'_>) -> Option<Gap> {
        let shows = cause.role.shows;
        if shows == [Condition::Quorum]
            && let Some(election) = &self.election
        {
            return Some(election.clone());
        }
        if let Some(back) = self
            .setting_up
            .iter()
            .find(|back| cause.subject == Subject::Node(back.node.clone()))
            && cause.role.broken().next().is_some()
            && cause
                .role
                .broken()
                .all(|condition| SET_UP_BY_ENGINE.contains(&condition))
        {
            return Some(back.gap());
        }
        // The log of an engine that is still setting up may not show yet that it is a member.
        let back = self.within(SETTLE_LIMIT).chain(&self.setting_up).next()?;
        if shows == [Condition::Replicas] && is_never_restarted(&cause.subject, ctx) {
            return None;
        }
        let is_symptom = cause.role.explains.is_empty()
            && !shows.is_empty()
            && shows
                .iter()
                .all(|condition| MENDS_ITSELF.contains(condition));
        let all_answer = ctx.snapshot.hosts.iter().all(all_peers_answer);
        (is_symptom && all_answer).then(|| back.gap())
    }

    /// Whether a node has only just come back, so that its ports and tables may be incomplete.
    pub fn awaits(&self, node: &NodeName) -> bool {
        self.within(SETTLE_LIMIT)
            .chain(&self.setting_up)
            .any(|back| back.node == *node)
    }

    fn within(&self, limit: SignedDuration) -> impl Iterator<Item = &Return> {
        self.returns
            .iter()
            .filter(move |back| back.at.is_none_or(|at| self.now.duration_since(at) < limit))
    }
}

impl Return {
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

fn is_never_restarted(subject: &Subject, ctx: &CheckContext<'_>) -> bool {
    let Subject::Service(name) = subject else {
        return false;
    };
    ctx.service_meant(name)
        .is_some_and(|service| service.restart == RestartCondition::None)
}

/// False for an engine that has just started and logs only errors, as the snap does.
fn shows_present_start(log: &swarm_facts::log::Log, host: &Host) -> bool {
    let started = host
        .engine
        .peek()
        .and_then(|engine| engine.running()?.started);
    let Some(started) = started.filter(|at| host.taken.duration_since(*at) < REJOIN_LIMIT) else {
        return true;
    };
    log.lines.iter().any(|line| {
        line.level == Level::Info && line.program == Program::Engine && line.at >= Some(started)
    })
}

/// Without the log, a restart shows in a young process whose gossip lacks a node that answers.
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
    let answering = by_peer(host.probes.peek()?)
        .into_iter()
        .filter(|reach| answers(reach, host))
        .count();

    // The peers of a network include this node.
    let lacks_peer = answering > 0 && ingress.peers.iter().flatten().count() <= answering;
    (lacks_peer && host.taken.duration_since(started) < REJOIN_LIMIT).then(|| Return {
        node: host.name.clone(),
        at: None,
        source: engine.source.clone(),
    })
}

/// The last return of this node itself, and of each of its peers.
fn seen_from(host: &Host, ctx: &CheckContext<'_>) -> Vec<Return> {
    // A manager opens its API only once it has a session.
    let runs = host.ping.peek().is_some()
        || host
            .engine
            .peek()
            .is_some_and(|engine| engine.running().is_some());
    if !runs {
        return Vec::new();
    }
    let log = match &host.log {
        Fact::Seen(log) if shows_present_start(log, host) => log,
        _ => return Vec::from_iter(unlogged_return(host)),
    };
    if host
        .info
        .peek()
        .is_some_and(|info| !matches!(info.swarm.state, LocalState::Active | LocalState::Pending))
    {
        return Vec::new();
    }
    let back = |node: NodeName, at| Return {
        node,
        at,
        source: log.source.clone(),
    };
    let may_rejoin = |since: Timestamp| ctx.snapshot.taken.duration_since(since) < REJOIN_LIMIT;
    let gossip = gossip_since_start(log);
    let mut peers = by_peer(host.probes.peek().map_or(&[], Vec::as_slice));
    peers.retain(|reach| answers(reach, host));

    let mut returns = Vec::new();
    if let Some(start) = engine_starts(log).pop().filter(|start| start.as_member) {
        let joins: Vec<Option<Timestamp>> = peers
            .iter()
            .map(|reach| gossip.get(&reach.peer.addr)?.joined)
            .collect();
        let rejoined = joins
            .iter()
            .flatten()
            .filter(|at| at.duration_since(start.started) < REJOIN_LIMIT)
            .max();
        let is_waiting = joins.contains(&None) && may_rejoin(start.started);
        returns.push(back(
            host.name.clone(),
            (!is_waiting).then(|| *rejoined.unwrap_or(&start.started)),
        ));
    }
    for reach in &peers {
        let Some(history) = gossip.get(&reach.peer.addr) else {
            continue;
        };
        let was_away = if reach.gossip() == Some(&Outcome::Open) {
            // A hung engine also drops out of gossip with its ports open, but it refuses no connection and gets no new session.
            history
                .left
                .and_then(|left| history.last_failed_dial.max(new_session(reach, left, ctx)))
        } else {
            // After a quick reboot, a manager may be back before gossip has given it up.
            history.gone_since()
        };
        if was_away.is_some_and(may_rejoin) {
            returns.push(back(ctx.name_of_peer(reach.peer), None));
        } else if history.had_other_name && history.left.is_none() {
            returns.push(back(ctx.name_of_peer(reach.peer), history.joined));
        }
    }
    returns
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

/// An engine that has finished its start only now. The kernel may have been read before that, and the API after it.
fn setting_up(host: &Host) -> Option<Return> {
    let (Fact::Seen(log), Some(_)) = (&host.log, host.ping.peek()) else {
        return None;
    };
    let engine = host.engine.peek()?;
    let started = engine
        .running()
        .map_or(engine.booted, |dockerd| dockerd.started)?;
    let ready = log
        .lines
        .iter()
        .rfind(|line| line.is_engine_ready())
        .and_then(|line| line.at);
    let is_fresh = match ready.filter(|ready| *ready >= started) {
        Some(ready) => host.taken.duration_since(ready) < SET_UP_LIMIT,
        None => host.taken.duration_since(started) < REJOIN_LIMIT,
    };
    is_fresh.then(|| Return {
        node: host.name.clone(),
        at: Some(host.taken),
        source: log.source.clone(),
    })
}

/// A node that a new leader has not heard from yet. Its tasks are listed as they were before.
fn awaited_node(ctx: &CheckContext<'_>) -> Option<Gap> {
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
fn election(host: &Host, ctx: &CheckContext<'_>) -> Option<Gap> {
    let (Fact::Seen(log), Fact::Unseen(_)) = (&host.log, &ctx.snapshot.nodes) else {
        return None;
    };
    let mut others = by_peer(host.probes.peek()?);
    others.retain(|reach| reach.peer.manager_port.is_some());
    let gossip = gossip_since_start(log);
    let is_recent = |at| ctx.snapshot.taken.duration_since(at) < ELECTION_LIMIT;
    // The log may have been read in the second before gossip noticed. The end of the session shows first.
    let failures = log.within(ctx.snapshot.taken, ELECTION_LIMIT.as_secs());
    let mut failures = failures.filter(|line| line.message == "agent: session failed");
    let session_just_ended = failures
        .next()
        .is_some_and(|first| first.age(ctx.snapshot.taken) < REPORT_LIMIT.as_secs());
    let has_just_gone = |reach: &&Reach<'_>| match gossip
        .get(&reach.peer.addr)
        .and_then(GossipHistory::gone_since)
    {
        Some(at) => is_recent(at),
        None => session_just_ended && !reach.engine_answers(),
    };
    // The kernel accepts connections for a hung engine too, so only a handshake counts.
    let can_vote = |reach: &&Reach<'_>| {
        answers(reach, host) && reach.has_shaken_hands() && !has_just_gone(reach)
    };
    let answering = 1 + others.iter().filter(can_vote).count();
    if answering * 2 <= 1 + others.len() + old_entries(host).len()
        || host.certificate.peek()?.as_ref()?.unit != "swarm-manager"
    {
        return None;
    }
    let manager = ctx.name_of_peer(others.iter().find(has_just_gone)?.peer);
    Some(log.starting(format!(
        "manager {manager} has just gone, and the others are electing a leader"
    )))
}

fn all_peers_answer(host: &Host) -> bool {
    by_peer(host.probes.items())
        .iter()
        .all(|reach| answers(reach, host))
}

/// Whether the engine of a peer answers for this swarm. A manager opens its own port first, and that of gossip once it has a session.
fn answers(reach: &Reach<'_>, host: &Host) -> bool {
    if reach.is_in_other_swarm(host.swarm_id()) {
        return false;
    }

    matches!(
        (reach.manager(), reach.gossip()),
        (None, Some(Outcome::Open))
            | (
                Some(Outcome::Open),
                Some(Outcome::Open | Outcome::Refused { .. })
            )
    )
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
