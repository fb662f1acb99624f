//! Somebody has switched live-restore on, and dockerd no longer starts in its swarm.

use crate::story::{Cause, NODE1, NODE2, Story};

#[test]
#[ignore = "in a guest: cargo xtask troubles"]
fn the_engine_of_the_manager_does_not_start() {
    let story = Story::begin();
    let manager = story.node("node1");
    manager.stop_engine().unwrap();
    manager
        .write_file(
            "/etc/docker/daemon.json",
            "{\n  \"live-restore\": true\n}\n",
        )
        .unwrap();
    assert!(
        manager.start_engine(&[]).is_err(),
        "dockerd starts with live-restore"
    );
    story.client_fails_at(NODE1);

    story.record_as("live-restore");
    story.doctor_names(
        "node1",
        &Cause {
            topic: "live-restore",
            check: "engine/live-restore",
            says: "cannot start",
        },
    );
    story.operator_fixes("node1", "");

    story.client_can_buy_at(&[NODE1, NODE2]);
    story.doctor_finds_nothing("node1");
}
