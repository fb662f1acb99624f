//! What is seen of a failing workload, before its cause is searched for.

use super::Symptom;
use super::lines::{known_cause, remedy_for, without_time};
use super::overrides::is_due_to_override;
use super::settings::{Needed, correct_file, find_needed_service, find_refusing_server};
use swarm_catalogue::ErrorClass;
use swarm_catalogue::claim::Writer;
use swarm_facts::app::{Apps, Exited};
use swarm_facts::connection::Client;
use swarm_facts::service::{Service, Task};
use swarm_facts::{NodeName, Sourced, TaskState};
use swarm_model::paths::RunningWorkload;
use swarm_model::tasks::exit_output::{
    Explained, exit_output, explain_last_lines, failed_health_check, find_exited_container,
    is_error, is_killed, last_error, last_lines,
};
use swarm_model::tasks::health_output::{self, HealthOutput, health_output};
use swarm_model::tasks::task_slots::{never_started, nodes_of};
use swarm_model::vitals::Health;
use swarm_model::{
    CheckContext, Clause, Condition, Effect, ExplanationDepth, Finding, Remedy, Target,
};

/// How many of the last errors count.
const MAX_ERRORS: usize = 3;

/// How a workload fails.
#[derive(Clone, Copy)]
pub(super) enum Manner<'a> {
    /// This task has ended.
    Exit(&'a Task),
    /// Its program runs, and has logged errors.
    Errors,
    Requests(Symptom),
}

pub(in crate::service) struct Failure<'a> {
    /// It has no service if the failed task had another specification than the present one.
    pub(super) workload: RunningWorkload<'a>,
    pub(super) manner: Manner<'a>,
    pub(super) node: Option<NodeName>,
    /// The newest first.
    pub(super) errors: Vec<&'a str>,
    /// The error that the catalogue knows.
    pub(in crate::service) known: Option<Explained<'a>>,
    /// The container of an ended task, if its output was read.
    pub(in crate::service) container: Option<(&'a Sourced<Apps>, &'a Exited)>,
    /// The output of the health check that has ended the task.
    pub(in crate::service) health: Option<HealthOutput>,
    /// What the error, the health check or the exit code means.
    pub(super) meaning: Option<String>,
    quote: Option<Clause>,
    /// What to do if no explainer knows better.
    pub(in crate::service) advice: Remedy,
    /// Whether the advice leads to the place of the error in a file.
    pub(super) has_place: bool,
    /// Whether a connection to it fails, or a request gets no answer.
    pub(super) gets_no_answer: bool,
    /// How much is known without an explainer.
    pub(super) depth: ExplanationDepth,
}

impl<'a> Failure<'a> {
    fn new(workload: RunningWorkload<'a>, manner: Manner<'a>, advice: Remedy) -> Self {
        Self {
            node: workload.log_source.map(|(_, node)| node.clone()),
            workload,
            manner,
            errors: Vec::new(),
            known: None,
            container: None,
            health: None,
            meaning: None,
            quote: None,
            advice,
            has_place: false,
            gets_no_answer: false,
            depth: ExplanationDepth::Symptom,
        }
    }

