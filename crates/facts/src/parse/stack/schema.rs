//! The schema of compose files: their keys, the types of the values, and the version that introduced each key.
//!
//! The tables describe the file from [`ROOT`] down. For example, `("init", 7, Literal(&Bool))` says that `init` needs format 3.7 and
//! takes a boolean without a variable. [`validate`] walks a file along these tables, and records faults and required versions.

use super::scalar::{integer, is_bool, is_date, is_number, whole_number};
use super::values::{is_redacted, parse_nanoseconds, parse_size};
use super::yaml::{Style, Yaml, YamlValue};
use crate::compose::stack::{Refused, WithLine};
use std::collections::BTreeSet;

/// The kind of a value.
enum Shape {
    /// A string. An unquoted number or boolean does not count.
    Text,
    /// A text such as `1m30s`.
    Duration,
    /// A text such as `512M`.
    Size,
    /// One of these texts.
    OneOf(&'static [&'static str]),
    /// A whole number.
    Integer,
    /// A whole number that YAML takes for one, unlike `2.0` or one past 64 bits.
    Digits,
    /// A whole number that is not negative.
    Count,
    /// A number.
    Number,
    /// A number that is not negative.
    Amount,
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
    /// A list of unique strings, or a mapping to strings, numbers and nulls.
    ListOrMap,
    /// A mapping with these keys alone.
    Map(&'static [Key]),
    /// A mapping in which these keys have these shapes. Docker ignores any other key.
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
    IntegerOrCompleteMap(&'static [Key]),
    /// A string, or a mapping with these keys. Other keys need this minor version.
    TextOrOpenMap(&'static [Key], u32),
    /// Null, or a value of this shape.
    Nullable(&'static Shape),
}

/// A key, the minor version of format 3 that introduced it, and the shape of its value.
type Key = (&'static str, u32, Shape);

use Shape::*;

const ROOT: &[Key] = &[
    ("version", 0, TextOrNumber),
    ("services", 0, Named(&Map(SERVICE))),
    ("networks", 0, Named(&Nullable(&Map(NETWORK)))),
    ("volumes", 0, Named(&Nullable(&Map(VOLUME)))),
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
    ("deploy", 0, Nullable(&Map(DEPLOY))),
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
            ("options", 0, Named(&Nullable(&TextOrNumber))),
        ]),
    ),
    ("mac_address", 0, Text),
    ("network_mode", 0, Text),
    (
        "networks",
        0,
        Unique(&TextsOrNamed(&Nullable(&Map(ATTACHMENT)))),
    ),
    ("oom_score_adj", 13, Integer),
    ("pid", 0, Nullable(&Text)),
    ("ports", 0, List(&TextOrNumberOrMap(PORT))),
    ("privileged", 0, Bool),
    ("read_only", 0, Bool),
    ("restart", 0, Text),
    ("secrets", 1, List(&FileReference)),
    ("security_opt", 0, Unique(&List(&Text))),
    ("shm_size", 0, Text),
    ("stdin_open", 0, Bool),
    ("stop_grace_period", 0, Duration),
    ("stop_signal", 0, Text),
    ("sysctls", 0, ListOrMap),
    ("tmpfs", 0, Unique(&TextOrList)),
    ("tty", 0, Bool),
    (
        "ulimits",
        0,
        Named(&IntegerOrCompleteMap(&[
            ("soft", 0, Digits),
            ("hard", 0, Digits),
        ])),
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
    ("mode", 0, Amount),
];

const HEALTHCHECK: &[Key] = &[
    ("disable", 0, Bool),
    ("interval", 0, Duration),
    ("retries", 0, Amount),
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
    ("published", 2, Count),
    ("target", 2, Count),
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
    ("replicas", 0, Count),
    ("resources", 0, Map(RESOURCES)),
    ("restart_policy", 0, Map(RESTART_POLICY)),
    ("rollback_config", 7, Map(UPDATE_CONFIG)),
    ("update_config", 0, Map(UPDATE_CONFIG)),
];

const PLACEMENT: &[Key] = &[
    ("constraints", 0, List(&Text)),
    ("max_replicas_per_node", 8, Count),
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
    ("max_attempts", 0, Count),
    ("window", 0, Duration),
];

const UPDATE_CONFIG: &[Key] = &[
    ("delay", 0, Duration),
    ("failure_action", 0, Text),
    ("max_failure_ratio", 0, Number),
    ("monitor", 0, Duration),
    ("order", 4, OneOf(&["start-first", "stop-first"])),
    ("parallelism", 0, Count),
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

/// The result of validating a file.
#[derive(Default)]
pub(super) struct Validation {
    /// What docker refuses in every version.
    pub(super) faults: Vec<Refused>,
    /// The keys that need a format above 3.0, as pairs of the minor version and the key.
    pub(super) since: Vec<WithLine<(u32, String)>>,
    /// What docker refuses from a major version on.
    pub(super) refused_from: Vec<WithLine<(u32, String)>>,
    /// What docker refuses before a major version.
    pub(super) refused_before: Vec<WithLine<(u32, String)>>,
}

impl Validation {
    pub(super) fn extend(&mut self, other: Self) {
        self.faults.extend(other.faults);
        self.since.extend(other.since);
        self.refused_from.extend(other.refused_from);
        self.refused_before.extend(other.refused_before);
    }

    fn refuse(&mut self, field: &Field<'_>, problem: &str) {
        self.faults
            .push(Refused::at_path(field.line, &field.path, problem));
    }

    fn require_version(&mut self, line: u32, minor: u32, key: &str) {
        // Every file has at least format 3.0.
        if minor > 0 {
            self.since
                .push(WithLine::new(line, (minor, key.to_owned())));
        }
    }
}

/// A value, with the place at which its faults are reported.
struct Field<'a> {
    value: &'a Yaml,
    line: u32,
    path: Vec<String>,
}

impl<'a> Field<'a> {
    fn child(&self, key: String, line: u32, value: &'a Yaml) -> Self {
        let mut path = self.path.clone();
        path.push(key);
        Self { value, line, path }
    }

    fn entries(&self) -> impl Iterator<Item = (&'a str, Self)> {
        self.value
            .entries()
            .iter()
            .map(|(name, line, value)| (name.as_str(), self.child(name.clone(), *line, value)))
    }

    fn items(&self) -> impl Iterator<Item = Self> {
        self.value
            .items()
            .iter()
            .enumerate()
            .map(|(index, item)| self.child(index.to_string(), item.line, item))
    }
}

/// Compares a file with what docker accepts.
pub(super) fn validate(root: &Yaml) -> Validation {
    let mut validation = Validation::default();
    let file = Field {
        value: root,
        line: root.line,
        path: Vec::new(),
    };
    check(&file, &Map(ROOT), &mut validation);

    validation.faults.sort_by_key(|fault| fault.line);
    validation.since.sort_by_key(|since| since.line);
    validation
}

/// Checks a value against a shape. A shape with alternatives picks one by the value's form, and checks the value against that.
fn check(field: &Field<'_>, shape: &Shape, out: &mut Validation) {
    let value = field.value;
    let is_list = matches!(value.kind, YamlValue::List(_));
    let is_map = value.is_map();

    match shape {
        Text | Duration | Size | OneOf(_) | Integer | Digits | Count | Number | Amount
        | TextOrNumber | Bool => check_scalar(field, shape, out),

        // Modifiers of another shape.
        Nullable(_) if value.is_null() => {}
        Literal(_) if matches!(value.kind, YamlValue::Scalar(_, Style::Replaced)) => {
            out.refuse(
                field,
                "has a variable, which docker reads as a string there; write the value",
            );
        }
        Nullable(shape) | Literal(shape) => check(field, shape, out),
        Unique(shape) => {
            check(field, shape, out);
            check_unique(field, out);
        }

        // Lists and mappings.
        List(_) if !is_list => out.refuse(field, "must be a list"),
        List(shape) => {
            for item in field.items() {
                check(&item, shape, out);
            }
        }
        Map(_) | OpenMap(_) | Named(_) if !is_map => out.refuse(field, "must be a mapping"),
        Map(keys) => check_map(field, keys, out),
        OpenMap(keys) => check_open_map(field, keys, out),
        Named(shape) => {
            for (_, entry) in field.entries() {
                check(&entry, shape, out);
            }
        }

        // Alternatives, in their long form.
        TextOrList if is_list => check(field, &List(&Text), out),
        TextsOrNamed(shape) if is_map => check(field, &Named(shape), out),
        FileReference if is_map => check_open_map(field, FILE_REFERENCE, out),
        TextOrMap(keys) | TextOrNumberOrMap(keys) if is_map => {
            check_map(field, keys, out);
            // A mount in its long form must have a type.
            if matches!(&field.path[..], [.., list, _] if list == "volumes") {
                require_key(field, "type", out);
            }
        }
        TextOrOpenMap(keys, others_since) if is_map => {
            check_open_map(field, keys, out);
            for (name, line, _) in value.entries() {
                let since = find_key(keys, name).map_or(others_since, |(_, since, _)| since);
                out.require_version(*line, *since, name);
            }
        }
        IntegerOrCompleteMap(keys) if is_map => {
            check_map(field, keys, out);
            for (key, ..) in *keys {
                require_key(field, key, out);
            }
        }
        // Only secrets and configs may have unknown keys under `external`.
        External if is_map => match field.path.first().map(String::as_str) {
            Some("secrets" | "configs") => check_open_map(field, EXTERNAL, out),
            _ => check_map(field, EXTERNAL, out),
        },

        // Alternatives, in their short form.
        TextOrList | TextOrMap(_) | TextOrOpenMap(..) | FileReference => check(field, &Text, out),
        TextsOrNamed(_) => check(field, &List(&Text), out),
        TextOrNumberOrMap(_) => check(field, &TextOrNumber, out),
        IntegerOrCompleteMap(_) => check(field, &Digits, out),
        External => check(field, &Bool, out),

        ListOrMap if is_list => check(field, &Unique(&List(&Text)), out),
        ListOrMap if value.is_null() => {
            out.refuse(field, "is empty; add an entry or remove the key")
        }
        ListOrMap => check(field, &Named(&Nullable(&TextOrNumber)), out),
    }
}

fn find_key<'a>(keys: &'a [Key], name: &str) -> Option<&'a Key> {
    keys.iter().find(|(key, ..)| *key == name)
}

