//! Notes which passwords are equal or have changed, before redaction removes them.

use super::convert_service;
use super::wire::ServiceAnswer;
use crate::cluster::hidden::{Hidden, password_in};
use crate::workload::{Part, show};
use std::collections::BTreeMap;

/// Records what checks need to know about the secret values of each service, without the values themselves. `list` is the unredacted
/// response to `GET /services`.
pub fn note_hidden_values(list: &str) -> Vec<Hidden> {
    let answers: Vec<ServiceAnswer> = serde_json::from_str(list).unwrap_or_default();
    let mut password_ids = BTreeMap::new();
    answers
        .into_iter()
        .map(|answer| note_passwords(answer, &mut password_ids))
        .collect()
}

/// `password_ids` gives equal passwords the same number in all services.
fn note_passwords(answer: ServiceAnswer, password_ids: &mut BTreeMap<String, usize>) -> Hidden {
    let service = convert_service(answer);
    let mut hidden = service.hidden;
    for (name, value) in &service.env {
        let Some(password) = password_in(name, value) else {
            continue;
        };

        let next_id = password_ids.len();
        let id = *password_ids.entry(password.to_owned()).or_insert(next_id);
        hidden.logins.push((name.clone(), id));
    }
    hidden.login_changed = service.last_update.iter().any(|difference| {
        let [old, new] = [&difference.old, &difference.new]
            .map(|value| Some(password_in(difference.name(), value.as_str()?)));
        difference.part == Part::Variable && old.is_some() && new.flatten().is_some() && old != new
    });
    hidden.secret_changed = service.last_update.iter().any(|difference| {
        let entry = format!("{}={}", difference.name(), show(&difference.new, " "));
        swarm_redaction::redact(&entry) != entry
    });
    hidden
}
