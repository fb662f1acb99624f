use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use swarm_facts::connection::{Error, has_failure, host_and_port};
use swarm_facts::host::Listener;
use swarm_facts::service::Service;
use swarm_facts::{Host, TaskState};
use swarm_model::conditions::{Condition, Role};
use swarm_model::paths::listening::{self, ListenerMismatch, deaf};
use swarm_model::tasks::exit_output::{is_error, unhealthy};
use swarm_model::tasks::health_output::{Cause, command_line};
use swarm_model::{
    CheckContext, CheckResult, Confidence, Evidence, Finding, Findings, Remedy, ServiceChange,
    Severity, Step, Subject, Target,
};

check! {
    /// The health check of a service fails.
    ///
    /// ## Why it matters
    /// A task gets no requests before its health check passes, and the engine stops it after the last retry. The service stays at
    /// 0/1, and a program that exits cleanly on SIGTERM leaves a task that is `Complete` without an error. The check compares the
    /// address in the health check with the sockets of the container.
    ///
    /// ## How to fix it
    /// Let the health check use the port on which the program listens, and 127.0.0.1 rather than `localhost`. Let the program listen
    /// on 0.0.0.0.
    ///
    /// ## When it is wrong
    /// A program that opens its ports one after the other may still pass a later retry.
    ///
    /// Source: moby `daemon/health.go` and `daemon/cluster/executor/container/controller.go`.
    "service/health-check-failing": Error, "the health check of a service fails";
    healthy "no health check of an examined task fails";
    needs Containers, TaskNetns, Apps, Services, Tasks, Connections;
    explains Healthy;
    it measures;
    for each Cluster: run
}

/// A health check that failed, in a container that runs or was stopped for it.
struct Failing<'a> {
    name: &'a str,
    service: Option<&'a Service>,
    /// `CMD` or `CMD-SHELL`, and the command.
    test: &'a [String],
    output: &'a str,
    /// How many times in a row it failed after the start period; `None` once the engine stopped the container.
    streak: Option<u32>,
    listeners: Option<&'a [Listener]>,
    evidence: Vec<Evidence>,
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let mut all = Vec::new();
    for host in &ctx.snapshot.hosts {
        if let Err(gap) = failing_on(host, ctx, &mut all) {
            out.inconclusive(Subject::Node(host.name.clone()), gap);
        }
    }
    // The sockets of a running container say most.
    all.sort_by_key(|it| (it.name, it.listeners.is_none()));
    let mut reported = BTreeSet::new();
    for failing in &all {
        if !reported.contains(failing.name) && judge(failing, ctx, out) {
            reported.insert(failing.name);
        }
    }
    let lists = [
        ctx.snapshot.services.get().map(drop),
        ctx.snapshot.tasks.get().map(drop),
    ];
    lists
        .into_iter()
        .find(|list| list.as_ref().is_err_and(|gap| gap.why.is_inconclusive()))
        .unwrap_or(Ok(()))
}

fn failing_on<'a>(
    host: &'a Host,
    ctx: &CheckContext<'a>,
    all: &mut Vec<Failing<'a>>,
) -> CheckResult {
    let containers = host.containers.get()?;
    for container in containers.iter().filter(|container| container.pid != 0) {
        let Some((health, output)) = container
            .health
            .as_ref()
            .and_then(|it| Some((it, it.failure.as_ref()?)))
        else {
            continue;
        };
        let netns = container.netns.get()?;
        all.push(Failing {
            name: &container.service_name,
            service: ctx.service(&container.service),
            test: &health.test,
            output,
            streak: Some(health.streak),
            listeners: Some(&netns.listeners),
            evidence: vec![
                Evidence::value(
                    containers,
                    format!(
                        "{}: its last health check: {}",
                        container.name,
                        gist(output)
                    ),
                ),
                Evidence::value(
                    netns,
                    format!(
                        "listening in {}: {}",
                        container.name,
                        listening::shown(&netns.listeners)
                    ),
                ),
            ],
        });
    }
    let apps = host.apps.get()?;
    for exited in apps.exited.iter().filter(|it| !it.health.is_empty()) {
        let Some(service) = ctx.service(&exited.service) else {
            continue;
        };
        // Swarm itself says why a task that exits with an error was stopped, and `service/crash-loop` reports that.
        let is_hidden = ctx.task(&exited.task).is_some_and(|task| {
            task.state == TaskState::Complete && task.template == service.template
        });
        if is_hidden
            && !service.job
            && !ctx
                .tasks_of(service)
                .any(|task| task.state == TaskState::Running)
        {
            let shown = format!(
                "{}: its last health check: {}",
                exited.name,
                gist(&exited.health)
            );
            let (name, test, output) = (&service.name, &service.health_test, &exited.health);
            let evidence = vec![Evidence::value(apps, shown)];
            all.push(Failing {
                name,
                service: Some(service),
                test,
                output,
                streak: None,
                listeners: None,
                evidence,
            });
        }
    }
    Ok(())
}

/// The line of an output that says most: that with the error, else the last.
fn gist(output: &str) -> &str {
    let mut lines = output
        .lines()
        .map(str::trim)
        .filter(|line| !line.is_empty());
    lines
        .clone()
        .find(|line| has_failure(line, Error::Refused))
        .or_else(|| lines.clone().find(|line| is_error(line)))
        .or_else(|| lines.next_back())
        .unwrap_or("no output")
}

