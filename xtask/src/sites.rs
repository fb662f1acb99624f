//! `cargo xtask faults --generate COUNT --site`: one line for each trial, and the table.

use anyhow::Result;
use std::path::Path;
use std::process::ExitCode;
use std::sync::mpsc;
use swarm_bench::Bench;
use swarm_bench::generated::Generate;
use swarm_bench::generated::site::{Answer, Trial};

/// A line of the table: its text, whether it is about trials in which curl fails, and the answers that it counts.
type Row = (&'static str, bool, fn(&Answer) -> bool);

const ROWS: [Row; 9] = [
    ("curl fails", true, |_| true),
    ("  and why exits with 0", true, |answer| answer.exit == 0),
    ("  and why exits with 3", true, |answer| answer.exit == 3),
    ("  and why asks for --all-nodes", true, |answer| answer.all_nodes),
    ("  and why names the service or hop", true, |answer| answer.names_place),
    ("  and why names the setting too", true, |answer| answer.names_setting),
    ("curl works", false, |_| true),
    ("  and why exits with 1", false, |answer| answer.exit == 1),
    ("  and why exits with 3", false, |answer| answer.exit == 3),
];

pub(crate) fn run(generate: &Generate, bench: &Bench, json: Option<&Path>) -> Result<ExitCode> {
    let (sender, done) = mpsc::channel();
    generate.run_sites(bench, |trial| match trial {
        Ok(trial) => {
            show(&trial);
            drop(sender.send(trial));
        }
        Err(error) => eprintln!("{error:#}"),
    });
    let trials: Vec<Trial> = done.try_iter().collect();
    if let Some(path) = json {
        std::fs::write(path, serde_json::to_string_pretty(&trials)?)?;
    }
    let steady = || trials.iter().filter(|trial| trial.is_steady);
    println!(
        "{} of {} trials ran; in {} curl changed its outcome meanwhile",
        trials.len(),
        generate.count,
        trials.len() - steady().count()
    );
    println!("{:<36} doctor baseline", "");
    for (text, fails, counts) in ROWS {
        let chosen = || steady().filter(|trial| trial.symptom.is_some() == fails);
        let baseline = chosen().filter(|trial| trial.baseline.as_ref().is_some_and(counts)).count();
        println!("{text:<36} {:>6} {baseline:>8}", chosen().filter(|trial| counts(&trial.answer)).count());
    }
    if bench.as_printed {
        println!("the printed remedy repaired {}", steady().filter(|trial| trial.is_repaired).count());
    }
    let agrees = steady().all(|trial| trial.answer.exit == i32::from(trial.symptom.is_some()));
    Ok(if agrees && trials.len() as u64 == generate.count { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn show(trial: &Trial) {
    let Trial { number, kind, change, answer, .. } = trial;
    let grade = match trial.symptom {
        _ if !trial.is_steady => "unsteady",
        None => "harmless",
        Some(_) if answer.names_setting => "setting",
        Some(_) if answer.names_place => "place",
        Some(_) => "MISSED",
    };
    let repaired = if trial.is_repaired { ", repaired" } else { "" };
    let update = if trial.is_update { ", by an update" } else { "" };
    let others = if answer.all_nodes { " on all nodes" } else { "" };
    let cause = answer.document["findings"][0]["summary"].as_str().unwrap_or("no cause");
    eprintln!(
        "{number:3} {grade}{repaired}, exit {}{others} | {kind} of {change}{update} | {cause}",
        answer.exit
    );
}
