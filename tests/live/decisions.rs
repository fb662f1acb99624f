//! Repairs that run on a plain yes become decisions where they would lift a ban, open a port or repeat work.

use crate::costs::{shell, swarm};
use crate::harm::{CREATE, fix};
use crate::needs_a_lab;
use crate::terminal::Session;
use std::time::Duration;
use swarm_bench::printed_confirmation;
use swarm_lab::{Lab, Node};

const LIMIT: Duration = Duration::from_secs(120);
const DAEMON_JSON: &str = "/etc/docker/daemon.json";
const STATE: &str =
    "iptables -S; iptables -t nat -S; cat /proc/sys/net/ipv4/ip_forward; pidof dockerd || true";

/// A script has to get a question with all these words, and the node has to stay as it is.
#[track_caller]
fn expect_decision(node: &Node, check: &str, words: &[&str]) {
    let before = shell(node, STATE);
    let said = fix(node, "disruptive", check);
    let said = Vec::from_iter(said.split_whitespace()).join(" ");

    assert!(printed_confirmation(&said).is_some(), "{said}");
    for words in words {
        assert!(said.contains(words), "no {words:?} in {said}");
    }
    assert_eq!(shell(node, STATE), before);
}

#[track_caller]
fn wait_for(lab: &Lab, node: &Node, script: &str) {
    lab.wait(script, LIMIT, || Ok(node.shell(script, &[]).is_ok()))
        .unwrap();
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn no_repair_of_the_network_lets_in_whom_somebody_has_shut_out() {
    needs_a_lab!();
    let lab = swarm(1, 1);
    let (manager, worker) = (lab.node("node1"), lab.node("node2"));
    shell(
        manager,
        &format!(
            "{CREATE} --name site --network app --constraint node.hostname==node1 -p mode=host,published=8000,target=80 lab/busybox:1 httpd -f -p 80"
        ),
    );

    shell(
        manager,
        "nft 'table inet guard { set banned { type ipv4_addr; elements = { 203.0.113.9 }; };
            chain input { type filter hook input priority 0; ip saddr @banned drop; }; }'
        iptables -t nat -F; iptables -t nat -A POSTROUTING -d 203.0.113.7 -j SNAT --to-source 192.0.2.1",
    );
    expect_decision(manager, "host/docker-chains-missing", &["8000/tcp of site"]);

    // A ban that comes while the question is open leads to another question.
    shell(manager, "nft delete table inet guard");
    let mut asked = Session::running(manager, "swarm-doctor fix host/docker-chains-missing");
    asked.sees("Type node1 to confirm");
    shell(manager, "iptables -A INPUT -p tcp --dport 8000 -j DROP");
    asked.types("node1\n");
    asked.sees("Not applied yet");
    asked.sees("Type node1 to confirm");
    asked.types("n\n");
    assert_eq!(asked.exit_code(), Some(1));

    // The rule for one destination stays in front.
    shell(manager, "iptables -F INPUT");
    let check = "host/docker-chains-missing";
    let value = printed_confirmation(&fix(manager, "disruptive", check)).unwrap();
    let said = fix(manager, "disruptive", &format!("{check} --confirm {value}"));
    let rules = shell(manager, "iptables -t nat -S POSTROUTING");
    let (own, of_bridge) = (
        rules.find("SNAT"),
        rules.find("docker_gwbridge -j MASQUERADE"),
    );
    assert!(own.is_some() && own < of_bridge, "{rules}\n{said}");

    shell(
        manager,
        "iptables -A INPUT -p tcp --dport 8000 -j DROP; echo 0 > /proc/sys/net/ipv4/conf/eth0/forwarding",
    );
    expect_decision(manager, "host/ip-forward-off", &["8000/tcp of site"]);
    shell(manager, "echo 1 > /proc/sys/net/ipv4/conf/eth0/forwarding");

    for ban in [
        "iptables -A INPUT -s 192.0.2.0/24 -p udp --dport 4789 -j DROP",
        // The rule for the port hides the one for the subnet.
        "iptables -A INPUT -p udp --dport 4789 -j DROP; iptables -A INPUT -s 192.0.2.0/24 -p udp --dport 4000:5000 -j DROP",
    ] {
        shell(manager, &format!("iptables -F INPUT; {ban}"));
        expect_decision(
            manager,
            "host/firewall-drops-swarm",
            &["which a rule singles out"],
        );
    }

    shell(
        manager,
        "iptables -F INPUT; iptables -A INPUT -i eth0 -p tcp --dport 2377 -j DROP",
    );
    // The undo of a proven fix would cut the worker off, and so replace its task.
    shell(
        manager,
        "iptables -I INPUT -m state --state ESTABLISHED -j ACCEPT",
    );
    shell(
        manager,
        &format!(
            "{CREATE} --name queue --constraint node.hostname==node2 lab/busybox:1 sleep 9999"
        ),
    );
    let said = fix(manager, "safe", "host/firewall-drops-swarm");
    let undo = "swarm-doctor undo $(ls /var/lib/swarm-doctor/receipts | tail -1) --yes";
    let refusal = shell(manager, &format!("COLUMNS=900 {undo} 2>&1 || true"));
    assert!(
        refusal.contains("replaces tasks of queue"),
        "{said}\n{refusal}"
    );
    let value = printed_confirmation(&refusal).expect(&refusal);
    shell(
        manager,
        &format!("{undo} --confirm {value}; iptables -D INPUT 1; docker service rm queue"),
    );

    shell(
        worker,
        "docker swarm leave; iptables -A INPUT -p tcp --dport 7946 -j DROP",
    );
    wait_for(&lab, manager, "docker node ls | grep Down");
    expect_decision(
        manager,
        "host/firewall-drops-swarm",
        &["taken 192.0.2.2 out of the swarm"],
    );
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn a_node_that_was_removed_is_not_let_in_again() {
    needs_a_lab!();
    let lab = swarm(1, 2);
    let (manager, worker) = (lab.node("node1"), lab.node("node2"));
    for node in [manager, worker] {
        wait_for(
            &lab,
            node,
            "docker network inspect ingress | grep 192.0.2.3",
        );
    }
    shell(manager, "docker node rm --force node3");

    for node in [worker, manager] {
        shell(
            node,
            "iptables -A INPUT -i eth0 -p udp --dport 4789 -j DROP",
        );
        let check = "host/firewall-drops-swarm";
        expect_decision(node, check, &["taken 192.0.2.3 out of the swarm"]);
        let [skipped, refused] = ["safe", "disruptive"].map(|level| fix(node, level, check));
        let wanted = printed_confirmation(&refused);
        assert_eq!(printed_confirmation(&skipped), wanted, "{skipped}");
    }
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn a_start_of_dockerd_names_what_it_would_repeat_wake_or_open() {
    needs_a_lab!();
    let lab = swarm(1, 1);
    let (node, worker) = (lab.node("node1"), lab.node("node2"));
    let check = "engine/daemon-json-malformed";
    let fail_on_comma = |node: &Node| {
        node.write_file(DAEMON_JSON, r#"{"debug": false,}"#)
            .unwrap();
        assert!(node.start_engine(&[]).is_err());
    };

    node.stop_engine().unwrap();
    node.start_engine(&["--ip", "127.0.0.1"]).unwrap();
    node.stop_engine().unwrap();

    // These were written together with the comma, so no engine has used them.
    let pending =
        r#"{"hosts": ["unix:///var/run/docker.sock", "tcp://0.0.0.0:2375"], "icc": true,}"#;
    node.write_file(DAEMON_JSON, pending).unwrap();
    assert!(node.start_engine(&[]).is_err());
    shell(
        node,
        "echo DOCKER_OPTS=--iptables=false >> /etc/default/docker",
    );
    expect_decision(
        node,
        check,
        &[
            "has published ports only on 127.0.0.1",
            "opens its API to the network",
            r#""icc": true and --iptables false"#,
        ],
    );
    shell(
        node,
        &format!("sed -i '$d' /etc/default/docker; rm {DAEMON_JSON}"),
    );
    node.start_engine(&[]).unwrap();
    wait_for(&lab, node, "docker node ls");

    worker.stop_engine().unwrap();
    fail_on_comma(worker);
    expect_decision(worker, check, &["has interrupted a job"]);

    shell(
        node,
        "docker node update --availability pause node2
        docker service create -d --no-resolve-image --name payout --constraint node.hostname==node1 --mode replicated-job --stop-grace-period 1s lab/busybox:1 sleep 9999
        create='docker service create -d --no-resolve-image --endpoint-mode dnsrr --constraint node.hostname==node1 --stop-grace-period 1s'
        $create --name migrate --restart-condition on-failure lab/busybox:1 sleep 9999
        $create --name queue -p mode=host,published=5672,target=5672 lab/busybox:1 sleep 9999
        $create --detach=false -q --update-monitor 1s --name slow --replicas 2 --update-delay 1h lab/busybox:1 sleep 9999
        docker service create -d --no-resolve-image --name rows --mount src=rows,dst=/data --stop-grace-period 1s lab/busybox:1 sleep 9999
        docker service update -d --no-resolve-image --env-add VERSION=2 slow
        run='docker run -d --stop-timeout 1'
        $run --name import --restart on-failure lab/busybox:1 sleep 9999
        $run --name retired --restart always lab/busybox:1 sleep 9999; docker stop retired
        $run --name cache --restart unless-stopped -p 0.0.0.0:6379:6379 lab/busybox:1 sleep 9999
        iptables -A INPUT -p tcp --dport 6379 -j DROP; iptables -I FORWARD -s 203.0.113.9 -j DROP",
    );
    wait_for(
        &lab,
        node,
        "[ $(docker ps | grep -c -E 'payout|migrate|queue') = 3 ]",
    );

    node.stop_engine().unwrap();
    expect_decision(node, "engine/unreachable", &["stopped dockerd on purpose"]);

    fail_on_comma(node);
    expect_decision(
        node,
        check,
        &[
            "payout was interrupted",
            "migrate was interrupted",
            "goes on with the update of slow",
            "no constraint of rows names its node",
            "queue may publish its port",
            "import was interrupted",
            "stopped the container retired",
            "cache may publish its port",
            "cache starts with dockerd",
            "would no longer guard containers",
        ],
    );

    shell(
        node,
        "touch -d yesterday /var/lib/docker/swarm/docker-state.json",
    );
    expect_decision(node, check, &["did not use at its last start"]);

    shell(
        node,
        "mkdir /root/state; mv /var/lib/docker/swarm /root/state",
    );
    expect_decision(node, check, &["it may start empty"]);
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn an_unlock_is_a_decision_only_if_it_repeats_work() {
    needs_a_lab!();
    let lab = swarm(1, 0);
    let node = lab.node("node1");
    shell(
        node,
        "docker swarm update --autolock; docker swarm unlock-key -q > /root/key",
    );
    let unlock_after_restart = || {
        node.stop_engine().unwrap();
        node.start_engine(&[]).unwrap();
        wait_for(&lab, node, "docker info | grep 'Swarm: locked'");
        fix(node, "disruptive", "--key-stdin < /root/key")
    };

    let said = unlock_after_restart();
    assert!(said.contains("Fixed 1"), "{said}");

    shell(
        node,
        "docker service create -d --no-resolve-image --name payout --mode replicated-job --stop-grace-period 1s lab/busybox:1 sleep 9999",
    );
    wait_for(&lab, node, "docker ps | grep payout");
    let said = unlock_after_restart();
    assert!(said.contains("payout was interrupted"), "{said}");
    shell(node, "docker info | grep 'Swarm: locked'");
}
