//! Error lines of dockerd that need no separate finding: those of healthy engines, and those that another check
//! judges.

use swarm_catalogue::{ErrorClass, ErrorSource, KnownErrors};
use swarm_facts::log::Line;
use swarm_model::tasks::missing_image::is_missing_image;

/// What is known about an error line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Known {
    /// Healthy engines log this while services, tasks and networks change.
    Routine,
    /// The engine refused a request, and its client has the reason.
    Refusal,
    /// The named check covers the line. If that check passes, the line no longer matters.
    JudgedBy(&'static str),
    /// Harmless if logged a few times, but not if repeated for a minute.
    RoutineUnlessRepeated,
}

/// Classifies a line of dockerd by its text alone.
pub fn known_line(line: &Line, errors: KnownErrors) -> Option<Known> {
    // A refusal contains the error that the client got, so it is looked up among the errors of clients below.
    if let Some(known) = classify_error(line, errors)
        && known != Known::Refusal
    {
        return Some(known);
    }

    let found = errors.find(ErrorSource::Output, &line.text())?;
    // Several causes produce an ambiguous message, so no single check covers it.
    if found.row.ambiguous {
        return None;
    }
    found.row.check.as_deref().map(Known::JudgedBy)
}

/// Unlike [`known_line`], this ignores the catalogue of errors that clients print.
pub(super) fn classify_error(line: &Line, errors: KnownErrors) -> Option<Known> {
    if let Some(known) = look_up_in_catalogue(line, errors) {
        return Some(known);
    }

    let lacks_image = line.is_task_failure() && is_missing_image(line.error());
    lacks_image.then_some(Known::JudgedBy("service/image-unavailable"))
}

fn look_up_in_catalogue(line: &Line, errors: KnownErrors) -> Option<Known> {
    let row = errors
        .matching(ErrorSource::EngineLog, &line.text())
        .next()?;
    match row.kind {
        Some(ErrorClass::Routine) => Some(Known::Routine),
        Some(ErrorClass::RoutineUnlessRepeated) => Some(Known::RoutineUnlessRepeated),
        Some(ErrorClass::Refusal) => Some(Known::Refusal),
        _ => row.check.as_deref().map(Known::JudgedBy),
    }
}
