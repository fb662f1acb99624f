//! What a repair gives up to make a service work: TLS, a login, or its data.

use super::local_data::{LocalData, Safeguard, holds_data};
use crate::{CheckContext, Effect, Repair, ServiceChange, Step};
use swarm_facts::service::{Changed, Service};

/// Words in the names of variables and files that protect a service.
const PROTECTIONS: [&str; 9] = [
    "auth", "cert", "crt", "htpasswd", "https", "password", "pem", "ssl", "tls",
];

/// One sentence for each.
pub fn trade_offs(step: &Step, ctx: &CheckContext<'_>) -> Vec<String> {
    let mut sentences = Vec::new();
    for repair in step.repairs() {
        let Some(name) = repair.service() else {
            continue;
        };
        let Some(service) = ctx
            .services_called(name)
            .find(|service| service.name == name)
        else {
            continue;
        };
        match &repair {
            Repair::RollBack { .. } => sentences.extend(
                lost_protection(service)
                    .into_iter()
                    .chain(kept_migration(service)),
            ),
            Repair::Update { changes, .. } => sentences.extend(lost_data(service, changes, ctx)),
            _ => {}
        }
    }
    sentences
}

fn kept_migration(service: &Service) -> Option<String> {
    let may_have_data =
        service.mounts.iter().any(holds_data) || !service.named_servers().is_empty();
    (service.changed.contains(&Changed::Image) && may_have_data).then(|| {
        "If the new image has migrated any data, the rollback does not undo that.".to_owned()
    })
}

fn lost_protection(service: &Service) -> Option<String> {
    let mut names = service.changed.iter().filter_map(|changed| match changed {
        // The rollback brings back a variable that the update has removed.
        Changed::Variable(name) if service.env.contains_key(name) => Some(name),
        Changed::File(path) => Some(path),
        _ => None,
    });
    let protects = |name: &String| {
        name.to_ascii_lowercase()
            .split(['_', '.', '/', '-'])
            .any(|word| PROTECTIONS.contains(&word))
    };
    names
        .any(protects)
        .then(|| "If the update turned on TLS or a login, the rollback turns that off.".to_owned())
}

fn lost_data<'a>(
    service: &'a Service,
    changes: &[ServiceChange],
    ctx: &CheckContext<'a>,
) -> Option<String> {
    let mut constraints = service.placement.constraints.clone();
    for change in changes {
        match change {
            // The remedy has chosen the nodes.
            ServiceChange::Constraint(_) => return None,
            ServiceChange::ConstraintGone(old) => constraints.retain(|kept| kept != old),
            _ => {}
        }
    }
    if changes
        .iter()
        .all(|change| change.effect() < Effect::RestartsTasks)
    {
        return None;
    }
    let Some(data) = LocalData::find(service, ctx) else {
        let source = &service
            .mounts
            .iter()
            .find(|mount| holds_data(mount))?
            .source;
        return (constraints != service.placement.constraints).then(|| {
            format!(
                "Without the constraint, {} may start on a node where {source} is empty.",
                service.name
            )
        });
    };
    match data.safeguard(&constraints, ctx) {
        Safeguard::NotNeeded => None,
        Safeguard::Pin(pin) => Some(format!(
            "{data}, so it needs the constraint {pin} beforehand."
        )),
        Safeguard::Decision => Some(format!("{data}, and a new task may start elsewhere.")),
    }
}
