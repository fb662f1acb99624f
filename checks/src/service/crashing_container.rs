use std::collections::{BTreeMap, BTreeSet};
use swarm_catalogue::claim::Writer;
use swarm_catalogue::{ErrorClass, has_error};
use swarm_facts::log::{Line, Log};
use swarm_facts::{Host, SignedDuration, Sourced, Timestamp};
use swarm_model::KnownRemedy as _;
use swarm_model::engine_history::engine_starts;
use swarm_model::freshness;
use swarm_model::tasks::exit_output::{
    Explained, exit_output, explain_last_lines, find_exited_container, last_lines,
};
use swarm_model::{
    CheckContext, CheckResult, Clause, Confidence, Evidence, Findings, Remedy, Subject, Target,
};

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
    /// The program is meant to end with an error code. The check needs three exits in ten minutes, the last within two minutes.
    /// It cannot tell yet while a new container has run for longer than those before it, as after a repair. A worker
    /// does not know the releases, so it counts the exits of all of them.
    /// If a manager was examined, `service/crash-loop` uses its list of tasks instead.
    ///
    /// Source: swarmkit `agent/task.go`; moby `daemon/cluster/executor/container/controller.go`.
    "service/crashing-container": Error, "the containers of a service exit again and again";
    healthy "no service has containers that exit again and again";
    needs EngineLog, Tasks, Containers, Apps;
    shows Containers;
    it measures;
    for each Host: run
}

/// A finding needs this many exits within [`COUNTING_WINDOW`], the last within [`MAX_LAST_EXIT_AGE`].
const MIN_EXITS: u32 = 3;
const COUNTING_WINDOW: SignedDuration = freshness::RECENT;
const MAX_LAST_EXIT_AGE: SignedDuration = freshness::RETRIED;
/// The least time for which a new container has to run before the exits count as over.
const MIN_RECOVERY: SignedDuration = SignedDuration::from_secs(30);
/// How long swarm usually takes at most to replace a task. The default delay is 5 s.
const MAX_RESTART_DELAY: SignedDuration = SignedDuration::from_secs(15);
/// Within this time after a restart, the engine logs a failure for each task that ended when the engine stopped.
const LOST_TASK_REPORT_WINDOW: SignedDuration = SignedDuration::from_secs(15);

struct Exits<'a> {
    count: u32,
    /// The oldest first.
    times: Vec<Timestamp>,
    last: &'a Line,
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let log = host.log.get()?;
    // If a manager's list of tasks is known, `service/crash-loop` reports these exits.
    let is_task_list_known = ctx.snapshot.tasks.get().is_ok();
    if is_task_list_known || host.is_outside_swarm() {
        return Ok(());
    }

    let now = log.now(ctx.snapshot.taken);
    for (service_id, exits) in count_exits_by_service(log, now) {
        let is_recent = exits
            .last
            .at
            .is_some_and(|at| now.duration_since(at).as_secs() <= MAX_LAST_EXIT_AGE.as_secs());
        if exits.count >= MIN_EXITS && is_recent && !has_recovered(service_id, &exits, host) {
            report(service_id, &exits, log, host, ctx, out);
        }
    }
    Ok(())
}

/// Whether a container that followed the last exit has run for much longer than those before it, or the service is gone.
fn has_recovered(service_id: &str, exits: &Exits<'_>, host: &Host) -> bool {
    let (Some(&first), Some(last)) = (exits.times.first(), exits.last.at) else {
        return false;
    };
    let earlier_lives = last.duration_since(first).max(MIN_RECOVERY);
    let mut containers = host.containers.items().iter();

    // Swarm removes the containers of a removed service, whereas it keeps the last ones of a service that crashes.
    let has_no_exited = host.apps.peek().is_some_and(|apps| {
        apps.exited
            .iter()
            .all(|exited| exited.service.as_str() != service_id)
    });
    let has_no_running = containers
        .clone()
        .all(|container| container.service.as_str() != service_id);
    if has_no_exited && has_no_running && host.taken.duration_since(last) > MAX_RESTART_DELAY {
        return true;
    }

    containers.any(|container| {
        let has_outlived =
            |created| created > last && host.taken.duration_since(created) > earlier_lives;
        container.service.as_str() == service_id
            && container.pid != 0
            && container.created.is_some_and(has_outlived)
    })
}

/// The age of the service's youngest container, if that has run for longer than any of the last ones that exited.
fn outliving_container_age(
    service_id: &str,
    exits: &Exits<'_>,
    host: &Host,
) -> Option<SignedDuration> {
    let containers = host.containers.items().iter();
    let running: Vec<Timestamp> = containers
        .filter(|container| container.service.as_str() == service_id && container.pid != 0)
        .filter_map(|container| container.created)
        .collect();
    let youngest = *running.iter().max()?;

    // Replicas may exit together, so a whole life lies between two exits only once one of them has exited again.
    if exits.times.len() <= running.len() {
        return None;
    }
    let pauses = exits.times.windows(2).rev().take(2 * running.len());
    let longest_life = pauses.map(|pair| pair[1].duration_since(pair[0])).max()?;
    let age = host.taken.duration_since(youngest);
    (youngest > exits.last.at? && age > longest_life).then_some(age)
}