fn require_key(field: &Field<'_>, key: &str, out: &mut Validation) {
    if field.value.get(key).is_none() {
        out.refuse(field, &format!("has no key {key:?}"));
    }
}

fn check_map(field: &Field<'_>, keys: &[Key], out: &mut Validation) {
    for (name, entry) in field.entries() {
        match find_key(keys, name) {
            Some((_, since, shape)) => {
                out.require_version(entry.line, *since, name);
                check(&entry, shape, out);
            }
            // Extension fields are valid at the top since 3.4, and since 3.7 directly in a service or a resource, whose path has
            // two keys, such as `services.web`.
            None if name.starts_with("x-") && field.path.len() <= 2 => {
                let since = if field.path.is_empty() { 4 } else { 7 };
                out.require_version(entry.line, since, name);
            }
            None => out.refuse(&entry, "is not a known key"),
        }
    }
}

fn check_open_map(field: &Field<'_>, keys: &[Key], out: &mut Validation) {
    for (name, entry) in field.entries() {
        if let Some((.., shape)) = find_key(keys, name) {
            check(&entry, shape, out);
        }
    }
}

/// Refuses repeated entries of a list. Redacted entries do not count, because they may have been different. The number `80` and the
/// text `"80"` are different entries.
fn check_unique(list: &Field<'_>, out: &mut Validation) {
    let mut seen = BTreeSet::new();
    for item in list.items() {
        if let Some(text) = item.value.text()
            && !is_redacted(text)
            && !seen.insert((text, item.value.is_number()))
        {
            out.refuse(&item, &format!("repeats {text:?}"));
        }
    }
}

