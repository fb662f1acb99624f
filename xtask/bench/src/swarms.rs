//! `cargo xtask faults --generate COUNT --swarms`: every finding on each healthy swarm, and the counts.

use anyhow::Result;
use std::path::Path;
use std::process::ExitCode;
use std::time::Instant;
use swarm_bench::Bench;
use swarm_bench::generated::swarms::{self, Answer, Trial};
use swarm_lab::Starved;
use xtask::guest;

pub(crate) fn run(
    bench: &Bench,
    seed: u64,
    numbers: &[u64],
    json: Option<&Path>,
) -> Result<ExitCode> {
    let began = Instant::now();
    let (mut trials, mut starved) = (Vec::new(), 0);
    swarms::run(bench, seed, numbers, |trial| match trial {
        Ok(trial) => {
            eprintln!("[{} s] {}", began.elapsed().as_secs(), describe(&trial));
            trials.push(trial);
        }
        Err(error) => {
            starved += usize::from(error.is::<Starved>());
            eprintln!("[{} s] {error:#}", began.elapsed().as_secs());
        }
    })?;
    if let Some(path) = json {
        std::fs::write(path, serde_json::to_string_pretty(&trials)?)?;
    }
    let count = |has: fn(&Answer) -> bool| {
        trials
            .iter()
            .filter(|trial| trial.answers.iter().any(has))
            .count()
    };
    let alarms = count(Answer::is_false_alarm);
    println!("{} of {} trials ran", trials.len(), numbers.len());
    println!("swarms with an error: {alarms}");
    println!(
        "swarms with a warning: {}",
        count(|answer| answer.warnings > 0)
    );
    println!(
        "swarms with exit code 3: {}",
        count(|answer| answer.exit == 3)
    );
    Ok(guest::exit_code(
        alarms > 0 || trials.len() + starved < numbers.len(),
        starved,
    ))
}

fn describe(trial: &Trial) -> String {
    let exits = Vec::from_iter(
        trial
            .answers
            .iter()
            .map(|answer| format!("{} {}", answer.question, answer.exit)),
    );
    let mut lines = vec![
        format!("{}: {}", trial.number, exits.join(", ")),
        trial.services.join("; "),
    ];
    for answer in &trial.answers {
        let said = answer.findings.iter().chain(&answer.unknown);
        lines.extend(said.map(|line| format!("{}: {line}", answer.question)));
    }
    lines.join("\n    ")
}
