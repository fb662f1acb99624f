//! Predicts which keys of daemon.json dockerd rejects, and how to correct them.

use crate::engine::directives::{
    Directive, closest_option, count_closest_options, directive, flattened, is_daemon_option,
};
use crate::engine::value_form::json_pointer;
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use swarm_catalogue::engine_version::EngineVersion;
use swarm_facts::Host;
use swarm_facts::engine::{DaemonJson, Process};
use swarm_model::Change;
use swarm_model::Step;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Reason {
    /// The key is not in our table of options.
    Unlisted,
    /// This engine version does not have the option, or the value is wrong.
    Invalid,
    /// The option is also set as a flag.
    AlsoFlag,
}

/// A key that dockerd rejects.
pub(super) struct Refusal {
    pub(super) key: String,
    pub(super) reason: Reason,
    pub(super) problem: String,
    pub(super) advice: String,
    /// Empty unless exactly one correction is possible.
    edits: Vec<Edit>,
}

struct Edit {
    pointer: String,
    /// The new value as JSON, or `None` to remove the key.
    to: Option<String>,
    turn: Turn,
}

/// When an edit is made. A person may stop between two steps, and the file must be right by then.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Turn {
    /// Sets an option without which the engine must not start.
    First,
    /// Removes or corrects a refused key.
    Cure,
    /// Sets any other option that was meant.
    Last,
}

impl Edit {
    fn remove(key: &str) -> Self {
        Self {
            pointer: json_pointer(key),
            to: None,
            turn: Turn::Cure,
        }
    }

    fn set(pointer: String, value: &Value) -> Self {
        Self {
            pointer,
            to: Some(value.to_string()),
            turn: Turn::Cure,
        }
    }

    fn rename(key: &str, new_key: &str, value: &Value) -> Vec<Self> {
        let is_relied_on = directive(new_key).is_some_and(|option| option.is_relied_on);
        let set = Self {
            turn: if is_relied_on {
                Turn::First
            } else {
                Turn::Last
            },
            ..Self::set(json_pointer(new_key), value)
        };
        vec![Self::remove(key), set]
    }
}

impl Refusal {
    fn fixed_by_removal(key: &str, reason: Reason, problem: String) -> Self {
        Self {
            key: key.to_owned(),
            reason,
            problem,
            advice: "remove the key".to_owned(),
            edits: vec![Edit::remove(key)],
        }
    }

    /// The option to which the edits rename the key.
    fn new_key(&self) -> Option<String> {
        let set = self.edits.iter().find(|edit| edit.turn != Turn::Cure)?;
        Some(set.pointer.trim_start_matches('/').to_owned())
    }

    /// dockerd also reads keys inside a group, but the edits only point to top-level keys.
    pub(super) fn is_editable(&self, file: &DaemonJson) -> bool {
        let is_top_level = file
            .parsed
            .as_ref()
            .is_ok_and(|config| config.contains_key(&self.key));
        is_top_level && !self.edits.is_empty()
    }
}

/// The steps that correct all of these keys.
pub(super) fn steps_for(refusals: &[Refusal], host: &Host, file: &DaemonJson) -> Vec<Step> {
    let mut edits: Vec<(&Edit, Reason)> = refusals
        .iter()
        .flat_map(|refusal| refusal.edits.iter().map(|edit| (edit, refusal.reason)))
        .collect();
    edits.sort_by_key(|(edit, _)| edit.turn);
    edits
        .into_iter()
        .map(|(edit, reason)| {
            Step::new(
                host.name.clone(),
                Change::EditJson {
                    file: file.path.clone(),
                    pointer: edit.pointer.clone(),
                    to: edit.to.clone(),
                    // For a rejected key, `--fix` first lets dockerd confirm the rejection. A key that is also a flag is valid in itself.
                    rejected: reason != Reason::AlsoFlag,
                },
            )
        })
        .collect()
}

/// Finds the first problem of each key.
pub(super) fn find_refusals(
    config: &Map<String, Value>,
    version: Option<EngineVersion>,
    process: Option<&Process>,
) -> Vec<Refusal> {
    let mut refusals = Vec::new();
    for (key, value) in flattened(config) {
        let refusal = match directive(key) {
            Some(option) if option.is_in_group && config.contains_key(key) => {
                check_version(key, value, option, config, version)
                    .or_else(|| check_flag_conflict(key, value, option, process?))
            }
            Some(option) => check_version(key, value, option, config, version)
                .or_else(|| check_type(key, value, option))
                .or_else(|| check_value(key, value, option, version))
                .or_else(|| check_labels(key, value))
                .or_else(|| check_resources(key, value))
                .or_else(|| check_gateways(key, value))
                .or_else(|| check_flag_conflict(key, value, option, process?)),
            // The key is not an option, but the name of an option's flag, such as `host` for `hosts`. dockerd ignores it.
            None if is_daemon_option(key) => None,
            None => Some(refuse_unknown_key(key, value, config, version)),
        };
        refusals.extend(refusal);
    }
    avoid_conflicting_renames(&mut refusals, process);
    refusals
}

