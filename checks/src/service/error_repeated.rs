mod unreached;

use super::cause::{self, Relayed, known_cause, remedy_for, without_time};
use swarm_catalogue::ErrorClass;
use swarm_facts::connection::{Client, Failure, is_sure_error};
use swarm_facts::{SignedDuration, TaskState, UpdateState};
use swarm_model::apps::workload::is_stateful;
use swarm_model::paths::listening::sockets;
use swarm_model::paths::{RunningWorkload, Trace, running_workloads};
use swarm_model::tasks::exit_output::{Explained, is_error};
use swarm_model::{
    CheckContext, CheckResult, Confidence, Finding, Findings, Severity, Subject, Target,
};

check! {
    /// A task, or a plain container that serves the swarm, writes the same error again and again.
    ///
    /// ## Why it matters
    /// A program that retries instead of exiting stays at 1/1 but does no work. For example, its password is refused, or it
    /// is not allowed to use the engine's socket. The check knows the same errors as `service/crash-loop` and `explain`,
    /// and needs three in five minutes. The finding is an error if the program cannot reach what it needs, or if its
    /// clients keep failing too; then one line is enough. If the error comes from a database, the check also looks at that
    /// database, its last update and its volume.
    ///
    /// An unknown error is a warning if the version before did not log it or a twin shows its cause, and an error if the task could
    /// not reach its database at startup. If all replicas have logged it from their start, it is no finding; otherwise it is an info.
    /// A program that keeps failing to reach a configured server is reported too. If a probe connects, the fault is in the task.
    ///
    /// ## How to fix it
    /// Fix the error shown in the log line.
    ///
    /// ## When it is wrong
    /// The error is about one request or one user, and the service works for the others.
    ///
    /// Source: the messages of each program.
    "service/error-repeated": Warning, "a running task writes the same known error again and again";
    healthy "no examined task keeps writing a known error";
    needs Connections, Containers, TaskNetns, Services, Tasks, Nodes, Networks, Apps, DaemonJson, Interfaces;
    shows Working;
    it measures;
    for each Cluster: run
}

/// So many failed requests in a row are a finding of their own.
const FAILING_STREAK: u32 = 5;

/// A service and the task whose output represents it.
type LoggingTask<'a, 'c> = (&'c RunningWorkload<'a>, &'a Client);

/// A line of a task's output that matches the catalogue of known errors.
struct KnownError<'a, 'c> {
    /// The service or plain container that wrote the line. Every examined workload is called a client, even a server.
    workload: &'c RunningWorkload<'a>,
    /// The container that wrote the line.
    client: &'a Client,
    cause: Explained<'a>,
    is_repeated: bool,
}

/// Reports known errors first. A server's error also explains the errors of its clients. Then reports the services that are
/// left and repeat an unknown error, except databases, which also log the mistakes of their clients.
fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let workloads = running_workloads(ctx, |subject, gap| out.inconclusive(subject, gap));
    let tasks = tasks_with_errors(&workloads);
    let repeating_tasks: Vec<_> = tasks
        .iter()
        .copied()
        .filter(|(_, client)| !client.repeated.is_empty())
        .collect();

    let mut explained_services = Vec::new();
    for (workload, client) in tasks {
        let Some(error) = KnownError::find(workload, client, ctx) else {
            continue;
        };
        if !error.is_repeated && error.cause.error.is(ErrorClass::RequestLimit) {
            error.report_rejected_request(ctx, out);
        } else {
            explained_services.extend(error.report(&repeating_tasks, ctx, out));
        }
    }

    for (workload, client) in repeating_tasks {
        if !explained_services.contains(&workload.name) && !is_database(workload, ctx) {
            report_unknown_error(workload, client, ctx, out);
        }
    }
    unreached::report(&workloads, ctx, out);
    Ok(())
}

/// Picks one task of each service, and prefers one that repeats its error.
fn tasks_with_errors<'a, 'c>(workloads: &'c [RunningWorkload<'a>]) -> Vec<LoggingTask<'a, 'c>> {
    let mut tasks: Vec<_> = workloads
        .iter()
        .filter_map(|workload| Some((workload, workload.log_source?.0)))
        .filter(|(_, client)| !client.repeated.is_empty() || !client.errors.is_empty())
        .collect();
    // Within a service, tasks that repeat an error sort first, and `dedup_by_key` keeps the first.
    tasks.sort_by_key(|(workload, client)| (workload.name, client.repeated.is_empty()));
    tasks.dedup_by_key(|(workload, _)| workload.name);
    tasks
}

