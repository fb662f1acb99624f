//! Errors that name what the last update of their service changed.

use super::Reason;
use swarm_facts::service::{Changed, Service};
use swarm_model::CheckContext;
use swarm_model::remedies::roll_back::roll_back;
use swarm_model::tasks::last_update::Predecessor;

/// Blames the last update if it removed the file or variable that the program misses.
pub(super) fn explain_removal(missing: &str, service: &Service) -> Option<Reason> {
    // `./app.yml` becomes `/app.yml`, which can match the end of a full path. An empty text would match every path.
    let relative = missing.trim_start_matches('.');
    if relative.is_empty() {
        return None;
    }

    let removed = service.changed.iter().find(|changed| match changed {
        Changed::Variable(name) => name == missing && !service.env.contains_key(name),
        Changed::File(path) => {
            let held_missing_file =
                path.ends_with(relative) || missing.starts_with(&format!("{path}/"));
            held_missing_file && !is_still_provided(path, service)
        }
        _ => false,
    })?;
    Some(Reason {
        clause: format!("its last update removed {removed}"),
        remedy: roll_back(service),
    })
}

fn is_still_provided(path: &str, service: &Service) -> bool {
    service.configs.iter().any(|config| config.path == path)
        || service.mounts.iter().any(|mount| mount.target == path)
        || service
            .secrets
            .iter()
            .any(|(_, file)| path.ends_with(file.as_str()))
}

/// Blames the last update for a "permission denied" if it changed the user.
pub(super) fn explain_changed_user(service: &Service, ctx: &CheckContext<'_>) -> Option<Reason> {
    let is_user_changed_by_suspect_update =
        service.changed.contains(&Changed::User) && Predecessor::of(service, ctx).is_some();
    if !is_user_changed_by_suspect_update {
        return None;
    }
    Some(Reason {
        clause: "its last update changed the user".to_owned(),
        remedy: roll_back(service),
    })
}
