use super::reasons::{correct_file, find_reason, find_refusing_server, with_reason};
use swarm_catalogue::claim::Writer;
use swarm_facts::connection::Client;
use swarm_model::paths::{ClientService, client_services};
use swarm_model::remedies::roll_back::or_roll_back;
use swarm_model::tasks::exit_output::{Explained, explain_last_lines, last_error};
use swarm_model::tasks::task_slots::seconds_since;
use swarm_model::{
    CheckContext, CheckResult, Confidence, Depth, Findings, Remedy, Subject, Target,
};

check! {
    /// The program of a running task wrote an error, opened no port, and has been silent since.
    ///
    /// ## Why it matters
    /// Swarm restarts a task only when its first process exits. Under nodemon, supervisord or a start script, or if a thread keeps
    /// running, the server can be dead while the service is at 1/1 and its proxy answers 502. The check looks at tasks with a port
    /// that is published, routed to, or named by another container, and knows the same errors as `service/crash-loop`.
    ///
    /// ## How to fix it
    /// Fix the error shown in the log line, and restart the service. Start the server as the first process, or add a health
    /// check.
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
    // A service may have several entries. Keep one for each swarm service that has not opened its port.
    let mut client_services = client_services(ctx, |subject, gap| out.inconclusive(subject, gap));
    client_services
        .retain(|client_service| !client_service.is_plain() && client_service.fails_to_listen(ctx));
    client_services.sort_by_key(|client_service| client_service.name);
    client_services.dedup_by_key(|client_service| client_service.name);

    for client_service in &client_services {
        let Some((client, _)) = client_service.container else {
            continue;
        };
        let has_fallen_silent = client.silent_since.is_some();
        // A program that keeps retrying is left to `service/error-repeated`.
        let repeats_error = !client.repeated.is_empty();
        if has_fallen_silent && !repeats_error {
            report_halted_program(client_service, client, ctx, out);
        }
    }
    Ok(())
}

fn report_halted_program<'a>(
    client_service: &ClientService<'a>,
    client: &Client,
    ctx: &CheckContext<'a>,
    out: &mut Findings<'_>,
) {
    let ClientService { name, service, .. } = *client_service;
    // The cause is what the error means. The reason is the setting behind it, if one can be found.
    let cause = explain_last_lines(&client.errors, Writer::Running, ctx.errors);
    let known_reason = cause
        .as_ref()
        .zip(service)
        .and_then(|(cause, service)| find_reason(cause, service, ctx));
    let clause = known_reason.as_ref().map(|reason| reason.clause.as_str());

    // `service/dependency-unreachable` explains a failed connection better than an unknown error does.
    let has_failed_connection = client_service
        .dependencies
        .iter()
        .any(|dependency| dependency.failure.is_some());
    let why = match (&cause, last_error(&client.errors)) {
        (Some(cause), _) => format!(": {}", with_reason(cause, clause)),
        (None, Some(line)) if !has_failed_connection => {
            format!("; its last error: {line}")
        }
        (None, _) => return,
    };

    let silent_secs = seconds_since(client.silent_since, ctx);
    let shown = format!(
        "{}: no TCP socket, and no output for {silent_secs} s",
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

    if let Some(cause) = &cause
        && let Some(service) = service
        && let Some(server) = find_refusing_server(cause, service, ctx)
    {
        finding.needs_service(server);
    }
    if known_reason.is_none() {
        // Record that the setting is still unknown, so that the search for it goes on.
        finding.depth = if cause.is_some() {
            Depth::Meaning
        } else {
            Depth::Symptom
        };
    }

    let correction = match known_reason {
        Some(reason) => reason.remedy,
        None => remedy_from_log(cause.as_ref(), client_service, client, ctx),
    };
    let restart = step!("service/start-halted", Target::AnyManager, service = name);
    let remedy = correction.then([restart]);
    finding.remedy(match service {
        Some(service) => or_roll_back(remedy, service, ctx),
        None => remedy,
    });
}

fn remedy_from_log(
    cause: Option<&Explained<'_>>,
    client_service: &ClientService<'_>,
    client: &Client,
    ctx: &CheckContext<'_>,
) -> Remedy {
    let ClientService { name, service, .. } = *client_service;
    let node = client_service.node();
    if let Some(service) = service
        && let Some(remedy) = correct_file(&client.errors, service, &node)
    {
        return remedy;
    }

    match cause {
        Some(cause) => cause.remedy(format!("Let {name} start"), name, service, node, ctx),
        None => remedy!("service/read-output", Target::AnyManager, name),
    }
}
