//! Edits the free text in a bundle, which may repeat a secret value: the engine's errors and the output of programs.

use crate::FactGroup;
use crate::bundle::Bundle;
use crate::secrets::redact::edit_text;
use crate::util::json_strings::{Editor, edit_json};

/// The JSON keys that hold messages of the engine.
pub const OF_ENGINE: [&str; 3] = ["Err", "Error", "Message"];
/// The JSON keys that hold the output of programs and their health checks.
pub const OF_PROGRAMS: [&str; 11] = [
    "Output",
    "body",
    "errors",
    "health",
    "line",
    "lines",
    "log",
    "meanwhile",
    "output",
    "repeated",
    "route",
];
/// The groups whose JSON artifacts have such keys.
const WITH_MESSAGES: [FactGroup; 6] = [
    FactGroup::Services,
    FactGroup::Tasks,
    FactGroup::Containers,
    FactGroup::Connections,
    FactGroup::Apps,
    FactGroup::Programs,
];

/// Applies `edit` to the engine's log, and to the messages in each artifact whose text satisfies `is_affected`.
pub fn edit_all(
    bundle: &mut Bundle,
    is_affected: &dyn Fn(&str) -> bool,
    edit: &dyn Fn(&str) -> String,
) {
    let keys = [&OF_ENGINE[..], &OF_PROGRAMS].concat();
    for entry in &bundle.manifest.entries {
        let Some(content) = bundle.artifacts.get_mut(&entry.artifact) else {
            continue;
        };
        if entry.need == FactGroup::EngineLog {
            edit_text(content, edit);
        } else if WITH_MESSAGES.contains(&entry.need)
            && is_affected(&String::from_utf8_lossy(content))
        {
            edit_under(&keys, content, edit);
        }
    }
}

/// Changes the strings under these keys in JSON.
pub fn edit_under(keys: &[&str], content: &mut Vec<u8>, edit: &dyn Fn(&str) -> String) {
    edit_text(content, |text| {
        edit_json(text, &mut UnderKeys { keys, edit })
    });
}

struct UnderKeys<'a> {
    keys: &'a [&'a str],
    edit: &'a dyn Fn(&str) -> String,
}

impl Editor for UnderKeys<'_> {
    fn string(&mut self, path: &[String], _: &[String], text: &str) -> Option<String> {
        self.keys
            .contains(&path.last()?.as_str())
            .then(|| (self.edit)(text))
    }
}