impl<'a, 'c> KnownError<'a, 'c> {
    /// Finds an error that the task repeats, or else one that matters even if it was written once.
    fn find(
        workload: &'c RunningWorkload<'a>,
        client: &'a Client,
        ctx: &CheckContext<'_>,
    ) -> Option<Self> {
        // A database also logs the errors of its clients, so only errors about its own resources count.
        if let Some(cause) = known_cause(&client.repeated, workload, ctx)
            && (is_about_own_resources(&cause) || !is_database(workload, ctx))
        {
            return Some(Self {
                workload,
                client,
                cause,
                is_repeated: true,
            });
        }

        // One line is enough for these errors. After a `Lasting` one, the program keeps running without the part that failed.
        let cause = client
            .errors
            .iter()
            .filter_map(|line| known_cause(std::slice::from_ref(line), workload, ctx))
            .find(|cause| {
                is_about_own_resources(cause)
                    || cause.error.is(ErrorClass::Lasting)
                    || cause.error.is(ErrorClass::RequestLimit)
            })?;
        Some(Self {
            workload,
            client,
            cause,
            is_repeated: false,
        })
    }

    /// This is only an info, because anyone can send such a request and the limit may be intended.
    fn report_rejected_request(&self, ctx: &CheckContext<'a>, out: &mut Findings<'_>) {
        let Self {
            workload, cause, ..
        } = self;
        let summary = format!(
            "{} has turned a request away: {}",
            workload.name,
            cause.error.cause()
        );
        let evidence = workload.evidence(cause.line.to_owned());
        out.report(Subject::workload(workload.name), summary, evidence)
            .severity(Severity::Info)
            .known_error(&cause.error)
            .remedy(remedy_for(cause, workload, ctx));
    }

    /// Reports the error if it does harm. Returns the names of the services that the finding explains.
    fn report(
        &self,
        repeating_tasks: &[LoggingTask<'a, 'c>],
        ctx: &CheckContext<'a>,
        out: &mut Findings<'_>,
    ) -> Vec<&'a str> {
        let Self {
            workload, cause, ..
        } = self;
        let name = workload.name;
        let failing_clients = self.find_failing_clients(repeating_tasks, ctx);
        let Some((state, shown)) = self.describe_harm(&failing_clients) else {
            return Vec::new();
        };

        let failure = cause::Failure::of_line(workload, cause.line, Some(cause.clone()), ctx);
        let has_reason = failure.has_wrong_setting(ctx);
        // An ambiguous error may also be one that a server writes about its clients, so it counts only with a reason.
        if cause.error.row.ambiguous && !has_reason {
            return Vec::new();
        }

        let finding = out.report(
            Subject::Service(name.to_owned()),
            format!("{name} {state}"),
            workload.evidence(shown),
        );
        failure.explain(finding.confidence(Confidence::Medium), ctx);
        self.adjust_severity(finding, has_reason);

        if self.is_repeated
            && !has_reason
            && !is_about_own_resources(cause)
            && let Some(relayed) = Relayed::find(cause.line, workload, ctx)
        {
            link_to_server(finding, &relayed, workload);
            let server_logs_same_error = relayed.echo.is_some();
            if server_logs_same_error {
                finding.severity(Severity::Error);
            }
        }

        let mut explained_services = vec![name];
        for (other, client) in failing_clients {
            finding
                .with(other.evidence(quote_repeated_lines(client)))
                .severity(Severity::Error)
                .also_affects(Subject::Service(other.name.to_owned()));
            explained_services.push(other.name);
        }
        explained_services
    }

    /// The services that connect to this one and repeat an error too.
    fn find_failing_clients(
        &self,
        repeating_tasks: &[LoggingTask<'a, 'c>],
        ctx: &CheckContext<'a>,
    ) -> Vec<LoggingTask<'a, 'c>> {
        // After such an error the program keeps running without the part that failed, so its clients' errors are not linked to it.
        if self.cause.error.is(ErrorClass::Lasting) {
            return Vec::new();
        }

        let server = self.workload.name;
        repeating_tasks
            .iter()
            .copied()
            .filter(|(other, _)| reaches_server(other, server, ctx))
            .collect()
    }

    /// Returns the words that follow the service's name in the summary, and the text of the evidence.
    /// Returns `None` if the error seems harmless.
    fn describe_harm(
        &self,
        failing_clients: &[LoggingTask<'_, '_>],
    ) -> Option<(&'static str, String)> {
        let logged = format!("{}: {}", self.client.name, self.cause.line);
        if self.cause.error.is(ErrorClass::Lasting) {
            Some(("has logged an error", logged))
        } else if self.is_repeated {
            Some(("keeps failing", quote_repeated_lines(self.client)))
        } else if self.cause.error.is(ErrorClass::PrivateFile) {
            Some(("runs without a file that it refuses", logged))
        } else if !failing_clients.is_empty() {
            Some(("runs, but its clients fail", logged))
        } else {
            None
        }
    }

    /// An error that may concern only single requests stays a warning.
    fn adjust_severity(&self, finding: &mut Finding, has_reason: bool) {
        let error = &self.cause.error;
        let is_login_broken = has_reason && error.is(ErrorClass::RefusedLogin);
        // `row` is the error's entry in the catalogue.
        let shows_broken_condition = error.row.condition.is_some();
        if error.is(ErrorClass::PrivateFile) || is_login_broken || shows_broken_condition {
            finding.severity(Severity::Error);
        } else if self.cause.is_general()
            && error.row.check.is_some()
            && !error.is(ErrorClass::Lasting)
        {
            // The catalogue names another check for this error, and that check has the facts to judge it.
            finding.severity(Severity::Info);
        }
    }
}

