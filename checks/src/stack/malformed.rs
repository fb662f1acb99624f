use super::{
    describe_line, file_and_line, is_offline, quote_stack_line, surroundings, unset_variables,
};
use std::collections::{BTreeMap, BTreeSet};
use swarm_catalogue::engine_version::EngineVersion;
use swarm_catalogue::programs::PROGRAMS;
use swarm_facts::stack::{
    Compose, Ignored, Kind, MAX_FILES, Refused, Stack, StackResource, WithLine,
};
use swarm_facts::{Host, Sourced};
use swarm_model::phrase::and_more;
use swarm_model::{CheckContext, CheckResult, Finding, Findings, Severity, Subject};

check! {
    /// `docker stack deploy` refuses the file.
    ///
    /// ## Why it matters
    /// The file may not be valid YAML or a valid stack. For example, it has a tab, a service without an image, a numeric
    /// version, a boolean in the environment, or a key that only `docker compose` knows, such as `profiles` or `mem_limit`.
    /// Docker may also accept the file while the managers refuse something in it, which leaves the stack partly created.
    /// They refuse a name with a dot, the restart condition `always`, a network with the driver `bridge`, two networks with
    /// overlapping subnets, and a service on the network `ingress`.
    ///
    /// ## How to fix it
    /// Correct the line named.
    ///
    /// ## When it is wrong
    /// The docker client that deploys the stack may have a different version from the engine. If no engine is available,
    /// anything that only new versions refuse is a warning, or an error with `--offline`. Anything that only old versions
    /// refuse has the severity info.
    ///
    /// Source: docker/cli `cli/compose/loader/loader.go`, `cli/compose/schema/`, `cli/compose/convert/`; swarmkit
    /// `manager/controlapi/service.go`; moby `daemon/cluster/convert/service.go`.
    "stack/malformed": Error, "docker refuses the stack file";
    healthy "docker accepts the stack file";
    needs Stack, Version;
    it predicts;
    for each Host: run
}

/// From this major version on, docker reads file versions up to 3.13. Earlier ones read up to 3.9.
const FIRST_MAJOR_WITH_NEWER_FILES: u32 = 23;
/// Secrets and configs of this size and above are refused, in bytes (swarmkit `api/validation/secrets.go`,
/// `manager/controlapi/config.go`).
const MAX_SECRET_BYTES: u64 = 500 * 1024;
const MAX_CONFIG_BYTES: u64 = 1000 * 1024;
/// The longest name of a service or network (swarmkit `manager/controlapi/common.go`).
const MAX_NAME_BYTES: usize = 63;
/// The longest name of a secret or config (swarmkit `api/validation/secrets.go`, `manager/controlapi/common.go`).
const MAX_SECRET_OR_CONFIG_NAME_BYTES: usize = 64;
/// The oldest major version of docker to consider if the version is unknown.
const OLDEST_MAJOR: u32 = 20;
/// Stands for the current docker, whose major version is above every limit in this file.
const NEWEST_MAJOR: u32 = u32::MAX;
/// From this major version on, docker refuses a key that appears twice in one mapping.
const FIRST_MAJOR_REFUSING_REPEATED_KEYS: u32 = 28;

/// A reason for which docker refuses the file.
struct Problem {
    line: u32,
    what: String,
    /// What to do, if that is not obvious from the reason.
    advice: Option<&'static str>,
}

impl Problem {
    fn new(line: u32, what: String) -> Self {
        Self {
            line,
            what,
            advice: None,
        }
    }
}

