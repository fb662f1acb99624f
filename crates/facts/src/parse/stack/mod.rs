//! A compose file, as `docker stack deploy` takes it.

mod cut;
mod dollars;
#[cfg(test)]
mod golden;
mod interpolate;
mod merge;
mod redact;
mod refused;
mod schema;
mod service;
mod withhold;
mod yaml;

use super::{RawArtifact, source};
use crate::encoding::undecoded_line;
use crate::engine::ParseError;
use crate::stack::{
    Compose, Kind, MOUNTED_FILES, MountedFile, OVERRIDES, Refused, SURROUNDINGS, Stack,
    StackResource, Surroundings, Variable, WithLine, resolved,
};
use crate::{Fact, Sourced, Text};
pub use redact::{redact, redact_in_shell};
use std::collections::BTreeMap;
pub use withhold::withhold;
use yaml::{Notes, Yaml, parse_noting};

/// The keys at the top whose values may hold variables.
const WITH_VARIABLES: [&str; 5] = ["services", "networks", "volumes", "secrets", "configs"];
/// The version that docker 23 and later assume where a file has none, or "3".
const LATEST: &str = "3.13";
/// The kinds of resources at the top.
const KINDS: [(&str, Kind); 4] = [
    ("networks", Kind::Network),
    ("volumes", Kind::Volume),
    ("secrets", Kind::Secret),
    ("configs", Kind::Config),
];

/// The stack that was asked about; `None` where none was.
pub(crate) fn stack(file: RawArtifact<'_>) -> Fact<Stack> {
    let surroundings: Fact<Surroundings> = RawArtifact {
        path: SURROUNDINGS,
        ..file
    }
    .optional_json()
    .map(Option::unwrap_or_default);
    let first = file.content().map(Option::unwrap_or_default);
    let seen = if let Fact::Seen(seen) = &first {
        Some(seen.clone())
    } else {
        None
    };
    let given: Vec<Sourced<&[u8]>> = seen.into_iter().chain(stored(file, OVERRIDES)).collect();
    first.map(|_| {
        let known = match &surroundings {
            Fact::Seen(Sourced { value, .. }) => Some(value),
            Fact::Unseen(_) => None,
        };
        let files = files(file);
        let texts: Vec<_> = given
            .iter()
            .map(|part| String::from_utf8_lossy(part.value))
            .collect();
        let texts: Vec<&str> = texts.iter().map(AsRef::as_ref).collect();
        let parts = given.iter().zip(starts(&texts));
        let parts: Vec<_> = parts
            .map(|(part, value)| Sourced {
                value,
                source: part.source.clone(),
            })
            .collect();
        let unreadable = given
            .iter()
            .zip(&parts)
            .find_map(|(part, before)| not_utf8(part.value, before.value));
        let no_variables = BTreeMap::new();
        let variables = known.map_or(&no_variables, |known| &known.variables);
        let mut parsed = unreadable.map_or_else(|| compose_files(&texts, variables), Err);
        let whole = texts
            .iter()
            .flat_map(|text| [*text, if text.ends_with('\n') { "" } else { "\n" }]);
        if let (Ok(compose), Some(known)) = (&mut parsed, known) {
            add_env_files(compose, &known.directory, &files);
        }
        Stack {
            name: known.and_then(|known| known.name.clone()),
            text: Text(whole.collect()),
            parts,
            parsed,
            surroundings,
            files,
        }
    })
}

/// How many lines stand before each of these files.
fn starts(texts: &[&str]) -> Vec<u32> {
    let start = |before: &mut u32, text: &&str| {
        let own = u32::try_from(text.lines().count().max(1)).unwrap_or(u32::MAX);
        Some(std::mem::replace(before, before.saturating_add(own)))
    };
    texts.iter().scan(0, start).collect()
}

fn not_utf8(bytes: &[u8], before: u32) -> Option<ParseError> {
    let valid = bytes.get(..std::str::from_utf8(bytes).err()?.valid_up_to())?;
    let line = u32::try_from(valid.iter().filter(|byte| **byte == b'\n').count()).unwrap_or(0) + 1;
    Some(ParseError {
        line: before + line,
        column: 0,
        what: "the text is not UTF-8; save the file as UTF-8".into(),
    })
}

/// Adds what the `env_file`s hold to the environment of the services; of two files the last counts.
fn add_env_files(compose: &mut Compose, directory: &str, files: &[Sourced<MountedFile>]) {
    for service in &mut compose.services {
        for env_file in service.env_files.clone().iter().rev() {
            let path = resolved(directory, &env_file.value);
            if let Some(file) = files.iter().find(|file| file.path == path) {
                if file.text.0.contains('\u{fffd}') {
                    let what = format!(
                        "line {} of {} is not UTF-8; save that file as UTF-8",
                        undecoded_line(&file.text.0),
                        env_file.value
                    );
                    compose.faults.push(Refused {
                        line: env_file.line,
                        path: Vec::new(),
                        what,
                    });
                }
                service::add_env_file(service, env_file, &file.text.0);
            }
        }
    }
}

