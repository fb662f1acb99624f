//! What the next `--fix` finds after one that has failed, or has lost its ssh connection.

use super::doctor::{install, run_as};
use super::harm::{CREATE, fix};
use super::needs_a_lab;
use super::terminal::Session;
use std::time::Duration;
use swarm_lab::{Lab, Node};

const NEEDS_PASSWORD: &str = r#"[ -n "$DB_PASSWORD" ] || { echo "error: DB_PASSWORD is not set"; exit 1; }
[ "$DB_PASSWORD" = tulip-seven ] && exec sleep 9999"#;

const STACK: &str = r#"version: "3.8"
services:
  web:
    image: lab/busybox:1
    command: httpd -f -p 8081
    stop_grace_period: 1s
    ports:
      - {target: 80, published: 8000, mode: host}
    deploy:
      endpoint_mode: dnsrr
      placement: {constraints: [node.hostname==node1]}
"#;

/// A manager, and a worker from which the user reaches it over ssh.
fn two_nodes() -> Lab {
    let lab = Lab::builder().managers(1).workers(1).up().unwrap();
    lab.nodes().iter().for_each(install);
    lab.start_ssh().unwrap();
    lab
}

fn wait_for_report(lab: &Lab, node: &Node, words: &str) {
    let is_there = || Ok(node.exec(&["swarm-doctor", "run"])?.stdout.contains(words));
    lab.wait(words, Duration::from_secs(120), is_there).unwrap();
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn a_mistyped_password_is_asked_for_again() {
    needs_a_lab!();
    let lab = two_nodes();
    let (manager, worker) = (lab.node("node1"), lab.node("node2"));
    let service =
        "-d --name api --restart-delay 1s --update-monitor 5s --constraint node.hostname==node1";
    manager
        .shell(
            &format!(r#"{CREATE} {service} lab/busybox:1 sh -c "$1""#),
            &[NEEDS_PASSWORD],
        )
        .unwrap();
    for (password, verdict) in [("tulip-sevn", "Failed: "), ("tulip-seven", "Fixed: ")] {
        wait_for_report(&lab, manager, "DB_PASSWORD");
        let mut session =
            Session::running(worker, "swarm-doctor run --all-nodes --fix --timeout 10s");
        if session.sees_one_of(&["Which way?", "Value of DB_PASSWORD"]) == "Which way?" {
            session.types("2\n");
            session.sees("Value of DB_PASSWORD");
        }
        session.types(&format!("{password}\n"));
        session.decides("api");
        while session.sees_one_of(&[verdict, "/q"]) != verdict {
            session.types("q\n");
        }
        session.exit_code();
    }
    assert!(
        !manager
            .shell(
                "swarm-doctor history; cat /var/lib/swarm-doctor/receipts/*/journal*",
                &[]
            )
            .unwrap()
            .contains("tulip")
    );
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn a_lost_connection_leaves_a_receipt_that_knows_of_the_stack_file() {
    needs_a_lab!();
    let lab = two_nodes();
    let (manager, worker) = (lab.node("node1"), lab.node("node2"));
    lab.nodes()
        .iter()
        .for_each(|node| node.write_file("/srv/shop.yml", STACK).unwrap());
    worker.shell("chmod 444 /srv/shop.yml", &[]).unwrap();
    manager
        .shell(
            "docker stack deploy --resolve-image never -c /srv/shop.yml shop",
            &[],
        )
        .unwrap();
    wait_for_report(&lab, manager, "--publish-add");

    let mut session = Session::running(
        worker,
        "COLUMNS=300 swarm-doctor run --all-nodes --fix --timeout 10s --stack /srv/shop.yml",
    );
    session.sees("is read-only");
    session.decides("8081");
    let is_applied = || {
        Ok(manager
            .docker(&["service", "inspect", "shop_web"])?
            .contains(r#""TargetPort": 8081"#))
    };
    lab.wait("the update", Duration::from_secs(60), is_applied)
        .unwrap();
    manager
        .shell(
            "iptables -I INPUT -p tcp --dport 22 -j REJECT --reject-with tcp-reset",
            &[],
        )
        .unwrap();
    session.sees("The change may");
    assert_eq!(session.exit_code(), Some(5));
    assert_eq!(worker.read_file("/srv/shop.yml").unwrap(), STACK.as_bytes());

    manager.shell("iptables -D INPUT 1", &[]).unwrap();
    wait_for_report(&lab, manager, "was interrupted");
    assert_eq!(
        run_as(worker, &["--all-nodes"], None).causes()[0],
        "change/fix-interrupted"
    );
    let said = fix(manager, "safe", "");
    assert!(
        said.contains("target: 8081") && said.contains("Left: make the same change"),
        "{said}"
    );
    assert!(
        manager
            .shell("swarm-doctor history", &[])
            .unwrap()
            .contains("until the next deploy")
    );
}
