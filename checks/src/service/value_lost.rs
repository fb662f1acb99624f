mod defect;

use defect::{Defect, WrongValue, wrong_values};
use std::cell::LazyCell;
use std::cmp::Reverse;
use swarm_catalogue::{ErrorClass, has_error};
use swarm_facts::Sourced;
use swarm_facts::hidden::is_password;
use swarm_facts::service::Service;
use swarm_model::paths::{RunningWorkload, running_workloads};
use swarm_model::{
    CheckContext, CheckResult, Confidence, Evidence, Findings, Severity, Step, Target,
};

check! {
    /// A running service did not get the value that you intended.
    ///
    /// ## Why it matters
    /// `docker stack deploy` differs from Compose and from a shell. It does not read `.env`, so a variable stays empty. It
    /// keeps the quotes and trailing spaces of an `env_file`, runs no `$(...)`, and cuts a password hash at each single
    /// `$`. An image reads a secret only through a variable that ends with `_FILE`; without that ending the path itself is
    /// the password. The finding is an error if the program's output mentions the variable or its value, or if the value
    /// cannot work.
    ///
    /// ## How to fix it
    /// Update the service as the remedy says, and correct the stack file. `preflight --stack` finds these before a deployment.
    ///
    /// ## When it is wrong
    /// The program removes the quotes, expands the value or reads the file by itself.
    ///
    /// Source: docker/cli `cli/compose/template/template.go` and `pkg/kvfile`; `file_env` in the official images.
    "service/value-lost": Error, "a value of a running service is not the one that was meant";
    healthy "the values of the services are as they were meant";
    needs Services, Connections, Apps;
    explains Settings;
    it infers;
    for each Cluster: run
}

/// How many of the last lines of an exited container are searched.
const MAX_EXIT_LINES: usize = 12;
/// A shorter name or value of a variable would appear in a log line by chance.
const MIN_NAME_LEN: usize = 3;
const MIN_VALUE_LEN: usize = 4;

/// A wrong value that is worth a finding.
struct Candidate<'a> {
    value: &'a WrongValue<'a>,
    severity: Severity,
    /// The error in which the program mentions it.
    error: Option<&'a str>,
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let services = ctx.snapshot.services.get()?;
    let ignore_unread_facts = |_, _| ();
    let workloads = LazyCell::new(|| running_workloads(ctx, ignore_unread_facts));

    for service in services
        .iter()
        .filter(|service| service.replicas != Some(0))
    {
        let values = wrong_values(service);
        if values.is_empty() {
            continue;
        }

        let mut errors = Vec::new();
        for workload in workloads
            .iter()
            .filter(|workload| workload.name == service.name)
        {
            errors.extend(logged_errors(workload, ctx));
        }

        // A stack file or env_file often has the same mistake in several variables, so each service gets only one finding.
        if let Some(worst) = most_serious(&values, &errors) {
            report(&worst, &values, services, out);
        }
    }
    Ok(())
}

/// Prefers a value that the program complains about, and then the highest severity.
fn most_serious<'a>(values: &'a [WrongValue<'a>], errors: &[&'a str]) -> Option<Candidate<'a>> {
    let mut candidates = Vec::new();
    for value in values {
        if let Some(error) = errors.iter().find(|line| mentions(line, value)) {
            return Some(Candidate {
                value,
                severity: Severity::Error,
                error: Some(error),
            });
        }
        // A value without a severity is reported only if the program complains about it.
        if let Some(severity) = value.severity() {
            candidates.push(Candidate {
                value,
                severity,
                error: None,
            });
        }
    }
    candidates
        .into_iter()
        // Unlike `max_by_key`, this picks the first of several equally severe values.
        .min_by_key(|candidate| Reverse(candidate.severity))
}

fn report(
    worst: &Candidate<'_>,
    values: &[WrongValue<'_>],
    services: &Sourced<Vec<Service>>,
    out: &mut Findings<'_>,
) {
    let WrongValue {
        service,
        variable,
        defect,
    } = *worst.value;
    let name = &service.name;
    let mut variables = Vec::new();
    let mut options = Vec::new();
    for alike in values
        .iter()
        .filter(|value| have_same_remedy(value.defect, defect))
    {
        variables.push(alike.variable);
        options.extend(alike.changes().unwrap_or_default());
    }

    let evidence = Evidence::value(services, format!("{name}: {}", variables.join(", ")));
    let finding = out.report(
        service,
        format!("{name} {}", worst.value.describe()),
        evidence,
    );
    finding.severity(worst.severity);
    if let Some(error) = worst.error {
        finding.with(Evidence::value(services, format!("its log: {error}")));
    } else if worst.severity < Severity::Error {
        finding.confidence(Confidence::Medium);
    }

    let step = Step::update_by_hand(name, defect.advice(), options);
    finding.remedy(
        remedy!(
            "service/correct-variable",
            Target::AnyManager,
            variable,
            name
        )
        .then([step]),
    );
}

fn have_same_remedy(one: Defect<'_>, other: Defect<'_>) -> bool {
    // Both defects come from a variable that was not exported before the deployment.
    let needs_export = |defect| matches!(defect, Defect::Empty | Defect::IncompleteHost(_));
    one == other || (needs_export(one) && needs_export(other))
}

/// Collects the errors of the running container, and the last lines of those that exited.
fn logged_errors<'a>(workload: &RunningWorkload<'a>, ctx: &CheckContext<'a>) -> Vec<&'a str> {
    let mut errors = Vec::new();
    if let Some((client, _)) = workload.log_source {
        errors.extend(client.repeated.iter().map(String::as_str));
        for failure in client
            .dependencies
            .iter()
            .flat_map(|dependency| &dependency.failure)
        {
            errors.push(&failure.line);
        }
    }

    let has_just_failed = workload.exits;
    if let Some(service) = workload.service
        && has_just_failed
    {
        let apps = ctx
            .snapshot
            .hosts
            .iter()
            .filter_map(|host| host.apps.get().ok());
        let containers = apps.flat_map(|apps| &apps.exited);
        for exited in containers.filter(|exited| exited.service == service.id) {
            let last_lines = exited.lines.iter().rev().take(MAX_EXIT_LINES);
            errors.extend(last_lines.map(String::as_str));
        }
    }
    errors
}

/// Whether a line has the variable's name or value, or is about a password.
fn mentions(line: &str, wrong: &WrongValue<'_>) -> bool {
    let variable = wrong.variable;
    let value = wrong.value().unwrap_or_default();
    let mut words = line.split(|char: char| !char.is_ascii_alphanumeric() && char != '_');

    let has_name = variable.len() >= MIN_NAME_LEN && words.any(|word| word == variable);
    let has_outer_blanks = value.trim() != value;
    let has_value = value.len() >= MIN_VALUE_LEN && !has_outer_blanks && line.contains(value);
    has_name || has_value || (is_password(variable) && has_error(ErrorClass::AboutPassword, line))
}