/// The artifacts in a folder of the bundle, by name.
fn stored<'a>(
    RawArtifact { bundle, need, .. }: RawArtifact<'a>,
    folder: &str,
) -> Vec<Sourced<&'a [u8]>> {
    let entries = bundle
        .entries(need)
        .filter(|entry| entry.artifact.starts_with(folder));
    let mut all: Vec<_> = entries
        .filter_map(|entry| {
            Some(Sourced {
                value: bundle.artifacts.get(&entry.artifact)?.as_slice(),
                source: source(entry),
            })
        })
        .collect();
    all.sort_by(|a, b| a.source.artifact.cmp(&b.source.artifact));
    all
}

fn files(file: RawArtifact<'_>) -> Vec<Sourced<MountedFile>> {
    let mounted = |Sourced { value, source }: Sourced<&[u8]>| {
        let text = Text(String::from_utf8_lossy(value).into_owned());
        Sourced {
            value: MountedFile {
                path: source.origin.clone(),
                text,
            },
            source,
        }
    };
    let mut files: Vec<_> = stored(file, MOUNTED_FILES)
        .into_iter()
        .map(mounted)
        .collect();
    files.sort_by(|a, b| a.path.cmp(&b.path));
    files
}

/// What is wrong at these keys; none stand for the file.
fn refused_at(line: u32, path: Vec<String>, problem: &str) -> Refused {
    let place = if path.is_empty() {
        "the file".to_owned()
    } else {
        path.join(".")
    };
    Refused {
        line,
        path,
        what: format!("{place} {problem}"),
    }
}

/// Reads a compose file, with these values for its variables.
pub fn compose(
    text: &str,
    variables: &BTreeMap<String, Option<String>>,
) -> Result<Compose, ParseError> {
    compose_files(&[text], variables)
}

/// One file with its variables replaced. Its lines are numbered as if `before` lines stood above it.
fn load(
    text: &str,
    before: u32,
    variables: &BTreeMap<String, Option<String>>,
    notes: &mut Notes,
    met: &mut Vec<Variable>,
) -> Result<Yaml, ParseError> {
    let text = "\n".repeat(before as usize) + text;
    let last = u32::try_from(text.lines().count())
        .unwrap_or(u32::MAX)
        .max(before + 1);
    let mut root = parse_noting(&text, notes).map_err(|fault| {
        in_secret(
            ParseError {
                line: fault.line.min(last),
                ..fault
            },
            &text,
        )
    })?;
    let yaml::YamlValue::Map(entries) = &mut root.kind else {
        let what = "the file must be a mapping with the key services".into();
        return Err(ParseError {
            line: root.line.clamp(before + 1, last),
            column: 0,
            what,
        });
    };
    for (name, _, value) in entries.iter_mut() {
        if WITH_VARIABLES.contains(&name.as_str()) {
            replace(value, variables, met)?;
        } else if name.starts_with("x-") {
            // Docker refuses a wrong `$` and a missing required variable here, too. Others matter only where an alias uses them.
            let mut unused = Vec::new();
            replace(value, variables, &mut unused)?;
            met.extend(unused.into_iter().filter(|variable| variable.required));
        }
    }
    Ok(root)
}

/// Redaction leaves a mark without quotes where a secret was not valid YAML.
fn in_secret(fault: ParseError, text: &str) -> ParseError {
    let line = text
        .lines()
        .nth(fault.line.saturating_sub(1) as usize)
        .unwrap_or_default();
    if line.trim_end().ends_with(" ***")
        && line.chars().nth(fault.column.saturating_sub(1) as usize) == Some('*')
    {
        ParseError {
            column: 0,
            what: "the secret value is not valid YAML; put it in single quotes".into(),
            ..fault
        }
    } else {
        fault
    }
}

/// A later file whose version is not that of the first.
fn other_version(first: &Yaml, later: &Yaml) -> Option<Refused> {
    let [one, other] = [first, later].map(|root| {
        root.get("version")
            .and_then(Yaml::text)
            .filter(|text| *text != "3")
            .unwrap_or(LATEST)
    });
    let line = later.get("version").unwrap_or(later).line;
    let what = format!(
        "all files need the same version, but the first has {one} and this one {other} (none means {LATEST})"
    );
    (one != other).then(|| Refused {
        line,
        path: vec!["version".into()],
        what,
    })
}

