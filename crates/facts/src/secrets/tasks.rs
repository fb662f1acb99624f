//! Redacts the list of tasks. Most of it is the specification of a service, which each of its tasks repeats.

use serde::Deserialize;
use serde_json::value::RawValue;
use std::collections::HashMap;
use swarm_redaction::redact;

/// Stands for the specification before the text that follows it, so that the rules see that text as JSON.
const NO_SPEC: &str = "{}";

#[derive(Deserialize)]
struct Listed<'a> {
    #[serde(rename = "Spec", borrow)]
    spec: &'a RawValue,
}

/// The same as [`redact`], but it searches each specification only once.
pub(super) fn redact_tasks(list: &str) -> String {
    let tasks: Vec<Listed<'_>> = serde_json::from_str(list).unwrap_or_default();
    let redact_between = |text| redact(&[NO_SPEC, text].concat())[NO_SPEC.len()..].to_owned();

    let mut specs = HashMap::new();
    let mut clean = String::with_capacity(list.len());
    let mut done = 0;
    for spec in tasks.iter().map(|task| task.spec.get()) {
        let start = spec.as_ptr().addr() - list.as_ptr().addr();
        clean += &redact_between(&list[done..start]);
        clean += specs.entry(spec).or_insert_with(|| redact(spec));
        done = start + spec.len();
    }
    clean + &redact_between(&list[done..])
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn it_hides_what_a_search_of_the_whole_list_hides() {
        let texts = [
            "DB_PASSWORD=Larch5Meadow",
            "postgres://shop:Larch5Meadow@db/shop",
            "mysql -uroot -pLarch5Meadow",
            r#"{"password": "Larch5Meadow"}"#,
        ];
        let task = |(at, text): (usize, &&str)| {
            let container = json!({"Env": [text], "Args": ["--password", "Larch5Meadow"]});
            json!({"Labels": {"a": text}, "Slot": at, "Spec": {"ContainerSpec": container}, "Status": {"Err": text}})
        };
        let tasks = json!(Vec::from_iter(
            texts.iter().chain(&texts).enumerate().map(task)
        ));
        let whole = tasks.to_string();
        for list in [&whole, &format!("{tasks:#}"), &whole[..whole.len() - 1]] {
            let clean = redact_tasks(list);
            assert_eq!(clean, redact(list));
            assert!(!clean.contains("Larch"), "{clean}");
        }
    }
}
