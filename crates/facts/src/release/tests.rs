use super::{Deployed, Draft, Tags};
use crate::compose::plan::{Action, Entrance, Plan, Tasks};
use crate::parse::Shell;
use serde_json::{Value, json};
use std::collections::BTreeMap;

fn deployed(stack: &str, key: &str, container: Value) -> Value {
    json!({"UpdatedAt": "2026-01-01T00:00:00Z", "Spec": {
        "Name": format!("{stack}_{key}"),
        "Labels": {"com.docker.stack.namespace": stack},
        "Mode": {"Replicated": {"Replicas": 1}},
        "TaskTemplate": {"ContainerSpec": container, "Networks": [{"Target": format!("{stack}_default"), "Aliases": [key]}]},
    }})
}

fn plan(file: &str, text: &str, services: Vec<Value>, tags: &Tags) -> Plan {
    let shell = Shell {
        directory: "/srv",
        variables: &BTreeMap::new(),
        variable: &|_| None,
        file: &|_| None,
    };
    let deployed = Deployed {
        services,
        ..Deployed::default()
    };
    Draft::new(&[text], &shell, None, file.as_ref(), &deployed)
        .unwrap()
        .plan(tags)
}

#[test]
fn a_new_secret_is_a_change_and_stays_hidden() {
    let old = json!({"Image": "web:1", "Args": ["--token", "tulip4Xq9"], "Env": ["DB=pg://app:tulip4Xq9@db/a", "SALT=tulip4Xq9"]});
    let text = "services: {web: {image: 'web:1', command: --token poppy7Zk2, environment: ['DB=pg://app:poppy7Zk2@db/a', SALT=poppy7Zk2]}}";
    let plan = plan(
        "shop.yml",
        text,
        vec![deployed("shop", "web", old)],
        &Tags::new(),
    );

    assert_eq!(
        (plan.services[0].tasks, plan.services[0].changes.len()),
        (Tasks::Restart, 3)
    );
    let stored = json!(plan).to_string();
    assert!(
        !stored.contains("tulip") && !stored.contains("poppy"),
        "{stored}"
    );
}

#[test]
fn a_tag_has_moved_or_not_or_is_unknown() {
    let outcome = |answer: Result<&str, &str>| {
        let services = vec![deployed(
            "shop",
            "web",
            json!({"Image": "web:latest@sha256:1"}),
        )];
        let tags = [(
            "web:latest".into(),
            answer.map(Into::into).map_err(Into::into),
        )]
        .into();
        let plan = plan("shop.yml", "services: {web: {image: web}}", services, &tags);
        (plan.services[0].action, plan.services[0].unknown.len())
    };
    assert_eq!(outcome(Ok("sha256:1")), (Action::Keep, 0));
    assert_eq!(outcome(Ok("sha256:2")), (Action::Update, 0));
    assert_eq!(outcome(Err("denied")), (Action::Keep, 1));
}

#[test]
fn the_stack_is_found_by_the_file_or_by_its_services() {
    let found = |file: &str, stacks: &[&str]| {
        let services = stacks
            .iter()
            .map(|stack| deployed(stack, "web", json!({"Image": "web:1"})));
        let plan = plan(
            file,
            "services: {web: {image: 'web:2'}}",
            services.collect(),
            &Tags::new(),
        );
        (
            plan.stack.unwrap_or_default(),
            plan.is_guessed,
            plan.candidates.len(),
        )
    };
    assert_eq!(found("stack.yml", &[]), (String::new(), false, 0));
    assert_eq!(found("stack.yml", &["shop"]), ("shop".into(), true, 0));
    assert_eq!(
        found("stack.yml", &["shop", "test"]),
        (String::new(), false, 2)
    );
    assert_eq!(
        found("test.yml", &["shop", "test"]),
        ("test".into(), false, 0)
    );
}

#[test]
fn a_change_by_hand_and_a_lost_port_are_named() {
    let [mut web, db] = ["web", "db"].map(|key| deployed("shop", key, json!({"Image": "a:1"})));
    web["PreviousSpec"] = web["Spec"].clone();
    web["UpdatedAt"] = "2026-01-01T01:00:00Z".into();
    web["Spec"]["EndpointSpec"] =
        json!({"Ports": [{"Protocol": "tcp", "PublishedPort": 81, "TargetPort": 80}]});
    let text = "services: {web: {image: 'a:1'}, db: {image: 'a:2'}}";
    let plan = plan("shop.yml", text, vec![web, db], &Tags::new());

    let marks = plan
        .services
        .iter()
        .map(|it| (it.has_drifted, it.changes[0].undoes_update));
    assert_eq!(Vec::from_iter(marks), [(true, true), (false, false)]);
    assert_eq!(plan.removed[0].entrance, Entrance::Port("81/tcp".into()));
}
