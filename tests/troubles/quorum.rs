//! One of two managers is gone, so the swarm has no leader.

use crate::story::{Cause, NODE1, Story};

const CAUSE: Cause<'static> = Cause {
    topic: "quorum",
    check: "swarm/lost-quorum",
    says: "no leader",
};

#[test]
#[ignore = "in a guest: cargo xtask troubles"]
fn the_host_of_the_other_manager_is_gone() {
    let story = Story::with_two_managers();

    let too_early = [
        "swarm-doctor",
        "run",
        "--fix",
        "--force-new-cluster",
        "--yes",
    ];
    let refusal = story.node("node1").exec(&too_early).unwrap();
    assert_eq!(refusal.status.code(), Some(5), "{}", refusal.stderr);
    assert!(
        refusal.stderr.contains("the swarm has a leader"),
        "{}",
        refusal.stderr
    );

    story.node("node2").power_off().unwrap();
    wait_until_the_leader_is_lost(&story);
    // A real fix waits for this itself, but the demo sees only the recorded entry.
    story.until(
        "node1",
        "that the other host does not answer ARP",
        "ip neigh show 192.0.2.2 | grep -e FAILED -e INCOMPLETE",
    );

    story.record_as("quorum");
    story.doctor_names("node1", &CAUSE);
    story.operator_fixes("node1", "--force-new-cluster");

    the_swarm_takes_orders_again(&story);
    story.until(
        "node1",
        "the removal of the lost manager",
        "docker node rm --force node2",
    );
    story.until(
        "node1",
        "a healthy swarm",
        "swarm-doctor run --fail-on warning",
    );
    story.doctor_finds_nothing("node1");
}

#[test]
#[ignore = "in a guest: cargo xtask troubles"]
fn the_other_manager_has_left_with_force() {
    recover_after("docker swarm leave --force");
}

#[test]
#[ignore = "in a guest: cargo xtask troubles"]
fn the_other_manager_has_created_a_swarm_of_its_own() {
    recover_after(
        "docker swarm leave --force; docker swarm init --advertise-addr eth0 > /dev/null",
    );
}

fn recover_after(script_on_other_manager: &str) {
    let story = Story::with_two_managers();
    story.lab().start_ssh().unwrap();
    story.on("node2", script_on_other_manager);
    wait_until_the_leader_is_lost(&story);

    story.doctor_names("node1", &CAUSE);
    let screen = story.operator_fixes("node1", "");
    assert!(
        screen.contains("has left"),
        "the plan does not say why node2 counts as gone"
    );
    assert!(!screen.contains("switch it on"), "node2 is running");

    the_swarm_takes_orders_again(&story);
}

fn wait_until_the_leader_is_lost(story: &Story) {
    story.until(
        "node1",
        "no leader",
        "docker node ls 2>&1 | grep 'does not have a leader'",
    );
}

fn the_swarm_takes_orders_again(story: &Story) {
    story.on(
        "node1",
        "docker service update --detach --label-add recovered=true shop_web",
    );
    story.client_can_buy_at(&[NODE1]);
}

#[test]
#[ignore = "in a guest: cargo xtask troubles"]
fn the_only_manager_has_initialised_the_swarm_again() {
    let story = Story::begin();
    story.on(
        "node1",
        "docker swarm leave --force; docker swarm init --advertise-addr eth0 > /dev/null",
    );
    let pinned = "replicas: 2\n      placement: { constraints: [node.hostname == node2] }";
    story.deploy(
        "shop",
        &include_str!("stacks/shop.yml").replace("replicas: 2", pinned),
    );
    story.until(
        "node1",
        "gossip of the earlier swarm",
        "grep -i 'no installed keys could decrypt' /var/log/messages",
    );
    story.client_fails_at(NODE1);

    let bundles = story.save_all_nodes();
    assert_eq!(bundles.len(), 2);
    let report = story.examine("node1", &[]);
    assert_eq!(report["findings"][0]["check"], "swarm/foreign-gossip");
}
