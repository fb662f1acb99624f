use super::{file_and_line, is_offline, line, place, surroundings, unset_variables};
use std::collections::{BTreeMap, BTreeSet};
use swarm_catalogue::engine_version::EngineVersion;
use swarm_catalogue::programs::PROGRAMS;
use swarm_facts::stack::{Compose, Ignored, Kind, Refused, Stack, WithLine};
use swarm_facts::{Host, Sourced};
use swarm_model::phrase::and_more;
use swarm_model::{CheckContext, CheckResult, Finding, Findings, Severity, Subject};

check! {
    /// `docker stack deploy` refuses the file.
    ///
    /// ## Why it matters
    /// It is not YAML, or it is not a stack: a tab, a service without an image, a version that is a number, a key
    /// that only `docker compose` knows, such as `profiles` or `mem_limit`, a truth value in the environment. Or the file is
    /// read, and the managers refuse what is in it: a name with a dot, a restart condition `always`, a network of the driver
    /// `bridge`, two networks with overlapping subnets, a service on the network `ingress`. Then part of the stack is created.
    ///
    /// ## How to fix it
    /// Correct the line named.
    ///
    /// ## When it is wrong
    /// The docker command that deploys is of another version than the engine. Without an engine, what only new versions refuse
    /// is a warning, and an error with `--offline`; what only old versions refuse is an info.
    ///
    /// Source: docker/cli `cli/compose/loader/loader.go`, `cli/compose/schema/`, `cli/compose/convert/`; swarmkit
    /// `manager/controlapi/service.go`; moby `daemon/cluster/convert/service.go`.
    "stack/malformed": Error, "docker refuses the stack file";
    healthy "docker accepts the stack file";
    needs Stack, Version;
    it predicts;
    for each Host: run
}

/// The version that docker knew last: the first major version of docker that knows it, and the second number of the
/// file's version.
const NEWEST: [(u32, u32); 2] = [(23, 13), (0, 9)];
/// Secrets and configs of this size and above are refused, in bytes (swarmkit `api/validation/secrets.go`,
/// `manager/controlapi/config.go`).
const MAX_SECRET_BYTES: u64 = 500 * 1024;
const MAX_CONFIG_BYTES: u64 = 1000 * 1024;
/// The longest name of a service or network (swarmkit `manager/controlapi/common.go`).
const MAX_NAME_BYTES: usize = 63;
/// The longest name of a secret or config (swarmkit `api/validation/secrets.go`, `manager/controlapi/common.go`).
const MAX_FILE_BYTES: usize = 64;
/// The oldest major version that is judged where the version is not known.
const OLDEST: u32 = 20;
/// From this major version on docker refuses a key that stands twice in one mapping.
const REFUSES_REPEATED: u32 = 28;

/// A reason for which docker refuses the file.
struct Problem {
    line: u32,
    what: String,
    /// What to do, where that does not follow from the reason.
    advice: Option<&'static str>,
}

