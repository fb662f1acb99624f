//! A plain yes costs nothing. Witnesses are planted beside a fault, each question of `--fix` is answered with y, and
//! every witness has to be as before.

mod engine_faults;
mod fault;
mod firewall;
mod grade;
mod holders;
mod network_faults;
mod operator;
mod ports;
mod service_faults;
mod stage;
mod trial;
mod witness;

pub use operator::Reflex;

use crate::run::Bench;
use anyhow::Result;
use grade::Grade;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc;
use std::thread;
use std::time::Instant;
use trial::Trial;

/// The seed of the trials that CI runs.
pub const CI_SEED: u64 = 1;
/// Their numbers. A unit test says what they have to cover.
pub const CI_TRIALS: [u64; 3] = [19, 14, 9];

/// Runs the trials, and returns a line for each that did not pass.
///
/// # Errors
/// If the transcripts cannot be saved.
pub fn run(
    bench: &Bench,
    numbers: &[u64],
    seed: u64,
    reflex: Reflex,
    progress: impl Fn(&str),
) -> Result<Vec<String>> {
    std::fs::create_dir_all(&bench.failures)?;
    let (next, (sender, results)) = (&AtomicUsize::new(0), mpsc::channel());
    thread::scope(|scope| {
        for sender in std::iter::repeat_n(sender, bench.jobs.max(1)) {
            scope.spawn(move || {
                let mut stage = None;
                while let Some(&number) = numbers.get(next.fetch_add(1, Ordering::Relaxed)) {
                    let trial = Trial::draw(seed, number, reflex);
                    let transcript = format!("plain-{reflex:?}-{seed}-{number}.txt").to_lowercase();
                    let start = Instant::now();
                    let grade = trial
                        .run(bench, &mut stage, &bench.failures.join(transcript))
                        .unwrap_or_else(Grade::NotSetUp);

                    let seconds = start.elapsed().as_secs();
                    drop(sender.send((format!("{number}: {grade}, {seconds} s; {trial}"), grade)));
                }
            });
        }

        let (mut grades, mut wrong) = (Vec::new(), Vec::new());
        for (line, grade) in results {
            progress(&line);
            if !grade.passes() {
                wrong.push(line);
            }
            grades.push(grade);
        }

        progress(&grade::summary(&grades));
        Ok(wrong)
    })
}
