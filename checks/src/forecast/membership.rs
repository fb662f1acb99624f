//! What is tied to the entry of a node: its vote, its labels, and the constraints that name its ID.

use super::{Impact, Loss, LossKind, Outlook, Prevention, Site, Votes};
use swarm_facts::NodeId;
use swarm_facts::service::Service;
use swarm_facts::swarm::Node;
use swarm_model::placement::Constraint;
use swarm_model::service_change::update_command;
use swarm_model::tasks::local_data::successor;
use swarm_model::{Repair, ServiceChange, shell_quote};

pub(super) fn lost_by_leaving(site: &Site<'_>, outlook: &Outlook<'_>) -> Vec<Loss> {
    let name = &site.name;
    let Some(node) = site.node else {
        let summary = format!(
            "{name} gets a new ID, and lacks any labels and pins until `run --fix` on a manager copies them from its old entry"
        );
        return vec![Loss::unknown(LossKind::Membership, name, summary)];
    };

    let is_demoted = outlook.has(|impact| *impact == Impact::Demote(node.id.clone()));
    if node.manager.is_some() && !is_demoted {
        return vec![match Votes::among(outlook.nodes.iter()).all {
            1 => Loss::new(
                LossKind::Swarm,
                name,
                format!(
                    "{name} is the only manager, so the swarm would end with all its services, secrets and configs"
                ),
            ),
            all => Loss::new(
                LossKind::Quorum,
                name,
                format!(
                    "{name} is one of {all} managers, and its vote would be missed: demote it on another manager first"
                ),
            ),
        }];
    }

    if outlook.does(site, &Impact::HandOver) {
        Vec::new()
    } else {
        lost_with_entry(&node.id, outlook)
    }
}

pub(super) fn lost_with_entry(id: &NodeId, outlook: &Outlook<'_>) -> Vec<Loss> {
    let Ok(Some(old)) = outlook.ctx.node(id) else {
        return Vec::new();
    };
    let heir = successor(old, outlook.ctx).and_then(|node| outlook.node_after(&node.id));

    let mut losses = Vec::new();
    for (label, value) in &old.labels {
        let loss = Loss::new(
            LossKind::Membership,
            &old.name,
            format!("{} would lose its label {label}={value}", old.name),
        );
        match heir {
            Some(heir) if heir.labels.contains_key(label) => {}
            Some(heir) => {
                let command = format!(
                    "docker node update --label-add {} {}",
                    shell_quote(&format!("{label}={value}")),
                    shell_quote(heir.id.as_str())
                );
                let copy = Repair::LabelNode {
                    node: heir.id.to_string(),
                    label: label.clone(),
                    value: value.clone(),
                };
                losses.push(
                    loss.avoided_by([command])
                        .prevented_by(Prevention::Repair(copy)),
                );
            }
            None => losses.push(loss),
        }
    }

    for service in outlook.ctx.known_services() {
        if let Some(constraint) = constraint_on_id(outlook.after(service), old) {
            losses.push(stale_constraint(&service.name, constraint, old, heir));
        }
    }
    losses
}

fn stale_constraint(service: &str, constraint: &str, old: &Node, heir: Option<&Node>) -> Loss {
    let summary = format!(
        "the constraint {constraint} of {service} would no longer mean {}",
        old.name
    );
    let loss = Loss::new(LossKind::Membership, service, summary);
    let Some(heir) = heir else { return loss };

    let changes = vec![
        ServiceChange::ConstraintGone(constraint.to_owned()),
        ServiceChange::Constraint(constraint.replace(old.id.as_str(), heir.id.as_str())),
    ];
    let options: Vec<String> = changes.iter().map(ServiceChange::flag).collect();
    loss.avoided_by([update_command(options.join(" "), service)])
        .prevented_by(Prevention::Repair(Repair::Update {
            service: service.to_owned(),
            changes,
        }))
}

/// A sentence for each service whose constraint names a worker that a move gives a new ID.
pub(super) fn pins_to_rewrite(outlook: &Outlook<'_>) -> Vec<String> {
    let mut notes = Vec::new();
    for worker in outlook.nodes.iter().filter(|node| node.manager.is_none()) {
        for service in outlook.ctx.known_services() {
            if let Some(constraint) = constraint_on_id(outlook.after(service), worker) {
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