/// Makes the server a possible cause, unless the client has changed since the server did.
fn link_to_server(finding: &mut Finding, relayed: &Relayed<'_>, workload: &RunningWorkload<'_>) {
    if !relayed.is_newer_than(workload) || !relayed.is_certain() {
        return;
    }
    let server = &relayed.server.name;
    let echo = relayed
        .echo
        .map(|line| workload.evidence(format!("{server}: {line}")));
    finding.with_all(echo).needs_service(server);
}

/// Whether the error is about the container's own files, limits or name. `Underscore` is a server that refuses the name by which
/// it is called, and `PrivateFile` is a file that the program refuses because others may read it.
fn is_about_own_resources(cause: &Explained<'_>) -> bool {
    matches!(
        cause.error.row.kind,
        Some(
            ErrorClass::OwnResource
                | ErrorClass::Underscore
                | ErrorClass::PrivateFile
                | ErrorClass::ReadOnly
                | ErrorClass::NoSpace
        )
    )
}

/// An error that is not known is a warning if it is new or a twin shows its cause, and nothing if the program has always logged it. It is an error if
/// the task began with a failed connection to a server that answers now.
fn report_unknown_error<'a>(
    workload: &RunningWorkload<'a>,
    client: &'a Client,
    ctx: &CheckContext<'a>,
    out: &mut Findings<'_>,
) {
    let Some(line) = client.repeated.iter().rfind(|line| is_error(line)) else {
        return;
    };

    let name = workload.name;
    let subject = Subject::Service(name.to_owned());
    let failure = cause::Failure::of_line(workload, line, None, ctx);
    let relayed = Relayed::find(line, workload, ctx).filter(Relayed::is_certain);
    let has_reason = relayed
        .as_ref()
        .is_some_and(|relayed| relayed.is_to_blame(workload, &failure.advice, ctx));

    let is_alone = failure.has_working_replica(ctx);
    let is_changed = workload
        .service
        .is_some_and(|it| it.was_just_updated(ctx.snapshot.taken));
    // An error that the server has sent shows a connection, and one that another replica lacks, or that is older than the task, has another cause.
    let serves_all = !client.requests.is_empty() && client.requests.iter().all(|it| it.failed == 0);
    let may_lack_connection =
        relayed.is_none() && !is_alone && !serves_all && (!is_changed || failure.is_new());
    if may_lack_connection
        && let Some((server, failure)) = find_database_missed_at_start(workload, ctx)
    {
        return report_early_start(workload, client, server, failure, out);
    }
    let is_usual = client.fails_since_start && !is_changed && !is_alone && relayed.is_none();
    if is_usual && !failure.find_cause(ctx).is_reason {
        return;
    }

    let summary = format!(
        "{name} keeps writing an error: {}",
        without_time(&client.whole_message(line))
    );
    let finding = out.report(
        subject,
        summary,
        workload.evidence(quote_repeated_lines(client)),
    );
    failure.explain(finding.severity(Severity::Info), ctx);
    // The finding about those requests has the same cause.
    let fails_requests = client
        .requests
        .iter()
        .any(|it| it.failed > 0 && it.streak >= FAILING_STREAK);
    if is_sure_error(line)
        && !fails_requests
        && ((failure.is_new() && !is_alone && has_settled(workload, client, ctx))
            || finding.twin.is_some())
    {
        finding
            .severity(Severity::Warning)
            .confidence(Confidence::Medium);
    } else if is_alone {
        finding.leads = cause::find_leads(name, Some(finding), ctx);
    }

    if let Some(relayed) = relayed {
        link_to_server(finding, &relayed, workload);
        if has_reason {
            let severity = if relayed.lacks_data {
                Severity::Error
            } else {
                Severity::Warning
            };
            finding.severity(severity).confidence(Confidence::Medium);
        }
    }
}

