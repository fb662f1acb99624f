//! Healthy swarms of several shapes: every finding is a false alarm, except a missing kernel module.

use std::time::Duration;

use anyhow::{Result, ensure};
use swarm_lab::{IMAGE, Lab, Node};

use crate::fault::Swarm;
use crate::report::Report;
use crate::run::Bench;
use crate::scene::Scene;

/// A way to build a swarm.
struct Shape {
    name: &'static str,
    swarm: Swarm,
    /// What each node does before it joins. `$1` is its number.
    prepare: &'static str,
    /// Options of `docker swarm init`.
    init: &'static str,
    /// Options of `docker swarm init` and `docker swarm join`.
    each: &'static str,
}

const fn formed(name: &'static str, managers: usize, workers: usize) -> Shape {
    Shape {
        name,
        swarm: Swarm {
            managers,
            workers,
            nodes: 0,
        },
        prepare: "",
        init: "",
        each: "",
    }
}

/// Three nodes that form their swarm with options.
const fn with_options(
    name: &'static str,
    prepare: &'static str,
    init: &'static str,
    each: &'static str,
) -> Shape {
    Shape {
        name,
        swarm: Swarm {
            managers: 0,
            workers: 0,
            nodes: 3,
        },
        prepare,
        init,
        each,
    }
}

/// The shapes, used in turn.
const SHAPES: [Shape; 8] = [
    formed("one node", 1, 0),
    formed("three managers", 3, 0),
    formed("one manager, two workers", 1, 2),
    formed("three managers, two workers", 3, 2),
    with_options(
        "IPv6 addresses",
        "ip -6 addr add 2001:db8::$1/64 dev eth0 nodad",
        "",
        "",
    ),
    with_options(
        "an interface for overlay packets",
        "ip link add link eth0 name data0 type macvlan mode bridge
         ip link set data0 up
         ip addr add 198.51.100.$1/24 dev data0",
        "",
        "--data-path-addr data0",
    ),
    with_options("a data path port", "", "--data-path-port 7789", ""),
    with_options(
        "address pools and autolock",
        "",
        "--default-addr-pool 10.200.0.0/16 --default-addr-pool-mask-length 26 --autolock",
        "",
    ),
];

/// Names of services and their options of `docker service create`.
const SERVICES: [(&str, &[&str]); 4] = [
    ("vip", &["--replicas", "2"]),
    ("dnsrr", &["--endpoint-mode", "dnsrr"]),
    (
        "host",
        &[
            "--publish",
            "mode=host,target=80,published=8081",
            "--mode",
            "global",
        ],
    ),
    ("ingress", &["--publish", "8080:80", "--replicas", "2"]),
];

const DRAIN: &str = "a drain";

/// Changes that are in progress while the doctor runs.
const CHANGES: [(&str, &str); 4] = [
    (
        "a rolling update",
        "docker service update -d -q --no-resolve-image --env-add A=1 ingress",
    ),
    ("a start of tasks", "docker service scale -d vip=6"),
    (
        DRAIN,
        "docker node update --availability drain $(docker node ls -q | tail -n 1)",
    ),
    ("a removal", "docker service rm dnsrr host"),
];

/// Starts healthy swarms until the doctor has run `runs` times; returns every finding.
pub fn healthy(bench: &Bench, runs: usize, progress: impl Fn(&str)) -> Result<Vec<String>> {
    let mut alarms = Vec::new();
    let mut done = 0;
    for shape in SHAPES.iter().cycle() {
        if done >= runs {
            break;
        }
        let scene = Scene::up(shape.swarm, bench)?;
        if shape.swarm.managers == 0 {
            shape.form(&scene.lab)?;
        }
        let mut examine = |state: &str, node: &Node| -> Result<()> {
            let report = Report::of(node, &[])?;
            done += 1;
            let place = format!("{} of {}, {state}", node.name(), shape.name);
            let findings = report.lines();
            progress(&format!(
                "{place}: exit {}, {} findings",
                report.exit,
                findings.len()
            ));
            alarms.extend(findings.into_iter().map(|line| format!("{place}: {line}")));
            // What a change leaves unknown, time resolves.
            let wait = ["run", "--wait", "60s"].map(str::to_owned);
            let settled = if report.exit == 0 {
                report
            } else {
                Report::of(node, &wait)?
            };
            if settled.exit != 0 {
                alarms.push(format!(
                    "{place}: exit {}: {:?}",
                    settled.exit,
                    settled.unknown()
                ));
            }
            Ok(())
        };
        for node in scene.lab.nodes() {
            examine("no services", node)?;
        }
        start_services(&scene.lab)?;
        for node in scene.lab.nodes() {
            examine("with services", node)?;
        }
        for (node, (change, script)) in scene.lab.nodes().iter().cycle().zip(CHANGES) {
            // Without another node to take the tasks, a drain is a fault.
            if change == DRAIN && scene.lab.nodes().len() == 1 {
                continue;
            }
            scene.lab.node("node1").shell(script, &[])?;
            examine(&format!("during {change}"), node)?;
        }
    }
    Ok(alarms)
}

fn start_services(lab: &Lab) -> Result<()> {
    let manager = lab.node("node1");
    manager.docker(&["network", "create", "-d", "overlay", "app"])?;
    for (name, flags) in SERVICES {
        let common = [
            "service",
            "create",
            "-q",
            "-d",
            "--no-resolve-image",
            "--network",
            "app",
        ];
        let task = ["--name", name, IMAGE, "httpd", "-f", "-p", "80"];
        manager.docker(&[&common[..], flags, &task].concat())?;
    }
    lab.wait("running services", Duration::from_secs(60), || {
        let states = manager.docker(&["service", "ls", "--format", "{{.Replicas}}"])?;
        Ok(states
            .lines()
            .all(|line| line.split('/').next() == line.split('/').nth(1)))
    })
}

impl Shape {
    /// Forms the swarm with its options, and waits for gossip.
    fn form(&self, lab: &Lab) -> Result<()> {
        let first = &lab.nodes()[0];
        for (node, number) in lab.nodes().iter().zip(1..) {
            node.shell(self.prepare, &[&number.to_string()])?;
        }
        let init = format!(
            "docker swarm init --advertise-addr $1 {} {}",
            self.init, self.each
        );
        first.shell(&init, &[first.address()])?;
        let token = first.docker(&["swarm", "join-token", "--quiet", "worker"])?;
        for node in &lab.nodes()[1..] {
            let join = format!(
                "docker swarm join --token $1 --advertise-addr $2 {} $3:2377",
                self.each
            );
            node.shell(&join, &[&token, node.address(), first.address()])?;
        }
        for node in lab.nodes() {
            lab.wait("full gossip", Duration::from_secs(60), || {
                let peers = node.docker(&[
                    "network",
                    "inspect",
                    "ingress",
                    "--format",
                    "{{len .Peers}}",
                ])?;
                Ok(peers == lab.nodes().len().to_string())
            })?;
        }
        ensure!(first.docker(&["node", "ls", "-q"])?.lines().count() == lab.nodes().len());
        Ok(())
    }
}
