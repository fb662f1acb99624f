//! What became of tasks: the effects of other episodes, and the failures that nothing else explains.

use super::period::{Period, grouped};
use super::records::Records;
use super::signs::SignKind;
use super::{Episode, Kind, Proof};
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use swarm_catalogue::{Kind as Error, shows};
use swarm_facts::service::Task;
use swarm_facts::{SignedDuration, TaskState};
use swarm_model::conditions::Condition;
use swarm_terminal::text::count;

/// Failures of a service with at most this much time between them are one episode.
const MAX_GAP_WITHIN_EPISODE: SignedDuration = SignedDuration::from_mins(2);
/// How long after its return a node reports the tasks that it lost.
const MAX_REPORT_DELAY: SignedDuration = SignedDuration::from_secs(10);

/// A task that failed.
struct Failure {
    task: String,
    service: String,
    node: Option<String>,
    proof: Proof,
    error: String,
}

/// Adds effects and causes to the episodes, and an episode for each other run of failures.
pub(super) fn add(episodes: &mut Vec<Episode>, records: &Records<'_>) {
    // Sorting all tasks is most of the work, and a quiet day needs none of it.
    let successors = LazyCell::new(|| successors(records));
    for episode in episodes
        .iter_mut()
        .filter(|episode| episode.kind == Kind::Drain || episode.breaks(Condition::Ready))
    {
        episode.effects.extend(moves(episode, &successors, records));
    }
    let mut by_service: BTreeMap<String, Vec<Failure>> = BTreeMap::new();
    for failure in failures(records) {
        let at = failure.proof.at;
        let of_node = |episode: &Episode| {
            let lost_it = episode.breaks(Condition::Engine)
                && Some(&episode.subject) == failure.node.as_ref();
            lost_it
                && episode
                    .period()
                    .widened(1, MAX_REPORT_DELAY.as_secs())
                    .has(at)
        };
        let of_update = |episode: &&mut Episode| {
            episode.kind == Kind::Rollback
                && episode.subject == failure.service
                && episode.period().widened(1, 1).has(at)
        };
        if episodes.iter().any(of_node) {
            continue;
        }
        match episodes.iter_mut().find(of_update) {
            Some(update) => {
                update.cause.get_or_insert_with(|| {
                    format!("a new task failed: {}", reason(&failure, records))
                });
                update.evidence.push(failure.proof);
            }
            None => by_service
                .entry(failure.service.clone())
                .or_default()
                .push(failure),
        }
    }
    if by_service.is_empty() {
        return;
    }
    let next: HashMap<_, _> = successors
        .iter()
        .map(|(old, new)| (old.id.as_str(), *new))
        .collect();
    for (service, failures) in by_service {
        for (mut period, failures) in grouped(failures, MAX_GAP_WITHIN_EPISODE.as_secs(), |it| {
            Period::at(it.proof.at)
        }) {
            let Some(last) = failures.last() else {
                continue;
            };
            let nodes: BTreeSet<_> = failures
                .iter()
                .filter_map(|failure| failure.node.as_deref())
                .collect();
            let place = match nodes.first() {
                Some(node) if nodes.len() == 1 => format!(" on {node}"),
                Some(_) => format!(" on {}", count(nodes.len(), "node")),
                None => String::new(),
            };
            let running = next
                .get(last.task.as_str())
                .filter(|task| task.state == TaskState::Running);
            let again = running
                .and_then(|task| records.since(task))
                .filter(|at| period.widened(0, MAX_GAP_WITHIN_EPISODE.as_secs()).has(*at));
            period.end = period.end.max(again);
            let what = format!(
                "{} of {service} failed{place}",
                count(failures.len(), "task")
            );
            let mut episode = Episode::new(Kind::Task, &service, period, what);
            episode.cause = Some(reason(last, records));
            episode.effects.extend(
                running
                    .and_then(|task| records.node_of(task))
                    .map(|node| format!("a new task runs on {node}")),
            );
            episode.evidence = failures.into_iter().map(|it| it.proof).collect();
            episodes.push(episode);
        }
    }
}

/// Each task with the one that replaced it in its slot.
fn successors<'a>(records: &Records<'a>) -> Vec<(&'a Task, &'a Task)> {
    // A global service has a slot on each node.
    let slot = |task: &'a Task| {
        (
            &task.service,
            task.slot,
            if task.slot == 0 {
                task.node.as_ref()
            } else {
                None
            },
        )
    };
    let mut tasks: Vec<&Task> = records.tasks.iter().collect();
    tasks.sort_by_cached_key(|task| (slot(task), task.created));
    tasks
        .iter()
        .zip(tasks.iter().skip(1))
        .filter(|(old, new)| slot(old) == slot(new))
        .map(|(old, new)| (*old, *new))
        .collect()
}

