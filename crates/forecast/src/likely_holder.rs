//! Guesses the node with a service's volume, once the crashes after an update have pushed the working task out of swarm's history.
//!
//! Each node on which a task has crashed has a volume of that name too, but a new one.

use super::data::pin_constraint;
use super::{Loss, LossKind, Pin, Prevention, SimulatedState, Site};
use swarm_facts::only;
use swarm_facts::service::Service;
use swarm_facts::swarm::Node;
use swarm_model::tasks::local_data::LocalData;

/// Turns the `doubt` where the data is into a pin that the user has to confirm, if the volumes point to one of the `candidates`.
pub(crate) fn pin_by_volumes(
    doubt: Loss,
    service: &Service,
    candidates: &[&Node],
    simulated: &SimulatedState<'_>,
) -> Loss {
    let Some((node, reason)) = find(service, candidates, simulated) else {
        return doubt;
    };
    match simulated.eligible_nodes(service)[..] {
        [next] if next.id == node.id => {
            let summary = format!(
                "no task shows which node has the data of {}. {reason}",
                service.name
            );
            Loss::new(LossKind::Guess, &node.name, summary)
        }
        ref eligible if eligible.iter().any(|other| other.id == node.id) => {
            doubt.prevented_by(Prevention::Pin(Pin {
                service: service.name.clone(),
                constraint: pin_constraint(node, simulated),
                reason: format!("{} probably keeps its data on {}", service.name, node.name),
            }))
        }
        _ => doubt,
    }
}

/// The node, and why it is the likely one.
fn find<'n>(
    service: &Service,
    candidates: &[&'n Node],
    simulated: &SimulatedState<'_>,
) -> Option<(&'n Node, String)> {
    let LocalData::Volume(name) = LocalData::kept_by(service)? else {
        return None;
    };
    let updated = service.update.as_ref()?.started?;
    // A pin would tie several replicas to one node, or run a job again.
    if service.replicas != Some(1) || service.job {
        return None;
    }

    let (mut with_old_copy, mut unseen) = (Vec::new(), Vec::new());
    for &node in candidates {
        let host = Site::of_node(node, simulated.ctx).host;
        let Some(volumes) = host.and_then(|host| host.volumes.peek()) else {
            unseen.push(node);
            continue;
        };
        let copy = volumes.iter().find(|volume| volume.name == name);
        if copy.is_some_and(|copy| copy.created.is_none_or(|created| created < updated)) {
            with_old_copy.push(node);
        }
    }

    let (node, how) = match (&with_old_copy[..], only(unseen.iter())) {
        ([node], _) if unseen.is_empty() => (
            *node,
            "is the only node whose volume is older than the update",
        ),
        ([node], _) => (
            *node,
            "has a volume that is older than the update, but so may a node that was not examined",
        ),
        ([], Some(node)) => (
            *node,
            "is the only node left, because no other has a volume that is older than the update",
        ),
        _ => return None,
    };
    Some((node, format!("{} {how}", node.name)))
}
