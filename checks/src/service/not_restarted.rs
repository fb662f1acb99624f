use swarm_facts::service::{RestartCondition, Service, Task};
use swarm_facts::swarm::Node;
use swarm_facts::{SignedDuration, TaskState};
use swarm_model::placement::has_to_run;
use swarm_model::remedies::restart_policy::without_limit;
use swarm_model::tasks::ending::{EndedBy, ended_by, has_outlived_start};
use swarm_model::tasks::purpose::{Purpose, has_clients, purpose, was_meant_to_go_on};
use swarm_model::tasks::task_slots::{nodes_of, not_replaced, seconds_since, wanted_slots};
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings, Severity, Subject};

check! {
    /// A task ended without an error, and the restart policy of its service starts no other.
    ///
    /// ## Why it matters
    /// Most servers exit with code 0 when they get SIGTERM, for example at a reboot of their node. With the restart
    /// condition `on-failure` or `none`, swarm treats such an exit as a finished job. Also, `max_attempts` counts every
    /// replacement of a task, even after a drain or a node outage. Without a `window`, the count never resets to 0. The
    /// service then stays at 0/1, and no task shows an error.
    ///
    /// ## How to fix it
    /// Use the condition `any` without `max_attempts` for each program that has to run permanently.
    ///
    /// ## When it is wrong
    /// The program is meant to exit, such as a long migration. An exit with 0 is reported only if the service has clients or the
    /// condition `any`. With `on-failure` it is also reported if the task has a health check, ran for five minutes or ended with
    /// its engine. A job (`--mode replicated-job`) is never reported.
    ///
    /// Source: swarmkit `manager/orchestrator/restart/restart.go`, `shouldRestart`; moby#38322, moby#32416.
    "service/not-restarted": Error, "the restart policy leaves a service without its tasks";
    healthy "no restart policy leaves a service without its tasks";
    needs Services, Tasks, Nodes, EngineLog;
    explains Replicas;
    it measures;
    for each Cluster: run
}

/// How long swarm may take to create the tasks after a service has changed.
const UPDATE_GRACE: SignedDuration = SignedDuration::from_secs(5);

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let services = ctx.snapshot.services.get()?;
    // Without the list of tasks, the result is unknown rather than healthy.
    ctx.snapshot.tasks.get()?;
    let nodes = ctx.snapshot.nodes.get()?;

    for service in services.iter() {
        if may_lack_tasks(service, ctx)
            && let Some((task, reason)) = find_unreplaced_task(service, nodes, ctx)
        {
            report(service, task, reason, ctx, out)?;
        }
    }
    Ok(())
}

/// Whether the restart policy may have left a slot empty. Jobs and scheduled services are meant to end, so they do not count.
fn may_lack_tasks(service: &Service, ctx: &CheckContext<'_>) -> bool {
    if service.job || !service.has_restart_limit() {
        return false;
    }

    // A slot that swarm has given up is missing from the wanted slots. A global service has no replica count, so it always qualifies.
    let may_have_empty_slot = service
        .replicas
        .is_none_or(|wanted| (wanted_slots(service, ctx).len() as u64) < wanted);
    may_have_empty_slot
        && ctx.age_of(service.updated) > UPDATE_GRACE
        && !runs_on_schedule(service, ctx)
}

fn runs_on_schedule(service: &Service, ctx: &CheckContext<'_>) -> bool {
    purpose(service, ctx) == Purpose::Repeat
}

fn find_unreplaced_task<'a>(
    service: &'a Service,
    nodes: &[Node],
    ctx: &CheckContext<'a>,
) -> Option<(&'a Task, Reason)> {
    // A service that others connect to has to keep running. Any other service may be meant to exit.
    let is_needed = has_clients(service, ctx);
    not_replaced(service, ctx)
        .into_iter()
        .filter(|task| is_still_wanted(task, service, nodes))
        .filter(|task| is_needed || was_meant_to_go_on(service, task, ctx))
        .find_map(|task| Some((task, Reason::find(service, task)?)))
}

/// The task of a global service is wanted only while the service has to run on its node.
fn is_still_wanted(task: &Task, service: &Service, nodes: &[Node]) -> bool {
    let is_replicated = service.replicas.is_some();
    is_replicated
        || nodes
            .iter()
            .any(|node| has_to_run(service, node) && task.node.as_ref() == Some(&node.id))
}

fn report(
    service: &Service,
    task: &Task,
    reason: Reason,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let services = ctx.snapshot.services.get()?;
    let tasks = ctx.snapshot.tasks.get()?;

    let name = &service.name;
    let ended_with_engine = ended_by(task, service, ctx) == EndedBy::Shutdown;
    let how = if ended_with_engine {
        "ended with its engine"
    } else if task.state == TaskState::Complete {
        "exited with code 0"
    } else {
        "was shut down"
    };
    let policy = reason.describe(service);
    let summary = format!("a task of {name} {how} and is not replaced because {policy}");

    let ago = seconds_since(task.since, ctx);
    let task_text = format!(
        "task {}: {} for {ago} s, and the last one of its slot",
        task.id, task.state
    );
    let condition = service.restart;
    let policy_text = format!(
        "{name}: restart condition {condition}, max attempts {}",
        service.restart_attempts
    );
    let finding = out.report(
        Subject::Service(name.clone()),
        summary,
        Evidence::value(tasks, task_text),
    );
    finding
        .with(Evidence::value(services, policy_text))
        .on_nodes(nodes_of([task], ctx));

    // A task that ran for only seconds may have finished just as its engine went down.
    let was_cut_short = ended_with_engine && has_outlived_start(task);
    let may_be_job =
        !has_clients(service, ctx) && task.state == TaskState::Complete && !was_cut_short;
    if may_be_job {
        finding
            .severity(Severity::Warning)
            .confidence(Confidence::Medium);
    }
    finding.remedy(without_limit(service).not_automatic(may_be_job));
    Ok(())
}

/// The part of the restart policy that prevents a new task.
#[derive(Clone, Copy)]
enum Reason {
    Condition,
    Attempts,
}

impl Reason {
    fn find(service: &Service, last: &Task) -> Option<Self> {
        match service.restart {
            RestartCondition::None => Some(Self::Condition),
            RestartCondition::OnFailure if last.state == TaskState::Complete => {
                Some(Self::Condition)
            }
            _ => (service.restart_attempts > 0).then_some(Self::Attempts),
        }
    }

    fn describe(self, service: &Service) -> String {
        match self {
            Self::Condition => format!("its restart condition is {}", service.restart),
            Self::Attempts => {
                format!(
                    "its restart attempts are used up (max_attempts {})",
                    service.restart_attempts
                )
            }
        }
    }
}
