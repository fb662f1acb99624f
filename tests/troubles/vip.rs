//! The hostname of each task is the name of its service, so its /etc/hosts hides the VIP.

use crate::story::{Cause, NODE1, NODE2, Story};

/// Prints how many replicas answer a task that calls its own service.
const CALL_OWN_SERVICE: &str = "docker exec $(docker ps -ql -f name=shop_web) \
    sh -c 'for _ in 1 2 3 4; do wget -qO- http://web/; done' | sort -u | wc -l";

#[test]
#[ignore = "in a guest: cargo xtask troubles"]
fn each_task_reaches_only_itself_under_the_name_of_its_service() {
    let story = Story::without_shop(1);
    story.deploy(
        "shop",
        &include_str!("stacks/shop.yml").replace("    ports:", "    hostname: web\n    ports:"),
    );
    story.client_can_buy_at(&[NODE1, NODE2]);
    assert_eq!(story.on("node1", CALL_OWN_SERVICE), "1");

    story.record_as("vip");
    story.doctor_names(
        "node1",
        &Cause {
            topic: "vip",
            check: "dns/vip-pinned-in-hosts",
            says: "maps web to",
        },
    );
    story.operator_fixes("node1", "");

    story.until(
        "node1",
        "both replicas behind the name",
        &format!("[ $({CALL_OWN_SERVICE}) = 2 ]"),
    );
    story.client_can_buy_at(&[NODE1, NODE2]);
    story.doctor_finds_nothing("node1");
}
