//! What the facts show to work. Checks report what is broken, so a condition that is not observed here never holds.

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
    /// An examined host.
    pub fn on(host: &Host) -> Self {
        Self {
            vantage: host.name.clone(),
            at: host.taken,
        }
    }

    /// The host whose lists of nodes, services and tasks the snapshot has.
    pub fn of_swarm(snapshot: &Snapshot) -> Self {
        snapshot.hosts.first().map_or_else(
            || Self {
                vantage: "".into(),
                at: snapshot.taken,
            },
            Self::on,
        )
    }

    /// What a fact says about a condition.
    pub fn reads(&self, condition: Condition, subject: Subject, reading: Reading) -> Observation {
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

    /// What one test of the path to another node says, if it was made and swarm needs what it tests.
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
            ..self.reads(condition, link, Ok((state, evidence)))
        })
    }

    /// A condition of a node that was not examined.
    pub fn misses_node(&self, condition: Condition, node: &NodeName) -> Observation {
        self.reads(
            condition,
            Subject::Node(node.clone()),
            Ok((State::Unknown, format!("{node} was not examined"))),
        )
    }

    /// The conditions that a check leaves unknown.
    pub fn misses(&self, check: &Findings<'_>) -> Vec<Observation> {
        let mut unknown = Vec::new();
        for (subject, gap) in check
            .unknown
            .iter()
            .filter(|(_, gap)| gap.why.is_inconclusive())
            .take(MAX_GAPS)
        {
            let basis = Basis::Gap {
                needs_root: matches!(gap.why, GapReason::Denied { .. }),
            };
            for condition in check.meta.role.broken() {
                let reading = Ok((State::Unknown, format!("{} is incomplete", check.meta.id)));
                unknown.push(Observation {
                    basis,
                    ..self.reads(condition, subject.clone(), reading)
                });
            }
        }
        unknown
    }
}

/// What a host shows about itself.
pub fn host(host: &Host) -> Vec<Observation> {
    let mut readings = vec![(Condition::DiskSpace, free_space(host))];
    readings.extend(
        advertised_address(host).map(|held| (Condition::Address, Ok((State::Holds, held)))),
    );
    readings.push((
        Condition::Engine,
        host.ping
            .get()
            .map(|_| (State::Holds, "its API answers".to_owned())),
    ));
    readings.push((Condition::Membership, membership(host)));
    let observer = Observer::on(host);
    readings
        .into_iter()
        .map(|(condition, reading)| observer.reads(condition, host.into(), reading))
        .collect()
}

/// What a member needs in its configuration and from the managers, as far as it is seen to have it.
pub(crate) fn set_up(host: &Host) -> Vec<Observation> {
    let is_off = host.info.peek().is_some_and(|info| !info.live_restore);
    let mut networks = host.networks.peek().into_iter().flatten();
    let ingress = networks.find(|network| network.ingress && !network.endpoints.is_empty());
    let seen = [
        (
            Condition::SwarmOptions,
            is_off.then(|| "live-restore is off".to_owned()),
        ),
        (Condition::Address, advertised_address(host)),
        (
            Condition::Ingress,
            ingress.map(|network| format!("it has an endpoint on {}", network.name)),
        ),
    ];
    let holds = |(condition, evidence): (Condition, Option<String>)| {
        Some(Observer::on(host).reads(condition, host.into(), Ok((State::Holds, evidence?))))
    };
    seen.into_iter().filter_map(holds).collect()
}

fn free_space(host: &Host) -> Reading {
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

fn advertised_address(host: &Host) -> Option<String> {
    let addr = host.info.get().ok()?.swarm.node_addr?;
    let interface = host
        .interfaces
        .items()
        .iter()
        .find(|interface| interface.holds(addr))?;
    Some(format!("{} has {addr}", interface.name))
}

fn membership(host: &Host) -> Reading {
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

/// What the managers report about each node.
pub fn node_list(snapshot: &Snapshot) -> Vec<Observation> {
    let (observer, nodes) = (Observer::of_swarm(snapshot), snapshot.nodes.items());
    let ready: BTreeSet<&NodeName> = nodes
        .iter()
        .filter(|node| node.state == NodeState::Ready)
        .map(|node| &node.name)
        .collect();
    let mut observations = Vec::new();
    for node in nodes {
        let state = match node.state {
            NodeState::Ready => State::Holds,
            // A node that has joined again has an old entry, too.
            _ if ready.contains(&node.name) => continue,
            _ => State::Broken,
        };
        let evidence = format!("the managers list it as {}", node.state.as_str());
        observations.push(observer.reads(Condition::Ready, node.into(), Ok((state, evidence))));
    }
    observations
}
