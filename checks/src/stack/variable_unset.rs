use super::{describe_line, parsed_compose, quote_stack_line, surroundings, unset_variables};
use std::collections::BTreeSet;
use swarm_facts::Sourced;
use swarm_facts::dotenv::DotenvFlaw;
use swarm_facts::stack::{Compose, Kind, Stack, Surroundings, Variable};
use swarm_model::remedy::shell_quote;
use swarm_model::{
    CheckContext, CheckResult, Effect, Evidence, Findings, Severity, Step, Subject, Target,
};

check! {
    /// The file uses variables that are not set in this shell.
    ///
    /// ## Why it matters
    /// `docker stack deploy` reads no `.env` file. A variable that the shell does not have becomes empty: the image has no
    /// tag, the password is empty, the port is missing. With `${NAME?}` or `${NAME:?}` docker refuses the file instead, which is an
    /// error.
    ///
    /// Unset mail and proxy variables and suffixes have the severity info. If the file gives other variables a default, the
    /// severity is also info for a variable that is the whole value of a setting, unless that setting is a password. A
    /// variable stays a warning if a `.env` file beside the stack has it. A prefix before a volume that the file defines is
    /// not reported.
    ///
    /// ## How to fix it
    /// Set them in the shell that deploys, for example with `set -a; . ./.env; set +a`, or give each a default,
    /// `${NAME:-value}`.
    ///
    /// ## When it is wrong
    /// The deployment runs in another shell or as another user that has them. Run the preflight there.
    ///
    /// Source: docker/cli `cli/compose/interpolation`, `cli/command/stack/loader`.
    "stack/variable-unset": Warning, "variables of the stack file are not set";
    healthy "every variable of the stack file is set or has a default";
    needs Stack;
    it predicts;
    for each Cluster: run
}

/// Words in the names of variables for which an empty value usually means "off".
const OPTIONAL_FEATURE_WORDS: [&str; 4] = ["MAIL", "PROXY", "SMTP", "SUFFIX"];
/// How many variables a summary names.
const MAX_LISTED: usize = 4;

/// Reports up to three groups of unset variables: those that `${NAME?}` requires, those that need a value,
/// and those that are probably optional.
fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    let compose = parsed_compose(stack)?;
    let environment = surroundings(stack)?;
    let mut unset: Vec<&Variable> = unset_variables(compose, environment).collect();
    // `stack/value-lost` reports the parts of a secret that look like variables.
    unset.retain(|variable| !variable.is_part_of_secret());

    // `unset` has one entry for each use of a variable. If one use is `${NAME?}`, all uses of that name count as required.
    let required_names: BTreeSet<&str> = unset
        .iter()
        .filter(|variable| variable.required)
        .map(|variable| variable.name.as_str())
        .collect();
    let (required, others): (Vec<_>, Vec<_>) = unset
        .iter()
        .partition(|variable| required_names.contains(variable.name.as_str()));
    report(
        stack,
        &required,
        Severity::Error,
        "docker refuses the file",
        out,
    )?;
    report_empty_values(stack, compose, environment, others, out)
}

/// Reports the variables that docker replaces with an empty value.
fn report_empty_values(
    stack: &Sourced<Stack>,
    compose: &Compose,
    environment: &Surroundings,
    mut unset: Vec<&Variable>,
    out: &mut Findings<'_>,
) -> CheckResult {
    // Docker refuses some lines without their value, such as an image with nothing after the colon.
    let lines: BTreeSet<u32> = unset.iter().map(|variable| variable.line).collect();
    let refusal = compose
        .faults
        .iter()
        .find(|fault| lines.contains(&fault.line));

    // `${PREFIX}data:/data` is meant to work without the prefix: it then mounts the volume `data` instead of a folder.
    let volume_mounts = volume_lines(compose);
    unset.retain(|variable| !(variable.is_prefix && volume_mounts.contains(&variable.line)));

    let pass_through = pass_through_lines(compose);
    let (optional, needed): (Vec<&Variable>, Vec<_>) = unset.into_iter().partition(|variable| {
        let causes_refusal = refusal.is_some_and(|fault| fault.line == variable.line);
        // If the `.env` file has a value, the variable is not meant to be empty.
        let is_in_dotenv = environment.in_dotenv.contains(&variable.name);
        may_be_empty(variable, &pass_through) && !is_in_dotenv && !causes_refusal
    });

    match refusal {
        Some(fault) => {
            let effect = format!(
                "docker refuses {}: {}",
                describe_line(stack, fault.line),
                fault.what
            );
            report(stack, &needed, Severity::Error, &effect, out)?;
        }
        None => report(
            stack,
            &needed,
            Severity::Warning,
            "the stack gets an empty value",
            out,
        )?,
    }
    report(
        stack,
        &optional,
        Severity::Info,
        "the program gets an empty value, which may be intended",
        out,
    )
}

