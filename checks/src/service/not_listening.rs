use super::reasons::{correct_file, reason, refusing, with_reason};
use swarm_catalogue::claim::Writer;
use swarm_facts::connection::Client;
use swarm_model::paths::{ClientService, client_services};
use swarm_model::remedies::roll_back::or_roll_back;
use swarm_model::tasks::exit_output::{explained, last_error};
use swarm_model::tasks::task_slots::seconds_since;
use swarm_model::{CheckContext, CheckResult, Confidence, Depth, Findings, Subject, Target};

check! {
    /// The program of a running task wrote an error, opened no port, and has been silent since.
    ///
    /// ## Why it matters
    /// Swarm restarts a task only when its first process exits. Below nodemon, supervisord or a start script, or with a thread that
    /// goes on, the server can be dead while the service is at 1/1 and its proxy answers 502. The check looks at tasks with a port
    /// that is published, routed to, or named by another container, and knows the same errors as `service/crash-loop`.
    ///
    /// ## How to fix it
    /// Correct what the line names, and restart the service. Start the server as the first process, or add a health check.
    ///
    /// ## When it is wrong
    /// The error is harmless, and the program takes long to start without writing a line.
    ///
    /// Source: Docker docs, "Run multiple processes in a container"; the messages of each program.
    "service/not-listening": Error, "the program of a running task has stopped with an error before it opened its port";
    healthy "no examined task has stopped with an error before it opened its port";
    needs Connections, Services, Nodes, Apps, EngineLog;
    shows Listening;
    it measures;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let mut client_services = client_services(ctx, |subject, gap| out.inconclusive(subject, gap));
    client_services
        .retain(|client_service| !client_service.is_plain() && client_service.fails_to_listen(ctx));
    client_services.sort_by_key(|client_service| client_service.name);
    client_services.dedup_by_key(|client_service| client_service.name);
    for client_service in &client_services {
        // `service/error-repeated` has a program that tries again.
        let halted = client_service
            .container
            .filter(|(it, _)| it.silent_since.is_some() && it.repeated.is_empty());
        if let Some((client, _)) = halted {
            judge(client_service, client, ctx, out);
        }
    }
    Ok(())
}

fn judge<'a>(
    client_service: &ClientService<'a>,
    client: &Client,
    ctx: &CheckContext<'a>,
    out: &mut Findings<'_>,
) {
    let (name, service) = (client_service.name, client_service.service);
    let cause = explained(&client.errors, Writer::Running, ctx.errors);
    let found = cause
        .as_ref()
        .zip(service)
        .and_then(|(cause, service)| reason(cause, service, ctx));
    let clause = found.as_ref().map(|it| it.clause.as_str());
    let why = match (&cause, last_error(&client.errors)) {
        (Some(cause), _) => format!(": {}", with_reason(cause, clause)),
        // After a failed connection, `service/dependency-unreachable` knows more than an unknown error says.
        (None, Some(line))
            if client_service
                .dependencies
                .iter()
                .all(|dependency| dependency.failure.is_none()) =>
        {
            format!("; its last error: {line}")
        }
        (None, _) => return,
    };
    let silent = seconds_since(client.silent_since, ctx);
    let shown = format!(
        "{}: no TCP socket, and no output for {silent} s",
        client.name
    );
    let summary = format!("{name} is running but has opened no port{why}");
    let finding = out.report(
        Subject::Service(name.to_owned()),
        summary,
        client_service.evidence(shown),
    );
    let line = cause
        .as_ref()
        .map(|cause| cause.line)
        .or(client.errors.last().map(String::as_str));
    finding.with(client_service.evidence(format!("its log: {}", line.unwrap_or_default())));
    finding
        .confidence(Confidence::Medium)
        .known_error(cause.as_ref().map(|cause| &cause.error));
    if let Some(server) = cause
        .as_ref()
        .zip(service)
        .and_then(|(cause, it)| refusing(cause, it, ctx))
    {
        finding.needs_service(server);
    }
    if found.is_none() {
        finding.depth = if cause.is_some() {
            Depth::Meaning
        } else {
            Depth::Symptom
        };
    }
    let of_cause = || {
        Some(cause.as_ref()?.remedy(
            format!("Let {name} start"),
            name,
            service,
            client_service.node(),
            ctx,
        ))
    };
    let remedy = found
        .map(|it| it.remedy)
        .or_else(|| correct_file(&client.errors, service?, &client_service.node()))
        .or_else(of_cause)
        .unwrap_or_else(|| remedy!("service/read-output", Target::AnyManager, name))
        .then([step!(
            "service/start-halted",
            Target::AnyManager,
            service = name
        )]);
    finding.remedy(
        service
            .into_iter()
            .fold(remedy, |remedy, it| or_roll_back(remedy, it, ctx)),
    );
}
