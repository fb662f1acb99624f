//! The impacts of a printed step, with the facts of its node filled in.

use crate::{Impact, Site, impacts_of};
use serde_json::Value;
use swarm_facts::{NodeId, only};
use swarm_model::{Change, CheckContext, Effect, Step};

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
        impacts.extend(match change {
            Change::RepairJson { .. } => repair_daemon_json(site),
            Change::EditJson { pointer, to, .. } => {
                edit_daemon_json(pointer, to.as_deref(), site, earlier)
            }
            _ => None,
        });
        impacts.extend(impacts_of(change, &|node| node_id(node, ctx)));
    }

    // Only the step can say that a written command restarts dockerd. Advice without a command has no impact.
    let restarts_engine = step.effect == Effect::RestartsEngine && step.change != Change::NONE;
    if restarts_engine && !impacts.contains(&Impact::RestartEngine) {
        impacts.insert(0, Impact::RestartEngine);
    }
    impacts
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

fn node_id(name_or_id: &str, ctx: &CheckContext<'_>) -> Option<NodeId> {
    let nodes = ctx.snapshot.nodes.items().iter();
    let matching =
        nodes.filter(|node| node.id.as_str() == name_or_id || node.name.as_str() == name_or_id);
    Some(only(matching)?.id.clone())
}
