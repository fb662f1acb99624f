use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use swarm_facts::connection::{Error, has_failure, host_and_port};
use swarm_facts::host::Listener;
use swarm_facts::service::{Service, Task};
use swarm_facts::{Host, TaskState};
use swarm_model::conditions::{CausalLinks, Condition};
use swarm_model::paths::listening::{self, ListenerMismatch, find_listener_mismatch};
use swarm_model::tasks::exit_output::{failed_health_check, is_error};
use swarm_model::tasks::health_output::{Cause, health_command_line};
use swarm_model::{
    CheckContext, CheckResult, Confidence, Evidence, Findings, Remedy, ServiceChange, Severity,
    Step, Subject, Target,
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

/// From this many failures in a row, a health check is taken to keep failing.
const MIN_FAILURE_STREAK: u32 = 2;

/// A health check that failed, in a container that runs or was stopped for it.
struct FailingCheck<'a> {
    name: &'a str,
    service: Option<&'a Service>,
    /// `CMD` or `CMD-SHELL`, and the command.
    test: &'a [String],
    output: &'a str,
    stage: Stage,
    listeners: Option<&'a [Listener]>,
    evidence: Vec<Evidence>,
}

#[derive(Clone, Copy, PartialEq)]
enum Stage {
    /// `streak` counts the failures in a row after the start period.
    Running {
        streak: u32,
    },
    StoppedByEngine,
}

/// Why a health check fails, and what to do about it.
struct Explanation {
    text: String,
    remedy: Remedy,
    kind: ExplanationKind,
}

#[derive(Clone, Copy, PartialEq)]
enum ExplanationKind {
    /// A mistake in the health check, or in the address on which the program listens.
    Mistake,
    /// The health check times out, for an unknown reason.
    Timeout,
    /// Only the output of the health check is known.
    Output,
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let mut failures = Vec::new();
    for host in &ctx.snapshot.hosts {
        let result = add_running_failures(host, ctx, &mut failures)
            .and_then(|()| add_stopped_failures(host, ctx, &mut failures));
        if let Err(gap) = result {
            out.inconclusive(Subject::Node(host.name.clone()), gap);
        }
    }

    // Prefer a running container, because its sockets explain more.
    failures.sort_by_key(|failing| (failing.name, failing.listeners.is_none()));
    let mut reported = BTreeSet::new();
    for failing in &failures {
        if !reported.contains(failing.name)
            && let Some(explanation) = failing.explain(ctx)
        {
            report(failing, explanation, ctx, out);
            reported.insert(failing.name);
        }
    }

    super::gaps::ensure_manager_lists_were_read(ctx)
}

fn add_running_failures<'a>(
    host: &'a Host,
    ctx: &CheckContext<'a>,
    failures: &mut Vec<FailingCheck<'a>>,
) -> CheckResult {
    let containers = host.containers.get()?;
    for container in containers.iter().filter(|container| container.pid != 0) {
        let Some(health) = &container.health else {
            continue;
        };
        let Some(output) = &health.failure else {
            continue;
        };

        let netns = container.netns.get()?;
        failures.push(FailingCheck {
            name: &container.service_name,
            service: ctx.service(&container.service),
            test: &health.test,
            output,
            stage: Stage::Running {
                streak: health.streak,
            },
            listeners: Some(&netns.listeners),
            evidence: vec![
                Evidence::value(
                    containers,
                    format!(
                        "{}: its last health check: {}",
                        container.name,
                        most_relevant_line(output)
                    ),
                ),
                Evidence::value(
                    netns,
                    format!(
                        "listening in {}: {}",
                        container.name,
                        listening::describe_sockets(&netns.listeners)
                    ),
                ),
            ],
        });
    }
    Ok(())
}

