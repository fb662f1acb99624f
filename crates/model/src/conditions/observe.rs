//! Turns facts into observations. Checks only report what is broken, so a condition holds only if it is observed here.
//!
//! A [`Condition`] is something that has to hold, such as "dockerd answers". An [`Observation`] is its state for one subject, with
//! the evidence. A [`Gap`] is the reason why a fact could not be read.

pub mod entrance;
pub mod panel;
pub mod workload;

use super::{Basis, Condition, Observation, State};
use crate::links::tested::{self, Layer};
use crate::{Findings, Subject};
use std::collections::BTreeSet;
use swarm_facts::swarm::{LocalState, NodeState};
use swarm_facts::{Gap, GapReason, Host, NodeName, Snapshot, Timestamp};

/// How many gaps of one check become observations. Without root, a check has the same gap on every node.
const MAX_GAPS: usize = 16;

/// The state of a condition with its evidence, or the gap that hides it.
type Reading = Result<(State, String), Gap>;

/// The node from which something is observed, and the time.
#[derive(Clone, Debug)]
pub struct Observer {
    pub vantage: NodeName,
    pub at: Timestamp,
}

impl Observer {
    pub fn on(host: &Host) -> Self {
        Self {
            vantage: host.name.clone(),
            at: host.taken,
        }
    }

    /// The host that supplied the snapshot's lists of nodes, services and tasks.
    pub fn of_swarm(snapshot: &Snapshot) -> Self {
        match snapshot.hosts.first() {
            Some(host) => Self::on(host),
            None => Self {
                vantage: "".into(),
                at: snapshot.taken,
            },
        }
    }

    /// Makes an observation from a fact. A gap gives the state `Unknown`.
    pub fn observation(
        &self,
        condition: Condition,
        subject: Subject,
        reading: Reading,
    ) -> Observation {
        let (state, evidence) = reading.unwrap_or_else(|gap| (State::Unknown, gap.why.to_string()));
        let Self { vantage, at } = self.clone();
        Observation {
            condition,
            subject,
            object: None,
            state,
            basis: Basis::Fact,
            evidence,
            vantage,
            at,
        }
    }

    /// Makes an observation from a probe to another node. Returns `None` if the probe was not sent, or tests nothing that swarm needs.
    pub fn probes(&self, peer: &NodeName, test: &tested::Path) -> Option<Observation> {
        let condition = match test.layer {
            Layer::Manager => Condition::ManagerPort,
            Layer::GossipTcp | Layer::GossipUdp => Condition::GossipPort,
            Layer::Vxlan => Condition::Overlay,
            Layer::Mtu => Condition::PathMtu,
            Layer::Esp => Condition::Encryption,
            Layer::Loss => Condition::Quality,
            Layer::Icmp | Layer::Clock => return None,
        };
        let state = match test.state {
            tested::State::Proven => State::Holds,
            // A node or a task may have just left, so only a check can call a lost probe a fault.
            tested::State::Refuted => State::Unknown,
            tested::State::Unknown | tested::State::None => return None,
        };

        let link = Subject::Link {
            from: self.vantage.clone(),
            to: peer.clone(),
        };
        let evidence = format!("{link}: {}", test.why);
        Some(Observation {
            basis: Basis::Probe,
            ..self.observation(condition, link, Ok((state, evidence)))
        })
    }

    /// Records that a condition is unknown because its node was not examined.
    pub fn not_examined(&self, condition: Condition, node: &NodeName) -> Observation {
        self.observation(
            condition,
            Subject::Node(node.clone()),
            Ok((State::Unknown, format!("{node} was not examined"))),
        )
    }

