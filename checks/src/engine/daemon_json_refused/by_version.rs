//! Names the releases that refuse a file, where no engine says which release will read it.

use super::quote_key;
use super::refusal::find_wrong_value;
use crate::engine::directives::{directive, flattened};
use serde_json::{Map, Value};
use swarm_facts::engine::DaemonJson;
use swarm_facts::{Host, Sourced};
use swarm_model::{Findings, Severity};

/// Warns of what today's engines refuse, and older ones accept.
pub(super) fn report(
    config: &Map<String, Value>,
    daemon_json: &Sourced<Option<DaemonJson>>,
    file: &DaemonJson,
    host: &Host,
    out: &mut Findings<'_>,
) {
    for (key, value) in flattened(config) {
        let Some(option) = directive(key) else {
            continue;
        };
        let (summary, edit) = if let Some(until) = option.until {
            let summary = format!(
                "engine {until} and later refuse to start with \"{key}\", because the option was removed"
            );
            let edit = match &option.successor {
                Some(new) => format!("write \"{new}\": {value} in its place"),
                None => "remove the key".to_owned(),
            };
            (summary, edit)
        } else if let Some((refusal, Some(since))) = find_wrong_value(key, value, option) {
            let summary = format!(
                "engine {since} and later refuse to start, because {}",
                refusal.problem
            );
            (summary, refusal.advice)
        } else {
            continue;
        };
        out.report(host, summary, quote_key(daemon_json, file, key))
            .severity(Severity::Warning)
            .remedy(edit!("stack/correct-setting", &file.path, name = key, edit));
    }
}
