//! A probe is newer than a line in the engine's log.

use crate::doctor::{install, run};
use crate::needs_a_lab;
use swarm_lab::Lab;

const CHECK: &str = "network/gossip-join-failed";

/// Logs what engine 29.7.2 writes when a firewall rejects its connection to the address.
const LOG_FAILURE: &str = r#"
error="failed to send a TCP message during bulk sync: dial tcp $1:7946: connect: no route to host"
line="time=\"$(date -u +%FT%T.%NZ)\" level=error msg=\"Error in responding to bulk sync from node $1: $error\""
echo "$(date '+%b %e %T') $(hostname) dockerd[$(pgrep -x dockerd)]: $line" >> /var/log/messages
"#;

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn an_address_that_only_the_log_names_is_tried_again() {
    needs_a_lab!();
    let lab = Lab::builder().managers(1).workers(1).up().unwrap();
    let (manager, worker) = (lab.node("node1"), lab.node("node2"));
    install(worker);
    let unknown = "192.0.2.77";
    worker.shell(LOG_FAILURE, &[unknown]).unwrap();
    assert_eq!(run(worker).status(CHECK), "error");

    manager
        .shell(r#"ip address add "$1/24" dev eth0"#, &[unknown])
        .unwrap();
    worker.shell("ip neigh flush all", &[]).unwrap();
    assert_eq!(run(worker).status(CHECK), "healthy");
}
