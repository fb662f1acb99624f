//! The commands that wait for a deployment.

use crate::doctor::{install, parsed};
use crate::needs_a_lab;
use serde_json::json;
use swarm_lab::Lab;

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn only_the_last_deployment_counts() {
    needs_a_lab!();
    let lab = Lab::builder().managers(1).up().unwrap();
    let node = lab.node("node1");
    install(node);
    for (command, exit, detail) in [
        ("sleep 999", 0, "1 of 1 tasks"),
        ("false", 1, "rolled back"),
        ("sleep 998", 0, "1 of 1 tasks"),
    ] {
        let deploy =
            json!({"endpoint_mode": "dnsrr", "update_config": {"failure_action": "rollback"}});
        let web = json!({"image": swarm_lab::IMAGE, "command": command, "stop_grace_period": "1s", "deploy": deploy});
        node.write_file(
            "/stack.yml",
            json!({"version": "3.8", "services": {"web": web}}).to_string(),
        )
        .unwrap();
        node.shell(
            "docker stack deploy --resolve-image never -c /stack.yml shop",
            &[],
        )
        .unwrap();
        let verdict = parsed(
            node,
            &[
                "swarm-doctor",
                "why",
                "shop",
                "--wait",
                "100s",
                "-o",
                "json",
            ],
            None,
        );
        assert!(
            verdict.exit == exit && verdict.json["hops"].to_string().contains(detail),
            "{command}: {:#}",
            verdict.json
        );
    }
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn waiting_does_not_end_between_two_crashes() {
    needs_a_lab!();
    let lab = Lab::builder().managers(1).up().unwrap();
    let node = lab.node("node1");
    install(node);
    let create = r#"docker service create -d --no-resolve-image --restart-delay 1s "$1" sh -c 'sleep 2; exit 1'
        until [ "$(docker ps -aq)" ]; do sleep 0.1; done"#;
    node.shell(create, &[swarm_lab::IMAGE]).unwrap();
    let waited = node
        .exec(&["swarm-doctor", "run", "service", "--wait", "12s"])
        .unwrap();
    assert!(
        matches!(waited.status.code(), Some(1 | 3)),
        "{}{}",
        waited.stdout,
        waited.stderr
    );
}
