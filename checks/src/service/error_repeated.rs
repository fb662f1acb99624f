use super::reasons::{reason, refusing, with_reason};
use super::serving::{Relayed, known_cause, remedy_for, without_time};
use swarm_catalogue::Kind;
use swarm_facts::SignedDuration;
use swarm_facts::connection::{Client, Failure};
use swarm_model::apps::workload::is_stateful;
use swarm_model::paths::listening::sockets;
use swarm_model::paths::{ClientService, Trace, client_services};
use swarm_model::tasks::exit_output::{Explained, is_error};
use swarm_model::{
    CheckContext, CheckResult, Confidence, Depth, Finding, Findings, Severity, Subject, Target,
};

check! {
    /// A task, or a plain container that serves the swarm, writes the same known error again and again.
    ///
    /// ## Why it matters
    /// A program that retries instead of exiting stays at 1/1 while it does no work: its password is refused, or it may not use the
    /// socket of the engine. The check knows the same errors as `service/crash-loop` and `explain`, and wants three in five minutes.
    /// It is an error where the program cannot reach what it needs, or where its clients keep failing too; then once is enough. An error that
    /// is not known is an info, unless the task missed its database at its start. An error that comes from a database leads to
    /// that database, its last update and its volume.
    ///
    /// ## How to fix it
    /// Correct what the line names.
    ///
    /// ## When it is wrong
    /// The error is about one request or one user, and the service works for the others.
    ///
    /// Source: the messages of each program.
    "service/error-repeated": Warning, "a running task writes the same known error again and again";
    healthy "no examined task keeps writing a known error";
    needs Connections, Containers, TaskNetns, Services, Tasks, Nodes, Networks, Apps;
    shows Working;
    it measures;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let client_services = client_services(ctx, |subject, gap| out.inconclusive(subject, gap));
    let tasks = client_services
        .iter()
        .filter_map(|client_service| Some((client_service, client_service.log_source?.0)));
    let mut tasks: Vec<_> = tasks
        .filter(|(_, it)| !it.repeated.is_empty() || !it.errors.is_empty())
        .collect();
    tasks.sort_by_key(|(client_service, client)| (client_service.name, client.repeated.is_empty()));
    tasks.dedup_by_key(|(client_service, _)| client_service.name);
    let repeating = || {
        tasks
            .iter()
            .filter(|(_, client)| !client.repeated.is_empty())
    };
    let mut explained = Vec::new();
    for (client_service, client) in &tasks {
        let Some((cause, is_repeated)) = known_error(client_service, client, ctx) else {
            continue;
        };
        if !is_repeated && cause.error.is(Kind::RequestLimit) {
            // Anyone can send such a request, and the limit may be meant.
            let summary = format!(
                "{} has turned a request away: {}",
                client_service.name,
                cause.error.cause()
            );
            out.report(
                Subject::workload(client_service.name),
                summary,
                client_service.evidence(cause.line.to_owned()),
            )
            .severity(Severity::Info)
            .known_error(&cause.error)
            .remedy(remedy_for(&cause, client_service, ctx));
            continue;
        }
        let failing: Vec<_> = repeating()
            .filter(|(other, _)| {
                !cause.error.is(Kind::Lasting) && needs(other, client_service.name, ctx)
            })
            .collect();
        let lasts = cause.error.is(Kind::PrivateFile);
        let is_lasting = cause.error.is(Kind::Lasting);
        if !is_repeated && !lasts && !is_lasting && failing.is_empty() {
            continue;
        }
        let name = client_service.name;
        let logged = format!("{}: {}", client.name, cause.line);
        let (state, shown) = if is_lasting {
            ("has logged an error", logged)
        } else if is_repeated {
            ("keeps failing", repeated(client))
        } else if lasts {
            ("runs without a file that it refuses", logged)
        } else {
            ("runs, but its clients fail", logged)
        };
        let found = client_service
            .service
            .and_then(|service| reason(&cause, service, ctx));
        // A server writes the same words about its clients.
        if cause.error.row.ambiguous && found.is_none() {
            continue;
        }
        let is_explained = found.is_some() && cause.error.is(Kind::RefusedLogin);
        let has_reason = found.is_some();
        let why = with_reason(&cause, found.as_ref().map(|it| it.clause.as_str()));
        let summary = format!("{name} {state}{}", swarm_model::phrase::because(&why));
        let finding = out.report(
            Subject::Service(name.to_owned()),
            summary,
            client_service.evidence(shown),
        );
        finding
            .confidence(Confidence::Medium)
            .known_error(&cause.error)
            .remedy(found.map_or_else(|| remedy_for(&cause, client_service, ctx), |it| it.remedy));
        if let Some(server) = client_service
            .service
            .and_then(|service| refusing(&cause, service, ctx))
        {
            finding.needs_service(server);
        }
        // Other errors may be about single requests.
        if lasts || is_explained || cause.error.row.condition.is_some() {
            finding.severity(Severity::Error);
        } else if cause.is_general() && cause.error.row.check.is_some() && !is_lasting {
            // The check that the row names has the facts, and decides how bad it is.
            finding.severity(Severity::Info);
        }
        if is_repeated
            && !has_reason
            && !is_own(&cause)
            && let Some(relayed) = Relayed::find(cause.line, client_service, ctx)
        {
            follow_to_server(finding, &relayed, client_service, ctx);
            if relayed.echo.is_some() {
                finding.severity(Severity::Error);
            }
        }
        for (other, client) in failing {
            finding
                .with(other.evidence(repeated(client)))
                .severity(Severity::Error);
            finding.also_affects(Subject::Service(other.name.to_owned()));
            explained.push(other.name);
        }
        if is_repeated && !has_reason {
            finding.depth = Depth::Meaning;
            super::serving::name_quoted_setting(finding, client_service, ctx);
        }
        explained.push(name);
    }
    let others =
        repeating().filter(|(it, _)| !explained.contains(&it.name) && !is_database(it, ctx));
    others.for_each(|(client_service, client)| unknown_error(client_service, client, ctx, out));
    Ok(())
}