fn count_exits_by_service(log: &Log, now: Timestamp) -> BTreeMap<&str, Exits<'_>> {
    // Tasks that ended with the engine did not crash, so skip their reports. All lines count if the log has no start, or
    // if the engine was not yet in a swarm at its last start (`as_member`), and so had no tasks to lose.
    let count_from = engine_starts(log)
        .pop()
        .filter(|start| start.as_member)
        .and_then(|start| start.started.checked_add(LOST_TASK_REPORT_WINDOW).ok());

    let mut by_service = BTreeMap::new();
    for line in log.lines.iter().filter(|line| is_exit(line)) {
        let (Some(at), Some(service_id)) = (line.at, line.fields.get("service.id")) else {
            continue;
        };
        let is_in_window = now.duration_since(at).as_mins() <= COUNTING_WINDOW.as_mins();
        if !is_in_window || count_from.is_some_and(|from| at <= from) {
            continue;
        }

        let exits = by_service.entry(service_id.as_str()).or_insert(Exits {
            count: 0,
            times: Vec::new(),
            last: line,
        });
        exits.count += line.repeated;
        exits.times.push(at);
        exits.last = line;
    }
    by_service
}

fn report(
    id: &str,
    exits: &Exits<'_>,
    log: &Sourced<Log>,
    host: &Host,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) {
    let Exits { count, last, .. } = *exits;
    let container = find_exited_container(ctx, |exited| exited.service.as_str() == id);
    let service = find_service_name(id, host, container.map(|(_, exited)| exited.name.as_str()));

    // The last lines of a killed program do not say why it ended. 137 is the exit code after SIGKILL.
    let is_killed =
        has_error(ErrorClass::Unhealthy, last.error()) || last.error().contains("(137)");
    let crashed_container = if is_killed { None } else { container };
    let cause = crashed_container
        .and_then(|(_, exited)| explain_last_lines(&exited.lines, Writer::Exited, ctx.errors));

    let found = match (&cause, crashed_container) {
        (Some(cause), _) => Some(Clause::Because(cause.error.cause())),
        (None, Some((_, exited))) => exit_output(exited),
        (None, None) => None,
    };
    // The error reads like `task: non-zero exit (1)`.
    let how = last.error().trim_start_matches("task: ");
    let tally = Clause::Tally(format!("{how}, {count} times in 10 minutes"));
    let summary = headline!("{service} crashes on {}", host.name);

    let finding = out.report(
        Subject::Node(host.name.clone()),
        summary,
        Evidence::log(log, last),
    );
    finding
        .add_clauses(found.into_iter().chain([tally]))
        .confidence(Confidence::Medium)
        .also_affects(Subject::Service(service.clone()));
    finding.logged_service = Some(id.into());
    finding.logged_task = last.fields.get("task.id").map(|id| id.as_str().into());
    finding.may_be_over = outliving_container_age(id, exits, host).map(|age| {
        log.starting(format!(
            "{service} crashed {count} times on {}, but its new container has run for {} s",
            host.name,
            age.as_secs()
        ))
    });
    finding.known_error(cause.as_ref().map(|cause| &cause.error));
    if let Some(server) = cause
        .as_ref()
        .and_then(|cause| find_named_server(cause, id, host))
    {
        finding.needs_service(server);
    }
    for line in last_lines(container, cause.as_ref()) {
        finding.with(line);
    }

    finding.remedy(choose_remedy(cause, &service, id, host));
}

/// Another service on this node that the error names. In a stack, `shop_db` is also called `db`.
fn find_named_server<'a>(
    cause: &Explained<'_>,
    client_id: &str,
    host: &'a Host,
) -> Option<&'a str> {
    let named = cause.claim().unconfirmed();
    let is_named = |name: &&str| {
        *name == named
            || name
                .split_once('_')
                .is_some_and(|(_, short)| short == named)
    };
    let others = host
        .containers
        .items()
        .iter()
        .filter(|container| container.service.as_str() != client_id);
    let names: BTreeSet<&str> = others
        .map(|container| container.service_name.as_str())
        .filter(is_named)
        .collect();
    swarm_facts::only(names)
}

fn choose_remedy(cause: Option<Explained<'_>>, service: &str, id: &str, host: &Host) -> Remedy {
    let ask_manager = step!("shared/ask-manager", Target::AnyManager);
    match cause {
        Some(cause) => {
            let step = cause.error.with("service", service).step(host);
            // The cause rests on the program's own claim. If its step offers no command, refer the user to a manager.
            let ask_manager = step.commands().is_empty().then_some(ask_manager);
            remedy!("service/stop-crashing", host, service)
                .then([step])
                .on_claim()
                .then(ask_manager)
        }
        None => remedy!("service/stop-crashing", host, service)
            .then([step!("service/read-container", host, id), ask_manager]),
    }
}

/// Whether the engine reports the end of a program, or that a health check ended it.
fn is_exit(line: &Line) -> bool {
    line.is_task_failure()
        && (has_error(ErrorClass::ProgramEnded, line.error())
            || has_error(ErrorClass::Unhealthy, line.error()))
}

fn find_service_name(id: &str, host: &Host, exited_name: Option<&str>) -> String {
    let containers = host.containers.items();
    if let Some(running) = containers
        .iter()
        .find(|container| container.service.as_str() == id)
    {
        return running.service_name.clone();
    }

    // The container of a task is called `SERVICE.SLOT.TASK`.
    match exited_name.and_then(|name| name.rsplitn(3, '.').nth(2)) {
        Some(service) => service.to_owned(),
        None => format!("the service {id}"),
    }
}