    /// Records the conditions that a check leaves unknown. A fact that was not asked for, or does not apply, leaves none unknown.
    pub fn misses(&self, check: &Findings<'_>) -> Vec<Observation> {
        let gaps = check
            .unknown
            .iter()
            .filter(|(_, gap)| gap.why.is_inconclusive());

        let mut observations = Vec::new();
        for (subject, gap) in gaps.take(MAX_GAPS) {
            let basis = Basis::Gap {
                needs_root: matches!(gap.why, GapReason::Denied { .. }),
            };
            for condition in check.meta.links.broken() {
                let reading = Ok((State::Unknown, format!("{} is incomplete", check.meta.id)));
                observations.push(Observation {
                    basis,
                    ..self.observation(condition, subject.clone(), reading)
                });
            }
        }
        observations
    }
}

/// Observes the disk, address, engine and membership of a host.
pub fn host(host: &Host) -> Vec<Observation> {
    let mut readings = vec![(Condition::DiskSpace, read_free_space(host))];
    if let Some(evidence) = describe_advertised_address(host) {
        readings.push((Condition::Address, Ok((State::Holds, evidence))));
    }
    readings.push((Condition::Engine, read_engine(host)));
    readings.push((Condition::Membership, read_membership(host)));

    let observer = Observer::on(host);
    readings
        .into_iter()
        .map(|(condition, reading)| observer.observation(condition, host.into(), reading))
        .collect()
}

/// Observes which prerequisites of a swarm member the host meets. Those that it lacks are left out.
pub(crate) fn prerequisites(host: &Host) -> Vec<Observation> {
    let observer = Observer::on(host);
    let holds = |condition, evidence| {
        observer.observation(condition, host.into(), Ok((State::Holds, evidence)))
    };

    let mut observations = Vec::new();
    if host.info.peek().is_some_and(|info| !info.live_restore) {
        observations.push(holds(
            Condition::SwarmOptions,
            "live-restore is off".to_owned(),
        ));
    }
    if let Some(evidence) = describe_advertised_address(host) {
        observations.push(holds(Condition::Address, evidence));
    }

    let mut networks = host.networks.peek().into_iter().flatten();
    if let Some(ingress) = networks.find(|network| network.ingress && !network.endpoints.is_empty())
    {
        let evidence = format!("it has an endpoint on {}", ingress.name);
        observations.push(holds(Condition::Ingress, evidence));
    }
    observations
}

fn read_engine(host: &Host) -> Reading {
    // The ping has no content of interest. It only has to have succeeded.
    host.ping.get()?;
    Ok((State::Holds, "its API answers".to_owned()))
}

fn read_free_space(host: &Host) -> Reading {
    // Whether the space is too little is for a check to decide. Its finding then overrules this observation.
    let disk = host.disk.get()?;
    Ok((
        State::Holds,
        format!(
            "{} MiB are free in {}",
            disk.available_bytes >> 20,
            disk.path
        ),
    ))
}

fn describe_advertised_address(host: &Host) -> Option<String> {
    let addr = host.info.get().ok()?.swarm.node_addr?;
    let interface = host
        .interfaces
        .items()
        .iter()
        .find(|interface| interface.holds(addr))?;
    Some(format!("{} has {addr}", interface.name))
}

fn read_membership(host: &Host) -> Reading {
    let reported = &host.info.get()?.swarm.state;
    let state = if *reported == LocalState::Active {
        State::Holds
    } else {
        State::Broken
    };
    Ok((
        state,
        format!("its engine reports the state {}", reported.as_str()),
    ))
}

/// Observes whether the managers list each node as ready.
pub fn node_list(snapshot: &Snapshot) -> Vec<Observation> {
    let observer = Observer::of_swarm(snapshot);
    let nodes = snapshot.nodes.items();
    let ready: BTreeSet<&NodeName> = nodes
        .iter()
        .filter(|node| node.state == NodeState::Ready)
        .map(|node| &node.name)
        .collect();

    let mut observations = Vec::new();
    for node in nodes {
        let state = match node.state {
            NodeState::Ready => State::Holds,
            // Skip the old entry of a node that has joined again.
            _ if ready.contains(&node.name) => continue,
            _ => State::Broken,
        };
        let evidence = format!("the managers list it as {}", node.state.as_str());
        observations.push(observer.observation(
            Condition::Ready,
            node.into(),
            Ok((state, evidence)),
        ));
    }
    observations
}
