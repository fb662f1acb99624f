mod clean_exits;

use super::cause::Failure;
use swarm_catalogue::{ErrorClass, has_error};
use swarm_facts::service::{Changed, RestartCondition, Service, Task};
use swarm_facts::{NodeName, SignedDuration, Sourced, TaskState};
use swarm_model::phrase::{join_names, times};
use swarm_model::remedies::restart_policy::without_limit;
use swarm_model::tasks::ending::{EndedBy, ended_by};
use swarm_model::tasks::exit_output::{failed_health_check, is_killed};
use swarm_model::tasks::state::Phase;
use swarm_model::tasks::task_slots::{Slot, never_started, nodes_of, seconds_since, wanted_slots};
use swarm_model::tasks::{Purpose, exit_output, purpose};
use swarm_model::{
    CheckContext, CheckResult, Clause, Condition, Confidence, Evidence, Finding, Findings, Remedy,
    ServiceChange, Severity, Step, Subject, Target,
};

check! {
    /// The program of a service exits again and again.
    ///
    /// ## Why it matters
    /// Swarm starts a new task after each exit, so the service is available for seconds at a time and does no
    /// lasting work. Exit code 137 together with a memory limit points to the kernel's OOM killer. The error
    /// `unhealthy container` means that the service's own health check failed and the engine killed the container.
    /// A service that runs now is a warning if its last two tasks exited with 0 within 15 minutes.
    ///
    /// ## How to fix it
    /// Read the last lines that the program wrote. For a failing health check, compare its `start_period` with the
    /// time that the program needs to start.
    ///
    /// ## When it is wrong
    /// A program that is meant to exit belongs in a job, or in a service with `--restart-condition none`. Kills from
    /// outside, such as `docker rm -f`, are a warning once all tasks have run for 90 s. A task that ended with its engine
    /// or its host does not count. Clean exits at least 20 s apart, or with a lengthened restart delay, do not count either if the service has no port, client
    /// or health check. The check assumes that such a service runs on a schedule.
    ///
    /// Source: swarmkit `agent/exec/controller.go`, moby `daemon/cluster/executor/container/errors.go`.
    "service/crash-loop": Error, "the program of the service exits or is killed again and again";
    healthy "no service restarts its tasks in a loop";
    needs Services, Tasks, Nodes, Apps, EngineLog, Connections, DaemonJson;
    shows Running;
    it measures;
    for each Cluster: run
}

/// The longest time from creation to exit of a task that counts as crashed.
const MAX_CRASH_LIFETIME: SignedDuration = SignedDuration::from_secs(90);
/// Replaces [`MAX_CRASH_LIFETIME`] for a task that exited with an error, failed its health check or reached its memory limit.
const MAX_EXPLAINED_CRASH_LIFETIME: SignedDuration = SignedDuration::from_mins(10);
/// The exit code after SIGKILL.
const KILLED: i64 = 137;
/// The exit code after SIGILL.
const ILLEGAL_INSTRUCTION: i64 = 132;
/// How many exits a finding quotes besides the last one.
const EARLIER_EXITS_SHOWN: usize = 2;
/// A slot has recovered once its task has run one and a half times as long as any crashed one, plus this margin.
const RECOVERY_MARGIN_SECS: i64 = 10;

/// Looks at each slot (one replica and its earlier tasks) of each service. A slot loops if its last two or three tasks crashed
/// and the current one has not outlived them. The reason comes from the program's output, its health check or its exit code.
fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let services = ctx.snapshot.services.get()?;
    // Without the tasks and the nodes, the result is unknown rather than healthy.
    ctx.snapshot.tasks.get()?;
    ctx.snapshot.nodes.get()?;

    for (service, availability) in services.iter().zip(ctx.service_vitals()) {
        // Soon after a crash, it may be too early to say whether the service stays up.
        if let Some(gap) = availability.gap()
            && ctx.state_of(service).phase == Phase::AfterCrash
        {
            out.inconclusive(service, gap);
        }
        if let Some(crash_loop) = CrashLoop::find(service, ctx) {
            crash_loop.report(ctx, out)?;
        } else {
            clean_exits::report(service, ctx, out)?;
        }
    }
    Ok(())
}