/// A key is not renamed to an option that a flag sets, or that another key would be renamed to as well.
fn avoid_conflicting_renames(refusals: &mut [Refusal], process: Option<&Process>) {
    let new_keys: Vec<Option<String>> = refusals.iter().map(Refusal::new_key).collect();
    for (refusal, new_key) in refusals.iter_mut().zip(&new_keys) {
        let Some(key) = new_key else { continue };
        let flag = directive(key).and_then(|option| option.flag.as_deref());
        let flag = flag.unwrap_or(key);
        if let Some(process) = process.filter(|process| find_flag(process, flag).is_some()) {
            let flag_value = process.flag(flag).map(|text| Value::from(text).to_string());
            if refusal
                .edits
                .iter()
                .any(|edit| edit.to.is_some() && edit.to == flag_value)
            {
                refusal.advice = format!("remove the key, because a flag sets \"{key}\"");
                refusal.edits = vec![Edit::remove(&refusal.key)];
            } else {
                refusal.advice =
                    format!("decide whether its value or that of the flag for \"{key}\" is right");
                refusal.edits.clear();
            }
        } else if new_keys.iter().filter(|other| *other == new_key).count() > 1 {
            refusal.advice = format!(
                "remove \"{}\", or rename it to \"{key}\" if its value is the right one",
                refusal.key
            );
            refusal.edits.clear();
        }
    }
}

fn refuse_unknown_key(
    key: &str,
    value: &Value,
    config: &Map<String, Value>,
    version: Option<EngineVersion>,
) -> Refusal {
    let problem = format!("\"{key}\" is not a dockerd option");
    let Some(closest) = closest_option(key) else {
        return refuse_key_without_candidate(key, value, problem);
    };

    // Rename automatically only if that overwrites no key, and no other option is as similar.
    let can_rename = is_safe_to_set(closest, value, version)
        && !config.contains_key(closest)
        && count_closest_options(key) == 1;
    let edits = if can_rename {
        Edit::rename(key, closest, value)
    } else {
        Vec::new()
    };
    Refusal {
        key: key.to_owned(),
        reason: Reason::Unlisted,
        problem: format!("{problem}; did you mean \"{closest}\"?"),
        advice: format!("rename it to \"{closest}\", or remove it"),
        edits,
    }
}

/// The value may be meant for an option with a quite different name, such as the path to which the data has moved. So only a
/// comment or an empty value is removed.
fn refuse_key_without_candidate(key: &str, value: &Value, problem: String) -> Refusal {
    let is_comment = key.starts_with(['#', '/']) || key.trim_start_matches('_') == "comment";
    let mut refusal = Refusal::fixed_by_removal(key, Reason::Unlisted, problem);
    if is_comment || value.is_null() || value == "" {
        return refusal;
    }

    let is_path = value.as_str().is_some_and(|text| text.starts_with('/'));
    let example = if is_path {
        ", such as \"data-root\" for the folder with Docker's data"
    } else {
        ""
    };
    refusal.advice = format!(
        "rename \"{key}\" to the option that was meant{example}. Remove it only if nothing relies on its value"
    );
    refusal.edits.clear();
    refusal
}

fn is_safe_to_set(key: &str, value: &Value, version: Option<EngineVersion>) -> bool {
    // Live restore would keep the engine of a swarm node from starting.
    if key == "live-restore" && *value == true {
        return false;
    }
    let Some(option) = directive(key) else {
        return false;
    };

    let is_available = match version {
        Some(version) => {
            option.since.is_none_or(|since| version >= since)
                && option.until.is_none_or(|until| version.0 < until)
        }
        // The version of an engine that does not run is unknown.
        None => option.is_in_every_version(),
    };
    is_available && option.kind.rejects(value).is_none()
}

