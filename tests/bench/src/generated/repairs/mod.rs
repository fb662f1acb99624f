//! Whether one `run --fix` repairs a site, says the truth about it, and leaves the bystanders unharmed.

mod arrange;
mod circumstances;
mod containers;
mod fault;
mod grade;
mod inventory;
mod loss;
mod operator;
mod site;
mod trial;

use crate::run::Bench;
use anyhow::Result;
use grade::Grade;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc;
use std::thread;
use std::time::Instant;
use trial::Trial;

/// Runs each trial on new servers. Returns those with harm or an untrue verdict, and those that could not be carried out.
///
/// # Errors
/// If the transcripts cannot be saved.
pub fn repairs(
    bench: &Bench,
    numbers: &[u64],
    seed: u64,
    progress: impl Fn(&str),
) -> Result<Vec<String>> {
    std::fs::create_dir_all(&bench.failures)?;
    let (next, (sender, results)) = (&AtomicUsize::new(0), mpsc::channel());
    thread::scope(|scope| {
        for sender in std::iter::repeat_n(sender, bench.jobs.max(1)) {
            scope.spawn(move || {
                while let Some(&number) = numbers.get(next.fetch_add(1, Ordering::Relaxed)) {
                    let trial = Trial::draw(seed, number);
                    let transcript = bench.failures.join(format!("repair-{seed}-{number}.txt"));
                    let start = Instant::now();
                    let grade = trial
                        .run(bench, &transcript)
                        .unwrap_or_else(Grade::NotSetUp);

                    let seconds = start.elapsed().as_secs();
                    drop(
                        sender.send((format!("{number}: {grade}, {seconds} s, {trial:?}"), grade)),
                    );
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