fn may_be_empty(variable: &Variable, pass_through_lines: &BTreeSet<u32>) -> bool {
    let words: Vec<&str> = variable.name.split('_').collect();
    let is_optional_feature = words
        .iter()
        .any(|word| OPTIONAL_FEATURE_WORDS.contains(word));
    let is_passed_through =
        pass_through_lines.contains(&variable.line) && !words.contains(&"PASSWORD");
    is_optional_feature || is_passed_through
}

/// The lines such as `NAME: ${NAME}` that are probably meant to be optional. That can be assumed only if the author gave
/// other variables a default, so a file without any default has no such lines.
fn pass_through_lines(compose: &Compose) -> BTreeSet<u32> {
    if !compose
        .variables
        .iter()
        .any(|variable| variable.has_default)
    {
        return BTreeSet::new();
    }

    // The values are already interpolated, so such a line is empty, apart from the `***` that masks a secret.
    compose
        .services
        .iter()
        .flat_map(|service| service.env.values())
        .filter(|entry| entry.value.replace("***", "").is_empty())
        .map(|entry| entry.line)
        .collect()
}

/// The lines that mount a volume which the file defines, except those that docker refuses.
fn volume_lines(compose: &Compose) -> BTreeSet<u32> {
    let volumes = compose
        .resources
        .iter()
        .filter(|resource| resource.kind == Kind::Volume);
    let volumes: BTreeSet<&str> = volumes.map(|volume| volume.key.value.as_str()).collect();
    let mounts = compose.services.iter().flat_map(|service| &service.mounts);
    let mounts = mounts
        .filter(|mount| volumes.contains(mount.value.source.as_str()))
        .map(|mount| mount.line);
    mounts
        .filter(|line| compose.faults.iter().all(|fault| fault.line != *line))
        .collect()
}

/// Reports the variables in one finding, whose summary is "NAMES are not set, so `effect`".
/// Reports nothing if `unset` is empty.
fn report(
    stack: &Sourced<Stack>,
    unset: &[&Variable],
    severity: Severity,
    effect: &str,
    out: &mut Findings<'_>,
) -> CheckResult {
    // The variables are sorted by name and line, so this keeps the first use of each.
    let mut first_uses = unset.to_vec();
    first_uses.dedup_by_key(|variable| &variable.name);
    let lines: BTreeSet<u32> = first_uses.iter().map(|variable| variable.line).collect();
    let mut lines = lines
        .into_iter()
        .map(|number| quote_stack_line(stack, number));
    let Some(first) = lines.next() else {
        return Ok(());
    };

    let names: Vec<&str> = first_uses
        .iter()
        .map(|variable| variable.name.as_str())
        .collect();
    let listed = match names.split_at_checked(MAX_LISTED) {
        Some((named, more @ [_, ..])) => format!("{} and {} more", named.join(", "), more.len()),
        _ => names.join(", "),
    };
    let summary = format!(
        "{listed} {} not set, so {effect}",
        if names.len() == 1 { "is" } else { "are" }
    );
    let absent = format!("no value for {} in the environment", names.join(", "));
    let absent = Evidence::absent(stack.surroundings.get()?, absent);
    let step = step_to_set(&names, surroundings(stack)?);

    out.report(Subject::Cluster, summary, first)
        .with_all(lines)
        .with(absent)
        .severity(severity)
        .remedy(remedy!("stack/set-variables", Target::AnyManager, listed).then([step]));
    Ok(())
}

fn step_to_set(names: &[&str], environment: &Surroundings) -> Step {
    let is_in_dotenv = environment
        .in_dotenv
        .iter()
        .any(|name| names.contains(&name.as_str()));
    let file = shell_quote(&format!("{}/.env", environment.directory));
    let text = match environment.dotenv_flaw {
        _ if !is_in_dotenv => {
            "export each variable, or give it a default in the file: ${NAME:-value}".to_owned()
        }
        None => "load the .env file, which docker stack deploy does not read".to_owned(),
        Some(DotenvFlaw::FromWindows) => format!(
            "save {file} as plain UTF-8 with LF instead of CRLF, so that a shell can load it; docker stack deploy does not read it"
        ),
        Some(DotenvFlaw::Command(line)) => format!(
            "write line {line} of {file} as NAME='value', or a shell that loads the file will run it as a command; docker stack deploy does not read it"
        ),
    };

    let can_load_dotenv = is_in_dotenv && environment.dotenv_flaw.is_none();
    let command = can_load_dotenv.then(|| format!("set -a; . {file}; set +a"));
    Step::manual(
        Target::Described("this host"),
        Effect::Configures,
        text,
        command,
    )
}
