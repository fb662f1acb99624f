use std::collections::BTreeSet;
use swarm_facts::app::Apps;
use swarm_facts::connection::Error;
use swarm_facts::service::{Service, Task};
use swarm_facts::{Sourced, TaskState};
use swarm_model::UpdateOption;
use swarm_model::apps::configured_hosts::{configured_hosts, contains_host, has_host_entry};
use swarm_model::paths::RunningWorkload;
use swarm_model::paths::startup::start_time;
use swarm_model::phrase::join_names;
use swarm_model::service_change::update_command;
use swarm_model::tasks::exit_output::{
    failed_health_check, find_exited_container, is_unresolved_in,
};
use swarm_model::tasks::health_output::Cause;
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings, Subject, Target};

check! {
    /// Services wait for each other's names, and no name exists until a health check succeeds.
    ///
    /// ## Why it matters
    /// Swarm publishes the name and the VIP backend of a task only while the task is healthy. If the health check of a
    /// service succeeds only after it reached its peers by name, and the peers wait in the same way, then none of them
    /// ever becomes healthy: every lookup ends with NXDOMAIN, and the engine kills the containers again and again.
    /// A start period does not help, because it does not publish the names either.
    ///
    /// ## How to fix it
    /// Turn the health checks off so that the names are published. Then make each health check test only the program in its
    /// own container, for example by connecting to 127.0.0.1. Leave it to the program to retry its peers.
    ///
    /// ## When it is wrong
    /// This finding can be wrong if the health check fails for another reason. The confidence is high only if the health
    /// check itself contains the name.
    ///
    /// Source: moby#35451; moby `daemon/cluster/executor/container/controller.go`, `Start` (service binding is activated
    /// after the health check succeeds).
    "dns/health-check-deadlock": Error, "services wait for names that exist only after their health checks succeed";
    healthy "no health check waits for a name that depends on it";
    needs Services, Tasks, Apps, Connections;
    explains Name, Healthy;
    it infers;
    for each Cluster: run
}

/// Collects the services that have no healthy task, and reports the cycles in which each uses the name of the next.
/// A service that waits for its own `tasks.NAME` is a cycle of one.
fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let services = ctx.snapshot.services.get()?;
    let tasks = ctx.snapshot.tasks.get()?;
    let waiting: Vec<Waiting<'_>> = services
        .iter()
        .filter_map(|service| Waiting::find(service, ctx))
        .collect();

    let deadlocks = find_deadlocks(&waiting);
    for deadlock in &deadlocks {
        report(deadlock, services, tasks, out);
    }

    // The name that a service waits for may appear only in its containers' output, so the check cannot pass without that output.
    if deadlocks.is_empty() && waiting.iter().any(|service| service.killed_count > 1) {
        ensure_output_was_read(ctx)?;
    }
    Ok(())
}

fn ensure_output_was_read(ctx: &CheckContext<'_>) -> CheckResult {
    for host in &ctx.snapshot.hosts {
        host.apps.get()?;
    }
    Ok(())
}

/// A service without a healthy task, because its health checks fail or do not end.
struct Waiting<'a> {
    service: &'a Service,
    task: &'a Task,
    /// How many of its tasks were killed because their health check failed.
    killed_count: usize,
    /// The last lines of a killed container, if its node was examined.
    output: Option<(&'a Sourced<Apps>, &'a [String])>,
    /// A container that is still waiting, if its output was read.
    workload: Option<RunningWorkload<'a>>,
}

/// One edge of a cycle: a waiting service, and its use of the next service's name.
struct Wait<'a> {
    waiting: &'a Waiting<'a>,
    mention: Mention,
}

/// A service's use of a name.
struct Mention {
    name: String,
    place: Place,
}

enum Place {
    HealthCheck,
    Variable(String),
    Command,
    /// No setting has the name, but the program logged a failed lookup.
    Log(Evidence),
}

impl Place {
    fn describe(&self) -> String {
        match self {
            Self::HealthCheck => "health check".to_owned(),
            Self::Variable(variable) => format!("variable {variable}"),
            Self::Command => "command".to_owned(),
            Self::Log(_) => "log".to_owned(),
        }
    }
}

