//! A worker joins, and /var/log/messages says that it could not create its ingress network.

use crate::story::{Cause, NODE1, NODE2, Story};

#[test]
#[ignore = "in a guest: cargo xtask troubles"]
fn the_routes_of_the_worker_leave_no_subnet_for_its_bridge() {
    let story = Story::without_shop(1);
    story.on("node2", "docker swarm leave");
    story.until("node2", "no bridge", "docker network rm docker_gwbridge");
    story.until("node1", "no old entry", "docker node rm --force node2");

    // Such routes come with a company's VPN.
    story.on(
        "node2",
        "ip route add 172.16.0.0/12 dev eth0; ip route add 192.168.0.0/16 dev eth0",
    );
    story.deploy("shop", include_str!("stacks/shop.yml"));
    story.client_can_buy_at(&[NODE1]);

    let token = story.on("node1", "docker swarm join-token -q worker");
    story
        .node("node2")
        .docker(&["swarm", "join", "--token", &token, NODE1])
        .unwrap();
    story.until(
        "node2",
        "the error in the log",
        "grep 'Failed creating ingress network' /var/log/messages",
    );
    story.client_fails_at(NODE2);

    story.record_as("ingress");
    story.doctor_names(
        "node2",
        &Cause {
            topic: "ingress",
            check: "network/ingress-missing",
            says: "ingress",
        },
    );
    story.operator_fixes("node2", "");

    story.client_can_buy_at(&[NODE1, NODE2]);
    story.doctor_finds_nothing("node2");
}
