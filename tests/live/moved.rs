//! Nodes that have moved, swapped their addresses or left. After the remedy, tasks have to reach each other over the overlay.
//!
//! Each test takes one way to the remedy. With `SWARM_DOCTOR_HOLD=300` it takes all, and tries the overlay again after that many seconds.

use super::doctor::{install, run_as};
use super::members::run_printed;
use super::needs_a_lab;
use super::terminal::Session;
use serde_json::Value;
use std::thread;
use std::time::Duration;
use swarm_lab::{Lab, Node};

const LIMIT: Duration = Duration::from_secs(240);
const STALE: &str = "swarm/stale-advertise-addr";
const THIS_NODE: &[&str] = &[];
const ALL_NODES: &[&str] = &["--all-nodes", "--via", "ssh", "--hosts", "/root/hosts"];

const DEPLOY: &str = "echo hello | docker secret create greeting -
    docker network create -d overlay app
    docker service create -d --no-resolve-image --stop-grace-period 1s --name web --mode global --endpoint-mode dnsrr \
        --network app --secret greeting --hostname '{{.Node.Hostname}}' lab/busybox:1 httpd -f -p 80 -h /run/secrets";

#[derive(Clone, Copy, Debug)]
enum Way {
    Typed(&'static [&'static str]),
    Fixed(&'static [&'static str]),
}

/// Breaks and repairs a new swarm for each way. `trial` returns the nodes that have to work afterwards.
fn each_way(managers: usize, workers: usize, ways: &[Way], trial: fn(&Lab, Way) -> &[Node]) {
    let hold = std::env::var("SWARM_DOCTOR_HOLD")
        .ok()
        .map(|seconds| Duration::from_secs(seconds.parse().unwrap()));
    thread::scope(|scope| {
        for way in &ways[..if hold.is_some() { ways.len() } else { 1 }] {
            scope.spawn(move || {
                let lab = Lab::builder()
                    .managers(managers)
                    .workers(workers)
                    .up()
                    .unwrap();
                lab.nodes().iter().for_each(install);
                lab.start_ssh().unwrap();
                lab.node("node1").shell(DEPLOY, &[]).unwrap();
                lab.wait("traffic before the fault", LIMIT, || {
                    Ok(carries_traffic(lab.nodes()))
                })
                .unwrap();
                let members = trial(&lab, *way);
                lab.wait(&format!("traffic after {way:?}"), LIMIT, || {
                    Ok(carries_traffic(members))
                })
                .unwrap();
                if let Some(hold) = hold {
                    thread::sleep(hold);
                    assert!(carries_traffic(members), "{way:?}");
                    let report = run_as(&members[0], &[], None);
                    assert_ne!(report.exit, 1, "{way:?}: {}", report.first());
                }
            });
        }
    });
}

/// Whether the swarm has just these nodes, and the task on the first one fetches the secret from the tasks on the others.
fn carries_traffic(nodes: &[Node]) -> bool {
    let states = nodes[0].shell("timeout 10 docker node ls --format '{{.Status}}'", &[]);
    let fetches = |other: &Node| {
        let addr = other
            .shell(
                "docker inspect -f '{{.NetworkSettings.Networks.app.IPAddress}}' $(docker ps -q)",
                &[],
            )
            .ok()?;
        nodes[0]
            .shell(
                "docker exec $(docker ps -q) timeout 8 wget -qO- \"http://$1/greeting\"",
                &[&addr],
            )
            .ok()
    };
    states.is_ok_and(|states| states.lines().eq(vec!["Ready"; nodes.len()]))
        && nodes[1..]
            .iter()
            .all(|other| fetches(other).as_deref() == Some("hello"))
}

