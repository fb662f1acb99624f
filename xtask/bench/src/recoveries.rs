//! `cargo xtask recoveries`: the options, and one line for each recovery.

use anyhow::{Result, ensure};
use clap::Args;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;
use std::{fs, thread};
use swarm_bench::generated::recoveries::Recovery;

#[derive(Args)]
pub(crate) struct Recoveries {
    /// Number of recoveries
    count: u64,
    /// The same seed gives the same pauses and times of return
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Number of the first recovery
    #[arg(long, default_value_t = 1)]
    first: u64,
    /// Version of the engine, or a folder with its programs
    #[arg(long)]
    engine: Option<String>,
    /// Recoveries that run at a time
    #[arg(long, default_value_t = 3)]
    jobs: usize,
    /// The program under test [default: build it]
    #[arg(long, value_name = "FILE")]
    doctor: Option<PathBuf>,
    /// Folder for what was typed and printed, with the engine logs after a failure
    #[arg(long, value_name = "DIR", default_value = "target/recoveries")]
    transcripts: PathBuf,
}

impl Recoveries {
    pub(crate) fn run(self) -> Result<ExitCode> {
        let missing = swarm_lab::missing();
        ensure!(
            missing.is_empty(),
            "no lab can run here: {}",
            missing.join(", ")
        );
        let doctor = self.doctor.map_or_else(xtask::build_doctor, Ok)?;
        // In a node it is installed under its file name.
        ensure!(
            doctor.ends_with("swarm-doctor"),
            "{} is not called swarm-doctor",
            doctor.display()
        );
        fs::create_dir_all(&self.transcripts)?;
        let (next, passed) = (AtomicU64::new(self.first), AtomicU64::new(0));
        let work = || loop {
            let number = next.fetch_add(1, Ordering::Relaxed);
            if number >= self.first + self.count {
                break;
            }
            let (recovery, began) = (Recovery::random(self.seed, number), Instant::now());
            let mut transcript = String::new();
            let result = recovery.run(&doctor, self.engine.as_deref(), &mut transcript);
            let written = fs::write(
                self.transcripts.join(format!("{}-{number}.txt", self.seed)),
                transcript,
            );
            let result = result.and(written.map_err(Into::into));
            passed.fetch_add(result.is_ok().into(), Ordering::Relaxed);
            let verdict = result.map_or_else(
                |error| format!("FAILED: {error:#}"),
                |()| "passed".to_owned(),
            );
            println!(
                "{number:3} | {recovery} | {} s | {verdict}",
                began.elapsed().as_secs()
            );
        };
        thread::scope(|scope| {
            for _ in 0..self.jobs {
                scope.spawn(work);
            }
        });
        let passed = passed.into_inner();
        println!("{passed} of {} recoveries passed", self.count);
        Ok(if passed == self.count {
            ExitCode::SUCCESS
        } else {
            ExitCode::FAILURE
        })
    }
}
