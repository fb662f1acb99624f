use std::collections::BTreeMap;
use swarm_catalogue::claim::Writer;
use swarm_catalogue::{Kind, shows};
use swarm_facts::log::Line;
use swarm_facts::{Host, SignedDuration};
use swarm_model::KnownRemedy as _;
use swarm_model::engine_history::engine_starts;
use swarm_model::freshness;
use swarm_model::phrase::because;
use swarm_model::tasks::exit_output::{exit_output, exited, explained, last_lines};
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings, Subject, Target};

check! {
    /// The containers of a service exit again and again on a node.
    ///
    /// ## Why it matters
    /// Swarm starts a new task after each exit, on this node or on others, and the service is not available meanwhile. A worker
    /// has no list of tasks; its engine logs each exit with an error.
    ///
    /// ## How to fix it
    /// Read the last lines that the program wrote.
    ///
    /// ## When it is wrong
    /// A program that is meant to end with an error code. The check wants three exits in ten minutes, the last one within two.
    /// Where a manager was examined, `service/crash-loop` judges its list of tasks.
    ///
    /// Source: swarmkit `agent/task.go`; moby `daemon/cluster/executor/container/controller.go`.
    "service/crashing-container": Error, "the containers of a service exit again and again";
    healthy "no service has containers that exit again and again";
    needs EngineLog, Tasks, Containers, Apps;
    shows Containers;
    it measures;
    for each Host: run
}

/// How many exits within [`COUNTING_WINDOW`] count, if the last is not older than [`MAX_LAST_EXIT_AGE`].
const MIN_EXITS: u32 = 3;
const COUNTING_WINDOW: SignedDuration = freshness::RECENT;
const MAX_LAST_EXIT_AGE: SignedDuration = freshness::RETRIED;
/// An engine logs the tasks that ended with it as failures, within this time after its next start.
const LOST_TASKS_REPORTED: SignedDuration = SignedDuration::from_secs(15);

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let log = host.log.get()?;
    if ctx.snapshot.tasks.get().is_ok() {
        return Ok(());
    }
    let now = log.now(ctx.snapshot.taken);
    let age = |line: &Line| line.at.map(|at| now.duration_since(at));
    let mut by_service: BTreeMap<&str, (u32, &Line)> = BTreeMap::new();
    let recent = |line: &&Line| {
        is_exit(line) && age(line).is_some_and(|age| age.as_mins() <= COUNTING_WINDOW.as_mins())
    };
    let since_start = engine_starts(log)
        .pop()
        .filter(|start| start.as_member)
        .and_then(|start| start.started.checked_add(LOST_TASKS_REPORTED).ok());
    for line in log
        .lines
        .iter()
        .filter(recent)
        .filter(|line| line.at > since_start)
    {
        let Some(service) = line.fields.get("service.id") else {
            continue;
        };
        let (count, last) = by_service.entry(service).or_insert((0, line));
        *count += line.repeated;
        *last = line;
    }
    for (id, (count, last)) in by_service {
        if count < MIN_EXITS
            || age(last).is_none_or(|age| age.as_secs() > MAX_LAST_EXIT_AGE.as_secs())
        {
            continue;
        }
        let container = exited(ctx, |exited| exited.service.as_str() == id);
        let killed = shows(Kind::Unhealthy, last.error()) || last.error().contains("(137)");
        let cause = if killed {
            None
        } else {
            container.and_then(|(_, exited)| explained(&exited.lines, Writer::Exited, ctx.errors))
        };
        let service = name_of(id, host, container.map(|(_, exited)| exited.name.as_str()));
        let quoted = if !killed && cause.is_none() {
            container
                .map(|(_, exited)| exit_output(exited))
                .unwrap_or_default()
        } else {
            String::new()
        };
        let why = cause
            .as_ref()
            .map(|cause| because(&cause.error.cause()))
            .unwrap_or_default();
        let how = last.error().trim_start_matches("task: ");
        let summary = format!(
            "{service} crashes on {}{why} ({how}, {count} times in 10 minutes){quoted}",
            host.name
        );
        let finding = out.report(
            Subject::Node(host.name.clone()),
            summary,
            Evidence::log(log, last),
        );
        finding
            .confidence(Confidence::Medium)
            .also_affects(Subject::Service(service.clone()));
        finding.logged_service = Some(id.into());
        finding.known_error(cause.as_ref().map(|cause| &cause.error));
        for line in last_lines(container, cause.as_ref()) {
            finding.with(line);
        }
        let ask = step!("shared/ask-manager", Target::AnyManager);
        finding.remedy(match cause {
            Some(cause) => {
                let step = cause.error.with("service", &service).step(host);
                let ask = step.commands().is_empty().then_some(ask);
                remedy!("service/stop-crashing", host, service)
                    .then([step])
                    .on_claim()
                    .then(ask)
            }
            None => remedy!("service/stop-crashing", host, service)
                .then([step!("service/read-container", host, id), ask]),
        });
    }
    Ok(())
}

/// Whether the engine reports the end of a program, or that a health check ended it.
fn is_exit(line: &Line) -> bool {
    line.is_task_failure()
        && (shows(Kind::ProgramEnded, line.error()) || shows(Kind::Unhealthy, line.error()))
}

/// The name of the service, where one of its containers is known: theirs are `SERVICE.SLOT.TASK`.
fn name_of(id: &str, host: &Host, exited: Option<&str>) -> String {
    let containers = host.containers.get().ok();
    let running = containers.and_then(|all| all.iter().find(|one| one.service.as_str() == id));
    let of_exited = || Some(exited?.rsplitn(3, '.').nth(2)?.to_owned());
    running
        .map(|one| one.service_name.clone())
        .or_else(of_exited)
        .unwrap_or_else(|| format!("the service {id}"))
}
