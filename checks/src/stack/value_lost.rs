use super::{compose, file_and_line, files, if_deployable, line, place, subject};
use swarm_catalogue::programs::PROGRAMS;
use swarm_facts::Sourced;
use swarm_facts::stack::{Compose, SINGLE_DOLLAR_HASH, Stack, StackService};
use swarm_model::phrase::{and_more, joined};
use swarm_model::workloads::Workload;
use swarm_model::workloads::variables::Mistake;
use swarm_model::{CheckContext, CheckResult, Confidence, Findings, Severity, Subject};

check! {
    /// A value of the stack file does not reach the program as it is meant.
    ///
    /// ## Why it matters
    /// In a list under `environment`, an entry such as `node.name:es1` is the name of a variable without a value, because only
    /// `=` separates the two. Swarm replaces templates such as `{{.Task.Slot}}` in the environment, the hostname and mounts,
    /// and passes them as text in a command. In a global service `{{.Task.Slot}}` is the ID of the node and no number. The
    /// program starts with its defaults, or looks for members that do not exist. Quotes around a value belong to it in a list and
    /// in an `env_file`, and there so do trailing spaces, a comment and `${NAME}`.
    /// Docker takes what follows a single `$` in a password or hash
    /// for a variable, and drops it. A health check that is a list has to begin with `CMD` or `CMD-SHELL`, or the engine runs
    /// none. An official image reads a secret only through a variable that ends with `_FILE`: without that ending the path itself
    /// is the password.
    ///
    /// ## How to fix it
    /// Write `NAME=value`. Put a template into a variable, and let a shell use it in the command. In a global service use
    /// `{{.Node.Hostname}}`. Write `$$` for each `$` of a password or hash.
    ///
    /// ## When it is wrong
    /// The program replaces such a template itself.
    ///
    /// Source: docker/cli `cli/compose/loader/loader.go`, `transformMappingOrList`; swarmkit `template/expand.go`,
    /// `template/context.go`; moby#33364, moby#34658, moby#36110.
    "stack/value-lost": Error, "a value of the stack file does not reach the program";
    healthy "every value of the stack file reaches its program";
    needs Stack;
    it predicts;
    for each Cluster: run
}

/// The beginnings of what swarm replaces.
const TEMPLATES: [&str; 3] = [".Task.", ".Service.", ".Node."];
const SLOT: &str = "{{.Task.Slot}}";

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    for service in &compose(stack)?.services {
        without_equals_sign(stack, service, out);
        in_command(stack, service, out);
        slot_of_global(stack, service, out);
        quotes(stack, service, out);
        blanks(stack, service, out);
        literal(stack, service, out);
        health_check(stack, service, out);
        path_as_value(stack, service, out);
        blank_in_name(stack, service, out);
    }
    dollars(stack, compose(stack)?, out);
    Ok(())
}

/// Values with quotes that docker does not remove.
fn quotes(stack: &Sourced<Stack>, service: &StackService, out: &mut Findings<'_>) {
    let quoted: Vec<_> = service
        .quoted
        .iter()
        .filter(|variable| !PROGRAMS.is_code(&variable.value))
        .collect();
    let Some(first) = quoted.iter().min_by_key(|variable| variable.line) else {
        return;
    };
    let name = &service.name.value;
    let file = service
        .env_files
        .iter()
        .find(|file| file.line == first.line);
    let more = and_more(quoted.len() - 1);
    let summary = format!(
        "the quotes around {}{more} become part of the value in {name}",
        first.value
    );
    let text = match file {
        Some(file) => format!(
            "remove the quotes in {}: docker stack deploy takes what follows the = as it is, unlike docker compose",
            file.value
        ),
        None => "put the quotes around the whole entry: \"NAME=value\"".to_owned(),
    };
    let finding = out.report(subject(service), summary, line(stack, first.line));
    // Some programs remove them.
    finding
        .severity(Severity::Warning)
        .confidence(Confidence::Medium);
    finding.remedy(edit!(
        "stack/remove-quotes",
        &file_and_line(stack, first.line),
        name,
        edit = text
    ));
}

