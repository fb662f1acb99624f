use super::{
    describe_line, file_and_line, parsed_compose, quote_stack_line, stack_file_names, subject_of,
};
use swarm_catalogue::programs::PROGRAMS;
use swarm_facts::Sourced;
use swarm_facts::stack::{Compose, SINGLE_DOLLAR_HASH, Stack, StackService};
use swarm_model::phrase::{and_more, joined};
use swarm_model::workloads::Workload;
use swarm_model::workloads::variables::Mistake;
use swarm_model::{CheckContext, CheckResult, Confidence, Findings, Severity, Subject};

check! {
    /// A value in the stack file does not reach the program as intended.
    ///
    /// ## Why it matters
    /// In a list under `environment`, an entry such as `node.name:es1` is the name of a variable without a value, because
    /// only `=` separates the two. Swarm replaces templates such as `{{.Task.Slot}}` in the environment, the hostname and
    /// mounts, and passes them as text in a command. In a global service, `{{.Task.Slot}}` is the node ID rather than a
    /// number. The program starts with its defaults, or looks for members that do not exist.
    ///
    /// In a list and in an `env_file`, quotes become part of the value. In an `env_file`, so do trailing spaces, a comment and
    /// `${NAME}`. Docker treats what follows a single `$` in a password or hash as a variable, and drops it.
    ///
    /// A health check that is a list has to begin with `CMD` or `CMD-SHELL`, or the engine runs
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

/// The prefixes of the template fields that swarm expands.
const TEMPLATES: [&str; 3] = [".Task.", ".Service.", ".Node."];
const SLOT: &str = "{{.Task.Slot}}";
/// How many more entries with the same mistake a finding quotes, after the first.
const MAX_FURTHER_LINES: usize = 4;

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    for service in &parsed_compose(stack)?.services {
        check_colon_entries(stack, service, out);
        check_template_in_command(stack, service, out);
        check_slot_of_global_service(stack, service, out);
        check_quotes(stack, service, out);
        check_trailing_spaces(stack, service, out);
        check_literal_values(stack, service, out);
        check_health_check_form(stack, service, out);
        check_secret_paths(stack, service, out);
        check_space_in_name(stack, service, out);
    }
    check_single_dollars(stack, parsed_compose(stack)?, out);
    check_swallowed(stack, parsed_compose(stack)?, out);
    Ok(())
}

