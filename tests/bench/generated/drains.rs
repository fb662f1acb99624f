//! Drains a node of generated swarms, and compares what happens with what `preflight --drain` predicted.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, Result};
use lab::{Lab, Node};

use super::parts::Random;
use crate::fault::Swarm;
use crate::report::Report;
use crate::run::Bench;
use crate::scene::Scene;

/// The number of tasks of each service that would lose some.
type Left = BTreeMap<String, u64>;

/// Drains a node of so many swarms; returns each wrong prediction.
///
/// # Errors
/// If a swarm cannot be set up.
pub fn drains(bench: &Bench, count: u64, seed: u64, progress: impl Fn(&str)) -> Result<Vec<String>> {
    let scene = Scene::up(Swarm::default(), bench)?;
    let (lab, manager) = (&scene.lab, scene.lab.node("node1"));
    let mut wrong = Vec::new();
    for number in 0..count {
        let random = &mut Random::new(seed, number);
        let script = services(manager, random)?;
        manager.shell(&script, &[])?;
        let (before, node) = (settled(lab)?, random.pick(lab.nodes()).name());
        let predicted = predicted(manager, node)?;
        manager.docker(&["node", "update", "--availability", "drain", node])?;
        let mut real = settled(lab)?;
        real.retain(|service, left| before.get(service) > Some(left));
        let line = format!("{number}: without {node}, predicted {predicted:?}, real {real:?}");
        progress(&line);
        wrong.extend((predicted != real).then(|| format!("{line}\n{script}")));
        manager.shell(
            r#"docker service rm $(docker service ls -q); docker node update --availability active "$1""#,
            &[node],
        )?;
        lab.wait("empty nodes", Duration::from_secs(60), || {
            Ok(lab.nodes().iter().all(|node| node.docker(&["ps", "-q"]).is_ok_and(|ids| ids.is_empty())))
        })?;
    }
    Ok(wrong)
}

/// A script that labels the nodes and creates five services.
fn services(manager: &Node, random: &mut Random) -> Result<String> {
    let memory: u64 = manager.docker(&["info", "--format", "{{.MemTotal}}"])?.parse()?;
    let reserve = format!("--reserve-memory {}", memory * 2 / 5);
    let limits = [
        "",
        "--constraint node.labels.zone==a",
        "--constraint node.labels.zone!=a",
        "--constraint node.role==worker",
        "--replicas-max-per-node 1",
        "--restart-condition none",
        "-p mode=host,published=8000,target=80",
        &reserve,
    ];
    let mut script = String::new();
    for node in 1..=3 {
        script += &format!("docker node update --label-add zone={} node{node}\n", random.pick(&["a", "b"]));
    }
    for number in 1..=5 {
        script += &format!(
            "docker service create -d -q --no-resolve-image --stop-grace-period 0s --restart-delay 0s --name s{number} \
             --replicas {} {} lab/busybox:1 sleep 999\n",
            random.pick(&[1, 2, 3]),
            random.pick(&limits)
        );
    }
    Ok(script)
}

/// The running tasks of each service, once each task that has a node runs.
fn settled(lab: &Lab) -> Result<Left> {
    const MOVING: &str = "sleep 3; docker service ps --format '{{.Node}}/{{.DesiredState}}/{{.CurrentState}}' $(docker service ls -q) \
                          | grep -Ev '^/|/Running/Running|/Shutdown/Shutdown' || true";
    let manager = lab.node("node1");
    lab.wait("tasks that rest", Duration::from_secs(90), || Ok(manager.shell(MOVING, &[])?.is_empty()))?;
    let running = |line: &str| {
        let (name, replicas) = line.split_once(' ')?;
        Some((name.to_owned(), replicas.split('/').next()?.parse().ok()?))
    };
    let list = manager.docker(&["service", "ls", "--format", "{{.Name}} {{.Replicas}}"])?;
    list.lines().map(running).collect::<Option<_>>().context("unknown list of services")
}

fn predicted(manager: &Node, node: &str) -> Result<Left> {
    let report = Report::of(manager, &["preflight", "--drain", node].map(str::to_owned))?;
    let left = |finding: &serde_json::Value| {
        let number = finding["summary"].as_str()?.split("would run ").nth(1)?.split(' ').next()?;
        Some((finding["subject"]["name"].as_str()?.to_owned(), number.parse().ok()?))
    };
    let stranded = report.findings().filter(|finding| finding["check"] == "change/no-node-left");
    stranded.map(left).collect::<Option<_>>().context("unknown prediction")
}
