//! A fix names what it will cost, prevents what it can, and refuses the rest unless somebody accepts it.

use crate::doctor::install;
use crate::harm::CREATE;
use crate::moved::restart_with;
use crate::needs_a_lab;
use crate::terminal::Session;
use std::time::Duration;
use swarm_bench::printed_confirmation;
use swarm_lab::{Lab, Node};

const LIMIT: Duration = Duration::from_secs(300);
const DOCTOR: &str = "swarm-doctor run --timeout 10s";
const UNATTENDED: &str = "--fix=disruptive --yes";

/// Only a restart of dockerd brings its chains back.
const FLUSH_NAT: &str = "iptables -t nat -F; iptables -t nat -X";

/// What people do on a node beside the swarm, and a restart of dockerd would undo.
const CHANGES_BY_HAND: &str = "\
docker run -d --restart on-failure --name retired lab/busybox:1 sleep 9999
docker stop -t 0 retired
docker create --name unit -v /rows lab/busybox:1 sh -c 'touch /rows/one; exec sleep 9999'
docker start unit
until docker exec unit test -e /rows/one; do sleep 1; done
docker run -d --restart always --name chosen -p 80 lab/busybox:1 sleep 9999
iptables -I FORWARD -p tcp --dport 5432 -j DROP";

pub(super) fn swarm(managers: usize, workers: usize) -> Lab {
    let lab = Lab::builder()
        .managers(managers)
        .workers(workers)
        .up()
        .unwrap();
    for node in lab.nodes() {
        install(node);
        node.write_file(
            "/etc/swarm-doctor.toml",
            r#"checks = ["!host/ipvs-missing"]"#,
        )
        .unwrap();
    }
    shell(lab.node("node1"), "docker network create -d overlay app");
    lab
}

#[track_caller]
pub(super) fn shell(node: &Node, script: &str) -> String {
    node.shell(&format!("set -e\n{script}"), &[]).unwrap()
}

/// Starts a server with a row in /data on a node, and does not pin it there.
fn start_database(lab: &Lab, node: &str, name: &str, options: &str) {
    let manager = lab.node("node1");
    shell(
        manager,
        &format!(
            "{CREATE} --name {name} --network app --constraint node.hostname=={node} {options} lab/busybox:1 httpd -f -p 8000 -h /data"
        ),
    );
    shell(
        manager,
        &format!(
            "docker service update -d --no-resolve-image --constraint-rm node.hostname=={node} {name}"
        ),
    );
    shell(
        lab.node(node),
        &format!("docker exec $(docker ps -q -f name={name}) sh -c 'echo kept > /data/row'"),
    );
}

fn has_row(node: &Node, name: &str) -> bool {
    node.shell(
        "docker exec $(docker ps -q -f name=$1) grep kept /data/row",
        &[name],
    )
    .is_ok()
}

/// Returns the exit code and the output, without wrapped lines.
fn doctor(node: &Node, options: &str) -> (i32, String) {
    let line = format!("COLUMNS=900 {DOCTOR} {options} 2>&1");
    let output = node
        .command(&["sh", "-c", &line])
        .unwrap()
        .timeout(LIMIT)
        .run()
        .unwrap();
    (output.status.code().unwrap(), output.stdout)
}

fn one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[track_caller]
fn expect(node: &Node, options: &str, exit: i32, words: &str) -> String {
    let (code, said) = doctor(node, options);
    println!("{} $ {options}\n{said}", node.name());
    assert!(
        code == exit && one_line(&said).contains(words),
        "exit {code}, or no {words:?}"
    );
    said
}

#[track_caller]
fn expect_refusal(node: &Node, options: &str, words: &str) -> String {
    let history = shell(node, "swarm-doctor history");
    let said = expect(node, &format!("{UNATTENDED} {options}"), 5, words);
    assert_eq!(shell(node, "swarm-doctor history"), history);
    said
}

/// Runs the fix twice: to get the value of `--confirm`, and with that value.
#[track_caller]
fn decide(node: &Node, options: &str, exit: i32, words: &str) -> String {
    let (_, said) = doctor(node, &format!("{UNATTENDED} {options}"));
    let value = printed_confirmation(&said).expect(&said);
    expect(
        node,
        &format!("--fix --yes --confirm {value} {options}"),
        exit,
        words,
    )
}

