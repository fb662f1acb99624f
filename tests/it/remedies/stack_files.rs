//! What a fix shows of a change to a service, and what it writes into a stack file.

mod live;

use serde_json::{Value, json};
use swarm_fix::lasting::Owner;
use swarm_fix::settings::{Form, ServiceDiff, Setting};
use swarm_fix::stack_file::{Obstacle, edited};

fn diff(key: &str, old: Value, new: Value) -> ServiceDiff {
    let setting =
        Setting { key: key.split('/').map(String::from).collect(), old, new, form: Form::StackFile };
    let owner = Owner::Stack { name: "s".into(), has_portainer: false };
    ServiceDiff {
        service: "s_web".into(),
        images: ["shop:1".into(), "shop:2".into()],
        owner,
        restarts: true,
        settings: vec![setting],
    }
}

#[test]
fn a_value_that_comes_from_elsewhere_is_left_alone() {
    let diff = diff("environment/HOST", json!("127.0.0.1"), json!("0.0.0.0"));
    for (service, obstacle) in [
        ("image: shop, environment: {HOST: '${BIND}'}", Obstacle::Variable),
        ("image: shop, environment: [HOST=$BIND]", Obstacle::Variable),
        ("image: shop, environment: [HOST]", Obstacle::Variable),
        ("image: shop, environment: {HOST: }", Obstacle::Variable),
        ("image: shop, env_file: .env", Obstacle::Variable),
        ("image: blog", Obstacle::NoService("web".into())),
    ] {
        assert_eq!(
            edited(&format!("services: {{web: {{{service}}}}}"), &diff, "s"),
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
    let diff = ServiceDiff::new(&spec(32, "made-up"), &spec(256, "invented"), Owner::Nobody, &Value::Null);
    let lines: Vec<String> = diff.settings.iter().map(ToString::to_string).collect();
    assert_eq!(lines[..2], ["memory: 32M → 256M", "DB_PASSWORD: *** → ***"]);
    assert!(lines.len() == 3 && !format!("{diff:?}").contains("invented"), "{lines:?}");
}
