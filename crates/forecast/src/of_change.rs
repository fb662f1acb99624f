//! What a change does. A printed remedy and the plan of a fix are both forecast from this.

use crate::{Impact, ServiceUpdate};
use swarm_facts::NodeId;
use swarm_facts::engine::EngineAction;
use swarm_model::{Change, FirewallChange, ServiceChange};

/// The impacts that a change has wherever it is made. The new text of daemon.json is not among them, because it depends on the old one.
/// `node_id` looks up a node by its name or ID.
pub fn impacts_of(change: &Change, node_id: &dyn Fn(&str) -> Option<NodeId>) -> Vec<Impact> {
    let on_node =
        |node: &str, impact: &dyn Fn(NodeId) -> Impact| Vec::from_iter(node_id(node).map(impact));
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
        | Change::RepairJson { .. }
        | Change::EditJson {
            rejected: false, ..
        }
        | Change::StartContainer { .. }
        | Change::ConnectContainer { .. } => vec![Impact::Configure],
        Change::Engine { action, .. } => match action {
            EngineAction::Start => vec![Impact::StartEngine],
            EngineAction::Reload => vec![Impact::ReloadEngine],
            EngineAction::Restart | EngineAction::Stop => vec![Impact::RestartEngine],
            EngineAction::Status => Vec::new(),
        },
        Change::RemoveLiveRestoreFlag => vec![Impact::RemoveLiveRestoreFlag],
        Change::EditJson { rejected: true, .. } => vec![Impact::CorrectOption],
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
            let node = node_id(id).unwrap_or_else(|| id.as_str().into());
            vec![Impact::Demote(node.clone()), Impact::RemoveNode(node)]
        }

        Change::Unlock => vec![Impact::Unlock],
        Change::Leave { .. } => vec![Impact::Leave],
        Change::Join { .. } => vec![Impact::Join {
            availability: "active".into(),
        }],
        Change::ForceNewCluster { .. } => vec![Impact::ForceCluster(Vec::new())],
        Change::RenewCertificate { .. } => vec![Impact::RestartEngine, Impact::ReplaceState],
        Change::Init { .. } => vec![Impact::ReplaceState],
        Change::Several(_) | Change::Written { .. } => Vec::new(),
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
