//! Error lines of dockerd that need no separate finding: those of healthy engines, and those that another check
//! judges.

use swarm_catalogue::{ErrorSource, Kind, KnownErrors};
use swarm_facts::log::Line;
use swarm_model::tasks::missing_image::is_missing_image;

/// What is known about an error line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Known {
    /// Healthy engines write it while services, tasks and networks change.
    Routine,
    /// The engine refused a request, and its client has the reason.
    Refusal,
    /// This check reads it: where the check is silent, the line has no consequence any more.
    JudgedBy(&'static str),
    /// Written a few times, it has no consequence; repeated over a minute, it has.
    RoutineUnlessRepeated,
}

/// What is known about a line of dockerd, whatever else is known about its node.
pub fn known_line(line: &Line, errors: KnownErrors) -> Option<Known> {
    let shown = || {
        errors
            .find(ErrorSource::Output, &line.text())
            .filter(|found| !found.row.ambiguous)
    };
    known(line, errors)
        .filter(|known| *known != Known::Refusal)
        .or_else(|| shown()?.row.check.as_deref().map(Known::JudgedBy))
}

/// What is known about an error line.
pub(super) fn known(line: &Line, errors: KnownErrors) -> Option<Known> {
    let lacks_image = || line.is_task_failure() && is_missing_image(line.error());
    let of_image = || lacks_image().then_some(Known::JudgedBy("service/image-unavailable"));
    by_row(line, errors).or_else(of_image)
}

fn by_row(line: &Line, errors: KnownErrors) -> Option<Known> {
    let row = errors
        .matching(ErrorSource::EngineLog, &line.text())
        .next()?;
    match row.kind {
        Some(Kind::Routine) => Some(Known::Routine),
        Some(Kind::RoutineUnlessRepeated) => Some(Known::RoutineUnlessRepeated),
        Some(Kind::Refusal) => Some(Known::Refusal),
        _ => row.check.as_deref().map(Known::JudgedBy),
    }
}
