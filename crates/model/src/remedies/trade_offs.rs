//! What a repair gives up to make a service work: TLS, a login, or the pin to its data.

use crate::{CheckContext, Repair, ServiceChange, Step};
use swarm_facts::service::{Changed, Service};

/// Words in the names of variables and files that protect a service.
const PROTECTIONS: [&str; 9] = ["auth", "cert", "crt", "htpasswd", "https", "password", "pem", "ssl", "tls"];

/// One sentence for each.
pub fn trade_offs(step: &Step, ctx: &CheckContext<'_>) -> Vec<String> {
    let of_repair = |repair: &Repair| {
        let name = repair.service()?;
        let service = ctx.services_called(name).find(|service| service.name == name)?;
        match repair {
            Repair::RollBack { .. } => lost_protection(service),
            Repair::Update { changes, .. } => lost_pin(service, changes),
            _ => None,
        }
    };
    step.repairs().iter().filter_map(of_repair).collect()
}

fn lost_protection(service: &Service) -> Option<String> {
    let mut names = service.changed.iter().filter_map(|changed| match changed {
        // The rollback brings back a variable that the update has removed.
        Changed::Variable(name) if service.env.contains_key(name) => Some(name),
        Changed::File(path) => Some(path),
        _ => None,
    });
    let protects = |name: &String| {
        name.to_ascii_lowercase().split(['_', '.', '/', '-']).any(|word| PROTECTIONS.contains(&word))
    };
    names
        .any(protects)
        .then(|| "If the update turned on TLS or a login, the rollback turns that off.".to_owned())
}

fn lost_pin(service: &Service, changes: &[ServiceChange]) -> Option<String> {
    let volume = &service.mounts.iter().find(|mount| mount.is_local_volume())?.source;
    matches!(changes, [ServiceChange::ConstraintGone(_)]).then(|| {
        format!(
            "Without the constraint, {} may start on a node where its volume {volume} is empty.",
            service.name
        )
    })
}