/// A file that cannot be parsed gets a single finding. Otherwise this reports, in order: what depends on docker's version,
/// missing files, sizes of secrets and configs, long names, malformed env files, and the keys and values that docker refuses.
fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    let compose = match &stack.parsed {
        Ok(compose) => compose,
        Err(limit) if limit.is_limit => {
            let place = describe_line(stack, limit.line);
            return Err(stack.undecidable(format!(
                "swarm-doctor cannot read past {place}: {}",
                limit.what
            )));
        }
        Err(fault) => {
            let problem = Problem::new(fault.line, fault.what.clone());
            // The column 0 stands for the whole line.
            let column = (fault.column > 0).then_some(fault.column);
            report_at_column(stack, &problem, "docker", column, out);
            return Ok(());
        }
    };

    let engine = host.version.get();
    let docker_major = engine
        .as_ref()
        .ok()
        .map(|version| parse_major_version(&version.engine));
    let by_version = VersionProblems::new(compose, docker_major);
    by_version.report(stack, compose, out);

    let offline = is_offline(stack);
    // Offline, the files are checked away from the host that deploys them, which may have files that this one lacks.
    let (elsewhere, missing): (Vec<_>, Vec<_>) = missing_files(stack, compose)
        .into_iter()
        .partition(|file| offline && file.may_be_elsewhere);
    report_files_outside_checkout(stack, &elsewhere, out);

    let mut problems: Vec<Problem> = missing.iter().map(MissingFile::to_problem).collect();
    problems.extend(refused_sizes(stack, compose));
    problems.extend(long_names(stack, compose));
    problems.extend(malformed_variables(stack, compose));
    problems.extend(parser_faults(stack, compose));
    note_unread_env_files(stack, compose, out);
    if let Some(count) = surroundings(stack)
        .ok()
        .and_then(|known| known.unread_files)
    {
        let what = format!(
            "swarm-doctor reads at most {MAX_FILES} mounted files, and the stack has {count} more"
        );
        out.inconclusive(Subject::Cluster, stack.undecidable(what));
    }
    if compose.services.is_empty() && problems.is_empty() {
        let summary = "the file has no services, so its deploy starts nothing";
        out.report(Subject::Cluster, summary, quote_stack_line(stack, 1))
            .severity(Severity::Warning)
            .remedy(edit!(
                "stack/correct-file",
                &file_and_line(stack, 1),
                edit = "add the services or name their file first"
            ));
    }
    for problem in &problems {
        report(stack, problem, "docker", out);
    }
    report_deployed_faults(stack, compose, out);

    // If an old docker would refuse more, the check cannot pass without knowing the version.
    if !offline && !by_version.only_old.is_empty() {
        engine?;
    }
    Ok(())
}

/// The problems that depend on docker's version, sorted by whether both the oldest and the newest docker refuse the line,
/// or only one of them. If the version is known, all problems are certain.
struct VersionProblems {
    certain: Vec<Problem>,
    only_new: Vec<Problem>,
    only_old: Vec<Problem>,
}

impl VersionProblems {
    fn new(compose: &Compose, docker_major: Option<u32>) -> Self {
        let old = refused_by_version(compose, docker_major.unwrap_or(OLDEST_MAJOR));
        let new = refused_by_version(compose, docker_major.unwrap_or(NEWEST_MAJOR));
        let old_lines: BTreeSet<u32> = old.iter().map(|problem| problem.line).collect();
        let new_lines: BTreeSet<u32> = new.iter().map(|problem| problem.line).collect();

        let (certain, only_new) = new
            .into_iter()
            .partition(|problem| old_lines.contains(&problem.line));
        let only_old = old
            .into_iter()
            .filter(|problem| !new_lines.contains(&problem.line))
            .collect();
        Self {
            certain,
            only_new,
            only_old,
        }
    }

    fn report(&self, stack: &Sourced<Stack>, compose: &Compose, out: &mut Findings<'_>) {
        for problem in &self.certain {
            report(stack, problem, "docker", out);
        }

        let offline = is_offline(stack);
        // The version is unknown here. Offline no engine is expected, so the file has to suit the current docker.
        let severity = if offline {
            Severity::Error
        } else {
            Severity::Warning
        };
        for problem in &self.only_new {
            report(stack, problem, "current docker", out).severity(severity);
        }

        // Docker's documentation now recommends leaving `version` out, so such a file gets no note about older versions.
        if offline
            && compose.version.is_some()
            && let Some(problem) = self.only_old.first()
        {
            report(stack, problem, "older docker", out).severity(Severity::Info);
        }
    }
}