/// Where the tasks of a node went.
fn moves(episode: &Episode, successors: &[(&Task, &Task)], records: &Records<'_>) -> Vec<String> {
    let period = episode.period().widened(1, MAX_REPORT_DELAY.as_secs());
    let replaced = successors.iter().filter(|(old, new)| {
        records
            .of_leader(new.created)
            .is_some_and(|at| period.has(at))
            && records.node_of(old).as_ref() == Some(&episode.subject)
    });
    let mut targets: BTreeMap<String, BTreeSet<Option<String>>> = BTreeMap::new();
    for (_, new) in replaced {
        targets
            .entry(records.service(new.service.as_str()))
            .or_default()
            .insert(records.node_of(new));
    }
    // Services that went to the same nodes are named together.
    let mut alike: BTreeMap<BTreeSet<Option<String>>, Vec<String>> = BTreeMap::new();
    targets
        .into_iter()
        .for_each(|(service, nodes)| alike.entry(nodes).or_default().push(service));
    let effect = |(nodes, services): (BTreeSet<Option<String>>, Vec<String>)| {
        let others: Vec<_> = nodes
            .iter()
            .flatten()
            .filter(|node| **node != episode.subject)
            .cloned()
            .collect();
        match (others.is_empty(), nodes.contains(&None)) {
            (false, _) => format!(
                "{} moved to {}",
                first_names(&services),
                first_names(&others)
            ),
            (true, false) => format!("{} restarted", first_names(&services)),
            (true, true) => format!("{} found no other node", first_names(&services)),
        }
    };
    alike.into_iter().map(effect).collect()
}

fn first_names(names: &[String]) -> String {
    match names.len() {
        0..=4 => names.join(", "),
        all => format!("{} and {} more", names[..3].join(", "), all - 3),
    }
}

/// The failures in the logs and in the history of tasks, which keeps five for each slot.
fn failures(records: &Records<'_>) -> Vec<Failure> {
    let mut all = Vec::new();
    for history in &records.histories {
        for sign in history
            .signs
            .iter()
            .filter(|sign| sign.kind == SignKind::TaskFailed)
        {
            let field = |name: &str| sign.line.fields.get(name).cloned();
            let Some(service) = field("service.id") else {
                continue;
            };
            all.push(Failure {
                task: field("task.id").unwrap_or_default(),
                service: records.service(&service),
                node: Some(history.name.clone()),
                proof: history.proof(sign),
                error: sign.line.error().to_owned(),
            });
        }
    }
    let logged: BTreeSet<String> = all.iter().map(|it| it.task.clone()).collect();
    let failed = records
        .tasks
        .iter()
        .filter(|task| matches!(task.state, TaskState::Failed | TaskState::Rejected));
    for task in failed.filter(|task| !logged.contains(task.id.as_str())) {
        let Some(at) = records.since(task) else {
            continue;
        };
        let service = records.service(task.service.as_str());
        let proof = Proof {
            at,
            source: format!("docker service ps {service}"),
            text: task.error.clone(),
        };
        all.push(Failure {
            task: task.id.to_string(),
            service,
            node: records.node_of(task),
            proof,
            error: task.error.clone(),
        });
    }
    all.sort_by_key(|failure| failure.proof.at);
    all
}

fn reason(failure: &Failure, records: &Records<'_>) -> String {
    let error = failure.error.trim_start_matches("task: ");
    let is_killed = error.contains("(137)");
    let history = if is_killed {
        failure.node.as_ref().and_then(|node| records.history(node))
    } else {
        None
    };
    let near = history
        .map(|history| history.within(Period::at(failure.proof.at).widened(3, 1)))
        .unwrap_or_default();
    if shows(Error::Unhealthy, error) {
        "its health check failed".to_owned()
    } else if near.iter().any(|sign| sign.kind == SignKind::OutOfMemory) {
        "the kernel killed it: the node was out of memory".to_owned()
    } else if near.iter().any(|sign| sign.kind == SignKind::MemoryLimit) {
        "the kernel killed it: it reached its memory limit".to_owned()
    } else if records
        .events
        .iter()
        .any(|event| event.action == "oom" && event.id == failure.task)
    {
        "the kernel killed it: out of memory".to_owned()
    } else {
        error.to_owned()
    }
}
