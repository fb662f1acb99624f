//! Finds the user-supplied values in JSON artifacts, and reduces them to their harmless parts.

use super::shown::Shown;
use std::collections::{BTreeMap, HashMap};
use swarm_facts::connection::{Error, has_failure};
use swarm_facts::json_strings::Editor;
use swarm_redaction::Harmless;

/// Objects and lists of named values, as the engine's API and daemon.json call them.
const NAMED_VALUE_KEYS: [&str; 15] = [
    "Annotations",
    "DriverOpts",
    "Env",
    "Labels",
    "Options",
    "Opts",
    "StorageOpt",
    "Sysctls",
    "Tmpfs",
    "default-network-opts",
    "labels",
    "log-opts",
    "options",
    "storage-opts",
    "variables",
];
/// Lists that begin with the name of a program.
const COMMAND_KEYS: [&str; 5] = ["Command", "Entrypoint", "Path", "Test", "args"];
/// Lists that hold only arguments.
const ARGUMENT_KEYS: [&str; 3] = ["Args", "Cmd", "runtimeArgs"];
/// Single values that may hold a login.
const SINGLE_VALUE_KEYS: [&str; 6] = [
    "HttpProxy",
    "HttpsProxy",
    "Mirrors",
    "NoProxy",
    "URL",
    "value",
];
/// Labels and options that Docker and this program set.
const TRUSTED_PREFIXES: [&str; 4] = [
    "com.docker.swarm.",
    "com.docker.stack.",
    "com.docker.network.",
    "swarm-doctor.",
];

/// Withholds the values of one artifact after the other.
pub(super) struct Values {
    pub(super) harmless: Harmless,
    /// The strings that stay.
    pub(super) shown: Shown,
    /// A cache of the harmless part of each variable, because the tasks and containers of a service repeat them.
    harmless_variables: HashMap<String, String>,
    /// Whether every string of the current artifact is a value, as in daemon.json.
    pub(super) is_every_string_a_value: bool,
    /// The original values that were withheld from the current `ContainerSpec`.
    withheld_from_spec: Vec<String>,
    /// A number for each distinct list of withheld values. It lets checks see that a task differs from its service in such a value.
    variants: BTreeMap<Vec<String>, usize>,
}

impl Values {
    pub(super) fn new(harmless: Harmless) -> Self {
        Self {
            harmless,
            shown: Shown::default(),
            harmless_variables: HashMap::new(),
            is_every_string_a_value: false,
            withheld_from_spec: Vec::new(),
            variants: BTreeMap::new(),
        }
    }

    /// Returns `None` if the string is not a user-supplied value. `before` has the preceding strings of its list or object.
    fn harmless_part(&mut self, path: &[String], before: &[String], text: &str) -> Option<String> {
        let harmless = &mut self.harmless;
        let (key, parent) = path.split_last()?;
        let key = key.as_str();

        // A member of an object, such as `"name": "value"` in `Labels`.
        if maps_names_to_values(parent) {
            if TRUSTED_PREFIXES
                .iter()
                .any(|prefix| key.starts_with(prefix))
            {
                return None;
            }
            return Some(harmless.value(key, text));
        }

        let is_first_in_list = before.is_empty();
        Some(match key {
            // An item of a list, such as `NAME=value` in `Env`.
            _ if NAMED_VALUE_KEYS.contains(&key) => self
                .harmless_variables
                .entry(text.to_owned())
                .or_insert_with(|| harmless.entry(text))
                .clone(),
            _ if COMMAND_KEYS.contains(&key) && is_first_in_list => harmless.command(text),
            _ if COMMAND_KEYS.contains(&key) || ARGUMENT_KEYS.contains(&key) => {
                harmless.argument(before, text)
            }
            // In the setting of an application, the string before `value` is the setting's name.
            "value" => harmless.value(before.last().map_or("", String::as_str), text),
            "Output" => withhold_health_output(harmless, text),
            _ if self.is_every_string_a_value || SINGLE_VALUE_KEYS.contains(&key) => {
                harmless.value(key, text)
            }
            _ => return None,
        })
    }
}

/// The output of a health check may be a whole page, so it is withheld, except for the words "connection refused".
fn withhold_health_output(harmless: &mut Harmless, text: &str) -> String {
    const REFUSED: &str = "connection refused";
    if !has_failure(text, Error::Refused) {
        return harmless.value("Output", text);
    }

    // `has_failure` may have matched another wording, and then the whole text precedes the words that are added.
    let before = text
        .to_ascii_lowercase()
        .find(REFUSED)
        .map_or(text, |start| &text[..start]);
    format!("{} {REFUSED}", harmless.value("Output", before.trim_end()))
}

/// Whether the object below this path maps names to values.
fn maps_names_to_values(path: &[String]) -> bool {
    match path {
        [.., log, config] if log == "LogConfig" => config == "Config",
        [.., last] => NAMED_VALUE_KEYS.contains(&last.as_str()),
        [] => false,
    }
}

impl Editor for Values {
    fn key(&mut self, path: &[String], key: &str) -> Option<String> {
        maps_names_to_values(path).then(|| self.harmless.name(key))
    }

    fn string(&mut self, path: &[String], before: &[String], text: &str) -> Option<String> {
        let kept = self
            .harmless_part(path, before, text)
            .filter(|kept| kept != text);
        self.shown.note(path, text, kept.as_deref());

        let kept = kept?;
        if path.iter().any(|key| key == "ContainerSpec") {
            self.withheld_from_spec.push(text.to_owned());
        }
        Some(kept)
    }

    /// Text that is not valid JSON is treated as a value without a name.
    fn stray(&mut self, text: &str) -> Option<String> {
        Some(self.harmless.value("", text))
    }

    /// Appends a member such as `"Withheld":3` to a `ContainerSpec` from which values were withheld. Specifications that lost
    /// the same values get the same number.
    fn end(&mut self, path: &[String]) -> Option<String> {
        if self.withheld_from_spec.is_empty() || path.last()? != "ContainerSpec" {
            return None;
        }

        let mut withheld_from_spec = std::mem::take(&mut self.withheld_from_spec);
        withheld_from_spec.sort();
        let unused_number = self.variants.len();
        Some(format!(
            ",\"Withheld\":{}",
            self.variants
                .entry(withheld_from_spec)
                .or_insert(unused_number)
        ))
    }
}