/// Reads the files of one stack and merges them. Lines are counted through all files.
pub fn compose_files(
    texts: &[&str],
    variables: &BTreeMap<String, Option<String>>,
) -> Result<Compose, ParseError> {
    let (mut notes, mut met) = (Notes::default(), Vec::new());
    let mut root = load(
        texts.first().unwrap_or(&""),
        0,
        variables,
        &mut notes,
        &mut met,
    )?;
    // The schema holds for each file, and all else for the result.
    let mut judged = schema::judge(&root);
    for (text, before) in texts.iter().zip(starts(texts)).skip(1) {
        let later = load(text, before, variables, &mut notes, &mut met)?;
        // Merging spells out the ports of both.
        [&root, &later]
            .into_iter()
            .filter_map(|file| file.get("services"))
            .try_for_each(limit_ports)?;
        let own = schema::judge(&later);
        judged
            .faults
            .extend(own.faults.into_iter().chain(other_version(&root, &later)));
        judged.since.extend(own.since);
        judged.refused_from.extend(own.refused_from);
        judged.refused_before.extend(own.refused_before);
        merge::merge(&mut root, later);
    }
    met.sort_by(|a, b| (&a.name, a.line).cmp(&(&b.name, b.line)));
    met.dedup();
    let version = root.get("version");
    let services = root.get("services").ok_or_else(|| ParseError {
        line: root.line,
        column: 0,
        what: "the key services is missing".into(),
    })?;
    limit_ports(services)?;
    for (name, line, value) in services.entries() {
        judged
            .faults
            .extend(refused::of_service(name, *line, value));
    }
    for (kind, name, line, value) in used(&root, services) {
        judged
            .faults
            .extend(refused::of_resource(kind, name, line, value));
    }
    let volumes = root
        .get("volumes")
        .map(Yaml::entries)
        .unwrap_or_default()
        .iter();
    judged
        .faults
        .extend(volumes.filter_map(|(name, _, value)| refused::of_volume(name, value)));
    let networks: Vec<(&str, &Yaml)> = used(&root, services)
        .filter(|(kind, ..)| *kind == Kind::Network)
        .map(|(_, name, _, value)| (name, value))
        .collect();
    judged.faults.extend(refused::overlaps(&networks));
    let refused_from = networks
        .iter()
        .flat_map(|(_, network)| refused::not_first(network));
    let refused_from = refused_from.map(|subnet| WithLine {
        line: subnet.line,
        value: (25, subnet.value),
    });
    judged.refused_from.extend(refused_from);
    let names = KINDS.iter().flat_map(|(section, _)| {
        let entries = root
            .get(section)
            .map(Yaml::entries)
            .unwrap_or_default()
            .iter();
        entries.filter_map(move |(key, line, value)| refused::of_names(section, key, *line, value))
    });
    // These are less specific than another fault on the same line.
    for fault in names.chain(notes.faults) {
        if judged.faults.iter().all(|other| other.line != fault.line) {
            judged.faults.push(fault);
        }
    }
    judged.faults.sort_by_key(|fault| fault.line);
    Ok(Compose {
        version: version.and_then(|v| {
            Some(WithLine {
                line: v.line,
                value: v.text()?.to_owned(),
            })
        }),
        version_is_number: version.is_some_and(Yaml::is_number),
        services: services
            .entries()
            .iter()
            .map(|(name, line, value)| service::service(name, *line, value))
            .collect(),
        resources: KINDS
            .iter()
            .filter_map(|(key, kind)| Some((root.get(key)?, *kind)))
            .flat_map(|(map, kind)| {
                map.entries()
                    .iter()
                    .map(move |(key, line, value)| resource(kind, key, *line, value))
            })
            .collect(),
        faults: judged.faults,
        since: judged.since,
        refused_from: judged.refused_from,
        refused_before: judged.refused_before,
        repeated: notes.repeated,
        variables: met,
    })
}

/// Refuses a file whose ranges hold more ports than are spelled out.
fn limit_ports(services: &Yaml) -> Result<(), ParseError> {
    const MAX_TOTAL_PORTS: usize = 500_000;
    let mut ports = 0;
    for entry in services
        .entries()
        .iter()
        .filter_map(|(_, _, it)| it.get("ports"))
        .flat_map(Yaml::items)
    {
        ports += service::ports(entry).len();
        if ports > MAX_TOTAL_PORTS {
            return Err(ParseError {
                line: entry.line,
                column: 0,
                what: format!("it has more than {MAX_TOTAL_PORTS} ports"),
            });
        }
    }
    Ok(())
}

