//! What the history of a service's tasks says about its versions. A version is the digest of a task template.

use crate::service::Task;
use crate::{SignedDuration, Timestamp};

/// A version that has run for longer was accepted, with its errors.
const MAX_TRY_TIME: SignedDuration = SignedDuration::from_hours(1);

/// When this version replaced another. A second deploy of the same file erases the engine's own record of that.
pub fn start_of_version(version: Option<u64>, tasks: &[&Task]) -> Option<Timestamp> {
    let others = tasks.iter().filter(|task| task.template != version);
    let replaced = others.filter_map(|task| task.created).max()?;
    let times = tasks.iter().filter_map(|task| task.created);
    times.filter(|created| *created > replaced).min()
}

/// Whether this version was tried, and the one before it has come back.
pub fn was_taken_back(version: Option<u64>, earlier: &[&Task]) -> bool {
    around_first_try(version, earlier).is_some_and(|(before, _, after)| {
        let has_come_back =
            |task: &&Task| after.iter().any(|later| later.template == task.template);
        before.iter().any(has_come_back)
    })
}

/// Whether this version was [taken back](was_taken_back), or a later one has soon replaced it.
pub fn is_retry(version: Option<u64>, earlier: &[&Task]) -> bool {
    let was_brief = around_first_try(version, earlier).is_some_and(|(before, tried, after)| {
        let mut times = after.iter().filter_map(|task| task.created);
        !before.is_empty() && times.any(|at| at.duration_since(tried) < MAX_TRY_TIME)
    });
    was_brief || was_taken_back(version, earlier)
}

/// When a version first ran, between the tasks of other versions before and after that.
fn around_first_try<'a>(
    version: Option<u64>,
    tasks: &[&'a Task],
) -> Option<(Vec<&'a Task>, Timestamp, Vec<&'a Task>)> {
    let own = tasks.iter().filter(|task| task.template == version);
    let tried = own.filter_map(|task| task.created).min()?;
    let others = tasks.iter().filter(|task| task.template != version);
    let (before, after) = others.partition(|task| task.created < Some(tried));
    Some((before, tried, after))
}
