use super::cause::Failure;
use swarm_facts::connection::Client;
use swarm_model::paths::{RunningWorkload, running_workloads};
use swarm_model::tasks::task_slots::seconds_since;
use swarm_model::{CheckContext, CheckResult, Confidence, Findings, Subject, Target};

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
    needs Connections, Services, Nodes, Apps, EngineLog, DaemonJson, Tasks;
    shows Listening;
    it measures;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    // A service may have several entries. Keep one for each swarm service that has not opened its port.
    let mut workloads = running_workloads(ctx, |subject, gap| out.inconclusive(subject, gap));
    workloads.retain(|workload| !workload.is_plain() && workload.fails_to_listen(ctx));
    workloads.sort_by_key(|workload| workload.name);
    workloads.dedup_by_key(|workload| workload.name);

    for workload in &workloads {
        let Some((client, _)) = workload.container else {
            continue;
        };
        let has_fallen_silent = client.silent_since.is_some();
        // A program that keeps retrying is left to `service/error-repeated`.
        let repeats_error = !client.repeated.is_empty();
        if has_fallen_silent && !repeats_error {
            report_halted_program(workload, client, ctx, out);
        }
    }
    Ok(())
}

fn report_halted_program<'a>(
    workload: &RunningWorkload<'a>,
    client: &'a Client,
    ctx: &CheckContext<'a>,
    out: &mut Findings<'_>,
) {
    let RunningWorkload { name, service, .. } = *workload;
    let Some(failure) = Failure::of_halt(workload, client, ctx) else {
        return;
    };
    // `service/dependency-unreachable` explains a failed connection better than an unknown error does.
    let mut dependencies = workload.dependencies.iter();
    if failure.known.is_none() && dependencies.any(|dependency| dependency.failure.is_some()) {
        return;
    }

    let silent_secs = seconds_since(client.silent_since, ctx);
    let shown = format!(
        "{}: no TCP socket, and no output for {silent_secs} s",
        client.name
    );
    let line = failure
        .known
        .as_ref()
        .map(|known| known.line)
        .or(client.errors.last().map(String::as_str));
    let finding = out
        .report(
            Subject::Service(name.to_owned()),
            format!("{name} is running but has opened no port"),
            workload.evidence(shown),
        )
        .with(workload.evidence(format!("its log: {}", line.unwrap_or_default())))
        .confidence(Confidence::Medium);
    failure.explain(finding, ctx);

    let restart = step!("service/start-halted", Target::AnyManager, service = name);
    if service.is_some() {
        finding.remedy = finding.remedy.take().map(|it| it.then([restart]));
    }
}
