//! Parses compose files as `docker stack deploy` does. Start at [`compose_files`].
//!
//! Each file is parsed (`yaml`), interpolated (`interpolate`) and validated (`schema`). The files are then merged (`merge`),
//! checked for what docker refuses beyond the schema (`refused`), and converted for the checks (`service`) and for the plan (`spec`).

mod artifacts;
mod cut;
mod dollars;
mod flatten;
#[cfg(test)]
mod golden;
mod ignored;
mod interpolate;
mod merge;
mod properties;
mod redact;
mod refused;
mod refused_resources;
mod repeated;
mod rewrite;
mod scalar;
mod schema;
mod service;
mod spec;
mod values;
mod withhold;
mod yaml;

pub(crate) use artifacts::parse_stack;
pub use flatten::yaml_paths;
pub(crate) use flatten::{YamlLeaf, yaml_leaves};
pub use redact::{redact, redact_in_shell};
pub use spec::Shell;
pub(crate) use spec::{PlannedObject, PlannedService, specifications};
pub use withhold::withhold;

use crate::compose::stack::{Compose, Kind, Refused, StackResource, Variable, WithLine};
use crate::node::engine::ParseError;
use schema::Validation;
use std::collections::BTreeMap;
use yaml::{Notes, Style, Yaml, YamlValue, error_on_line, limit_on_line, parse_with_notes};

/// What stands in a secret's place.
const MARK: &str = "***";

/// The keys at the top whose values may hold variables.
const SECTIONS_WITH_VARIABLES: [&str; 5] =
    ["services", "networks", "volumes", "secrets", "configs"];
/// The version that docker 23 and later assume if a file has none, or "3".
const LATEST_VERSION: &str = "3.13";
/// The kinds of resources at the top.
const KINDS: [(&str, Kind); 4] = [
    ("networks", Kind::Network),
    ("volumes", Kind::Volume),
    ("secrets", Kind::Secret),
    ("configs", Kind::Config),
];

/// Reads a compose file, with these values for its variables.
pub fn compose(
    text: &str,
    variables: &BTreeMap<String, Option<String>>,
) -> Result<Compose, ParseError> {
    compose_files(&[text], variables)
}

/// Whether a key may stand at the top of a file for docker or for Compose.
pub fn is_top_key(key: &str) -> bool {
    key.starts_with("x-")
        || SECTIONS_WITH_VARIABLES.contains(&key)
        || ["version", "name", "include"].contains(&key)
}

/// Why a text is not a mapping with services, and nothing but such keys. `None` if it is one.
pub fn stack_error(text: &str) -> Option<ParseError> {
    let root = match parse_file(text, 0, &mut Notes::default()) {
        Ok(root) => root,
        Err(error) => return Some(error),
    };
    let mut entries = root.entries().iter();
    match entries.find(|(key, ..)| !is_top_key(key)) {
        Some((_, line, _)) => Some(error_on_line(*line, "a stack has no such key")),
        None if root.get("services").is_some_and(Yaml::is_map) => None,
        None => Some(error_on_line(root.line, "it has no services")),
    }
}

/// The files of one stack as one tree, with what was noticed on the way.
struct Merged {
    root: Yaml,
    validation: Validation,
    notes: Notes,
    used_variables: Vec<Variable>,
}

fn merge_files(
    texts: &[&str],
    variables: &BTreeMap<String, Option<String>>,
) -> Result<Merged, ParseError> {
    let mut notes = Notes::default();
    let mut used_variables = Vec::new();
    let mut load = |text: &str, line_offset| {
        let mut root = parse_file(text, line_offset, &mut notes)?;
        interpolate_file(&mut root, variables, &mut used_variables)?;
        Ok(root)
    };

    // The schema applies to each file. All other rules apply to the merged result.
    let mut root = load(texts.first().unwrap_or(&""), 0)?;
    let mut validation = schema::validate(&root);
    for (text, line_offset) in texts.iter().zip(line_offsets(texts)).skip(1) {
        let later = load(text, line_offset)?;
        // Merging expands the port ranges of both files, so their size is checked first.
        limit_ports(&root)?;
        limit_ports(&later)?;
        validation.extend(schema::validate(&later));
        validation
            .faults
            .extend(find_version_mismatch(&root, &later));
        merge::merge(&mut root, later);
    }

    limit_ports(&root)?;
    Ok(Merged {
        root,
        validation,
        notes,
        used_variables,
    })
}