#[track_caller]
fn wait_for_report(lab: &Lab, node: &Node, words: &str) {
    let mut report = String::new();
    let waited = lab.wait(words, LIMIT / 2, || {
        report = doctor(node, "-v").1;
        Ok(one_line(&report).contains(words))
    });
    assert!(waited.is_ok(), "no {words:?} in {report}");
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn a_restart_brings_back_the_key_the_containers_and_the_data() {
    needs_a_lab!();
    let lab = swarm(1, 1);
    let manager = lab.node("node1");
    start_database(
        &lab,
        "node1",
        "orders",
        "--mount src=rows,dst=/data -p mode=host,published=8000,target=8000",
    );
    shell(
        manager,
        "docker run -d --stop-timeout 1 --name wiki lab/busybox:1 sleep 9999",
    );
    shell(
        manager,
        "docker run -d --stop-timeout 1 --name import lab/busybox:1 sh -c '! mkdir /begun || sleep 9999'",
    );
    shell(
        manager,
        "docker swarm update --autolock=true; docker swarm unlock-key -q > /root/key",
    );
    shell(manager, FLUSH_NAT);
    wait_for_report(
        &lab,
        manager,
        "the container wiki on node1 would stay stopped",
    );

    let with_key = "--key-stdin < /root/key";
    expect_refusal(manager, "", "node1 would start locked");
    expect_refusal(manager, "--key-stdin < /etc/hosts", "not the unlock key");

    shell(
        manager,
        "docker node update --label-add swarm-doctor.no-auto-fix=true node1",
    );
    expect_refusal(manager, with_key, "forbids unattended fixes");
    shell(
        manager,
        "docker node update --label-rm swarm-doctor.no-auto-fix node1",
    );

    expect_refusal(
        manager,
        with_key,
        "this stops import, orders, wiki on node1",
    );
    decide(manager, with_key, 0, "Fixed 1, 0 left");
    shell(manager, "docker exec wiki true; docker node ls");
    assert!(has_row(manager, "orders"));

    // The pin is no reason to end a later drain.
    shell(manager, "docker node update --availability drain node1");
    wait_for_report(&lab, manager, "--availability active");
    expect_refusal(manager, "", "An earlier fix has pinned orders");
    decide(manager, "", 0, "Fixed: ");
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn data_that_no_pin_protects_needs_a_decision() {
    needs_a_lab!();
    let lab = swarm(1, 1);
    let (manager, worker) = (lab.node("node1"), lab.node("node2"));
    start_database(
        &lab,
        "node2",
        "stock",
        "--mount src=rows,dst=/data -p mode=host,published=8002,target=8000",
    );
    start_database(
        &lab,
        "node1",
        "orders",
        "--mount dst=/data -p mode=host,published=8000,target=8001",
    );
    wait_for_report(&lab, manager, "--publish-add");

    let said = expect_refusal(manager, "", "orders keeps /data in an anonymous volume");
    let commands = said
        .lines()
        .skip_while(|line| !line.contains("docker pause"))
        .take(3);
    shell(manager, &commands.collect::<Vec<_>>().join("\n"));
    wait_for_report(&lab, manager, "--publish-add");
    decide(manager, "", 0, "Fixed: ");
    assert!(has_row(manager, "orders"));

    shell(
        worker,
        "mkdir /srv/conf; docker tag lab/busybox:1 own:1; docker run -d --restart always --name off own:1 sleep 9999; docker stop -t 0 off",
    );
    for options in [
        "once --restart-condition none lab/busybox:1",
        "untagged own:1",
        "site --mount type=bind,src=/srv/conf,dst=/conf,ro lab/busybox:1",
    ] {
        shell(
            manager,
            &format!("{CREATE} --constraint node.hostname==node2 --name {options} sleep 9999"),
        );
    }
    shell(
        worker,
        &format!("mv /srv/conf /srv/old; docker rmi -f own:1; {CHANGES_BY_HAND}; {FLUSH_NAT}"),
    );

    let said = one_line(&expect_refusal(
        worker,
        "",
        "stock keeps its volume rows on node2",
    ));
    for words in [
        "restart policy of once",
        "task of untagged on node2",
        "/srv/conf no longer exists",
        "stopped the container off",
        "stopped the container retired",
        "container unit on node2 has files in an anonymous volume",
        "container chosen on node2 may get another port",
        "--dport 5432",
    ] {
        assert!(said.contains(words), "{words}");
    }
    assert!(!said.contains("restart policy of stock"));

    worker
        .write_file("/etc/docker/daemon.json", r#"{"data-root": "/srv/docker"}"#)
        .unwrap();
    expect_refusal(worker, "", r#"would activate "data-root""#);
    assert!(has_row(worker, "stock"));
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn policies_stay_and_another_deploy_is_not_blamed_on_the_fix() {
    needs_a_lab!();
    let lab = swarm(1, 1);
    let manager = lab.node("node1");
    shell(
        manager,
        &format!("{CREATE} --name shop --mode global --network app lab/busybox:1 httpd -f -p 80"),
    );
    shell(
        manager,
        &format!(
            "{CREATE} --name blog --network app --restart-delay 1s lab/busybox:1 httpd -f -p 80"
        ),
    );

    let policy = shell(
        manager,
        "iptables -I DOCKER-USER -i docker_gwbridge -o eth0 -j REJECT
         iptables -I DOCKER-USER -i docker_gwbridge -d 192.0.2.3 -p tcp --dport 3128 -j RETURN
         iptables -S DOCKER-USER",
    );
    expect(manager, UNATTENDED, 0, "look like a policy");
    assert_eq!(shell(manager, "iptables -S DOCKER-USER"), policy);

    shell(
        manager,
        "iptables -A INPUT -s 192.0.2.7 -p udp --dport 4789 -j ACCEPT; iptables -A INPUT -p udp --dport 4789 -j DROP",
    );
    let mut session = Session::running(manager, &format!("{DOCTOR} --fix"));
    session.sees("Apply this fix");
    session.sees("/q");
    shell(
        manager,
        "docker service update -d --no-resolve-image --args false blog",
    );
    session.types("y\n");
    while session.sees_one_of(&["Fixed until", "/q"]) == "/q" {
        session.types("q\n");
    }
    assert_ne!(session.exit_code(), Some(5));

    let rules = shell(manager, "iptables -S INPUT");
    assert!(
        rules.contains("-s 192.0.2.2/32") && !rules.contains("/24"),
        "{rules}"
    );
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn a_move_keeps_the_data_of_a_worker_and_can_be_resumed() {
    needs_a_lab!();
    let lab = swarm(1, 1);
    let (manager, worker) = (lab.node("node1"), lab.node("node2"));
    lab.start_ssh().unwrap();
    start_database(&lab, "node2", "orders", "--mount src=orders,dst=/data");
    start_database(
        &lab,
        "node2",
        "stock",
        "--mount src=stock,dst=/data --constraint node.id==$(docker node inspect -f '{{.ID}}' node2)",
    );

    restart_with(&lab, &["192.0.2.11", "192.0.2.2"]);
    shell(
        manager,
        "docker run -d --stop-timeout 1 --name wiki lab/busybox:1 sleep 9999",
    );
    lab.wait("swarm's empty copy", LIMIT, || {
        Ok(shell(manager, "docker ps").contains("orders"))
    })
    .unwrap();

    let options = "--all-nodes --via ssh --hosts /root/hosts --advertise-addr 192.0.2.11 \
                   --fix=destructive --yes --confirm swarm/stale-advertise-addr=node1";
    shell(worker, "iptables -I OUTPUT -p tcp --dport 2377 -j REJECT");
    expect(
        manager,
        options,
        5,
        "orders keeps its volume orders on node2",
    );
    shell(worker, "iptables -D OUTPUT 1");
    expect(manager, options, 0, "each worker has joined");

    shell(manager, "docker exec wiki true");
    assert!(has_row(worker, "orders") && has_row(worker, "stock"));
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn a_manager_counts_the_votes_and_the_data_of_the_others() {
    needs_a_lab!();
    let lab = swarm(3, 0);
    let manager = lab.node("node1");
    start_database(&lab, "node2", "orders", "--mount src=rows,dst=/data");
    start_database(
        &lab,
        "node1",
        "cache",
        "--mount type=tmpfs,dst=/data -p mode=host,published=8000,target=8000",
    );

    lab.node("node3").stop_engine().unwrap();
    shell(manager, FLUSH_NAT);
    wait_for_report(&lab, manager, "1 of 3 managers would be left");
    expect_refusal(manager, "", "1 of 3 managers would be left");

    for other in ["node2", "node3"] {
        shell(lab.node(other), "ip link set eth0 down");
    }
    shell(manager, "ip neigh flush dev eth0");
    wait_for_report(&lab, manager, "does not have a leader");
    let mut session = Session::running(manager, "COLUMNS=300 swarm-doctor fix swarm/lost-quorum");
    session.sees("orders keeps its volume rows on the lost manager 192.0.2.2");
    session.sees("is the one that is cut off");
    session.sees("gone for good?");
    session.types("q\n");
    assert_eq!(session.exit_code(), Some(1));
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn a_script_does_not_repeat_a_fix_that_has_failed() {
    needs_a_lab!();
    let lab = swarm(1, 0);
    let manager = lab.node("node1");
    // Its second start fails, so no update of it can succeed until that is mended.
    let server = "sh -c 'mkdir /state/started && exec httpd -f -p 8000'";
    shell(
        manager,
        &format!(
            "{CREATE} --name shop --network app --update-monitor 20s -d --restart-delay 2s --mount src=state,dst=/state -p mode=host,published=8000,target=8001 lab/busybox:1 {server}"
        ),
    );
    wait_for_report(&lab, manager, "--publish-add");
    decide(manager, "", 5, "rolled back");

    shell(
        manager,
        "docker run --rm -v state:/state lab/busybox:1 rmdir /state/started",
    );
    wait_for_report(&lab, manager, "--publish-add");
    expect_refusal(
        manager,
        "service/target-port-closed",
        "the same change has just failed",
    );
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn a_confirmation_fits_only_the_change_that_it_was_printed_for() {
    needs_a_lab!();
    let lab = swarm(1, 0);
    let manager = lab.node("node1");
    start_database(
        &lab,
        "node1",
        "first",
        "--mount src=first,dst=/data -p mode=host,published=8001,target=1",
    );
    wait_for_report(&lab, manager, "--publish-add");
    let value = printed_confirmation(&expect_refusal(manager, "", "only you know")).unwrap();

    start_database(
        &lab,
        "node1",
        "other",
        "--mount dst=/data -p mode=host,published=8002,target=1",
    );
    wait_for_report(&lab, manager, "other keeps /data in an anonymous volume");
    expect(
        manager,
        &format!("--fix --yes --confirm {value}"),
        5,
        "Fixed 1",
    );
    assert!(has_row(manager, "first") && has_row(manager, "other"));
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn dockerd_restarts_last_and_each_server_saves_first() {
    needs_a_lab!();
    let lab = swarm(1, 0);
    let manager = lab.node("node1");
    // dockerd would kill it after 10 s, and the shell in front of it passes no signal on.
    let server = "trap 'sleep 12; echo saved >> /data/log; exit' TERM; httpd -p 80; while sleep 1; do :; done";
    manager.write_file("/srv/server", server).unwrap();
    shell(
        manager,
        &format!(
            "{CREATE} --name slow --network app --stop-grace-period 30s -p mode=host,published=8000,target=80 --mount src=log,dst=/data \
             --mount type=bind,src=/srv/server,dst=/server,ro lab/busybox:1 sh -c 'sh /server; echo ended'"
        ),
    );

    // Old engines have a rule for a container's connections to itself, which docker-proxy serves anyway.
    let state = || {
        shell(
            manager,
            "docker ps -q; iptables -t nat -S | grep -v '/32 .*MASQUERADE' | sort -u",
        )
    };
    let before = state();
    shell(manager, "iptables -t nat -F");
    decide(manager, "", 0, "Fixed 1");
    assert_eq!(state(), before);

    shell(manager, FLUSH_NAT);
    expect_refusal(manager, "", "this stops slow on node1");
    decide(manager, "", 0, "Fixed 1");
    shell(
        manager,
        "docker run --rm -v log:/data lab/busybox:1 grep saved /data/log",
    );
}
