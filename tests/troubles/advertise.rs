//! A node comes back with another address, and still advertises the old one.

use crate::story::{Cause, NODE1, Story};

const NEW_ADDRESS: &str = "192.0.2.22";

const CAUSE: Cause<'static> = Cause {
    topic: "advertise",
    check: "swarm/stale-advertise-addr",
    says: "192.0.2.2",
};

#[test]
#[ignore = "in a guest: cargo xtask troubles"]
fn the_worker_has_got_another_address() {
    let story = Story::begin();
    story.node("node2").stop_engine().unwrap();
    story.on(
        "node2",
        &format!("ip addr flush dev eth0; ip addr add {NEW_ADDRESS}/24 dev eth0"),
    );
    story.node("node2").start_engine(&[]).unwrap();
    story.client_fails_at(NEW_ADDRESS);

    story.record_as("advertise");
    story.doctor_names("node2", &CAUSE);
    story.operator_fixes("node2", "");

    story.client_can_buy_at(&[NODE1, NEW_ADDRESS]);
    story.doctor_finds_nothing("node2");
}