fn check_version(
    key: &str,
    value: &Value,
    option: &Directive,
    config: &Map<String, Value>,
    version: Option<EngineVersion>,
) -> Option<Refusal> {
    let version = version?;
    let when = if let Some(since) = option.since
        && version < since
    {
        format!("it was added in {since}")
    } else if option.is_removed(version, value) {
        format!("it was removed in {}", option.until.unwrap_or_default())
    } else {
        return None;
    };

    let problem = format!("dockerd {version} does not have the option \"{key}\": {when}");
    let mut refusal = Refusal::fixed_by_removal(key, Reason::Invalid, problem);
    if let Some(successor) = &option.successor
        && !config.contains_key(successor)
        && value.as_str().is_some_and(|text| !text.is_empty())
    {
        refusal.advice = format!("rename it to \"{successor}\"");
        refusal.edits = Edit::rename(key, successor, value);
    } else if let Some(successor) = &option.successor
        && config.get(successor).is_some_and(|other| other != value)
        && value != ""
    {
        refusal.advice = format!("decide whether its value or that of \"{successor}\" is right");
        refusal.edits.clear();
    }
    Some(refusal)
}

fn check_type(key: &str, value: &Value, option: &Directive) -> Option<Refusal> {
    let wanted = option.kind.rejects(value)?;
    let edits = option
        .kind
        .corrected(value)
        .into_iter()
        .map(|(suffix, to)| Edit::set(json_pointer(key) + &suffix, &to))
        .collect();
    Some(Refusal {
        key: key.to_owned(),
        reason: Reason::Invalid,
        problem: format!("\"{key}\" must be {wanted}, and is {value}"),
        advice: format!("make it {wanted}"),
        edits,
    })
}

fn check_value(
    key: &str,
    value: &Value,
    option: &Directive,
    version: Option<EngineVersion>,
) -> Option<Refusal> {
    let (refusal, since) = find_wrong_value(key, value, option)?;
    let is_checked = since.is_none_or(|since| version >= Some(since));
    is_checked.then_some(refusal)
}

/// A value of the right type that dockerd refuses, with the first release that does so, unless all do.
pub(super) fn find_wrong_value(
    key: &str,
    value: &Value,
    option: &Directive,
) -> Option<(Refusal, Option<EngineVersion>)> {
    let refusal = |place: String, wanted: &str, value: &Value, edits| Refusal {
        key: key.to_owned(),
        reason: Reason::Invalid,
        problem: format!("{place} must be {wanted}, and is {value}"),
        advice: format!("make {place} {wanted}"),
        edits,
    };

    if let Some(shape) = &option.shape {
        let misfit = shape.find_misfit(value)?;
        let place = match misfit.pointer.rsplit_once('/') {
            Some((_, index)) if index.parse::<usize>().is_ok() => format!("each item of \"{key}\""),
            Some((_, field)) => format!("\"{field}\" in \"{key}\""),
            None => format!("\"{key}\""),
        };
        let pointer = json_pointer(key) + &misfit.pointer;
        let edits = Vec::from_iter(misfit.corrected.map(|to| Edit::set(pointer, &to)));
        return Some((
            refusal(place, misfit.wanted, misfit.value, edits),
            option.checked_since,
        ));
    }

    let text = value
        .as_str()
        .filter(|text| !text.is_empty() && !option.words.is_empty())?;
    let is_text =
        |word: &String| word == text || (option.any_case && word.eq_ignore_ascii_case(text));
    if option.words.iter().any(is_text) {
        return None;
    }
    let since = option
        .checked_since
        .filter(|_| option.older_words.iter().any(is_text));
    let wanted = format!("one of {}", option.words.join(", "));
    Some((
        refusal(format!("\"{key}\""), &wanted, value, Vec::new()),
        since,
    ))
}

fn check_labels(key: &str, value: &Value) -> Option<Refusal> {
    if key != "labels" {
        return None;
    }

    // Redaction may have replaced the equals sign or the value of a label with `*`.
    let labels = value.as_array()?.iter().filter_map(Value::as_str);
    let mut values = BTreeMap::new();
    for label in labels.filter(|label| !label.contains('*')) {
        let (problem, advice) = match label.split_once('=') {
            None => (
                format!("the label \"{label}\" needs the form NAME=VALUE"),
                format!("give the label a value, such as \"{label}=true\""),
            ),
            Some((name, value)) if *values.entry(name).or_insert(value) != value => (
                format!("the label \"{name}\" has two different values"),
                "keep one of them".to_owned(),
            ),
            Some(_) => continue,
        };
        return Some(Refusal {
            key: key.to_owned(),
            reason: Reason::Invalid,
            problem,
            advice,
            edits: Vec::new(),
        });
    }
    None
}

/// A kind of resource has either one count, or names.
///
/// Source: swarmkit `api/genericresource/parse.go`.
fn check_resources(key: &str, value: &Value) -> Option<Refusal> {
    if key != "node-generic-resources" {
        return None;
    }
    let mut kinds = BTreeMap::<&str, Vec<Option<i64>>>::new();
    for item in value.as_array()?.iter().filter_map(Value::as_str) {
        let (kind, value) = item.split_once('=')?;
        kinds.entry(kind).or_default().push(value.parse().ok());
    }
    let (kind, _) = kinds.iter().find(|(_, counts)| match counts[..] {
        [Some(count)] => count < 0,
        _ => counts.iter().any(Option::is_some),
    })?;
    Some(Refusal {
        key: key.to_owned(),
        reason: Reason::Invalid,
        problem: format!(
            "in \"{key}\", {kind} must have either one count that is not negative, or only names"
        ),
        advice: format!("give {kind} one count, or only names"),
        edits: Vec::new(),
    })
}

