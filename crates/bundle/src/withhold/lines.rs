//! Reduces the output of applications to the lines that a diagnosis can use.

use serde_json::Value;
use swarm_facts::artifact::{self, Artifact};
use swarm_facts::bundle::Bundle;
use swarm_facts::service::Service;
use swarm_model::program_output::{usable_errors, usable_last_lines};
use swarm_model::tasks::exit_output::is_error;

pub(crate) fn drop_unused_lines(bundle: &mut Bundle) {
    let services = artifact::Services::read(bundle);
    edit_artifact::<artifact::Apps>(bundle, |apps| trim_exited_tasks(apps, services.items()));
    edit_artifact::<artifact::Details>(bundle, trim_details);
    edit_artifact::<artifact::Clients>(bundle, trim_clients);
}

/// Keeps the usable last lines of each task in `{"exited": [{"service": ID, "lines": [...]}]}`.
fn trim_exited_tasks(apps: &mut Value, services: &[Service]) {
    let Some(Value::Array(tasks)) = apps.get_mut("exited") else {
        return;
    };
    for task in tasks {
        let service = services
            .iter()
            .find(|service| task["service"] == service.id.as_str());
        filter_lines(task, "lines", |lines| usable_last_lines(lines, service));
    }
}

/// Keeps only the errors in `[{"output": [{"line": ...}]}]`.
fn trim_details(details: &mut Value) {
    let Value::Array(details) = details else {
        return;
    };
    for detail in details {
        if let Some(Value::Array(output)) = detail.get_mut("output") {
            output.retain(|entry| entry["line"].as_str().is_some_and(is_error));
        }
    }
}

fn trim_clients(clients: &mut Value) {
    let Value::Array(clients) = clients else {
        return;
    };
    for client in clients {
        // `silent_since` is set if the program listens on no port and has written nothing for some time.
        let has_halted = !client["silent_since"].is_null();
        filter_lines(client, "errors", |errors| usable_errors(errors, has_halted));
    }
}

/// Changes an artifact as untyped JSON, which keeps the keys of newer releases.
fn edit_artifact<A: Artifact>(bundle: &mut Bundle, change: impl FnOnce(&mut Value)) {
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

fn filter_lines(object: &mut Value, key: &str, usable: impl FnOnce(&[String]) -> Vec<String>) {
    let Some(list) = object.get_mut(key) else {
        return;
    };
    if let Ok(lines) = serde_json::from_value::<Vec<String>>(list.clone()) {
        *list = usable(&lines).into();
    }
}