fn problem(line: u32, what: String) -> Problem {
    Problem {
        line,
        what,
        advice: None,
    }
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    let compose = match &stack.parsed {
        Ok(compose) => compose,
        Err(fault) => {
            let column = if fault.column > 0 {
                format!(", column {}", fault.column)
            } else {
                String::new()
            };
            report(
                stack,
                &problem(fault.line, fault.what.clone()),
                "docker",
                &column,
                out,
            );
            return Ok(());
        }
    };
    let engine = host.version.get();
    let (oldest, newest) = match &engine {
        Ok(version) => (major(&version.engine), major(&version.engine)),
        Err(_) => (OLDEST, u32::MAX),
    };
    // Without the version only that is certain which old and new docker refuse.
    let unset: Vec<u32> = match surroundings(stack) {
        Ok(known) => unset_variables(compose, known)
            .map(|variable| variable.line)
            .collect(),
        Err(_) => Vec::new(),
    };
    let (old, new) = (by_version(compose, oldest), by_version(compose, newest));
    let is_in = |list: &[Problem], problem: &Problem| list.iter().any(|it| it.line == problem.line);
    for problem in new.iter().filter(|problem| is_in(&old, problem)) {
        report(stack, problem, "docker", "", out);
    }
    let offline = is_offline(stack);
    for problem in new.iter().filter(|problem| !is_in(&old, problem)) {
        let severity = if offline {
            Severity::Error
        } else {
            Severity::Warning
        };
        report(stack, problem, "current docker", "", out).severity(severity);
    }
    // A file without `version` is what docker's documentation asks for today.
    if let Some(problem) = old
        .iter()
        .find(|problem| offline && compose.version.is_some() && !is_in(&new, problem))
    {
        report(stack, problem, "older docker", "", out).severity(Severity::Info);
    }
    // What is wrong because a variable is not set is reported with the variable.
    let refused = compose
        .faults
        .iter()
        .filter(|refused| !unset.contains(&refused.line));
    let refused = refused.map(|refused| if may_need_base(refused, stack, compose) {
Problem {
            line: refused.line,
            what: format!("{}; an override file needs its base file", refused.what),
            advice: Some("if this file overrides another one, name that one first with another --stack; otherwise add the image"),
        }} else {
Problem { line: refused.line, what: refused.what.clone(), advice: advice(refused, compose) }});
    let (elsewhere, missing): (Vec<_>, Vec<_>) = missing_files(stack, compose)
        .into_iter()
        .partition(|file| offline && file.may_be_elsewhere);
    not_in_checkout(stack, &elsewhere, out);
    let missing = missing.into_iter().map(|it| {
        problem(
            it.file.line,
            format!("{} {} does not exist", it.what, it.file.value),
        )
    });
    let files = missing.chain(refused_sizes(stack, compose));
    let names = long_names(stack, compose)
        .into_iter()
        .chain(malformed_variables(stack, compose));
    for problem in files.chain(names).chain(refused) {
        report(stack, &problem, "docker", "", out);
    }
    if offline || old.iter().all(|problem| is_in(&new, problem)) {
        return Ok(());
    }
    engine.map(drop)
}

/// Why current docker would refuse this text, as far as that does not depend on variables or other files.
pub fn refusals(text: &str) -> Vec<String> {
    match swarm_facts::parse::compose(text, &BTreeMap::new()) {
        Ok(compose) => {
            let by_version = by_version(&compose, u32::MAX)
                .into_iter()
                .map(|problem| problem.what);
            by_version
                .chain(compose.faults.iter().map(|refused| refused.what.clone()))
                .collect()
        }
        Err(fault) => vec![fault.what],
    }
}

/// What docker refuses from or before some version.
fn by_version(compose: &Compose, major: u32) -> Vec<Problem> {
    let repeated = if major >= REFUSES_REPEATED {
        &compose.repeated[..]
    } else {
        &[]
    };
    let repeated = repeated
        .iter()
        .map(|key| problem(key.line, format!("the key {:?} appears twice", key.value)));
    let refused = compose.refused_from.iter().filter(|it| major >= it.value.0);
    let before = compose
        .refused_before
        .iter()
        .filter(|it| major < it.value.0);
    let refused = refused
        .chain(before)
        .map(|chain| problem(chain.line, chain.value.1.clone()));
    version(compose, major)
        .into_iter()
        .chain(repeated)
        .chain(refused)
        .collect()
}

/// A file that the stack names and this host does not have.
struct Missing<'a> {
    file: &'a WithLine<String>,
    what: &'static str,
    /// Whether it is usually only on the host that deploys: a secret, or a config outside the repository.
    may_be_elsewhere: bool,
}

/// The files of variables, secrets and configs that do not exist on this host, which reads them.
fn missing_files<'a>(stack: &Stack, compose: &'a Compose) -> Vec<Missing<'a>> {
    let Ok(known) = surroundings(stack) else {
        return Vec::new();
    };
    let env_files = compose
        .services
        .iter()
        .flat_map(|service| &service.env_files);
    let env_files = env_files.map(|file| Missing {
        file,
        what: "the env_file",
        may_be_elsewhere: false,
    });
    let resources = compose
        .resources
        .iter()
        .filter(|resource| !resource.external)
        .filter_map(|resource| {
            let (file, is_secret) = (resource.file.as_ref()?, resource.kind == Kind::Secret);
            let what = if is_secret {
                "the secret file"
            } else {
                "the config file"
            };
            Some(Missing {
                file,
                what,
                may_be_elsewhere: is_secret || file.value.starts_with('/'),
            })
        });
    let mut named = BTreeSet::new();
    let is_missing = |path: String| known.paths.get(&path) == Some(&false);
    env_files
        .chain(resources)
        .filter(|chain| {
            is_missing(stack.path(&chain.file.value)) && named.insert(&chain.file.value)
        })
        .collect()
}