/// Finds the cycles of waiting services, and merges those that have a service in common.
fn find_deadlocks<'a>(waiting: &'a [Waiting<'a>]) -> Vec<Vec<Wait<'a>>> {
    let cycles = waiting
        .iter()
        .filter_map(|start| shortest_cycle(start, waiting));

    let mut deadlocks: Vec<Vec<Wait<'a>>> = Vec::new();
    for mut cycle in cycles.filter(|cycle| is_proven(cycle)) {
        let overlapping = deadlocks
            .iter_mut()
            .find(|deadlock| cycle.iter().any(|wait| wait.is_part_of(deadlock)));
        match overlapping {
            Some(deadlock) => {
                cycle.retain(|wait| !wait.is_part_of(deadlock));
                deadlock.append(&mut cycle);
            }
            None => deadlocks.push(cycle),
        }
    }
    deadlocks
}

/// A slow first start also looks like waiting. So a cycle counts only if one health check contains the awaited name, or if
/// every service in it has failed repeatedly.
fn is_proven(cycle: &[Wait<'_>]) -> bool {
    cycle.iter().any(Wait::is_in_health_check) || cycle.iter().all(Wait::has_failed_repeatedly)
}

impl Wait<'_> {
    fn is_part_of(&self, deadlock: &[Wait<'_>]) -> bool {
        deadlock
            .iter()
            .any(|other| other.waiting.service.id == self.waiting.service.id)
    }

    fn is_in_health_check(&self) -> bool {
        matches!(self.mention.place, Place::HealthCheck)
    }

    fn has_failed_repeatedly(&self) -> bool {
        self.waiting.killed_count > 1
            || self
                .waiting
                .repeated_failed_lookup(&self.mention.name)
                .is_some()
    }

    fn name_evidence(&self, services: &Sourced<Vec<Service>>) -> Evidence {
        let Mention { name, place } = &self.mention;
        if let Place::Log(evidence) = place {
            return evidence.clone();
        }
        let text = format!(
            "{}: its {} contains {}",
            self.waiting.service.name,
            place.describe(),
            name
        );
        Evidence::value(services, text)
    }

    fn task_evidence(&self, tasks: &Sourced<Vec<Task>>) -> Evidence {
        let Waiting { service, task, .. } = self.waiting;
        let error = if task.error.is_empty() {
            "health check not successful yet"
        } else {
            &task.error
        };
        let text = format!(
            "{}: task {} is {}: {error}",
            service.name, task.id, task.state
        );
        Evidence::value(tasks, text)
    }
}

impl<'a> Waiting<'a> {
    fn find(service: &'a Service, ctx: &CheckContext<'a>) -> Option<Self> {
        let should_run = service.replicas != Some(0) && !service.job;
        if !should_run {
            return None;
        }
        // A task with a health check stays Starting until that check succeeds, so a Running task is healthy.
        let has_healthy_task = ctx
            .tasks_of(service)
            .any(|task| task.state == TaskState::Running);
        if has_healthy_task {
            return None;
        }

        let has_health_check = !service.health_test.is_empty() && service.health_test != ["NONE"];
        // If an unhealthy container exits with 0 on SIGTERM, its task is Complete and has no error, so such tasks count too.
        let killed: Vec<&Task> = ctx
            .tasks_of(service)
            .filter(|task| {
                failed_health_check(task) || (has_health_check && task.state == TaskState::Complete)
            })
            .collect();

        // Quote the task that was killed last, or else one that has been starting for too long.
        let task = match killed.iter().max_by_key(|task| task.since) {
            Some(last_killed) => *last_killed,
            None if has_health_check => ctx.tasks_of(service).find(|task| {
                task.state == TaskState::Starting
                    && ctx.age_of(task.since) >= start_time(&service.image)
            })?,
            None => return None,
        };

        let output = find_exited_container(ctx, |container| {
            killed.iter().any(|task| task.id == container.task)
        })
        // If the health check cannot run at all, it fails whether or not the names resolve, so the output proves nothing.
        .filter(|(_, container)| !matches!(Cause::of(&container.health), Some(Cause::Missing(_))))
        .map(|(apps, container)| (apps, container.lines.as_slice()));
        Some(Self {
            service,
            task,
            killed_count: killed.len(),
            output,
            workload: RunningWorkload::called(&service.name, ctx),
        })
    }

    /// The line in which the program reports that this name does not resolve.
    fn failed_lookup(&self, name: &str) -> Option<Evidence> {
        if let Some((apps, lines)) = self.output
            && let Some(line) = lines.iter().find(|line| is_unresolved_in(line, name))
        {
            return Some(Evidence::value(
                apps,
                format!("{}: {line}", self.service.name),
            ));
        }
        self.repeated_failed_lookup(name)
    }

    /// The log line of a running container that has failed to resolve this name more than once.
    fn repeated_failed_lookup(&self, name: &str) -> Option<Evidence> {
        let workload = self.workload.as_ref()?;
        let named = workload
            .dependencies
            .iter()
            .filter(|dependency| dependency.host.eq_ignore_ascii_case(name));
        let mut failures = named.filter_map(|dependency| dependency.failure.as_ref());
        let failure =
            failures.find(|failure| failure.error == Error::Unresolved && failure.earlier > 0)?;
        Some(workload.evidence(format!("{}: {}", workload.name, failure.line)))
    }

    /// Finds the first place in which this service uses a name of `other`.
    fn find_mention(&self, other: &Service) -> Option<Mention> {
        // Without a common network the name never resolves, whether or not `other` is healthy.
        let shares_network = self
            .service
            .networks
            .iter()
            .any(|network| other.networks.contains(network));
        if !shares_network {
            return None;
        }

        let is_self = self.service.id == other.id;
        let hostname = if is_self {
            None
        } else {
            other.hostname.as_deref()
        };
        for name in other.names().chain(hostname) {
            // A task's own hostname and `extra_hosts` are in its hosts file, so they resolve even while it is unhealthy.
            let is_own_hostname = is_self && self.service.hostname.as_deref() == Some(name);
            if has_host_entry(self.service, name) || is_own_hostname {
                continue;
            }

            let tasks_name = format!("tasks.{name}");
            let mut mention = self
                .find_in_health_check(name)
                .or_else(|| self.find_in_health_check(&tasks_name));
            // A service's own name appears in many of its settings. Only `tasks.NAME` shows that it looks for its own peers.
            if !is_self {
                mention = mention.or_else(|| self.find_in_settings_or_log(name));
            }
            mention = mention.or_else(|| self.find_in_settings_or_log(&tasks_name));
            if mention.is_some() {
                return mention;
            }
        }
        None
    }

    fn find_in_health_check(&self, name: &str) -> Option<Mention> {
        let is_used = self
            .service
            .health_test
            .iter()
            .any(|text| contains_host(text, name));
        is_used.then(|| Mention {
            name: name.to_owned(),
            place: Place::HealthCheck,
        })
    }

    fn find_in_settings_or_log(&self, name: &str) -> Option<Mention> {
        let variable =
            configured_hosts(self.service).find(|(_, host)| host.eq_ignore_ascii_case(name));
        let mut arguments = self.service.command.iter().chain(&self.service.args);

        let place = if let Some((variable, _)) = variable {
            Place::Variable(variable.to_owned())
        } else if arguments.any(|text| contains_host(text, name)) {
            Place::Command
        } else {
            Place::Log(self.failed_lookup(name)?)
        };
        Some(Mention {
            name: name.to_owned(),
            place,
        })
    }
}

/// Searches breadth first for a cycle through `start` in which each service uses the name of the next.
fn shortest_cycle<'a>(
    start: &'a Waiting<'a>,
    candidates: &'a [Waiting<'a>],
) -> Option<Vec<Wait<'a>>> {
    let mut paths = vec![vec![start]];
    let mut visited: BTreeSet<&str> = BTreeSet::new();
    while !paths.is_empty() {
        let mut longer_paths = Vec::new();
        for path in paths {
            let last = *path.last()?;
            if last.find_mention(start.service).is_some() {
                return close_cycle(&path);
            }
            for next in candidates
                .iter()
                .filter(|next| last.find_mention(next.service).is_some())
            {
                if visited.insert(&next.service.name) {
                    longer_paths.push([path.as_slice(), &[next]].concat());
                }
            }
        }
        paths = longer_paths;
    }
    None
}