/// Reads the files of one stack and merges them. Lines are numbered through all files.
pub fn compose_files(
    texts: &[&str],
    variables: &BTreeMap<String, Option<String>>,
) -> Result<Compose, ParseError> {
    let Merged {
        root,
        mut validation,
        notes,
        mut used_variables,
    } = merge_files(texts, variables)?;
    check_merged(&root, notes.faults, &mut validation);

    used_variables.sort_by(|a, b| (&a.name, a.line).cmp(&(&b.name, b.line)));
    used_variables.dedup();
    Ok(Compose {
        version: root.located_text_of("version"),
        version_is_number: root.get("version").is_some_and(Yaml::is_number),
        services: root
            .entries_of("services")
            .iter()
            .map(|(name, line, value)| service::parse_service(name, *line, value))
            .collect(),
        resources: declarations(&root).iter().map(parse_resource).collect(),
        faults: validation.faults,
        since: validation.since,
        refused_from: validation.refused_from,
        refused_before: validation.refused_before,
        repeated: notes.repeated,
        swallowed: notes.swallowed,
        variables: used_variables,
    })
}

/// The number of lines before each file.
fn line_offsets(texts: &[&str]) -> Vec<u32> {
    let mut offsets = Vec::new();
    let mut total = 0_u32;
    for text in texts {
        offsets.push(total);
        // An empty file counts as one line, as in the concatenated text of the stack.
        total = total.saturating_add(count_lines(text).max(1));
    }
    offsets
}

fn count_lines(text: &str) -> u32 {
    u32::try_from(text.lines().count()).unwrap_or(u32::MAX)
}

/// Parses one file, and numbers its lines from `line_offset + 1`.
fn parse_file(text: &str, line_offset: u32, notes: &mut Notes) -> Result<Yaml, ParseError> {
    // Empty lines before the text make the parser count from the offset.
    let text = "\n".repeat(line_offset as usize) + text;
    let first_line = line_offset + 1;
    let last_line = count_lines(&text).max(first_line);

    match parse_with_notes(&text, notes) {
        Ok(root) if root.is_map() => Ok(root),
        Ok(root) => Err(error_on_line(
            root.line.clamp(first_line, last_line),
            "the file must be a mapping with the key services",
        )),
        Err(mut error) => {
            error.line = error.line.min(last_line);
            if is_at_redacted_secret(&error, &text) {
                error = error_on_line(
                    error.line,
                    "the secret value is not valid YAML; put it in single quotes",
                );
            }
            Err(error)
        }
    }
}

/// Whether the error points at an unquoted `***`, which redaction leaves in place of a secret that was not valid YAML.
fn is_at_redacted_secret(error: &ParseError, text: &str) -> bool {
    let line = text
        .lines()
        .nth(error.line.saturating_sub(1) as usize)
        .unwrap_or_default();
    line.trim_end().ends_with(" ***")
        && line.chars().nth(error.column.saturating_sub(1) as usize) == Some('*')
}

fn interpolate_file(
    root: &mut Yaml,
    variables: &BTreeMap<String, Option<String>>,
    used: &mut Vec<Variable>,
) -> Result<(), ParseError> {
    let YamlValue::Map(sections) = &mut root.kind else {
        return Ok(());
    };
    for (name, _, value) in sections {
        if SECTIONS_WITH_VARIABLES.contains(&name.as_str()) {
            interpolate_value(value, variables, used)?;
        } else if name.starts_with("x-") {
            // Docker refuses an invalid `$` and a missing required variable here too. Other variables matter only if an alias uses them.
            let mut in_extension = Vec::new();
            interpolate_value(value, variables, &mut in_extension)?;
            used.extend(
                in_extension
                    .into_iter()
                    .filter(|variable| variable.required),
            );
        }
    }
    Ok(())
}

fn interpolate_value(
    value: &mut Yaml,
    variables: &BTreeMap<String, Option<String>>,
    used: &mut Vec<Variable>,
) -> Result<(), ParseError> {
    match &mut value.kind {
        YamlValue::Scalar(text, style) if text.contains('$') => {
            *style = Style::Replaced;
            *text = interpolate::interpolate(text, value.line, variables, used)
                .map_err(|message| error_on_line(value.line, message))?;
        }
        YamlValue::Scalar(..) => {}
        YamlValue::List(items) => {
            for item in items {
                interpolate_value(item, variables, used)?;
            }
        }
        YamlValue::Map(entries) => {
            for (_, _, value) in entries {
                interpolate_value(value, variables, used)?;
            }
        }
    }
    Ok(())
}