struct CrashLoop<'a> {
    service: &'a Service,
    slots: Vec<Slot<'a>>,
    looping_slots: usize,
    /// The exits in the slot that has the most, the newest first.
    exits: Vec<&'a Task>,
    /// The newest of `exits`.
    last: &'a Task,
    nodes: Vec<NodeName>,
    failure: Failure<'a>,
}

impl<'a> CrashLoop<'a> {
    fn find(service: &'a Service, ctx: &CheckContext<'a>) -> Option<Self> {
        let slots = wanted_slots(service, ctx);
        let is_down = is_down_for_good(service, &slots, ctx);
        let looping: Vec<Vec<&Task>> = slots
            .iter()
            .filter_map(|slot| find_looping_exits(service, slot, is_down, ctx))
            .collect();
        let exits = looping.iter().max_by_key(|exits| exits.len())?.clone();
        let last = *exits.first()?;

        // Containers are known only on examined nodes, which may run another slot. So search the exits of all slots, starting
        // with `exits`.
        let all_exits: Vec<&Task> = exits
            .iter()
            .chain(looping.iter().flatten())
            .copied()
            .collect();
        let nodes = nodes_of(looping.iter().flatten().copied(), ctx);
        let mut hosts = ctx.snapshot.hosts.iter();
        let is_node_examined = hosts.any(|host| nodes.contains(&host.name));
        let general = general_remedy(service, last, is_node_examined, ctx);

        Some(Self {
            service,
            looping_slots: looping.len(),
            failure: Failure::of_exits(service, &all_exits, general, ctx)?,
            slots,
            exits,
            last,
            nodes,
        })
    }

    fn report(self, ctx: &CheckContext<'a>, out: &mut Findings<'_>) -> CheckResult {
        let services = ctx.snapshot.services.get()?;
        let tasks = ctx.snapshot.tasks.get()?;

        let evidence = Evidence::value(tasks, describe_exit(self.last, ctx));
        let finding = out.report(
            Subject::workload(&self.service.name),
            self.headline(),
            evidence,
        );
        for task in self.exits.iter().skip(1).take(EARLIER_EXITS_SHOWN) {
            finding.with(Evidence::value(tasks, describe_exit(task, ctx)));
        }
        if self.may_be_temporary(ctx) {
            finding.severity(Severity::Warning);
        }
        self.add_kill_evidence(finding, services);
        let tally = format!(
            "{} {}",
            self.describe_ending(),
            self.describe_frequency(ctx)
        );
        finding
            .add_clauses([Clause::Tally(tally)])
            .on_nodes(self.nodes.clone());
        self.add_cause(finding, ctx);

        // The program worked until its health check was changed, so its dependencies are not to blame.
        if failed_health_check(self.last) && self.failure.differs_only_in(Changed::HealthCheck, ctx)
        {
            finding.links.shows = &[Condition::Healthy];
        }
        Ok(())
    }

    /// Shows the memory limit or the health check, if one of them may have killed the task.
    fn add_kill_evidence(&self, finding: &mut Finding, services: &Sourced<Vec<Service>>) {
        let Self { service, last, .. } = *self;
        if service.limits.memory_bytes > 0
            && last.exit_code == Some(KILLED)
            && !failed_health_check(last)
        {
            let mib = service.limits.memory_bytes >> 20;
            finding.with(Evidence::value(
                services,
                format!("{}: memory limit {mib} MiB", service.name),
            ));
            if !self.is_oom() {
                finding.confidence(Confidence::Medium);
            }
        }

        if self.failure.health.is_none()
            && failed_health_check(last)
            && let [_, command @ ..] = &service.health_test[..]
        {
            // The output of the health check is on another node, so show its command, which follows `CMD` or `CMD-SHELL`.
            finding.with(Evidence::value(
                services,
                format!("its health check: {}", command.join(" ")),
            ));
        }
    }