/// Links each service of the path to the next, and the last to the first.
fn close_cycle<'a>(path: &[&'a Waiting<'a>]) -> Option<Vec<Wait<'a>>> {
    let mut cycle = Vec::new();
    for (index, waiting) in path.iter().enumerate() {
        let next = path[(index + 1) % path.len()];
        let mention = waiting.find_mention(next.service)?;
        cycle.push(Wait { waiting, mention });
    }
    Some(cycle)
}

fn report(
    deadlock: &[Wait<'_>],
    services: &Sourced<Vec<Service>>,
    tasks: &Sourced<Vec<Task>>,
    out: &mut Findings<'_>,
) {
    let Some(first) = deadlock.first() else {
        return;
    };

    let names: BTreeSet<&str> = deadlock
        .iter()
        .map(|wait| wait.waiting.service.name.as_str())
        .collect();
    let list = join_names(&names.iter().collect::<Vec<_>>());
    let summary = if names.len() == 1 {
        format!(
            "{list} never becomes healthy because its {} contains {}, which resolves only once a task is healthy",
            first.mention.place.describe(),
            first.mention.name
        )
    } else {
        format!(
            "{list} never become healthy because each waits for the other's name, which resolves only for healthy tasks"
        )
    };

    let subject = Subject::Service(first.waiting.service.name.clone());
    let evidence = deadlock
        .iter()
        .map(|wait| wait.name_evidence(services))
        .chain(deadlock.iter().map(|wait| wait.task_evidence(tasks)));
    let Some(finding) = out.report_all(subject, summary, evidence) else {
        return;
    };
    for wait in &deadlock[1..] {
        finding.also_affects(Subject::Service(wait.waiting.service.name.clone()));
    }
    if !deadlock.iter().any(Wait::is_in_health_check) {
        finding.confidence(Confidence::Medium);
    }

    let commands = names.iter().map(|name| {
        update_command(
            [UpdateOption::Detach.on(), UpdateOption::NoHealthcheck.on()],
            name,
        )
    });
    finding.remedy(
        remedy!("dns/start-without-health-checks", Target::AnyManager, list)
            .with_commands(commands),
    );
}