fn check_gateways(key: &str, value: &Value) -> Option<Refusal> {
    let addresses = value.as_array().filter(|_| key == "host-gateway-ips")?;
    let is_ipv6 = |address: &&Value| address.as_str().is_some_and(|it| it.contains(':'));
    let of_ipv6 = addresses.iter().filter(is_ipv6).count();
    (of_ipv6.max(addresses.len() - of_ipv6) > 1).then(|| Refusal {
        key: key.to_owned(),
        reason: Reason::Invalid,
        problem: format!("\"{key}\" has two addresses of one IP version"),
        advice: "keep one of them".to_owned(),
        edits: Vec::new(),
    })
}

fn check_flag_conflict(
    key: &str,
    value: &Value,
    option: &Directive,
    process: &Process,
) -> Option<Refusal> {
    // dockerd merges the runtimes from the file and from flags.
    if key == "runtimes" {
        return None;
    }
    let name = option.flag.as_deref().unwrap_or(key);
    let flag = find_flag(process, name)?;

    // The key can be removed without changing anything only if the flag has the same single value.
    let is_redundant =
        !value.is_array() && process.flag(name) == Some(as_flag_value(value).as_str());
    let edits = if is_redundant {
        vec![Edit::remove(key)]
    } else {
        Vec::new()
    };
    Some(Refusal {
        key: key.to_owned(),
        reason: Reason::AlsoFlag,
        problem: format!(
            "\"{key}\" is set in the file and as the flag {flag} of dockerd, which accepts only one of them"
        ),
        advice: format!(
            "remove \"{key}\" from the file, or {flag} from the unit that starts dockerd"
        ),
        edits,
    })
}

fn as_flag_value(value: &serde_json::Value) -> String {
    value
        .as_str()
        .map_or_else(|| value.to_string(), str::to_owned)
}

/// Finds a flag and its value, as written in the arguments of dockerd.
pub(super) fn find_flag(process: &Process, flag: &str) -> Option<String> {
    let short = short_form(flag);
    let long = format!("--{flag}");
    let mut args = process.args.iter().skip(1);
    while let Some(arg) = args.next() {
        let is_short = short.is_some_and(|short| arg.starts_with(short)) && !arg.starts_with("--");
        let is_long = arg
            .strip_prefix(&long)
            .is_some_and(|rest| rest.is_empty() || rest.starts_with('='));
        if is_long || is_short {
            // The value is either attached (`--host=fd://`) or the next argument (`--host fd://`).
            let is_bare = *arg == long || Some(arg.as_str()) == short;
            return Some(match args.next() {
                Some(value) if is_bare && !value.starts_with('-') => format!("{arg} {value}"),
                _ => arg.clone(),
            });
        }
    }
    None
}

fn short_form(flag: &str) -> Option<&'static str> {
    match flag {
        "host" => Some("-H"),
        "debug" => Some("-D"),
        "log-level" => Some("-l"),
        "group" => Some("-G"),
        "bridge" => Some("-b"),
        "graph" => Some("-g"),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_key_is_renamed_only_to_an_option_that_nothing_else_sets() {
        let graph = json!({"graph": "/srv/a"});
        let both = json!({"graph": "/srv/a", "data_root": "/srv/b"});
        for (config, args, pointers) in [
            (&graph, "dockerd", &["/graph", "/data-root"][..]),
            (&graph, "dockerd --data-root /srv/a", &["/graph"]),
            (&graph, "dockerd --data-root /srv/b", &[]),
            (&both, "dockerd", &[]),
            (&json!({"root-dir": "/srv/a"}), "dockerd", &[]),
            (&json!({"_comment": "by hand"}), "dockerd", &["/_comment"]),
        ] {
            let process = Process {
                args: args.split(' ').map(String::from).collect(),
                ..Process::default()
            };
            let version = EngineVersion::parse("29.7.2");
            let refusals = find_refusals(config.as_object().unwrap(), version, Some(&process));
            let edits = refusals.iter().flat_map(|refusal| &refusal.edits);
            let edited: Vec<&str> = edits.map(|edit| edit.pointer.as_str()).collect();
            assert_eq!(edited, pointers, "{config} with {args}");
        }
    }
}
