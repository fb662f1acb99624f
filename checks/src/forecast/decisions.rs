//! Does the plan undo somebody's decision?

use super::{Fate, Forecast, Impact, Loss, LossKind, Outlook, Site};
use swarm_facts::Availability;
use swarm_facts::inventory::{NO_AUTO_FIX_LABEL, forbids_auto_fix};
use swarm_facts::swarm::Node;

pub(super) fn whose_decision_is_undone(
    outlook: &Outlook<'_>,
    fates: &[Fate<'_>],
    forecast: &mut Forecast,
) {
    for (before, after) in outlook
        .ctx
        .snapshot
        .nodes
        .items()
        .iter()
        .zip(outlook.nodes.iter())
    {
        if before.availability != Availability::Active && after.availability == Availability::Active
        {
            let summary = format!(
                "somebody has set {} to {}, and this would end that",
                before.name, before.availability
            );
            forecast.add(Loss::new(LossKind::Decision, &before.name, summary));
        }
    }

    for (site, impact) in outlook.plan {
        match impact {
            Impact::EditManagedFile { path } => {
                let summary = format!(
                    "{path} on {} says that a tool manages it, and that tool would undo the edit",
                    site.name
                );
                forecast.add(Loss::new(LossKind::Decision, &site.name, summary));
            }
            Impact::WakeContainer(name) => {
                let summary = format!(
                    "somebody has stopped the container {name}, and dockerd would start it because of its restart policy"
                );
                forecast.add(
                    Loss::new(LossKind::Decision, name, summary).avoided_by([format!(
                        "docker update --restart unless-stopped {}",
                        swarm_model::shell_quote(name)
                    )]),
                );
            }
            Impact::Repeat { receipt } => {
                let summary = format!(
                    "the same change has just failed on {} (receipt {receipt})",
                    site.name
                );
                forecast.add(Loss::new(LossKind::RepeatedFailure, &site.name, summary));
            }
            _ => {}
        }
    }

    for name in protected_nodes(outlook)
        .into_iter()
        .chain(protected_workloads(outlook, fates))
    {
        let summary =
            format!("{name} has the label {NO_AUTO_FIX_LABEL}, which forbids unattended fixes");
        forecast.add(Loss::new(LossKind::Forbidden, name, summary));
    }
}

/// The names of the labelled nodes whose host or entry the plan changes.
fn protected_nodes<'a>(outlook: &Outlook<'a>) -> Vec<&'a str> {
    let mut names = Vec::new();
    for (site, impact) in outlook.plan {
        match impact {
            // The manager that takes such a request does not change by it.
            Impact::UpdateService(_) | Impact::Repeat { .. } => {}
            Impact::SetAvailability { node, .. }
            | Impact::LabelNode { node, .. }
            | Impact::Demote(node)
            | Impact::Promote(node)
            | Impact::RemoveNode(node) => {
                let entry = outlook.ctx.node(node).ok().flatten();
                names.extend(
                    entry
                        .filter(|node| is_protected(node))
                        .map(|node| node.name.as_str()),
                );
            }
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

/// A worker cannot read the labels of its entry, but knows those of its engine.
fn has_protected_engine(site: &Site<'_>) -> bool {
    let Some(host) = site.host else { return false };
    let running = host
        .info
        .peek()
        .into_iter()
        .flat_map(|info| &info.labels)
        .map(String::as_str);
    let in_file = host
        .daemon_options()
        .ok()
        .flatten()
        .and_then(|options| options.get("labels")?.as_array());
    let written = in_file
        .into_iter()
        .flatten()
        .filter_map(|label| label.as_str());

    let pairs = running
        .chain(written)
        .filter_map(|label| label.split_once('='));
    forbids_auto_fix(
        &pairs
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .collect(),
    )
}

/// The names of the labelled services and containers that the plan updates or stops.
fn protected_workloads<'a>(outlook: &Outlook<'a>, fates: &[Fate<'a>]) -> Vec<&'a str> {
    let mut names = Vec::new();
    let updated = outlook
        .updates()
        .filter_map(|update| outlook.present_service(&update.service));
    for service in updated.chain(fates.iter().map(|fate| fate.service)) {
        if forbids_auto_fix(&service.labels) || forbids_auto_fix(&service.container_labels) {
            names.push(service.name.as_str());
        }
    }

    for inventory in outlook
        .emptied()
        .iter()
        .filter_map(|site| site.host?.inventory.peek())
    {
        names.extend(
            inventory
                .tasks
                .iter()
                .filter(|task| task.forbids_auto_fix)
                .map(|task| task.service.as_str()),
        );
        names.extend(
            inventory
                .plain
                .iter()
                .filter(|plain| plain.forbids_auto_fix)
                .map(|plain| plain.name.as_str()),
        );
    }
    names
}
