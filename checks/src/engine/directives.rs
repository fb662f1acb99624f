//! The options of daemon.json, from `catalogue/daemon-json.toml`.

use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::LazyLock;
use swarm_catalogue::embedded;
use swarm_catalogue::engine_version::EngineVersion;

#[derive(Deserialize)]
pub(super) struct Directives {
    /// The newest release that they were compared with.
    pub(super) newest: EngineVersion,
    keys: BTreeMap<String, Directive>,
}

pub(super) static DIRECTIVES: LazyLock<Directives> =
    LazyLock::new(|| embedded(include_str!("daemon-json.toml")));

/// A key of daemon.json.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Directive {
    /// The equivalent flag, where it has another name.
    pub(super) flag: Option<String>,
    /// The type of its value.
    pub(super) kind: ValueType,
    /// The first release with it.
    pub(super) since: Option<EngineVersion>,
    /// The first major version without it.
    pub(super) until: Option<u16>,
}

impl Directive {
    /// Whether every version has it.
    pub(super) fn is_in_every_version(&self) -> bool {
        self.since.is_none() && self.until.is_none()
    }

    /// Whether this version rejects the option with this value, because it was removed. The major version that removes an
    /// option still accepts its empty value.
    pub(super) fn is_removed(&self, version: EngineVersion, value: &Value) -> bool {
        let is_empty = value.is_null() || *value == "" || *value == 0;
        self.until
            .is_some_and(|until| version.0 > until || (version.0 == until && !is_empty))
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

/// Whether the value of a key is an object; any other object is a group of keys.
fn is_whole(key: &str) -> bool {
    directive(key).is_some_and(|it| {
        matches!(
            it.kind,
            ValueType::Object | ValueType::TextMap | ValueType::Switches
        )
    })
}

/// The option with this key.
pub(super) fn directive(key: &str) -> Option<&'static Directive> {
    DIRECTIVES.keys.get(key)
}

/// Whether dockerd accepts a key: an option, or the name of a flag, which it then ignores.
pub fn known(key: &str) -> bool {
    directive(key).is_some()
        || DIRECTIVES
            .keys
            .values()
            .any(|value| value.flag.as_deref() == Some(key))
}

/// The closest option, if it differs by at most two letters.
pub(super) fn closest(key: &str) -> Option<&'static str> {
    let near = |option: &str| distance(&key.replace('_', "-").to_ascii_lowercase(), option);
    let best = DIRECTIVES.keys.keys().min_by_key(|option| near(option))?;
    (near(best) <= 2 && key.len() > 3).then_some(best)
}

/// How many options are equally close to a key.
pub(super) fn equally_close(key: &str) -> usize {
    let key = key.replace('_', "-").to_ascii_lowercase();
    let far: Vec<_> = DIRECTIVES
        .keys
        .keys()
        .map(|option| distance(&key, option))
        .collect();
    let least = far.iter().min().copied();
    far.into_iter().filter(|far| Some(*far) == least).count()
}

/// The keys with their values, without groups, as dockerd reads them.
pub(super) fn flattened(map: &serde_json::Map<String, Value>) -> Vec<(&str, &Value)> {
    let mut keys = Vec::new();
    for (key, value) in map {
        match value {
            Value::Object(group) if !is_whole(key) && !is_misspelt(key, group) => {
                keys.extend(group.iter().map(|(key, value)| (key.as_str(), value)));
            }
            _ => keys.push((key.as_str(), value)),
        }
    }
    keys
}

/// Whether dockerd takes an option with a wrong name for a group. It then rejects the keys in it, which are right.
fn is_misspelt(key: &str, group: &serde_json::Map<String, Value>) -> bool {
    !known(key) && closest(key).is_some_and(is_whole) && !group.keys().all(|key| known(key))
}

impl ValueType {
    /// The corrections of a value of the wrong type, each with its pointer below the key; none where several are possible.
    pub(super) fn corrected(self, value: &Value) -> Vec<(String, Value)> {
        let below = |map: &serde_json::Map<String, Value>,
                     fits: fn(&Value) -> bool,
                     correct: fn(&Value) -> Option<Value>| {
            let wrong = map
                .iter()
                .filter(|(_, value)| !fits(value) && !value.is_null());
            let one = |(key, value): (&String, &Value)| {
                Some((
                    format!("/{}", key.replace('~', "~0").replace('/', "~1")),
                    correct(value)?,
                ))
            };
            wrong
                .map(one)
                .collect::<Option<Vec<_>>>()
                .unwrap_or_default()
        };
        let switch: fn(&Value) -> Option<Value> = |value| match value.as_str()? {
            "true" => Some(true.into()),
            "false" => Some(false.into()),
            _ => None,
        };
        let text: fn(&Value) -> Option<Value> =
            |value| (value.is_number() || value.is_boolean()).then(|| value.to_string().into());
        let whole = |value: Option<Value>| {
            value
                .map(|value| (String::new(), value))
                .into_iter()
                .collect()
        };
        match (self, value) {
            (Self::Switch, value) => whole(switch(value)),
            (Self::Number, Value::String(digits)) => {
                whole(digits.parse::<i64>().ok().map(Value::from))
            }
            (Self::Texts, Value::String(one)) => whole(Some(vec![one.as_str()].into())),
            (Self::TextMap, Value::Object(map)) => below(map, Value::is_string, text),
            (Self::Switches, Value::Object(map)) => below(map, Value::is_boolean, switch),
            _ => Vec::new(),
        }
    }

    /// The expected type, if the value has another one.
    pub(super) fn rejects(self, value: &Value) -> Option<&'static str> {
        let texts = |value: &Value| {
            value
                .as_array()
                .is_some_and(|list| list.iter().all(|v| v.is_string() || v.is_null()))
        };
        let map = |value: &Value, fits: fn(&Value) -> bool| {
            value
                .as_object()
                .is_some_and(|map| map.values().all(|value| fits(value) || value.is_null()))
        };
        let (fits, wanted) = match self {
            _ if value.is_null() => (true, ""),
            Self::Switch => (value.is_boolean(), "true or false without quotes"),
            Self::Number => (
                value.is_i64() || value.is_u64(),
                "a whole number without quotes",
            ),
            Self::Text => (value.is_string(), "a string"),
            Self::Texts => (texts(value), "a list of strings"),
            Self::TextMap => (
                map(value, Value::is_string),
                "an object whose values are strings",
            ),
            Self::Switches => (
                map(value, Value::is_boolean),
                "an object whose values are true or false",
            ),
            Self::Object => (value.is_object(), "an object"),
            Self::Objects => (value.is_array(), "a list of objects"),
            Self::Any => (true, ""),
        };
        (!fits).then_some(wanted)
    }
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
        assert_eq!(closest("insecure-registrys"), Some("insecure-registries"));
        assert_eq!(closest("live_restore"), Some("live-restore"));
        assert_eq!((closest("something-else"), closest("foo")), (None, None));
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
