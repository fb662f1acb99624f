//! The managers as one node sees them: which of them answer, and what is wrong with the others.

use crate::links::reachability::{ensure_tested, tcp_connect};
use crate::phrase::join_names;
use crate::{Change, CheckContext, Effect, Headline, Step, Target};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use swarm_catalogue::{ErrorClass, has_error};
use swarm_facts::engine::EngineAction;
use swarm_facts::link::{Outcome, Probe};
use swarm_facts::swarm::GOSSIP_PORT;
use swarm_facts::{Gap, Host, NodeId};

/// Whether an examined manager says that it has no leader, and none has listed the nodes.
pub fn lacks_leader(ctx: &CheckContext<'_>) -> bool {
    let mut infos = ctx
        .snapshot
        .hosts
        .iter()
        .filter_map(|host| host.info.peek());
    ctx.snapshot.nodes.peek().is_none()
        && ctx.working_manager.is_none()
        && infos.any(|info| has_error(ErrorClass::Leaderless, &info.swarm.error))
}

/// The managers that a node knows.
pub struct Managers {
    /// The managers other than this node.
    pub others: Vec<Manager>,
    /// The addresses that have a second ID in raft. A manager that was reinstalled leaves such an entry. It counts towards
    /// the number of managers, and never votes.
    pub old_entries: Vec<IpAddr>,
    /// 1 if this node is itself a manager, otherwise 0.
    own_votes: usize,
}

/// Another manager.
pub struct Manager {
    /// The hostname, or the address if that is unknown.
    pub label: String,
    pub addr: IpAddr,
    pub id: Option<NodeId>,
    pub standing: ManagerStatus,
}

/// What the probes of a manager showed.
#[derive(Clone, Copy, PartialEq)]
pub enum ManagerStatus {
    /// Its manager port accepts connections.
    Answers,
    /// Its ports accept connections, but gossip has lost it. The kernel also accepts them for a program that hangs.
    Hangs,
    /// Its manager port shows the certificate of another swarm, as after `docker swarm leave --force` and `init`.
    OtherSwarm,
    /// Only its manager port accepts no connection.
    PortShut,
    /// The host answers, and nothing listens on its swarm ports.
    EngineOff,
    /// Its host was examined, and is no longer a member.
    Left,
    /// Nothing answers.
    Silent,
}

impl ManagerStatus {
    /// The state as a clause.
    pub fn story(self) -> &'static str {
        match self {
            Self::Answers => "its manager port accepts connections",
            Self::Hangs => {
                "its ports accept connections and dockerd does not answer: dockerd is stopped or hangs"
            }
            Self::OtherSwarm => "its manager port answers for another swarm",
            Self::PortShut => "dockerd runs there and its manager port accepts no connection",
            Self::EngineOff => "the host answers and nothing listens on its swarm ports",
            Self::Left => "it has left the swarm",
            Self::Silent => "neither the host nor its swarm ports answer",
        }
    }

    /// The step that examines a manager in this state, and brings it back.
    pub fn advice(self, node: impl Into<Target>) -> Step {
        let (effect, text, commands): (_, _, Vec<Change>) = match self {
            Self::Answers => (
                Effect::Varies,
                "run swarm-doctor to see whether dockerd hangs or cannot reach the other managers on 2377/tcp",
                Vec::new(),
            ),
            Self::Hangs => (
                Effect::RestartsEngine,
                "run swarm-doctor. Resume dockerd if it is suspended, or restart it if it hangs",
                vec![
                    "kill -CONT $(pidof dockerd)".into(),
                    EngineAction::Restart.into(),
                ],
            ),
            Self::OtherSwarm => (
                Effect::Varies,
                "run swarm-doctor there, and check whether this host has left the swarm or has taken the address of the manager",
                Vec::new(),
            ),
            Self::PortShut => (
                Effect::Configures,
                "run swarm-doctor there; open 2377/tcp in its firewall",
                vec!["iptables -S INPUT".into()],
            ),
            Self::EngineOff => (
                Effect::StartsTasks,
                "run swarm-doctor there; start dockerd",
                vec![EngineAction::Start.into()],
            ),
            Self::Left => (
                Effect::Varies,
                "it has left the swarm, and can join again only once the swarm has a leader",
                Vec::new(),
            ),
            Self::Silent => (
                Effect::Varies,
                "check the host's power and network. Once it is up, run swarm-doctor on it",
                vec![EngineAction::Status.into()],
            ),
        };
        Step::manual(node, effect, text, ["sudo swarm-doctor run".to_owned()])
            .with_commands(commands)
    }
}

