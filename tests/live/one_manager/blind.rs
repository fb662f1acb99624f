//! A doctor that cannot read the output, the files or the sockets of a task.

use super::start_manager;
use crate::doctor::parsed;
use crate::needs_a_lab;

const CHECK: &str = "service/requests-failing";

/// Starts the service with its arguments as options, and waits for its container.
const START: &str = r#"
docker service create -d -q --no-resolve-image --stop-grace-period 0s --name talker "$@" lab/busybox:1 sh -c 'echo $((6 * 7)); sleep 1000'
until docker service ps talker | grep -q 'Running  *Running'; do sleep 0.2; done"#;
const REMOVE: &str = r#"docker service rm talker; while [ -n "$(docker ps -aq -f name=talker)" ]; do sleep 0.2; done"#;

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn what_cannot_be_read_is_unknown() {
    needs_a_lab!();
    let lab = start_manager();
    let node = lab.node("node1");

    let verdict = |wrapper: &[&str]| {
        let report = parsed(
            node,
            &[wrapper, &["swarm-doctor", "run", CHECK, "-o", "json"]].concat(),
            None,
        );
        format!("{} {}", report.status(CHECK), report.exit)
    };
    let shown = || node.shell("swarm-doctor show talker", &[]).unwrap();
    let gelf = [
        "--log-driver=gelf",
        "--log-opt=gelf-address=udp://127.0.0.1:12201",
    ];

    node.shell(START, &gelf).unwrap();
    assert_eq!(verdict(&[]), "healthy 0");
    assert!(
        shown().lines().any(|line| line.ends_with("  42")),
        "{}",
        shown()
    );
    for denied in [
        "--bounding-set=-sys_admin",
        "--bounding-set=-sys_ptrace,-chown",
    ] {
        assert_eq!(verdict(&["setpriv", denied]), "unknown 3", "{denied}");
    }
    node.shell(REMOVE, &[]).unwrap();

    node.shell(
        START,
        &[&gelf[..], &["--log-opt=cache-disabled=true"]].concat(),
    )
    .unwrap();
    assert_eq!(verdict(&[]), "unknown 3");
    assert!(shown().contains("cache-disabled"), "{}", shown());
    node.shell(REMOVE, &[]).unwrap();

    // A power failure leaves zeros in a log.
    node.shell(START, &["--log-driver=json-file"]).unwrap();
    let damage = "log=$(docker inspect -f '{{.LogPath}}' $(docker ps -q -f name=talker))
        until test -s $log; do sleep 0.1; done; dd if=/dev/zero of=$log bs=8 count=1 conv=notrunc";
    node.shell(damage, &[]).unwrap();
    // Newer engines skip the damage without telling their client.
    let is_told = node
        .shell("docker logs --tail 100 $(docker ps -q -f name=talker)", &[])
        .is_err();
    assert_eq!(
        verdict(&[]),
        if is_told { "unknown 3" } else { "healthy 0" }
    );
    node.shell(REMOVE, &[]).unwrap();
}
