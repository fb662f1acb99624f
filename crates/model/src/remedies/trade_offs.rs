//! What a rollback gives up to make a service work, such as TLS or a login.

use crate::tasks::local_data::LocalData;
use crate::{CheckContext, Repair, Step};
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
        if let Repair::RollBack { .. } = repair {
            sentences.extend(lost_protection(service));
            sentences.extend(kept_migration(service));
        }
    }
    sentences
}

fn kept_migration(service: &Service) -> Option<String> {
    let may_have_data =
        LocalData::kept_by(service).is_some() || !service.named_servers().is_empty();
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
