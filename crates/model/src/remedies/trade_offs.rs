//! What a rollback gives up to make a service work, such as TLS or a login.

use crate::tasks::local_data::LocalData;
use crate::{Change, CheckContext, Step};
use swarm_facts::service::{Changed, Service};

/// Words in the names of variables and files that protect a service.
const PROTECTIONS: [&str; 9] = [
    "auth", "cert", "crt", "htpasswd", "https", "password", "pem", "ssl", "tls",
];

/// Returns a warning for each thing that the step gives up.
pub fn trade_offs(step: &Step, ctx: &CheckContext<'_>) -> Vec<String> {
    let mut sentences = Vec::new();
    for repair in step.repairs() {
        if let Change::RollBack { service } = &repair
            && let Some(service) = ctx.service_named(service)
        {
            sentences.extend(lost_protection(service));
            sentences.extend(kept_migration(service));
        }
    }
    sentences
}

fn kept_migration(service: &Service) -> Option<String> {
    // The data may be on the node, or in a server that the service's settings name.
    let may_have_data =
        LocalData::kept_by(service).is_some() || !service.named_servers().is_empty();
    (service.changed.contains(&Changed::Image) && may_have_data).then(|| {
        "If the new image has migrated any data, the rollback does not undo that.".to_owned()
    })
}

fn lost_protection(service: &Service) -> Option<String> {
    let reverts_protection = service.changed.iter().any(|changed| match changed {
        // A variable that the update removed comes back with the rollback, so only those that exist now can be lost.
        Changed::Variable(name) => service.env.contains_key(name) && names_protection(name),
        Changed::File(path) => names_protection(path),
        _ => false,
    });
    reverts_protection
        .then(|| "If the update turned on TLS or a login, the rollback turns that off.".to_owned())
}

fn names_protection(name: &str) -> bool {
    name.to_ascii_lowercase()
        .split(['_', '.', '/', '-'])
        .any(|word| PROTECTIONS.contains(&word))
}