/// Reports what docker deploys, although it cannot work.
fn report_deployed_faults(stack: &Sourced<Stack>, compose: &Compose, out: &mut Findings<'_>) {
    let unset_lines = unset_lines(stack, compose);
    for Refused { line, what, .. } in compose
        .faults
        .iter()
        .filter(|it| it.is_deployed && !unset_lines.contains(&it.line))
    {
        let summary = format!(
            "docker deploys {}, but it cannot work: {what}",
            describe_line(stack, *line)
        );
        out.report(Subject::Cluster, summary, quote_stack_line(stack, *line))
            .remedy(edit!(
                "stack/correct-file",
                &file_and_line(stack, *line),
                edit = "correct this line"
            ));
    }
}

fn unset_lines(stack: &Stack, compose: &Compose) -> BTreeSet<u32> {
    let variables = surroundings(stack)
        .into_iter()
        .flat_map(|known| unset_variables(compose, known));
    variables.map(|variable| variable.line).collect()
}

/// Leaves out the lines with an unset variable, which `stack/variable-unset` reports.
fn parser_faults(stack: &Stack, compose: &Compose) -> Vec<Problem> {
    const NAME_BASE_FILE: &str = "if this file overrides another one, name that one first with another --stack; otherwise add the image";

    let unset_lines = unset_lines(stack, compose);

    let mut problems = Vec::new();
    for refused in compose
        .faults
        .iter()
        .filter(|refused| !refused.is_deployed && !unset_lines.contains(&refused.line))
    {
        problems.push(if may_need_base(refused, stack, compose) {
            Problem {
                line: refused.line,
                what: format!("{}; an override file needs its base file", refused.what),
                advice: Some(NAME_BASE_FILE),
            }
        } else {
            Problem {
                line: refused.line,
                what: refused.what.clone(),
                advice: advice_for(refused, compose),
            }
        });
    }
    problems
}

/// Why current docker would refuse this text, as far as that does not depend on variables or other files.
pub fn refusals(text: &str) -> Vec<String> {
    match swarm_facts::parse::compose(text, &BTreeMap::new()) {
        Ok(compose) => {
            let by_version = refused_by_version(&compose, NEWEST_MAJOR)
                .into_iter()
                .map(|problem| problem.what);
            by_version
                .chain(compose.faults.iter().map(|refused| refused.what.clone()))
                .collect()
        }
        Err(fault) => vec![fault.what],
    }
}

fn refused_by_version(compose: &Compose, major: u32) -> Vec<Problem> {
    let mut problems = check_file_version(compose, major);
    if major >= FIRST_MAJOR_REFUSING_REPEATED_KEYS {
        for key in &compose.repeated {
            problems.push(Problem::new(
                key.line,
                format!("the key {:?} appears twice", key.value),
            ));
        }
    }

    for refusal in &compose.refused_from {
        let (first_refusing, what) = &refusal.value;
        if major >= *first_refusing {
            problems.push(Problem::new(refusal.line, what.clone()));
        }
    }
    for refusal in &compose.refused_before {
        let (first_accepting, what) = &refusal.value;
        if major < *first_accepting {
            problems.push(Problem::new(refusal.line, what.clone()));
        }
    }
    problems
}

/// A file that the stack names and this host does not have.
struct MissingFile<'a> {
    file: &'a WithLine<String>,
    what: &'static str,
    /// Whether it is usually only on the host that deploys: a secret, or a config outside the repository.
    may_be_elsewhere: bool,
}

impl MissingFile<'_> {
    fn to_problem(&self) -> Problem {
        Problem::new(
            self.file.line,
            format!("{} {} does not exist", self.what, self.file.value),
        )
    }
}

