//! The commands that change the node. Each runs once, because it needs its fault.

use super::{Cost, Row, run_once};
use swarm_lab::Node;

const FIX: &str = "fix host/ip-forward-off --level disruptive --yes";
const RESTORE: &str = "restore /root/backup.tar.zst --yes --confirm restore=node1";

fn change(node: &Node, command: &str) -> Cost {
    run_once(node, &format!("swarm-doctor {command}"))
}

pub(super) fn fix_and_undo(node: &Node) -> [Row; 2] {
    const FORWARDING: &str = "/proc/sys/net/ipv4/ip_forward";
    let forwarding = || node.shell("cat $1", &[FORWARDING]).unwrap();
    let set_forwarding = |to| node.shell("echo $2 > $1", &[FORWARDING, to]).unwrap();

    set_forwarding("0");
    let fix = change(node, FIX);
    assert_eq!(forwarding(), "1");

    let newest = "ls -t /var/lib/swarm-doctor/receipts | head -1";
    let receipt = node.shell(newest, &[]).unwrap();
    let undo = format!("undo {receipt} --level disruptive --yes --confirm {receipt}=node1");
    let undo = change(node, &undo);
    assert_eq!(forwarding(), "0");
    set_forwarding("1");
    [("socket: fix".into(), fix), ("socket: undo".into(), undo)]
}

/// Throws the swarm away, and brings it back from the backup that was timed before.
pub(super) fn restore(node: &Node) -> Row {
    let services = || node.docker(&["service", "ls", "-q"]).unwrap();
    let before = services();
    node.docker(&["swarm", "leave", "--force"]).unwrap();
    let cost = change(node, RESTORE);
    assert_eq!(services(), before);
    ("socket: restore".into(), cost)
}
