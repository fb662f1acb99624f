//! Where values stand in the artifacts that are JSON.

use super::shown::Shown;
use std::collections::BTreeMap;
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
/// Lists that begin with a program, and lists of its arguments.
const COMMANDS: [&str; 5] = ["Command", "Entrypoint", "Path", "Test", "args"];
const ARGUMENTS: [&str; 3] = ["Args", "Cmd", "runtimeArgs"];
/// Single values that may hold a login.
const SINGLE: [&str; 6] = [
    "HttpProxy",
    "HttpsProxy",
    "Mirrors",
    "NoProxy",
    "URL",
    "value",
];
/// Labels and options that Docker and this program set.
const OWN: [&str; 4] = [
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
    /// What is kept of each variable. The tasks and containers of a service repeat them.
    entries: BTreeMap<String, String>,
    /// Every string is a value, as in daemon.json.
    pub(super) everywhere: bool,
    /// The values of the open container specification that were changed.
    changed: Vec<String>,
    /// A number for each such list. Tasks are compared with their service, and may differ in a withheld value only.
    variants: BTreeMap<Vec<String>, usize>,
}

impl Values {
    pub(super) fn new(harmless: Harmless) -> Self {
        Self {
            harmless,
            shown: Shown::default(),
            entries: BTreeMap::new(),
            everywhere: false,
            changed: Vec::new(),
            variants: BTreeMap::new(),
        }
    }

    fn kept(&mut self, path: &[String], before: &[String], text: &str) -> Option<String> {
        let harmless = &mut self.harmless;
        let (key, above) = path.split_last()?;
        let key = key.as_str();
        Some(match key {
            _ if is_named(above) && OWN.iter().any(|own| key.starts_with(own)) => return None,
            _ if is_named(above) => harmless.value(key, text),
            _ if NAMED_VALUE_KEYS.contains(&key) => self
                .entries
                .entry(text.to_owned())
                .or_insert_with(|| harmless.entry(text))
                .clone(),
            _ if COMMANDS.contains(&key) && before.is_empty() => harmless.command(text),
            _ if COMMANDS.contains(&key) || ARGUMENTS.contains(&key) => {
                harmless.argument(before, text)
            }
            // The setting of an application follows its name.
            "value" => harmless.value(before.last().map_or("", String::as_str), text),
            "Output" => health_output(harmless, text),
            _ if self.everywhere || SINGLE.contains(&key) => harmless.value(key, text),
            _ => return None,
        })
    }
}

/// The output of a health check may be a whole page. Of its words only those of a refused connection stay.
fn health_output(harmless: &mut Harmless, text: &str) -> String {
    const REFUSED: &str = "connection refused";
    if !has_failure(text, Error::Refused) {
        return harmless.value("Output", text);
    }
    let before = text
        .to_ascii_lowercase()
        .find(REFUSED)
        .map_or(text, |at| &text[..at]);
    format!("{} {REFUSED}", harmless.value("Output", before.trim_end()))
}

/// Whether the object below this path maps names to values.
fn is_named(path: &[String]) -> bool {
    match path {
        [.., log, config] if log == "LogConfig" => config == "Config",
        [.., last] => NAMED_VALUE_KEYS.contains(&last.as_str()),
        [] => false,
    }
}

impl Editor for Values {
    fn key(&mut self, path: &[String], key: &str) -> Option<String> {
        is_named(path).then(|| self.harmless.name(key))
    }

    fn string(&mut self, path: &[String], before: &[String], text: &str) -> Option<String> {
        let kept = self.kept(path, before, text).filter(|kept| kept != text);
        self.shown.note(path, text, kept.as_deref());
        let kept = kept?;
        if path.iter().any(|key| key == "ContainerSpec") {
            self.changed.push(text.to_owned());
        }
        Some(kept)
    }

    fn stray(&mut self, text: &str) -> Option<String> {
        Some(self.harmless.value("", text))
    }

    fn end(&mut self, path: &[String]) -> Option<String> {
        if self.changed.is_empty() || path.last()? != "ContainerSpec" {
            return None;
        }
        let mut changed = std::mem::take(&mut self.changed);
        changed.sort();
        let next = self.variants.len();
        Some(format!(
            ",\"Withheld\":{}",
            self.variants.entry(changed).or_insert(next)
        ))
    }
}