/// The env files, secret files and config files that do not exist on this host.
fn missing_files<'a>(stack: &Stack, compose: &'a Compose) -> Vec<MissingFile<'a>> {
    let Ok(known) = surroundings(stack) else {
        return Vec::new();
    };

    let mut files = Vec::new();
    for file in compose
        .services
        .iter()
        .flat_map(|service| &service.env_files)
    {
        files.push(MissingFile {
            file,
            what: "the env_file",
            may_be_elsewhere: false,
        });
    }
    for resource in &compose.resources {
        if !resource.external
            && let Some(file) = &resource.file
        {
            let is_secret = resource.kind == Kind::Secret;
            let what = if is_secret {
                "the secret file"
            } else {
                "the config file"
            };
            files.push(MissingFile {
                file,
                what,
                may_be_elsewhere: is_secret || file.value.starts_with('/'),
            });
        }
    }

    let mut distinct_paths = BTreeSet::new();
    // `paths` says whether each path exists. A path that was not looked up does not count as missing.
    files.retain(|named| known.paths.get(&stack.path(&named.file.value)) == Some(&false));
    files.retain(|named| distinct_paths.insert(&named.file.value));
    files
}

/// Reports the files that an offline check cannot expect to find, in one finding with the severity info.
fn report_files_outside_checkout(
    stack: &Sourced<Stack>,
    files: &[MissingFile<'_>],
    out: &mut Findings<'_>,
) {
    let Some((first, others)) = files.split_first() else {
        return;
    };
    let more = and_more(others.len());
    let summary = format!(
        "the deployment needs {} {}{more}, which this host does not have",
        first.what, first.file.value
    );
    let finding = out.report(
        Subject::Cluster,
        summary,
        quote_stack_line(stack, first.file.line),
    );
    finding
        .with_all(
            others
                .iter()
                .map(|other| quote_stack_line(stack, other.file.line)),
        )
        .severity(Severity::Info);
}

/// Docker would read such a file, so nothing is known of the service's variables.
fn note_unread_env_files(stack: &Sourced<Stack>, compose: &Compose, out: &mut Findings<'_>) {
    let Ok(known) = surroundings(stack) else {
        return;
    };
    for service in &compose.services {
        for file in service.env_files.iter().map(|file| &file.value) {
            let path = stack.path(file);
            let is_read = stack.files.iter().any(|read| read.path == path);
            if is_read || known.paths.get(&path) != Some(&true) {
                continue;
            }
            let why = match known.sizes.get(&path) {
                Some(_) => "is larger than the 256 KiB that swarm-doctor reads",
                None => "cannot be read",
            };
            out.inconclusive(
                super::subject_of(service),
                stack.undecidable(format!("{file} {why}")),
            );
        }
    }
}

/// The problems of `env_file`s. Docker reads them without a shell, so it refuses a line such as `export NAME=value`.
fn malformed_variables(stack: &Stack, compose: &Compose) -> Vec<Problem> {
    let env_files = compose
        .services
        .iter()
        .flat_map(|service| &service.env_files);
    // Several services may name the same file, which is checked once.
    let line_by_file: BTreeMap<&str, u32> = env_files
        .map(|file| (file.value.as_str(), file.line))
        .collect();
    line_by_file
        .into_iter()
        .filter_map(|(file, line)| check_env_file(file, line, stack))
        .collect()
}

/// `line` is the line of the stack file that names the env file.
fn check_env_file(file: &str, line: u32, stack: &Stack) -> Option<Problem> {
    let path = stack.path(file);
    let found = stack.files.iter().find(|found| found.path == path)?;
    // A file that Windows saves as "Unicode" has a zero byte in each letter.
    if found.text.0.contains('\0') {
        let what = format!("the env_file {file} is not UTF-8");
        return Some(Problem {
            line,
            what,
            advice: Some("save that file as UTF-8"),
        });
    }

    let (number, name) = find_invalid_name(&found.text.0)?;
    let advice = match name.split_once(' ') {
        Some(("export", _)) => "remove export: docker reads the file without a shell",
        _ => "write NAME=value without spaces around the =, and comments on separate lines",
    };
    let what = format!("{name:?} on line {number} of {file} is not a variable name");
    Some(Problem {
        line,
        what,
        advice: Some(advice),
    })
}

fn find_invalid_name(env_file: &str) -> Option<(u32, &str)> {
    const BYTE_ORDER_MARK: char = '\u{feff}';

    let lines = env_file
        .trim_start_matches(BYTE_ORDER_MARK)
        .lines()
        .map(str::trim_start);
    for (number, line) in (1..).zip(lines) {
        let is_entry = !line.is_empty() && !line.starts_with('#');
        let name = line.split('=').next().unwrap_or_default();
        if is_entry && (name.is_empty() || name.contains([' ', '\t'])) {
            return Some((number, name));
        }
    }
    None
}

/// The services, networks, secrets and configs whose name is too long with the stack's prefix.
fn long_names(stack: &Stack, compose: &Compose) -> Vec<Problem> {
    // If the stack's name is unknown, assume the shortest possible one.
    let with_prefix = |key: &str| format!("{}_{key}", stack.name.as_deref().unwrap_or("x"));
    let created = compose
        .resources
        .iter()
        .filter(|resource| !resource.external);
    let mut problems = Vec::new();

    for service in &compose.services {
        let name = with_prefix(&service.name.value);
        problems.extend(check_length(
            "service",
            &service.name,
            &name,
            MAX_NAME_BYTES,
        ));
    }
    for network in created
        .clone()
        .filter(|resource| resource.kind == Kind::Network)
    {
        let name = network
            .name
            .clone()
            .unwrap_or_else(|| with_prefix(&network.key.value));
        problems.extend(check_length("network", &network.key, &name, MAX_NAME_BYTES));
    }
    for resource in created {
        // An explicit `name` gets no prefix.
        if matches!(resource.kind, Kind::Secret | Kind::Config) && resource.name.is_none() {
            let name = with_prefix(&resource.key.value);
            problems.extend(check_length(
                resource.kind.as_str(),
                &resource.key,
                &name,
                MAX_SECRET_OR_CONFIG_NAME_BYTES,
            ));
        }
    }
    problems
}

fn check_length(kind: &str, key: &WithLine<String>, name: &str, limit: usize) -> Option<Problem> {
    if name.len() <= limit {
        return None;
    }
    let what = format!(
        "{kind} {} has a name of {} characters with the stack prefix; the limit is {limit}",
        key.value,
        name.len()
    );
    Some(Problem {
        line: key.line,
        what,
        advice: Some("shorten the name, or deploy the stack under a shorter one"),
    })
}

/// The files of secrets and configs that the managers refuse because they are empty or too large.
fn refused_sizes(stack: &Stack, compose: &Compose) -> Vec<Problem> {
    let created = compose
        .resources
        .iter()
        .filter(|resource| !resource.external);
    created
        .filter_map(|resource| check_size(resource, stack))
        .collect()
}

fn check_size(resource: &StackResource, stack: &Stack) -> Option<Problem> {
    let known = surroundings(stack).ok()?;
    let file = resource.file.as_ref()?;
    let size = *known.sizes.get(&stack.path(&file.value))?;

    let limit = if resource.kind == Kind::Secret {
        MAX_SECRET_BYTES
    } else {
        MAX_CONFIG_BYTES
    };
    let why = match size {
        0 => "is empty".to_owned(),
        _ if size >= limit => format!("has {size} bytes; the limit is below {limit}"),
        _ => return None,
    };
    let what = format!("the {} file {} {why}", resource.kind.as_str(), file.value);
    let advice = "write its content into the file: swarm refuses empty secrets and configs";
    Some(Problem {
        line: file.line,
        what,
        advice: (size == 0).then_some(advice),
    })
}

/// A lone file whose service has neither an image nor a build may be an override without its base file.
fn may_need_base(refused: &Refused, stack: &Stack, compose: &Compose) -> bool {
    let service = compose
        .services
        .iter()
        .find(|service| refused.is_below(&["services", &service.name.value, "image"]));
    let is_build =
        |ignored: &WithLine<Ignored>| matches!(&ignored.value, Ignored::Key(key) if key == "build");
    // A section that is indented too far also looks like a service without an image, but its unknown keys cause further faults.
    // The first two parts of a fault's path are `services` and the name of the service.
    let has_other_faults = compose
        .faults
        .iter()
        .any(|other| other.path != refused.path && other.path.get(..2) == refused.path.get(..2));

    stack.parts.len() == 1
        && !has_other_faults
        && service
            .is_some_and(|service| service.image.is_none() && !service.ignored.iter().any(is_build))
}

fn advice_for(refused: &Refused, compose: &Compose) -> Option<&'static str> {
    // The key of a top-level resource has a variable, as in `volumes: {${NAME}: ...}`.
    if matches!(&refused.path[..], [section, key] if section != "services" && key.contains('$')) {
        return Some(
            "use a plain key here and in the services, and put the variable in `name:` below it",
        );
    }

    let service = compose
        .services
        .iter()
        .find(|service| refused.is_below(&["services", &service.name.value]));
    let lacks_image = service.is_some_and(|service| service.image.is_none());
    // The advice of a row with `without_image` applies only to a service that has no image.
    let mut rows = PROGRAMS
        .refused_keys
        .iter()
        .filter(|row| lacks_image || !row.without_image);
    rows.find(|row| row.is_about(&refused.path))
        .map(|row| row.advice.as_str())
}