/// Adds the server from which the error comes, unless the client has changed since the server did.
fn follow_to_server<'a>(
    finding: &mut Finding,
    relayed: &Relayed<'a>,
    client_service: &ClientService<'a>,
    ctx: &CheckContext<'a>,
) {
    let Some(remedy) = finding
        .remedy
        .take_if(|_| relayed.is_newer_than(client_service))
    else {
        return;
    };
    let (lead, server) = (relayed.lead(remedy, ctx), &relayed.server.name);
    finding.summary += &lead.clause;
    finding.remedy(lead.remedy).with_all(
        relayed
            .echo
            .map(|line| client_service.evidence(format!("{server}: {line}"))),
    );
    if relayed.is_certain() {
        finding.needs_service(server);
    }
}

/// Whether the error is about the container's own files or limits.
fn is_own(cause: &Explained<'_>) -> bool {
    matches!(
        cause.error.row.kind,
        Some(
            Kind::OwnResource
                | Kind::Underscore
                | Kind::PrivateFile
                | Kind::ReadOnly
                | Kind::NoSpace
        )
    )
}

/// An error that is not known is an info, unless the task began with a failed connection to a server that answers now.
fn unknown_error<'a>(
    client_service: &ClientService<'a>,
    client: &Client,
    ctx: &CheckContext<'a>,
    out: &mut Findings<'_>,
) {
    let (name, Some(line)) = (
        client_service.name,
        client.repeated.iter().rfind(|line| is_error(line)),
    ) else {
        return;
    };
    let subject = Subject::Service(name.to_owned());
    let read_log = if client_service.is_plain() {
        remedy!("service/read-container-output", client_service.node(), name)
    } else {
        remedy!("service/read-output", Target::AnyManager, name)
    };
    let relayed = Relayed::find(line, client_service, ctx).filter(Relayed::is_certain);
    let has_reason = relayed.as_ref().is_some_and(|relayed| {
        relayed.is_newer_than(client_service) && relayed.lead(read_log.clone(), ctx).is_reason
    });
    let missed = if has_reason {
        None
    } else {
        missed_at_start(client_service, ctx)
    };
    let Some((server, failure)) = missed else {
        let summary = format!(
            "{name} keeps writing an error: {}",
            without_time(&client.whole_message(line))
        );
        let finding = out.report(subject, summary, client_service.evidence(repeated(client)));
        finding.severity(Severity::Info).remedy(read_log);
        if let Some(relayed) = relayed {
            follow_to_server(finding, &relayed, client_service, ctx);
            if has_reason {
                finding
                    .severity(if relayed.lacks_data {
                        Severity::Error
                    } else {
                        Severity::Warning
                    })
                    .confidence(Confidence::Medium);
            }
        }
        return;
    };
    let summary = format!(
        "{name} started before {server} answered, and has been failing since: swarm ignores depends_on"
    );
    out.report(
        subject,
        summary,
        client_service.evidence(format!("at its start: {}", failure.line)),
    )
    .with(client_service.evidence(repeated(client)))
    .severity(Severity::Error)
    .confidence(Confidence::Medium)
    .remedy(remedy!(
        "service/restart-client",
        Target::AnyManager,
        service = name,
        server
    ));
}

