use super::tasks::start_error::start_step;
use std::collections::{BTreeMap, BTreeSet};
use swarm_catalogue::{ErrorClass, ErrorMatch, ErrorSource, first_sign};
use swarm_facts::log::{Line, Log};
use swarm_facts::service::Service;
use swarm_facts::{Host, SignedDuration, Sourced, Timestamp};
use swarm_model::freshness;
use swarm_model::phrase::because;
use swarm_model::tasks::missing_image::is_missing_image;
use swarm_model::tasks::present::got_to_its_image;
use swarm_model::{
    CheckContext, CheckResult, Effect, Evidence, Findings, Severity, Step, Subject, Target,
};

check! {
    /// The engine of a node fails again and again to start containers of tasks.
    ///
    /// ## Why it matters
    /// Swarm tries again every few seconds, on this node or on others, and the service has too few tasks. A worker has no
    /// list of tasks; its engine logs why each of them failed.
    ///
    /// ## How to fix it
    /// Correct the problem that the error names, on that node.
    ///
    /// ## When it is wrong
    /// The cause was removed a moment ago. The check needs three failures for one reason in ten minutes, the last within two
    /// minutes. If a manager was examined, `service/task-rejected` and `service/image-unavailable` use its list of tasks instead.
    ///
    /// The service may also have been removed in the last two minutes. A worker cannot detect this, because the attempts
    /// also stop when the scheduler avoids a node on which tasks fail. Run `docker service ls` on a manager to find out.
    ///
    /// Source: swarmkit `agent/task.go`; moby `daemon/cluster/executor/container/controller.go`.
    "service/container-not-started": Error, "the engine cannot start containers of tasks";
    healthy "the engine starts the containers of its tasks";
    needs EngineLog, Tasks, Containers;
    shows Sandbox;
    it measures;
    for each Host: run
}

/// A finding needs this many failures for one reason within [`COUNTING_WINDOW`], the last within [`MAX_LAST_FAILURE_AGE`].
const MIN_FAILURES: u32 = 3;
const COUNTING_WINDOW: SignedDuration = freshness::RECENT;
const MAX_LAST_FAILURE_AGE: SignedDuration = freshness::RETRIED;

/// Why a container did not start.
struct Failure {
    /// Completes the sentence "node2 cannot start web: ...".
    reason: String,
    step: Step,
    /// The matching entry in the catalogue of known errors.
    known: Option<ErrorMatch>,
}

struct RepeatedFailure<'a> {
    failure: Failure,
    count: u32,
    last: &'a Line,
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let log = host.log.get()?;
    // If a manager's list of tasks is known, `service/task-rejected` and `service/image-unavailable` report these failures.
    let is_task_list_known = ctx.snapshot.tasks.get().is_ok();
    if is_task_list_known {
        return Ok(());
    }

    let now = log.now(ctx.snapshot.taken);
    for repeated in count_recent_failures(log, now, host, ctx) {
        if is_still_failing(&repeated, log, now, host) {
            // A newer container would show that the failure is over. So if the engine answers, but its containers could not
            // be listed, the result is unknown.
            let engine_answers = host.ping.peek().is_some();
            if engine_answers {
                host.containers.listed()?;
            }
            report(repeated, log, host, out);
        }
    }
    Ok(())
}

fn count_recent_failures<'a>(
    log: &'a Log,
    now: Timestamp,
    host: &Host,
    ctx: &CheckContext<'_>,
) -> Vec<RepeatedFailure<'a>> {
    let recent_lines = log.lines.iter().filter(|line| {
        line.at
            .is_some_and(|at| now.duration_since(at).as_mins() <= COUNTING_WINDOW.as_mins())
    });
    let without_image = tasks_without_image(recent_lines.clone());

    let mut by_reason = BTreeMap::new();
    for line in recent_lines {
        // A failed pull does no harm if the node already has the image.
        if line.message == "pulling image failed"
            && !without_image.contains(&line.fields.get("task.id"))
        {
            continue;
        }
        if let Some(failure) = parse_start_failure(line, host, ctx) {
            let repeated = by_reason
                .entry(failure.reason.clone())
                .or_insert(RepeatedFailure {
                    failure,
                    count: 0,
                    last: line,
                });
            repeated.count += line.repeated;
            repeated.last = line;
        }
    }
    by_reason.into_values().collect()
}

fn is_still_failing(
    repeated: &RepeatedFailure<'_>,
    log: &Log,
    now: Timestamp,
    host: &Host,
) -> bool {
    let last = repeated.last;
    // The engine pulls after it has set up mounts and networks. So if a later task failed only for lack of its image, those
    // steps work again.
    let later_task_got_further = last.is_task_failure() && got_to_its_image(log, last);
    let is_over = later_task_got_further || has_started_since(last, host);
    // `shows_less` compares the two numbers, but waives the minimum if the user asks about a single message.
    let is_frequent = !log.shows_less(repeated.count, MIN_FAILURES);
    let is_recent = last
        .at
        .is_some_and(|at| now.duration_since(at).as_secs() <= MAX_LAST_FAILURE_AGE.as_secs());
    is_frequent && is_recent && !is_over
}

