//! Whether the last update of a service has changed what a failure points at.

use super::super::Failure;
use super::{Difference, Reach, Twin};
use swarm_catalogue::ErrorClass;
use swarm_catalogue::claim::Writer;
use swarm_facts::connection::quoted_words;
use swarm_facts::service::{Changed, Service};
use swarm_model::remedies::roll_back::{has_way_back, roll_back};
use swarm_model::tasks::last_update::{Predecessor, changed_files};
use swarm_model::{CheckContext, Target};

/// A shorter name of a variable or file may be in an error by chance.
const MIN_NAME_LENGTH: usize = 4;

/// Where an explainer has placed a fault.
pub(in crate::service) struct Place {
    pub(super) service: String,
    pub(super) settings: Vec<Setting>,
}

pub(in crate::service) enum Setting {
    /// Anything that the program gets to see.
    OfContainer,
    /// The variable of this name, or the mount, config or secret at this path.
    Named(String),
    /// A variable, a file or a line of a config that this error names.
    InError(String),
    AnyConfig,
    AnyMount,
    RouteLabels,
}

impl Setting {
    pub(super) fn was_edited(&self, service: &Service, ctx: &CheckContext<'_>) -> bool {
        let mut names = service.changed.iter().filter_map(|changed| match changed {
            Changed::Variable(name) | Changed::File(name) => Some(name),
            _ => None,
        });
        match self {
            Self::OfContainer => !service.changed.is_empty(),
            Self::Named(own) => names.any(|name| name == own),
            Self::InError(error) => {
                let files = changed_files(service, ctx);
                let mut lines = files.flat_map(|file| file.removed.iter().chain(&file.added));
                let last_quoted = quoted_words(error).into_iter().next();
                names.any(|name| name.len() >= MIN_NAME_LENGTH && error.contains(name))
                    || last_quoted.is_some_and(|word| lines.any(|line| line.contains(word)))
            }
            Self::AnyConfig => !service.replaced_configs.is_empty(),
            Self::AnyMount => names.any(|name| service.mounts.iter().any(|it| it.target == *name)),
            Self::RouteLabels => service
                .edits
                .iter()
                .any(|it| it.name.starts_with("traefik.")),
        }
    }
}

/// The edit that a known error stands for: the removal of what the program misses, or the user who is denied a path.
pub(super) fn find_edit_behind_error(
    failure: &Failure<'_>,
    ctx: &CheckContext<'_>,
) -> Option<Difference> {
    let (known, service) = failure.known.as_ref().zip(failure.workload.service)?;
    let claim = known.claim();
    let mut remedy = roll_back(service);
    let edit = match known.error.row.kind? {
        ErrorClass::MissingFile => describe_removal(claim.unconfirmed(), service)?,
        ErrorClass::MissingVariable if has_way_back(service, ctx) => {
            // The earlier value may have been wrong, and the history of the tasks is too short to show that.
            remedy.asked_way = Some(Box::new(step!(
                "service/type-variable",
                Target::AnyManager,
                service = service.name,
                variable = claim.unconfirmed()
            )));
            describe_removal(claim.unconfirmed(), service)?
        }
        ErrorClass::OwnMount
            if service.changed.contains(&Changed::User)
                && Predecessor::of(service, ctx).is_some() =>
        {
            "changed the user".to_owned()
        }
        _ => return None,
    };

    // While the program runs, only its own output claims that something is wrong.
    if known.writer == Writer::Running {
        remedy = remedy.on_claim();
    }
    Some(Difference {
        twin: Twin::Predecessor,
        reach: Reach::Confirmed,
        text: format!("its last update {edit}"),
        remedy: Some(remedy),
    })
}

fn describe_removal(missing: &str, service: &Service) -> Option<String> {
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
    Some(format!("removed {removed}"))
}

fn is_still_provided(path: &str, service: &Service) -> bool {
    service.configs.iter().any(|config| config.path == path)
        || service.mounts.iter().any(|mount| mount.target == path)
        || service
            .secrets
            .iter()
            .any(|(_, file)| path.ends_with(file.as_str()))
}