/// One info for the files that an offline check cannot expect to find.
fn not_in_checkout(stack: &Sourced<Stack>, files: &[Missing<'_>], out: &mut Findings<'_>) {
    let Some((first, others)) = files.split_first() else {
        return;
    };
    let more = and_more(others.len());
    let summary = format!(
        "the deployment needs {} {}{more}, which this host does not have",
        first.what, first.file.value
    );
    let finding = out.report(Subject::Cluster, summary, line(stack, first.file.line));
    others
        .iter()
        .map(|it| line(stack, it.file.line))
        .fold(finding, Finding::with)
        .severity(Severity::Info);
}

/// The lines of `env_file`s in which docker finds no name of a variable: it reads them without a shell.
fn malformed_variables(stack: &Stack, compose: &Compose) -> Vec<Problem> {
    let named = compose
        .services
        .iter()
        .flat_map(|service| &service.env_files);
    let named: BTreeMap<&str, u32> = named.map(|file| (file.value.as_str(), file.line)).collect();
    let wrong = named.into_iter().filter_map(|(file, line)| {
        let path = stack.path(file);
        let found = stack.files.iter().find(|found| found.path == path)?;
        // What Windows saves as "Unicode" has a zero byte in each letter.
        if found.text.0.contains('\0') {
            let what = format!("the env_file {file} is not UTF-8");
            return Some(Problem {
                line,
                what,
                advice: Some("save that file as UTF-8"),
            });
        }
        let lines = (1..).zip(
            found
                .text
                .0
                .trim_start_matches('\u{feff}')
                .lines()
                .map(str::trim_start),
        );
        let mut lines = lines.filter(|(_, line)| !line.is_empty() && !line.starts_with('#'));
        let is_wrong = |name: &str| name.is_empty() || name.contains([' ', '\t']);
        let (number, name) = lines.find_map(|(number, line)| {
            let name = line.split('=').next().unwrap_or_default();
            is_wrong(name).then_some((number, name))
        })?;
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
    });
    wrong.collect()
}

/// The services, networks, secrets and configs whose name, with that of the stack, is longer than it may be.
fn long_names(stack: &Stack, compose: &Compose) -> Vec<Problem> {
    // Without the name of the stack it counts as one letter.
    let full = |key: &str| format!("{}_{key}", stack.name.as_deref().unwrap_or("x"));
    let services = compose
        .services
        .iter()
        .map(|it| ("service", it.name.clone(), full(&it.name.value)));
    let networks = compose
        .resources
        .iter()
        .filter(|resource| resource.kind == Kind::Network && !resource.external);
    let networks = networks.map(|it| {
        (
            "network",
            it.key.clone(),
            it.name.clone().unwrap_or_else(|| full(&it.key.value)),
        )
    });
    let names = services
        .chain(networks)
        .map(|chain| (MAX_NAME_BYTES, chain));
    let files = compose
        .resources
        .iter()
        .filter(|resource| matches!(resource.kind, Kind::Secret | Kind::Config));
    // A name of its own is judged without that of the stack.
    let files = files.filter(|it| !it.external && it.name.is_none());
    let files = files.map(|it| {
        (
            MAX_FILE_BYTES,
            (it.kind.as_str(), it.key.clone(), full(&it.key.value)),
        )
    });
    let long = names
        .chain(files)
        .filter(|(most, (.., name))| name.len() > *most);
    let problem = |(most, (kind, key, name)): (usize, (&str, WithLine<String>, String))| Problem {
        line: key.line,
        what: format!(
            "{kind} {} has a name of {} characters with the stack prefix; the limit is {most}",
            key.value,
            name.len()
        ),
        advice: Some("shorten the name, or deploy the stack under a shorter one"),
    };
    long.map(problem).collect()
}

/// The files of secrets and configs that the managers refuse because they are empty or too large.
fn refused_sizes(stack: &Stack, compose: &Compose) -> Vec<Problem> {
    let Ok(known) = surroundings(stack) else {
        return Vec::new();
    };
    let created = compose
        .resources
        .iter()
        .filter(|resource| !resource.external);
    let refused = created.filter_map(|it| {
        let file = it.file.as_ref()?;
        let size = *known.sizes.get(&stack.path(&file.value))?;
        let most = if it.kind == Kind::Secret {
            MAX_SECRET_BYTES
        } else {
            MAX_CONFIG_BYTES
        };
        let why = match size {
            0 => "is empty".to_owned(),
            _ if size >= most => format!("has {size} bytes; the limit is below {most}"),
            _ => return None,
        };
        let what = format!("the {} file {} {why}", it.kind.as_str(), file.value);
        let advice = "write its content into the file: swarm refuses empty secrets and configs";
        Some(Problem {
            line: file.line,
            what,
            advice: (size == 0).then_some(advice),
        })
    });
    refused.collect()
}

/// Whether the only file is refused for a service that has neither an image nor a build.
fn may_need_base(refused: &Refused, stack: &Stack, compose: &Compose) -> bool {
    let service = compose
        .services
        .iter()
        .find(|service| refused.is_below(&["services", &service.name.value, "image"]));
    let is_build =
        |ignored: &WithLine<Ignored>| matches!(&ignored.value, Ignored::Key(key) if key == "build");
    // A section that is indented too far looks like such a service, and has keys that no service has.
    let has_other_faults = compose
        .faults
        .iter()
        .any(|other| other.path != refused.path && other.path.get(..2) == refused.path.get(..2));
    stack.parts.len() == 1
        && !has_other_faults
        && service
            .is_some_and(|service| service.image.is_none() && !service.ignored.iter().any(is_build))
}

/// What to do, where that does not follow from the reason.
fn advice(refused: &Refused, compose: &Compose) -> Option<&'static str> {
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
    let mut rows = PROGRAMS
        .refused_keys
        .iter()
        .filter(|row| lacks_image || !row.without_image);
    rows.find(|row| row.is_about(&refused.path))
        .map(|row| row.advice.as_str())
}

