//! The changes that users made to the swarm: updates with their rollbacks, scaling, drained nodes.

use super::period::{Period, group_by_time};
use super::records::Records;
use super::{Episode, EpisodeRecord, Kind};
use std::collections::{BTreeMap, HashMap};
use swarm_facts::SignedDuration;
use swarm_facts::service::{Service, Task};

/// If only the tasks show an update, tasks that are at most this far apart belong to the same one.
const MAX_GAP_WITHIN_UPDATE: SignedDuration = SignedDuration::from_mins(2);
/// How far the times of one update may differ between the events and the tasks.
const TOLERANCE_SECS: i64 = 5;

pub(super) fn find(records: &Records<'_>) -> Vec<Episode> {
    let mut episodes = updates_from_events(records);
    episodes.extend(updates_without_events(&episodes, records));
    episodes.extend(scalings(records));
    episodes.extend(drains(records));
    episodes
}

/// Finds the updates that services and tasks show, apart from the `known` ones.
fn updates_without_events(known: &[Episode], records: &Records<'_>) -> Vec<Episode> {
    let mut by_service: HashMap<_, Vec<&Task>> = HashMap::new();
    for task in records.tasks {
        by_service.entry(&task.service).or_default().push(task);
    }

    let mut reconstructed = Vec::new();
    for service in records.services {
        let mut tasks = by_service.remove(&service.id).unwrap_or_default();
        // `template` is a digest of the spec from which a task was created.
        let was_updated =
            service.update.is_some() || tasks.iter().any(|task| task.template != tasks[0].template);
        if !was_updated {
            continue;
        }
        tasks.sort_by_key(|task| task.created);
        reconstructed.extend(reconstruct_updates(service, &tasks, records));
    }

    reconstructed.retain(|update| !known.iter().any(|episode| is_same_update(episode, update)));
    reconstructed
}

fn is_same_update(known: &Episode, update: &Episode) -> bool {
    known.subject == update.subject
        && known
            .period()
            .widened(TOLERANCE_SECS, TOLERANCE_SECS)
            .overlaps(update.period())
}

fn scalings(records: &Records<'_>) -> Vec<Episode> {
    let mut episodes = Vec::new();
    for (event, replicas) in records.changes("replicas") {
        let name = records.service_name(&event.id);
        let old = event
            .changes
            .get("replicas.old")
            .map(|old| format!(" from {old}"))
            .unwrap_or_default();
        let what = format!("{name} was scaled{old} to {replicas}");
        episodes.push(
            Episode::new(Kind::Scale, &name, Period::at(event.at), what).with(records.proof(event)),
        );
    }
    episodes
}

/// A drain lasts until the node's availability changes again.
fn drains(records: &Records<'_>) -> Vec<Episode> {
    let mut episodes = Vec::new();
    let availability: Vec<_> = records.changes("availability").collect();
    for (index, (event, _)) in availability
        .iter()
        .enumerate()
        .filter(|(_, (_, new))| *new == "drain")
    {
        let name = records.name(&event.id);
        let end = availability[index + 1..]
            .iter()
            .find(|(later, _)| later.id == event.id)
            .map(|(later, _)| later.at);
        let mut episode = Episode::new(
            Kind::Drain,
            &name,
            Period {
                start: event.at,
                end,
            },
            format!("{name} was drained"),
        );
        episode.cause = Some("its availability was set to drain".into());
        episodes.push(episode.with(records.proof(event)));
    }
    episodes
}

/// The episode of an update with this `UpdateStatus.State`. A paused update has failed, so it counts as a rollback.
fn update_episode(service: &str, state: &str, period: Period) -> Episode {
    let (kind, what) = match state {
        "paused" => (
            Kind::Rollback,
            format!("the update of {service} was paused"),
        ),
        "rollback_paused" => (
            Kind::Rollback,
            format!("the rollback of {service} was paused"),
        ),
        "rollback_started" | "rollback_completed" => {
            (Kind::Rollback, format!("{service} was rolled back"))
        }
        _ => (Kind::Update, format!("{service} was updated")),
    };
    Episode::new(kind, service, period, what)
}

