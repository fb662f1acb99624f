//! `cargo xtask faults --shop`: the first cause of each answer, the table, and the counts.

use anyhow::Result;
use std::path::Path;
use std::process::ExitCode;
use std::time::Instant;
use swarm_bench::Bench;
use swarm_bench::shop::{self, Answer, Fault, Question, Trial};
use swarm_lab::Starved;
use xtask::guest;

/// The grades are measurements. Only a fault that cannot be made or undone fails the bench.
pub(crate) fn run(
    bench: &Bench,
    faults: &[Fault],
    questions: &[Question],
    json: Option<&Path>,
) -> Result<ExitCode> {
    let began = Instant::now();
    let (mut trials, mut errors) = (Vec::new(), Vec::new());
    shop::run(bench, faults, questions, |trial| match trial {
        Ok(trial) => {
            eprintln!("[{} s] {}", began.elapsed().as_secs(), describe(&trial));
            trials.push(trial);
        }
        Err(error) => {
            eprintln!("[{} s] {error:#}", began.elapsed().as_secs());
            errors.push(error);
        }
    })?;
    trials.sort_by(|one, other| one.fault.cmp(&other.fault));
    println!("{}", shop::table(&trials, questions));
    errors
        .iter()
        .for_each(|error| println!("not counted: {error:#}"));
    let broken = trials
        .iter()
        .filter(|trial| trial.curl_failure.is_some())
        .count();
    let not_undone = trials
        .iter()
        .filter(|trial| trial.undo_failure.is_some())
        .count();
    println!(
        "{} of {} faults ran; curl failed in {broken}, and the undo in {not_undone}",
        trials.len(),
        faults.len()
    );
    questions
        .iter()
        .for_each(|question| print_counts(&trials, *question));

    let recorded = bench
        .record
        .as_ref()
        .map(|folder| folder.join("trials.json"));
    for path in json.into_iter().chain(recorded.as_deref()) {
        std::fs::write(path, serde_json::to_string_pretty(&trials)?)?;
    }
    let starved = errors.iter().filter(|error| error.is::<Starved>()).count();
    Ok(guest::exit_code(
        errors.len() > starved || not_undone > 0,
        starved,
    ))
}

fn print_counts(trials: &[Trial], question: Question) {
    let answered = |trial: &Trial, is: fn(&Answer) -> bool| {
        trial
            .answers
            .iter()
            .any(|answer| answer.question == question && is(answer))
    };
    let right = trials
        .iter()
        .filter(|trial| answered(trial, |answer| answer.is_right))
        .count();
    let broken = trials.iter().filter(|trial| trial.curl_failure.is_some());
    let passed =
        Vec::from_iter(broken.filter(|trial| answered(trial, |answer| answer.exit == Some(0))));
    println!(
        "{}: right in {right} of {}; exit 0 where curl failed: {}",
        question.name(),
        trials.len(),
        passed.len()
    );
    passed
        .iter()
        .for_each(|trial| println!("    {}", trial.fault));
}

fn describe(trial: &Trial) -> String {
    let curl = trial
        .curl_failure
        .as_deref()
        .unwrap_or("curl works, so the fault breaks nothing for it");
    let mut lines = vec![trial.fault.clone(), format!("{}: {curl}", trial.url)];
    for answer @ Answer {
        question,
        check,
        summary,
        seconds,
        ..
    } in &trial.answers
    {
        lines.push(format!(
            "{} ({}, {seconds} s) {check} {summary}",
            question.name(),
            shop::grade(answer)
        ));
    }
    lines.extend(
        trial
            .undo_failure
            .iter()
            .map(|failure| format!("NOT UNDONE: {failure}")),
    );
    lines.join("\n    ")
}
