//! Moves all updates of one service into one job. Each job is planned before any is applied, so a second one would expect a
//! specification that the first has replaced.

use super::Job;
use crate::error::{FixError, Result};
use swarm_model::Change;

/// The later job gets the updates, because the work between them may prepare its tasks.
///
/// # Errors
/// If a manual step lies between two updates, and so may need the state after the first.
pub(super) fn join_service_updates(jobs: &mut Vec<Job>) -> Result<()> {
    for first in (0..jobs.len()).rev() {
        let repairs = &jobs[first].work.changes;
        let services = repairs.iter().filter_map(updated_service);
        for service in services.map(str::to_owned).collect::<Vec<_>>() {
            move_updates(&service, &mut jobs[first..])?;
        }

        let work = &jobs[first].work;
        let has_work = !work.changes.is_empty() || work.rejoin.is_some();
        if !has_work && work.stack_edits.is_empty() && first + 1 < jobs.len() {
            let emptied = jobs.remove(first);
            jobs[first].steps_before.splice(0..0, emptied.steps_before);
        }
    }
    Ok(())
}

/// Moves the updates of a service from the first job to the next one that has any.
fn move_updates(service: &str, jobs: &mut [Job]) -> Result<()> {
    let is_update = |repair: &Change| updated_service(repair) == Some(service);
    let [first, later @ ..] = jobs else {
        return Ok(());
    };
    let Some(next) = later
        .iter()
        .position(|job| job.work.changes.iter().any(is_update))
    else {
        return Ok(());
    };

    if later[..=next]
        .iter()
        .any(|job| !job.steps_before.is_empty())
    {
        return Err(FixError::Refused(format!(
            "the remedy updates {service} before and after a manual step, so its commands have to be run by hand"
        )));
    }
    let updates = first
        .work
        .changes
        .extract_if(.., |repair| is_update(repair));
    later[next].work.changes.splice(0..0, updates);
    Ok(())
}

fn updated_service(repair: &Change) -> Option<&str> {
    match repair {
        Change::UpdateService { service, .. } | Change::RollBack { service } => Some(service),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::node_changes::NodeChanges;
    use swarm_examine::fleet::Reach;
    use swarm_model::{Effect, ServiceChange, Step, Target};

    fn job(repair: Change) -> Job {
        let work = NodeChanges {
            changes: vec![repair],
            ..NodeChanges::default()
        };
        Job::new(("node1".into(), Reach::Here), work)
    }

    fn update(change: ServiceChange) -> Change {
        Change::UpdateService {
            service: "db".into(),
            changes: vec![change],
        }
    }

    #[test]
    fn the_updates_around_the_work_on_another_node_come_after_it() {
        let folder = Change::CreateFolder {
            path: "/srv/db".into(),
        };
        let [first, second] = [ServiceChange::StopFirst, ServiceChange::Force].map(update);
        let mut jobs = Vec::from([&first, &folder, &second].map(|repair| job(repair.clone())));

        join_service_updates(&mut jobs).unwrap();
        let repairs = Vec::from_iter(jobs.into_iter().map(|job| job.work.changes));
        assert_eq!(repairs, [vec![folder], vec![first, second]]);
    }

    #[test]
    fn the_updates_around_a_manual_step_are_not_joined() {
        let mut jobs = Vec::from([0, 1].map(|count| job(update(ServiceChange::Replicas(count)))));
        let copy = Step::manual(Target::AnyManager, Effect::Configures, "copy", None);
        jobs[1].steps_before.push(copy);

        assert!(matches!(
            join_service_updates(&mut jobs),
            Err(FixError::Refused(_))
        ));
    }
}