fn report(repeated: RepeatedFailure<'_>, log: &Sourced<Log>, host: &Host, out: &mut Findings<'_>) {
    let Failure {
        reason,
        step,
        known,
    } = repeated.failure;
    let last = repeated.last;
    let name_or_id = service_name_or_id(last, host);
    let is_id = last.fields.get("service.id") == Some(&name_or_id);
    let service = if is_id {
        format!("the service with ID {name_or_id}")
    } else {
        name_or_id
    };

    // Only a manager knows the image that a command needs, and the name that belongs to an ID.
    let ask_manager = (is_id || step.commands().is_empty())
        .then(|| step!("shared/ask-manager", Target::AnyManager));

    let reason_quotes_error = known
        .as_ref()
        .is_some_and(|known| known.claim("error").is_some());
    let why = if reason_quotes_error {
        format!(": {reason}")
    } else {
        because(&reason)
    };
    let summary = headline!("{} cannot start {service}{why}", host.name);

    let finding = out.report(
        Subject::Node(host.name.clone()),
        summary,
        Evidence::log(log, last),
    );
    // The service is gone from a node that has left, but a fault of the host would meet the next one.
    if host.is_outside_swarm() {
        finding.severity(Severity::Warning);
    }
    finding.logged_service = last.fields.get("service.id").map(|id| id.as_str().into());
    finding.logged_task = last.fields.get("task.id").map(|id| id.as_str().into());
    finding.known_error(&known).remedy(
        remedy!("service/let-start", host, service)
            .then([step])
            .then(ask_manager),
    );
}

/// Whether a container of the same service was created after the failure, and still runs.
fn has_started_since(failure: &Line, host: &Host) -> bool {
    let (Some(service_id), Some(failed_at)) = (failure.fields.get("service.id"), failure.at) else {
        return false;
    };

    host.containers.items().iter().any(|container| {
        let is_newer = container
            .created
            .is_some_and(|created| created.as_second() >= failed_at.as_second());
        let is_running = container.pid != 0;
        container.service.as_str() == service_id && is_running && is_newer
    })
}

/// The IDs of the tasks that were rejected for their image, or that log the error of their pull again and again.
fn tasks_without_image<'a>(lines: impl Iterator<Item = &'a Line>) -> BTreeSet<Option<&'a String>> {
    let mut failed_pulls: BTreeMap<&String, u32> = BTreeMap::new();
    let mut tasks = BTreeSet::new();
    for line in lines {
        let lacks_image = match (line.message.as_str(), line.fields.get("task.id")) {
            ("fatal task error", _) => is_missing_image(line.error()),
            ("pulling image failed", Some(task)) => {
                let count = failed_pulls.entry(task).or_default();
                *count += line.repeated;
                *count >= MIN_FAILURES
            }
            _ => false,
        };
        if lacks_image {
            tasks.insert(line.fields.get("task.id"));
        }
    }
    tasks
}

fn parse_start_failure(line: &Line, host: &Host, ctx: &CheckContext<'_>) -> Option<Failure> {
    let error = line.error();
    let node = || Target::from(&host.name);

    match line.message.as_str() {
        // The agent cancels a start when the task is updated or removed, or the engine stops. Engine 29 logs that as a failure.
        "fatal task error"
            if swarm_catalogue::has_error(swarm_catalogue::ErrorClass::StartCancelled, error) =>
        {
            None
        }
        "pulling image failed" => {
            let known = ctx.errors.find(ErrorSource::Pull, error);
            let (why, text) = match &known {
                Some(known) => (known.cause(), known.remedy()),
                None => (error.to_owned(), "fix what the error names".to_owned()),
            };
            let step = Step::manual(node(), Effect::Varies, text, None);
            Some(Failure {
                reason: format!("its image cannot be pulled: {why}"),
                step,
                known,
            })
        }
        "fatal task error" if !is_unrelated_to_start(error) => {
            let known = ctx.errors.find(ErrorSource::TaskStart, error)?;
            // This node does not have the service's spec, so the step is worded with a placeholder for the image.
            let service = Service {
                name: service_name_or_id(line, host),
                image: "IMAGE".into(),
                ..Service::default()
            };
            Some(Failure {
                reason: known.cause(),
                step: start_step(&known, &service, node()),
                known: Some(known),
            })
        }
        _ => None,
    }
}

/// Whether a task's error is not about the start: the container had started, was removed by the engine, or lacks its image.
/// A missing image is left out here, because the earlier line "pulling image failed" has already counted it.
fn is_unrelated_to_start(error: &str) -> bool {
    let endings_after_start = [
        ErrorClass::ProgramEnded,
        ErrorClass::Unhealthy,
        ErrorClass::ContainerGone,
        ErrorClass::NetworkGone,
    ];
    is_missing_image(error) || first_sign(&endings_after_start, error).is_some()
}

/// The name of the task's service if one of its containers runs here, otherwise its ID.
fn service_name_or_id(line: &Line, host: &Host) -> String {
    let Some(id) = line.fields.get("service.id") else {
        return "SERVICE".to_owned();
    };

    let containers = host.containers.items();
    match containers
        .iter()
        .find(|container| container.service.as_str() == id)
    {
        Some(container) => container.service_name.clone(),
        None => id.clone(),
    }
}