/// The address of the container itself that the health check connects to: as it is written, and the port.
fn local_target<'a>(failing: &Failing<'a>) -> Option<(&'a str, u16)> {
    let texts = failing
        .test
        .iter()
        .map(String::as_str)
        .chain([failing.output]);
    let words = texts.flat_map(|text| {
        text.split(|char: char| char.is_whitespace() || "\"'`(),;".contains(char))
    });
    let is_local = |host: &str| {
        host == "localhost" || host.parse::<IpAddr>().is_ok_and(|addr| addr.is_loopback())
    };
    words
        .filter_map(host_and_port)
        .find_map(|(host, port)| is_local(host).then_some((host, port?)))
}

/// Whether something was reported.
fn judge(failing: &Failing<'_>, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> bool {
    let Failing {
        name,
        service,
        output,
        streak,
        listeners,
        ..
    } = failing;
    let refused = has_failure(output, Error::Refused);
    let tried: [IpAddr; 2] = [Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into()];
    let target = local_target(failing);
    let why = target
        .zip(*listeners)
        .and_then(|((_, port), listeners)| deaf(listeners, &tried, port));
    let killed = service
        .iter()
        .flat_map(|service| ctx.tasks_of(service))
        .filter(|task| unhealthy(task))
        .count();
    let lasts = streak.is_none_or(|streak| streak >= 2);
    let tasks = || service.iter().flat_map(|service| ctx.tasks_of(service));
    // One task was stopped for it, the next one fails too, and none serves.
    let is_down =
        killed > 0 && *streak > Some(0) && tasks().all(|task| task.state != TaskState::Running);
    let (mut sure, mut is_explained) = (true, true);
    let (state, remedy) = match (target, why, Cause::of(output)) {
        (Some((host, port)), Some(why @ ListenerMismatch::Elsewhere(_)), _) => {
            let program = listeners
                .map(|it| listening::owner(it, port))
                .unwrap_or_default();
            let state = format!("it connects to {host}:{port}, but the program listens {why}");
            let remedy = listening::listen_everywhere(name, *service, program, port, ctx);
            // A program that listens at one address of its container has it from its hostname.
            let lacks_command = remedy.steps.iter().all(|step| step.commands().is_empty());
            let is_own = matches!(&why, ListenerMismatch::Elsewhere(addrs) if !addrs.iter().any(IpAddr::is_loopback));
            let expands = !command_line(failing.test).contains('\'');
            (
                state,
                if lacks_command && is_own && expands {
                    edited(failing, host, "$HOSTNAME")
                } else {
                    remedy
                },
            )
        }
        (Some((host, port)), Some(ListenerMismatch::OtherPorts(ports)), _)
            if lasts || killed > 0 || *streak > Some(0) =>
        {
            let own = ports.first().copied().unwrap_or(port);
            let state = format!(
                "it connects to {host}:{port}, but the program listens {}",
                ListenerMismatch::OtherPorts(ports)
            );
            let written = if failing.test.join(" ").contains(&format!("{host}:{port}")) {
                format!("{host}:{port}")
            } else {
                host.to_owned()
            };
            (
                state,
                edited(failing, &written, &format!("127.0.0.1:{own}")),
            )
        }
        // A socket accepts the address, so the check tried only the other family.
        (Some(("localhost", port)), None, _)
            if refused && listeners.is_some() && (lasts || killed > 0) =>
        {
            let state = format!(
                "localhost is ::1 in the container, but the program listens on port {port} only over IPv4"
            );
            (state, edited(failing, "localhost", "127.0.0.1"))
        }
        // From the second kill on, `service/crash-loop` has the same output and the history.
        _ if killed > 1 => return false,
        (Some((host, port)), _, _) if refused && streak.is_none() => {
            // A check that Node.js runs is that of a server on Node.js.
            let program = failing
                .test
                .get(1)
                .map(String::as_str)
                .filter(|it| ["node", "bun"].contains(it))
                .unwrap_or_default();
            let state = format!("nothing accepts its connection to {host}:{port}");
            (
                state,
                listening::listen_everywhere(name, *service, program, port, ctx),
            )
        }
        (_, _, Some(cause @ Cause::Missing(_))) => {
            (cause.state(), cause.remedy(name, failing.test))
        }
        (_, _, Some(cause @ Cause::Slow(_))) if lasts || killed > 0 => {
            (sure, is_explained) = (streak.is_none() || is_down, false);
            (cause.state(), cause.remedy(name, failing.test))
        }
        _ if lasts || is_down => {
            (sure, is_explained) = (streak.is_none() || is_down, false);
            (
                gist(output).to_owned(),
                remedy!("service/pass-health-check", Target::AnyManager, name),
            )
        }
        _ => return false,
    };
    let [first, more @ ..] = failing.evidence.as_slice() else {
        return false;
    };
    let link = if state == gist(output) {
        ":"
    } else {
        " because"
    };
    let summary = format!("the health check of {name} fails{link} {state}");
    let finding = out.report(Subject::Service((*name).to_owned()), summary, first.clone());
    more.iter()
        .cloned()
        .fold(&mut *finding, Finding::with)
        .remedy(remedy);
    if !is_explained {
        finding.role = Role {
            shows: &[Condition::Healthy],
            ..Role::NONE
        };
    }
    if !sure {
        finding
            .severity(Severity::Warning)
            .confidence(Confidence::Medium);
    }
    true
}

/// The health check with one part replaced.
fn edited(failing: &Failing<'_>, old: &str, new: &str) -> Remedy {
    let command = command_line(failing.test);
    let change = command
        .contains(old)
        .then(|| ServiceChange::HealthCommand(command.replace(old, new)));
    let step = Step::update(
        failing.name,
        format!("let it connect to {new}"),
        Vec::from_iter(change),
    );
    remedy!(
        "service/correct-health-check",
        Target::AnyManager,
        service = failing.name
    )
    .then([step])
}
