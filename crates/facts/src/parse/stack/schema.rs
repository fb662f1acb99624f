//! What docker accepts in a compose file: its keys, the kinds of their values, and the version each came with.

use super::refused_at;
use super::service::size;
use super::yaml::{Style, Yaml, YamlValue};
use crate::stack::{Refused, WithLine};
use std::collections::BTreeSet;

/// The kind of a value.
enum Shape {
    /// Anything.
    Any,
    /// A text; a bare number or truth value is none.
    Text,
    /// A text such as `1m30s`.
    Duration,
    /// A text such as `512M`.
    Size,
    /// One of these texts.
    OneOf(&'static [&'static str]),
    /// A whole number.
    Integer,
    /// A number.
    Number,
    /// A text or a number.
    TextOrNumber,
    /// `true` or `false`.
    Bool,
    /// `true`, `false`, or a mapping with the key `name`.
    External,
    /// A list of values of one kind.
    List(&'static Shape),
    /// A value of this kind; if it is a list, no entry is repeated.
    Unique(&'static Shape),
    /// A value of this kind without a variable: docker does not convert a variable there.
    Literal(&'static Shape),
    /// A text, or a list of texts.
    TextOrList,
    /// A list of unique texts, or a mapping to texts, numbers and nothing.
    ListOrMap,
    /// A mapping with these keys alone.
    Map(&'static [Key]),
    /// A mapping in which these keys are of their kinds; docker passes over others.
    OpenMap(&'static [Key]),
    /// A mapping with any keys, whose values are all of one kind.
    Named(&'static Shape),
    /// A list of texts, or a mapping with values of this kind.
    TextsOrNamed(&'static Shape),
    /// A text, or a mapping with these keys.
    TextOrMap(&'static [Key]),
    /// A text, or an open mapping with the keys of [`FILE_REFERENCE`].
    FileReference,
    /// A text or a number, or a mapping with these keys.
    TextOrNumberOrMap(&'static [Key]),
    /// A whole number, or a mapping with these keys, all of which are required.
    IntegerOrAll(&'static [Key]),
    /// A text, or a mapping with these keys; other keys need the version with this second number.
    TextOrOpenMap(&'static [Key], u32),
    /// Nothing, or a value of this kind.
    Maybe(&'static Shape),
}

/// A key, the second number of the version 3 that it came with, and the kind of its value.
type Key = (&'static str, u32, Shape);

use Shape::*;

const ROOT: &[Key] = &[
    ("version", 0, Any),
    ("services", 0, Named(&Map(SERVICE))),
    ("networks", 0, Named(&Maybe(&Map(NETWORK)))),
    ("volumes", 0, Named(&Maybe(&Map(VOLUME)))),
    ("secrets", 1, Named(&Map(SECRET))),
    ("configs", 3, Named(&Map(CONFIG))),
];

const SERVICE: &[Key] = &[
    ("build", 0, TextOrOpenMap(BUILD, 12)),
    ("cap_add", 0, Unique(&List(&Text))),
    ("cap_drop", 0, Unique(&List(&Text))),
    ("cgroup_parent", 0, Text),
    ("cgroupns_mode", 9, Text),
    ("command", 0, TextOrList),
    ("configs", 3, List(&FileReference)),
    ("container_name", 0, Text),
    (
        "credential_spec",
        3,
        Map(&[
            ("config", 8, Text),
            ("file", 0, Text),
            ("registry", 0, Text),
        ]),
    ),
    ("depends_on", 0, Unique(&List(&Text))),
    ("deploy", 0, Maybe(&Map(DEPLOY))),
    ("devices", 0, Unique(&List(&Text))),
    ("dns", 0, Unique(&TextOrList)),
    ("dns_search", 0, Unique(&TextOrList)),
    ("domainname", 0, Text),
    ("entrypoint", 0, TextOrList),
    ("env_file", 0, Unique(&TextOrList)),
    ("environment", 0, ListOrMap),
    ("expose", 0, Unique(&List(&TextOrNumber))),
    ("external_links", 0, Unique(&List(&Text))),
    ("extra_hosts", 0, ListOrMap),
    ("healthcheck", 0, Map(HEALTHCHECK)),
    ("hostname", 0, Text),
    ("image", 0, Text),
    ("init", 7, Literal(&Bool)),
    ("ipc", 0, Text),
    ("isolation", 5, Text),
    ("labels", 0, ListOrMap),
    ("links", 0, Unique(&List(&Text))),
    (
        "logging",
        0,
        Map(&[
            ("driver", 0, Text),
            ("options", 0, Named(&Maybe(&TextOrNumber))),
        ]),
    ),
    ("mac_address", 0, Text),
    ("network_mode", 0, Text),
    (
        "networks",
        0,
        Unique(&TextsOrNamed(&Maybe(&Map(ATTACHMENT)))),
    ),
    ("oom_score_adj", 13, Integer),
    ("pid", 0, Maybe(&Text)),
    ("ports", 0, List(&TextOrNumberOrMap(PORT))),
    ("privileged", 0, Bool),
    ("read_only", 0, Bool),
    ("restart", 0, Text),
    ("secrets", 1, List(&FileReference)),
    ("security_opt", 0, Unique(&List(&Text))),
    ("shm_size", 0, TextOrNumber),
    ("stdin_open", 0, Bool),
    ("stop_grace_period", 0, Duration),
    ("stop_signal", 0, Text),
    ("sysctls", 0, ListOrMap),
    ("tmpfs", 0, Unique(&TextOrList)),
    ("tty", 0, Bool),
    (
        "ulimits",
        0,
        Named(&IntegerOrAll(&[("soft", 0, Integer), ("hard", 0, Integer)])),
    ),
    ("user", 0, Text),
    ("userns_mode", 0, Text),
    ("volumes", 0, List(&TextOrMap(MOUNT))),
    ("working_dir", 0, Text),
];

/// The keys under `build` that each version knows; docker reads them and builds nothing.
const BUILD: &[Key] = &[
    ("args", 0, ListOrMap),
    ("cache_from", 2, Unique(&List(&Text))),
    ("context", 0, Text),
    ("dockerfile", 0, Text),
    ("extra_hosts", 9, ListOrMap),
    ("labels", 3, ListOrMap),
    ("network", 4, Text),
    ("shm_size", 5, TextOrNumber),
    ("target", 4, Text),
];

const FILE_REFERENCE: &[Key] = &[
    ("source", 0, Text),
    ("target", 0, Text),
    ("uid", 0, Text),
    ("gid", 0, Text),
    ("mode", 0, Number),
];

const HEALTHCHECK: &[Key] = &[
    ("disable", 0, Bool),
    ("interval", 0, Duration),
    ("retries", 0, Number),
    ("start_interval", 12, Duration),
    ("start_period", 4, Duration),
    ("test", 0, TextOrList),
    ("timeout", 0, Duration),
];

const ATTACHMENT: &[Key] = &[
    ("aliases", 0, Unique(&List(&Text))),
    ("driver_opts", 13, Named(&TextOrNumber)),
    ("ipv4_address", 0, Text),
    ("ipv6_address", 0, Text),
];

const PORT: &[Key] = &[
    ("mode", 2, Text),
    ("protocol", 2, Text),
    ("published", 2, Integer),
    ("target", 2, Integer),
];

const MOUNT: &[Key] = &[
    ("bind", 2, OpenMap(&[("propagation", 0, Text)])),
    ("consistency", 2, Text),
    ("read_only", 2, Bool),
    ("source", 2, Text),
    ("target", 2, Text),
    ("tmpfs", 6, OpenMap(&[("size", 0, Literal(&Integer))])),
    ("type", 2, Text),
    ("volume", 2, OpenMap(&[("nocopy", 0, Bool)])),
];

const DEPLOY: &[Key] = &[
    ("endpoint_mode", 2, Text),
    ("labels", 0, ListOrMap),
    ("mode", 0, Text),
    ("placement", 0, Map(PLACEMENT)),
    ("replicas", 0, Integer),
    ("resources", 0, Map(RESOURCES)),
    ("restart_policy", 0, Map(RESTART_POLICY)),
    ("rollback_config", 7, Map(UPDATE_CONFIG)),
    ("update_config", 0, Map(UPDATE_CONFIG)),
];

const PLACEMENT: &[Key] = &[
    ("constraints", 0, List(&Text)),
    ("max_replicas_per_node", 8, Integer),
    ("preferences", 3, List(&Map(&[("spread", 0, Text)]))),
];

const RESOURCES: &[Key] = &[
    (
        "limits",
        0,
        Map(&[
            ("cpus", 0, Text),
            ("memory", 0, Size),
            ("pids", 9, Literal(&Integer)),
        ]),
    ),
    (
        "reservations",
        0,
        Map(&[
            ("cpus", 0, Text),
            ("memory", 0, Size),
            ("generic_resources", 5, List(&Map(GENERIC))),
        ]),
    ),
];

const GENERIC: &[Key] = &[(
    "discrete_resource_spec",
    0,
    Map(&[("kind", 0, Text), ("value", 0, Literal(&Number))]),
)];

const EXTERNAL: &[Key] = &[("name", 0, Text)];

const RESTART_POLICY: &[Key] = &[
    ("condition", 0, Text),
    ("delay", 0, Duration),
    ("max_attempts", 0, Integer),
    ("window", 0, Duration),
];

const UPDATE_CONFIG: &[Key] = &[
    ("delay", 0, Duration),
    ("failure_action", 0, Text),
    ("max_failure_ratio", 0, Number),
    ("monitor", 0, Duration),
    ("order", 4, OneOf(&["start-first", "stop-first"])),
    ("parallelism", 0, Integer),
];

const NETWORK: &[Key] = &[
    ("attachable", 2, Bool),
    ("driver", 0, Text),
    ("driver_opts", 0, Named(&TextOrNumber)),
    ("external", 0, External),
    ("internal", 0, Bool),
    (
        "ipam",
        0,
        Map(&[
            ("config", 0, List(&Map(&[("subnet", 0, Text)]))),
            ("driver", 0, Text),
        ]),
    ),
    ("labels", 0, ListOrMap),
    ("name", 5, Text),
];

const VOLUME: &[Key] = &[
    ("driver", 0, Text),
    ("driver_opts", 0, Named(&TextOrNumber)),
    ("external", 0, External),
    ("labels", 0, ListOrMap),
    ("name", 4, Text),
];

const SECRET: &[Key] = &[
    ("driver", 8, Text),
    ("driver_opts", 8, Named(&TextOrNumber)),
    ("external", 0, External),
    ("file", 0, Text),
    ("labels", 0, ListOrMap),
    ("name", 5, Text),
    ("template_driver", 8, Text),
];

const CONFIG: &[Key] = &[
    ("external", 0, External),
    ("file", 0, Text),
    ("labels", 0, ListOrMap),
    ("name", 5, Text),
    ("template_driver", 8, Text),
];

/// What docker refuses of a file, and what it only takes from some version on.
#[derive(Default)]
pub(super) struct Judged {
    /// What docker refuses in every version.
    pub(super) faults: Vec<Refused>,
    /// What needs a version above 3.0: the second number of that version, and the key.
    pub(super) since: Vec<WithLine<(u32, String)>>,
    /// What docker refuses from a major version on.
    pub(super) refused_from: Vec<WithLine<(u32, String)>>,
    /// What docker refuses before a major version.
    pub(super) refused_before: Vec<WithLine<(u32, String)>>,
}

/// Compares a file with what docker accepts.
pub(super) fn judge(root: &Yaml) -> Judged {
    let mut judged = Judged::default();
    map(root, root.line, ROOT, &[], &mut judged);
    judged.faults.sort_by_key(|fault| fault.line);
    judged.since.sort_by_key(|since| since.line);
    judged
}

fn map(value: &Yaml, line: u32, keys: &[Key], path: &[String], out: &mut Judged) {
    let YamlValue::Map(entries) = &value.kind else {
        return refuse(line, path, "must be a mapping", out);
    };
    for (name, line, value) in entries {
        let below = joined(path, name);
        match keys.iter().find(|(key, ..)| key == name) {
            Some((_, since, shape)) => {
                if *since > 0 {
                    out.since.push(WithLine {
                        line: *line,
                        value: (*since, name.clone()),
                    });
                }
                check(value, *line, shape, &below, out);
            }
            // Extension fields are valid at the top and directly in a service, network, volume, secret or config.
            None if name.starts_with("x-") && path.len() <= 2 => {
                let since = if path.is_empty() { 4 } else { 7 };
                out.since.push(WithLine {
                    line: *line,
                    value: (since, name.clone()),
                });
            }
            None => refuse(*line, &below, "is not a known key", out),
        }
    }
}

fn named(value: &Yaml, line: u32, shape: &Shape, path: &[String], out: &mut Judged) {
    let YamlValue::Map(entries) = &value.kind else {
        return refuse(line, path, "must be a mapping", out);
    };
    for (name, line, value) in entries {
        check(value, *line, shape, &joined(path, name), out);
    }
}

fn check(value: &Yaml, line: u32, shape: &Shape, path: &[String], out: &mut Judged) {
    let is_list = matches!(value.kind, YamlValue::List(_));
    let is_map = matches!(value.kind, YamlValue::Map(_));
    match shape {
        Any => {}
        Maybe(shape) if !value.is_null() => check(value, line, shape, path, out),
        Maybe(_) => {}
        Unique(shape) => {
            check(value, line, shape, path, out);
            unique(value, path, out);
        }
        Literal(_) if matches!(value.kind, YamlValue::Scalar(_, Style::Replaced)) => {
            refuse(
                line,
                path,
                "has a variable, which docker reads as a string there; write the value",
                out,
            );
        }
        Literal(shape) => check(value, line, shape, path, out),
        Map(keys) => map(value, line, keys, path, out),
        OpenMap(keys) if is_map => {
            for (name, line, value) in value.entries() {
                if let Some((.., shape)) = keys.iter().find(|(key, ..)| key == name) {
                    check(value, *line, shape, &joined(path, name), out);
                }
            }
        }
        OpenMap(_) => refuse(line, path, "must be a mapping", out),
        Named(shape) => named(value, line, shape, path, out),
        TextsOrNamed(shape) if is_map => named(value, line, shape, path, out),
        TextsOrNamed(_) => list(value, line, &Text, path, out),
        TextOrMap(keys) | TextOrNumberOrMap(keys) if is_map => {
            map(value, line, keys, path, out);
            if matches!(path, [.., list, _] if list == "volumes") && value.get("type").is_none() {
                refuse(line, path, "has no key \"type\"", out);
            }
        }
        FileReference if is_map => check(value, line, &OpenMap(FILE_REFERENCE), path, out),
        TextOrMap(_) | FileReference => check(value, line, &Text, path, out),
        TextOrOpenMap(keys, since) if is_map => {
            check(value, line, &OpenMap(keys), path, out);
            for (name, line, _) in value.entries() {
                let since = keys
                    .iter()
                    .find(|(key, ..)| key == name)
                    .map_or(*since, |(_, since, _)| *since);
                if since > 0 {
                    out.since.push(WithLine {
                        line: *line,
                        value: (since, name.clone()),
                    });
                }
            }
        }
        TextOrOpenMap(..) => check(value, line, &Text, path, out),
        TextOrNumberOrMap(_) => check(value, line, &TextOrNumber, path, out),
        IntegerOrAll(keys) if is_map => {
            map(value, line, keys, path, out);
            for (key, ..) in keys.iter().filter(|(key, ..)| value.get(key).is_none()) {
                refuse(line, path, &format!("has no key {key:?}"), out);
            }
        }
        IntegerOrAll(_) => check(value, line, &Integer, path, out),
        List(shape) => list(value, line, shape, path, out),
        TextOrList if is_list => list(value, line, &Text, path, out),
        TextOrList => check(value, line, &Text, path, out),
        ListOrMap if is_list => check(value, line, &Unique(&List(&Text)), path, out),
        ListOrMap if value.is_null() => {
            refuse(line, path, "is empty; add an entry or remove the key", out)
        }
        ListOrMap => named(value, line, &Maybe(&TextOrNumber), path, out),
        External if is_map => match path.first().map(String::as_str) {
            Some("secrets" | "configs") => check(value, line, &OpenMap(EXTERNAL), path, out),
            _ => map(value, line, EXTERNAL, path, out),
        },
        External => check(value, line, &Bool, path, out),
        Text | Duration | Size | OneOf(_) | Integer | Number | TextOrNumber | Bool => {
            let problem = scalar(value, shape);
            let Some(truth) = old_truth(value) else {
                if let Some(problem) = problem {
                    refuse(line, path, &problem, out);
                }
                return;
            };
            let place = path.join(".");
            let text = value.text().unwrap_or_default();
            match (problem, scalar(&truth, shape)) {
                (Some(problem), Some(_)) => refuse(line, path, &problem, out),
                (Some(problem), None) => {
                    let what =
                        format!("{place} {problem}: docker reads {text} as a text from 28 on");
                    out.refused_from.push(WithLine {
                        line,
                        value: (YAML_1_2, what),
                    });
                }
                (None, Some(problem)) => {
                    let what = format!(
                        "{place} {problem}: docker before 28 reads {text} as true or false"
                    );
                    out.refused_before.push(WithLine {
                        line,
                        value: (YAML_1_2, what),
                    });
                }
                (None, None) => {}
            }
        }
    }
}

fn list(value: &Yaml, line: u32, shape: &Shape, path: &[String], out: &mut Judged) {
    let YamlValue::List(items) = &value.kind else {
        return refuse(line, path, "must be a list", out);
    };
    for (number, item) in items.iter().enumerate() {
        check(
            item,
            item.line,
            shape,
            &joined(path, &number.to_string()),
            out,
        );
    }
}

/// Refuses repeated entries of a list. Redacted entries may have been different.
fn unique(value: &Yaml, path: &[String], out: &mut Judged) {
    let mut seen = BTreeSet::new();
    for (number, item) in value.items().iter().enumerate() {
        let Some(text) = item.text().filter(|text| !hides(text)) else {
            continue;
        };
        if !seen.insert((text, item.is_number())) {
            refuse(
                item.line,
                &joined(path, &number.to_string()),
                &format!("repeats {text:?}"),
                out,
            );
        }
    }
}

/// Why a value is not of the kind; `None` where it is.
fn scalar(value: &Yaml, shape: &Shape) -> Option<String> {
    let YamlValue::Scalar(text, style) = &value.kind else {
        let found = if matches!(value.kind, YamlValue::Map(_)) {
            "a mapping"
        } else {
            "a list"
        };
        let wanted = kind(shape).split(';').next().unwrap_or_default();
        return Some(format!("must be {wanted}, and is {found}"));
    };
    let plain = *style == Style::Plain;
    let (number, truth) = (plain && is_number(text), plain && is_bool(text));
    let is_text = !number && !truth && !value.is_null();
    // What a variable stands for is converted to the kind that is wanted.
    let replaced = *style == Style::Replaced;
    let fits = match shape {
        Text => is_text,
        Duration => {
            if is_text && !is_duration(text) {
                return Some(format!(
                    "is {text:?}, and a duration is a number with a unit, such as 1m30s"
                ));
            }
            is_text
        }
        Size => {
            if is_text && !hides(text) && size(text).is_none() {
                return Some(format!(
                    "is {text:?}, but must be a size such as 512M or 1.5GiB"
                ));
            }
            is_text
        }
        OneOf(texts) => {
            if is_text && !texts.contains(&text.as_str()) {
                return Some(format!("is {text:?}, but must be {}", texts.join(" or ")));
            }
            is_text
        }
        Integer => {
            (plain && is_integer(text)) || (replaced && text.parse::<i64>().is_ok()) || hides(text)
        }
        Number => number || (replaced && text.parse::<f64>().is_ok()) || hides(text),
        TextOrNumber => is_text || number,
        Bool => truth || (replaced && converts_to_bool(text)) || hides(text),
        _ => true,
    };
    (!fits).then(|| format!("must be {}", kind(shape)))
}

/// The major version of docker from which on only `true` and `false` are truth values (gopkg.in/yaml.v3).
const YAML_1_2: u32 = 28;

/// The truth value that a bare `yes` or `off` was before [`YAML_1_2`].
fn old_truth(value: &Yaml) -> Option<Yaml> {
    let YamlValue::Scalar(text, Style::Plain) = &value.kind else {
        return None;
    };
    let truth = match text.to_ascii_lowercase().as_str() {
        "y" | "yes" | "on" => "true",
        "n" | "no" | "off" => "false",
        _ => return None,
    };
    Some(Yaml {
        line: value.line,
        kind: YamlValue::Scalar(truth.to_owned(), Style::Plain),
    })
}

/// Whether a secret was taken out of the value, so that its kind is not known.
fn hides(text: &str) -> bool {
    text.contains("***")
}

fn kind(shape: &Shape) -> &'static str {
    match shape {
        Integer => "a whole number without quotes",
        Number => "a number",
        TextOrNumber => "a string, a number or empty; put it in quotes",
        Bool => "true or false without quotes",
        _ => "a string; put it in quotes",
    }
}

/// Whether docker converts the value of a variable to `true` or `false`.
fn converts_to_bool(text: &str) -> bool {
    matches!(
        text.to_ascii_lowercase().as_str(),
        "true" | "yes" | "y" | "on" | "false" | "no" | "n" | "off"
    )
}

pub(super) fn is_bool(text: &str) -> bool {
    matches!(text, "true" | "True" | "TRUE" | "false" | "False" | "FALSE")
}

/// `42`, `65_536`, `0x1f`, `0o440` or `0b11`, of at most 64 bits.
fn is_integer(text: &str) -> bool {
    let bare = text
        .strip_prefix(['-', '+'])
        .unwrap_or(text)
        .replace('_', "")
        .to_ascii_lowercase();
    let (digits, radix) = match bare.split_at_checked(2) {
        Some(("0x", digits)) => (digits, 16),
        Some(("0o", digits)) => (digits, 8),
        Some(("0b", digits)) => (digits, 2),
        _ => (bare.as_str(), 10),
    };
    !text.starts_with('_') && !digits.starts_with('+') && u64::from_str_radix(digits, radix).is_ok()
}

pub(super) fn is_number(text: &str) -> bool {
    // `inf` and `nan` are texts in YAML, and numbers for Rust.
    is_integer(text)
        || text
            .bytes()
            .all(|byte| byte.is_ascii_digit() || b"+-.eE".contains(&byte))
            && text.parse::<f64>().is_ok()
}

/// `1h30m`, `10s`, `500ms`, as Go reads durations.
fn is_duration(text: &str) -> bool {
    let mut rest = text.strip_prefix(['-', '+']).unwrap_or(text);
    if rest == "0" {
        return true;
    }
    if rest.is_empty() {
        return false;
    }
    while !rest.is_empty() {
        let unit = rest.trim_start_matches(|char: char| char.is_ascii_digit() || char == '.');
        let number = &rest[..rest.len() - unit.len()];
        let units = ["ns", "us", "µs", "μs", "ms", "s", "m", "h"];
        let Some(unit_found) = units.iter().find(|known| {
            unit.strip_prefix(**known).is_some_and(|after| {
                after.is_empty()
                    || after.starts_with(|char: char| char.is_ascii_digit() || char == '.')
            })
        }) else {
            return false;
        };
        if number.parse::<f64>().is_err() {
            return false;
        }
        rest = &unit[unit_found.len()..];
    }
    true
}

fn joined(path: &[String], key: &str) -> Vec<String> {
    path.iter().cloned().chain([key.to_owned()]).collect()
}

fn refuse(line: u32, path: &[String], problem: &str, out: &mut Judged) {
    out.faults.push(refused_at(line, path.to_vec(), problem));
}
