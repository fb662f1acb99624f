//! Edits of generated stack files. `docker stack config` judges each against a file that was written with the new value.

use fastrand::Rng;
use serde_json::{Value, json};
use std::path::Path;
use swarm_fake_host::{FakeSystem, block_on, service_diff, trial};
use swarm_fix::Interrupts;
use swarm_fix::system::System as _;

const TRIALS: u64 = 150;
const TEXTS: [&str; 9] = [
    "0.0.0.0",
    "8000",
    "no",
    "",
    "a: b # c",
    "$HOME",
    "it's \"é\"",
    "[x], {y}",
    "1e3",
];

fn service() -> Value {
    json!({
        "image": "shop:1",
        "command": ["serve", "--bind", "127.0.0.1"],
        "environment": {"GREETING": "grüß # dich", "HOST": "127.0.0.1"},
        "ports": [{"target": 80, "published": 8081, "protocol": "tcp", "mode": "ingress"}],
        "deploy": {"placement": {"constraints": ["node.labels.ssd==true"]}, "resources": {"limits": {"memory": "32M"}}},
    })
}

fn change(random: &mut Rng) -> (&'static str, Value) {
    let text = random.choice(TEXTS).unwrap();
    random
        .choice([
            ("image", json!("shop:2")),
            ("command", json!(["serve", "--bind", text])),
            ("command", json!(["serve", text])),
            ("environment/HOST", json!(text)),
            ("environment/NEW", json!(text)),
            ("environment/GREETING", Value::Null),
            ("environment/HOST", Value::Null),
            (
                "ports",
                json!([{"target": 8000, "published": 8081, "protocol": "tcp", "mode": "ingress"}]),
            ),
            ("networks", json!(["default", "back"])),
            ("deploy/replicas", json!(2)),
            ("deploy/labels/traefik.enable", json!("true")),
            (
                "deploy/placement/constraints",
                json!(["node.role == worker"]),
            ),
            ("deploy/placement/constraints", json!([])),
            ("deploy/resources/limits/memory", json!("256M")),
            ("healthcheck/start_period", json!("300s")),
        ])
        .unwrap()
}

/// What follows a key or a dash, in a random style.
fn written(value: &Value, indent: usize, random: &mut Rng) -> String {
    let comment = ["", "", " # why: 'it' is so", "\n# a line of its own\n"][random.usize(..4)];
    match value {
        Value::Object(entries) if random.u8(..4) > 0 => {
            comment.to_owned() + &block(entries, indent + random.usize(2..5), random)
        }
        Value::Array(items) if random.bool() => {
            let indent = indent + random.usize(..3);
            items
                .iter()
                .flat_map(|item| [format!("\n{:indent$}-", ""), written(item, indent, random)])
                .collect()
        }
        Value::String(text) if random.bool() && !text.contains(['#', ':']) => {
            format!(" {text}{comment}")
        }
        Value::String(text) if random.bool() => format!(" '{text}'{comment}"),
        _ => format!(" {}{comment}", value.to_string().replace("\":", "\": ")),
    }
}

fn block(entries: &serde_json::Map<String, Value>, indent: usize, random: &mut Rng) -> String {
    entries
        .iter()
        .flat_map(|(key, value)| {
            [
                format!("\n{:indent$}{key}:", ""),
                written(value, indent, random),
            ]
        })
        .collect()
}

