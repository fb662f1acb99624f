//! Of what applications wrote, a bundle stores only the lines that a diagnosis can use.

use serde_json::Value;
use swarm_facts::artifact::{self, Artifact};
use swarm_facts::bundle::Bundle;
use swarm_model::program_output::{usable_errors, usable_last_lines};

/// Drops all other lines.
pub(crate) fn drop_unused(bundle: &mut Bundle) {
    let services = artifact::Services::read(bundle);
    edit::<artifact::Apps>(bundle, |apps| {
        for exited in apps
            .get_mut("exited")
            .and_then(Value::as_array_mut)
            .into_iter()
            .flatten()
        {
            let service = services
                .items()
                .iter()
                .find(|service| exited["service"] == service.id.as_str());
            keep(exited, "lines", |lines| usable_last_lines(lines, service));
        }
    });
    edit::<artifact::Details>(bundle, |details| {
        for output in details
            .as_array_mut()
            .into_iter()
            .flatten()
            .filter_map(|detail| detail.get_mut("output")?.as_array_mut())
        {
            output.retain(|folded| {
                folded["line"]
                    .as_str()
                    .is_some_and(swarm_model::tasks::exit_output::is_error)
            });
        }
    });
    edit::<artifact::Clients>(bundle, |clients| {
        for client in clients.as_array_mut().into_iter().flatten() {
            let has_halted = !client["silent_since"].is_null();
            keep(client, "errors", |errors| usable_errors(errors, has_halted));
        }
    });
}

/// Changes an artifact as untyped JSON, which keeps the keys of newer releases.
fn edit<A: Artifact>(bundle: &mut Bundle, change: impl FnOnce(&mut Value)) {
    let Some(content) = bundle.artifacts.get_mut(A::PATH) else {
        return;
    };
    let Ok(before) = serde_json::from_slice::<Value>(content) else {
        return;
    };
    let mut after = before.clone();
    change(&mut after);
    if after != before {
        *content = format!("{after:#}").into_bytes();
    }
}

fn keep(object: &mut Value, key: &str, usable: impl FnOnce(&[String]) -> Vec<String>) {
    let Some(list) = object.get_mut(key) else {
        return;
    };
    if let Ok(lines) = serde_json::from_value::<Vec<String>>(list.clone()) {
        *list = usable(&lines).into();
    }
}
