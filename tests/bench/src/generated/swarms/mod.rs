//! Healthy swarms that nobody chose, with VIPs and the routing mesh. Once a client outside has seen all of one work, the doctor
//! must find no error in it.

mod images;
mod oracle;
mod stack;

pub use images::images;

use super::parts::Random;
use crate::fault::Swarm;
use crate::report::{self, Report};
use crate::run::Bench;
use crate::scene::Scene;
use anyhow::{Context, Result, ensure};
use serde::Serialize;
use stack::Stack;
use std::fs;
use std::path::Path;
use std::time::Duration;
use swarm_lab::{CpuMeter, Lab};

const MANAGER: &str = "node1";
const WORKER: &str = "node2";
const MEMBERS: [&str; 2] = [MANAGER, WORKER];
const CLIENT: &str = "node3";

const START_TIMEOUT: Duration = Duration::from_secs(120);
const BUNDLE: &str = "/run/lab/answer.tar.zst";

/// The name of each question, its node and its options.
const QUESTIONS: [(&str, &str, &[&str]); 3] = [
    ("manager", MANAGER, &[]),
    ("worker", WORKER, &[]),
    (
        "all-nodes",
        MANAGER,
        &[
            "--all-nodes",
            "--via",
            "ssh",
            "--keep",
            "--node-timeout",
            "60s",
        ],
    ),
];

/// One swarm, and the first answer to each question.
#[derive(Debug, Serialize)]
pub struct Trial {
    /// Its number, which with the seed gives the swarm.
    pub number: u64,
    /// One line for each service.
    pub services: Vec<String>,
    /// What `run` said on the manager, on the worker, and about all nodes.
    pub answers: Vec<Answer>,
}

/// What one `run` said.
#[derive(Debug, Serialize)]
pub struct Answer {
    /// Where it ran.
    pub question: &'static str,
    /// Its exit code.
    pub exit: i32,
    /// Its findings, one line each.
    pub findings: Vec<String>,
    /// How many of them are warnings.
    pub warnings: usize,
    /// The checks that could not complete, with their reasons.
    pub unknown: Vec<String>,
}

impl Answer {
    /// Whether it calls the swarm unhealthy, or is no answer at all.
    #[must_use]
    pub fn is_false_alarm(&self) -> bool {
        !matches!(self.exit, 0 | 3)
    }
}

/// Examines the swarms with these numbers, one after another in the same lab. A trial that could not be carried out is an
/// error; that is [`Starved`](swarm_lab::Starved) if the host is to blame.
pub fn run(
    bench: &Bench,
    seed: u64,
    numbers: &[u64],
    mut report: impl FnMut(Result<Trial>),
) -> Result<()> {
    ensure!(
        swarm_lab::balances(),
        "these swarms need a kernel with IPVS; add --guest"
    );
    let mut used = None;
    for &number in numbers {
        let meter = CpuMeter::start();
        let trial = carry_out(
            bench,
            &Stack::draw(number, &mut Random::new(seed, number)),
            &mut used,
        );
        let trial = meter.check().map_err(anyhow::Error::from).and(trial);
        report(trial.with_context(|| format!("trial {number}")));
    }
    Ok(())
}

/// Leaves the lab in `used` only if it is fit for another trial.
fn carry_out(bench: &Bench, stack: &Stack, used: &mut Option<Scene>) -> Result<Trial> {
    let scene = used.take().map_or_else(|| new_scene(bench), Ok)?;
    let lab = &scene.lab;
    let folder = bench
        .record
        .clone()
        .unwrap_or_else(|| bench.failures.join("swarms"));
    let folder = folder.join(stack.number.to_string());
    fs::create_dir_all(&folder)?;
    let file = format!("{:#}", stack.file(lab.node(MANAGER).engine().version()));
    fs::write(folder.join("stack.json"), &file)?;

    deploy(lab, stack, &file)?;
    lab.wait("working swarm", START_TIMEOUT, || {
        oracle::confirm(lab, stack).map(|()| true)
    })?;
    let answers = QUESTIONS
        .iter()
        .map(|question| ask(lab, question, &folder))
        .collect::<Result<_>>()?;
    oracle::confirm(lab, stack).context("the swarm stopped working while it was examined")?;

    if remove(lab, stack).is_ok() {
        *used = Some(scene);
    }
    let services = stack.services.iter().map(ToString::to_string).collect();
    Ok(Trial {
        number: stack.number,
        services,
        answers,
    })
}

fn new_scene(bench: &Bench) -> Result<Scene> {
    let scene = Scene::up(
        Swarm {
            managers: 1,
            workers: 1,
            nodes: 1,
        },
        &Bench {
            ssh: true,
            ..bench.clone()
        },
    )?;
    scene.lab.node(CLIENT).stop_engine()?;
    if !swarm_lab::in_guest() {
        MEMBERS
            .iter()
            .try_for_each(|member| images::load(scene.lab.node(member)))?;
    }
    Ok(scene)
}

fn deploy(lab: &Lab, stack: &Stack, file: &str) -> Result<()> {
    let manager = lab.node(MANAGER);
    for service in &stack.services {
        if let Some(text) = stack.config_of(service) {
            manager.write_file(&format!("/srv/{}.conf", service.name), text)?;
        }
    }
    manager.write_file("/srv/stack.yml", file.replace('$', "$$"))?;
    manager
        .docker(&[
            "stack",
            "deploy",
            "--resolve-image",
            "never",
            "-c",
            "/srv/stack.yml",
            &stack.name(),
        ])
        .map(drop)
}

fn ask(
    lab: &Lab,
    (question, node, options): &(&'static str, &str, &[&str]),
    folder: &Path,
) -> Result<Answer> {
    let node = lab.node(node);
    let arguments = Vec::from_iter(
        ["run", "--save", BUNDLE]
            .iter()
            .chain(*options)
            .map(ToString::to_string),
    );
    let report = Report::of(node, &arguments)?;
    fs::write(
        folder.join(format!("{question}.json")),
        format!("{:#}", report.json),
    )?;
    fs::write(
        folder.join(format!("{question}.tar.zst")),
        node.read_file(BUNDLE)?,
    )?;
    node.remove_file(BUNDLE)?;
    // Here IPVS is not missing, so that finding would count like any other.
    let findings = report.json["findings"]
        .as_array()
        .map_or(&[][..], Vec::as_slice);
    Ok(Answer {
        question,
        exit: report.exit,
        findings: findings.iter().map(report::line).collect(),
        warnings: findings
            .iter()
            .filter(|finding| finding["severity"] == "warning")
            .count(),
        unknown: report.unknown(),
    })
}

fn remove(lab: &Lab, stack: &Stack) -> Result<()> {
    lab.wait("removal of the stack", START_TIMEOUT, || {
        lab.node(MANAGER)
            .docker(&["stack", "rm", &stack.name()])
            .map(|_| true)
    })?;
    for member in MEMBERS {
        lab.wait("empty node", START_TIMEOUT, || {
            let containers = lab
                .node(member)
                .engine_api("/containers/json?all=1", None)?;
            let networks = lab.node(member).engine_api("/networks", None)?.to_string();
            Ok(containers[0].is_null() && !networks.contains(&format!("{}_", stack.name())))
        })?;
    }
    Ok(())
}
