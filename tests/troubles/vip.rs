//! An entry of /etc/hosts hides the VIP of a service.

use crate::story::{Cause, NODE1, NODE2, Story};

const CAUSE: Cause<'static> = Cause {
    topic: "vip",
    check: "dns/vip-pinned-in-hosts",
    says: "maps web to",
};

const FAILED_CALL: Cause<'static> = Cause {
    check: "service/dependency-unreachable",
    says: "because its /etc/hosts has",
    ..CAUSE
};

/// Prints what a task of the client gets from the shop.
const CALL_SHOP: &str =
    "docker exec $(docker ps -ql -f name=shop_client) timeout 3 wget -qO- http://web/";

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

    story.doctor_names("node1", &CAUSE);
    story.operator_fixes("node1", "");

    story.until(
        "node1",
        "both replicas behind the name",
        &format!("[ $({CALL_OWN_SERVICE}) = 2 ]"),
    );
    story.client_can_buy_at(&[NODE1, NODE2]);
    story.doctor_finds_nothing("node1");
}

#[test]
#[ignore = "in a guest: cargo xtask troubles"]
fn a_client_on_the_worker_pins_an_old_task() {
    let story = Story::begin();
    pin_an_old_task(&story, "node2");
    story.all_nodes_show(&FAILED_CALL);
}

#[test]
#[ignore = "in a guest: cargo xtask troubles"]
fn a_client_on_the_manager_pins_an_old_task() {
    let story = Story::begin();
    pin_an_old_task(&story, "node1");

    story.record_as("vip");
    story.doctor_names("node1", &FAILED_CALL);
    story.operator_fixes("node1", "");

    story.until("node1", "an answer of the shop", CALL_SHOP);
    story.doctor_finds_nothing("node1");
}

/// Gives a client on this node the address of a task of the shop, and then replaces that task.
fn pin_an_old_task(story: &Story, node: &str) {
    let address = "docker inspect -f '{{.NetworkSettings.Networks.shop_default.IPAddress}}' $(docker ps -ql -f name=shop_web)";
    let pin = format!("extra_hosts: ['web:{}']", story.on("node1", address));
    deploy_client(story, node, &pin);
    story.until(node, "an answer of the shop", CALL_SHOP);

    story.on("node1", "docker service update --quiet --force shop_web");
    story.until(node, "no answer of the shop", &format!("! {CALL_SHOP}"));
}

#[test]
#[ignore = "in a guest: cargo xtask troubles"]
fn a_client_on_the_worker_mounts_the_file_of_its_host() {
    let story = Story::begin();
    story.on("node2", "echo '192.0.2.3 node3 web' >> /etc/hosts");
    deploy_client(&story, "node2", "volumes: ['/etc/hosts:/etc/hosts:ro']");
    story.until(
        "node2",
        "a refused call",
        &format!("{CALL_SHOP} 2>&1 | grep refused"),
    );

    story.all_nodes_show(&FAILED_CALL);
}

/// Adds a service on this node that calls the shop every two seconds. `setting` is one more line of its YAML.
fn deploy_client(story: &Story, node: &str, setting: &str) {
    let client = format!(
        "  client:
    image: lab/busybox:1
    command: sh -c 'while sleep 2; do wget -qO /dev/null -T 2 $$SHOP_URL; done'
    environment: {{ SHOP_URL: 'http://web/' }}
    stop_grace_period: 1s
    deploy: {{ placement: {{ constraints: [node.hostname == {node}] }} }}
    {setting}
"
    );
    story.deploy("shop", &[include_str!("stacks/shop.yml"), &client].concat());
}
