//! The options of daemon.json, which dockerd calls directives. The table is `daemon-json.toml`.

use super::value_form::{Shape, json_pointer};
use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::LazyLock;
use swarm_catalogue::embedded;
use swarm_catalogue::engine_version::EngineVersion;

#[derive(Deserialize)]
pub(super) struct Directives {
    /// The newest engine release that the table was compared with.
    pub(super) newest: EngineVersion,
    keys: BTreeMap<String, Directive>,
}

pub(super) static DIRECTIVES: LazyLock<Directives> =
    LazyLock::new(|| embedded(include_str!("daemon-json.toml")));

/// A key of daemon.json.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(super) struct Directive {
    /// The name of the equivalent flag, if it differs from the key.
    pub(super) flag: Option<String>,
    pub(super) kind: ValueType,
    /// The first release that has the option.
    pub(super) since: Option<EngineVersion>,
    /// The first major version that no longer has the option.
    pub(super) until: Option<u16>,
    /// The option that has replaced it.
    pub(super) successor: Option<String>,
    #[serde(default)]
    pub(super) is_in_group: bool,
    /// Whether stored data or other options depend on it.
    #[serde(default)]
    pub(super) is_relied_on: bool,
    pub(super) shape: Option<Shape>,
    /// The values that a text may have, besides none. Empty if it may have any.
    #[serde(default)]
    pub(super) words: Vec<String>,
    #[serde(default)]
    pub(super) any_case: bool,
    /// Further values that the releases before `checked_since` accept.
    #[serde(default)]
    pub(super) older_words: Vec<String>,
    /// The first release that refuses a value of another shape.
    pub(super) checked_since: Option<EngineVersion>,
}

impl Directive {
    pub(super) fn is_in_every_version(&self) -> bool {
        self.since.is_none() && self.until.is_none()
    }

    /// Whether this version rejects the option with this value, because it was removed. The major version that removes an
    /// option still accepts its empty value.
    pub(super) fn is_removed(&self, version: EngineVersion, value: &Value) -> bool {
        let is_empty = value.is_null() || *value == "" || *value == 0;
        let EngineVersion(major, ..) = version;
        self.until
            .is_some_and(|until| major > until || (major == until && !is_empty))
    }
}

/// The type of a value. `null` leaves an option unset.
#[derive(Clone, Copy, PartialEq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum ValueType {
    /// `true` or `false`, without quotes.
    Switch,
    /// A whole number, without quotes.
    Number,
    /// A string.
    Text,
    /// A list of strings.
    Texts,
    /// An object whose values are strings.
    TextMap,
    /// An object whose values are `true` or `false`.
    Switches,
    /// An object of some depth.
    Object,
    /// A list of objects.
    Objects,
    /// Any: the accepted type differs between versions.
    Any,
}

/// Whether the option's value is an object.
fn takes_object(key: &str) -> bool {
    directive(key).is_some_and(|option| {
        matches!(
            option.kind,
            ValueType::Object | ValueType::TextMap | ValueType::Switches
        )
    })
}

fn has_type(key: &str) -> bool {
    directive(key).is_some_and(|option| {
        takes_object(key) || (option.kind != ValueType::Any && option.is_in_every_version())
    })
}

pub(super) fn directive(key: &str) -> Option<&'static Directive> {
    DIRECTIVES.keys.get(key)
}

/// Whether dockerd accepts a key: an option, or the name of a flag, which it then ignores.
pub fn is_daemon_option(key: &str) -> bool {
    directive(key).is_some()
        || DIRECTIVES
            .keys
            .values()
            .any(|value| value.flag.as_deref() == Some(key))
}

/// Whether an entry is an option, even a misspelled one, or a group of options.
pub fn resembles_daemon_option(key: &str, value: &Value) -> bool {
    let group = value.as_object().filter(|group| !group.is_empty());
    is_daemon_option(key)
        || closest_option(key).is_some_and(|option| option.len() > SHORT_OPTION)
        || group.is_some_and(|group| group.keys().all(|key| is_daemon_option(key)))
}

