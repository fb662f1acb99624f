//! The fix that creates the ingress network again, while a service is updated and when it is killed.

use crate::doctor::install;
use crate::needs_a_lab;
use std::time::Duration;
use swarm_lab::{Lab, Node};

/// dockerd begins to set a new ingress network up before it has stored its address there, and on a busy host it can lose that race.
/// It logs this only after the managers have given it the network.
pub(crate) const LOST_RACE: &str = "failed to find a load balancer IP";

pub(crate) fn lost_races(node: &Node) -> usize {
    node.log().matches(LOST_RACE).count()
}

/// Starts the fix, and stops its process when it has taken the port away. It then waits 5 s for a rollout.
const HALFWAY: &str = r#"
    swarm-doctor fix network/subnet-overlap --level destructive --yes --confirm network/subnet-overlap=node1 --timeout 30s &
    while docker service inspect -f '{{json .Spec}}' shop | grep -q PublishedPort; do kill -0 $! || exit; sleep 0.05; done
    kill -STOP $!"#;

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn the_ingress_fix_returns_each_port_after_a_kill_and_after_an_update() {
    needs_a_lab!();
    let lab = Lab::builder().managers(1).up().unwrap();
    let node = lab.node("node1");
    install(node);
    let shell = |script: &str| {
        let command = node
            .command(&["sh", "-c", &format!("exec 2>&1\n{script}")])
            .unwrap();
        command
            .timeout(Duration::from_secs(300))
            .run()
            .unwrap()
            .stdout
    };
    let spec = || {
        node.docker(&["service", "inspect", "-f", "{{json .Spec}}", "shop"])
            .unwrap()
    };
    let create =
        "docker service create -d --no-resolve-image --name shop --replicas 0 -p 8001:80 $1 sleep 9999
        ip addr add 10.0.0.200/24 dev eth0";
    node.shell(create, &[swarm_lab::IMAGE]).unwrap();

    let said = shell(&format!(
        "{HALFWAY}; swarm-doctor run -o json; kill -KILL $!; wait"
    ));
    assert!(
        !said.contains("change/fix-interrupted"),
        "a fix that still runs is no finding: {said}"
    );
    let said = shell("swarm-doctor run -o json");
    assert!(
        said.contains("change/fix-interrupted") && said.contains("stop publishing 8001:80"),
        "{said}"
    );
    let serve = r#"swarm-doctor serve --address 127.0.0.1:9787 & trap "kill $!" EXIT
        until bash -c 'exec 3<>/dev/tcp/127.0.0.1/9787 && printf "GET /metrics HTTP/1.0\r\n\r\n" >&3 && cat <&3'; do sleep 0.2; done"#;
    for view in [
        "swarm-doctor run '!host/ipvs-missing'",
        "swarm-doctor why :8001",
        serve,
    ] {
        let said = shell(view);
        assert!(said.contains("interrupted"), "{view}: {said}");
    }
    let said = shell("swarm-doctor run '!change/fix-interrupted' -o json");
    assert!(
        said.contains("findings") && !said.contains("change/fix-interrupted"),
        "{said}"
    );
    let said = shell("swarm-doctor fix network/subnet-overlap --yes");
    assert!(spec().contains(r#""PublishedPort":8001"#), "{said}");

    let update = "until docker service update -d --label-add release=3 shop; do sleep 1; done";
    let said = shell(&format!(
        "{HALFWAY}; {update}; kill -CONT $!; wait; swarm-doctor history"
    ));
    assert!(
        spec().contains(r#""PublishedPort":8001"#) && spec().contains("release"),
        "{said}"
    );
    assert!(
        said.contains("  fixed  ") && said.contains("docker service rollback shop"),
        "{said}"
    );
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn each_node_joins_a_new_ingress_network_without_a_restart() {
    needs_a_lab!();
    let lab = Lab::builder().managers(1).workers(1).up().unwrap();
    let manager = lab.node("node1");
    install(manager);
    let has_endpoint = |node: &Node| {
        let script = "docker network inspect ingress | grep ingress-endpoint";
        node.shell(script, &[]).is_ok()
    };
    let wait_for_all = |what: &str, holds: &dyn Fn(&Node) -> bool| {
        let agree = || Ok(lab.nodes().iter().all(holds));
        lab.wait(what, Duration::from_secs(60), agree).unwrap();
    };

    wait_for_all("first endpoints", &|node| {
        has_endpoint(node) || lost_races(node) > 0
    });
    manager
        .shell("echo y | docker network rm ingress", &[])
        .unwrap();
    wait_for_all("removal of the endpoints", &|node| !has_endpoint(node));
    let earlier = Vec::from_iter(
        lab.nodes()
            .iter()
            .map(|node| (node.name(), lost_races(node))),
    );
    let has_lost_race = |node: &Node| !earlier.contains(&(node.name(), lost_races(node)));

    let fix = "swarm-doctor run ingress !host/ipvs-missing --fix=safe --yes -v --timeout 10s";
    let fixed = manager.exec(&Vec::from_iter(fix.split(' '))).unwrap();
    wait_for_all("new endpoints", &|node| {
        has_endpoint(node) || has_lost_race(node)
    });
    assert_eq!(
        fixed.success(),
        has_endpoint(manager),
        "{}{}",
        fixed.stdout,
        fixed.stderr
    );
}
