//! Predicts what a drain, a reboot or an upgrade would break. If nothing would, lists the steps to carry it out.

use crate::Examination;
use crate::judge::{Diagnosis, NOT_EXAMINED, run_checks};
use crate::policy::Policy;
use swarm_checks::what_if::Change;
use swarm_facts::{NodeId, Snapshot};
use swarm_model::{Check, CheckContext, Severity};
use swarm_terminal::error::ExpectedError;
use swarm_terminal::spelling::hint;

/// Fails if the change names no node of the swarm, or no version.
pub fn predict(
    asked: &swarm_options::Change,
    examination: &Examination,
    policy: &Policy,
) -> Result<Diagnosis, ExpectedError> {
    let Examination {
        snapshot,
        diagnosis: current,
        manifest,
        ..
    } = examination;
    let change = parse_change(asked, snapshot)?;

    // The forecast reads facts of single hosts, which the merged snapshot no longer has.
    let hosts = examination
        .nodes()
        .iter()
        .flat_map(|node| node.hosts.clone())
        .collect();
    let snapshot = &Snapshot {
        hosts,
        ..snapshot.clone()
    };
    let predictions = change.predictions();
    let mut diagnosis = run_checks(
        predictions
            .iter()
            .map(|prediction| prediction as &dyn Check),
        snapshot,
        manifest,
        policy,
    );

    let changes = [
        ("drain", &asked.drain),
        ("reboot", &asked.reboot),
        ("upgrade to", &asked.upgrade),
    ];
    diagnosis.change = changes
        .into_iter()
        .find_map(|(verb, object)| Some(format!("{verb} {}", object.as_ref()?)));
    diagnosis.services = None;
    // A node that was not reached matters only if the prediction needs it.
    if diagnosis
        .open()
        .all(|verdict| verdict.check == NOT_EXAMINED)
    {
        diagnosis
            .verdicts
            .retain(|verdict| verdict.check != NOT_EXAMINED);
    }
    diagnosis.header = current.header.clone();

    let has_obstacle = diagnosis
        .all_findings()
        .any(|finding| finding.severity == Severity::Error);
    if !has_obstacle {
        diagnosis.next = change.steps(&CheckContext::new(snapshot));
    }
    Ok(diagnosis)
}

fn parse_change(
    asked: &swarm_options::Change,
    snapshot: &Snapshot,
) -> Result<Change, ExpectedError> {
    if let Some(node) = &asked.drain {
        return Ok(Change::Drain(resolve_node(node, snapshot)?));
    }
    if let Some(node) = &asked.reboot {
        return Ok(Change::Reboot(resolve_node(node, snapshot)?));
    }

    let version = asked.upgrade.as_deref().unwrap_or_default();
    Change::upgrade(version).ok_or_else(|| {
        ExpectedError::usage(format!(
            "{version:?} is not an engine version, such as 29.1.3"
        ))
    })
}

/// The node with this hostname or id. Without a node list, only an examined host is known, and any other name gives an empty id.
fn resolve_node(name: &str, snapshot: &Snapshot) -> Result<NodeId, ExpectedError> {
    let Ok(nodes) = snapshot.nodes.get() else {
        let own_id = snapshot.hosts.iter().find_map(|host| {
            let id = host.own_id()?;
            (host.name.as_str() == name || id.as_str() == name).then_some(id)
        });
        return Ok(own_id.unwrap_or_default());
    };
    let named: Vec<_> = nodes
        .iter()
        .filter(|node| node.name.as_str() == name || node.id.as_str() == name)
        .collect();
    match named.as_slice() {
        [node] => Ok(node.id.clone()),
        [] => {
            let hint = hint(name, nodes.iter().map(|node| node.name.as_str()));
            Err(ExpectedError::usage(format!(
                "the swarm has no node {name:?}{hint}"
            )))
        }
        several => {
            let ids: Vec<&str> = several.iter().map(|node| node.id.as_str()).collect();
            Err(ExpectedError::usage(format!(
                "several nodes are called {name:?}; name one by its ID: {}",
                ids.join(", ")
            )))
        }
    }
}