/// A database that the task did not reach when it started. A program that tried again has written more failures.
fn missed_at_start<'a, 'c>(
    client_service: &'c ClientService<'a>,
    ctx: &CheckContext<'a>,
) -> Option<(&'a str, &'c Failure)> {
    const START_WINDOW: SignedDuration = SignedDuration::from_secs(20);
    const SAME_DEPLOYMENT: SignedDuration = SignedDuration::from_secs(5);
    let (client, _) = client_service.log_source?;
    let tasks = ctx.snapshot.tasks.get().ok()?;
    let task = tasks
        .iter()
        .find(|task| task.container.as_ref() == Some(&client.container))?;
    client_service.dependencies.iter().find_map(|dependency| {
        let failure = dependency
            .failure
            .as_ref()
            .filter(|failure| failure.earlier < 2)?;
        let trace = Trace::of(client_service, dependency, ctx);
        let server = trace.server.filter(|server| {
            trace.fault.is_none()
                && server
                    .service
                    .is_some_and(|service| is_stateful(&service.image))
        })?;
        // A server that was deployed well after the client has interrupted it, and not delayed its start.
        let deployed = ctx
            .tasks_of(server.service?)
            .filter_map(|task| task.created)
            .min()?;
        if deployed.duration_since(task.since?) > SAME_DEPLOYMENT {
            return None;
        }
        (failure.at?.duration_since(task.since?) <= START_WINDOW).then_some((server.name, failure))
    })
}

fn repeated(client: &Client) -> String {
    format!(
        "{}, three times or more, up to now: {}",
        client.name,
        client.repeated.join(" | ")
    )
}

/// A known error that the task repeats, else one about its own files or limits that it wrote at any time.
fn known_error<'a>(
    client_service: &ClientService<'_>,
    client: &'a Client,
    ctx: &CheckContext<'_>,
) -> Option<(Explained<'a>, bool)> {
    // A database logs the errors of its clients.
    let repeated = known_cause(&client.repeated, client_service, ctx)
        .filter(|it| is_own(it) || !is_database(client_service, ctx));
    let once = || {
        client.errors.iter().find_map(|line| {
            known_cause(std::slice::from_ref(line), client_service, ctx).filter(|cause| {
                is_own(cause) || cause.error.is(Kind::Lasting) || cause.error.is(Kind::RequestLimit)
            })
        })
    };
    repeated
        .map(|it| (it, true))
        .or_else(|| Some((once()?, false)))
}

/// Its image may also be used for a client, which listens on no port.
fn is_database(client_service: &ClientService<'_>, ctx: &CheckContext<'_>) -> bool {
    let containers = ctx
        .snapshot
        .hosts
        .iter()
        .filter_map(|host| host.containers.get().ok());
    match containers
        .flat_map(|all| &all.value)
        .find(|it| it.service_name == client_service.name)
    {
        Some(it) => {
            is_stateful(&it.image)
                && !it
                    .netns
                    .get()
                    .is_ok_and(|it| sockets(&it.listeners).next().is_none())
        }
        None => client_service
            .service
            .is_some_and(|service| is_stateful(&service.image) && service.command.is_empty()),
    }
}

/// Whether the client connects to this other service, and gets there.
fn needs<'a>(client: &ClientService<'a>, server: &str, ctx: &CheckContext<'a>) -> bool {
    let mut traces = client
        .dependencies
        .iter()
        .map(|dependency| Trace::of(client, dependency, ctx));
    client.name != server
        && traces.any(|it| it.is_clear(ctx) && it.server.is_some_and(|it| it.name == server))
}
