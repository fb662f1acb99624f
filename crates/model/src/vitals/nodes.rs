//! Whether each node takes part in the swarm, and whether a leader answers.
//!
//! Each answer is a [`Vital`], a measured health with its evidence. A node is judged by the managers' node list and, if it was
//! examined, by its own engine.

use super::{Component, Health, Vital};
use crate::conditions::State;
use crate::conditions::observe::{self, Observer};
use crate::{CheckContext, Condition, Subject};
use std::collections::BTreeSet;
use swarm_catalogue::{ErrorClass, has_error};
use swarm_facts::swarm::{LocalState, Node, NodeState};
use swarm_facts::{Availability, Fact, Gap, GapReason, Host, SignedDuration, Source};

/// How long after a boot systemd may take to start dockerd.
const BOOT_TIME: SignedDuration = SignedDuration::from_mins(5);

pub(super) fn measure(ctx: &CheckContext<'_>) -> Vec<Vital> {
    let snapshot = ctx.snapshot;
    let mut vitals = Vec::from_iter(control_vital(ctx));

    let mut listed = BTreeSet::new();
    if let Ok(nodes) = snapshot.nodes.get() {
        let ready_names: BTreeSet<_> = nodes
            .iter()
            .filter(|node| node.state == NodeState::Ready)
            .map(|node| &node.name)
            .collect();
        // Skip the old entry of a node that has joined again.
        for node in nodes
            .iter()
            .filter(|node| node.state == NodeState::Ready || !ready_names.contains(&node.name))
        {
            listed.insert(&node.name);
            vitals.push(vital_from_node_list(node, &nodes.source, ctx));
        }
    }

    // A host gets a vital of its own if its engine shows a failure, or if the node list lacks it. Otherwise its hops are added to
    // the vital from the node list.
    for host in &snapshot.hosts {
        let Some(host_vital) = vital_from_host(host, ctx) else {
            continue;
        };
        if host_vital.has_failed_hop() || !listed.contains(&host.name) {
            vitals.push(host_vital);
        } else if let Some(entry) = vitals
            .iter_mut()
            .find(|vital| vital.component == host_vital.component)
        {
            entry.hops.extend(host_vital.hops());
        }
    }
    vitals
}

fn vital_from_node_list(node: &Node, source: &Source, ctx: &CheckContext<'_>) -> Vital {
    let vital = Vital::new(
        Component::Node(node.name.clone()),
        Observer::of_swarm(ctx.snapshot),
        source,
    );
    let evidence = format!("the managers list {} as {}", node.name, node.state.as_str());
    match node.state {
        NodeState::Ready => vital.with_health(Health::Holds, evidence),
        // Before its first session a node has no hostname, so its ID stands in.
        _ if node.name.as_str() == node.id.as_str() => {
            vital.with_health(Health::NotTried, "it has never connected")
        }
        NodeState::Down if node.availability == Availability::Drain => {
            vital.with_health(Health::NotTried, format!("{evidence}, and it was drained"))
        }
        NodeState::Down => vital.with_health(Health::Broken, evidence),
        _ => vital.with_health(Health::Starting, evidence),
    }
}

/// The vital of an examined host according to its own engine. Returns `None` if the host is in no swarm.
fn vital_from_host(host: &Host, ctx: &CheckContext<'_>) -> Option<Vital> {
    // A host without a node ID is in no swarm.
    host.own_id()?;
    let info = match host.ping.get().and_then(|_| host.info.get()) {
        Ok(info) => info,
        Err(gap) => return Some(vital_without_engine(host, &gap, ctx)),
    };

    let mut vital = new_host_vital(host, &info.source);
    let reported = format!("its engine reports the state {}", info.swarm.state.as_str());
    let health = match info.swarm.state {
        LocalState::Active => {
            vital.hops.extend(observe::prerequisites(host));
            return Some(vital.with_health(
                Health::NotTried,
                "its engine answers, and only a leader knows if it is Ready",
            ));
        }
        LocalState::Inactive => return None,
        LocalState::Locked => Health::Broken,
        _ => Health::NotTried,
    };
    vital.record_hop(
        Condition::Membership,
        host.into(),
        State::Broken,
        reported.clone(),
    );
    Some(vital.with_health(health, reported))
}

fn new_host_vital(host: &Host, source: &Source) -> Vital {
    Vital::new(
        Component::Node(host.name.clone()),
        Observer::on(host),
        source,
    )
}

fn vital_without_engine(host: &Host, gap: &Gap, ctx: &CheckContext<'_>) -> Vital {
    let mut vital = new_host_vital(host, &gap.source)
        .with_health(Health::NotTried, format!("its engine: {}", gap.why));

    let is_silent = matches!(
        gap.why,
        GapReason::Unreachable { .. } | GapReason::TimedOut { .. }
    );
    if is_silent {
        vital.record_hop(
            Condition::Engine,
            host.into(),
            State::Broken,
            gap.why.to_string(),
        );
        if is_stopped(host, ctx) {
            vital.health = Health::Broken;
        }
    }
    vital
}

/// Whether no dockerd runs, long after the boot.
fn is_stopped(host: &Host, ctx: &CheckContext<'_>) -> bool {
    host.engine.get().is_ok_and(|engine| {
        engine.running().is_none()
            && engine
                .booted
                .is_none_or(|booted| ctx.age_of(Some(booted)) > BOOT_TIME)
    })
}

/// A manager lists the nodes only if the leader answers, so the node list serves as the test.
fn control_vital(ctx: &CheckContext<'_>) -> Option<Vital> {
    let new_vital =
        |source| Vital::new(Component::Control, Observer::of_swarm(ctx.snapshot), source);
    let gap = match &ctx.snapshot.nodes {
        Fact::Unseen(gap) => gap,
        Fact::Seen(nodes) => {
            let leader = nodes.iter().find(|node| node.is_leader());
            let leader = leader.map_or("a leader".to_owned(), |node| {
                format!("the leader {}", node.name)
            });
            return Some(
                new_vital(&nodes.source).with_health(Health::Holds, format!("{leader} answers")),
            );
        }
    };

    // A host that is in no swarm has no leader to miss.
    ctx.snapshot.hosts.first()?.own_id()?;

    // A refusal or a timeout hints at a lost quorum, but only the engine's error about a missing leader proves it.
    let mut vital = new_vital(&gap.source).with_health(Health::NotTried, gap.why.to_string());
    if matches!(
        gap.why,
        GapReason::Refused { .. } | GapReason::TimedOut { .. }
    ) {
        vital.record_hop(
            Condition::Quorum,
            Subject::Cluster,
            State::Broken,
            gap.why.to_string(),
        );
    }
    if matches!(&gap.why, GapReason::Refused { what, .. } if has_error(ErrorClass::Leaderless, what))
    {
        vital.health = Health::Broken;
    }
    Some(vital)
}