/// The secrets and configs of the file, and the networks that a service is attached to: docker creates no other network.
fn used<'a>(
    root: &'a Yaml,
    services: &'a Yaml,
) -> impl Iterator<Item = (Kind, &'a str, u32, &'a Yaml)> {
    let is_attached = |network: &str| {
        services
            .entries()
            .iter()
            .any(|(_, _, service)| match service.get("networks") {
                Some(networks) if !networks.is_null() => {
                    networks.get(network).is_some()
                        || networks.items().iter().any(|it| it.text() == Some(network))
                }
                _ => network == "default",
            })
    };
    let of_kind = |(key, kind): &(&str, Kind)| Some((root.get(key)?, *kind));
    let all = KINDS.iter().filter_map(of_kind).flat_map(|(map, kind)| {
        map.entries()
            .iter()
            .map(move |(name, line, value)| (kind, name.as_str(), *line, value))
    });
    all.filter(move |(kind, name, ..)| *kind != Kind::Network || is_attached(name))
}

fn replace(
    value: &mut Yaml,
    variables: &BTreeMap<String, Option<String>>,
    met: &mut Vec<Variable>,
) -> Result<(), ParseError> {
    match &mut value.kind {
        yaml::YamlValue::Scalar(text, style) if text.contains('$') => {
            let line = value.line;
            *style = yaml::Style::Replaced;
            *text = interpolate::interpolate(text, line, variables, met).map_err(|what| {
                ParseError {
                    line,
                    column: 0,
                    what,
                }
            })?;
        }
        yaml::YamlValue::Scalar(..) => {}
        yaml::YamlValue::List(items) => items
            .iter_mut()
            .try_for_each(|item| replace(item, variables, met))?,
        yaml::YamlValue::Map(entries) => {
            entries
                .iter_mut()
                .try_for_each(|(_, _, value)| replace(value, variables, met))?;
        }
    }
    Ok(())
}

fn resource(kind: Kind, key: &str, line: u32, value: &Yaml) -> StackResource {
    let text = |key: &str| value.get(key).and_then(Yaml::text).map(str::to_owned);
    let external = value.get("external");
    // `external: {name: x}` is the old way to say it.
    let named = external
        .and_then(|external| external.get("name"))
        .and_then(Yaml::text)
        .map(str::to_owned);
    StackResource {
        kind,
        key: WithLine {
            line,
            value: key.to_owned(),
        },
        external: named.is_some() || external.and_then(Yaml::text).is_some_and(service::is_true),
        name: text("name").or(named),
        file: value.get("file").and_then(|file| {
            Some(WithLine {
                line: file.line,
                value: file.text()?.to_owned(),
            })
        }),
        driver: text("driver"),
        driver_opts: value
            .get("driver_opts")
            .map(Yaml::entries)
            .unwrap_or_default()
            .iter()
            .filter_map(|(name, line, value)| {
                Some((
                    name.clone(),
                    WithLine {
                        line: *line,
                        value: value.text()?.to_owned(),
                    },
                ))
            })
            .collect(),
    }
}

/// A value of a YAML document that holds no others.
pub(crate) struct YamlLeaf {
    /// The keys that lead to it. The items of a list share theirs.
    pub(crate) key: Vec<String>,
    pub(crate) value: String,
    pub(crate) line: u32,
}

pub(crate) fn yaml_leaves(text: &str) -> Result<Vec<YamlLeaf>, crate::engine::ParseError> {
    fn below(key: &mut Vec<String>, yaml: &Yaml, leaves: &mut Vec<YamlLeaf>) {
        if yaml.entries().is_empty() && yaml.items().is_empty() {
            let value = yaml.text().unwrap_or_default().to_owned();
            leaves.push(YamlLeaf {
                key: key.clone(),
                value,
                line: yaml.line,
            });
        }
        yaml.items()
            .iter()
            .for_each(|item| below(key, item, leaves));
        for (name, _, value) in yaml.entries() {
            key.push(name.chars().take(MAX_KEY_LENGTH).collect());
            below(key, value, leaves);
            key.pop();
        }
    }
    /// Each leaf has a copy of its keys.
    const MAX_KEY_LENGTH: usize = 200;
    let mut leaves = Vec::new();
    below(&mut Vec::new(), &yaml::parse(text)?, &mut leaves);
    Ok(leaves)
}

/// The keys of any YAML file as dotted paths, each with its value where that is a text; none of a malformed file.
pub fn yaml_paths(text: &str) -> Vec<(String, String)> {
    fn below(path: &str, yaml: &yaml::Yaml, all: &mut Vec<(String, String)>) {
        for (key, _, value) in yaml.entries() {
            let path = if path.is_empty() {
                key.clone()
            } else {
                format!("{path}.{key}")
            };
            all.push((path.clone(), value.text().unwrap_or_default().to_owned()));
            below(&path, value, all);
        }
    }
    let mut all = Vec::new();
    yaml::parse(text)
        .iter()
        .for_each(|yaml| below("", yaml, &mut all));
    all
}