/// Restarts all engines, with these addresses in the order of the nodes.
pub(super) fn restart_with(lab: &Lab, addrs: &[&str]) {
    lab.nodes()
        .iter()
        .rev()
        .for_each(|node| node.stop_engine().unwrap());
    for (node, addr) in lab.nodes().iter().zip(addrs) {
        node.shell(
            "ip addr flush dev eth0; ip addr add $1/24 dev eth0; echo \"$2\" > /root/hosts",
            &[addr, &addrs.join("\n")],
        )
        .unwrap();
    }
    for node in lab.nodes() {
        // The engine of a worker without its address exits again.
        node.shell(
            "/etc/init.d/docker start < /dev/null > /dev/null 2>&1 || true",
            &[],
        )
        .unwrap();
    }
    let answers = || {
        Ok(lab
            .node("node1")
            .shell("timeout 5 docker version", &[])
            .is_ok())
    };
    lab.wait("the engine of node1", LIMIT, answers).unwrap();
}

/// The first root cause, once its summary has these words.
fn first_cause(lab: &Lab, node: &str, flags: &[&str], words: &str) -> Value {
    let mut first = Value::Null;
    let named = lab.wait(words, LIMIT, || {
        first = run_as(lab.node(node), flags, None).json["findings"][0].take();
        Ok(first["summary"]
            .as_str()
            .is_some_and(|summary| summary.contains(words)))
    });
    assert!(named.is_ok(), "{first:#}");
    first
}

/// Types the steps of a remedy, or its alternative, at a terminal where a question is answered with the name of the node.
fn type_steps(lab: &Lab, finding: &Value, alternative: bool) -> String {
    let mut said = String::new();
    for step in finding["remedy"]["steps"].as_array().unwrap() {
        if (step["alternative"] == true) == alternative {
            let node = lab.node(step["node"].as_str().unwrap());
            let commands: Vec<_> = step["commands"]
                .as_array()
                .unwrap()
                .iter()
                .filter_map(Value::as_str)
                .collect();
            let at_terminal = "swarm-doctor() { (hostname; echo n) | script -qec \"NO_COLOR=1 COLUMNS=300 swarm-doctor $*\" /dev/null; }";
            said += &run_script(
                node,
                &[
                    swarm_bench::HOST_COMMANDS,
                    at_terminal,
                    &commands.join("\n"),
                ]
                .join("\n"),
            );
        }
    }
    said
}

