//! Notes which passwords are equal or have changed, while they can still be read.

use super::wire::ServiceAnswer;
use super::{named, service};
use crate::hidden::{Hidden, password_in};
use crate::service::Service;
use std::collections::BTreeMap;

/// What has to be noted about each service in the engine's list before its secrets are taken out.
pub fn hidden(list: &str) -> Vec<Hidden> {
    let mut numbers: BTreeMap<String, usize> = BTreeMap::new();
    let note = |mut answer: ServiceAnswer| {
        let before = answer
            .previous_spec
            .take()
            .map(|spec| spec.fields.task_template.container_spec.env);
        let before: BTreeMap<_, _> = before
            .iter()
            .flatten()
            .map(|variable| named(variable))
            .collect();
        let Service {
            env, mut hidden, ..
        } = service(answer);
        for (name, password) in env
            .iter()
            .filter_map(|(name, value)| Some((name, password_in(name, value)?)))
        {
            let next = numbers.len();
            hidden.logins.push((
                name.clone(),
                *numbers.entry(password.to_owned()).or_insert(next),
            ));
            hidden.login_changed |= before
                .get(name)
                .is_some_and(|old| password_in(name, old) != Some(password));
        }
        hidden
    };
    serde_json::from_str::<Vec<ServiceAnswer>>(list)
        .unwrap_or_default()
        .into_iter()
        .map(note)
        .collect()
}