fn find_version_mismatch(first: &Yaml, later: &Yaml) -> Option<Refused> {
    let expected = effective_version(first);
    let found = effective_version(later);
    if found == expected {
        return None;
    }

    let line = later.get("version").unwrap_or(later).line;
    let message = format!(
        "all files need the same version, but the first has {expected} and this one {found} (none means {LATEST_VERSION})"
    );
    Some(Refused::new(line, &["version"], message))
}

fn effective_version(root: &Yaml) -> &str {
    match root.text_of("version") {
        None | Some("3") => LATEST_VERSION,
        Some(version) => version,
    }
}

/// Rejects a file whose port ranges are too large to expand.
fn limit_ports(root: &Yaml) -> Result<(), ParseError> {
    const MAX_TOTAL_PORTS: usize = 500_000;

    let mut total = 0;
    for (_, _, service) in root.entries_of("services") {
        for entry in service.items_of("ports") {
            total += values::parse_ports(entry).len();
            if total > MAX_TOTAL_PORTS {
                return Err(limit_on_line(
                    entry.line,
                    format!("it has more than {MAX_TOTAL_PORTS} ports"),
                ));
            }
        }
    }
    Ok(())
}

/// Adds the faults that the schema does not cover.
fn check_merged(root: &Yaml, yaml_faults: Vec<Refused>, validation: &mut Validation) {
    let faults = &mut validation.faults;
    for (name, line, service) in root.entries_of("services") {
        faults.extend(refused::check_service(name, *line, service));
    }

    let declared = declarations(root);
    let mut used_networks = Vec::new();
    for resource in &declared {
        if resource.kind == Kind::Network {
            // Docker creates only the networks that a service is attached to.
            if !is_network_used(root, resource.key) {
                continue;
            }
            used_networks.push(resource);
        }
        faults.extend(refused_resources::check_resource(resource));
    }
    for (key, _, volume) in root.entries_of("volumes") {
        faults.extend(refused_resources::check_external_volume(key, volume));
    }
    faults.extend(refused_resources::find_overlapping_subnets(&used_networks));
    for network in used_networks {
        validation
            .refused_from
            .extend(refused_resources::find_subnets_with_host_bits(network.yaml));
    }

    // Faults of names and of the YAML itself are less specific, so they are added only on lines that have no other fault.
    let name_faults = declared.iter().filter_map(refused_resources::check_names);
    for fault in name_faults.chain(yaml_faults) {
        if faults.iter().all(|other| other.line != fault.line) {
            faults.push(fault);
        }
    }
    faults.sort_by_key(|fault| fault.line);
}

fn is_network_used(root: &Yaml, network: &str) -> bool {
    let mut services = root.entries_of("services").iter();
    services.any(|(_, _, service)| match service.get("networks") {
        Some(networks) if !networks.is_null() => {
            networks.get(network).is_some()
                || networks
                    .items()
                    .iter()
                    .any(|item| item.text() == Some(network))
        }
        // A service that names no network is attached to `default`.
        _ => network == "default",
    })
}

/// A network, volume, secret or config at the top of the file.
struct Declaration<'a> {
    kind: Kind,
    /// The top-level key, such as `networks`.
    section: &'static str,
    key: &'a str,
    line: u32,
    yaml: &'a Yaml,
}

fn declarations(root: &Yaml) -> Vec<Declaration<'_>> {
    let mut declarations = Vec::new();
    for (section, kind) in KINDS {
        for (key, line, yaml) in root.entries_of(section) {
            declarations.push(Declaration {
                kind,
                section,
                key,
                line: *line,
                yaml,
            });
        }
    }
    declarations
}

fn parse_resource(declaration: &Declaration<'_>) -> StackResource {
    let yaml = declaration.yaml;
    // `external: {name: x}` is the older form of `external: true` with `name: x`.
    let external_name = yaml.get_path(&["external", "name"]).and_then(Yaml::text);

    let mut driver_opts = BTreeMap::new();
    for (name, line, value) in yaml.entries_of("driver_opts") {
        if let Some(text) = value.text() {
            driver_opts.insert(name.clone(), WithLine::new(*line, text.to_owned()));
        }
    }

    StackResource {
        kind: declaration.kind,
        key: WithLine::new(declaration.line, declaration.key.to_owned()),
        external: external_name.is_some() || yaml.text_of("external").is_some_and(values::is_true),
        name: yaml.text_of("name").or(external_name).map(str::to_owned),
        file: yaml.located_text_of("file"),
        driver: yaml.text_of("driver").map(str::to_owned),
        driver_opts,
    }
}
