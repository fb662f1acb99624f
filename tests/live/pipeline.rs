//! The README's pipeline, from a runner that has only an account in the docker group of the manager.

use crate::needs_a_lab;
use serde_json::{Value, json};
use std::time::Duration;
use swarm_lab::{Lab, Node};

const ADD_ACCOUNT: &str =
    "useradd -m -G docker -p '*' deploy && install -d -o deploy -m 700 /home/deploy/.ssh &&
    install -o deploy -m 600 /home/admin/.ssh/authorized_keys /home/deploy/.ssh/";

/// The block of the README that begins by naming the manager.
fn commands() -> Vec<&'static str> {
    let lines = include_str!("../../README.md").lines();
    let block = lines.skip_while(|line| !line.starts_with("export DOCKER_HOST=ssh://deploy@"));
    block.take_while(|line| *line != "```").collect()
}

/// Runs these commands of the pipeline until one fails. Returns its exit code, and the output on one line.
fn run(runner: &Node, stack: &Value, steps: &[usize]) -> (i32, String) {
    runner
        .write_file("/srv/shop.yml", stack.to_string())
        .unwrap();
    let commands = commands();
    let script = [0].iter().chain(steps).map(|step| commands[*step]);
    let script = Vec::from_iter(script)
        .join("\n")
        .replace("manager1", "192.0.2.1");
    let script = format!("cd /srv; exec 2>&1\n{script}");
    let command = runner.command(&["runuser", "-u", "admin", "--", "sh", "-ec", &script]);
    let output = command
        .unwrap()
        .timeout(Duration::from_mins(6))
        .run()
        .unwrap();
    println!("{}", output.stdout);
    let text = Vec::from_iter(output.stdout.split_whitespace()).join(" ");
    (output.status.code().unwrap(), text)
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn a_release_is_judged_against_the_one_before() {
    needs_a_lab!();
    let lab = Lab::builder()
        .managers(1)
        .nodes(1)
        .systemd(true)
        .up()
        .unwrap();
    let (manager, runner) = (lab.node("node1"), lab.node("node2"));
    lab.install_doctor(&swarm_harness::built_doctor()).unwrap();
    manager.shell(ADD_ACCOUNT, &[]).unwrap();
    runner
        .shell(
            "mkdir -p /srv; runuser -u admin -- ssh deploy@192.0.2.1 true",
            &[],
        )
        .unwrap();

    let stack = |volume: &str, line: &str| {
        json!({"version": "3.8", "volumes": {volume: {}}, "services": {"work": {
            "image": swarm_lab::IMAGE,
            "command": ["sh", "-c", format!("while sleep 1; do echo {line}; done")],
            "volumes": [format!("{volume}:/data")],
            "stop_grace_period": "1s",
            "deploy": {"endpoint_mode": "dnsrr"},
        }}})
    };
    let whole = [1, 2, 3];
    assert_eq!(commands().len(), 1 + whole.len());
    for (volume, line, steps, code, words) in [
        ("orders", "done", &whole[..], 0, "Passed"),
        ("orders", "done", &[1], 0, "Plan for shop: no changes"),
        (
            "rows",
            "done",
            &whole,
            1,
            "would leave its data in shop_orders",
        ),
        (
            "orders",
            "ERROR no template",
            &whole,
            1,
            "docker service rollback --detach shop_work",
        ),
        ("rows", "done", &[2, 3], 1, "its data stayed in shop_orders"),
    ] {
        let (exit, text) = run(runner, &stack(volume, line), steps);
        assert!(
            exit == code && text.contains(words),
            "{words}: {exit}: {text}"
        );
    }

    let same = stack("orders", "done");
    let (exit, text) = run(runner, &same, &whole);
    assert!(exit == 0, "the return to the old volume: {text}");

    runner
        .write_file(
            "/srv/swarm-doctor.toml",
            r#"urls = ["http://192.0.2.2:9/"]"#,
        )
        .unwrap();
    let (exit, text) = run(runner, &same, &[2, 3]);
    assert!(
        exit == 3 && text.contains("add --config swarm-doctor.toml"),
        "{exit}: {text}"
    );
}
