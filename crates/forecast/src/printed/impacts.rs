//! What a change does to the swarm.

use crate::{Impact, ServiceUpdate, Site};
use serde_json::Value;
use swarm_facts::engine::EngineAction;
use swarm_facts::{NodeId, only};
use swarm_model::{Change, CheckContext, Effect, FirewallChange, ServiceChange, Step};

/// `earlier` are the impacts of the steps before this one.
pub(crate) fn impacts_of_step(
    step: &Step,
    site: &Site<'_>,
    earlier: &[&Impact],
    ctx: &CheckContext<'_>,
) -> Vec<Impact> {
    let mut impacts = Vec::new();
    for change in step.change.parts().iter().flat_map(Change::meaning) {
        // `NODE` is a placeholder that the user has yet to fill in, so the rest cannot be predicted.
        if matches!(change, Change::LabelNode { node, .. } | Change::SetAvailability { id: node, .. } if node == "NODE")
        {
            break;
        }
        impacts.extend(impacts_of(change, site, earlier, ctx));
    }

    // Only the step can say that a written command restarts dockerd. Advice without a command has no impact.
    let restarts_engine = step.effect == Effect::RestartsEngine && step.change != Change::NONE;
    if restarts_engine && !impacts.contains(&Impact::RestartEngine) {
        impacts.insert(0, Impact::RestartEngine);
    }
    impacts
}

fn impacts_of(
    change: &Change,
    site: &Site<'_>,
    earlier: &[&Impact],
    ctx: &CheckContext<'_>,
) -> Vec<Impact> {
    let on_node = |node: &str, impact: &dyn Fn(NodeId) -> Impact| {
        Vec::from_iter(node_id(node, ctx).map(impact))
    };
    let label_node = |node: &str, label: &String, value: Option<&String>| {
        on_node(node, &|node| Impact::LabelNode {
            node,
            label: label.clone(),
            value: value.cloned(),
        })
    };
    match change {
        Change::SetSysctl { key, to } => Impact::of_sysctl(key, to),
        Change::LoadModule { .. }
        | Change::StartUnit { .. }
        | Change::EnableUnit { .. }
        | Change::CreateGatewayBridge { .. }
        | Change::CreateFolder { .. }
        | Change::EditFile { .. }
        | Change::StartContainer { .. }
        | Change::ConnectContainer { .. } => vec![Impact::Configure],
        Change::Engine { action, .. } => match action {
            EngineAction::Start => vec![Impact::StartEngine],
            EngineAction::Reload => vec![Impact::ReloadEngine],
            EngineAction::Restart | EngineAction::Stop => vec![Impact::RestartEngine],
            EngineAction::Status => Vec::new(),
        },
        Change::RepairJson { .. } => Vec::from_iter(repair_daemon_json(site)),
        Change::RemoveLiveRestoreFlag => vec![Impact::RemoveLiveRestoreFlag],
        Change::EditJson {
            pointer,
            to,
            rejected,
            ..
        } => {
            let edit = edit_daemon_json(pointer, to.as_deref(), site, earlier);
            edit.into_iter()
                .chain(rejected.then_some(Impact::CorrectOption))
                .collect()
        }
        Change::Firewall { .. } | Change::AllowPort { .. } | Change::AcceptPort { .. } => {
            let changes = change.firewall_changes();
            changes.iter().map(firewall_edit).collect()
        }
        Change::AddAddress {
            device,
            addr,
            prefix,
            ..
        } => vec![Impact::of_new_address(device, *addr, *prefix)],

        Change::UpdateService { service, .. }
        | Change::SetVariable { service, .. }
        | Change::SetImage { service }
        | Change::ReplaceConfig { service, .. } => {
            update_impacts(service, change.service_changes())
        }
        Change::RollBack { service } => vec![service_update(service, vec![ServiceChange::Force])],
        Change::RemoveService { service } => {
            vec![service_update(service, vec![ServiceChange::Replicas(0)])]
        }
        Change::CreateIngress { subnet: None, .. } => vec![Impact::CreateIngress],
        Change::CreateIngress { .. } | Change::RemoveNetwork { .. } => vec![Impact::Configure],
        // Each service with a published port is updated, which replaces its tasks.
        Change::RecreateIngress { published, .. } => published
            .iter()
            .map(|(service, _)| service_update(service, vec![ServiceChange::Force]))
            .collect(),

        Change::SetAvailability { id, to, .. } => on_node(id, &|node| Impact::SetAvailability {
            node,
            to: to.clone(),
        }),
        Change::LabelNode { node, label, value } => label_node(node, label, Some(value)),
        Change::UnlabelNode { node, label } => label_node(node, label, None),
        Change::Promote { node } => on_node(node, &Impact::Promote),
        Change::Demote { name, id } => on_node(id.as_ref().unwrap_or(name), &Impact::Demote),
        Change::RemoveNode { id, .. } => {
            let node = node_id(id, ctx).unwrap_or_else(|| id.as_str().into());
            vec![Impact::Demote(node.clone()), Impact::RemoveNode(node)]
        }

        Change::Unlock => vec![Impact::Unlock],
        Change::Leave { .. } => vec![Impact::Leave],
        Change::Join { .. } => vec![Impact::Join {
            availability: "active".into(),
        }],
        Change::ForceNewCluster { .. } => vec![Impact::ForceCluster(Vec::new())],
        Change::RenewCertificate { .. } => vec![Impact::RestartEngine, Impact::ReplaceState],
        Change::Init { .. } | Change::Several(_) | Change::Written { .. } => Vec::new(),
    }
}