/// A file with two equal services, and the key that they share through an anchor.
fn file(random: &mut Rng) -> (String, &'static str) {
    let mut service = service();
    if random.bool() {
        service["environment"] = json!(["GREETING=grüß # dich", "HOST=127.0.0.1"]);
    }
    if random.bool() {
        service["ports"] = json!(["8081:80"]);
    }
    let shared = random
        .choice(["image", "environment", "deploy", "command"])
        .unwrap();
    let rest = service.as_object_mut().unwrap();
    let value = rest.remove(shared).unwrap();
    let (top, first, second) = match random.u8(..3) {
        0 => (
            format!(
                "x-base: &base{}",
                written(&json!({shared: value}), 0, random)
            ),
            "<<: *base".into(),
            "<<: [*base]".into(),
        ),
        1 => (
            format!("x-base: &base{}", written(&value, 0, random)),
            format!("{shared}: *base"),
            format!("{shared}: *base"),
        ),
        _ => (
            String::new(),
            format!("{shared}: &base{}", written(&value, 4, random)),
            format!("{shared}: *base"),
        ),
    };
    let [web, twin] = [first, second].map(|line| line + &block(rest, 4, random));
    let text = format!(
        "# café\nversion: '3.8'\n{top}\nnetworks:\n  back:\nservices:\n  web:\n    {web}\n  twin:\n    {twin}\n"
    );
    (
        if random.bool() {
            text.replace('\n', "\r\n")
        } else {
            text
        },
        shared,
    )
}

/// The stack with the new value, as JSON.
fn expected(key: &str, new: &Value) -> String {
    let mut web = service();
    *key.split('/').fold(&mut web, |inner, key| &mut inner[key]) = new.clone();
    web["environment"]
        .as_object_mut()
        .unwrap()
        .retain(|_, value| !value.is_null());
    let stack = json!({"version": "3.8", "networks": {"back": null}, "services": {"web": web, "twin": service()}});
    format!("{stack:#}").replace('$', "$$")
}

/// What docker makes of a file, without its extension fields.
fn stack_config(node: &swarm_lab::Node, text: &str) -> String {
    node.write_file("/srv/stack.yml", text).unwrap();
    let config = node
        .docker(&["stack", "config", "-c", "/srv/stack.yml"])
        .unwrap();
    config.split("x-base:").next().unwrap().trim().to_owned()
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn only_the_intended_value_changes_and_undo_restores_every_byte() {
    crate::needs_a_lab!();
    let lab = swarm_lab::Lab::builder()
        .engines(&["26.1.5"])
        .managers(1)
        .up()
        .unwrap();
    let (docker, path, mut edits) = (lab.node("node1"), Path::new("/srv/stack.yml"), 0);
    for seed in 0..TRIALS {
        let mut random = Rng::with_seed(seed);
        let ((before, shared), (key, new)) = (file(&mut random), change(&mut random));
        let diff = match key {
            "networks" => service_diff(key, json!(["s_default"]), json!(["s_default", "s_back"])),
            _ => service_diff(
                key,
                service()
                    .pointer(&format!("/{key}"))
                    .cloned()
                    .unwrap_or_default(),
                new.clone(),
            ),
        };
        let case = format!("seed {seed}, {key} becomes {new}:\n{before}");
        let system = FakeSystem::for_steps(&[], vec![(path.into(), before.clone().into())]);
        let (trial, content) = (trial(&system, &Interrupts::default()), || {
            String::from_utf8(system.read(path).unwrap().unwrap()).unwrap()
        });
        if let Err(why) = block_on(trial.write_stack_file(path, &diff)) {
            assert!(
                key.starts_with(shared) && why.to_string().contains("anchor"),
                "{why}: {case}"
            );
        } else {
            let after = content();
            assert_eq!(
                stack_config(docker, &after),
                stack_config(docker, &expected(key, &new)),
                "{case}"
            );
            assert_eq!(
                after.matches("\r\n").count(),
                if before.contains('\r') {
                    after.lines().count()
                } else {
                    0
                },
                "{case}"
            );
            assert_eq!(
                after.matches("# a line").count(),
                before.matches("# a line").count(),
                "{case}"
            );
            // Only an entry that is removed takes its comment along.
            assert!(
                after.matches("# why").count() + 1 >= before.matches("# why").count(),
                "{case}"
            );
            block_on(trial.undo()).unwrap();
            edits += 1;
        }
        assert_eq!(content(), before);
    }
    println!("{edits} of {TRIALS} files were edited");
    assert!(edits > TRIALS / 2);
}
