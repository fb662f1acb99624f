//! What was asked of the swarm: updates with their rollbacks, scaling, drained nodes.

use super::period::{Period, grouped};
use super::records::Records;
use super::{Episode, Kind, Proof};
use std::collections::{BTreeMap, HashMap};
use swarm_facts::SignedDuration;
use swarm_facts::service::{Service, Task};

/// The longest time between two tasks of one update, where only the tasks tell of it.
const MAX_GAP_WITHIN_UPDATE: SignedDuration = SignedDuration::from_mins(2);

pub(super) fn of(records: &Records<'_>) -> Vec<Episode> {
    let mut episodes = updates(records);
    let mut by_service: HashMap<_, Vec<&Task>> = HashMap::new();
    records
        .tasks
        .iter()
        .for_each(|task| by_service.entry(&task.service).or_default().push(task));
    let mut remembered = Vec::new();
    for service in records.services {
        let mut tasks = by_service.remove(&service.id).unwrap_or_default();
        if service.update.is_none() && tasks.iter().all(|task| task.template == tasks[0].template) {
            continue;
        }
        tasks.sort_by_key(|task| task.created);
        let is_known = |new: &Episode| {
            episodes.iter().any(|episode| {
                episode.subject == new.subject
                    && episode.period().widened(5, 5).overlaps(new.period())
            })
        };
        remembered.extend(
            remembered_updates(service, &tasks, records)
                .into_iter()
                .filter(|it| !is_known(it)),
        );
    }
    episodes.extend(remembered);
    for (event, replicas) in records.changes("replicas") {
        let name = records.service(&event.id);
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
    let availability: Vec<_> = records.changes("availability").collect();
    for (at, (event, _)) in availability
        .iter()
        .enumerate()
        .filter(|(_, (_, new))| *new == "drain")
    {
        let name = records.name(&event.id);
        let end = availability[at + 1..]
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

/// An update that has reached this state.
fn update(service: &str, state: &str, period: Period) -> Episode {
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

fn lasts(state: &str) -> bool {
    matches!(state, "updating" | "rollback_started")
}

/// The updates in the events.
fn updates(records: &Records<'_>) -> Vec<Episode> {
    let mut episodes: Vec<Episode> = Vec::new();
    let mut open: BTreeMap<&str, Episode> = BTreeMap::new();
    for (event, state) in records
        .changes("updatestate")
        .filter(|(_, state)| !matches!(*state, "nil" | "unknown"))
    {
        let mut before = open.remove(event.id.as_str());
        // A new update ends the one before it.
        episodes.extend(before.take_if(|_| state == "updating").map(|it| Episode {
            end: Some(event.at),
            ..it
        }));
        let start = before.as_ref().map_or(event.at, |it| it.start);
        let period = Period {
            start,
            end: (!lasts(state)).then_some(event.at),
        };
        let evidence = before.map(|it| it.evidence).unwrap_or_default();
        let episode = Episode {
            evidence,
            ..update(&records.service(&event.id), state, period)
        }
        .with(records.proof(event));
        if lasts(state) {
            drop(open.insert(&event.id, episode))
        } else {
            episodes.push(episode)
        }
    }
    // The service of an update that never ended may be gone.
    let exists = |id: &str| {
        records.services.is_empty()
            || records
                .services
                .iter()
                .any(|service| service.id.as_str() == id)
    };
    episodes.extend(open.into_iter().map(|(id, it)| Episode {
        end: (!exists(id)).then_some(it.start),
        ..it
    }));
    episodes
}

/// The updates that a service and its tasks remember: each new specification, and the state of the last update.
fn remembered_updates(service: &Service, tasks: &[&Task], records: &Records<'_>) -> Vec<Episode> {
    let status = service
        .update
        .as_ref()
        .and_then(|update| Some((update, records.of_leader(update.started)?)));
    let mut slots = BTreeMap::new();
    let mut steps = Vec::new();
    for task in tasks {
        // A global service has a slot on each node.
        let before = slots.insert(
            (
                task.slot,
                if task.slot == 0 {
                    task.node.as_ref()
                } else {
                    None
                },
            ),
            task.template,
        );
        let created = if before.is_some_and(|it| it != task.template) {
            records.of_leader(task.created)
        } else {
            None
        };
        steps.extend(created.map(|at| (Period::at(at), task.image.clone())));
    }
    steps.extend(status.map(|(_, started)| (Period::at(started), service.image.clone())));
    let episode = |(period, steps): (Period, Vec<(Period, String)>)| {
        let status = status
            .filter(|(_, started)| period.has(*started))
            .map(|(it, _)| it);
        let state = status.map_or("completed", |it| it.state.as_str());
        let image = steps
            .first()
            .and_then(|(_, image)| image.split('@').next())
            .unwrap_or_default();
        let text = status.map_or_else(
            || format!("new tasks with the image {image}"),
            |it| it.message.clone(),
        );
        let proof = Proof {
            at: period.start,
            source: format!("docker service ps {}", service.name),
            text,
        };
        update(
            &service.name,
            state,
            Period {
                end: if lasts(state) { None } else { period.end },
                ..period
            },
        )
        .with(proof)
    };
    grouped(steps, MAX_GAP_WITHIN_UPDATE.as_secs(), |(period, _)| {
        *period
    })
    .into_iter()
    .map(episode)
    .collect()
}
