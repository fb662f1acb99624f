use super::start_error::start_step;
use std::collections::{BTreeMap, BTreeSet};
use swarm_catalogue::{ErrorMatch, ErrorSource, Kind, first_sign};
use swarm_facts::log::Line;
use swarm_facts::service::Service;
use swarm_facts::{Host, SignedDuration};
use swarm_model::freshness;
use swarm_model::phrase::because;
use swarm_model::tasks::missing_image::is_missing_image;
use swarm_model::tasks::present::got_to_its_image;
use swarm_model::{CheckContext, CheckResult, Effect, Evidence, Findings, Step, Subject, Target};

check! {
    /// The engine of a node fails again and again to start containers of tasks.
    ///
    /// ## Why it matters
    /// Swarm tries again every few seconds, on this node or on others, and the service has too few tasks. A worker has no
    /// list of tasks; its engine logs why each of them failed.
    ///
    /// ## How to fix it
    /// Fix on the node what the error says.
    ///
    /// ## When it is wrong
    /// The cause was removed just now. The check wants three failures for one reason in ten minutes, the last one within
    /// two. Where a manager was examined, `service/task-rejected` and `service/image-unavailable` judge its list of tasks.
    ///
    /// The service was removed in the last two minutes. A worker cannot determine that: the attempts also end when the
    /// scheduler avoids a node on which tasks fail. Run `docker service ls` on a manager.
    ///
    /// Source: swarmkit `agent/task.go`; moby `daemon/cluster/executor/container/controller.go`.
    "service/container-not-started": Error, "the engine cannot start containers of tasks";
    healthy "the engine starts the containers of its tasks";
    needs EngineLog, Tasks, Containers;
    shows Sandbox;
    it measures;
    for each Host: run
}

/// How many failures for one reason within [`COUNTING_WINDOW`] count, if the last is not older than [`MAX_LAST_FAILURE_AGE`].
const MIN_FAILURES: u32 = 3;
const COUNTING_WINDOW: SignedDuration = freshness::RECENT;
const MAX_LAST_FAILURE_AGE: SignedDuration = freshness::RETRIED;

/// Why a container did not start.
struct Failure {
    /// The state, as it follows "node2 cannot start web: ".
    state: String,
    step: Step,
    known: Option<ErrorMatch>,
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let log = host.log.get()?;
    if ctx.snapshot.tasks.get().is_ok() {
        return Ok(());
    }
    let now = log.now(ctx.snapshot.taken);
    let age = |line: &Line| line.at.map(|at| now.duration_since(at));
    // An image that cannot be pulled and is on the node is used as it is.
    let recent = || {
        log.lines
            .iter()
            .filter(|line| age(line).is_some_and(|age| age.as_mins() <= COUNTING_WINDOW.as_mins()))
    };
    let without_image = tasks_without_image(recent());
    let starts = |line: &Line| {
        line.message == "pulling image failed"
            && !without_image.contains(&line.fields.get("task.id"))
    };
    let mut by_state: BTreeMap<String, (Failure, u32, &Line)> = BTreeMap::new();
    for line in recent().filter(|line| !starts(line)) {
        let Some(failure) = failure(line, host, ctx) else {
            continue;
        };
        let (_, count, last) = by_state
            .entry(failure.state.clone())
            .or_insert((failure, 0, line));
        *count += line.repeated;
        *last = line;
    }
    let lasting = by_state.into_values().filter(|(_, count, last)| {
        let is_over =
            last.is_task_failure() && got_to_its_image(log, last) || has_started_since(last, host);
        !log.shows_less(*count, MIN_FAILURES)
            && age(last).is_some_and(|age| age.as_secs() <= MAX_LAST_FAILURE_AGE.as_secs())
            && !is_over
    });
    for (Failure { state, step, known }, _, last) in lasting {
        // A container that has started since would show that the failure is over.
        if host.ping.peek().is_some() {
            host.containers.listed()?;
        }

        let service = match service_of(last, host) {
            id if last.fields.get("service.id") == Some(&id) => format!("the service with ID {id}"),
            name => name,
        };
        // Only a manager knows the image.
        let ask = step
            .commands()
            .is_empty()
            .then(|| step!("shared/ask-manager", Target::AnyManager));
        let is_quoted = known
            .as_ref()
            .is_some_and(|known| known.claim("error").is_some());
        let why = if is_quoted {
            format!(": {state}")
        } else {
            because(&state)
        };
        let summary = format!("{} cannot start {service}{why}", host.name);
        let finding = out.report(
            Subject::Node(host.name.clone()),
            summary,
            Evidence::log(log, last),
        );
        finding.logged_service = last.fields.get("service.id").map(|id| id.as_str().into());
        finding.known_error(&known).remedy(
            remedy!("service/let-start", host, service)
                .then([step])
                .then(ask),
        );
    }
    Ok(())
}

