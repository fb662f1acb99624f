//! A run makes no needless request that dockerd answers with an error in its log.

use crate::doctor::install;
use crate::needs_a_lab;
use swarm_lab::Lab;

/// A service that is only on ingress, one on an overlay, and failed tasks whose containers are gone. Nothing in the containers
/// answers at the address of their name server.
const SERVICES: &str = r#"
docker network create -d overlay quiet
create() { docker service create -q -d --no-resolve-image --stop-grace-period 1s --dns 127.0.0.99 "$@"; }
create --name published -p 8080:80 lab/busybox:1 sleep 100000
create --name member --network quiet --endpoint-mode dnsrr --container-label swarm-doctor.app=redis lab/busybox:1 sleep 100000
create --name ended --replicas 2 --restart-condition none lab/busybox:1 false
count() { docker service ps --format '{{.CurrentState}}' $2 | grep -c "$1"; }
until [ "$(count Running 'published member')$(count Failed ended)" = 22 ]; do sleep 0.2; done
docker container prune -f
"#;

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn a_run_asks_for_no_unknown_name_and_no_removed_container() {
    needs_a_lab!();
    let lab = Lab::builder().managers(1).up().unwrap();
    let node = lab.node("node1");
    install(node);
    node.shell(SERVICES, &[]).unwrap();
    let before = node.log().len();
    // On a busy host, the list of containers can take longer than the default timeout.
    node.shell(
        "swarm-doctor collect --timeout 30s -f /root/quiet.tar.zst",
        &[],
    )
    .unwrap();
    let log = node.log();
    let errors: Vec<&str> = log[before..]
        .lines()
        .filter(|line| line.contains("[resolver]") || line.contains("logs call failed"))
        .collect();
    assert_eq!(errors, [""; 0]);
    // Older engines do not log a question that fails.
    let bundle =
        swarm_doctor::bundle::read_from(&node.read_file("/root/quiet.tar.zst").unwrap()[..])
            .unwrap();
    let snapshot = swarm_facts::Snapshot::from_bundle(&bundle);
    let answers = snapshot.hosts[0]
        .containers
        .get()
        .unwrap()
        .iter()
        .flat_map(|container| &container.netns.get().unwrap().answers);
    assert_eq!(
        answers
            .map(|answer| answer.name.as_str())
            .collect::<Vec<_>>(),
        ["member", "tasks.member"]
    );
}