/// Values of an `env_file` with blanks at their end, which docker does not remove.
fn blanks(stack: &Sourced<Stack>, service: &StackService, out: &mut Findings<'_>) {
    let Some(first) = service.blank_ends.first() else {
        return;
    };
    let name = &service.name.value;
    let file = service
        .env_files
        .iter()
        .find(|file| file.line == first.line);
    let file = file.map_or("the env_file", |file| &file.value);
    let names = joined(
        service
            .blank_ends
            .iter()
            .map(|variable| variable.value.as_str()),
    );
    let summary = format!("{name} gets {names} with trailing spaces from {file}");

    let finding = out.report(subject(service), summary, line(stack, first.line));
    // Many programs remove them.
    finding
        .severity(Severity::Warning)
        .confidence(Confidence::Medium);
    finding.remedy(edit!(
        "stack/trailing-spaces",
        &file_and_line(stack, first.line),
        name,
        file
    ));
}

/// Values of an `env_file` with a comment or a reference.
fn literal(stack: &Sourced<Stack>, service: &StackService, out: &mut Findings<'_>) {
    let Some(first) = service.literal.first() else {
        return;
    };
    let name = &service.name.value;
    let names = joined(
        service
            .literal
            .iter()
            .map(|variable| variable.value.as_str()),
    );
    let summary =
        format!("{name} gets {names} literally from its env_file, including comments and ${{...}}");
    out.report(subject(service), summary, line(stack, first.line))
        .severity(Severity::Warning)
        .confidence(Confidence::Medium)
        .remedy(edit!(
            "stack/plain-values",
            &file_and_line(stack, first.line),
            name
        ));
}

/// A health check of which the engine runs nothing.
fn health_check(stack: &Sourced<Stack>, service: &StackService, out: &mut Findings<'_>) {
    let known = ["CMD", "CMD-SHELL", "NONE"];
    let Some(first) = service
        .health_kind
        .as_ref()
        .filter(|it| !known.contains(&it.value.as_str()))
    else {
        return;
    };
    let name = &service.name.value;
    let summary = format!(
        "{name} has no health check: test starts with {:?} instead of CMD, so the engine ignores it",
        first.value
    );
    out.report(subject(service), summary, line(stack, first.line))
        .severity(if_deployable(stack))
        .remedy(edit!(
            "stack/health-check-form",
            &file_and_line(stack, first.line),
            name,
            quoted = format!("{:?}", first.value)
        ));
}

/// Variables such as `NAME = value`, whose name ends with a blank.
fn blank_in_name(stack: &Sourced<Stack>, service: &StackService, out: &mut Findings<'_>) {
    let workload = Workload::planned(service);
    let wrong = workload.variables_with(Mistake::SpaceInName).into_iter();
    let Some((variable, at)) = wrong.min_by_key(|(_, at)| at.line) else {
        return;
    };
    let name = &service.name.value;
    let summary = format!(
        "{name} does not get the variable {}: the space before the = becomes part of its name",
        variable.trim_end()
    );
    out.report(subject(service), summary, line(stack, at.line))
        .severity(if_deployable(stack))
        .remedy(edit!(
            "stack/correct-environment",
            &file_and_line(stack, at.line),
            name,
            variable = variable.trim_end()
        ));
}

/// A variable that has the path of a secret where its image expects the secret.
fn path_as_value(stack: &Sourced<Stack>, service: &StackService, out: &mut Findings<'_>) {
    let workload = Workload::planned(service);
    let Some((variable, at)) = workload
        .variables_with(Mistake::PathAsValue)
        .into_iter()
        .min_by_key(|(_, at)| at.line)
    else {
        return;
    };
    let name = &service.name.value;
    let summary = format!(
        "{name} uses the path {} as the value of {variable} instead of reading the file",
        at.value
    );

    let remedy = edit!(
        "stack/secret-file",
        &file_and_line(stack, at.line),
        name,
        variable
    );
    out.report(subject(service), summary, line(stack, at.line))
        .severity(if_deployable(stack))
        .remedy(remedy);
}

/// Passwords and hashes whose parts docker takes for variables.
fn dollars(stack: &Sourced<Stack>, compose: &Compose, out: &mut Findings<'_>) {
    for variable in compose
        .variables
        .iter()
        .filter(|variable| variable.is_part_of_secret())
    {
        let has_it = |service: &&StackService| {
            let mut values = service
                .env
                .values()
                .chain(service.labels.values())
                .chain(service.container_labels.values());
            values.any(|value| value.line == variable.line)
        };
        let subject = compose
            .services
            .iter()
            .find(has_it)
            .map_or(Subject::Cluster, subject);
        let (what, advice) = if variable.name == SINGLE_DOLLAR_HASH {
            ("password hash", "such as $$apr1$$ or $$2y$$")
        } else {
            ("secret", "or ${NAME} where a variable is meant")
        };
        let place = place(stack, variable.line);
        let summary = format!(
            "docker cuts the {what} on {place}: it reads what follows a single $ as a variable"
        );
        out.report(subject, summary, line(stack, variable.line))
            .remedy(edit!(
                "stack/double-dollars",
                &file_and_line(stack, variable.line),
                what,
                advice
            ));
    }
}