/// Whether a container of the same service runs that is newer than the failure.
fn has_started_since(failure: &Line, host: &Host) -> bool {
    host.containers.items().iter().any(|container| {
        failure
            .fields
            .get("service.id")
            .is_some_and(|id| id == container.service.as_str())
            && container.pid != 0
            && container
                .created
                .zip(failure.at)
                .is_some_and(|(created, failed)| created.as_second() >= failed.as_second())
    })
}

/// The IDs of the tasks that were rejected for their image, or that log the error of their pull again and again.
fn tasks_without_image<'a>(lines: impl Iterator<Item = &'a Line>) -> BTreeSet<Option<&'a String>> {
    let mut pulls: BTreeMap<&String, u32> = BTreeMap::new();
    let mut tasks = BTreeSet::new();
    for line in lines {
        let lacks_image = match (line.message.as_str(), line.fields.get("task.id")) {
            ("fatal task error", _) => is_missing_image(line.error()),
            ("pulling image failed", Some(task)) => {
                let count = pulls.entry(task).or_default();
                *count += line.repeated;
                *count >= MIN_FAILURES
            }
            _ => false,
        };
        tasks.extend(lacks_image.then(|| line.fields.get("task.id")));
    }
    tasks
}

/// The failure that the line reports, if it is one to start the container of a task.
fn failure(line: &Line, host: &Host, ctx: &CheckContext<'_>) -> Option<Failure> {
    let error = line.error();
    let node = || Target::from(&host.name);
    match line.message.as_str() {
        // The agent cancels a start when the task is updated or removed, or the engine stops. Engine 29 logs that as a failure.
        "fatal task error"
            if swarm_catalogue::shows(swarm_catalogue::Kind::StartCancelled, error) =>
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
                state: format!("its image cannot be pulled: {why}"),
                step,
                known,
            })
        }
        "fatal task error" if !is_end_of_program(error) => {
            let known = ctx.errors.find(ErrorSource::TaskStart, error)?;
            let service = Service {
                name: service_of(line, host),
                image: "IMAGE".into(),
                ..Service::default()
            };
            Some(Failure {
                state: known.cause(),
                step: start_step(&known, &service, node()),
                known: Some(known),
            })
        }
        _ => None,
    }
}

/// Whether the container had started, was removed by the engine, or lacks its image, of which an earlier line tells more.
fn is_end_of_program(error: &str) -> bool {
    let ends = [
        Kind::ProgramEnded,
        Kind::Unhealthy,
        Kind::ContainerGone,
        Kind::NetworkGone,
    ];
    is_missing_image(error) || first_sign(&ends, error).is_some()
}

/// The service of the task, by name if one of its containers runs here.
fn service_of(line: &Line, host: &Host) -> String {
    let Some(id) = line.fields.get("service.id") else {
        return "SERVICE".to_owned();
    };
    let containers = host.containers.get().ok();
    let known = containers.and_then(|all| all.iter().find(|one| one.service.as_str() == id));
    known.map_or_else(|| id.clone(), |one| one.service_name.clone())
}
