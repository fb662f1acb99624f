//! `why STACK --wait` after each of three deployments.

use crate::live::doctor::{install, parsed};
use crate::live::needs_a_lab;
use serde_json::json;
use swarm_lab::Lab;

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn only_the_last_deployment_counts() {
    needs_a_lab!();
    let lab = Lab::builder().managers(1).up().unwrap();
    let node = lab.node("node1");
    install(node);
    for (command, exit, detail) in
        [("sleep 999", 0, "1 of 1 tasks"), ("false", 1, "rolled back"), ("sleep 998", 0, "1 of 1 tasks")]
    {
        let deploy = json!({"endpoint_mode": "dnsrr", "update_config": {"failure_action": "rollback"}});
        let web = json!({"image": swarm_lab::IMAGE, "command": command, "stop_grace_period": "1s", "deploy": deploy});
        node.write_file("/stack.yml", json!({"version": "3.8", "services": {"web": web}}).to_string())
            .unwrap();
        node.shell("docker stack deploy --resolve-image never -c /stack.yml shop", &[]).unwrap();
        let verdict = parsed(node, &["swarm-doctor", "why", "shop", "--wait", "100s", "-o", "json"], None);
        assert!(
            verdict.exit == exit && verdict.json["hops"].to_string().contains(detail),
            "{command}: {:#}",
            verdict.json
        );
    }
}