/// `who` names the docker versions that refuse the file, such as "older docker".
fn report<'f>(
    stack: &Sourced<Stack>,
    problem: &Problem,
    who: &str,
    out: &'f mut Findings<'_>,
) -> &'f mut Finding {
    report_at_column(stack, problem, who, None, out)
}

fn report_at_column<'f>(
    stack: &Sourced<Stack>,
    problem: &Problem,
    who: &str,
    column: Option<u32>,
    out: &'f mut Findings<'_>,
) -> &'f mut Finding {
    let Problem {
        line: number,
        what,
        advice,
    } = problem;
    let column = column
        .map(|column| format!(", column {column}"))
        .unwrap_or_default();
    let summary = format!(
        "{who} refuses {}{column}: {what}",
        describe_line(stack, *number)
    );
    // Text that was copied from a web page may have non-breaking spaces, which look like plain ones.
    let has_non_breaking_space = stack
        .text
        .line(*number)
        .is_some_and(|text| text.contains('\u{a0}'));
    let advice = if has_non_breaking_space {
        "replace the non-breaking spaces with plain ones"
    } else {
        advice.unwrap_or("correct this line")
    };
    let remedy = edit!(
        "stack/correct-file",
        &file_and_line(stack, *number),
        edit = advice
    );
    out.report(Subject::Cluster, summary, quote_stack_line(stack, *number))
        .remedy(remedy)
}