/// Values with quotes that docker does not remove.
fn check_quotes(stack: &Sourced<Stack>, service: &StackService, out: &mut Findings<'_>) {
    // Each entry of `quoted` is the name of a variable. In a variable that holds code, quotes are probably meant.
    let quoted: Vec<_> = service
        .quoted
        .iter()
        .filter(|variable| !PROGRAMS.is_code(&variable.value))
        .collect();
    let Some(first) = quoted.iter().min_by_key(|variable| variable.line) else {
        return;
    };

    let name = &service.name.value;
    // A variable from an `env_file` has the line of the stack file that names that file.
    let env_file = service
        .env_files
        .iter()
        .find(|file| file.line == first.line);
    let more = and_more(quoted.len() - 1);
    let summary = format!(
        "the quotes around {}{more} become part of the value in {name}",
        first.value
    );
    let text = match env_file {
        Some(file) => format!(
            "remove the quotes in {}: docker stack deploy takes what follows the = as it is, unlike docker compose",
            file.value
        ),
        None => "put the quotes around the whole entry: \"NAME=value\"".to_owned(),
    };

    let finding = out.report(
        subject_of(service),
        summary,
        quote_stack_line(stack, first.line),
    );
    // Some programs remove the quotes themselves.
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
fn check_trailing_spaces(stack: &Sourced<Stack>, service: &StackService, out: &mut Findings<'_>) {
    let Some(first) = service.blank_ends.first() else {
        return;
    };

    let name = &service.name.value;
    // A variable from an `env_file` has the line of the stack file that names that file.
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

    let finding = out.report(
        subject_of(service),
        summary,
        quote_stack_line(stack, first.line),
    );
    // Many programs remove the spaces themselves.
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

/// Values of an `env_file` with a comment or a `${NAME}`, which docker passes on literally.
fn check_literal_values(stack: &Sourced<Stack>, service: &StackService, out: &mut Findings<'_>) {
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
    out.report(
        subject_of(service),
        summary,
        quote_stack_line(stack, first.line),
    )
    .severity(Severity::Warning)
    .confidence(Confidence::Medium)
    .remedy(edit!(
        "stack/plain-values",
        &file_and_line(stack, first.line),
        name
    ));
}

/// The engine ignores a health check whose first word it does not know.
fn check_health_check_form(stack: &Sourced<Stack>, service: &StackService, out: &mut Findings<'_>) {
    let valid_first_words = ["CMD", "CMD-SHELL", "NONE"];
    let Some(first_word) = service
        .health_kind
        .as_ref()
        .filter(|kind| !valid_first_words.contains(&kind.value.as_str()))
    else {
        return;
    };

    let name = &service.name.value;
    let summary = format!(
        "{name} has no health check: test starts with {:?} instead of CMD, so the engine ignores it",
        first_word.value
    );
    out.report(
        subject_of(service),
        summary,
        quote_stack_line(stack, first_word.line),
    )
    .remedy(edit!(
        "stack/health-check-form",
        &file_and_line(stack, first_word.line),
        name,
        quoted = format!("{:?}", first_word.value)
    ));
}

/// Variables such as `NAME = value`, whose name ends with a blank.
fn check_space_in_name(stack: &Sourced<Stack>, service: &StackService, out: &mut Findings<'_>) {
    let workload = Workload::planned(service);
    let wrong = workload.variables_with(Mistake::SpaceInName).into_iter();
    let Some((variable, setting)) = wrong.min_by_key(|(_, setting)| setting.line) else {
        return;
    };

    let name = &service.name.value;
    let summary = format!(
        "{name} does not get the variable {}: the space before the = becomes part of its name",
        variable.trim_end()
    );
    out.report(
        subject_of(service),
        summary,
        quote_stack_line(stack, setting.line),
    )
    .remedy(edit!(
        "stack/correct-environment",
        &file_and_line(stack, setting.line),
        name,
        variable = variable.trim_end()
    ));
}

/// A variable that has the path of a secret where its image expects the secret.
fn check_secret_paths(stack: &Sourced<Stack>, service: &StackService, out: &mut Findings<'_>) {
    let workload = Workload::planned(service);
    let Some((variable, setting)) = workload
        .variables_with(Mistake::PathAsValue)
        .into_iter()
        .min_by_key(|(_, setting)| setting.line)
    else {
        return;
    };

    let name = &service.name.value;
    let summary = format!(
        "{name} uses the path {} as the value of {variable} instead of reading the file",
        setting.value
    );

    let remedy = edit!(
        "stack/secret-file",
        &file_and_line(stack, setting.line),
        name,
        variable
    );
    out.report(
        subject_of(service),
        summary,
        quote_stack_line(stack, setting.line),
    )
    .remedy(remedy);
}

/// Passwords and hashes whose parts docker takes for variables.
fn check_single_dollars(stack: &Sourced<Stack>, compose: &Compose, out: &mut Findings<'_>) {
    for variable in compose
        .variables
        .iter()
        .filter(|variable| variable.is_part_of_secret())
    {
        let subject = compose
            .services
            .iter()
            .find(|service| has_value_on_line(service, variable.line))
            .map_or(Subject::Cluster, subject_of);
        let (what, advice) = if variable.name == SINGLE_DOLLAR_HASH {
            ("password hash", "such as $$apr1$$ or $$2y$$")
        } else {
            ("secret", "or ${NAME} where a variable is meant")
        };
        let place = describe_line(stack, variable.line);
        let summary = format!(
            "docker cuts the {what} on {place}: it reads what follows a single $ as a variable"
        );
        out.report(subject, summary, quote_stack_line(stack, variable.line))
            .may_omit_subject()
            .remedy(edit!(
                "stack/double-dollars",
                &file_and_line(stack, variable.line),
                what,
                advice
            ));
    }
}

/// Values that begin with `!` or `&`, whose first word YAML takes for a tag or an anchor.
fn check_swallowed(stack: &Sourced<Stack>, compose: &Compose, out: &mut Findings<'_>) {
    for key in &compose.swallowed {
        let has_key = |service: &&StackService| {
            let mut lists = [&service.env, &service.labels, &service.container_labels].into_iter();
            lists.any(|it| {
                it.get(&key.value)
                    .is_some_and(|value| value.line == key.line)
            })
        };
        let Some(service) = compose.services.iter().find(has_key) else {
            continue;
        };
        let summary = format!(
            "{} does not get the value of {}: without quotes, YAML reads a word after ! or & as a tag or an anchor",
            service.name.value, key.value
        );
        out.report(
            subject_of(service),
            summary,
            quote_stack_line(stack, key.line),
        )
        .remedy(edit!(
            "stack/correct-setting",
            &file_and_line(stack, key.line),
            name = key.value,
            edit = "put the value in single quotes"
        ));
    }
}

fn has_value_on_line(service: &StackService, number: u32) -> bool {
    [&service.env, &service.labels, &service.container_labels]
        .into_iter()
        .flat_map(|entries| entries.values())
        .any(|value| value.line == number)
}

/// Variables whose name and value are separated by a colon.
fn check_colon_entries(stack: &Sourced<Stack>, service: &StackService, out: &mut Findings<'_>) {
    let workload = Workload::planned(service);
    let lost = workload.variables_with(Mistake::Colon);
    let Some((first, setting)) = lost.iter().min_by_key(|(_, setting)| setting.line).copied()
    else {
        return;
    };

    let name = &service.name.value;
    let more = and_more(lost.len() - 1);
    let summary = format!(
        "{name} does not get the variable {first:?}{more}: a list entry needs NAME=value, not a colon"
    );
    let finding = out.report(
        subject_of(service),
        summary,
        quote_stack_line(stack, setting.line),
    );
    for (_, other) in lost
        .iter()
        .filter(|(entry, _)| *entry != first)
        .take(MAX_FURTHER_LINES)
    {
        finding.with(quote_stack_line(stack, other.line));
    }
    // Both `NAME:value` and `NAME: value` become `NAME=value`.
    let fixed = first.replacen(':', "=", 1).replacen("= ", "=", 1);
    finding.remedy(edit!(
        "stack/environment-form",
        &file_and_line(stack, setting.line),
        name,
        quoted = format!("{fixed:?}")
    ));
}

/// Returns the first swarm template without its braces: `.Task.Slot` for `--id {{.Task.Slot}}`.
fn find_swarm_template(command: &str) -> Option<&str> {
    command
        .split("{{")
        .skip(1)
        .filter_map(|rest| rest.split_once("}}"))
        .map(|(template, _)| template)
        .find(|template| {
            TEMPLATES
                .iter()
                .any(|prefix| template.trim().starts_with(prefix))
        })
}

/// The parsed command has no line number, so this searches the file from the line where the service begins.
/// It skips a `hostname` line, where the template is valid.
fn find_line_of_template(template: &str, service: &StackService, stack: &Stack) -> Option<u32> {
    let start = service.name.line;
    let lines = stack.text.0.lines().skip(start.saturating_sub(1) as usize);
    let (number, _) = (start..)
        .zip(lines)
        .find(|(_, text)| text.contains(template) && !text.contains("hostname"))?;
    Some(number)
}

fn check_template_in_command(
    stack: &Sourced<Stack>,
    service: &StackService,
    out: &mut Findings<'_>,
) {
    // `docker ... --format` has templates of its own.
    if service
        .command
        .iter()
        .any(|word| word.ends_with("docker") || word.contains("--format"))
    {
        return;
    }

    let command = service.command.join(" ");
    let Some(template) = find_swarm_template(&command) else {
        return;
    };
    // If a variable has the same template, the script probably compares the two.
    if service
        .env
        .values()
        .any(|value| value.value.contains(template))
    {
        return;
    }

    let name = &service.name.value;
    let summary = format!(
        "{{{{{template}}}}} stays literal text in the command of {name}: swarm expands templates only in the environment, the \
         hostname and mounts"
    );
    let line_number = find_line_of_template(template, service, stack).unwrap_or(service.name.line);
    let remedy = edit!(
        "stack/pass-in-variable",
        &stack_file_names(stack),
        name,
        template = format!("{{{{{template}}}}}")
    );
    out.report(
        subject_of(service),
        summary,
        quote_stack_line(stack, line_number),
    )
    .remedy(remedy);
}

/// Returns `es1` for `es{{.Task.Slot}}`. A value that starts with the slot is not taken for a name.
fn name_in_first_slot(template: &str) -> Option<String> {
    let (before, after) = template.split_once(SLOT)?;
    if before.is_empty() {
        return None;
    }
    Some(format!("{before}1{after}"))
}

fn lists_host(text: &str, host: &str) -> bool {
    text.split([',', ' ', '/', ':', '@'])
        .any(|word| word == host)
}

/// Finds a value such as `es{{.Task.Slot}}` together with a list of hosts such as `es1,es2`. In a global service the slot
/// is the node ID, so no task has a name from that list.
fn check_slot_of_global_service(
    stack: &Sourced<Stack>,
    service: &StackService,
    out: &mut Findings<'_>,
) {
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
    for (_, templated) in values.clone() {
        let Some(member) = name_in_first_slot(&templated.value) else {
            continue;
        };
        let Some((list_name, setting)) = values
            .clone()
            .find(|(_, value)| lists_host(&value.value, &member))
        else {
            continue;
        };

        let name = &service.name.value;
        let summary = format!(
            "{list_name} lists {member}, but no task has that name: {name} is global, so {SLOT} is the node ID"
        );
        out.report(
            subject_of(service),
            summary,
            quote_stack_line(stack, templated.line),
        )
        .with(quote_stack_line(stack, setting.line))
        .remedy(edit!(
            "stack/match-task-names",
            &stack_file_names(stack),
            name,
            slot = SLOT
        ));
        return;
    }
}