/// Checks a scalar as both current and older versions of docker read it, which differ for words such as `yes`.
fn check_scalar(field: &Field<'_>, shape: &Shape, out: &mut Validation) {
    let problem_now = find_scalar_problem(field.value, shape);
    let problem_before = match as_legacy_boolean(field.value) {
        Some(boolean) => find_scalar_problem(&boolean, shape),
        None => problem_now.clone(),
    };

    let place = field.path.join(".");
    let text = field.value.text().unwrap_or_default();
    match (problem_now, problem_before) {
        (None, None)
            if matches!(
                (shape, &field.value.kind),
                (Text, YamlValue::Scalar(_, Style::Plain))
            ) && is_date(text) =>
        {
            let message = format!(
                "{place} must be a string: docker reads {text} as a date from 28 on; put it in quotes"
            );
            out.refused_from
                .push(WithLine::new(field.line, (STRICT_BOOLEANS_SINCE, message)));
        }
        (None, None) => {}
        (Some(problem), Some(_)) => out.refuse(field, &problem),
        (Some(problem), None) => {
            let message = format!("{place} {problem}: docker reads {text} as a text from 28 on");
            out.refused_from
                .push(WithLine::new(field.line, (STRICT_BOOLEANS_SINCE, message)));
        }
        (None, Some(problem)) => {
            let message =
                format!("{place} {problem}: docker before 28 reads {text} as true or false");
            out.refused_before
                .push(WithLine::new(field.line, (STRICT_BOOLEANS_SINCE, message)));
        }
    }
}