/// Adds the exited containers that have the output of a failed health check (`exited.health`).
fn add_stopped_failures<'a>(
    host: &'a Host,
    ctx: &CheckContext<'a>,
    failures: &mut Vec<FailingCheck<'a>>,
) -> CheckResult {
    let apps = host.apps.get()?;
    for exited in apps
        .exited
        .iter()
        .filter(|exited| !exited.health.is_empty())
    {
        let Some(service) = ctx.service(&exited.service) else {
            continue;
        };

        // If the task exits with an error, swarm records why it was stopped, and `service/crash-loop` reports that.
        let task = ctx.task(&exited.task);
        let exited_cleanly = task.is_some_and(|task| task.state == TaskState::Complete);
        let has_current_spec = task.is_some_and(|task| task.template == service.template);
        // The failure is over if the service has changed since or has a running task. A job is meant to complete.
        if exited_cleanly
            && has_current_spec
            && !service.job
            && !ctx.tasks_of(service).any(is_running)
        {
            let shown = format!(
                "{}: its last health check: {}",
                exited.name,
                most_relevant_line(&exited.health)
            );
            let evidence = vec![Evidence::value(apps, shown)];
            failures.push(FailingCheck {
                name: &service.name,
                service: Some(service),
                test: &service.health_test,
                output: &exited.health,
                stage: Stage::StoppedByEngine,
                listeners: None,
                evidence,
            });
        }
    }
    Ok(())
}

fn is_running(task: &Task) -> bool {
    task.state == TaskState::Running
}

