//! Translates the step of a printed remedy into its impacts.

use crate::forecast::{Impact, RuleEdit, ServiceUpdate, Site};
use serde_json::Value;
use swarm_catalogue::swarm_change::SwarmChange;
use swarm_facts::engine::EngineAction;
use swarm_facts::{NodeId, only};
use swarm_model::{CheckContext, Command, Effect, Instruction, Repair, ServiceChange, Step};

/// `earlier` are the impacts of the steps before this one.
pub(super) fn impacts_of_step(
    step: &Step,
    site: &Site<'_>,
    earlier: &[&Impact],
    ctx: &CheckContext<'_>,
) -> Vec<Impact> {
    match step {
        // The forecast predicts no loss for these steps.
        Step::SetSysctl { .. }
        | Step::LoadModule { .. }
        | Step::ReloadEngine { .. }
        | Step::StartEngine { .. }
        | Step::StartUnit { .. }
        | Step::EnableUnit { .. }
        | Step::CreateIngress { .. }
        | Step::CreateGatewayBridge { .. }
        | Step::RepairJson { .. }
        | Step::Init { .. } => Vec::new(),
        Step::EditJson { pointer, to, .. } => {
            Vec::from_iter(edit_daemon_json(pointer, to.as_deref(), site, earlier))
        }
        Step::ChangeFirewall { changes, .. } => changes
            .iter()
            .filter_map(RuleEdit::new)
            .map(Impact::EditFirewall)
            .collect(),
        Step::AddAddress { .. } => vec![Impact::ChangeAddress],
        Step::RestartEngine { .. } => vec![Impact::RestartEngine],
        Step::Unlock { .. } => vec![Impact::Unlock],
        Step::UpdateService {
            service, changes, ..
        } => vec![service_update(service, changes.clone())],
        // Each service with a published port is updated, which replaces its tasks.
        Step::RecreateIngress { published, .. } => published
            .iter()
            .map(|(service, _)| service_update(service, vec![ServiceChange::Force]))
            .collect(),
        Step::ActivateNode { id, .. } => vec![Impact::SetAvailability {
            node: id.as_str().into(),
            to: "active".into(),
        }],
        Step::RemoveNode { id, .. } => vec![
            Impact::Demote(id.as_str().into()),
            Impact::RemoveNode(id.as_str().into()),
        ],
        Step::DemoteManager { name, id, .. } => {
            Vec::from_iter(node_id(id.as_deref().unwrap_or(name.as_str()), ctx).map(Impact::Demote))
        }
        Step::Leave { .. } => vec![Impact::Leave],
        Step::Join { .. } => impacts_of_change(SwarmChange::Join, ctx),
        Step::ForceNewCluster { .. } => vec![Impact::ForceCluster(Vec::new())],
        Step::RenewCertificate { .. } => vec![Impact::RestartEngine, Impact::ReplaceState],
        Step::Manual(instruction) | Step::Alternative(instruction) => {
            impacts_of_instruction(instruction, ctx)
        }
    }
}

fn service_update(service: &str, changes: Vec<ServiceChange>) -> Impact {
    Impact::UpdateService(ServiceUpdate::with_changes(service, changes))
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

fn impacts_of_instruction(instruction: &Instruction, ctx: &CheckContext<'_>) -> Vec<Impact> {
    // Only commands can be pasted, so advice in words has no impact.
    if instruction.commands.is_empty() {
        return Vec::new();
    }
    // If the instruction carries its update as data, its commands need not be parsed.
    if let [Repair::Update { service, changes }] = instruction.repairs.as_slice() {
        return vec![service_update(service, changes.clone())];
    }

    let mut impacts = Vec::new();
    if instruction.effect == Effect::RestartsEngine || instruction.commands.iter().any(stops_engine)
    {
        impacts.push(Impact::RestartEngine);
    }
    for change in instruction
        .commands
        .iter()
        .flat_map(|command| SwarmChange::in_line(&command.line()))
    {
        // `NODE` is a placeholder that the user has yet to fill in, so the rest cannot be predicted.
        if matches!(&change, SwarmChange::UpdateNode { node, .. } if node == "NODE") {
            break;
        }
        impacts.extend(impacts_of_change(change, ctx));
    }
    impacts
}

fn stops_engine(command: &Command) -> bool {
    matches!(
        command,
        Command::Engine {
            action: EngineAction::Restart | EngineAction::Stop,
            ..
        }
    )
}

fn impacts_of_change(change: SwarmChange, ctx: &CheckContext<'_>) -> Vec<Impact> {
    let impact = match change {
        SwarmChange::UpdateService { service, options } => {
            let changes: Option<Vec<_>> = options.into_iter().map(service_changes).collect();
            changes.map(|changes| service_update(&service, changes.concat()))
        }
        SwarmChange::EndTasks { service } => {
            Some(service_update(&service, vec![ServiceChange::Force]))
        }
        SwarmChange::UpdateNode { node, options } => {
            return options
                .into_iter()
                .filter_map(|option| node_change(node_id(&node, ctx)?, option))
                .collect();
        }
        SwarmChange::Demote(node) => node_id(&node, ctx).map(Impact::Demote),
        SwarmChange::Promote(node) => node_id(&node, ctx).map(Impact::Promote),
        SwarmChange::RemoveNode(node) => node_id(&node, ctx).map(Impact::RemoveNode),
        SwarmChange::Leave => Some(Impact::Leave),
        SwarmChange::Join => Some(Impact::Join {
            availability: "active".into(),
        }),
        SwarmChange::Init { is_forced } => is_forced.then(|| Impact::ForceCluster(Vec::new())),
    };
    Vec::from_iter(impact)
}

/// What an option of `docker service update` changes. `None` if the user has yet to choose the node.
fn service_changes((option, value): (String, String)) -> Option<Vec<ServiceChange>> {
    let change = match option.as_str() {
        "--constraint-add" if value.ends_with("==NODE") => return None,
        "--constraint-add" => ServiceChange::Constraint(value),
        "--constraint-rm" => ServiceChange::ConstraintGone(value),
        "--replicas" => ServiceChange::Replicas(value.parse().ok()?),
        "--update-order" if value == "stop-first" => ServiceChange::StopFirst,
        "--hostname" => ServiceChange::Hostname(value),
        "--image" => ServiceChange::Image(value),
        // These options are assumed to replace no task.
        "--detach"
        | "-d"
        | "--label-add"
        | "--label-rm"
        | "--update-order"
        | "--replicas-max-per-node" => return Some(Vec::new()),
        // Any other option is assumed to replace the tasks, as `--force` does.
        _ => ServiceChange::Force,
    };
    Some(vec![change])
}

fn node_change(node: NodeId, (option, value): (String, String)) -> Option<Impact> {
    match option.as_str() {
        "--availability" => Some(Impact::SetAvailability { node, to: value }),
        "--label-rm" => Some(Impact::LabelNode {
            node,
            label: value,
            value: None,
        }),
        "--label-add" => {
            let (label, value) = value.split_once('=').unwrap_or((&value, ""));
            Some(Impact::LabelNode {
                node,
                label: label.into(),
                value: Some(value.into()),
            })
        }
        _ => None,
    }
}

fn node_id(name_or_id: &str, ctx: &CheckContext<'_>) -> Option<NodeId> {
    let nodes = ctx.snapshot.nodes.items().iter();
    let matching =
        nodes.filter(|node| node.id.as_str() == name_or_id || node.name.as_str() == name_or_id);
    Some(only(matching)?.id.clone())
}