/// Says which engine a daemon.json needs, if it has an option that older ones refuse.
pub fn note_on_new_options(config: &serde_json::Map<String, Value>) -> Option<String> {
    let keys = flattened(config).into_iter();
    let (since, key) = keys
        .filter_map(|(key, _)| Some((directive(key)?.since?, key)))
        .max()?;
    Some(format!("\"{key}\" needs engine {since} or later"))
}

/// Many ordinary words resemble an option of at most this length.
const SHORT_OPTION: usize = 8;

/// The option that `key` is probably a misspelling of.
pub(super) fn closest_option(key: &str) -> Option<&'static str> {
    const MAX_WRONG_LETTERS: usize = 2;
    /// A shorter key, such as `foo`, is within two letters of some option by chance.
    const MIN_KEY_LENGTH: usize = 4;

    let distance_to = |option: &str| distance(&key.replace('_', "-").to_ascii_lowercase(), option);
    let best = DIRECTIVES
        .keys
        .keys()
        .min_by_key(|option| distance_to(option))?;
    (distance_to(best) <= MAX_WRONG_LETTERS && key.len() >= MIN_KEY_LENGTH).then_some(best)
}

/// How many options are equally close to a key.
pub(super) fn count_closest_options(key: &str) -> usize {
    let key = key.replace('_', "-").to_ascii_lowercase();
    let distances: Vec<_> = DIRECTIVES
        .keys
        .keys()
        .map(|option| distance(&key, option))
        .collect();
    let least = distances.iter().min();
    distances
        .iter()
        .filter(|distance| Some(*distance) == least)
        .count()
}

/// Lists the keys as dockerd reads them: a group such as `"proxies": {"http-proxy": ...}` is replaced by the keys inside it.
pub(super) fn flattened(map: &serde_json::Map<String, Value>) -> Vec<(&str, &Value)> {
    let mut keys = Vec::new();
    for (key, value) in map {
        match value {
            Value::Object(group) if !has_type(key) && !is_misspelt(key, group) => {
                keys.extend(group.iter().map(|(key, value)| (key.as_str(), value)));
            }
            _ => keys.push((key.as_str(), value)),
        }
    }
    keys
}

/// dockerd treats a misspelt option such as `log-opt` as a group and blames the keys inside, although the outer key is wrong.
/// An object that contains only valid options is a real group, even if its key resembles an option.
fn is_misspelt(key: &str, group: &serde_json::Map<String, Value>) -> bool {
    !is_daemon_option(key)
        && closest_option(key).is_some_and(takes_object)
        && !group.keys().all(|key| is_daemon_option(key))
}

impl ValueType {
    /// Corrects a value of the wrong type, if only one correction is possible.
    /// Each new value comes with its JSON pointer relative to the key.
    pub(super) fn corrected(self, value: &Value) -> Vec<(String, Value)> {
        let replacement = match (self, value) {
            (Self::TextMap, Value::Object(map)) => {
                return correct_entries(map, Value::is_string, quote_scalar);
            }
            (Self::Switches, Value::Object(map)) => {
                return correct_entries(map, Value::is_boolean, unquote_boolean);
            }
            (Self::Switch, value) => unquote_boolean(value),
            (Self::Number, Value::String(digits)) => digits.parse::<i64>().ok().map(Value::from),
            (Self::Texts, Value::String(text)) => Some(vec![text.as_str()].into()),
            _ => None,
        };
        match replacement {
            // The empty pointer means the key's whole value.
            Some(value) => vec![(String::new(), value)],
            None => Vec::new(),
        }
    }

    /// Describes the expected type, if the value has another one.
    pub(super) fn rejects(self, value: &Value) -> Option<&'static str> {
        if value.is_null() {
            return None;
        }