    fn describe_frequency(&self, ctx: &CheckContext<'_>) -> String {
        let mut text = times(self.exits.len());
        if let [newest, .., oldest] = self.exits[..] {
            text += &format!(
                " in {} s",
                seconds_since(oldest.created, ctx) - seconds_since(newest.since, ctx)
            );
        }
        if self.looping_slots > 1 {
            text += &format!(" in each of {} slots", self.looping_slots);
        }
        text
    }

    fn fails_health_check(&self) -> bool {
        self.failure.is_stopped_by_health_check() || failed_health_check(self.last)
    }

    fn headline(&self) -> String {
        let service = self.service;
        let name = &service.name;
        let nodes = join_names(&self.nodes);
        if self.fails_health_check() {
            return format!("{name}'s health check fails on {nodes}");
        }

        // `health_test` is `CMD` or `CMD-SHELL` followed by the command, or `NONE` alone.
        let has_health_check = service.health_test.len() > 1;
        match self.last.exit_code {
            Some(KILLED) if service.limits.memory_bytes > 0 => {
                let limit = service.limits.memory_bytes / (1 << 20);
                let probably = if self.is_oom() { "" } else { ", probably" };
                format!(
                    "{name} is killed on {nodes}{probably} by the OOM killer at its memory limit of {limit} MiB"
                )
            }
            Some(KILLED) => format!("{name} is killed on {nodes}"),
            // A failed health check also leaves exit code 0, if the program exits cleanly on SIGTERM.
            Some(0) if has_health_check => {
                format!("{name} exits on {nodes}, by itself or because its health check fails")
            }
            Some(0) => format!("{name} exits by itself on {nodes}"),
            _ => format!("{name} crashes on {nodes}"),
        }
    }

    /// How the last task ended, worded to stand before "4 times".
    fn describe_ending(&self) -> String {
        if self.fails_health_check() {
            let how = if self.failure.is_stopped_by_health_check() {
                "stopped"
            } else {
                "killed"
            };
            return format!("the engine {how} its task");
        }
        match self.last.exit_code {
            Some(code) => format!("exit code {code},"),
            None => format!("{},", self.last.error),
        }
    }

    /// A server that the service needs, and that came up only after swarm had given up.
    fn late_server(&self, ctx: &CheckContext<'a>) -> Option<&'a str> {
        let needed = self.failure.needed_service(ctx)?;
        (self.is_given_up() && needed.came_after(self.last)).then_some(needed.service.name.as_str())
    }

    /// Whether swarm has stopped restarting the service because it reached the limit of its restart policy.
    fn is_given_up(&self) -> bool {
        self.service.has_restart_limit() && self.slots.iter().all(|slot| slot.current().is_none())
    }

    fn is_oom(&self) -> bool {
        self.failure
            .container
            .is_some_and(|(_, exited)| exited.oom_killed)
    }

    /// Whether the exits may end by themselves, or have ended.
    fn may_be_temporary(&self, ctx: &CheckContext<'_>) -> bool {
        // A client that is deployed with its server often exits once or twice before the server answers.
        if self.exits.len() < 3 && !is_killed(self.last) && !self.is_given_up() {
            return true;
        }

        // Kills from outside, such as `docker rm -f`, are over once every slot has had a running task for a while.
        let is_steady = |slot: &Slot<'_>| {
            slot.running()
                .is_some_and(|task| ctx.age_of(task.since) > MAX_CRASH_LIFETIME)
        };
        let was_killed_from_outside = |task: &&Task| {
            is_killed(task) && !is_ended_by_health_check_or_oom(self.service, task, ctx)
        };
        self.exits.iter().all(was_killed_from_outside) && self.slots.iter().all(is_steady)
    }

