//! Adds tasks to the timeline: as effects of other episodes, or as episodes of their own if nothing explains their failure.

use super::period::{Period, group_by_time};
use super::records::Records;
use super::signs::SignKind;
use super::{Episode, EpisodeRecord, Kind};
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use swarm_catalogue::{ErrorClass as Error, has_error};
use swarm_facts::service::Task;
use swarm_facts::{SignedDuration, TaskState};
use swarm_model::conditions::Condition;
use swarm_terminal::text::count;

/// Failures of a service with at most this much time between them are one episode.
const MAX_GAP_WITHIN_EPISODE: SignedDuration = SignedDuration::from_mins(2);
/// How long after its return a node reports the tasks that it lost.
const MAX_REPORT_DELAY: SignedDuration = SignedDuration::from_secs(10);
/// How far two sources may differ on the time of one event.
const TOLERANCE_SECS: i64 = 1;
/// How long before the failure of a task the kernel may log that it killed the process.
const MAX_KILL_DELAY_SECS: i64 = 3;
/// How the error of a task shows the exit code after SIGKILL.
const SIGKILL_EXIT: &str = "(137)";

/// A task that failed.
struct Failure {
    task: String,
    service: String,
    node: Option<String>,
    proof: EpisodeRecord,
    error: String,
}

impl Failure {
    fn follows_engine_outage(&self, episode: &Episode) -> bool {
        let period = episode
            .period()
            .widened(TOLERANCE_SECS, MAX_REPORT_DELAY.as_secs());
        episode.breaks(Condition::Engine)
            && Some(&episode.subject) == self.node.as_ref()
            && period.contains(self.proof.at)
    }

    fn caused_rollback(&self, episode: &Episode) -> bool {
        episode.kind == Kind::Rollback
            && episode.subject == self.service
            && episode
                .period()
                .widened(TOLERANCE_SECS, TOLERANCE_SECS)
                .contains(self.proof.at)
    }
}

/// Adds effects and causes to the episodes, and an episode for each other run of failures.
pub(super) fn add(episodes: &mut Vec<Episode>, records: &Records<'_>) {
    // Sorting all tasks is most of the work, and a quiet day needs none of it.
    let successors = LazyCell::new(|| successors(records));
    // Tasks move when their node is drained, or is no longer Ready.
    for episode in episodes
        .iter_mut()
        .filter(|episode| episode.kind == Kind::Drain || episode.breaks(Condition::Ready))
    {
        episode
            .effects
            .extend(describe_moves(episode, &successors, records));
    }

    let unexplained_by_service = assign_failures(episodes, records);
    if unexplained_by_service.is_empty() {
        return;
    }

    let successor_by_id: HashMap<_, _> = successors
        .iter()
        .map(|(old, new)| (old.id.as_str(), *new))
        .collect();
    for (service, failures) in unexplained_by_service {
        let groups = group_by_time(failures, MAX_GAP_WITHIN_EPISODE.as_secs(), |failure| {
            Period::at(failure.proof.at)
        });
        for (period, failures) in groups {
            episodes.extend(failure_episode(
                &service,
                period,
                failures,
                &successor_by_id,
                records,
            ));
        }
    }
}

/// Adds each failed task to the rollback that it caused. Returns the failures that belong to no episode, by service.
fn assign_failures(
    episodes: &mut [Episode],
    records: &Records<'_>,
) -> BTreeMap<String, Vec<Failure>> {
    let mut unassigned: BTreeMap<String, Vec<Failure>> = BTreeMap::new();
    for failure in find_failures(records) {
        // The outage of an engine already accounts for the tasks that ended with it.
        if episodes
            .iter()
            .any(|episode| failure.follows_engine_outage(episode))
        {
            continue;
        }

        let rollback = episodes
            .iter_mut()
            .find(|episode| failure.caused_rollback(episode));
        if let Some(rollback) = rollback {
            rollback.cause.get_or_insert_with(|| {
                format!("a new task failed: {}", describe_cause(&failure, records))
            });
            rollback.evidence.push(failure.proof);
        } else {
            unassigned
                .entry(failure.service.clone())
                .or_default()
                .push(failure);
        }
    }
    unassigned
}

/// The episode lasts until a replacement for the last failed task runs, if that happens soon.
fn failure_episode(
    service: &str,
    mut period: Period,
    failures: Vec<Failure>,
    successor_by_id: &HashMap<&str, &Task>,
    records: &Records<'_>,
) -> Option<Episode> {
    let last = failures.last()?;
    let nodes: BTreeSet<_> = failures
        .iter()
        .filter_map(|failure| failure.node.as_deref())
        .collect();
    let place = match nodes.first() {
        Some(node) if nodes.len() == 1 => format!(" on {node}"),
        Some(_) => format!(" on {}", count(nodes.len(), "node")),
        None => String::new(),
    };

    let replacement = successor_by_id
        .get(last.task.as_str())
        .filter(|task| task.state == TaskState::Running);
    let recovered_at = replacement
        .and_then(|task| records.since(task))
        .filter(|at| {
            period
                .widened(0, MAX_GAP_WITHIN_EPISODE.as_secs())
                .contains(*at)
        });
    period.end = period.end.max(recovered_at);

    let what = format!(
        "{} of {service} failed{place}",
        count(failures.len(), "task")
    );
    let mut episode = Episode::new(Kind::Task, service, period, what);
    episode.cause = Some(describe_cause(last, records));
    episode.effects.extend(
        replacement
            .and_then(|task| records.node_of(task))
            .map(|node| format!("a new task runs on {node}")),
    );
    episode.evidence = failures.into_iter().map(|failure| failure.proof).collect();
    Some(episode)
}

