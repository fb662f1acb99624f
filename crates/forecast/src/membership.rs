//! Predicts what a node loses with its entry in the node list: its vote, its labels, and the constraints that name its ID.

use super::{Impact, Loss, LossKind, Prevention, SimulatedState, Site, Votes};
use swarm_facts::NodeId;
use swarm_facts::service::Service;
use swarm_facts::swarm::Node;
use swarm_model::placement::Constraint;
use swarm_model::service_change::update_command;
use swarm_model::tasks::local_data::rejoined_entry;
use swarm_model::{Change, ServiceChange, shell_quote};

pub(crate) fn lost_by_leaving(site: &Site<'_>, simulated: &SimulatedState<'_>) -> Vec<Loss> {
    let name = &site.name;
    // Without the node's entry from a manager, its labels and pins are unknown.
    let Some(node) = site.node else {
        let summary = format!(
            "{name} gets a new ID, and lacks any labels and pins until `run --fix` on a manager copies them from its old entry"
        );
        return vec![Loss::unknown(LossKind::Membership, name, summary)];
    };

    let is_demoted = simulated.has_impact(|impact| *impact == Impact::Demote(node.id.clone()));
    if node.manager.is_some() && !is_demoted {
        return vec![lost_vote(site, simulated)];
    }

    // A hand-over copies the labels to the node's new entry, and rewrites the constraints on its ID.
    if simulated.has_impact_on(site, &Impact::HandOver) {
        Vec::new()
    } else {
        lost_with_entry(&node.id, simulated)
    }
}

fn lost_vote(site: &Site<'_>, simulated: &SimulatedState<'_>) -> Loss {
    let name = &site.name;
    let managers = Votes::among(simulated.nodes.iter()).all;
    if managers == 1 {
        let summary = format!(
            "{name} is the only manager, so the swarm would end with all its services, secrets and configs"
        );
        return Loss::new(LossKind::Swarm, name, summary);
    }

    let summary = format!(
        "{name} is one of {managers} managers, and its vote would be missed: demote it on another manager first"
    );
    Loss::new(LossKind::Quorum, name, summary)
}

/// The labels and the constraints on its ID that go with a node's old entry. If the node has rejoined, they can be moved to
/// its new entry.
pub(crate) fn lost_with_entry(id: &NodeId, simulated: &SimulatedState<'_>) -> Vec<Loss> {
    let Ok(Some(old)) = simulated.ctx.node(id) else {
        return Vec::new();
    };
    let new_entry =
        rejoined_entry(old, simulated.ctx).and_then(|node| simulated.node_after(&node.id));

    let mut losses = Vec::new();
    for (label, value) in &old.labels {
        let is_copied = new_entry.is_some_and(|new_entry| new_entry.labels.contains_key(label));
        if !is_copied {
            losses.push(lost_label(label, value, old, new_entry));
        }
    }

    for service in simulated.ctx.known_services() {
        if let Some(constraint) = constraint_on_id(simulated.service_after(service), old) {
            losses.push(stale_constraint(&service.name, constraint, old, new_entry));
        }
    }
    losses
}

fn lost_label(label: &str, value: &str, old: &Node, new_entry: Option<&Node>) -> Loss {
    let summary = format!("{} would lose its label {label}={value}", old.name);
    let loss = Loss::new(LossKind::Membership, &old.name, summary);
    let Some(new_entry) = new_entry else {
        return loss;
    };

    let command = format!(
        "docker node update --label-add {} {}",
        shell_quote(&format!("{label}={value}")),
        shell_quote(new_entry.id.as_str())
    );
    let copy = Change::LabelNode {
        node: new_entry.id.to_string(),
        label: label.to_owned(),
        value: value.to_owned(),
    };
    loss.avoided_by([command])
        .prevented_by(Prevention::Change(copy))
}

fn stale_constraint(service: &str, constraint: &str, old: &Node, new_entry: Option<&Node>) -> Loss {
    let summary = format!(
        "the constraint {constraint} of {service} would no longer mean {}",
        old.name
    );
    let loss = Loss::new(LossKind::Membership, service, summary);
    let Some(new_entry) = new_entry else {
        return loss;
    };

    let changes = vec![
        ServiceChange::ConstraintGone(constraint.to_owned()),
        ServiceChange::Constraint(constraint.replace(old.id.as_str(), new_entry.id.as_str())),
    ];
    loss.avoided_by([update_command(changes.clone(), service).line()])
        .prevented_by(Prevention::Change(Change::UpdateService {
            service: service.to_owned(),
            changes,
        }))
}

/// Moving the manager gives each worker a new ID. Returns a note for each constraint that names an old one.
pub(crate) fn pins_to_rewrite(simulated: &SimulatedState<'_>) -> Vec<String> {
    let mut notes = Vec::new();
    for worker in simulated.nodes.iter().filter(|node| node.manager.is_none()) {
        for service in simulated.ctx.known_services() {
            if let Some(constraint) = constraint_on_id(simulated.service_after(service), worker) {
                notes.push(format!(
                    "{} gets a new ID, so {constraint} of {} has to be rewritten. The fix does that if it reaches the worker over ssh.",
                    worker.name, service.name
                ));
            }
        }
    }
    notes
}

fn constraint_on_id<'s>(service: &'s Service, node: &Node) -> Option<&'s String> {
    let names_node = |constraint: Constraint<'_>| {
        constraint.key.eq_ignore_ascii_case("node.id") && constraint.value == node.id.as_str()
    };
    service
        .placement
        .constraints
        .iter()
        .find(|text| Constraint::parse(text).is_some_and(names_node))
}