    fn add_cause(&self, finding: &mut Finding, ctx: &CheckContext<'a>) {
        let service = self.service;
        if let Some(server) = self.late_server(ctx) {
            self.failure.add_evidence(finding, ctx);
            let cause = format!("it needs {server}, which started only after the last attempt");
            finding
                .add_clauses([Clause::Because(cause)])
                .remedy(without_limit(service));
        } else {
            self.failure.explain(finding, ctx);
            let start = self.is_given_up().then(|| {
                step!(
                    "service/start-given-up",
                    Target::AnyManager,
                    service = service.name
                )
            });
            finding.remedy = finding.remedy.take().map(|remedy| remedy.then(start));
        }
    }
}

/// Whether no task runs, and a single exit in a slot already shows that restarts will not help.
fn is_down_for_good<'a>(service: &'a Service, slots: &[Slot<'a>], ctx: &CheckContext<'a>) -> bool {
    if slots.iter().any(|slot| slot.running().is_some()) {
        return false;
    }

    let last_exits: Vec<&Task> = slots
        .iter()
        .filter_map(|slot| slot.ended().next())
        .collect();
    let is_restarting = slots.iter().any(|slot| slot.current().is_some());
    // Two tasks that fail their health check prove as much as one task that fails it twice.
    let several_are_unhealthy = last_exits
        .iter()
        .filter(|task| failed_health_check(task))
        .count()
        > 1;
    if several_are_unhealthy {
        return true;
    }

    let advice = remedy!(
        "service/stop-crashing",
        Target::AnyManager,
        service = service.name
    );
    is_restarting
        && Failure::of_exits(service, &last_exits, advice, ctx)
            .is_some_and(|failure| failure.has_wrong_setting(ctx))
}

/// The exits in a row that make a loop, the newest first. If the service `is_down_for_good`, a single exit is enough.
fn find_looping_exits<'a>(
    service: &Service,
    slot: &Slot<'a>,
    is_down_for_good: bool,
    ctx: &CheckContext<'_>,
) -> Option<Vec<&'a Task>> {
    // Between two exits a container may fail to start at all, for example when memory is short.
    let exits: Vec<&Task> = slot
        .ended()
        .filter(|task| !never_started(task))
        .take_while(|task| is_crash(service, task, ctx))
        .collect();
    // Tasks that the node refuses to start are the subject of other checks.
    if !slot.refused(ctx).is_empty() {
        return None;
    }
    let newest = exits.first()?;

    // Two failures make a loop. Clean exits need a third, and so do kills from outside if the next task runs.
    let all_failed = exits.iter().all(|task| {
        let is_kill_with_running_successor = is_killed(task) && slot.running().is_some();
        task.state == TaskState::Failed && !is_kill_with_running_successor
    });
    let min_exits = if all_failed || is_ended_by_health_check_or_oom(service, newest, ctx) {
        2
    } else {
        3
    };
    if exits.len() < min_exits && !is_down_for_good {
        return None;
    }

    // The slot has recovered if its task has clearly outlived the earlier ones.
    let longest_secs = exits
        .iter()
        .map(|task| lifetime_secs(task, ctx))
        .max()
        .unwrap_or(0);
    let recovery_secs = longest_secs + longest_secs / 2 + RECOVERY_MARGIN_SECS;
    let has_recovered = slot.running().is_some_and(|task| {
        // The crashes of another version say nothing about this one.
        newest.template != task.template || seconds_since(task.since, ctx) > recovery_secs
    });
    if has_recovered { None } else { Some(exits) }
}

fn is_crash(service: &Service, task: &Task, ctx: &CheckContext<'_>) -> bool {
    let has_failed = task.exit_code.is_some_and(|code| code != 0);
    let max_lifetime = if has_failed || is_ended_by_health_check_or_oom(service, task, ctx) {
        MAX_EXPLAINED_CRASH_LIFETIME
    } else {
        MAX_CRASH_LIFETIME
    };

    exited_unexpectedly(service, task, ctx)
        && lifetime_secs(task, ctx) <= max_lifetime.as_secs()
        && ended_by(task, service, ctx) != EndedBy::Shutdown
}

