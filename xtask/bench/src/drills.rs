//! `cargo xtask drills`: the options, and one line for each drill.

use anyhow::{Result, ensure};
use clap::Args;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;
use std::time::Instant;
use swarm_bench::generated::restores::{Drill, Programs};

#[derive(Args)]
pub(crate) struct Drills {
    /// Number of drills
    count: u64,
    /// The same seed gives the same drills
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Number of the first drill
    #[arg(long, default_value_t = 1)]
    first: u64,
    /// Version of the engine, or a folder with its programs
    #[arg(long)]
    engine: Option<String>,
    /// Drills that run at a time
    #[arg(long, default_value_t = 2)]
    jobs: usize,
    /// The program under test [default: build it]
    #[arg(long, value_name = "FILE")]
    doctor: Option<PathBuf>,
    /// An earlier release that takes the backups
    #[arg(long, value_name = "FILE")]
    backup_with: Option<PathBuf>,
}

impl Drills {
    pub(crate) fn run(self) -> Result<ExitCode> {
        let missing = swarm_lab::missing();
        ensure!(
            missing.is_empty(),
            "no lab can run here: {}",
            missing.join(", ")
        );
        let restore = self.doctor.map_or_else(xtask::build_doctor, Ok)?;
        let backup = self.backup_with.unwrap_or_else(|| restore.clone());
        for program in [&backup, &restore] {
            // In a node it is installed under its file name.
            ensure!(
                program.ends_with("swarm-doctor"),
                "{} is not called swarm-doctor",
                program.display()
            );
        }
        let programs = Programs {
            backup,
            restore,
            engine: self.engine,
        };
        let (next, passed) = (AtomicU64::new(self.first), AtomicU64::new(0));
        let work = || loop {
            let number = next.fetch_add(1, Ordering::Relaxed);
            if number >= self.first + self.count {
                break;
            }
            let (drill, began) = (Drill::random(self.seed, number), Instant::now());
            let result = drill.run(&programs);
            passed.fetch_add(result.is_ok().into(), Ordering::Relaxed);
            let verdict = result.map_or_else(
                |error| format!("FAILED: {error:#}"),
                |()| "passed".to_owned(),
            );
            println!(
                "{number:3} | {drill} | {} s | {verdict}",
                began.elapsed().as_secs()
            );
        };
        thread::scope(|scope| {
            for _ in 0..self.jobs {
                scope.spawn(work);
            }
        });
        let passed = passed.into_inner();
        println!("{passed} of {} drills passed", self.count);
        Ok(if passed == self.count {
            ExitCode::SUCCESS
        } else {
            ExitCode::FAILURE
        })
    }
}
