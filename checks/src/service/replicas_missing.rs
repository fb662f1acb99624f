use super::exit::Exit;
use super::unallocated::Unallocated;
use swarm_facts::TaskState;
use swarm_facts::service::{RestartCondition, Service, Task};
use swarm_model::phrase::join_names;
use swarm_model::remedies::restart_policy::without_limit;
use swarm_model::settling::Settling;
use swarm_model::tasks::state::Phase;
use swarm_model::tasks::task_slots::{nodes_of, seconds_since, slots};
use swarm_model::{
    CheckContext, CheckResult, Condition, Evidence, Findings, Remedy, ServiceChange, Step, Subject,
    Target,
};

check! {
    /// Fewer tasks of a service run than it wants.
    ///
    /// ## Why it matters
    /// The service has less capacity than configured, or none. Usually another finding names the cause. Where none
    /// does, the tasks are stuck: not allocated, not accepted by their node, or preparing without end.
    ///
    /// ## How to fix it
    /// The state of the tasks shows what they wait for: `new` for addresses of a network, `assigned` for the node,
    /// `preparing` for an image, a volume or a network, `starting` for the health check.
    ///
    /// ## When it is wrong
    /// Pulling a large image may take longer than the three minutes that this check allows. Until then a service without
    /// any running task counts as starting, and so does one that lost tasks in a restart of their node.
    ///
    /// Source: swarmkit `api/types.proto`, the states of a task; `manager/orchestrator/`.
    "service/replicas-missing": Error, "fewer tasks run than the service wants";
    healthy "every service runs as many tasks as it wants";
    needs Services, Tasks, Nodes, EngineLog, Apps;
    shows Replicas;
    may rest on Session;
    it measures;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    if let Some(gap) = Settling::new(ctx).unfinished(ctx) {
        out.inconclusive(Subject::Cluster, gap);
    }
    let services = ctx.snapshot.services.get()?;
    let tasks = ctx.snapshot.tasks.get()?;
    ctx.snapshot.nodes.get()?;
    for (service, vital) in services.iter().zip(ctx.service_vitals()) {
        let state = ctx.state_of(service);
        if let Some(gap) = vital.gap()
            && state.phase == Phase::Starting
        {
            out.inconclusive(service, gap);
        }
        let stuck: Vec<&Task> = state.stuck().iter().filter_map(|id| ctx.task(id)).collect();
        let Some(first) = stuck.first() else { continue };
        let (wanted, running, slots) = (state.wanted, state.running.len(), slots(service, ctx));
        let failed = || {
            slots
                .iter()
                .filter(|slot| slot.running().is_none())
                .find_map(|slot| slot.ended().next())
        };
        let at = nodes_of(stuck.iter().copied(), ctx);
        let place = if at.is_empty() {
            String::new()
        } else {
            format!(" on {}", join_names(&at))
        };
        let unallocated = if first.state == TaskState::New {
            Unallocated::find(service, first, services, ctx)
        } else {
            None
        };
        let ended: Vec<&Task> = if matches!(first.state, TaskState::Failed | TaskState::Ready) {
            failed().into_iter().collect()
        } else {
            Vec::new()
        };
        let exit = Exit::new(service, &ended, |_| false, ctx);
        let why = exit.why();
        let summary = format!(
            "{} runs {running} of {wanted} tasks because {}{why}",
            service.name,
            match (&first.state, failed(), service.restart_delay) {
                (TaskState::Ready, Some(last), Some(delay)) => format!(
                    "its last task exited and the next waits for a restart delay of {delay} s{place} ({})",
                    last.error
                ),
                _ => standing(
                    service,
                    first,
                    wanted - running,
                    &place,
                    unallocated.as_ref()
                ),
            }
        );
        let shown = |task: &Task| {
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
        };
        let subject = Subject::Service(service.name.clone());
        let finding = out.report(subject, summary, Evidence::value(tasks, shown(first)));
        for other in stuck.iter().skip(1).take(3) {
            finding.with(Evidence::value(tasks, shown(other)));
        }
        if let Some(reason) = &unallocated {
            reason.show(finding);
        }
        finding.on_nodes(at.iter().cloned());
        // A node without a session confirms no task.
        if matches!(first.state, TaskState::Assigned | TaskState::Accepted) {
            finding.rests_on(Condition::Session);
        }
        exit.show(finding, ctx);
        let general = remedy(service, first, at.first().cloned());
        let of_cause = if ended.is_empty() {
            None
        } else {
            exit.remedy(Target::manager(at.first().cloned()), ctx)
        };
        finding.remedy(match (&unallocated, of_cause) {
            (Some(reason), _) => reason.remedy(service),
            (None, Some(of_cause)) => of_cause.then(general.steps),
            (None, None) => general,
        });
    }
    Ok(())
}

/// In which state the missing tasks are.
fn standing(
    service: &Service,
    task: &Task,
    missing: usize,
    place: &str,
    unallocated: Option<&Unallocated<'_>>,
) -> String {
    let error = &task.error;
    let (is, has) = if missing == 1 {
        ("is", "has")
    } else {
        ("are", "have")
    };
    match &task.state {
        TaskState::New => {
            let why = "the managers have not allocated a network address".to_owned();
            format!(
                "{} ({missing} {is} new)",
                unallocated.map_or(why, Unallocated::describe)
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
            let who = if service.has_restart_limit() {
                "the restart policy starts"
            } else {
                "swarm has started"
            };
            format!("{missing} {has} exited{place} and {who} no replacement ({error})")
        }
        other => format!("{missing} {is} {other}{place}"),
    }
}

fn remedy(service: &Service, task: &Task, node: Option<swarm_facts::NodeName>) -> Remedy {
    let (node, name) = (Target::manager(node), &service.name);
    // A single task without a port may be meant to run once.
    let is_server = !service.job && (service.replicas != Some(1) || !service.ports.is_empty());
    let step = match &task.state {
        TaskState::New => step!("service/count-addresses", Target::AnyManager, name),
        TaskState::Assigned => step!("service/check-session", node),
        TaskState::Accepted | TaskState::Preparing => step!("service/check-engine", node),
        TaskState::Ready => step!("service/shorten-delay", Target::AnyManager, name),
        TaskState::Starting => step!("service/read-health-output", Target::AnyManager, name),
        TaskState::Failed | TaskState::Rejected => match service.restart {
            RestartCondition::None if is_server => {
                return without_limit(service).not_automatic(service.ports.is_empty());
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