/// Why a value does not have a scalar shape, if it does not.
fn find_scalar_problem(value: &Yaml, shape: &Shape) -> Option<String> {
    let YamlValue::Scalar(text, style) = &value.kind else {
        let found = if value.is_map() {
            "a mapping"
        } else {
            "a list"
        };
        let (wanted, _) = describe_shape(shape);
        return Some(format!("must be {wanted}, and is {found}"));
    };

    let is_plain = *style == Style::Plain;
    let is_plain_number = is_plain && is_number(text);
    let is_plain_bool = is_plain && is_bool(text);
    let is_text = !is_plain_number && !is_plain_bool && !value.is_null();
    // Docker converts the value of a variable to the wanted type.
    let is_from_variable = *style == Style::Replaced;

    let fits = match shape {
        Duration
            if is_text
                && parse_nanoseconds(text.strip_prefix(['-', '+']).unwrap_or(text)).is_none() =>
        {
            return Some(format!(
                "is {text:?}, and a duration is a number with a unit, such as 1m30s"
            ));
        }
        Size if is_text && !is_redacted(text) && parse_size(text).is_none() => {
            return Some(format!(
                "is {text:?}, but must be a size such as 512M or 1.5GiB"
            ));
        }
        OneOf(texts) if is_text && !texts.contains(&text.as_str()) => {
            return Some(format!("is {text:?}, but must be {}", texts.join(" or ")));
        }
        Count | Amount
            if is_number(text)
                && text.starts_with('-')
                && text.contains(|char| ('1'..='9').contains(&char)) =>
        {
            return Some(format!("is {text}, but must not be negative"));
        }
        Text | Duration | Size | OneOf(_) => is_text,
        Digits if is_plain && integer(text).is_none() && !is_redacted(text) => false,
        Integer | Digits | Count => {
            (is_plain && whole_number(text).is_some())
                || (is_from_variable && text.parse::<i64>().is_ok())
                || is_redacted(text)
        }
        Number | Amount => {
            is_plain_number
                || (is_from_variable && text.parse::<f64>().is_ok())
                || is_redacted(text)
        }
        TextOrNumber => is_text || is_plain_number,
        Bool => is_plain_bool || (is_from_variable && converts_to_bool(text)) || is_redacted(text),
        // `check` passes only the scalar shapes above.
        _ => true,
    };

    let (wanted, hint) = describe_shape(shape);
    (!fits).then(|| format!("must be {wanted}{hint}"))
}

/// The first major version of docker in which only `true` and `false` are booleans (gopkg.in/yaml.v3).
const STRICT_BOOLEANS_SINCE: u32 = 28;

/// The boolean that an unquoted `yes` or `off` meant before [`STRICT_BOOLEANS_SINCE`].
fn as_legacy_boolean(value: &Yaml) -> Option<Yaml> {
    let YamlValue::Scalar(text, Style::Plain) = &value.kind else {
        return None;
    };
    let boolean = match text.to_ascii_lowercase().as_str() {
        "y" | "yes" | "on" => "true",
        "n" | "no" | "off" => "false",
        _ => return None,
    };
    Some(Yaml {
        line: value.line,
        kind: YamlValue::Scalar(boolean.to_owned(), Style::Plain),
    })
}

/// The description of a scalar shape, and a hint for a scalar of another type.
fn describe_shape(shape: &Shape) -> (&'static str, &'static str) {
    match shape {
        Integer | Digits | Count => ("a whole number without quotes", ""),
        Number | Amount => ("a number", ""),
        TextOrNumber => ("a string or a number", "; put it in quotes"),
        Bool => ("true or false without quotes", ""),
        _ => ("a string", "; put it in quotes"),
    }
}

/// Whether docker converts the value of a variable to `true` or `false`.
fn converts_to_bool(text: &str) -> bool {
    matches!(
        text.to_ascii_lowercase().as_str(),
        "true" | "yes" | "y" | "on" | "false" | "no" | "n" | "off"
    )
}