/// Identifies the slot that a task shares with its replacements. A global service has one slot on each node.
pub(super) fn slot_of(task: &Task) -> impl Ord {
    let is_global = task.slot == 0;
    let node = if is_global { task.node.as_ref() } else { None };
    (&task.service, task.slot, node)
}

/// Each task with the one that replaced it in its slot.
fn successors<'a>(records: &Records<'a>) -> Vec<(&'a Task, &'a Task)> {
    let mut tasks: Vec<&Task> = records.tasks.iter().collect();
    tasks.sort_by_cached_key(|task| (slot_of(task), task.created));
    tasks
        .iter()
        .zip(tasks.iter().skip(1))
        .filter(|(old, new)| slot_of(old) == slot_of(new))
        .map(|(old, new)| (*old, *new))
        .collect()
}

/// Describes where the tasks of the episode's node went.
fn describe_moves(
    episode: &Episode,
    successors: &[(&Task, &Task)],
    records: &Records<'_>,
) -> Vec<String> {
    let period = episode
        .period()
        .widened(TOLERANCE_SECS, MAX_REPORT_DELAY.as_secs());
    let replaced = successors.iter().filter(|(old, new)| {
        records
            .correct_leader_time(new.created)
            .is_some_and(|at| period.contains(at))
            && records.node_of(old).as_ref() == Some(&episode.subject)
    });
    let mut targets: BTreeMap<String, BTreeSet<Option<String>>> = BTreeMap::new();
    for (_, new) in replaced {
        targets
            .entry(records.service_name(new.service.as_str()))
            .or_default()
            .insert(records.node_of(new));
    }

    // Services that went to the same nodes are named together.
    let mut alike: BTreeMap<BTreeSet<Option<String>>, Vec<String>> = BTreeMap::new();
    for (service, nodes) in targets {
        alike.entry(nodes).or_default().push(service);
    }
    alike
        .iter()
        .map(|(nodes, services)| describe_move(services, &episode.subject, nodes))
        .collect()
}

/// `None` among the `nodes` stands for a task that was not assigned to any node.
fn describe_move(services: &[String], origin: &str, nodes: &BTreeSet<Option<String>>) -> String {
    let others: Vec<_> = nodes
        .iter()
        .flatten()
        .filter(|node| *node != origin)
        .cloned()
        .collect();

    let services = abridge_names(services);
    if !others.is_empty() {
        format!("{services} moved to {}", abridge_names(&others))
    } else if nodes.contains(&None) {
        format!("{services} found no other node")
    } else {
        format!("{services} restarted")
    }
}

/// Joins the names, and shortens a long list to `a, b, c and 2 more`.
fn abridge_names(names: &[String]) -> String {
    const MAX_NAMED: usize = 3;
    match names.len().saturating_sub(MAX_NAMED) {
        // "and 1 more" would be no shorter than the name itself.
        0 | 1 => names.join(", "),
        more => format!("{} and {more} more", names[..MAX_NAMED].join(", ")),
    }
}

/// The failures in the logs and in the history of tasks, which keeps five for each slot.
fn find_failures(records: &Records<'_>) -> Vec<Failure> {
    let mut failures = Vec::new();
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
            failures.push(Failure {
                task: field("task.id").unwrap_or_default(),
                service: records.service_name(&service),
                node: Some(history.name.clone()),
                proof: history.proof(sign),
                error: sign.line.error().to_owned(),
            });
        }
    }

    let logged: BTreeSet<String> = failures
        .iter()
        .map(|failure| failure.task.clone())
        .collect();
    let failed = records
        .tasks
        .iter()
        .filter(|task| matches!(task.state, TaskState::Failed | TaskState::Rejected));
    for task in failed.filter(|task| !logged.contains(task.id.as_str())) {
        let Some(at) = records.since(task) else {
            continue;
        };
        let service = records.service_name(task.service.as_str());
        let proof = EpisodeRecord {
            at,
            source: format!("docker service ps {service}"),
            text: task.error.clone(),
        };
        failures.push(Failure {
            task: task.id.to_string(),
            service,
            node: records.node_of(task),
            proof,
            error: task.error.clone(),
        });
    }
    failures.sort_by_key(|failure| failure.proof.at);
    failures
}

fn describe_cause(failure: &Failure, records: &Records<'_>) -> String {
    let error = failure.error.trim_start_matches("task: ");
    // The kernel ends a process with SIGKILL when memory runs out, so only then is its log searched for the reason.
    let is_killed = error.contains(SIGKILL_EXIT);
    let history = if is_killed {
        failure.node.as_ref().and_then(|node| records.history(node))
    } else {
        None
    };
    let kill_period = Period::at(failure.proof.at).widened(MAX_KILL_DELAY_SECS, TOLERANCE_SECS);
    let signs_around_kill = history
        .map(|history| history.signs_within(kill_period))
        .unwrap_or_default();

    if has_error(Error::Unhealthy, error) {
        "its health check failed".to_owned()
    } else if signs_around_kill
        .iter()
        .any(|sign| sign.kind == SignKind::OutOfMemory)
    {
        "the kernel killed it: the node was out of memory".to_owned()
    } else if signs_around_kill
        .iter()
        .any(|sign| sign.kind == SignKind::MemoryLimit)
    {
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