fn lifetime_secs(task: &Task, ctx: &CheckContext<'_>) -> i64 {
    seconds_since(task.created, ctx) - seconds_since(task.since, ctx)
}

fn describe_exit(task: &Task, ctx: &CheckContext<'_>) -> String {
    let life = lifetime_secs(task, ctx);
    let error = if task.error.is_empty() {
        "exit code 0"
    } else {
        &task.error
    };
    format!(
        "task {}: {} {life} s after it was created: {error}",
        task.id, task.state
    )
}

fn is_ended_by_health_check_or_oom(service: &Service, task: &Task, ctx: &CheckContext<'_>) -> bool {
    matches!(
        ended_by(task, service, ctx),
        EndedBy::HealthCheck | EndedBy::MemoryLimit
    )
}

/// Whether the program ended with an error, or ended cleanly although its service is meant to keep running.
fn exited_unexpectedly(service: &Service, task: &Task, ctx: &CheckContext<'_>) -> bool {
    let has_to_run =
        || service.restart == RestartCondition::Any && purpose(service, ctx) == Purpose::Run;
    has_error(ErrorClass::ProgramEnded, &task.error)
        || (task.state == TaskState::Complete && has_to_run())
}

/// A memory limit in MiB that is worth a try: twice the old one, and enough for most runtimes.
fn raised_mib(bytes: i64) -> i64 {
    (bytes >> 20).saturating_mul(2).max(256)
}

/// Whether the command, or the default one of a base image, only reads commands from its input.
fn is_interactive(service: &Service) -> bool {
    const PROGRAMS: &[&str] = &["sh", "bash", "ash", "python", "python3", "node"];
    const IMAGES: &[&str] = &[
        "alpine", "busybox", "centos", "debian", "fedora", "ubuntu", "python", "node",
    ];

    let command_line: Vec<_> = service.command.iter().chain(&service.args).collect();
    match command_line[..] {
        [] => IMAGES.contains(&swarm_facts::service::base_name(&service.image)),
        [program] => program
            .rsplit('/')
            .next()
            .is_some_and(|name| PROGRAMS.contains(&name)),
        _ => false,
    }
}

/// The remedy if the program's output shows no cause. `is_node_examined` says whether the doctor ran on a node of the crashes.
fn general_remedy(
    service: &Service,
    task: &Task,
    is_node_examined: bool,
    ctx: &CheckContext<'_>,
) -> Remedy {
    let name = &service.name;
    let stop_crashing = remedy!("service/stop-crashing", Target::AnyManager, service = name);
    if failed_health_check(task) {
        let wait = step!("service/give-start-period", Target::AnyManager, name);
        if is_node_examined {
            return stop_crashing.then([wait]);
        }
        return stop_crashing.then([
            step!("service/see-health-output", Target::AnyManager),
            wait.instead(),
        ]);
    }

    let step = match task.exit_code {
        Some(KILLED) if service.limits.memory_bytes > 0 => {
            let text = "raise the limit, or reduce the program's memory use. Raise it again if the kills continue";
            Step::update(
                name,
                text,
                [ServiceChange::MemoryLimit(raised_mib(
                    service.limits.memory_bytes,
                ))],
            )
        }
        Some(ILLEGAL_INSTRUCTION) => step!("service/change-cpu-type", Target::AnyManager, name),
        Some(0) if is_interactive(service) => {
            step!("service/give-terminal", Target::AnyManager, name)
        }
        Some(0) => step!("service/stay-in-foreground", Target::AnyManager, name),
        _ if is_node_examined
            && exit_output::find_exited_container(ctx, |ended| ended.service == service.id)
                .is_none() =>
        {
            step!("service/read-missed-lines", Target::AnyManager, name)
        }
        _ if is_node_examined => step!("service/read-last-lines", Target::AnyManager, name),
        _ => {
            let steps = [
                step!("service/read-last-lines", Target::AnyManager, name),
                step!("service/see-its-node", Target::AnyManager),
            ];
            return stop_crashing.then(steps);
        }
    };
    stop_crashing.then([step])
}
