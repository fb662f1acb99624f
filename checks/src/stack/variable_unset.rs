use super::{compose, line, place, surroundings, unset_variables};
use std::collections::BTreeSet;
use swarm_facts::Sourced;
use swarm_facts::dotenv::DotenvFlaw;
use swarm_facts::stack::{Compose, Kind, Stack, Variable};
use swarm_model::remedy::shell_quote;
use swarm_model::{
    CheckContext, CheckResult, Effect, Evidence, Finding, Findings, Severity, Step, Subject, Target,
};

check! {
    /// The file uses variables that are not set in this shell.
    ///
    /// ## Why it matters
    /// `docker stack deploy` reads no `.env` file. A variable that the shell does not have becomes empty: the image has no
    /// tag, the password is empty, the port is missing. With `${NAME?}` or `${NAME:?}` docker refuses the file instead, which is an
    /// error. Mail and proxy variables and suffixes are an info. So is the whole value of a setting other than a password, if the file gives
    /// other variables a default. A variable that a `.env` file beside the stack has stays a warning. A prefix before a
    /// volume that the file defines is not reported.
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

/// Words in the names of settings that programs take for "turned off" when they are empty.
const OPTIONAL: [&str; 4] = ["MAIL", "PROXY", "SMTP", "SUFFIX"];
/// How many variables a summary names.
const MAX_LISTED: usize = 4;

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    let compose = compose(stack)?;
    let known = surroundings(stack)?;
    let mut unset: Vec<&Variable> = unset_variables(compose, known).collect();
    // `stack/value-lost` reports the parts of a secret that look like variables.
    unset.retain(|it| !it.is_part_of_secret());
    let required: BTreeSet<&str> = unset
        .iter()
        .filter(|it| it.required)
        .map(|it| it.name.as_str())
        .collect();
    let (required, others): (Vec<_>, Vec<_>) = unset
        .iter()
        .partition(|it| required.contains(it.name.as_str()));
    report(
        stack,
        &required,
        Severity::Error,
        "docker refuses the file",
        out,
    )?;
    // Without its value docker refuses the line, as it does an image without a tag behind the colon.
    let lines: BTreeSet<u32> = others.iter().map(|it| it.line).collect();
    let refused = compose
        .faults
        .iter()
        .find(|fault| lines.contains(&fault.line));
    let prefixes = volume_lines(compose);
    let others = others
        .into_iter()
        .filter(|it| !(it.is_prefix && prefixes.contains(&it.line)));
    // An author who gives other variables a default leaves one without it to pass a setting on only where the user has one.
    let has_defaults = compose
        .variables
        .iter()
        .any(|variable| variable.has_default);
    let values = compose
        .services
        .iter()
        .flat_map(|service| service.env.values());
    let passed_on: BTreeSet<u32> = values
        .filter(|it| it.value.replace("***", "").is_empty())
        .map(|it| it.line)
        .collect();
    let (optional, empty): (Vec<&Variable>, Vec<_>) = others.partition(|it| {
        let has = |words: &[&str]| it.name.split('_').any(|word| words.contains(&word));
        let is_optional =
            has(&OPTIONAL) || has_defaults && passed_on.contains(&it.line) && !has(&["PASSWORD"]);
        is_optional
            && !known.in_dotenv.contains(&it.name)
            && refused.is_none_or(|fault| fault.line != it.line)
    });
    match refused {
        Some(fault) => {
            let effect = format!(
                "docker refuses {}: {}",
                place(stack, fault.line),
                fault.what
            );
            report(stack, &empty, Severity::Error, &effect, out)?;
        }
        None => report(
            stack,
            &empty,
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

/// The lines that mount a volume which the file defines. `${PREFIX}data:/data` there is a bind mount for those who set the prefix.
fn volume_lines(compose: &Compose) -> BTreeSet<u32> {
    let volumes = compose
        .resources
        .iter()
        .filter(|resource| resource.kind == Kind::Volume);
    let volumes: BTreeSet<&str> = volumes.map(|it| it.key.value.as_str()).collect();
    let mounts = compose.services.iter().flat_map(|service| &service.mounts);
    let mounts = mounts
        .filter(|it| volumes.contains(it.value.source.as_str()))
        .map(|it| it.line);
    mounts
        .filter(|line| compose.faults.iter().all(|fault| fault.line != *line))
        .collect()
}

fn report(
    stack: &Sourced<Stack>,
    unset: &[&Variable],
    severity: Severity,
    effect: &str,
    out: &mut Findings<'_>,
) -> CheckResult {
    // They are sorted by name and line.
    let firsts: Vec<&Variable> = unset
        .chunk_by(|a, b| a.name == b.name)
        .filter_map(|it| it.first().copied())
        .collect();
    let lines: BTreeSet<u32> = firsts.iter().map(|it| it.line).collect();
    let mut lines = lines.into_iter().map(|number| line(stack, number));
    let Some(first) = lines.next() else {
        return Ok(());
    };
    let names: Vec<&str> = firsts.iter().map(|it| it.name.as_str()).collect();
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
    let known = surroundings(stack)?;
    let is_in_dotenv = known
        .in_dotenv
        .iter()
        .any(|name| names.contains(&name.as_str()));
    let file = shell_quote(&format!("{}/.env", known.directory));
    let text = match known.dotenv_flaw {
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
    let commands = Vec::from_iter(
        (is_in_dotenv && known.dotenv_flaw.is_none()).then(|| format!("set -a; . {file}; set +a")),
    );
    let step = Step::manual(
        Target::Described("this host"),
        Effect::Configures,
        text,
        commands,
    );
    let finding = lines
        .chain([absent])
        .fold(out.report(Subject::Cluster, summary, first), Finding::with);
    finding
        .severity(severity)
        .remedy(remedy!("stack/set-variables", Target::AnyManager, listed).then([step]));
    Ok(())
}