    /// `tasks` have ended in the same way, the newest first. `general` is the remedy if their output shows nothing.
    pub(in crate::service) fn of_exits(
        service: &'a Service,
        tasks: &[&'a Task],
        general: Remedy,
        ctx: &CheckContext<'a>,
    ) -> Option<Self> {
        let last = *tasks.first()?;
        let mut failure = Self::of_ended_task(service, last, general, ctx)?;
        failure.container = find_exited_container(ctx, |exited| {
            tasks.iter().any(|task| task.id == exited.task)
        });
        failure.errors = errors_of_ended_task(last, failure.container);
        if let Some(writer) = failure
            .container
            .and_then(|(_, exited)| ctx.task(&exited.task))
        {
            failure.node = nodes_of([writer], ctx).pop();
        }

        // A program that exits with 0 on SIGTERM leaves no error in its task, even if a failed health check stopped it.
        let is_unhealthy = failed_health_check(last) || failure.is_stopped_by_health_check();
        if is_unhealthy {
            failure.health = health_output(tasks, failure.container, ctx);
        }
        let health_cause = failure.health_cause();
        failure.known = failure.container.and_then(|(_, exited)| {
            let known = explain_last_lines(&exited.lines, Writer::Exited, ctx.errors)?;
            // A program that waits for a name to resolve does not listen yet, so its health check is refused.
            let explains_kill = matches!(health_cause, Some(health_output::Cause::Refused(_)))
                && known.error.is(ErrorClass::Unresolved);
            // An overridden default explains the error better than a general entry of the catalogue does.
            let is_outweighed = known.is_general() && is_due_to_override(known.line, service);
            ((!is_killed(last) || explains_kill) && !is_outweighed).then_some(known)
        });

        failure.meaning = match (&failure.known, &health_cause) {
            (Some(known), _) => Some(known.error.cause()),
            (None, Some(cause)) => Some(cause.state()),
            (None, None) if is_unhealthy => None,
            (None, None) => meaning_of_exit_code(last).map(str::to_owned),
        };
        failure.quote = match (&failure.known, failure.container) {
            // A general entry of the catalogue leaves out details such as the file or the value.
            (Some(known), _) => known.is_general().then(|| last_error_is(known.line)),
            (None, Some((_, exited))) if !is_killed(last) && !is_unhealthy => exit_output(exited),
            (None, _) => None,
        };
        let ended_cleanly = failure
            .container
            .is_some_and(|(_, exited)| exited.exit_code == 0);
        if failure.meaning.is_some() || is_killed(last) || ended_cleanly {
            failure.depth = ExplanationDepth::Meaning;
        }
        if let Some(advice) = failure.advice_for_file(service, last) {
            failure.advice = advice;
            failure.has_place = true;
        } else if let Some(advice) = failure.advice_for_exit(service, ctx) {
            failure.advice = advice;
        }
        Some(failure)
    }

    fn of_ended_task(
        service: &'a Service,
        task: &'a Task,
        advice: Remedy,
        ctx: &CheckContext<'a>,
    ) -> Option<Self> {
        // An ended task has no running container, so prefer the output that the manager has fetched.
        let fetched = RunningWorkload::find(
            |client| client.service == service.name && client.elsewhere.is_some(),
            ctx,
        );
        let workload = fetched.or_else(|| RunningWorkload::of_service(service, ctx))?;
        Some(Self {
            node: nodes_of([task], ctx).pop(),
            ..Self::new(workload, Manner::Exit(task), advice)
        })
    }

    /// For a task of an update that was rolled back. The present settings say nothing about it, and `advice` stays the remedy.
    pub(in crate::service) fn of_withdrawn_task(
        service: &'a Service,
        task: &'a Task,
        advice: Remedy,
        ctx: &CheckContext<'a>,
    ) -> Option<Self> {
        let mut failure = Self::of_exits(service, &[task], advice.clone(), ctx)?;
        failure.workload.service = None;
        failure.advice = advice;
        if failure.meaning.is_some() {
            failure.quote = None;
        }
        if let (None, Some(health)) = (&failure.meaning, &failure.health) {
            let (source, line) = ("its health check says".to_owned(), health.text.clone());
            failure.quote = Some(Clause::Quote { source, line });
        }
        Some(failure)
    }

    /// A running program that has written this line, which may be a `known` error.
    pub(in crate::service) fn of_line(
        workload: &RunningWorkload<'a>,
        line: &'a str,
        known: Option<Explained<'a>>,
        ctx: &CheckContext<'a>,
    ) -> Self {
        let advice = match &known {
            Some(known) => remedy_for(known, workload, ctx),
            None if workload.is_plain() => remedy!(
                "service/read-container-output",
                workload.node(),
                name = workload.name
            ),
            None => remedy!(
                "service/read-output",
                Target::AnyManager,
                name = workload.name
            ),
        };
        Self {
            errors: vec![line],
            meaning: known.as_ref().map(|known| known.error.cause()),
            depth: if known.is_some() {
                ExplanationDepth::Meaning
            } else {
                ExplanationDepth::Symptom
            },
            known,
            ..Self::new(workload.clone(), Manner::Errors, advice)
        }
    }

    /// A program that has written an error, and nothing since. `None` if none of its last lines is an error.
    pub(in crate::service) fn of_halt(
        workload: &RunningWorkload<'a>,
        client: &'a Client,
        ctx: &CheckContext<'a>,
    ) -> Option<Self> {
        let known = explain_last_lines(&client.errors, Writer::Running, ctx.errors);
        let mut newest_first = client.errors.iter().rev().map(String::as_str);
        let line = match &known {
            Some(known) => known.line,
            None => newest_first.find(|line| is_error(line))?,
        };
        let mut failure = Self::of_line(workload, line, known, ctx);
        failure.errors = errors_of_running_task(client);
        if failure.known.is_none() {
            failure.quote = last_error(&client.errors).as_deref().map(last_error_is);
        }

        let (name, node) = (workload.name, workload.node());
        let in_file = workload
            .service
            .and_then(|service| correct_file(&client.errors, service, &node));
        let by_meaning = || {
            Some(failure.known.as_ref()?.remedy(
                format!("Let {name} start"),
                name,
                workload.service,
                node,
                ctx,
            ))
        };
        if let Some(advice) = in_file.or_else(by_meaning) {
            failure.advice = advice;
        }
        Some(failure)
    }

    pub(super) fn of_requests(
        workload: &RunningWorkload<'a>,
        symptom: Symptom,
        ctx: &CheckContext<'a>,
    ) -> Self {
        // Another replica may have got the request.
        let workload = RunningWorkload::failing_replica(workload.name, ctx)
            .unwrap_or_else(|| workload.clone());
        let name = workload.name;
        let advice = if workload.is_plain() {
            remedy!("service/read-container-output", workload.node(), name)
        } else {
            remedy!("paths/read-request-log", Target::AnyManager, name)
        };
        let mut failure = Self::new(workload, Manner::Requests(symptom), advice);

        let Some((client, _)) = failure.workload.log_source else {
            failure.gets_no_answer = true;
            return failure;
        };
        // For a delay, only what the program has logged during the request counts.
        let repeated = client.repeated.iter().filter(|_| symptom == Symptom::Error);
        let Some(error) = repeated
            .chain(&client.meanwhile)
            .rfind(|line| is_error(line))
        else {
            failure.gets_no_answer = client.requests.is_empty();
            return failure;
        };

        failure.errors = vec![error];
        failure.known = known_cause(std::slice::from_ref(error), &failure.workload, ctx);
        failure.quote = Some(Clause::Quote {
            source: format!("{name} logs"),
            line: without_time(&client.whole_message(error)).trim().to_owned(),
        });
        if let Some(known) = failure
            .known
            .as_ref()
            .filter(|known| !known.error.row.ambiguous)
        {
            failure.meaning = Some(known.error.cause());
            failure.advice = remedy_for(known, &failure.workload, ctx);
            failure.depth = ExplanationDepth::Meaning;
        }
        failure
    }

    /// The failure behind the finding of a check that has seen no output. That check's remedy is the advice.
    pub(super) fn behind(finding: &Finding, name: &str, ctx: &CheckContext<'a>) -> Option<Self> {
        let mut services = ctx.known_services().iter().zip(ctx.service_vitals());
        let (service, availability) = services.find(|(service, _)| service.name == name)?;
        let advice = finding.remedy.clone()?;

        let ended = ended_tasks(service, ctx).filter(|_| availability.health != Health::Holds);
        let mut failure = if let Some(task) = ended.max_by_key(|task| task.since) {
            let container = find_exited_container(ctx, |exited| exited.service == service.id);
            Self {
                errors: errors_of_ended_task(task, container),
                ..Self::of_ended_task(service, task, advice, ctx)?
            }
        } else {
            let workload = RunningWorkload::failing_replica(name, ctx)
                .or_else(|| RunningWorkload::of_service(service, ctx))?;
            Self {
                errors: workload
                    .log_source
                    .map(|(client, _)| errors_of_running_task(client))
                    .unwrap_or_default(),
                ..Self::new(workload, Manner::Errors, advice)
            }
        };
        failure.depth = finding.depth;
        failure.gets_no_answer = finding.breaks_any(&[
            Condition::Listening,
            Condition::Entrance,
            Condition::Published,
        ]);
        Some(failure)
    }

    /// What is known of a workload that has no such finding, or that no manager has listed.
    pub(super) fn of_workload(workload: RunningWorkload<'a>) -> Self {
        let advice = remedy!(
            "service/read-output",
            Target::AnyManager,
            name = workload.name
        );
        Self {
            errors: workload
                .log_source
                .map_or_default(|(client, _)| errors_of_running_task(client)),
            ..Self::new(workload, Manner::Errors, advice)
        }
    }

    pub(super) fn ended(&self) -> Option<&'a Task> {
        match self.manner {
            Manner::Exit(task) => Some(task),
            Manner::Errors | Manner::Requests(_) => None,
        }
    }