fn firewall_edit(change: &FirewallChange) -> Impact {
    Impact::of_firewall_change(change).unwrap_or_else(|| unknown_effect_of(&change.command()))
}

fn unknown_effect_of(command: &str) -> Impact {
    Impact::Unknown(format!(
        "the doctor cannot work out the effect of `{command}`"
    ))
}

fn service_update(service: &str, changes: Vec<ServiceChange>) -> Impact {
    Impact::UpdateService(ServiceUpdate::with_changes(service, changes))
}

fn repair_daemon_json(site: &Site<'_>) -> Option<Impact> {
    let file = site.host?.daemon_json.peek()?.as_ref()?;
    let (repaired, _) = swarm_facts::repair_json(&file.text.0)?;
    Some(Impact::WriteDaemonJson(repaired))
}

/// Sets the value at a JSON pointer, or removes it if `new_value` is `None`, on top of the edits of earlier steps.
fn edit_daemon_json(
    pointer: &str,
    new_value: Option<&str>,
    site: &Site<'_>,
    earlier: &[&Impact],
) -> Option<Impact> {
    let present = site.host?.daemon_options().ok()?;
    let mut options = Value::Object(present.cloned().unwrap_or_default());
    for impact in earlier {
        if let Impact::WriteDaemonJson(text) = impact {
            options = serde_json::from_str(text).ok()?;
        }
    }

    let (parent, key) = pointer.rsplit_once('/')?;
    let parent = options.pointer_mut(parent)?.as_object_mut()?;
    match new_value {
        Some(value) => parent.insert(key.to_owned(), serde_json::from_str(value).ok()?),
        None => parent.remove(key),
    };
    Some(Impact::WriteDaemonJson(options.to_string()))
}

fn update_impacts(service: &str, changes: Vec<ServiceChange>) -> Vec<Impact> {
    let mut impacts = Vec::new();
    for change in &changes {
        match change {
            // The user has yet to choose the node.
            ServiceChange::Constraint(constraint) if constraint.ends_with("==NODE") => {
                return Vec::new();
            }
            ServiceChange::Unknown(option, _) => impacts.push(unknown_effect_of(option)),
            _ => {}
        }
    }
    impacts.push(service_update(service, changes));
    impacts
}

fn node_id(name_or_id: &str, ctx: &CheckContext<'_>) -> Option<NodeId> {
    let nodes = ctx.snapshot.nodes.items().iter();
    let matching =
        nodes.filter(|node| node.id.as_str() == name_or_id || node.name.as_str() == name_or_id);
    Some(only(matching)?.id.clone())
}