impl Managers {
    /// Assesses the other managers from their probes. `own_votes` is 1 if this node is a manager, and 0 otherwise.
    ///
    /// Fails if a manager port was not tested, because counting a manager as lost can lead to forcing a new cluster.
    pub fn seen_from(host: &Host, own_votes: usize) -> Result<Self, Gap> {
        let probes = host.probes.get()?;

        let mut others = Vec::new();
        for probe in probes.iter() {
            if let Some(port) = probe.peer.manager_port
                && probe.attempt == tcp_connect(port)
            {
                ensure_tested(probes, (probe.peer.addr, port).into(), &probe.outcome)?;
                others.push(Manager {
                    label: probe.peer.label(),
                    addr: probe.peer.addr,
                    id: probe.peer.node_id.clone(),
                    standing: assess_manager(probe, probes, host),
                });
            }
        }

        Ok(Self {
            others,
            old_entries: old_entries(host),
            own_votes,
        })
    }

    /// The number of all managers.
    pub fn known(&self) -> usize {
        self.own_votes + self.others.len() + self.old_entries.len()
    }

    /// The majority that raft needs.
    pub fn needed(&self) -> usize {
        self.known() / 2 + 1
    }

    /// The number of managers that answer, including this node if it is one.
    pub fn present(&self) -> usize {
        self.own_votes
            + self
                .others
                .iter()
                .filter(|other| other.standing == ManagerStatus::Answers)
                .count()
    }

    /// The managers that do not answer.
    pub fn silent(&self) -> impl Iterator<Item = &Manager> {
        self.others
            .iter()
            .filter(|other| other.standing != ManagerStatus::Answers)
    }

    /// The number of unreachable managers whose host is up and may still be a member.
    pub fn recoverable(&self) -> usize {
        self.silent()
            .filter(|other| !matches!(other.standing, ManagerStatus::Silent | ManagerStatus::Left))
            .count()
    }

    /// Describes the quorum, as in `1 of 3 managers answer and 2 are needed, with no answer from node2, node3`.
    pub fn count(&self) -> Headline {
        let silent: Vec<_> = self.silent().map(|other| other.label.as_str()).collect();
        let mut count = headline!(
            "{} of {} managers answer and {} are needed",
            self.present(),
            self.known(),
            self.needed()
        );
        if !silent.is_empty() {
            count.push(headline!(
                ", with no answer from {}",
                Headline::names(silent)
            ));
        }
        if !self.old_entries.is_empty() {
            count.push(headline!(
                "; raft still counts an earlier manager at {}",
                join_names(&self.old_entries)
            ));
        }
        count
    }

    /// Each of the other managers with its state.
    pub fn states(&self) -> String {
        if self.others.is_empty() {
            return "this node knows no other manager".to_owned();
        }

        let states: Vec<String> = self
            .others
            .iter()
            .map(|other| format!("{}: {}", other.label, other.standing.story()))
            .collect();
        states.join("; ")
    }
}

fn assess_manager(manager_probe: &Probe, probes: &[Probe], host: &Host) -> ManagerStatus {
    let peer = &manager_probe.peer;
    let peer_probes: Vec<_> = probes.iter().filter(|probe| probe.peer == *peer).collect();
    let is_gossip_open = peer_probes
        .iter()
        .find(|probe| probe.attempt == tcp_connect(GOSSIP_PORT))
        .is_some_and(|probe| probe.outcome == Outcome::Open);
    let host_answers = peer_probes.iter().any(|probe| probe.outcome.is_answered());

    match manager_probe.outcome {
        Outcome::Open if manager_probe.shows_other_swarm(host.swarm_id()) => {
            ManagerStatus::OtherSwarm
        }
        Outcome::Open if is_gossip_open && lost_from_gossip(host, peer.addr) => {
            ManagerStatus::Hangs
        }
        Outcome::Open => ManagerStatus::Answers,
        _ if is_gossip_open => ManagerStatus::PortShut,
        _ if host_answers => ManagerStatus::EngineOff,
        _ => ManagerStatus::Silent,
    }
}

/// The addresses that raft lists under more than one ID, once for each extra ID.
pub(crate) fn old_entries(host: &Host) -> Vec<IpAddr> {
    let listed = host
        .info
        .peek()
        .into_iter()
        .flat_map(|info| &info.swarm.managers);
    // An entry without an ID, or with the address 0.0.0.0, identifies no manager and so cannot be a repeat.
    let known = listed.filter(|manager| {
        !manager.node_id.as_str().is_empty() && !manager.addr.ip().is_unspecified()
    });
    let members = BTreeMap::from_iter(known.map(|manager| (&manager.node_id, manager.addr)));

    // `insert` fails for an address that an earlier ID has, so only the repeats remain.
    let mut earlier_addrs = BTreeSet::new();
    members
        .into_values()
        .filter(|addr| !earlier_addrs.insert(*addr))
        .map(|addr| addr.ip())
        .collect()
}

/// Whether the ingress network has gossip peers, but this address is not among them.
fn lost_from_gossip(host: &Host, addr: IpAddr) -> bool {
    let Ok(networks) = host.networks.get() else {
        return false;
    };
    let mut peers = networks
        .iter()
        .filter(|network| network.ingress)
        .filter_map(|network| network.peers.as_ref());
    peers.any(|peers| !peers.is_empty() && !peers.iter().any(|peer| peer.addr == addr))
}
