//! Removes known secrets from each artifact before anything else sees it. A bundle that is saved is masked further.

use crate::artifact::{self, Artifact as _};
use crate::cluster::hidden::Hidden;
use serde_json::Value;

#[doc(hidden)]
pub use swarm_redaction::shorten;

/// The artifact without the known secrets in it.
pub fn redacted(artifact: &str, mut content: Vec<u8>) -> Vec<u8> {
    // In these artifacts, each word that looks generated is masked as well.
    let is_output = artifact.starts_with(artifact::EngineLog::PATH)
        || [
            artifact::Apps::PATH,
            artifact::Clients::PATH,
            artifact::DaemonJson::PATH,
            artifact::Details::PATH,
        ]
        .contains(&artifact);
    edit_text(&mut content, |text| match artifact {
        _ if is_stack_file(artifact) => crate::parse::redact_compose(text).into_owned(),
        artifact::Nodes::PATH => redact_nodes(text),
        artifact::Services::PATH => redact_services(text),
        artifact::Tasks::PATH => super::tasks::redact_tasks(text),
        _ if is_output => swarm_redaction::redact_output(text).into_owned(),
        _ => swarm_redaction::redact(text).into_owned(),
    });
    content
}

/// Whether an artifact is one of the compose files of a stack.
pub fn is_stack_file(artifact: &str) -> bool {
    artifact == artifact::Stack::PATH || artifact.starts_with(crate::compose::stack::OVERRIDES)
}

/// Redacts the node list, but keeps labels such as `auth=true`, whose name only looks secret. The checks need their values to
/// evaluate the constraints of services.
fn redact_nodes(text: &str) -> String {
    let clean = swarm_redaction::redact(text).into_owned();
    if clean == text {
        return clean;
    }
    let (Some(original), Some(mut nodes)) = (parse_list(text), parse_list(&clean)) else {
        return clean;
    };

    for (original, node) in original.iter().zip(&mut nodes) {
        let labels = original.pointer("/Spec/Labels").and_then(Value::as_object);
        let redacted_labels = node
            .pointer_mut("/Spec/Labels")
            .and_then(Value::as_object_mut);
        if let Some((labels, redacted_labels)) = labels.zip(redacted_labels) {
            restore_plain_labels(labels, redacted_labels);
        }
    }
    Value::from(nodes).to_string()
}

/// Puts back each value that is a plain word, if only the `auth` in the label's name suggests a secret. So `auth` gets its
/// value back, and `auth_password` does not.
fn restore_plain_labels(
    original: &serde_json::Map<String, Value>,
    redacted: &mut serde_json::Map<String, Value>,
) {
    for (name, value) in original {
        let is_word = value.as_str().is_some_and(swarm_redaction::is_plain);
        if is_word
            && redacted.contains_key(name)
            && !swarm_redaction::is_secret(&name.replace("auth", ""))
        {
            redacted.insert(name.clone(), value.clone());
        }
    }
}

fn parse_list(text: &str) -> Option<Vec<Value>> {
    serde_json::from_str(text).ok()
}

/// The service list, with a note in each service on the values that are now hidden.
fn redact_services(text: &str) -> String {
    let clean = swarm_redaction::redact(text).into_owned();
    if clean == text {
        return clean;
    }
    let Some(mut services) = parse_list(&clean) else {
        return clean;
    };

    for (service, hidden) in services
        .iter_mut()
        .filter_map(Value::as_object_mut)
        .zip(crate::parse::note_hidden_values(text))
    {
        if hidden != Hidden::default() {
            service.insert(
                crate::cluster::hidden::KEY.into(),
                serde_json::json!(hidden),
            );
        }
    }
    Value::from(services).to_string()
}

/// Edits content as UTF-8, or as UTF-16 if it has a byte order mark. Unchanged content keeps its bytes, so that a check can
/// still report invalid UTF-8.
pub fn edit_text(content: &mut Vec<u8>, edit: impl FnOnce(&str) -> String) {
    let (text, encoding, _) = encoding_rs::UTF_8.decode(content);
    let new = edit(&text);
    if new == text {
        return;
    }
    let mark = encoding_rs::Encoding::for_bom(content).map_or(0, |(_, length)| length);
    let units = new.encode_utf16();
    let bytes = match encoding.name() {
        "UTF-16BE" => units.flat_map(u16::to_be_bytes).collect(),
        "UTF-16LE" => units.flat_map(u16::to_le_bytes).collect(),
        _ => new.into_bytes(),
    };
    content.splice(mark.., bytes);
}
