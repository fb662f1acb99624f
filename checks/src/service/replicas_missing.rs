use super::cause::Failure;
use super::tasks::unallocated::Unallocated;
use swarm_facts::service::{RestartCondition, Service, Task};
use swarm_facts::{NodeName, TaskState};
use swarm_model::phrase::join_names;
use swarm_model::remedies::restart_policy::without_limit;
use swarm_model::settling::Settling;
use swarm_model::tasks::purpose::has_clients;
use swarm_model::tasks::state::Phase;
use swarm_model::tasks::task_slots::{nodes_of, seconds_since, wanted_slots};
use swarm_model::{
    CheckContext, CheckResult, Clause, Condition, Evidence, ExplanationDepth, Finding, Findings,
    Look, Remedy, ServiceChange, Step, Subject, Target,
};

check! {
    /// A service has fewer running tasks than it should.
    ///
    /// ## Why it matters
    /// The service has less capacity than configured, or none. Usually another finding names the cause. If none
    /// does, the tasks are stuck: not allocated, not accepted by their node, or preparing without end.
    ///
    /// ## How to fix it
    /// Check the state of the tasks to see what they are waiting for. A `new` task waits for network addresses, and an
    /// `assigned` task for its node. A `preparing` task waits for an image, a volume or a network, and a `starting` task
    /// for its health check.
    ///
    /// ## When it is wrong
    /// Pulling a large image may take longer than the three minutes that this check allows. Until then a service without
    /// any running task counts as starting, and so does one that lost tasks in a restart of their node.
    ///
    /// Source: swarmkit `api/types.proto`, the states of a task; `manager/orchestrator/`.
    "service/replicas-missing": Error, "fewer tasks run than the service wants";
    healthy "every service runs as many tasks as it wants";
    needs Services, Tasks, Nodes, EngineLog, Apps, Connections;
    shows Replicas;
    may rest on Session;
    it measures;
    for each Cluster: run
}

/// How many stuck tasks a finding shows as evidence, besides the first.
const MAX_FURTHER_TASKS_SHOWN: usize = 3;

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    // While the swarm is still settling, missing tasks may come back by themselves.
    let settling = Settling::new(ctx);
    if let Some(gap) = settling.unfinished(ctx) {
        out.inconclusive(Subject::Cluster, gap);
        for node in settling.awaited() {
            out.wants(Look::Node(node.clone()));
        }
    }
    let services = ctx.snapshot.services.get()?;
    // Without the tasks and the nodes, the result is unknown rather than healthy.
    ctx.snapshot.tasks.get()?;
    ctx.snapshot.nodes.get()?;

    for (service, availability) in services.iter().zip(ctx.service_vitals()) {
        let state = ctx.state_of(service);
        // It is too early to judge a service that is still starting.
        if let Some(gap) = availability.gap()
            && state.phase == Phase::Starting
        {
            out.inconclusive(service, gap);
        }
        let stuck: Vec<&Task> = state.stuck().iter().filter_map(|id| ctx.task(id)).collect();
        report(service, &stuck, ctx, out)?;
    }
    Ok(())
}

/// The missing tasks of a service, represented by the first one that is stuck.
struct Shortage<'a> {
    service: &'a Service,
    task: &'a Task,
    nodes: Vec<NodeName>,
    /// The task that ended last in an empty slot, if the stuck task has failed or waits for a restart.
    ended: Option<&'a Task>,
    unallocated: Option<Unallocated<'a>>,
}

fn report<'a>(
    service: &'a Service,
    stuck: &[&'a Task],
    ctx: &CheckContext<'a>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let Some(&task) = stuck.first() else {
        return Ok(());
    };
    let services = ctx.snapshot.services.get()?;
    let tasks = ctx.snapshot.tasks.get()?;

    // A task is `ready` while it waits for the restart delay, so its predecessor has ended.
    let ended = match task.state {
        TaskState::Failed | TaskState::Ready => last_ended_task(service, ctx),
        _ => None,
    };
    let unallocated = match task.state {
        TaskState::New => Unallocated::find(service, task, services, ctx),
        _ => None,
    };
    let shortage = Shortage {
        service,
        task,
        nodes: nodes_of(stuck.iter().copied(), ctx),
        ended,
        unallocated,
    };

    let subject = Subject::Service(service.name.clone());
    let evidence = Evidence::value(tasks, describe_task(task, ctx));
    let (headline, reason) = summarize(&shortage, ctx);
    let finding = out
        .report(subject, headline, evidence)
        .add_clauses([reason]);
    for other in stuck.iter().skip(1).take(MAX_FURTHER_TASKS_SHOWN) {
        finding.with(Evidence::value(tasks, describe_task(other, ctx)));
    }
    if let Some(reason) = &shortage.unallocated {
        reason.add_evidence(finding);
    }
    finding.on_nodes(shortage.nodes.iter().cloned());

    // A node that has no session with a manager cannot confirm a task.
    if matches!(task.state, TaskState::Assigned | TaskState::Accepted) {
        finding.may_be_caused_by(Condition::Session);
    }
    add_cause(finding, &shortage, ctx);
    Ok(())
}

fn last_ended_task<'a>(service: &'a Service, ctx: &CheckContext<'a>) -> Option<&'a Task> {
    wanted_slots(service, ctx)
        .iter()
        .filter(|slot| slot.running().is_none())
        .find_map(|slot| slot.ended().next())
}

