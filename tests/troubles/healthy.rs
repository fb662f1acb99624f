//! Nothing is wrong, and the doctor says so.

use crate::story::Story;

#[test]
#[ignore = "in a guest: cargo xtask troubles"]
fn a_default_swarm_has_no_finding() {
    let story = Story::begin();
    // A task counts once it has run for some seconds.
    story.on("node1", "sleep 15");

    story.doctor_finds_nothing("node2");
    story.record_as("healthy");
    story.doctor_finds_nothing("node1");
}
