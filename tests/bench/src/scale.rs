//! What `run --all-nodes` costs on healthy swarms of several sizes.

use crate::run::Bench;
use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use std::time::{Duration, Instant};
use swarm_lab::{Lab, Node};

const RUNS: usize = 5;

/// Prints the peak memory of the run in KiB. All engines share the CPUs of one host, so only two nodes collect at once.
const MEASURE: &str = r#"swarm-doctor run --all-nodes --parallel 2 --node-timeout 120s -o json > /run/report.json &
while now=$(grep -s VmHWM /proc/$!/status); do peak=$now; sleep 0.02; done
set -- $peak; echo "$2""#;

/// The medians of some runs on one swarm.
#[derive(Clone, Copy, Debug)]
pub struct Cost {
    /// From the start of the command to its end.
    pub time: Duration,
    /// The peak of the process that gathers and judges, in KiB.
    pub memory: u64,
}

/// Starts a swarm of real engines, and examines it over ssh.
///
/// # Errors
/// If the lab fails, or a run leaves out a node.
pub fn all_nodes_cost(bench: &Bench, nodes: usize) -> Result<Cost> {
    ensure!(
        (2..=64).contains(&nodes),
        "each node probes all others only in a swarm of 2 to 64 nodes"
    );
    let engines: Vec<&str> = bench.engines.iter().map(String::as_str).collect();
    let lab = Lab::builder()
        .managers(1)
        .workers(nodes - 1)
        .engines(&engines)
        .up()?;
    lab.start_ssh()?;
    lab.install_doctor(&bench.doctor)?;
    let runs = (0..RUNS)
        .map(|_| run(lab.node("node1"), nodes))
        .collect::<Result<Vec<_>>>()?;
    let (mut times, mut memories): (Vec<_>, Vec<_>) =
        runs.iter().map(|run| (run.time, run.memory)).unzip();
    times.sort();
    memories.sort();
    Ok(Cost {
        time: times[RUNS / 2],
        memory: memories[RUNS / 2],
    })
}

fn run(manager: &Node, nodes: usize) -> Result<Cost> {
    let began = Instant::now();
    let output = manager
        .command(&["sh", "-c", MEASURE])?
        .timeout(Duration::from_secs(900))
        .run()?;
    let time = began.elapsed();
    let report: Value =
        serde_json::from_slice(&manager.read_file("/run/report.json")?).context(output.stderr)?;
    let examined = report["nodes"].as_array().map_or(0, Vec::len);
    ensure!(
        examined == nodes,
        "only {examined} of {nodes} nodes were examined"
    );
    Ok(Cost {
        time,
        memory: output.stdout.trim().parse()?,
    })
}