        let (fits, wanted) = match self {
            Self::Switch => (value.is_boolean(), "true or false without quotes"),
            Self::Number => (
                value.is_i64() || value.is_u64(),
                "a whole number without quotes",
            ),
            Self::Text => (value.is_string(), "a string"),
            Self::Texts => (is_string_list(value), "a list of strings"),
            Self::TextMap => (
                is_object_of(value, Value::is_string),
                "an object whose values are strings",
            ),
            Self::Switches => (
                is_object_of(value, Value::is_boolean),
                "an object whose values are true or false",
            ),
            Self::Object => (value.is_object(), "an object"),
            Self::Objects => (value.is_array(), "a list of objects"),
            Self::Any => return None,
        };
        (!fits).then_some(wanted)
    }
}

fn is_string_list(value: &Value) -> bool {
    value
        .as_array()
        .is_some_and(|list| list.iter().all(|item| item.is_string() || item.is_null()))
}

fn is_object_of(value: &Value, fits: fn(&Value) -> bool) -> bool {
    value
        .as_object()
        .is_some_and(|map| map.values().all(|value| fits(value) || value.is_null()))
}

/// Corrects every entry that does not fit. Returns nothing if one of them cannot be corrected.
fn correct_entries(
    map: &serde_json::Map<String, Value>,
    fits: fn(&Value) -> bool,
    correct: fn(&Value) -> Option<Value>,
) -> Vec<(String, Value)> {
    let mut corrections = Vec::new();
    for (key, value) in map {
        if fits(value) || value.is_null() {
            continue;
        }
        let Some(corrected) = correct(value) else {
            return Vec::new();
        };
        corrections.push((json_pointer(key), corrected));
    }
    corrections
}

fn unquote_boolean(value: &Value) -> Option<Value> {
    match value.as_str()? {
        "true" => Some(true.into()),
        "false" => Some(false.into()),
        _ => None,
    }
}

fn quote_scalar(value: &Value) -> Option<Value> {
    (value.is_number() || value.is_boolean()).then(|| value.to_string().into())
}

/// The edit distance of two words, in bytes.
fn distance(one: &str, other: &str) -> usize {
    strsim::generic_levenshtein(&Vec::from(one), &Vec::from(other))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn measures_the_edit_distance() {
        assert_eq!(
            (
                distance("", "abc"),
                distance("abc", "abc"),
                distance("abc", "axc")
            ),
            (3, 0, 1)
        );
        assert_eq!(distance("live-restore", "liverestore"), 1);
        assert_eq!(
            closest_option("insecure-registrys"),
            Some("insecure-registries")
        );
        assert_eq!(closest_option("live_restore"), Some("live-restore"));
        assert_eq!(
            (closest_option("something-else"), closest_option("foo")),
            (None, None)
        );
    }

    #[test]
    fn flattens_groups_as_dockerd_does() {
        let map =
            json!({"log-opts": {"max-size": "1m"}, "proxies": {"http-proxy": "x"}, "debug": true});
        let keys: Vec<_> = flattened(map.as_object().unwrap())
            .into_iter()
            .map(|(key, _)| key)
            .collect();
        assert_eq!(keys, ["debug", "log-opts", "http-proxy"]);
    }

    #[test]
    fn rejects_a_value_of_the_wrong_type() {
        let rejects =
            |key: &str, value: Value| directive(key).unwrap().kind.rejects(&value).is_some();
        assert!(
            rejects("debug", json!("true"))
                && rejects("mtu", json!("1450"))
                && rejects("mtu", json!(1.5))
        );
        assert!(rejects("log-opts", json!({"max-file": 3})) && rejects("hosts", json!("fd://")));
        assert!(
            rejects("default-shm-size", json!(64))
                && rejects("features", json!({"buildkit": "true"}))
        );
        assert!(!rejects("debug", Value::Null) && !rejects("log-opts", json!({"max-file": "3"})));
        assert!(
            !rejects("dns", json!(["192.0.2.53"]))
                && !rejects("runtimes", json!({"a": {"path": "b"}}))
        );
    }
}
