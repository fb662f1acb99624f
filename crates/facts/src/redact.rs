//! Takes known secrets out of every artifact, before anything else sees it. A bundle that is written keeps still less.

use crate::artifact::{self, Artifact as _};
use crate::hidden::Hidden;
use serde_json::Value;

/// The artifact without the known secrets in it.
pub fn redacted(artifact: &str, mut content: Vec<u8>) -> Vec<u8> {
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
        artifact::Nodes::PATH => nodes(text),
        artifact::Services::PATH => services(text),
        _ if is_output => swarm_redaction::redact_output(text).into_owned(),
        _ => swarm_redaction::redact(text).into_owned(),
    });
    content
}

/// Whether an artifact is one of the compose files of a stack.
pub fn is_stack_file(artifact: &str) -> bool {
    artifact == artifact::Stack::PATH || artifact.starts_with(crate::stack::OVERRIDES)
}

/// The node list. Constraints are compared with its labels, so a plain word stays under a name such as `auth`.
fn nodes(text: &str) -> String {
    let clean = swarm_redaction::redact(text).into_owned();
    let parse = |text: &str| serde_json::from_str::<Vec<Value>>(text).ok();
    let parsed = (clean != text)
        .then(|| parse(text).zip(parse(&clean)))
        .flatten();
    let Some((whole, mut nodes)) = parsed else {
        return clean;
    };
    for (whole, node) in whole.iter().zip(&mut nodes) {
        let labels = whole.pointer("/Spec/Labels").and_then(Value::as_object);
        let kept = node
            .pointer_mut("/Spec/Labels")
            .and_then(Value::as_object_mut);
        let Some((labels, kept)) = labels.zip(kept) else {
            continue;
        };
        for (name, value) in labels {
            let is_word = value.as_str().is_some_and(swarm_redaction::is_plain);
            if is_word
                && kept.contains_key(name)
                && !swarm_redaction::is_secret(&name.replace("auth", ""))
            {
                kept.insert(name.clone(), value.clone());
            }
        }
    }
    Value::from(nodes).to_string()
}

/// The service list, with a note in each service on the values that are now hidden.
fn services(text: &str) -> String {
    let clean = swarm_redaction::redact(text).into_owned();
    let parsed = (clean != text)
        .then(|| serde_json::from_str::<Vec<Value>>(&clean).ok())
        .flatten();
    let Some(mut services) = parsed else {
        return clean;
    };
    for (service, hidden) in services
        .iter_mut()
        .filter_map(Value::as_object_mut)
        .zip(crate::parse::hidden(text))
    {
        if hidden != Hidden::default() {
            service.insert(crate::hidden::KEY.into(), serde_json::json!(hidden));
        }
    }
    Value::from(services).to_string()
}

/// Changes content as text, in UTF-8 or, behind its byte order mark, in UTF-16. Content that stays the same keeps its bytes: a
/// check reports a byte that is not UTF-8 where it stands.
pub fn edit_text(content: &mut Vec<u8>, edit: impl FnOnce(&str) -> String) {
    let is_big_endian = content.starts_with(&[0xfe, 0xff]);
    if is_big_endian || content.starts_with(&[0xff, 0xfe]) {
        let ordered = |unit: u16| {
            if is_big_endian {
                unit.swap_bytes()
            } else {
                unit
            }
        };
        let (text, _) = crate::encoding::decode(content);
        let new = edit(&text);
        if new != text {
            content.splice(
                2..,
                new.encode_utf16()
                    .flat_map(|unit| ordered(unit).to_le_bytes()),
            );
        }
        return;
    }
    let text = String::from_utf8_lossy(content);
    let new = edit(&text);
    if new != text {
        *content = new.into_bytes();
    }
}