fn run_script(node: &Node, script: &str) -> String {
    let output = node
        .command(&["bash", "-c", script])
        .unwrap()
        .timeout(LIMIT)
        .run()
        .unwrap();
    println!(
        "{}: {}\n{}{}",
        node.name(),
        script.lines().last().unwrap(),
        output.stdout,
        output.stderr
    );
    output.stdout + &output.stderr
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn the_only_manager_gets_its_old_address_back() {
    needs_a_lab!();
    let ways = [
        Way::Fixed(THIS_NODE),
        Way::Fixed(ALL_NODES),
        Way::Typed(THIS_NODE),
        Way::Typed(ALL_NODES),
    ];
    each_way(1, 1, &ways, |lab, way| {
        restart_with(lab, &["192.0.2.11", "192.0.2.2"]);
        let (Way::Typed(flags) | Way::Fixed(flags)) = way;
        let cause = first_cause(lab, "node1", flags, "advertises 192.0.2.1,");
        for (guard, warning) in [
            (
                "INPUT -d 192.0.2.11 -p tcp --dport 5432",
                "closes 5432/tcp at its present address",
            ),
            (
                "DOCKER-USER -m conntrack --ctorigdst 192.0.2.11",
                "may guard only its present addresses",
            ),
        ] {
            let script = format!(
                "iptables -I {guard} -j DROP; COLUMNS=900 swarm-doctor run --fix=disruptive --yes 2>&1 || true; iptables -D {guard} -j DROP"
            );
            let said = lab.node("node1").shell(&script, &[]).unwrap();
            assert!(said.contains(warning), "{said}");
        }
        match way {
            Way::Typed(_) => type_steps(lab, &cause, false),
            Way::Fixed(_) => crate::harm::decide(lab.node("node1"), &flags.join(" ")),
        };
        lab.nodes()
    });
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn the_only_manager_moves_when_its_old_address_is_gone() {
    needs_a_lab!();
    each_way(
        1,
        2,
        &[
            Way::Fixed(ALL_NODES),
            Way::Fixed(THIS_NODE),
            Way::Typed(THIS_NODE),
            Way::Typed(ALL_NODES),
        ],
        |lab, way| {
            lab.node("node1")
                .docker(&["node", "update", "--label-add", "disk=ssd", "node2"])
                .unwrap();
            // node3 becomes a stranger, and gets the address of the manager.
            lab.node("node3").docker(&["swarm", "leave"]).unwrap();
            lab.node("node1")
                .docker(&["node", "rm", "--force", "node3"])
                .unwrap();
            restart_with(lab, &["192.0.2.11", "192.0.2.2", "192.0.2.1"]);
            let (Way::Typed(flags) | Way::Fixed(flags)) = way;
            let cause = first_cause(lab, "node1", flags, "advertises 192.0.2.1,");
            let fix = format!(
                "swarm-doctor run --fix=destructive --advertise-addr 192.0.2.11 --yes --confirm {STALE}=node1 {}",
                flags.join(" ")
            );
            let said = match way {
                Way::Typed(_) => type_steps(lab, &cause, true),
                Way::Fixed(_) => run_script(lab.node("node1"), &fix),
            };
            if matches!(way, Way::Fixed(ALL_NODES)) {
                assert!(said.contains("each worker has joined"), "{said}");
            } else {
                run_printed(lab, &said);
            }
            assert_eq!(
                lab.node("node1")
                    .docker(&["node", "inspect", "-f", "{{.Spec.Labels.disk}}", "node2"])
                    .unwrap(),
                "ssd"
            );
            &lab.nodes()[..2]
        },
    );
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn all_nodes_come_up_in_another_subnet() {
    needs_a_lab!();
    each_way(
        1,
        2,
        &[
            Way::Fixed(ALL_NODES),
            Way::Typed(THIS_NODE),
            Way::Typed(ALL_NODES),
        ],
        |lab, way| {
            restart_with(lab, &["198.51.100.1", "198.51.100.2", "198.51.100.3"]);
            let (Way::Typed(flags) | Way::Fixed(flags)) = way;
            let cause = first_cause(lab, "node1", flags, "the subnet changed from 192.0.2.0/24");
            if let Way::Typed(_) = way {
                type_steps(lab, &cause, false);
            } else {
                let fix = format!(
                    "printf 'node1\\nq\\n' | script -qec 'swarm-doctor run --fix {}' /dev/null",
                    flags.join(" ")
                );
                assert!(
                    run_script(lab.node("node1"), &fix).contains("Fixed until the next reboot")
                );
            }
            lab.nodes()
        },
    );
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn two_managers_swap_their_addresses() {
    needs_a_lab!();
    each_way(
        3,
        0,
        &[Way::Typed(ALL_NODES), Way::Typed(THIS_NODE)],
        |lab, way| {
            restart_with(lab, &["192.0.2.1", "192.0.2.3", "192.0.2.2"]);
            let (Way::Typed(flags) | Way::Fixed(flags)) = way;
            let cause_on = |node| {
                first_cause(
                    lab,
                    node,
                    flags,
                    "node2 and node3 have swapped IP addresses",
                )
            };
            let cause = cause_on("node1");
            if flags == ALL_NODES {
                assert_eq!(cause["remedy"], cause_on("node3")["remedy"]);
            }
            type_steps(lab, &cause, false);
            lab.nodes()
        },
    );
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn one_of_two_managers_leaves() {
    needs_a_lab!();
    each_way(2, 1, &[Way::Typed(THIS_NODE)], |lab, _| {
        lab.node("node1")
            .docker(&["swarm", "leave", "--force"])
            .unwrap();
        let undecided = first_cause(
            lab,
            "node2",
            THIS_NODE,
            "has left it or its dockerd is stopped",
        );
        assert_eq!(
            undecided["remedy"]["steps"][1]["commands"][0],
            "swarm-doctor run --all-nodes"
        );
        type_steps(
            lab,
            &first_cause(lab, "node2", &["--all-nodes"], "node1 left it"),
            false,
        );

        // A forced cluster can leave gossip dead (moby#36860). The page of the check then advises a restart.
        let members = &lab.nodes()[1..];
        if lab
            .wait("the overlay", LIMIT / 4, || Ok(carries_traffic(members)))
            .is_err()
        {
            run_script(&members[0], "swarm-doctor run -v");
            members[0].stop_engine().unwrap();
            members[0].start_engine(&[]).unwrap();
        }
        members
    });
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn a_swarm_on_loopback_moves_with_its_services() {
    needs_a_lab!();
    let lab = Lab::builder().managers(0).nodes(2).up().unwrap();
    let manager = lab.node("node1");
    install(manager);
    manager
        .shell(
            "docker swarm init --advertise-addr 127.0.0.1 --listen-addr 127.0.0.1",
            &[],
        )
        .unwrap();
    manager.shell(DEPLOY, &[]).unwrap();

    let fix = "swarm-doctor run --fix=destructive --yes --confirm swarm/local-advertise-addr=node1";
    let said = run_script(manager, fix);
    assert!(said.contains("Fixed: the swarm has moved"), "{said}");

    let token = manager
        .docker(&["swarm", "join-token", "-q", "worker"])
        .unwrap();
    lab.node("node2")
        .docker(&["swarm", "join", "--token", &token, "192.0.2.1"])
        .unwrap();
    lab.wait("traffic", LIMIT, || Ok(carries_traffic(lab.nodes())))
        .unwrap();
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn a_manager_that_was_initialised_again_brings_its_worker_in() {
    needs_a_lab!();
    let lab = Lab::builder().managers(1).workers(1).up().unwrap();
    lab.nodes().iter().for_each(install);
    lab.start_ssh().unwrap();
    let manager = lab.node("node1");
    manager
        .shell(
            "docker swarm leave --force; sleep 5; docker swarm init --advertise-addr eth0",
            &[],
        )
        .unwrap();
    manager.shell(DEPLOY, &[]).unwrap();
    first_cause(&lab, "node1", THIS_NODE, "initialised again");

    let mut fix = Session::running(manager, "swarm-doctor run --fix");
    fix.sees("over ssh?");
    fix.types("y\n");
    fix.sees("Type node2 to confirm");
    fix.types("node2\n");
    fix.sees("Fixed 1");
    lab.wait("traffic", LIMIT, || Ok(carries_traffic(lab.nodes())))
        .unwrap();
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn a_second_manager_with_the_address_of_the_first_joins_again() {
    needs_a_lab!();
    let lab = Lab::builder().managers(1).nodes(1).up().unwrap();
    let (first, second) = (lab.node("node1"), lab.node("node2"));
    install(first);
    first.shell(DEPLOY, &[]).unwrap();
    let token = first
        .docker(&["swarm", "join-token", "-q", "manager"])
        .unwrap();
    run_script(
        second,
        &format!("docker swarm join --advertise-addr 192.0.2.1 --token {token} 192.0.2.1"),
    );
    lab.wait("no leader", LIMIT, || {
        Ok(first
            .shell("docker node ls 2>&1 | grep 'does not have a leader'", &[])
            .is_ok())
    })
    .unwrap();

    let cause = first_cause(&lab, "node1", THIS_NODE, "dials itself");
    for step in cause["remedy"]["steps"].as_array().unwrap() {
        let node = if step["node"] == "node1" {
            first
        } else {
            second
        };
        for command in step["commands"].as_array().unwrap() {
            let command = command.as_str().unwrap().replace("ADDRESS", "192.0.2.2");
            run_script(
                node,
                &format!("cd /root; {}", command.replace("TOKEN", &token)),
            );
        }
    }
    lab.wait("traffic", LIMIT, || Ok(carries_traffic(lab.nodes())))
        .unwrap();
}
