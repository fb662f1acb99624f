//! Translates the step of a printed remedy into its impacts.

use crate::{Impact, ServiceUpdate, Site};
use serde_json::Value;
use swarm_catalogue::swarm_change::SwarmChange;
use swarm_facts::engine::EngineAction;
use swarm_facts::{NodeId, only};
use swarm_model::FirewallChange;
use swarm_model::{CheckContext, Command, Effect, Instruction, Repair, ServiceChange, Step};

/// `earlier` are the impacts of the steps before this one.
pub(crate) fn impacts_of_step(
    step: &Step,
    site: &Site<'_>,
    earlier: &[&Impact],
    ctx: &CheckContext<'_>,
) -> Vec<Impact> {
    match step {
        Step::SetSysctl { key, to, .. } => Impact::of_sysctl(key, to),
        Step::LoadModule { .. }
        | Step::StartUnit { .. }
        | Step::EnableUnit { .. }
        | Step::CreateGatewayBridge { .. } => vec![Impact::Configure],
        Step::CreateIngress { .. } => vec![Impact::CreateIngress],
        Step::StartEngine { .. } => vec![Impact::StartEngine],
        Step::RepairJson { .. } => Vec::from_iter(repair_daemon_json(site)),
        Step::ReloadEngine { .. } => vec![Impact::ReloadEngine],
        Step::RemoveLiveRestoreFlag { .. } => vec![Impact::RemoveLiveRestoreFlag],
        Step::Init { .. } => Vec::new(),
        Step::EditJson {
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
        Step::ChangeFirewall { changes, .. } => changes.iter().map(firewall_edit).collect(),
        Step::AddAddress {
            device,
            addr,
            prefix,
            ..
        } => vec![Impact::of_new_address(device, *addr, *prefix)],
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
            impacts_of_instruction(instruction, site, earlier, ctx)
        }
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

fn impacts_of_instruction(
    instruction: &Instruction,
    site: &Site<'_>,
    earlier: &[&Impact],
    ctx: &CheckContext<'_>,
) -> Vec<Impact> {
    // Only commands can be pasted, so advice in words has no impact.
    if instruction.commands.is_empty() {
        return Vec::new();
    }

    let mut impacts = match &instruction.original {
        Some(step) => impacts_of_step(step, site, earlier, ctx),
        None => instruction
            .repairs
            .iter()
            .filter_map(impact_on_host)
            .collect(),
    };
    let restarts_engine = instruction.effect == Effect::RestartsEngine
        || instruction.commands.iter().any(stops_engine);
    if restarts_engine && !impacts.contains(&Impact::RestartEngine) {
        impacts.push(Impact::RestartEngine);
    }
    for change in instruction.commands.iter().flat_map(changes_of) {
        // `NODE` is a placeholder that the user has yet to fill in, so the rest cannot be predicted.
        if matches!(&change, SwarmChange::UpdateNode { node, .. } if node == "NODE") {
            break;
        }
        impacts.extend(impacts_of_change(change, ctx));
    }
    impacts
}

/// What a repair does to its host. Its changes of the swarm are in its command.
fn impact_on_host(repair: &Repair) -> Option<Impact> {
    match repair {
        Repair::AcceptPort { chain, rule, .. } => Some(firewall_edit(&chain.insert(rule.clone()))),
        Repair::AllowPort { protocol, port } => {
            Some(firewall_edit(&FirewallChange::UfwRoutePort {
                port: format!("{port}/{protocol}"),
            }))
        }
        Repair::AddAddress {
            device,
            addr,
            prefix,
        } => Some(Impact::of_new_address(device, *addr, *prefix)),
        Repair::RestartEngine => Some(Impact::RestartEngine),
        Repair::CreateFolder { .. }
        | Repair::StartContainer { .. }
        | Repair::ConnectContainer { .. }
        | Repair::EditFile { .. }
        | Repair::SetProperties { .. } => Some(Impact::Configure),
        Repair::Update { .. }
        | Repair::RollBack { .. }
        | Repair::SetVariable { .. }
        | Repair::SetImage { .. }
        | Repair::LabelNode { .. }
        | Repair::ReplaceConfig { .. }
        | Repair::SetConfigProperties { .. } => None,
    }
}

fn changes_of(command: &Command) -> Vec<SwarmChange> {
    match command {
        Command::Changing { changes, .. } => changes.clone(),
        Command::Rollback { service } => vec![SwarmChange::RollBack(service.clone())],
        _ => Vec::new(),
    }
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
        SwarmChange::UpdateService { service, changes } => {
            return update_impacts(&service, changes);
        }
        SwarmChange::RollBack(service) => {
            Some(service_update(&service, vec![ServiceChange::Force]))
        }
        SwarmChange::RemoveService(service) => {
            Some(service_update(&service, vec![ServiceChange::Replicas(0)]))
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