fn is_in_progress(state: &str) -> bool {
    matches!(state, "updating" | "rollback_started")
}

/// Joins the events of each update, from `updating` to its final state, into one episode.
fn updates_from_events(records: &Records<'_>) -> Vec<Episode> {
    let mut episodes: Vec<Episode> = Vec::new();
    let mut in_progress: BTreeMap<&str, Episode> = BTreeMap::new();
    // An event has the state `nil` or `unknown` if the service has no status of an update.
    for (event, state) in records
        .changes("updatestate")
        .filter(|(_, state)| !matches!(*state, "nil" | "unknown"))
    {
        let mut so_far = in_progress.remove(event.id.as_str());
        // A new update ends the one before it.
        if state == "updating"
            && let Some(mut superseded) = so_far.take()
        {
            superseded.end = Some(event.at);
            episodes.push(superseded);
        }

        let start = so_far.as_ref().map_or(event.at, |episode| episode.start);
        let period = Period {
            start,
            end: (!is_in_progress(state)).then_some(event.at),
        };
        let evidence = so_far.map(|episode| episode.evidence).unwrap_or_default();
        let episode = Episode {
            evidence,
            ..update_episode(&records.service_name(&event.id), state, period)
        }
        .with(records.proof(event));
        if is_in_progress(state) {
            in_progress.insert(&event.id, episode);
        } else {
            episodes.push(episode);
        }
    }

    // An update that never ended gets no length if its service was removed. Without a list of services, that is not known.
    for (id, mut episode) in in_progress {
        let may_exist = records.services.is_empty()
            || records
                .services
                .iter()
                .any(|service| service.id.as_str() == id);
        if !may_exist {
            episode.end = Some(episode.start);
        }
        episodes.push(episode);
    }
    episodes
}

/// Reconstructs updates from the tasks whose spec changed, and from the status of the service's last update.
fn reconstruct_updates(service: &Service, tasks: &[&Task], records: &Records<'_>) -> Vec<Episode> {
    let last_update = service
        .update
        .as_ref()
        .and_then(|update| Some((update, records.correct_leader_time(update.started)?)));
    let mut steps = spec_changes(tasks, records);
    if let Some((_, started)) = last_update {
        steps.push((Period::at(started), &service.image));
    }

    let mut episodes = Vec::new();
    for (mut period, steps) in
        group_by_time(steps, MAX_GAP_WITHIN_UPDATE.as_secs(), |(period, _)| {
            *period
        })
    {
        // Docker keeps the status of the last update only. Earlier updates are taken as completed.
        let (state, text) = match last_update {
            Some((status, started)) if period.contains(started) => {
                (status.state.as_str(), status.message.clone())
            }
            _ => {
                let image = steps
                    .first()
                    .and_then(|(_, image)| image.split('@').next())
                    .unwrap_or_default();
                ("completed", format!("new tasks with the image {image}"))
            }
        };
        if is_in_progress(state) {
            period.end = None;
        }

        let proof = EpisodeRecord {
            at: period.start,
            source: format!("docker service ps {}", service.name),
            text,
        };
        episodes.push(update_episode(&service.name, state, period).with(proof));
    }
    episodes
}

/// The creation time and image of each task whose spec differs from that of its predecessor.
fn spec_changes<'t>(tasks: &[&'t Task], records: &Records<'_>) -> Vec<(Period, &'t str)> {
    let mut templates = BTreeMap::new();
    let mut changes = Vec::new();
    for task in tasks {
        let previous = templates.insert(super::tasks::slot_of(task), task.template);
        if previous.is_some_and(|template| template != task.template)
            && let Some(created) = records.correct_leader_time(task.created)
        {
            changes.push((Period::at(created), task.image.as_str()));
        }
    }
    changes
}