fn parse_major_version(version: &str) -> u32 {
    EngineVersion::parse(version).map_or(NEWEST_MAJOR, |version| version.0.into())
}

/// Checks that this major version of docker reads the file's `version`, and that this file version has all keys that are used.
fn check_file_version(compose: &Compose, major: u32) -> Vec<Problem> {
    let is_old_docker = major < FIRST_MAJOR_WITH_NEWER_FILES;
    let newest_minor = if is_old_docker { 9 } else { 13 };

    let Some(version) = &compose.version else {
        if !is_old_docker {
            return Vec::new();
        }
        let line = compose
            .services
            .first()
            .map_or(1, |service| service.name.line);
        let what =
            format!("the key \"version\" is missing; docker {major} reads the file as version 1");
        return vec![Problem::new(line, what)];
    };

    let line = version.line;
    let text = &version.value;
    if compose.version_is_number {
        return vec![Problem::new(
            line,
            format!("version {text} is a number and must be a string; put it in quotes"),
        )];
    }

    let minor = match text.split_once('.') {
        // Newer docker reads "3" as the newest version.
        None if text == "3" => Some(if is_old_docker { 0 } else { newest_minor }),
        Some(("3", minor)) => minor.parse().ok().filter(|minor| *minor <= newest_minor),
        _ => None,
    };
    let Some(minor) = minor else {
        return vec![Problem::new(
            line,
            format!("version {text:?} is not supported; a stack has \"3\" to \"3.{newest_minor}\""),
        )];
    };

    let mut problems = Vec::new();
    for key in &compose.since {
        let (needed_minor, name) = &key.value;
        if *needed_minor > minor {
            let what = format!(
                "the key {name:?} needs version 3.{needed_minor}, but the file has {text:?}"
            );
            problems.push(Problem::new(key.line, what));
        }
    }
    problems
}