/// The line about a refused connection, or else the first line with an error, or else the last line.
fn most_relevant_line(output: &str) -> &str {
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

/// The loopback host, as it is written, and the port to which the health check connects.
fn local_target<'a>(failing: &FailingCheck<'a>) -> Option<(&'a str, u16)> {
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

impl FailingCheck<'_> {
    fn was_stopped(&self) -> bool {
        self.stage == Stage::StoppedByEngine
    }

    fn failed_after_start_period(&self) -> bool {
        matches!(self.stage, Stage::Running { streak } if streak > 0)
    }

    fn count_killed_tasks(&self, ctx: &CheckContext<'_>) -> usize {
        self.service.map_or(0, |service| {
            ctx.tasks_of(service)
                .filter(|task| failed_health_check(task))
                .count()
        })
    }

    /// Whether one task was killed as unhealthy, the next one fails too, and none serves.
    fn is_service_down(&self, ctx: &CheckContext<'_>) -> bool {
        self.count_killed_tasks(ctx) > 0
            && self.failed_after_start_period()
            && self
                .service
                .is_some_and(|service| !ctx.tasks_of(service).any(is_running))
    }

    /// Tries the container's sockets first, then known messages in the output, and finally just quotes the output.
    /// Returns `None` if the failure may be temporary, or if another check reports it.
    fn explain(&self, ctx: &CheckContext<'_>) -> Option<Explanation> {
        let killed_tasks = self.count_killed_tasks(ctx);
        let keeps_failing = match self.stage {
            Stage::Running { streak } => streak >= MIN_FAILURE_STREAK,
            Stage::StoppedByEngine => true,
        };
        let is_repeated = keeps_failing || killed_tasks > 0;
        if let Some(explanation) = self.compare_with_sockets(is_repeated, ctx) {
            return Some(explanation);
        }

        // From the second kill on, `service/crash-loop` shows the same output together with the history.
        if killed_tasks > 1 {
            return None;
        }
        if let Some(explanation) = self.explain_refusal_after_stop(ctx) {
            return Some(explanation);
        }

        let name = self.name;
        // A missing program is a mistake at the first failure. A timeout or any other output may pass, so it has to recur.
        match Cause::of(self.output) {
            Some(cause @ Cause::Missing(_)) => Some(Explanation {
                text: cause.state(),
                remedy: cause.remedy(name, self.test),
                kind: ExplanationKind::Mistake,
            }),
            Some(cause @ Cause::Slow(_)) if is_repeated => Some(Explanation {
                text: cause.state(),
                remedy: cause.remedy(name, self.test),
                kind: ExplanationKind::Timeout,
            }),
            _ if keeps_failing || self.is_service_down(ctx) => Some(Explanation {
                text: most_relevant_line(self.output).to_owned(),
                remedy: remedy!("service/pass-health-check", Target::AnyManager, name),
                kind: ExplanationKind::Output,
            }),
            _ => None,
        }
    }

    fn compare_with_sockets(
        &self,
        is_repeated: bool,
        ctx: &CheckContext<'_>,
    ) -> Option<Explanation> {
        let (host, port) = local_target(self)?;
        let listeners = self.listeners?;
        let loopbacks: [IpAddr; 2] = [Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into()];

        let Some(mismatch) = find_listener_mismatch(listeners, &loopbacks, port) else {
            // The program does listen on a loopback address. If a check of `localhost` is refused anyway, it has tried only ::1.
            let tried_only_ipv6 = host == "localhost" && has_failure(self.output, Error::Refused);
            return (tried_only_ipv6 && is_repeated).then(|| self.explain_ipv6_localhost(port));
        };

        let remedy = match &mismatch {
            ListenerMismatch::Elsewhere(addrs) => {
                let program = listening::listening_program(listeners, port);
                let remedy =
                    listening::listen_everywhere(self.name, self.service, program, port, ctx);
                let is_only_advice = remedy.steps.iter().all(|step| step.commands().is_empty());
                // A program that listens on one address of its container has taken it from the hostname. If no command can
                // change that, the health check can connect to the hostname instead.
                let listens_on_hostname = !addrs.iter().any(IpAddr::is_loopback);
                // The shell would not expand `$HOSTNAME` between single quotes.
                let expands_variables = !health_command_line(self.test).contains('\'');
                if is_only_advice && listens_on_hostname && expands_variables {
                    replace_in_health_check(self, host, "$HOSTNAME")
                } else {
                    remedy
                }
            }
            ListenerMismatch::OtherPorts(ports)
                if is_repeated || self.failed_after_start_period() =>
            {
                let open_port = ports.first().copied().unwrap_or(port);
                let with_port = format!("{host}:{port}");
                // The port may come from the output alone, while the command names only the host.
                let written = if self.test.join(" ").contains(&with_port) {
                    &with_port
                } else {
                    host
                };
                replace_in_health_check(self, written, &format!("127.0.0.1:{open_port}"))
            }
            // The program may still open the port.
            _ => return None,
        };
        Some(Explanation {
            text: format!("it connects to {host}:{port}, but the program listens {mismatch}"),
            remedy,
            kind: ExplanationKind::Mistake,
        })
    }

    fn explain_ipv6_localhost(&self, port: u16) -> Explanation {
        let text = format!(
            "localhost is ::1 in the container, but the program listens on port {port} only over IPv4"
        );
        Explanation {
            text,
            remedy: replace_in_health_check(self, "localhost", "127.0.0.1"),
            kind: ExplanationKind::Mistake,
        }
    }

    /// A stopped container has no sockets to compare, but its output still shows a refused connection.
    fn explain_refusal_after_stop(&self, ctx: &CheckContext<'_>) -> Option<Explanation> {
        let (host, port) = local_target(self)?;
        if !self.was_stopped() || !has_failure(self.output, Error::Refused) {
            return None;
        }

        // If Node.js or Bun runs the health check, it runs the server too.
        let command = self.test.get(1).map(String::as_str);
        let program = command
            .filter(|command| ["node", "bun"].contains(command))
            .unwrap_or_default();
        Some(Explanation {
            text: format!("nothing accepts its connection to {host}:{port}"),
            remedy: listening::listen_everywhere(self.name, self.service, program, port, ctx),
            kind: ExplanationKind::Mistake,
        })
    }
}

fn report(
    failing: &FailingCheck<'_>,
    explanation: Explanation,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) {
    let Explanation { text, remedy, kind } = explanation;
    let name = failing.name;
    let connective = if kind == ExplanationKind::Output {
        ":"
    } else {
        " because"
    };
    let summary = format!("the health check of {name} fails{connective} {text}");
    let Some(finding) = out.report_all(
        Subject::Service(name.to_owned()),
        summary,
        failing.evidence.clone(),
    ) else {
        return;
    };
    finding.remedy(remedy);

    if kind != ExplanationKind::Mistake {
        // The cause is unknown, so the finding is only a symptom, which another finding may explain.
        finding.links = CausalLinks {
            shows: &[Condition::Healthy],
            ..CausalLinks::NONE
        };
        let has_done_harm = failing.was_stopped() || failing.is_service_down(ctx);
        if !has_done_harm {
            finding
                .severity(Severity::Warning)
                .confidence(Confidence::Medium);
        }
    }
}

fn replace_in_health_check(failing: &FailingCheck<'_>, old: &str, new: &str) -> Remedy {
    let command = health_command_line(failing.test);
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