/// Whether the update has ended, and the new error has outlasted the start of the task and of its servers.
fn has_settled(workload: &RunningWorkload<'_>, client: &Client, ctx: &CheckContext<'_>) -> bool {
    const START_TIME: SignedDuration = SignedDuration::from_secs(15);

    let servers = cause::servers_of(workload, ctx)
        .into_iter()
        .filter_map(|server| server.service);
    let last = client
        .new_failure
        .as_ref()
        .and_then(|it| it.times.first().copied());
    servers.chain(workload.service).all(|service| {
        let mut running = ctx
            .tasks_of(service)
            .filter(|task| task.state == TaskState::Running);
        service.update_state() != UpdateState::Updating
            && running.all(|task| ctx.age_of(task.since) - ctx.age_of(last) >= START_TIME)
    })
}

fn report_early_start(
    workload: &RunningWorkload<'_>,
    client: &Client,
    server: &str,
    failure: &Failure,
    out: &mut Findings<'_>,
) {
    let name = workload.name;
    let summary = format!(
        "{name} started before {server} answered, and has been failing since: swarm ignores depends_on"
    );
    let evidence = workload.evidence(format!("at its start: {}", failure.line));
    out.report(Subject::Service(name.to_owned()), summary, evidence)
        .with(workload.evidence(quote_repeated_lines(client)))
        .severity(Severity::Error)
        .confidence(Confidence::Medium)
        .remedy(remedy!(
            "service/restart-client",
            Target::AnyManager,
            service = name,
            server
        ));
}

/// Finds a database that the task could not reach at startup. A program that retries logs more failures, and does not count.
fn find_database_missed_at_start<'a, 'c>(
    workload: &'c RunningWorkload<'a>,
    ctx: &CheckContext<'a>,
) -> Option<(&'a str, &'c Failure)> {
    /// A failure counts as one at startup if it came this soon after the task started.
    const START_WINDOW: SignedDuration = SignedDuration::from_secs(20);
    /// A server that was created at most this long after the task started was deployed together with it.
    const SAME_DEPLOYMENT: SignedDuration = SignedDuration::from_secs(5);
    /// With this many failures before the last one, the program is taken to retry.
    const EARLIER_FAILURES_IF_RETRYING: u32 = 2;

    let (client, _) = workload.log_source?;
    let tasks = ctx.snapshot.tasks.get().ok()?;
    let task = tasks
        .iter()
        .find(|task| task.container.as_ref() == Some(&client.container))?;

    workload.dependencies.iter().find_map(|dependency| {
        let failure = dependency
            .failure
            .as_ref()
            .filter(|failure| failure.earlier < EARLIER_FAILURES_IF_RETRYING)?;
        let trace = Trace::of(workload, dependency, ctx);
        let server = trace.server?;
        let is_reachable_database = trace.fault.is_none() && is_stateful(&server.service?.image);
        if !is_reachable_database {
            return None;
        }

        // If the server was deployed well after the client started, the failure was an interruption and not an early start.
        let server_deployed_at = ctx
            .tasks_of(server.service?)
            .filter_map(|task| task.created)
            .min()?;
        if server_deployed_at.duration_since(task.since?) > SAME_DEPLOYMENT {
            return None;
        }
        (failure.at?.duration_since(task.since?) <= START_WINDOW).then_some((server.name, failure))
    })
}

fn quote_repeated_lines(client: &Client) -> String {
    format!(
        "{}, three times or more, up to now: {}",
        client.name,
        client.repeated.join(" | ")
    )
}

/// Whether the service is a database server. The image alone does not show that: it may run a client, which listens on no port.
fn is_database(workload: &RunningWorkload<'_>, ctx: &CheckContext<'_>) -> bool {
    let mut containers = ctx
        .snapshot
        .hosts
        .iter()
        .flat_map(|host| host.containers.items());
    let Some(container) = containers.find(|container| container.service_name == workload.name)
    else {
        // No container of the service was examined. A command of its own suggests that the image runs a client.
        return workload
            .service
            .is_some_and(|service| is_stateful(&service.image) && service.command.is_empty());
    };
    if !is_stateful(&container.image) {
        return false;
    }

    match container.netns.get() {
        Ok(netns) => sockets(&netns.listeners).next().is_some(),
        // The sockets are unknown, so go by the image.
        Err(_) => true,
    }
}

fn reaches_server<'a>(client: &RunningWorkload<'a>, server: &str, ctx: &CheckContext<'a>) -> bool {
    let mut traces = client
        .dependencies
        .iter()
        .map(|dependency| Trace::of(client, dependency, ctx));
    client.name != server
        && traces.any(|trace| {
            trace.is_clear(ctx) && trace.server.is_some_and(|reached| reached.name == server)
        })
}