    /// What the error means, and the line itself if that says more.
    pub(super) fn observed(&self) -> Vec<Clause> {
        let meaning = self.meaning.clone().map(Clause::Because);
        meaning.into_iter().chain(self.quote.clone()).collect()
    }

    /// What is observed, followed by what an explainer has found.
    pub(super) fn observed_and(&self, found: Clause) -> Vec<Clause> {
        let mut clauses = self.observed();
        clauses.push(found);
        clauses
    }

    /// Whether the remedy is a command that repairs an error whose meaning is known.
    pub(super) fn is_repaired_by(&self, remedy: &Remedy) -> bool {
        let mut main_steps = remedy.steps.iter().filter(|step| !step.is_alternative);
        self.depth > ExplanationDepth::Symptom
            && main_steps.any(|step| {
                !matches!(step.effect, Effect::Reads | Effect::Varies)
                    && !step.commands().is_empty()
            })
    }

    pub(in crate::service) fn is_stopped_by_health_check(&self) -> bool {
        self.ended()
            .is_some_and(|task| task.state == TaskState::Complete)
            && self
                .container
                .is_some_and(|(_, exited)| !exited.health.is_empty())
    }

    fn health_cause(&self) -> Option<health_output::Cause> {
        health_output::Cause::of(&self.health.as_ref()?.text)
    }

