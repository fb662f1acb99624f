use std::collections::BTreeSet;
use swarm_facts::app::Apps;
use swarm_facts::connection::Error;
use swarm_facts::service::{Service, Task};
use swarm_facts::{Sourced, TaskState};
use swarm_model::apps::configured_hosts::{configured_hosts, contains_host, has_host_entry};
use swarm_model::paths::ClientService;
use swarm_model::paths::startup::start_time;
use swarm_model::phrase::join_names;
use swarm_model::remedy::shell_quote;
use swarm_model::tasks::exit_output::{exited, is_unresolved_in, unhealthy};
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
    /// Switch the health checks off, so that the names exist. Then let each test only the program in its own container, for
    /// example a connection to 127.0.0.1, and let the program itself retry its peers.
    ///
    /// ## When it is wrong
    /// If the health check fails for another reason. The confidence is high only if the health check itself contains
    /// the name.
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

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let services = ctx.snapshot.services.get()?;
    let tasks = ctx.snapshot.tasks.get()?;
    let all: Vec<Waiting<'_>> = services
        .value
        .iter()
        .filter_map(|service| Waiting::find(service, ctx))
        .collect();
    // Rings with a common service are one deadlock.
    let mut deadlocks: Vec<Vec<(&Waiting<'_>, Mention)>> = Vec::new();
    let has = |ring: &[(&Waiting<'_>, Mention)], one: &Waiting<'_>| {
        ring.iter().any(|(it, _)| it.service.id == one.service.id)
    };
    for mut ring in all
        .iter()
        .filter_map(|waiting| ring(waiting, &all))
        .filter(|ring| is_proven(ring))
    {
        match deadlocks
            .iter_mut()
            .find(|known| ring.iter().any(|(it, _)| has(known, it)))
        {
            Some(known) => {
                ring.retain(|(it, _)| !has(known, it));
                known.append(&mut ring);
            }
            None => deadlocks.push(ring),
        }
    }
    for ring in &deadlocks {
        let names = ring
            .iter()
            .map(|(it, _)| it.service.name.as_str())
            .collect::<BTreeSet<_>>();
        report(ring, &names, services, tasks, out);
    }
    // The names may be only in the output of the containers.
    if deadlocks.is_empty() && all.iter().any(|waiting| waiting.killed > 1) {
        for host in &ctx.snapshot.hosts {
            host.apps.get()?;
        }
    }
    Ok(())
}

/// A service without a healthy task, because its health checks fail or do not end.
struct Waiting<'a> {
    service: &'a Service,
    task: &'a Task,
    /// How many of its tasks were killed because their health check failed.
    killed: usize,
    /// The last lines of a killed container, where its node was examined.
    output: Option<(&'a Sourced<Apps>, &'a [String])>,
    /// Its container that still waits, where the output of one was read.
    client_service: Option<ClientService<'a>>,
}

/// Whether the names are what the services wait for: a health check contains one, or each service was killed more than
/// once or keeps asking for the name. A slow first start alone proves nothing.
fn is_proven(ring: &[(&Waiting<'_>, Mention)]) -> bool {
    ring.iter().any(|(_, mention)| mention.in_health_check)
        || ring
            .iter()
            .all(|(waiting, it)| waiting.killed > 1 || waiting.keeps_asking_for(&it.name).is_some())
}

/// Where a service has the name of another one.
struct Mention {
    name: String,
    place: String,
    in_health_check: bool,
    /// The line with the failed lookup, where no setting has the name.
    logged: Option<Evidence>,
}

impl<'a> Waiting<'a> {
    fn find(service: &'a Service, ctx: &CheckContext<'a>) -> Option<Self> {
        let own = || ctx.tasks_of(service);
        if service.replicas == Some(0)
            || service.job
            || own().any(|task| task.state == TaskState::Running)
        {
            return None;
        }
        let long = |task: &&Task| ctx.age_of(task.since) >= start_time(&service.image);
        let checked = !service.health_test.is_empty() && service.health_test != ["NONE"];
        // A program that exits with 0 on SIGTERM leaves a task without an error.
        let killed =
            || own().filter(|task| unhealthy(task) || checked && task.state == TaskState::Complete);
        let starting = || {
            own()
                .filter(|task| checked && task.state == TaskState::Starting)
                .find(long)
        };
        let task = killed().max_by_key(|task| task.since).or_else(starting)?;
        let output = exited(ctx, |container| {
            killed().any(|task| task.id == container.task)
        })
        // A health check that cannot run fails with or without the names.
        .filter(|(_, container)| !matches!(Cause::of(&container.health), Some(Cause::Missing(_))))
        .map(|(apps, container)| (apps, container.lines.as_slice()));
        Some(Self {
            service,
            task,
            killed: killed().count(),
            output,
            client_service: ClientService::called(&service.name, ctx),
        })
    }

    /// The line in which the program reports that this name does not resolve.
    fn failed_lookup(&self, name: &str) -> Option<Evidence> {
        let before_its_end = || {
            let (apps, lines) = self.output?;
            let line = lines.iter().find(|line| is_unresolved_in(line, name))?;
            Some(Evidence::value(
                apps,
                format!("{}: {line}", self.service.name),
            ))
        };
        before_its_end().or_else(|| self.keeps_asking_for(name))
    }

    /// The same of a container that still runs, and has failed more than once.
    fn keeps_asking_for(&self, name: &str) -> Option<Evidence> {
        let client_service = self.client_service.as_ref()?;
        let named = client_service
            .dependencies
            .iter()
            .filter(|dependency| dependency.host.eq_ignore_ascii_case(name));
        let mut failures = named.filter_map(|it| it.failure.as_ref());
        let failure =
            failures.find(|failure| failure.error == Error::Unresolved && failure.earlier > 0)?;
        Some(client_service.evidence(format!("{}: {}", client_service.name, failure.line)))
    }

    /// The first place with a name of the other service, the health check first.
    fn mention(&self, other: &Service) -> Option<Mention> {
        let shares = self
            .service
            .networks
            .iter()
            .any(|network| other.networks.contains(network));
        if !shares {
            return None;
        }
        // The hosts file of a task has its hostname and `extra_hosts`, whether the task is healthy or not.
        let in_hosts_file = |name: &str| {
            has_host_entry(self.service, name)
                || (self.service.id == other.id && self.service.hostname.as_deref() == Some(name))
        };
        // A service has its own name in many settings; only `tasks.NAME` is a way to find peers.
        let is_self = self.service.id == other.id;
        let found = |name: &str| {
            let names = [name.to_owned(), format!("tasks.{name}")];
            let in_health_check = |name: &&String| {
                self.service
                    .health_test
                    .iter()
                    .any(|text| contains_host(text, name))
            };
            if let Some(name) = names.iter().find(in_health_check) {
                return Some(Mention {
                    name: name.clone(),
                    place: "health check".into(),
                    in_health_check: true,
                    logged: None,
                });
            }
            names
                .into_iter()
                .skip(usize::from(is_self))
                .find_map(|name| {
                    let is_name = |(_, host): &(&str, &str)| host.eq_ignore_ascii_case(&name);
                    let variable = configured_hosts(self.service).find(is_name);
                    let place = variable.map(|(variable, _)| format!("variable {variable}"));
                    let mut arguments = self.service.command.iter().chain(&self.service.args);
                    let argument = || {
                        arguments
                            .any(|text| contains_host(text, &name))
                            .then(|| "command".to_owned())
                    };
                    let (place, logged) = match place.or_else(argument) {
                        Some(place) => (place, None),
                        None => ("log".to_owned(), Some(self.failed_lookup(&name)?)),
                    };
                    Some(Mention {
                        place,
                        name: name.clone(),
                        in_health_check: false,
                        logged,
                    })
                })
        };
        let hostname = if is_self {
            None
        } else {
            other.hostname.as_deref()
        };
        other
            .names()
            .chain(hostname)
            .filter(|name| !in_hosts_file(name))
            .find_map(found)
    }
}

/// The shortest ring of services, each with the name of the next one, that begins with this one.
fn ring<'a>(
    start: &'a Waiting<'a>,
    all: &'a [Waiting<'a>],
) -> Option<Vec<(&'a Waiting<'a>, Mention)>> {
    let mut paths = vec![vec![start]];
    let mut seen: BTreeSet<&str> = BTreeSet::new();
    while !paths.is_empty() {
        let mut longer = Vec::new();
        for path in paths {
            let last = *path.last()?;
            if last.mention(start.service).is_some() {
                let next = path.iter().skip(1).chain([&start]);
                return path
                    .iter()
                    .zip(next)
                    .map(|(it, next)| Some((*it, it.mention(next.service)?)))
                    .collect();
            }
            for next in all
                .iter()
                .filter(|next| last.mention(next.service).is_some())
            {
                if seen.insert(&next.service.name) {
                    longer.push([path.as_slice(), &[next]].concat());
                }
            }
        }
        paths = longer;
    }
    None
}

fn report(
    ring: &[(&Waiting<'_>, Mention)],
    names: &BTreeSet<&str>,
    services: &Sourced<Vec<Service>>,
    tasks: &Sourced<Vec<Task>>,
    out: &mut Findings<'_>,
) {
    let Some((first, mention)) = ring.first() else {
        return;
    };
    let list = join_names(&names.iter().collect::<Vec<_>>());
    let summary = if names.len() == 1 {
        format!(
            "{list} never becomes healthy because its {} contains {}, which resolves only once a task is healthy",
            mention.place, mention.name
        )
    } else {
        format!(
            "{list} never become healthy because each waits for the other's name, which resolves only for healthy tasks"
        )
    };
    let place = |(waiting, mention): &(&Waiting<'_>, Mention)| {
        let text = format!(
            "{}: its {} contains {}",
            waiting.service.name, mention.place, mention.name
        );
        mention
            .logged
            .clone()
            .unwrap_or_else(|| Evidence::value(services, text))
    };
    let state = |(waiting, _): &(&Waiting<'_>, Mention)| {
        let task = waiting.task;
        let error = if task.error.is_empty() {
            "health check not successful yet"
        } else {
            &task.error
        };
        Evidence::value(
            tasks,
            format!(
                "{}: task {} is {}: {error}",
                waiting.service.name, task.id, task.state
            ),
        )
    };
    let subject = Subject::Service(first.service.name.clone());
    let evidence = ring.iter().map(place).chain(ring.iter().map(state));
    let Some(finding) = out.report_all(subject, summary, evidence) else {
        return;
    };
    for (waiting, _) in ring.iter().skip(1) {
        finding.also_affects(Subject::Service(waiting.service.name.clone()));
    }
    if !ring.iter().any(|(_, mention)| mention.in_health_check) {
        finding.confidence(Confidence::Medium);
    }
    let off = names.iter().map(|name| {
        format!(
            "docker service update -d --no-healthcheck {}",
            shell_quote(name)
        )
    });
    finding
        .remedy(remedy!("dns/start-without-health-checks", Target::AnyManager, list).running(off));
}
