//! Errors that name what the last update of their service changed.

use super::Reason;
use swarm_facts::service::{Changed, Service};
use swarm_model::CheckContext;
use swarm_model::remedies::roll_back::roll_back;
use swarm_model::tasks::last_update::SuspectUpdate;

/// The update that took away the file or the variable which the program misses.
pub(super) fn removed(missing: &str, service: &Service) -> Option<Reason> {
    let configs = service.configs.iter().map(|config| &config.path);
    let present = configs.chain(service.mounts.iter().map(|mount| &mount.target));
    let has_secret = |path: &str| {
        service
            .secrets
            .iter()
            .any(|(_, file)| path.ends_with(file.as_str()))
    };
    let relative = missing.trim_start_matches('.');
    let gone = service.changed.iter().find(|changed| match changed {
        Changed::Variable(name) => name == missing && !service.env.contains_key(name),
        Changed::File(path) => {
            (path.ends_with(relative) || missing.starts_with(&format!("{path}/")))
                && !present.clone().any(|it| it == path)
                && !has_secret(path)
        }
        _ => false,
    });
    let gone = gone?;
    if relative.is_empty() {
        return None;
    }
    Some(Reason {
        clause: format!("its last update removed {gone}"),
        remedy: roll_back(service),
    })
}

/// The update that gave the program a user which is denied something.
pub(super) fn other_user(service: &Service, ctx: &CheckContext<'_>) -> Option<Reason> {
    if !service.changed.contains(&Changed::User) {
        return None;
    }
    SuspectUpdate::of(service, ctx)?;
    Some(Reason {
        clause: "its last update changed the user".to_owned(),
        remedy: roll_back(service),
    })
}