/// `who` refuses it; `column` follows the line, where it is known.
fn report<'f>(
    stack: &Sourced<Stack>,
    problem: &Problem,
    who: &str,
    column: &str,
    out: &'f mut Findings<'_>,
) -> &'f mut Finding {
    let Problem {
        line: number,
        what,
        advice,
    } = problem;
    let summary = format!("{who} refuses {}{column}: {what}", place(stack, *number));
    // Text that was copied from a web page has them, and they look like spaces.
    let is_copied = stack
        .text
        .line(*number)
        .is_some_and(|text| text.contains('\u{a0}'));
    let advice = if is_copied {
        "replace the non-breaking spaces with plain ones"
    } else {
        advice.unwrap_or("correct this line")
    };
    let remedy = edit!(
        "stack/correct-file",
        &file_and_line(stack, *number),
        edit = advice
    );
    out.report(Subject::Cluster, summary, line(stack, *number))
        .remedy(remedy)
}

fn major(version: &str) -> u32 {
    EngineVersion::parse(version).map_or(u32::MAX, |version| version.0.into())
}

/// What docker refuses because of the version at the top.
fn version(compose: &Compose, major: u32) -> Vec<Problem> {
    let newest = NEWEST
        .iter()
        .find(|(since, _)| major >= *since)
        .map_or(9, |(_, newest)| *newest);
    let old = newest == 9;
    let Some(version) = &compose.version else {
        let line = compose
            .services
            .first()
            .map_or(1, |service| service.name.line);
        let what =
            format!("the key \"version\" is missing; docker {major} reads the file as version 1");
        return if old {
            vec![problem(line, what)]
        } else {
            Vec::new()
        };
    };
    let (line, text) = (version.line, &version.value);
    if compose.version_is_number {
        return vec![problem(
            line,
            format!("version {text} is a number and must be a string; put it in quotes"),
        )];
    }
    let minor = match text.split_once('.') {
        // Newer docker reads "3" as the newest version.
        None if text == "3" => Some(if old { 0 } else { newest }),
        Some(("3", minor)) => minor.parse().ok().filter(|minor| *minor <= newest),
        _ => None,
    };
    let Some(minor) = minor else {
        return vec![problem(
            line,
            format!("version {text:?} is not supported; a stack has \"3\" to \"3.{newest}\""),
        )];
    };
    let newer = compose.since.iter().filter(|key| key.value.0 > minor);
    newer
        .map(|key| {
            let (minor, name) = &key.value;
            problem(
                key.line,
                format!("the key {name:?} needs version 3.{minor}, but the file has {text:?}"),
            )
        })
        .collect()
}