fn describe_task(task: &Task, ctx: &CheckContext<'_>) -> String {
    let error = if task.error.is_empty() {
        &task.message
    } else {
        &task.error
    };
    format!(
        "task {}: {} for {} s: {error}",
        task.id,
        task.state,
        seconds_since(task.since, ctx)
    )
}

fn summarize(shortage: &Shortage<'_>, ctx: &CheckContext<'_>) -> (String, Clause) {
    let service = shortage.service;
    let state = ctx.state_of(service);
    let wanted = state.wanted;
    let running = state.running.len();
    let place = if shortage.nodes.is_empty() {
        String::new()
    } else {
        format!(" on {}", join_names(&shortage.nodes))
    };

    let reason = match (&shortage.task.state, shortage.ended, service.restart_delay) {
        (TaskState::Ready, Some(last), Some(delay)) => format!(
            "its last task exited and the next waits for a restart delay of {delay} s{place} ({})",
            last.error
        ),
        _ => describe_missing_tasks(shortage, wanted - running, &place),
    };
    let headline = format!("{} runs {running} of {wanted} tasks", service.name);
    (headline, Clause::Because(reason))
}

fn describe_missing_tasks(shortage: &Shortage<'_>, missing: usize, place: &str) -> String {
    let Shortage {
        service,
        task,
        unallocated,
        ..
    } = shortage;
    let error = &task.error;
    let is = if missing == 1 { "is" } else { "are" };
    let has = if missing == 1 { "has" } else { "have" };

    match &task.state {
        TaskState::New => {
            let default_reason = "the managers have not allocated a network address".to_owned();
            format!(
                "{} ({missing} {is} new)",
                unallocated
                    .as_ref()
                    .map_or(default_reason, Unallocated::describe)
            )
        }
        TaskState::Pending => format!("{missing} {is} pending{place}: {error}"),
        TaskState::Assigned | TaskState::Accepted => {
            format!("{missing} {is} assigned{place} but not yet accepted")
        }
        TaskState::Preparing => format!("{missing} {is} stuck preparing{place}"),
        TaskState::Starting => {
            format!("{missing} {has} started{place} but the health check does not pass")
        }
        TaskState::Failed | TaskState::Rejected => {
            let no_replacement = if service.has_restart_limit() {
                "the restart policy starts no replacement"
            } else {
                "swarm has started no replacement"
            };
            format!("{missing} {has} exited{place} and {no_replacement} ({error})")
        }
        other => format!("{missing} {is} {other}{place}"),
    }
}

fn add_cause<'a>(finding: &mut Finding, shortage: &Shortage<'a>, ctx: &CheckContext<'a>) {
    let service = shortage.service;
    finding.depth = ExplanationDepth::Symptom;
    if let Some(reason) = &shortage.unallocated {
        finding.remedy(reason.remedy(service));
        return;
    }

    let general = remedy_for_state(
        service,
        shortage.task,
        Target::manager(shortage.nodes.first().cloned()),
        ctx,
    );
    let Some(failure) = Failure::of_exits(service, shortage.ended.as_slice(), general.clone(), ctx)
    else {
        finding.remedy(general);
        return;
    };
    failure.explain(finding, ctx);
    // Once the cause is removed, the task still has to be started.
    if let Some(remedy) = finding.remedy.take() {
        let is_included = |step: &Step| {
            remedy
                .steps
                .iter()
                .any(|other| other.commands() == step.commands())
        };
        let missing = Vec::from_iter(general.steps.into_iter().filter(|step| !is_included(step)));
        finding.remedy(remedy.then(missing));
    }
}

fn remedy_for_state(
    service: &Service,
    task: &Task,
    node: Target,
    ctx: &CheckContext<'_>,
) -> Remedy {
    let name = &service.name;
    // A single task without a port may be meant to run once.
    let is_server = !service.job && (service.replicas != Some(1) || !service.ports.is_empty());

    let step = match &task.state {
        TaskState::New => step!("service/count-addresses", Target::AnyManager, name),
        TaskState::Assigned => step!("service/check-session", node),
        TaskState::Accepted | TaskState::Preparing => step!("service/check-engine", node),
        // Without clients, the long delay is probably the schedule of a job.
        TaskState::Ready if !has_clients(service, ctx) => {
            step!("service/run-job-again", Target::AnyManager, name)
        }
        TaskState::Ready => step!("service/shorten-delay", Target::AnyManager, name),
        TaskState::Starting => step!("service/read-health-output", Target::AnyManager, name),
        TaskState::Failed | TaskState::Rejected => match service.restart {
            RestartCondition::None if is_server => {
                let may_be_meant_to_exit = service.ports.is_empty();
                return without_limit(service).not_automatic(may_be_meant_to_exit);
            }
            RestartCondition::OnFailure | RestartCondition::Any if service.restart_attempts > 0 => {
                let text = "its restart attempts (max_attempts) are used up: fix what made it exit, then start it again without that limit";
                Step::update(
                    name,
                    text,
                    [ServiceChange::AttemptsUnlimited, ServiceChange::Force],
                )
            }
            _ => step!("service/start-again", Target::AnyManager, name),
        },
        _ => step!("service/list-tasks", Target::AnyManager, name),
    };
    remedy!("service/start-missing-tasks", Target::AnyManager, name).then([step])
}