    /// The service that the error of an ended task names.
    pub(in crate::service) fn needed_service(&self, ctx: &CheckContext<'a>) -> Option<Needed<'a>> {
        self.ended()?;
        find_needed_service(self.known.as_ref()?, self.workload.service?, ctx)
    }

    /// Adds the last lines to the evidence, and names the service whose fault it may be.
    pub(in crate::service) fn add_evidence(&self, finding: &mut Finding, ctx: &CheckContext<'a>) {
        let known = self.known.as_ref();
        finding.with_all(self.health.as_ref().map(|health| health.evidence.clone()));
        finding.with_all(last_lines(self.container, known));
        let health_cause = self.health_cause();
        finding.known_error(
            known
                .map(|known| &known.error)
                .or(health_cause.as_ref().map(health_output::Cause::error)),
        );

        if let Some(needed) = self.needed_service(ctx) {
            finding
                .needs_service(&needed.service.name)
                .with(needed.evidence());
        } else if let (Some(known), Some(service)) = (known, self.workload.service)
            && let Some(server) = find_refusing_server(known, service, ctx)
        {
            finding.needs_service(server);
        }
    }

    /// The place of the error in a file helps more than vague advice.
    fn advice_for_file(&self, service: &Service, task: &Task) -> Option<Remedy> {
        let is_vague = match &self.known {
            Some(known) => has_vague_advice(known),
            None => self.health_cause().is_none(),
        };
        let (_, exited) = self.container.filter(|_| is_vague && !is_killed(task))?;
        correct_file(&exited.lines, service, &Target::manager(self.node.clone()))
    }

    fn advice_for_exit(&self, service: &Service, ctx: &CheckContext<'_>) -> Option<Remedy> {
        let name = &service.name;
        let node = Target::manager(self.node.clone());
        if let (None, Some(cause)) = (&self.known, self.health_cause()) {
            return Some(cause.remedy(name, &service.health_test));
        }

        let title = format!("Stop {name} from crashing");
        Some(
            self.known
                .as_ref()?
                .remedy(title, name, Some(service), node, ctx),
        )
    }
}

fn last_error_is(line: &str) -> Clause {
    Clause::Quote {
        source: "its last error".to_owned(),
        line: line.to_owned(),
    }
}

/// Whether the catalogue's entry is a general one, or has neither a kind that the doctor looks into nor a command.
fn has_vague_advice(known: &Explained<'_>) -> bool {
    let row = &known.error.row;
    known.is_general() || (row.kind.is_none() && row.commands.is_empty())
}

fn meaning_of_exit_code(task: &Task) -> Option<&'static str> {
    match task.exit_code? {
        126 => Some("its command cannot be executed"),
        127 => Some("its command, or one in its start script, is not in the image"),
        132 => Some("its program uses instructions that the CPU of the node does not have"),
        _ => None,
    }
}

/// The tasks of the present version that have ended without an order from swarm.
pub(super) fn ended_tasks<'a>(
    service: &'a Service,
    ctx: &CheckContext<'a>,
) -> impl Iterator<Item = &'a Task> {
    ctx.tasks_of(service).filter(|task| {
        task.template == service.template
            && matches!(
                task.state,
                TaskState::Failed | TaskState::Rejected | TaskState::Complete
            )
    })
}

fn errors_of_running_task(client: &Client) -> Vec<&str> {
    // If the program has fallen silent, its earlier errors count too.
    let earlier = client
        .errors
        .iter()
        .rev()
        .filter(|_| client.silent_since.is_some());
    client
        .present_errors()
        .chain(earlier)
        .map(String::as_str)
        .take(MAX_ERRORS)
        .collect()
}

/// Falls back on all of the last lines if the program failed and none of them looks like an error.
fn errors_of_ended_task<'a>(
    task: &'a Task,
    container: Option<(&Sourced<Apps>, &'a Exited)>,
) -> Vec<&'a str> {
    // A program that never started or was killed writes nothing about its end, so only the engine's error is of use.
    if never_started(task) || is_killed(task) {
        return vec![&task.error];
    }
    let Some((_, container)) = container else {
        return Vec::new();
    };

    let newest_first = container
        .lines
        .iter()
        .rev()
        .map(|line| line.trim())
        .filter(|line| !line.is_empty());
    let shows_no_error = container.exit_code != 0 && !newest_first.clone().any(is_error);
    newest_first
        .filter(|line| shows_no_error || is_error(line))
        .take(MAX_ERRORS)
        .collect()
}
