//! Predicts whether a plan undoes something that an operator has chosen, or touches something that a label protects.

use super::{Forecast, Impact, Loss, LossKind, Rescheduling, SimulatedState, Site};
use swarm_facts::Availability;
use swarm_facts::inventory::{NO_AUTO_FIX_LABEL, forbids_auto_fix};
use swarm_facts::swarm::Node;

pub(crate) fn add_losses(
    simulated: &SimulatedState<'_>,
    fates: &[Rescheduling<'_>],
    forecast: &mut Forecast,
) {
    let nodes_before = simulated.ctx.snapshot.nodes.items();
    for (before, after) in nodes_before.iter().zip(simulated.nodes.iter()) {
        let ends_drain_or_pause = before.availability != Availability::Active
            && after.availability == Availability::Active;
        if ends_drain_or_pause {
            let summary = format!(
                "somebody has set {} to {}, and this would end that",
                before.name, before.availability
            );
            forecast.add(Loss::new(LossKind::Decision, &before.name, summary));
        }
    }

    for (site, impact) in simulated.plan {
        forecast.add_all(decision_undone_by(impact, site));
    }

    for name in protected_nodes(simulated)
        .into_iter()
        .chain(protected_workloads(simulated, fates))
    {
        let summary =
            format!("{name} has the label {NO_AUTO_FIX_LABEL}, which forbids unattended fixes");
        forecast.add(Loss::new(LossKind::Forbidden, name, summary));
    }
}

fn decision_undone_by(impact: &Impact, site: &Site<'_>) -> Option<Loss> {
    match impact {
        Impact::EditManagedFile { path } => {
            let summary = format!(
                "{path} on {} says that a tool manages it, and that tool would undo the edit",
                site.name
            );
            Some(Loss::new(LossKind::Decision, &site.name, summary))
        }
        Impact::WakeContainer(name) => {
            let summary = format!(
                "somebody has stopped the container {name}, and dockerd would start it because of its restart policy"
            );
            let command = format!(
                "docker update --restart unless-stopped {}",
                swarm_model::shell_quote(name)
            );
            Some(Loss::new(LossKind::Decision, name, summary).avoided_by([command]))
        }
        Impact::OverrideSetting { name, path } => {
            let summary = format!(
                "somebody has set {name} otherwise in {path} on {}, and the fix overrides that",
                site.name
            );
            Some(Loss::new(LossKind::Decision, &site.name, summary))
        }
        Impact::Repeat { receipt } => {
            let summary = format!(
                "the same change has just failed on {} (receipt {receipt})",
                site.name
            );
            Some(Loss::new(LossKind::RepeatedFailure, &site.name, summary))
        }
        _ => None,
    }
}

/// The names of the nodes that the plan changes, although their label forbids unattended fixes.
fn protected_nodes<'a>(simulated: &SimulatedState<'a>) -> Vec<&'a str> {
    let mut names = Vec::new();
    for (site, impact) in simulated.plan {
        match impact {
            // These do not change the manager that carries them out.
            Impact::UpdateService(_) | Impact::Repeat { .. } => {}
            Impact::SetAvailability { node, .. }
            | Impact::LabelNode { node, .. }
            | Impact::Demote(node)
            | Impact::Promote(node)
            | Impact::RemoveNode(node) => {
                if let Ok(Some(node)) = simulated.ctx.node(node)
                    && is_protected(node)
                {
                    names.push(node.name.as_str());
                }
            }
            // Any other impact changes the machine on which it runs.
            _ if site.node.is_some_and(is_protected) || has_protected_engine(site) => {
                names.push(site.name.as_str())
            }
            _ => {}
        }
    }
    names
}

fn is_protected(node: &Node) -> bool {
    forbids_auto_fix(&node.labels) || forbids_auto_fix(&node.engine_labels)
}

/// A worker cannot read its node labels, which the managers keep, but it knows the labels of its engine.
fn has_protected_engine(site: &Site<'_>) -> bool {
    let Some(host) = site.host else { return false };

    let mut entries: Vec<&str> = Vec::new();
    if let Some(info) = host.info.peek() {
        entries.extend(info.labels.iter().map(String::as_str));
    }
    if let Ok(Some(options)) = host.daemon_options()
        && let Some(in_file) = options.get("labels").and_then(|labels| labels.as_array())
    {
        entries.extend(in_file.iter().filter_map(|label| label.as_str()));
    }

    let labels = entries
        .iter()
        .filter_map(|entry| entry.split_once('='))
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .collect();
    forbids_auto_fix(&labels)
}

/// The names of the labelled services and containers that the plan updates or stops.
fn protected_workloads<'a>(
    simulated: &SimulatedState<'a>,
    fates: &[Rescheduling<'a>],
) -> Vec<&'a str> {
    let mut names = Vec::new();
    let updated = simulated
        .updates()
        .filter_map(|update| simulated.present_service(&update.service));
    for service in updated.chain(fates.iter().map(|fate| fate.service)) {
        if forbids_auto_fix(&service.labels) || forbids_auto_fix(&service.container_labels) {
            names.push(service.name.as_str());
        }
    }

    for inventory in simulated
        .emptied_sites()
        .iter()
        .filter_map(|site| site.host?.inventory.peek())
    {
        let tasks = inventory.tasks.iter().filter(|task| task.forbids_auto_fix);
        names.extend(tasks.map(|task| task.service.as_str()));
        let containers = inventory
            .plain
            .iter()
            .filter(|plain| plain.forbids_auto_fix);
        names.extend(containers.map(|plain| plain.name.as_str()));
    }
    names
}
