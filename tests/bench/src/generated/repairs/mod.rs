//! Whether one `run --all-nodes --fix` repairs a site, says the truth about it, and leaves the bystanders unharmed.

mod fault;
mod operator;
mod site;
mod trial;

use crate::run::Bench;
use anyhow::Result;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc;
use std::thread;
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
                    let (result, is_right) = match trial.run(bench, &transcript) {
                        Ok((outcome, harm)) => (
                            format!("{outcome:?}, harm: {harm:?}"),
                            outcome.is_truthful() && harm.is_empty(),
                        ),
                        Err(error) => (format!("{error:#}"), false),
                    };
                    drop(sender.send((format!("{number}: {result}, {trial:?}"), is_right)));
                }
            });
        }
        let reported = results.iter().inspect(|(line, _)| progress(line));
        Ok(reported
            .filter(|(_, is_right)| !is_right)
            .map(|(line, _)| line)
            .collect())
    })
}