/// Variables whose name and value are separated by a colon.
fn without_equals_sign(stack: &Sourced<Stack>, service: &StackService, out: &mut Findings<'_>) {
    let workload = Workload::planned(service);
    let lost = workload.variables_with(Mistake::Colon);
    let Some((first, at)) = lost.iter().min_by_key(|(_, at)| at.line).copied() else {
        return;
    };
    let name = &service.name.value;
    let more = and_more(lost.len() - 1);
    let summary = format!(
        "{name} does not get the variable {first:?}{more}: a list entry needs NAME=value, not a colon"
    );
    let finding = out
        .report(subject(service), summary, line(stack, at.line))
        .severity(if_deployable(stack));
    for (_, other) in lost.iter().filter(|(entry, _)| *entry != first).take(4) {
        finding.with(line(stack, other.line));
    }
    let fixed = first.replacen(':', "=", 1);
    finding.remedy(edit!(
        "stack/environment-form",
        &file_and_line(stack, at.line),
        name,
        quoted = format!("{:?}", fixed.replacen("= ", "=", 1))
    ));
}

/// A template in the command.
fn in_command(stack: &Sourced<Stack>, service: &StackService, out: &mut Findings<'_>) {
    // `docker ... --format` has templates of its own.
    if service
        .command
        .iter()
        .any(|word| word.ends_with("docker") || word.contains("--format"))
    {
        return;
    }
    let command = service.command.join(" ");
    let found = command.split("{{").skip(1).find_map(|rest| {
        let (template, _) = rest.split_once("}}")?;
        TEMPLATES
            .iter()
            .any(|known| template.trim().starts_with(known))
            .then_some(template)
    });
    let Some(template) = found else { return };
    // Its script compares a variable with the template.
    if service
        .env
        .values()
        .any(|value| value.value.contains(template))
    {
        return;
    }
    let name = &service.name.value;
    let number = (service.name.line..).zip(
        stack
            .text
            .0
            .lines()
            .skip(service.name.line.saturating_sub(1) as usize),
    );
    let number = number
        .into_iter()
        .find(|(_, text)| text.contains(template) && !text.contains("hostname"));
    let summary = format!(
        "{{{{{template}}}}} stays literal text in the command of {name}: swarm expands templates only in the environment, the \
         hostname and mounts"
    );
    let number = number.map_or(service.name.line, |(number, _)| number);
    let template = format!("{{{{{template}}}}}");
    let remedy = edit!("stack/pass-in-variable", &files(stack), name, template);
    out.report(subject(service), summary, line(stack, number))
        .remedy(remedy);
}

/// A global service whose members are listed by numbers.
fn slot_of_global(stack: &Sourced<Stack>, service: &StackService, out: &mut Findings<'_>) {
    if !service.global {
        return;
    }
    let hostname = service
        .hostname
        .iter()
        .map(|hostname| ("hostname", hostname));
    let values = service
        .env
        .iter()
        .map(|(name, value)| (name.as_str(), value))
        .chain(hostname);
    for (_, own) in values.clone() {
        let Some((before, after)) = own
            .value
            .split_once(SLOT)
            .filter(|(before, _)| !before.is_empty())
        else {
            continue;
        };
        let member = format!("{before}1{after}");
        let lists = |text: &str| {
            text.split([',', ' ', '/', ':', '@'])
                .any(|word| word == member)
        };
        let Some((list, at)) = values.clone().find(|(_, value)| lists(&value.value)) else {
            continue;
        };
        let name = &service.name.value;
        let summary = format!(
            "{list} lists {member}, but no task has that name: {name} is global, so {SLOT} is the node ID"
        );
        out.report(subject(service), summary, line(stack, own.line))
            .with(line(stack, at.line))
            .remedy(edit!(
                "stack/match-task-names",
                &files(stack),
                name,
                slot = SLOT
            ));
        return;
    }
}
