//! What a fix shows of a change to a service, and what it writes into a stack file.

use serde_json::{Value, json};
use swarm_fake_host::service_diff;
use swarm_fix::lasting::Owner;
use swarm_fix::spec::diff::ServiceDiff;
use swarm_fix::stack_file::{Obstacle, Origin, apply_diff};

#[test]
fn a_value_that_comes_from_elsewhere_is_left_alone() {
    let diff = service_diff("environment/HOST", json!("127.0.0.1"), json!("0.0.0.0"));
    for (service, obstacle) in [
        (
            "image: shop, environment: {HOST: '${BIND}'}",
            Obstacle::Variable,
        ),
        ("image: shop, environment: [HOST=$BIND]", Obstacle::Variable),
        ("image: shop, environment: [HOST]", Obstacle::Variable),
        ("image: shop, environment: {HOST: }", Obstacle::Variable),
        ("image: shop, env_file: .env", Obstacle::Variable),
        (
            "image: shop, environment: {HOST: 10.0.0.1}",
            Obstacle::Differs,
        ),
        ("image: blog", Obstacle::NoService("web".into())),
    ] {
        assert_eq!(
            apply_diff(&format!("services: {{web: {{{service}}}}}"), &diff, "s"),
            Err(obstacle),
            "{service}"
        );
    }
}

#[test]
fn a_change_is_shown_as_before_and_after_without_its_secrets() {
    let spec = |mib: u64, password: &str| {
        json!({"TaskTemplate": {
            "Resources": {"Limits": {"MemoryBytes": mib << 20}},
            "ContainerSpec": {"Env": [format!("DB_PASSWORD={password}"), format!("URL=redis://u:{password}@db"), "A=1"]},
        }})
    };
    let diff = ServiceDiff::new(
        &spec(32, "made-up").into(),
        &spec(256, "invented").into(),
        Owner::Nobody,
        &Value::Null,
    );
    let lines: Vec<String> = diff.settings.iter().map(ToString::to_string).collect();
    assert_eq!(lines[..2], ["memory: 32M → 256M", "DB_PASSWORD: *** → ***"]);
    assert!(
        lines.len() == 3 && !format!("{diff:?}").contains("invented"),
        "{lines:?}"
    );
}

#[test]
fn a_key_that_the_version_of_the_file_lacks_is_not_written() {
    let diff = service_diff(
        "deploy/update_config/order",
        Value::Null,
        json!("start-first"),
    );
    let edit = |version| {
        apply_diff(
            &format!("version: '{version}'\nservices:\n  web:\n    image: shop\n"),
            &diff,
            "s",
        )
    };
    assert!(matches!(edit("3.3"), Err(Obstacle::Refused(_))));
    assert!(edit("3.4").unwrap().contains("start-first"));
}

#[test]
fn a_replaced_item_keeps_its_comment() {
    let diff = service_diff(
        "deploy/placement/constraints",
        json!(["node.role==worker"]),
        json!(["node.role==manager"]),
    );
    let file = "services:\n  web:\n    image: shop\n    deploy:\n      placement:\n        constraints:\n          - node.role==worker # has the disk\n";
    let after = apply_diff(file, &diff, "s").unwrap();
    assert!(
        after
            .lines()
            .any(|line| line.contains("manager") && line.ends_with("# has the disk")),
        "{after}"
    );
}

#[test]
fn a_file_belongs_to_the_one_stack_that_is_like_it() {
    let services = ["prod", "staging"].map(|stack| {
        json!({"ID": stack, "Version": {"Index": 1}, "Spec": {
            "Name": format!("{stack}_web"),
            "Labels": {"com.docker.stack.namespace": stack},
            "Mode": {"Replicated": {"Replicas": 1}},
            "TaskTemplate": {"ContainerSpec": {"Image": "shop:1", "Env": [format!("TIER={stack}")]}},
        }})
    });
    let lists = [json!([]), json!(services), json!([])].map(|list| list.to_string().into_bytes());
    let snapshot =
        swarm_facts::Snapshot::from_lists("node1".into(), jiff::Timestamp::UNIX_EPOCH, lists);
    for (path, tier, origin) in [
        ("/srv/stack.yml", "prod", Origin::Known("prod".into())),
        ("/srv/stack.yml", "$TIER", Origin::InDoubt),
        ("/srv/staging.yml", "$TIER", Origin::Known("staging".into())),
        ("/srv/staging.yml", "prod", Origin::InDoubt),
    ] {
        let file = format!("services: {{web: {{image: shop, environment: [TIER={tier}]}}}}");
        assert_eq!(
            Origin::find(path.as_ref(), &file, snapshot.services.items()),
            origin,
            "{path}, {tier}"
        );
    }
}
